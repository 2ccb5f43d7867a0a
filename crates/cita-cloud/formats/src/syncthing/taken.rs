//! Imports an identity that Syncthing generated. The script `create_syncthing_config.py` writes the `cert.pem` and `key.pem` of such an
//! identity to a folder, and uses the device ID as the folder's name.

use der::Decode;
use ed25519_dalek::SigningKey;
use p384::SecretKey;
use p384::elliptic_curve::sec1::ToSec1Point;
use sec1::EcPrivateKey;
use thiserror::Error;
use zeroize::Zeroizing;

use super::device_id::DeviceId;
use super::identity::{Identity, PKCS8_PREFIX};

/// The reason why an identity cannot be imported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum TakenError {
    /// The certificate is not a single `CERTIFICATE` block.
    #[error("invalid certificate: expected PEM")]
    Certificate,
    /// The key is invalid or has an unsupported type.
    #[error(
        "invalid Syncthing key: expected one PEM block, either EC PRIVATE KEY (P-384) or PRIVATE KEY (Ed25519)"
    )]
    Key,
    /// The key does not match the certificate.
    #[error("the key does not match the certificate")]
    Mismatch,
}

/// Parses a certificate and its key. The certificate is kept byte for byte, because the device ID is its hash.
///
/// Fails if either file is invalid or the two do not match.
pub fn identity(certificate: &str, key: &str) -> Result<Identity, TakenError> {
    let (label, der) = decode_pem(certificate).ok_or(TakenError::Certificate)?;
    if label != "CERTIFICATE" {
        return Err(TakenError::Certificate);
    }
    let public = public_key(key).ok_or(TakenError::Key)?;
    // Check that the key belongs to the certificate: the certificate must contain the exact bytes of the public key.
    if !der.windows(public.len()).any(|bytes| bytes == public) {
        return Err(TakenError::Mismatch);
    }
    Ok(Identity {
        device_id: DeviceId::of_certificate(&der),
        certificate_pem: certificate.to_owned(),
        key_pem: Zeroizing::new(key.to_owned()),
    })
}

/// Returns the label and content of a PEM block. Like Go, it ignores blank lines and trailing whitespace.
fn decode_pem(text: &str) -> Option<(String, Vec<u8>)> {
    let lines = text
        .lines()
        .map(str::trim_end)
        .filter(|line| !line.is_empty());
    let text = Zeroizing::new(lines.collect::<Vec<_>>().join("\n"));
    let (label, der) = pem_rfc7468::decode_vec(text.as_bytes()).ok()?;
    Some((label.to_owned(), der))
}

/// Returns the public key of a PEM private key.
fn public_key(pem: &str) -> Option<Vec<u8>> {
    let (label, der) = decode_pem(pem)?;
    let der = Zeroizing::new(der);
    match label.as_str() {
        "EC PRIVATE KEY" => public_of_p384(&der),
        "PRIVATE KEY" => public_of_ed25519(&der),
        _ => None,
    }
}

/// Returns the public key of a Syncthing 1 private key, as an uncompressed point.
fn public_of_p384(der: &[u8]) -> Option<Vec<u8>> {
    let scalar = EcPrivateKey::from_der(der).ok()?.private_key;
    let key = SecretKey::from_slice(scalar).ok()?;
    Some(key.public_key().to_sec1_point(false).as_bytes().to_vec())
}

/// Returns the public key of an Ed25519 private key, which Syncthing 2 and this crate generate.
fn public_of_ed25519(der: &[u8]) -> Option<Vec<u8>> {
    let key = SigningKey::from_bytes(der.strip_prefix(PKCS8_PREFIX)?.try_into().ok()?);
    Some(key.verifying_key().as_bytes().to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{text, vector};

    fn made(fill: u8) -> Identity {
        Identity::generate(1_767_272_400_000, &mut |n| vec![fill; n as usize]).unwrap()
    }

    #[test]
    fn what_was_made_is_taken_as_it_is() {
        let made = made(7);
        let taken = identity(&made.certificate_pem, &made.key_pem).unwrap();
        assert_eq!(taken.device_id, made.device_id);
        assert_eq!(taken.certificate_pem, made.certificate_pem);
        assert_eq!(taken.key_pem, made.key_pem);
    }

    /// `syncthing generate` created these files and printed this ID.
    #[test]
    fn what_syncthing_1_made_is_taken() {
        let certificate =
            include_str!("../../../../../tests/fixtures/cita-cloud/syncthing-1.19.2/cert.pem");
        let key = include_str!("../../../../../tests/fixtures/cita-cloud/syncthing-1.19.2/key.pem");
        assert_eq!(
            identity(certificate, key).unwrap().device_id.as_str(),
            "54RNUAP-DYRATEQ-54KWDYY-OCYOSWP-UZQK5TB-B5TZQFL-ABHO6MI-P5M3SAK"
        );
        let other = made(7).certificate_pem;
        assert_eq!(identity(&other, key).unwrap_err(), TakenError::Mismatch);
        let mislabeled = key.replace("EC PRIVATE", "PRIVATE");
        let refused = identity(certificate, &mislabeled).unwrap_err();
        assert_eq!(refused, TakenError::Key);
    }

    #[test]
    fn files_that_do_not_belong_together_are_refused() {
        let (one, other) = (made(7), made(8));
        let refused = |certificate: &str, key: &str| identity(certificate, key).unwrap_err();
        let certificate = &one.certificate_pem;
        assert_eq!(refused(certificate, &other.key_pem), TakenError::Mismatch);
        assert_eq!(refused(certificate, certificate), TakenError::Key);
        assert_eq!(refused(&one.key_pem, &one.key_pem), TakenError::Certificate);
        assert_eq!(refused("", &one.key_pem), TakenError::Certificate);
        let foreign = vector("syncthing_device_id")["certs"][0].clone();
        let foreign = text(&foreign, "cert_pem");
        assert_eq!(refused(foreign, &one.key_pem), TakenError::Mismatch);
    }
}
