//! Builds requests for the HTTP API of a Fabric CA server, and parses its responses.
//!
//! An enrollment exchanges a name and password for a certificate. All other requests are signed with the key of such a certificate. The
//! signature covers the method, path and body, so it cannot be reused for a different request.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use fabric_identity::PrivateKey;
use fabric_identity::request::SigningRequest;
use serde::Deserialize;
use serde_json::{Value, json};

/// The enrollment endpoint, which exchanges a name and password for a certificate.
pub const ENROLL: &str = "/api/v1/enroll";
/// The registration endpoint.
pub const REGISTER: &str = "/api/v1/register";
/// The revocation endpoint.
pub const REVOKE: &str = "/api/v1/revoke";
/// The endpoint that adds an affiliation. `force` also creates its parent affiliations.
pub const ADD_AFFILIATION: &str = "/api/v1/affiliations?force=true";
/// The server's error code for a name that is already registered.
const ALREADY_REGISTERED: u32 = 74;

/// Returns the API path of an identity. `name` must pass [`is_name`].
pub fn identity_path(name: &str) -> String {
    format!("/api/v1/identities/{name}")
}

/// Returns whether a name can be used without escaping in a path, in a certificate and on a command line.
pub fn is_name(name: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || "._@-".contains(c);
    (1..=64).contains(&name.len())
        && name.chars().all(plain)
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
}

/// Returns the `authorization` header for an enrollment.
pub fn basic_authorization(name: &str, password: &str) -> String {
    format!("Basic {}", BASE64.encode(format!("{name}:{password}")))
}

/// Returns the `authorization` header for requests other than enrollment. It consists of the certificate and a signature.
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

/// Returns the body of an enrollment request, which holds a certificate signing request for `key`.
pub fn enrollment_request(name: &str, key: &PrivateKey) -> Value {
    json!({"certificate_request": SigningRequest::write(name, key)})
}

/// The JSON body that all responses share.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ResponseBody {
    result: Value,
    errors: Vec<CaError>,
}

/// An error that the CA server returned.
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
    /// Returns whether the name is already registered.
    pub fn is_already_registered(&self) -> bool {
        self.status == 409 || self.code == ALREADY_REGISTERED
    }

    /// Returns whether the caller lacks permission. The server also returns this error for a registration with an unknown affiliation.
    pub fn is_forbidden(&self) -> bool {
        self.status == 403
    }

    /// Returns whether the item to add already exists.
    pub fn is_already_there(&self) -> bool {
        self.status == 409
    }

    /// Returns whether the name was not found.
    pub fn is_absent(&self) -> bool {
        self.status == 404
    }

    /// Returns whether the server rejected the credentials.
    pub fn is_unauthorized(&self) -> bool {
        self.status == 401
    }

    /// Returns whether the server, or a proxy in front of it, failed in a way that a retry may fix.
    pub fn is_retryable(&self) -> bool {
        matches!(self.status, 502..=504)
    }

    /// Formats the message and the HTTP status for the user.
    pub fn description(&self) -> String {
        if self.message.is_empty() {
            format!("the server returned HTTP {}", self.status)
        } else {
            format!("{} ({})", self.message, self.status)
        }
    }
}

/// Parses a response and returns its result. Fails if the server reports an error, or if the body is not a Fabric CA response.
pub fn read_response(status: i32, body: &[u8]) -> Result<Value, CaError> {
    let opened: Option<ResponseBody> = serde_json::from_slice(body).ok();
    match (status, opened) {
        (200..=299, Some(opened)) if opened.errors.is_empty() => Ok(opened.result),
        (_, opened) => {
            let said = opened.and_then(|response| response.errors.into_iter().next());
            Err(CaError {
                status,
                ..said.unwrap_or_default()
            })
        }
    }
}

/// Extracts the PEM certificate from the response to an [`enrollment_request`].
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
