//! Distinguished names of subjects and issuers.
//!
//! Names are encoded like Go's `pkix.Name`, in this order: country, province, locality, street, postal code, organization,
//! organizational unit, common name. Multiple units form a single SET, sorted by their encoding. A value is a `PrintableString` if its
//! characters allow it, and a `UTF8String` otherwise. For example, the `@` makes `Admin@org1` a `UTF8String`.

use core::fmt;

use der::asn1::{Any, AnyRef, PrintableStringRef, SetOfVec};
use der::oid::db::rfc4519;
use der::{Decode, Encode, Reader, Sequence, SliceReader, Tag, Tagged};
use x509_cert::attr::AttributeTypeAndValue;
use x509_cert::name::RdnSequence;

use crate::asn1::{Oid, Raw, Unchecked};
use crate::oid;

/// The location of an organization, which appears in the subject of all its certificates. The default matches `cryptogen`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// The `C` attribute. The standard requires two letters, but this is not enforced.
    pub country: Option<String>,
    /// The `ST` attribute.
    pub province: Option<String>,
    /// The `L` attribute.
    pub locality: Option<String>,
    /// The `STREET` attribute.
    pub street_address: Option<String>,
    /// The `postalCode` attribute.
    pub postal_code: Option<String>,
}

impl Default for Place {
    fn default() -> Self {
        Self {
            country: Some("US".to_owned()),
            province: Some("California".to_owned()),
            locality: Some("San Francisco".to_owned()),
            street_address: None,
            postal_code: None,
        }
    }
}

/// The attributes to encode in a name.
pub(crate) struct NameParts<'a> {
    pub place: &'a Place,
    pub organization: Option<&'a str>,
    pub units: Vec<&'a str>,
    pub common_name: &'a str,
}

impl NameParts<'_> {
    /// Encodes the name. Empty values are omitted, as in `cryptogen`.
    pub(crate) fn write(&self) -> der::Result<Vec<u8>> {
        let place = self.place;
        let mut name = RdnSequence::default();
        for (oid, texts) in [
            (rfc4519::C, place.country.as_deref().as_slice()),
            (rfc4519::ST, place.province.as_deref().as_slice()),
            (rfc4519::L, place.locality.as_deref().as_slice()),
            (rfc4519::STREET, place.street_address.as_deref().as_slice()),
            (
                rfc4519::POSTAL_CODE,
                place.postal_code.as_deref().as_slice(),
            ),
            (rfc4519::O, self.organization.as_slice()),
            (rfc4519::OU, self.units.as_slice()),
            (rfc4519::CN, &[self.common_name]),
        ] {
            let mut set = Vec::new();
            for text in texts.iter().filter(|text| !text.is_empty()) {
                let value = write_text(text)?;
                set.push(AttributeTypeAndValue { oid, value });
            }
            if !set.is_empty() {
                name.push(set.try_into()?);
            }
        }
        name.to_der()
    }
}

/// Encodes a value with the string type that Go selects.
fn write_text(text: &str) -> der::Result<Any> {
    let tag = if PrintableStringRef::new(text).is_ok() {
        Tag::PrintableString
    } else {
        Tag::Utf8String
    };
    Any::new(tag, text.as_bytes())
}

/// Decodes a value, or returns `None` if it is not a known string type.
///
/// The string types of `der` are too strict here. For example, Go accepts `*` and `&` in a `PrintableString`, and reads a
/// `TeletexString` as Latin-1.
fn read_text(value: Raw<'_>) -> der::Result<Option<String>> {
    let Ok(element) = AnyRef::from_der(value.0) else {
        return Ok(None);
    };
    let content = element.value();
    let text = match element.tag() {
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String | Tag::NumericString => {
            core::str::from_utf8(content)?.to_owned()
        }
        Tag::TeletexString => content.iter().copied().map(char::from).collect(),
        Tag::BmpString => {
            let (pairs, []) = content.as_chunks::<2>() else {
                return Err(Tag::BmpString.value_error().into());
            };
            let units: Vec<u16> = pairs.iter().copied().map(u16::from_be_bytes).collect();
            String::from_utf16(&units).map_err(|_| Tag::BmpString.value_error())?
        }
        _ => return Ok(None),
    };
    Ok(Some(text))
}

/// A `RelativeDistinguishedName` that keeps the original order of its attributes. The type `SetOfVec` would sort them.
type UnsortedSet = Unchecked<SetOfVec<AttributeTypeAndValue>>;

/// `AttributeTypeAndValue` of RFC 5280, 4.1.2.4.
#[derive(Sequence)]
struct AttributeFields<'a> {
    kind: Oid,
    value: Raw<'a>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Attribute {
    /// The content of the object identifier, see [`oid`].
    kind: Vec<u8>,
    /// The attribute's value as text. A non-string value is written as `#`, followed by its DER in hex.
    text: String,
}

/// A parsed distinguished name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Name {
    der: Vec<u8>,
    attributes: Vec<Attribute>,
}

impl Name {
    /// Decodes a name and keeps its original bytes.
    pub(crate) fn read(whole: &[u8]) -> der::Result<Self> {
        let mut attributes = Vec::new();
        for set in Vec::<UnsortedSet>::from_der(whole)? {
            let mut reader = SliceReader::new(&set.content)?;
            while !reader.is_finished() {
                let AttributeFields { kind, value } = AttributeFields::decode(&mut reader)?;
                attributes.push(Attribute {
                    kind: kind.content,
                    text: read_text(value)?.unwrap_or_else(|| format!("#{}", hex::encode(value.0))),
                });
            }
        }
        Ok(Self {
            der: whole.to_vec(),
            attributes,
        })
    }

    /// Returns the original DER. Issuer names are compared by these bytes.
    #[must_use]
    pub fn der(&self) -> &[u8] {
        &self.der
    }

    /// Returns the common name. If there are several, returns the last, as Go does.
    #[must_use]
    pub fn common_name(&self) -> Option<&str> {
        self.texts(oid::COMMON_NAME).last()
    }

    /// Returns all `OU` values in order. Fabric uses them for roles and affiliations.
    pub fn organizational_units(&self) -> impl Iterator<Item = &str> {
        self.texts(oid::ORGANIZATIONAL_UNIT)
    }

    fn texts<'a>(&'a self, kind: &'a [u8]) -> impl Iterator<Item = &'a str> {
        self.attributes
            .iter()
            .filter(move |attribute| attribute.kind == kind)
            .map(|attribute| attribute.text.as_str())
    }
}

impl fmt::Display for Name {
    /// Formats the name like `C=US, O=org1, CN=ca.org1`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, attribute) in self.attributes.iter().enumerate() {
            if index > 0 {
                f.write_str(", ")?;
            }
            let kind = match attribute.kind.as_slice() {
                oid::COMMON_NAME => "CN",
                oid::SERIAL_NUMBER => "SERIALNUMBER",
                oid::COUNTRY => "C",
                oid::LOCALITY => "L",
                oid::PROVINCE => "ST",
                oid::STREET_ADDRESS => "STREET",
                oid::ORGANIZATION => "O",
                oid::ORGANIZATIONAL_UNIT => "OU",
                oid::POSTAL_CODE => "POSTALCODE",
                other => &oid::dotted(other),
            };
            write!(f, "{kind}={}", attribute.text)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(parts: &NameParts<'_>) -> Name {
        Name::read(&parts.write().unwrap()).unwrap()
    }

    fn read(tag: Tag, content: &[u8]) -> der::Result<Option<String>> {
        read_text(Raw(&AnyRef::new(tag, content)?.to_der()?))
    }

    #[test]
    fn the_order_is_that_of_go() {
        let place = Place {
            street_address: Some("Main Street 1".to_owned()),
            postal_code: Some("1234".to_owned()),
            ..Place::default()
        };
        let name = name(&NameParts {
            place: &place,
            organization: Some("org1"),
            units: vec!["Sales", "peer"],
            common_name: "peer0.org1",
        });
        // The attributes within a DER SET are sorted by their encoding, so the shorter value comes first.
        assert_eq!(
            name.to_string(),
            "C=US, ST=California, L=San Francisco, STREET=Main Street 1, POSTALCODE=1234, O=org1, OU=peer, OU=Sales, CN=peer0.org1"
        );
        // The name has nine attributes but only eight DER SETs, because the two OUs are in the same SET.
        let count = RdnSequence::from_der(name.der()).unwrap().len();
        assert_eq!((count, name.attributes.len()), (8, 9));
    }

    #[test]
    fn text_takes_the_narrow_form_when_it_can() {
        for (text, form) in [
            ("peer0.org1", Tag::PrintableString),
            ("a '()+,-./:=?", Tag::PrintableString),
            ("Admin@org1", Tag::Utf8String),
            ("a*b", Tag::Utf8String),
            ("a&b", Tag::Utf8String),
            ("a_b", Tag::Utf8String),
            ("\u{4e2d}\u{6587}", Tag::Utf8String),
        ] {
            let written = write_text(text).unwrap();
            assert_eq!(written.tag(), form, "{text}");
            assert_eq!(read(form, written.value()).unwrap().as_deref(), Some(text));
        }
    }

    #[test]
    fn long_and_empty_texts() {
        let long = "x".repeat(70_000);
        let name = name(&NameParts {
            place: &Place {
                country: Some(String::new()),
                province: None,
                locality: None,
                street_address: None,
                postal_code: None,
            },
            organization: None,
            units: vec![],
            common_name: &long,
        });
        assert_eq!(name.common_name(), Some(long.as_str()));
        assert_eq!(name.attributes.len(), 1);
    }

    #[test]
    fn other_forms_of_text_are_read() {
        for (form, content, expected) in [
            (Tag::TeletexString, &[0x41, 0xe9][..], Some("A\u{e9}")),
            (Tag::BmpString, &[0x4e, 0x2d, 0, 0x41], Some("\u{4e2d}A")),
            (Tag::OctetString, &[1], None),
        ] {
            assert_eq!(read(form, content).unwrap().as_deref(), expected);
        }
        for (form, content) in [(Tag::BmpString, &[0x4e][..]), (Tag::Utf8String, &[0xff])] {
            assert!(read(form, content).is_err());
        }
    }
}
