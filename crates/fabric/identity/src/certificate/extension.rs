//! X.509 certificate extensions.

use core::net::IpAddr;
use core::ops::BitOr;

use der::asn1::{Ia5StringRef, OctetString, OctetStringRef, UintRef};
use der::flagset::FlagSet;
use der::{Decode, Encode, Sequence, Tag};
use x509_cert::ext::pkix;

use super::{CertificateError, in_field};
use crate::asn1::{Oid, Raw};
use crate::oid;

/// An undecoded certificate extension.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Extension {
    /// The object identifier of the extension. See [`oid`].
    pub kind: Vec<u8>,
    /// Whether a verifier must reject the certificate if it does not recognize this extension.
    pub critical: bool,
    /// The DER-encoded value.
    pub value: Vec<u8>,
    /// The whole extension in DER.
    pub der: Vec<u8>,
}

/// `Extension` of RFC 5280, 4.1.
#[derive(Sequence)]
struct ExtensionFields<'a> {
    kind: Oid,
    #[asn1(default = "Default::default")]
    critical: bool,
    value: &'a OctetStringRef,
}

impl Extension {
    /// Decodes an extension and keeps its original bytes.
    pub(crate) fn read(bytes: &[u8]) -> der::Result<Self> {
        let fields = ExtensionFields::from_der(bytes)?;
        Ok(Self {
            kind: fields.kind.content,
            critical: fields.critical,
            value: fields.value.as_bytes().to_vec(),
            der: bytes.to_vec(),
        })
    }

    /// Encodes an extension from its encoded value.
    pub(crate) fn write(kind: &[u8], critical: bool, value: &[u8]) -> der::Result<Vec<u8>> {
        let fields = ExtensionFields {
            kind: Oid::new(kind),
            critical,
            value: OctetStringRef::new(value)?,
        };
        fields.to_der()
    }
}

/// Encodes an authority key identifier extension.
pub(crate) fn write_authority_key_id(key_id: &[u8]) -> der::Result<Vec<u8>> {
    let value = pkix::AuthorityKeyIdentifier {
        key_identifier: Some(OctetString::new(key_id)?),
        ..Default::default()
    };
    Extension::write(oid::AUTHORITY_KEY_IDENTIFIER, false, &value.to_der()?)
}

/// Returns the key identifier from the value of an authority key identifier extension. The issuer name and serial number that
/// may follow it are not decoded.
pub(crate) fn read_authority_key_id(value: &[u8]) -> der::Result<Option<Vec<u8>>> {
    let fields = Vec::<Raw<'_>>::from_der(value)?;
    let key_id = fields.first().and_then(|field| field.implicit(0));
    Ok(key_id.map(<[u8]>::to_vec))
}

/// The permitted uses of a key, as a set of the nine bits in RFC 5280, 4.2.1.3.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyUsage(u16);

impl KeyUsage {
    /// Bit 0: the key may sign data.
    pub const DIGITAL_SIGNATURE: Self = Self(1);
    /// Bit 2: the key may encrypt other keys.
    pub const KEY_ENCIPHERMENT: Self = Self(1 << 2);
    /// Bit 5: the key may sign certificates.
    pub const KEY_CERT_SIGN: Self = Self(1 << 5);
    /// Bit 6: the key may sign certificate revocation lists.
    pub const CRL_SIGN: Self = Self(1 << 6);

    /// Returns whether this set includes every bit of `other`.
    #[must_use]
    pub const fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Encodes the value of the extension.
    pub(crate) fn write(self) -> der::Result<Vec<u8>> {
        pkix::KeyUsage(FlagSet::new_truncated(self.0)).to_der()
    }

    fn read(value: &[u8]) -> der::Result<Self> {
        Ok(Self(pkix::KeyUsage::from_der(value)?.0.bits()))
    }
}

impl BitOr for KeyUsage {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// The basic constraints extension, which marks a CA certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BasicConstraints {
    /// Whether the subject is a CA.
    pub ca: bool,
    /// The maximum number of intermediate CAs below this CA. `None` means no limit.
    pub path_length: Option<u32>,
}

/// `BasicConstraints` of RFC 5280, 4.2.1.9, with a path length of any size.
#[derive(Sequence)]
struct BasicConstraintsFields<'a> {
    #[asn1(default = "Default::default")]
    ca: bool,
    path_length: Option<UintRef<'a>>,
}

impl BasicConstraints {
    fn read(value: &[u8]) -> der::Result<Self> {
        let BasicConstraintsFields { ca, path_length } = BasicConstraintsFields::from_der(value)?;
        // Cap the path length constraint at u32::MAX. No certificate chain is that long, so the meaning stays the same.
        let path_length = path_length.map(|number| {
            number.as_bytes().iter().fold(0_u32, |length, &digit| {
                length.saturating_mul(256).saturating_add(u32::from(digit))
            })
        });
        Ok(Self { ca, path_length })
    }
}

/// All extensions of a certificate, and the decoded values of the known extensions.
#[derive(Debug, Clone, Default)]
pub(super) struct Extensions {
    pub all: Vec<Extension>,
    pub key_usage: Option<KeyUsage>,
    pub purposes: Option<Vec<Vec<u8>>>,
    pub basic_constraints: Option<BasicConstraints>,
    pub subject_key_id: Option<Vec<u8>>,
    pub authority_key_id: Option<Vec<u8>>,
    pub dns_names: Vec<String>,
    pub ip_addresses: Vec<IpAddr>,
}

impl Extensions {
    /// Decodes the extensions of a certificate. Unknown extensions are kept, and duplicates are an error.
    pub fn read(list: &[Raw<'_>]) -> Result<Self, CertificateError> {
        let mut out = Self::default();
        for encoded in list {
            let extension = Extension::read(encoded.0).map_err(in_field("extensions"))?;
            if out.all.iter().any(|known| known.kind == extension.kind) {
                return Err(CertificateError::Malformed {
                    field: "extensions",
                    fault: "duplicate extension",
                });
            }
            out.parse_known(&extension.kind, &extension.value)?;
            out.all.push(extension);
        }
        Ok(out)
    }

    fn parse_known(&mut self, kind: &[u8], value: &[u8]) -> Result<(), CertificateError> {
        match kind {
            oid::KEY_USAGE => {
                self.key_usage = Some(KeyUsage::read(value).map_err(in_field("key usage"))?);
            }
            oid::EXTENDED_KEY_USAGE => {
                self.purposes = Some(read_purposes(value).map_err(in_field("extended key usage"))?);
            }
            oid::BASIC_CONSTRAINTS => {
                self.basic_constraints =
                    Some(BasicConstraints::read(value).map_err(in_field("basic constraints"))?);
            }
            oid::SUBJECT_KEY_IDENTIFIER => {
                let id = <&OctetStringRef>::from_der(value)
                    .map_err(in_field("subject key identifier"))?;
                self.subject_key_id = Some(id.as_bytes().to_vec());
            }
            oid::AUTHORITY_KEY_IDENTIFIER => {
                self.authority_key_id =
                    read_authority_key_id(value).map_err(in_field("authority key identifier"))?;
            }
            oid::SUBJECT_ALT_NAME => self
                .read_names(value)
                .map_err(in_field("subject alternative name"))?,
            _ => {}
        }
        Ok(())
    }

    /// Collects the DNS names and IP addresses from the subject alternative names. Other kinds of name are not decoded, because the
    /// `GeneralName` type rejects some names that Go accepts.
    fn read_names(&mut self, value: &[u8]) -> der::Result<()> {
        const DNS_NAME: u32 = 2;
        const IP_ADDRESS: u32 = 7;
        for name in Vec::<Raw<'_>>::from_der(value)? {
            if let Some(host) = name.implicit(DNS_NAME) {
                self.dns_names
                    .push(Ia5StringRef::new(host)?.as_str().to_owned());
            } else if let Some(address) = name.implicit(IP_ADDRESS) {
                self.ip_addresses.push(read_address(address)?);
            }
        }
        Ok(())
    }
}

fn read_address(bytes: &[u8]) -> der::Result<IpAddr> {
    <[u8; 4]>::try_from(bytes)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .map_err(|_| Tag::OctetString.value_error().into())
}

fn read_purposes(value: &[u8]) -> der::Result<Vec<Vec<u8>>> {
    let purposes = Vec::<Oid>::from_der(value)?;
    Ok(purposes.into_iter().map(|oid| oid.content).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_usage_is_as_short_as_it_can_be() {
        let sign = KeyUsage::DIGITAL_SIGNATURE;
        for (usage, bytes) in [
            (sign, &[3, 2, 7, 0x80][..]),
            (sign | KeyUsage::KEY_ENCIPHERMENT, &[3, 2, 5, 0xa0]),
            (KeyUsage(0b0110_0101), &[3, 2, 1, 0xa6]),
            (KeyUsage(1 << 8), &[3, 3, 7, 0, 0x80]),
            (KeyUsage(0), &[3, 1, 0]),
        ] {
            assert_eq!(usage.write().unwrap(), bytes);
            assert_eq!(KeyUsage::read(bytes), Ok(usage));
        }
        for wrong in [&[3, 0][..], &[3, 2, 8, 0], &[3, 4, 0, 1, 1, 1], &[4, 1, 0]] {
            assert!(KeyUsage::read(wrong).is_err());
        }
        assert!(!sign.contains(KeyUsage::CRL_SIGN));
    }

    #[test]
    fn basic_constraints_with_and_without_depth() {
        for (bytes, ca, path_length) in [
            (&[0x30, 0][..], false, None),
            (&[0x30, 3, 1, 1, 0xff], true, None),
            (&[0x30, 6, 1, 1, 0xff, 2, 1, 0], true, Some(0)),
            (&[0x30, 6, 1, 1, 0xff, 2, 1, 3], true, Some(3)),
        ] {
            let expected = BasicConstraints { ca, path_length };
            assert_eq!(BasicConstraints::read(bytes), Ok(expected));
        }
        assert!(BasicConstraints::read(&[0x30, 3, 1, 1, 1]).is_err());
    }

    #[test]
    fn an_extension_stands_once() {
        let one = [0x30, 9, 6, 3, 0x55, 0x1d, 0x0e, 4, 2, 4, 0];
        let list = [Raw(&one)];
        assert_eq!(Extensions::read(&list).unwrap().all.len(), 1);
        let list = [Raw(&one), Raw(&one)];
        assert!(Extensions::read(&list).is_err());
    }
}
