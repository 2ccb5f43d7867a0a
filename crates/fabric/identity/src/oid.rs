//! Object identifiers, each as its DER content without the tag and length.

use der::oid::db::{rfc4519, rfc5280, rfc5912};

/// The `CN` attribute.
pub const COMMON_NAME: &[u8] = rfc4519::CN.as_bytes();
/// The `serialNumber` attribute of a name.
pub const SERIAL_NUMBER: &[u8] = rfc4519::SERIAL_NUMBER.as_bytes();
/// The `C` attribute.
pub const COUNTRY: &[u8] = rfc4519::C.as_bytes();
/// The `L` attribute.
pub const LOCALITY: &[u8] = rfc4519::L.as_bytes();
/// The `ST` attribute.
pub const PROVINCE: &[u8] = rfc4519::ST.as_bytes();
/// The `STREET` attribute.
pub const STREET_ADDRESS: &[u8] = rfc4519::STREET.as_bytes();
/// The `O` attribute.
pub const ORGANIZATION: &[u8] = rfc4519::O.as_bytes();
/// The `OU` attribute.
pub const ORGANIZATIONAL_UNIT: &[u8] = rfc4519::OU.as_bytes();
/// The `postalCode` attribute.
pub const POSTAL_CODE: &[u8] = rfc4519::POSTAL_CODE.as_bytes();

/// The extension that identifies the subject's key.
pub const SUBJECT_KEY_IDENTIFIER: &[u8] = rfc5280::ID_CE_SUBJECT_KEY_IDENTIFIER.as_bytes();
/// The extension that restricts how the key may be used.
pub const KEY_USAGE: &[u8] = rfc5280::ID_CE_KEY_USAGE.as_bytes();
/// The extension that lists the subject's DNS names and IP addresses.
pub const SUBJECT_ALT_NAME: &[u8] = rfc5280::ID_CE_SUBJECT_ALT_NAME.as_bytes();
/// The extension that marks a CA certificate.
pub const BASIC_CONSTRAINTS: &[u8] = rfc5280::ID_CE_BASIC_CONSTRAINTS.as_bytes();
/// The extension that restricts the names that a CA may certify.
pub const NAME_CONSTRAINTS: &[u8] = rfc5280::ID_CE_NAME_CONSTRAINTS.as_bytes();
/// The extension that identifies the issuer's key.
pub const AUTHORITY_KEY_IDENTIFIER: &[u8] = rfc5280::ID_CE_AUTHORITY_KEY_IDENTIFIER.as_bytes();
/// The extension that lists the allowed purposes, such as TLS server authentication.
pub const EXTENDED_KEY_USAGE: &[u8] = rfc5280::ID_CE_EXT_KEY_USAGE.as_bytes();

/// The extended key usage for TLS servers.
pub const SERVER_AUTH: &[u8] = rfc5280::ID_KP_SERVER_AUTH.as_bytes();
/// The extended key usage for TLS clients.
pub const CLIENT_AUTH: &[u8] = rfc5280::ID_KP_CLIENT_AUTH.as_bytes();
/// The extended key usage that allows any purpose.
pub const ANY_PURPOSE: &[u8] = rfc5280::ANY_EXTENDED_KEY_USAGE.as_bytes();

/// The prefix of all ECDSA signature algorithms, 1.2.840.10045.4.
pub const ECDSA_SIGNATURES: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04];
/// ECDSA with SHA-256, the only algorithm that this crate signs with.
pub const ECDSA_WITH_SHA256: &[u8] = rfc5912::ECDSA_WITH_SHA_256.as_bytes();
/// ECDSA with SHA-384.
pub const ECDSA_WITH_SHA384: &[u8] = rfc5912::ECDSA_WITH_SHA_384.as_bytes();
/// ECDSA with SHA-512.
pub const ECDSA_WITH_SHA512: &[u8] = rfc5912::ECDSA_WITH_SHA_512.as_bytes();

/// Formats an identifier in dotted notation, or as `#` and hex digits if it is malformed.
///
/// The `ObjectIdentifier` type cannot format every identifier that certificates use. It rejects 2.999, and it limits each arc to 32 bits.
pub(crate) fn dotted(content: &[u8]) -> String {
    let mut arcs: Vec<u64> = Vec::new();
    let mut arc = 0_u64;
    let mut open = false;
    for &byte in content {
        if arc >> 57 != 0 {
            return format!("#{}", hex::encode(content));
        }
        arc = arc << 7 | u64::from(byte & 0x7f);
        open = byte >= 0x80;
        if open {
            continue;
        }
        if arcs.is_empty() {
            // The first encoded number combines the first two arcs.
            let first = (arc / 40).min(2);
            arcs.push(first);
            arc -= 40 * first;
        }
        arcs.push(arc);
        arc = 0;
    }
    if open || arcs.is_empty() {
        return format!("#{}", hex::encode(content));
    }
    let arcs: Vec<String> = arcs.iter().map(u64::to_string).collect();
    arcs.join(".")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identifiers_have_their_usual_text() {
        assert_eq!(dotted(COMMON_NAME), "2.5.4.3");
        assert_eq!(dotted(ECDSA_WITH_SHA256), "1.2.840.10045.4.3.2");
        assert_eq!(
            dotted(rfc5912::SECP_256_R_1.as_bytes()),
            "1.2.840.10045.3.1.7"
        );
        assert_eq!(dotted(SERVER_AUTH), "1.3.6.1.5.5.7.3.1");
        assert_eq!(dotted(&[0x88, 0x37]), "2.999");
        assert_eq!(dotted(&[]), "#");
        assert_eq!(dotted(&[0x2b, 0x86]), "#2b86");
        assert!(dotted(&[0xff; 12]).starts_with('#'));
    }
}
