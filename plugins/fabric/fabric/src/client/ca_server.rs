//! The HTTP API of a Fabric CA server: signed requests, and their responses.
//!
//! To enroll one sends name and password and gets a certificate; all other requests are signed with the key of such a
//! certificate. The signature covers method, path and body, so a request cannot be turned into another one.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use fabric_identity::PrivateKey;
use fabric_identity::request::SigningRequest;
use serde::Deserialize;
use serde_json::{Value, json};

/// Path of enrollments: name and password for a certificate.
pub const ENROLL: &str = "/api/v1/enroll";
/// Path of registrations.
pub const REGISTER: &str = "/api/v1/register";
/// Path that adds an affiliation, and with `force` those above it.
pub const ADD_AFFILIATION: &str = "/api/v1/affiliations?force=true";
/// The server's error code for a name that is registered already.
const ALREADY_REGISTERED: u32 = 74;

/// The path of one identity. Its name must be one that [`is_name`] accepts.
pub fn identity_path(name: &str) -> String {
    format!("/api/v1/identities/{name}")
}

/// Whether a name needs no escaping in a path, a certificate and on a command line.
pub fn is_name(name: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || "._@-".contains(c);
    (1..=64).contains(&name.len())
        && name.chars().all(plain)
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
}

/// The header `authorization` of an enrollment.
pub fn basic_authorization(name: &str, password: &str) -> String {
    format!("Basic {}", BASE64.encode(format!("{name}:{password}")))
}

/// The header `authorization` of any other request: certificate and signature.
pub fn signed_authorization(
    certificate: &str,
    key: &PrivateKey,
    method: &str,
    path: &str,
    body: &[u8],
) -> String {
    let certificate = BASE64.encode(certificate);
    let signed = format!(
        "{method}.{}.{}.{certificate}",
        BASE64.encode(path),
        BASE64.encode(body)
    );
    format!(
        "{certificate}.{}",
        BASE64.encode(key.sign(signed.as_bytes()))
    )
}

/// The body of an enrollment: a certificate signing request for a key.
pub fn enrollment_request(name: &str, key: &PrivateKey) -> Value {
    json!({"certificate_request": SigningRequest::write(name, key)})
}

/// The body of each response.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ResponseBody {
    result: Value,
    errors: Vec<CaError>,
}

/// An error of the server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct CaError {
    /// The server's error code.
    code: u32,
    /// The server's message.
    message: String,
    /// The HTTP status.
    #[serde(skip)]
    status: i32,
}

impl CaError {
    /// The name is registered already.
    pub fn is_already_registered(&self) -> bool {
        self.status == 409 || self.code == ALREADY_REGISTERED
    }

    /// The caller may not do that. It is also all that a server says of a registration whose affiliation it does not know.
    pub fn is_forbidden(&self) -> bool {
        self.status == 403
    }

    /// What was to be added is there.
    pub fn is_already_there(&self) -> bool {
        self.status == 409
    }

    /// There is no such name.
    pub fn is_absent(&self) -> bool {
        self.status == 404
    }

    /// The server does not accept the credentials.
    pub fn is_unauthorized(&self) -> bool {
        self.status == 401
    }

    /// The server or a proxy before it failed, so another attempt may succeed.
    pub fn is_retryable(&self) -> bool {
        matches!(self.status, 502..=504)
    }

    /// The message and the HTTP status.
    pub fn description(&self) -> String {
        if self.message.is_empty() {
            format!("the server returned HTTP {}", self.status)
        } else {
            format!("{} ({})", self.message, self.status)
        }
    }
}

/// Reads a response.
///
/// # Errors
/// The server's error, or that this is no response of a Fabric CA server.
pub fn read_response(status: i32, body: &[u8]) -> Result<Value, CaError> {
    let opened: Option<ResponseBody> = serde_json::from_slice(body).ok();
    match (status, opened) {
        (200..=299, Some(opened)) if opened.errors.is_empty() => Ok(opened.result),
        (_, opened) => {
            let said = opened.and_then(|it| it.errors.into_iter().next());
            Err(CaError {
                status,
                ..said.unwrap_or_default()
            })
        }
    }
}

/// The certificate in the response to an [`enrollment_request`], PEM.
pub fn certificate(result: &Value) -> Option<String> {
    let encoded = result.get("Cert").and_then(Value::as_str)?;
    String::from_utf8(BASE64.decode(encoded).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_plain() {
        for name in ["alice", "Admin@org1", "a.b-c_d", &"a".repeat(64)] {
            assert!(is_name(name), "{name}");
        }
        for name in ["", "-a", "a b", "a/b", "a%2f", "ä", "a:b", &"a".repeat(65)] {
            assert!(!is_name(name), "{name}");
        }
    }

    #[test]
    fn answers_are_opened_and_refusals_say_why() {
        let body = br#"{"result":{"secret":"x"},"errors":[],"messages":[],"success":true}"#;
        assert_eq!(read_response(201, body).unwrap(), json!({"secret": "x"}));
        let body = br#"{"result":"","errors":[{"code":74,"message":"Identity 'a' is already registered"}],"messages":[],"success":false}"#;
        let fault = read_response(409, body).unwrap_err();
        assert!(fault.is_already_registered() && !fault.is_absent() && !fault.is_retryable());
        assert_eq!(
            fault.description(),
            "Identity 'a' is already registered (409)"
        );
        let fault = read_response(502, b"<html>").unwrap_err();
        assert!(fault.is_retryable());
        assert_eq!(fault.description(), "the server returned HTTP 502");
        assert!(read_response(200, b"<html>").is_err());
        let encoded = json!({"Cert": BASE64.encode("pem")});
        assert_eq!(certificate(&encoded).as_deref(), Some("pem"));
        assert_eq!(certificate(&json!({"Cert": "?"})), None);
    }

    #[test]
    fn a_token_signs_the_request() {
        let key = PrivateKey::from_scalar(&[7; 32]).unwrap();
        let signed_authorization =
            signed_authorization("cert", &key, "POST", "/api/v1/register", b"{}");
        let (certificate, signature) = signed_authorization.split_once('.').unwrap();
        assert_eq!(certificate, "Y2VydA==");
        let signature = BASE64.decode(signature).unwrap();
        let signed = b"POST.L2FwaS92MS9yZWdpc3Rlcg==.e30=.Y2VydA==";
        assert!(key.public().verify(signed, &signature).is_ok());
        assert_eq!(basic_authorization("admin", "pw"), "Basic YWRtaW46cHc=");
    }
}
