//! Errors of plugin downloads and uploads.

use std::time::Duration;

use serde::Deserialize;
use url::Url;

use chain_runtime::PluginError;
use chain_signature::{SignatureError, Signer};

/// An error of an HTTP library.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Why a source cannot be used.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum RegistryError {
    /// What the user named is none of the known kinds of sources.
    #[error(
        "invalid plugin source `{given}`: {why}\nhint: {}",
        super::source::KINDS
    )]
    Source { given: String, why: String },
    /// Plain HTTP to another machine.
    #[error(
        "{url}: plain HTTP is insecure and only allowed for localhost\nhint: use https, or pass --plain-http for a registry without TLS"
    )]
    PlainHttp { url: Url },
    /// This machine cannot speak TLS.
    #[error("cannot initialize TLS: {0}")]
    Tls(String),
    /// Nobody answers there, or not in terms of HTTP.
    #[error("cannot reach {host}")]
    Unreachable {
        /// Host and port.
        host: String,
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
        what: String,
        /// Host and port.
        host: String,
        /// Its status, such as `404 Not Found`.
        status: http::StatusCode,
        /// `: ` and its own words, if it has some.
        said: String,
    },
    /// The server still responds with 429 after the retries, or asks for a long delay.
    #[error(
        "{host} returned 429 Too Many Requests{message}\nhint: run the same command again {}",
        retry_after.map_or("later".to_owned(), |delay| format!("in {} seconds", delay.as_secs()))
    )]
    RateLimited {
        /// Host and port.
        host: String,
        /// `: ` and the server's message, or empty.
        message: String,
        /// The delay that the server asked for, if it was too long to wait.
        retry_after: Option<Duration>,
    },
    /// The registry denies access.
    #[error("{registry} denied access to `{repository}`{said}\nhint: {hint}")]
    Denied {
        registry: String,
        repository: String,
        /// `: ` and its own words, if it has some.
        said: String,
        /// How the user logs in.
        hint: String,
    },
    /// There is nothing by that tag or digest.
    #[error("`{reference}` not found in repository `{repository}` of {registry}")]
    Missing {
        registry: String,
        repository: String,
        /// The tag or digest.
        reference: String,
    },
    /// It is larger than such a thing may be.
    #[error("{what} is larger than the limit of {} MiB", most >> 20)]
    TooLarge {
        what: String,
        /// Most bytes.
        most: u64,
    },
    /// The connection ended in the middle.
    #[error(
        "the download of {what} was interrupted after {got} bytes\nhint: run the same command again"
    )]
    BrokeOff {
        what: String,
        /// How much came.
        got: usize,
    },
    /// The bytes are not those that were asked for.
    #[error("digest mismatch for {what}: expected {expected}, got {is}")]
    Digest {
        what: String,
        is: String,
        /// The one that it should have.
        expected: String,
    },
    /// The answer makes no sense.
    #[error("{what}: {why}")]
    Content { what: String, why: String },
    /// The user's logins cannot be read.
    #[error("cannot get credentials for {registry} from {what}: {why}")]
    Login {
        /// The file or program.
        what: String,
        registry: String,
        why: String,
    },
    /// An index of plugins.
    #[error("{0}")]
    Index(String),
    /// A folder or file of an index.
    #[error("cannot access {path}")]
    File {
        path: std::path::PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// A component that must be signed is not.
    #[error(
        "{what} is not signed: found no {place}\nhint: it must be signed by {key}; to install it without a signature, \
         pass --unsigned to the `plugin install` command"
    )]
    Unsigned {
        what: String,
        /// Where its signature should be.
        place: String,
        /// Who should have signed it.
        key: Signer,
    },
    /// A component is signed, and not by the key that is asked for.
    #[error("{what} is not signed by {key}")]
    Signature {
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

/// Extracts the message from the JSON or text of an error response, in the format of [`said`]. Ignores HTML.
pub(super) fn server_message(body: &[u8]) -> String {
    #[derive(Deserialize)]
    struct Errors {
        errors: Vec<OneError>,
    }
    #[derive(Deserialize)]
    struct OneError {
        message: String,
    }
    let errors = serde_json::from_slice::<Errors>(body);
    let first = errors.ok().and_then(|it| it.errors.into_iter().next());
    match first {
        Some(error) => said(&error.message),
        None if body.starts_with(b"<") => String::new(),
        None => said(&String::from_utf8_lossy(body)),
    }
}

/// Formats text from a server or program as the end of an error message: `: ` and one short line, or an empty string.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_is_extracted_from_an_error_response() {
        let json = br#"{"errors": [{"code": "DENIED", "message": "no\nsuch user"}]}"#;
        assert_eq!(server_message(json), ": no such user");
        assert_eq!(server_message(b"busy"), ": busy");
        assert_eq!(server_message(b"<html>"), "");
        assert_eq!(server_message(b""), "");
    }
}
