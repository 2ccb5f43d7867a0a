//! Why a plugin cannot be had from, or given to, a place in the network.

use url::Url;

use crate::plugin::PluginError;
use crate::plugin::signature::{SignatureError, Signer};

/// An error of an HTTP library.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Why a source cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    /// What the user named is none of the known kinds of sources.
    #[error(
        "invalid plugin source `{given}`: {why}\nhint: {}",
        super::source::KINDS
    )]
    Source {
        /// What was named.
        given: String,
        /// What is wrong with it.
        why: String,
    },
    /// Plain HTTP to another machine.
    #[error(
        "{url}: plain HTTP is insecure and only allowed for localhost\nhint: use https, or pass --plain-http for a registry without TLS"
    )]
    PlainHttp {
        /// The address.
        url: Url,
    },
    /// This machine cannot speak TLS.
    #[error("cannot initialize TLS: {0}")]
    Tls(String),
    /// Nobody answers there, or not in terms of HTTP.
    #[error("cannot reach {host}")]
    Unreachable {
        /// Host and port.
        host: String,
        /// The cause.
        #[source]
        source: BoxError,
    },
    /// The server took the request, and says nothing.
    #[error("timed out waiting for {host}\nhint: run the same command again")]
    Silent {
        /// Host and port.
        host: String,
    },
    /// The server refuses, or does not have it.
    #[error("{what}: {host} returned {status}{said}")]
    Status {
        /// What was asked for.
        what: String,
        /// Host and port.
        host: String,
        /// Its status, such as `404 Not Found`.
        status: http::StatusCode,
        /// `: ` and its own words, if it has some.
        said: String,
    },
    /// The registry wants another user.
    #[error("{registry} denied access to `{repository}`{said}\nhint: {hint}")]
    Denied {
        /// The registry.
        registry: String,
        /// The repository.
        repository: String,
        /// `: ` and its own words, if it has some.
        said: String,
        /// How the user logs in.
        hint: String,
    },
    /// There is nothing by that tag or digest.
    #[error("`{reference}` not found in repository `{repository}` of {registry}")]
    Missing {
        /// The registry.
        registry: String,
        /// The repository.
        repository: String,
        /// The tag or digest.
        reference: String,
    },
    /// It is larger than such a thing may be.
    #[error("{what} is larger than the limit of {} MiB", most >> 20)]
    TooLarge {
        /// What it is.
        what: String,
        /// Most bytes.
        most: u64,
    },
    /// The connection ended in the middle.
    #[error(
        "the download of {what} was interrupted after {got} bytes\nhint: run the same command again"
    )]
    BrokeOff {
        /// What was read.
        what: String,
        /// How much came.
        got: usize,
    },
    /// The bytes are not those that were asked for.
    #[error("digest mismatch for {what}: expected {expected}, got {is}")]
    Digest {
        /// What was read.
        what: String,
        /// Its digest.
        is: String,
        /// The one that it should have.
        expected: String,
    },
    /// The answer makes no sense.
    #[error("{what}: {why}")]
    Content {
        /// What was read.
        what: String,
        /// What is wrong with it.
        why: String,
    },
    /// The user's logins cannot be read.
    #[error("cannot get credentials for {registry} from {what}: {why}")]
    Login {
        /// The file or program.
        what: String,
        /// The registry.
        registry: String,
        /// What went wrong.
        why: String,
    },
    /// An index of plugins.
    #[error("{0}")]
    Index(String),
    /// A folder or file of an index.
    #[error("cannot access {path}")]
    File {
        /// The file.
        path: std::path::PathBuf,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// A component that must be signed is not.
    #[error(
        "{what} is not signed: found no {place}\nhint: it must be signed by {key}; to install it without a signature, \
         pass --unsigned to the `plugin install` command"
    )]
    Unsigned {
        /// The plugin.
        what: String,
        /// Where its signature should be.
        place: String,
        /// Who should have signed it.
        key: Signer,
    },
    /// A component is signed, and not by the key that is asked for.
    #[error("{what} is not signed by {key}")]
    Signature {
        /// The plugin.
        what: String,
        /// Who should have signed it.
        key: Signer,
        /// What is wrong with its signature.
        #[source]
        source: SignatureError,
    },
    /// What was read is no plugin.
    #[error(transparent)]
    Plugin(#[from] PluginError),
}

/// What a server says for itself, as the end of a sentence: one short line, or nothing.
pub(super) fn said(text: &str) -> String {
    const MOST: usize = 200;
    let words: Vec<&str> = text.split_whitespace().collect();
    let line: String = words.join(" ").chars().take(MOST).collect();
    if line.is_empty() {
        line
    } else {
        format!(": {line}")
    }
}
