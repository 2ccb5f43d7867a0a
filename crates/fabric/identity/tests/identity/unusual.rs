//! Tests with unusual certificates and related documents. Go accepts them, but a strict parser rejects them, or changes their bytes when
//! it encodes them again.

use der::{Encode, Length};
use fabric_identity::issue::{IdentityProfile, Issuer};
use fabric_identity::revocation::RevocationList;
use fabric_identity::validity::Validity;
use fabric_identity::{Certificate, PrivateKey, oid};
use pem_rfc7468::LineEnding;

const BOOLEAN: u8 = 0x01;
const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
const OCTET_STRING: u8 = 0x04;
const OID: u8 = 0x06;
const UTF8_STRING: u8 = 0x0c;
const NUMERIC_STRING: u8 = 0x12;
const PRINTABLE_STRING: u8 = 0x13;
const TELETEX_STRING: u8 = 0x14;
const IA5_STRING: u8 = 0x16;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;
const UNIVERSAL_STRING: u8 = 0x1c;
const BMP_STRING: u8 = 0x1e;
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;

const KEY_ID: &[u8] = &[7; 20];
/// The object identifier 2.999.1. Identifiers that start with 2.999 are reserved for examples.
const EXAMPLE_OID: &[u8] = &[0x88, 0x37, 1];

fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = Length::try_from(content.len()).unwrap().to_der().unwrap();
    [&[tag], length.as_slice(), content].concat()
}

fn sequence(fields: &[Vec<u8>]) -> Vec<u8> {
    element(SEQUENCE, &fields.concat())
}

fn attribute(kind: &[u8], tag: u8, value: &[u8]) -> Vec<u8> {
    sequence(&[element(OID, kind), element(tag, value)])
}

/// Encodes an X.509 distinguished name that has all its attributes in a single DER SET.
fn name(attributes: &[Vec<u8>]) -> Vec<u8> {
    sequence(&[element(SET, &attributes.concat())])
}

fn extension(kind: &[u8], value: &[u8]) -> Vec<u8> {
    sequence(&[element(OID, kind), element(OCTET_STRING, value)])
}

fn algorithm() -> Vec<u8> {
    sequence(&[element(OID, oid::ECDSA_WITH_SHA256)])
}

fn key() -> PrivateKey {
    PrivateKey::from_scalar(&[1; 32]).unwrap()
}

fn sign(body: Vec<u8>) -> Vec<u8> {
    let signature = element(BIT_STRING, &[vec![0], key().sign(&body)].concat());
    sequence(&[body, algorithm(), signature])
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

/// The encoded fields of a self-signed CA certificate.
struct Fields {
    version: Vec<u8>,
    serial: Vec<u8>,
    name: Vec<u8>,
    validity: [Vec<u8>; 2],
    unique_ids: Vec<u8>,
    extensions: Vec<Vec<u8>>,
}

impl Fields {
    fn new() -> Self {
        Self {
            version: element(0xa0, &element(INTEGER, &[2])),
            serial: vec![1],
            name: name(&[attribute(oid::COMMON_NAME, UTF8_STRING, b"ca")]),
            validity: [
                element(UTC_TIME, b"200101000000Z"),
                element(UTC_TIME, b"400101000000Z"),
            ],
            unique_ids: Vec::new(),
            extensions: vec![
                extension(
                    oid::BASIC_CONSTRAINTS,
                    &sequence(&[element(BOOLEAN, &[0xff])]),
                ),
                extension(oid::SUBJECT_KEY_IDENTIFIER, &element(OCTET_STRING, KEY_ID)),
            ],
        }
    }

    /// Signs and parses the certificate. For a CA, also verifies the signature, which works only if the parser kept the original bytes.
    fn parse(&self) -> Certificate {
        let extensions = if self.extensions.is_empty() {
            Vec::new()
        } else {
            element(0xa3, &sequence(&self.extensions))
        };
        let bytes = sign(sequence(&[
            self.version.clone(),
            element(INTEGER, &self.serial),
            algorithm(),
            self.name.clone(),
            sequence(&self.validity),
            self.name.clone(),
            key().public().subject_public_key_info(),
            self.unique_ids.clone(),
            extensions,
        ]));
        let certificate = Certificate::parse_der(&bytes).unwrap();
        assert_eq!(certificate.der(), bytes);
        assert_eq!(certificate.subject().der(), self.name);
        if !self.extensions.is_empty() {
            assert_eq!(certificate.verify_issued_by(&certificate), Ok(()));
        }
        certificate
    }
}

fn renew(ca: &Certificate) -> Certificate {
    let key = key();
    let issuer = Issuer::new(ca, &key).unwrap();
    issuer.renew(ca, ca.validity(), &[2; 16]).unwrap()
}

/// Since version 1.23, Go accepts a negative serial number only with `GODEBUG=x509negativeserial=1`.
#[test]
fn serial_numbers_of_any_length_and_sign_are_read_and_revoked() {
    for serial in [vec![0], vec![0x80, 1], vec![0x7f; 21], vec![0x7f; 64]] {
        let mut fields = Fields::new();
        fields.serial = serial;
        let ca = fields.parse();
        assert_eq!(ca.serial(), fields.serial);
        let mut list = RevocationList::new(&ca).unwrap();
        list.revoke(ca.serial(), 0);
        let text = list.sign(&ca, &key(), 0).unwrap();
        assert!(RevocationList::parse_pem(&text).unwrap().revokes(&ca));
    }
}

/// Current Go rejects `UniversalString`. This crate has always read it, and shows it as hex.
#[test]
fn names_have_any_string_type() {
    for (tag, value, expected) in [
        (PRINTABLE_STRING, &b"*.a&b"[..], "*.a&b"),
        (IA5_STRING, b"a@b", "a@b"),
        (NUMERIC_STRING, b"1 2", "1 2"),
        (TELETEX_STRING, b"caf\xe9", "caf\u{e9}"),
        (BMP_STRING, b"\x4e\x2d\0A", "\u{4e2d}A"),
        (UNIVERSAL_STRING, b"\0\0\0A", "#1c0400000041"),
        (UTF8_STRING, b"", ""),
    ] {
        let mut fields = Fields::new();
        fields.name = name(&[attribute(oid::COMMON_NAME, tag, value)]);
        let ca = fields.parse();
        assert_eq!(ca.subject().common_name(), Some(expected));
        assert_eq!(renew(&ca).issuer().der(), fields.name);
    }
}

#[test]
fn unsorted_sets_keep_their_order_in_everything_that_the_ca_signs() {
    let unit = |text: &[u8]| attribute(oid::ORGANIZATIONAL_UNIT, PRINTABLE_STRING, text);
    let mut fields = Fields::new();
    fields.name = name(&[
        unit(b"sales"),
        unit(b"peer"),
        unit(b"peer"),
        attribute(EXAMPLE_OID, UTF8_STRING, b"x"),
    ]);
    let (ca, key) = (fields.parse(), key());
    assert_eq!(
        ca.subject().to_string(),
        "OU=sales, OU=peer, OU=peer, 2.999.1=x"
    );

    let profile = IdentityProfile {
        common_name: "leaf".to_owned(),
        ..IdentityProfile::default()
    };
    let issuer = Issuer::new(&ca, &key).unwrap();
    let leaf = issuer
        .identity(&profile, key.public(), ca.validity(), &[2; 16])
        .unwrap();
    assert_eq!(leaf.issuer().der(), fields.name);
    assert_eq!(leaf.verify_issued_by(&ca), Ok(()));
    assert_eq!(renew(&ca).subject().der(), fields.name);

    let list = RevocationList::new(&ca)
        .unwrap()
        .sign(&ca, &key, 0)
        .unwrap();
    let (_, list) = pem_rfc7468::decode_vec(list.as_bytes()).unwrap();
    assert!(contains(&list, &fields.name));
}

#[test]
fn explicit_defaults_are_read_and_survive_renewal() {
    let not_critical = sequence(&[
        element(OID, oid::KEY_USAGE),
        element(BOOLEAN, &[0]),
        // A key usage value with only the keyCertSign bit set. The encoding has trailing zero bits, which strict DER would omit.
        element(OCTET_STRING, &element(BIT_STRING, &[0, 0x04, 0])),
    ]);
    let mut fields = Fields::new();
    fields.extensions.push(not_critical.clone());
    let ca = fields.parse();
    assert!(!ca.extension(oid::KEY_USAGE).unwrap().critical);
    assert!(contains(renew(&ca).der(), &not_critical));

    // Test both encodings of X.509 version 1: an explicit version field, and no version field.
    for version in [element(0xa0, &element(INTEGER, &[0])), Vec::new()] {
        fields.version = version;
        fields.extensions.clear();
        assert!(!fields.parse().is_ca());
    }
}

#[test]
fn dates_before_1970_and_after_2049_are_read() {
    for (tag, text, seconds) in [
        (UTC_TIME, "500101000000Z", -631_152_000),
        (UTC_TIME, "691231235959Z", -1),
        // The zero value of Go's `time.Time`.
        (GENERALIZED_TIME, "00010101000000Z", -62_135_596_800),
        (GENERALIZED_TIME, "20200101000000Z", 1_577_836_800),
        (GENERALIZED_TIME, "20500101000000Z", 2_524_608_000),
        (GENERALIZED_TIME, "99991231235959Z", 253_402_300_799),
    ] {
        let mut fields = Fields::new();
        fields.validity = [element(tag, text.as_bytes()), element(tag, text.as_bytes())];
        let ca = fields.parse();
        assert_eq!(Some(ca.validity()), Validity::days(seconds, 0));
        assert_eq!(renew(&ca).validity(), ca.validity());
    }
}

#[test]
fn unknown_extensions_and_unique_ids_are_read() {
    let long_oid = [&[0x2b][..], &[1; 60]].concat();
    let unknown = [
        extension(&long_oid, b"not DER"),
        // The extension with OID 1.2.3.4.5.6.7.8.1, in which Fabric CA stores an identity's attributes. Its value is plain JSON, not DER.
        extension(&[0x2a, 3, 4, 5, 6, 7, 8, 1], br#"{"attrs":{}}"#),
        sequence(&[
            element(OID, EXAMPLE_OID),
            element(BOOLEAN, &[0xff]),
            element(OCTET_STRING, &[]),
        ]),
    ];
    let mut fields = Fields::new();
    fields.unique_ids = [element(0x81, &[0, 1]), element(0x82, &[0, 2])].concat();
    fields.extensions.extend(unknown.clone());
    let ca = fields.parse();
    assert!(ca.extension(EXAMPLE_OID).unwrap().critical);
    assert!(contains(renew(&ca).der(), &unknown.concat()));
}

#[test]
fn known_extensions_have_unusual_values() {
    let mut fields = Fields::new();
    let constraints = sequence(&[element(BOOLEAN, &[0xff]), element(INTEGER, &[3, 0xe8])]);
    fields.extensions[0] = extension(oid::BASIC_CONSTRAINTS, &constraints);
    let purposes = sequence(&[element(OID, EXAMPLE_OID), element(OID, oid::CLIENT_AUTH)]);
    // An x400Address and a DNS name.
    let names = sequence(&[element(0xa3, &sequence(&[])), element(0x82, b"a_b")]);
    // Build an authority key identifier that holds a key ID and a 32-byte serial number.
    let authority = sequence(&[element(0x80, KEY_ID), element(0x82, &[0x7f; 32])]);
    fields.extensions.extend([
        extension(oid::EXTENDED_KEY_USAGE, &purposes),
        extension(oid::SUBJECT_ALT_NAME, &names),
        extension(oid::AUTHORITY_KEY_IDENTIFIER, &authority),
    ]);
    let ca = fields.parse();
    assert_eq!(ca.basic_constraints().unwrap().path_length, Some(1000));
    assert!(ca.allows(oid::CLIENT_AUTH) && !ca.allows(oid::SERVER_AUTH));
    assert_eq!(ca.dns_names(), ["a_b"]);
    assert_eq!(ca.authority_key_id(), Some(KEY_ID));
}

#[test]
fn revocation_lists_may_omit_the_next_update_and_have_entry_extensions() {
    let fields = Fields::new();
    let reason_code = extension(&[0x55, 0x1d, 0x15], &[0x0a, 1, 1]);
    let entry = sequence(&[
        element(INTEGER, &fields.serial),
        element(UTC_TIME, b"600101000000Z"),
        sequence(&[reason_code]),
    ]);
    let key_id = extension(
        oid::AUTHORITY_KEY_IDENTIFIER,
        &sequence(&[element(0x80, KEY_ID)]),
    );
    let bytes = sign(sequence(&[
        element(INTEGER, &[1]),
        algorithm(),
        fields.name.clone(),
        // A time without seconds.
        element(UTC_TIME, b"2001010000Z"),
        sequence(&[entry]),
        element(0xa0, &sequence(&[extension(EXAMPLE_OID, &[]), key_id])),
    ]));
    let text = pem_rfc7468::encode_string("X509 CRL", LineEnding::LF, &bytes).unwrap();
    let (list, ca) = (RevocationList::parse_pem(&text).unwrap(), fields.parse());
    assert!(list.is_of(&ca) && list.revokes(&ca));
}

#[test]
fn pkcs8_versions_need_not_match_the_optional_fields() {
    let key = key();
    let plain = key.to_pkcs8();
    // Copy the encoded key without its first six bytes, which hold the DER header and the version.
    let algorithm_and_key = plain[6..].to_vec();
    let public_key = element(0x81, &[&[0][..], key.public().point()].concat());
    for (version, tail) in [(1, Vec::new()), (0, element(0xa0, &[])), (0, public_key)] {
        let bytes = sequence(&[
            element(INTEGER, &[version]),
            algorithm_and_key.clone(),
            tail,
        ]);
        assert_eq!(
            PrivateKey::parse_pkcs8(&bytes).unwrap().public(),
            key.public()
        );
    }
}
