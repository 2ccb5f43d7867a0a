//! Errors of plugin downloads and uploads.

use std::time::Duration;

use chain_diagnostic::{Diagnose, Diagnostic};
use serde::Deserialize;
use url::Url;

use chain_runtime::PluginError;
use chain_signature::{SignatureError, Signer};

/// A type-erased error from an HTTP library.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// An error while fetching or publishing a plugin.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum RegistryError {
    /// The user's argument is not a valid plugin source.
    #[error("invalid plugin source `{given}`: {why}")]
    #[hint(super::source::KINDS)]
    Source { given: String, why: String },
    /// The URL uses plain HTTP for a remote host.
    #[error("{url}: plain HTTP is insecure and only allowed for localhost")]
    #[hint("use https, or pass --plain-http for a registry without TLS")]
    PlainHttp { url: Url },
    /// TLS cannot be initialized.
    #[error("cannot initialize TLS: {0}")]
    Tls(String),
    /// The connection failed, or the server does not speak HTTP.
    #[error("cannot reach {host}")]
    Unreachable {
        /// The host and port.
        host: String,
        #[source]
        source: BoxError,
    },
    /// The server accepted the request but did not respond in time.
    #[error("timed out waiting for {host}")]
    #[hint("run the same command again")]
    Silent {
        /// The host and port.
        host: String,
    },
    /// The server responded with an error status.
    #[error("{what}: {host} returned {status}{said}")]
    Status {
        what: String,
        /// The host and port.
        host: String,
        /// The HTTP status, such as `404 Not Found`.
        status: http::StatusCode,
        /// `: ` and the server's message, or empty.
        said: String,
    },
    /// The server still responds with 429 after the retries, or asks for a long delay.
    #[error("{host} returned 429 Too Many Requests{message}")]
    #[hint("run the same command again {}", retry_after.map_or("later".to_owned(), |delay| format!("in {} seconds", delay.as_secs())))]
    RateLimited {
        /// The host and port.
        host: String,
        /// `: ` and the server's message, or empty.
        message: String,
        /// The delay that the server asked for, if it was too long to wait.
        retry_after: Option<Duration>,
    },
    /// The registry denies access.
    #[error("{registry} denied access to `{repository}`{said}")]
    #[hint(hint)]
    Denied {
        registry: String,
        repository: String,
        /// `: ` and the server's message, or empty.
        said: String,
        /// How to log in.
        hint: String,
    },
    /// The repository has no such tag or digest.
    #[error("`{reference}` not found in repository `{repository}` of {registry}")]
    Missing {
        registry: String,
        repository: String,
        /// The tag or digest.
        reference: String,
    },
    /// The download exceeds its size limit.
    #[error("{what} is larger than the limit of {} MiB", most >> 20)]
    TooLarge {
        what: String,
        /// The size limit in bytes.
        most: u64,
    },
    /// The connection closed during the download.
    #[error("the download of {what} was interrupted after {got} bytes")]
    #[hint("run the same command again")]
    BrokeOff {
        what: String,
        /// The number of bytes received.
        got: usize,
    },
    /// The downloaded bytes do not match the expected digest.
    #[error("digest mismatch for {what}: expected {expected}, got {is}")]
    Digest {
        what: String,
        is: String,
        /// The expected digest.
        expected: String,
    },
    /// The content of a response or file is invalid.
    #[error("{what}: {why}")]
    Content { what: String, why: Diagnostic },
    /// The user's registry credentials cannot be read.
    #[error("cannot get credentials for {registry} from {what}: {why}")]
    Login {
        /// The configuration file or credential helper.
        what: String,
        registry: String,
        why: Diagnostic,
    },
    /// An operation on a plugin index failed.
    #[error("{0}")]
    Index(Diagnostic),
    /// A folder or file of an index is inaccessible.
    #[error("cannot access {path}")]
    File {
        path: std::path::PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// A component that must be signed has no signature.
    #[error("{what} is not signed: found no {place}")]
    #[hint(
        "it must be signed by {key}; to install it without a signature, \
         pass --unsigned to the `plugin install` command, instead of a key"
    )]
    Unsigned {
        what: String,
        /// Where the signature was expected.
        place: String,
        /// The required signer.
        key: Signer,
    },
    /// A component has a signature, but no valid signature by the required signer.
    #[error("{what} is not signed by {key}")]
    Signature {
        what: String,
        /// The required signer.
        key: Signer,
        /// Why the signature was rejected.
        #[source]
        source: SignatureError,
    },
    /// The fetched file is not a valid plugin.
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
    let first = errors
        .ok()
        .and_then(|parsed| parsed.errors.into_iter().next());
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
