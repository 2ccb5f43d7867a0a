//! Readable messages for rejected TLS certificates. The messages of `rustls` contain debug output, such as `DnsName("a")`.

use std::error::Error;
use std::io;

use tokio_rustls::rustls::{self, CertificateError};

/// Returns a readable message if `error` reports a rejected TLS certificate. Also checks an error that is wrapped in an `io::Error`, but
/// does not follow `Error::source`.
pub fn describe(error: &(dyn Error + 'static)) -> Option<String> {
    if let Some(wrapper) = error.downcast_ref::<io::Error>() {
        return describe(wrapper.get_ref()?);
    }
    let rustls::Error::InvalidCertificate(reason) = error.downcast_ref::<rustls::Error>()? else {
        return None;
    };
    let text = match reason {
        CertificateError::UnknownIssuer => "signed by an unknown authority".to_owned(),
        CertificateError::BadSignature => "the signature does not match the CA".to_owned(),
        CertificateError::NotValidForNameContext { expected, .. } => {
            format!("not valid for the name {}", expected.to_str())
        }
        CertificateError::Other(other) => other.to_string(),
        other => other.to_string(),
    };
    Some(format!("invalid TLS certificate: {text}"))
}
