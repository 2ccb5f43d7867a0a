//! Errors of the `kube` client, in a form that users can read.
//!
//! The `Display` output of `kube::Error` contains Rust debug dumps, and for credential plugins also their environment and
//! output, which may hold secrets. Never print a `kube::Error` or use one as a `#[source]`: wrap it in a [`ClientError`].

use std::error::Error;
use std::{fmt, io};

use kube::client::{AuthError, OAuthError};
use kube::core::Status;

use chain_process::certificate_error;

/// An error of the `kube` client. Its message includes all causes, so it has no source.
#[derive(Debug)]
pub struct ClientError(Box<kube::Error>);

impl From<kube::Error> for ClientError {
    fn from(error: kube::Error) -> Self {
        Self(Box::new(error))
    }
}

impl ClientError {
    /// Returns the HTTP status, if the server responded.
    pub(crate) fn status_code(&self) -> Option<u16> {
        use kube::client::UpgradeConnectionError::ProtocolSwitch;
        match &*self.0 {
            kube::Error::Api(status) => Some(status.code),
            kube::Error::UpgradeConnection(ProtocolSwitch(code)) => Some(code.as_u16()),
            _ => None,
        }
    }

    /// Returns whether a credential plugin failed, at the start or when the client refreshed a token.
    pub(crate) fn is_from_credential_plugin(&self) -> bool {
        let cause = self.0.source().and_then(|cause| cause.downcast_ref());
        matches!(
            cause,
            Some(
                AuthError::AuthExecStart(_)
                    | AuthError::AuthExecRun { .. }
                    | AuthError::AuthExecParse(_)
                    | AuthError::ExecPluginFailed
                    | AuthError::MalformedTokenExpirationDate(_)
            )
        )
    }

    /// Returns whether the executable of a credential plugin is missing.
    pub(super) fn is_missing_executable(&self) -> bool {
        let cause = self.0.source().and_then(|cause| cause.downcast_ref());
        matches!(cause, Some(AuthError::AuthExecStart(error)) if error.kind() == io::ErrorKind::NotFound)
    }
}

impl Error for ClientError {}

impl fmt::Display for ClientError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts: Vec<String> = Vec::new();
        let mut next: Option<&(dyn Error + 'static)> = Some(&*self.0);
        while let Some(error) = next {
            let (text, cause) = describe(error);
            if !text.is_empty() && !parts.iter().any(|part| part.contains(&text)) {
                parts.push(text);
            }
            next = cause;
        }
        f.write_str(&parts.join(": "))
    }
}

/// The text of one error, and the error's cause, which is described next. The text is empty if the error only wraps its cause.
type Description<'a> = (String, Option<&'a (dyn Error + 'static)>);

fn describe<'a>(error: &'a (dyn Error + 'static)) -> Description<'a> {
    if let Some(kube::Error::Api(status)) = error.downcast_ref() {
        return (status_message(status), None);
    }
    if let Some(auth) = error.downcast_ref::<AuthError>() {
        return describe_auth(auth);
    }
    if let Some(inner) = error.downcast_ref().and_then(io::Error::get_ref) {
        return (String::new(), Some(inner));
    }
    if let Some(text) = certificate_error::describe(error) {
        return (text, None);
    }
    let is_wrapper = error.is::<kube::Error>()
        || error.is::<hyper_util::client::legacy::Error>()
        || error.is::<OAuthError>();
    match error.source() {
        Some(cause) if is_wrapper => (String::new(), Some(cause)),
        cause => (error.to_string(), cause),
    }
}

fn describe_auth(error: &AuthError) -> Description<'_> {
    let text = match error {
        AuthError::AuthExecStart(cause) if cause.kind() == io::ErrorKind::NotFound => {
            "executable not found".to_owned()
        }
        AuthError::AuthExecStart(cause) => format!("cannot start the executable: {cause}"),
        AuthError::AuthExecRun { out, .. } => match String::from_utf8_lossy(&out.stderr).trim() {
            "" => format!("the plugin failed ({})", out.status),
            stderr => format!("the plugin failed ({}): {stderr}", out.status),
        },
        // Omit the parser's message, because it quotes the output, which may contain a token.
        AuthError::AuthExecParse(_) => "the plugin did not print a valid ExecCredential".to_owned(),
        // The rest of this message is a debug dump.
        AuthError::AuthExec(text) => text.split(": ").next().unwrap_or(text).to_owned(),
        AuthError::ReadTokenFile(cause, path) => {
            format!("cannot read the token file {}: {cause}", path.display())
        }
        AuthError::OAuth(cause) => return ("OAuth failed".to_owned(), Some(cause)),
        other => return (other.to_string(), other.source()),
    };
    (text, None)
}

fn status_message(status: &Status) -> String {
    if status.message.is_empty() {
        format!("status {} {}", status.code, status.reason)
    } else {
        status.message.trim_end().to_owned()
    }
}
