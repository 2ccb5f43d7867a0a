//! ASN.1 types that certificates, signing requests and revocation lists share.
//!
//! The `der` crate encodes and decodes them. `x509-cert` encodes new names, keys and extension values, but its document
//! types (version 0.3) cannot represent every certificate that Fabric's Go code accepts:
//!
//! - They sort the sets in a name and drop explicit default values. A copied issuer name or extension would change.
//! - They reject dates before 1970, serial numbers longer than 21 bytes, path length constraints above 255, and object
//!   identifiers that are longer than 39 bytes or start with an arc such as 2.999.
//!
//! The documents are therefore declared in this crate, with fields that keep their original bytes.
//! `tests/identity/unusual.rs` has a test for each case.

mod time;

use core::marker::PhantomData;

use der::asn1::{AnyRef, BitStringRef, Int, ObjectIdentifier};
use der::{
    Decode, DecodeValue, Encode, EncodeValue, ErrorKind, FixedTag, Header, Length, Reader,
    Sequence, Tag, TagNumber, Tagged, Writer,
};

use crate::key::PrivateKey;
use crate::oid;

pub use time::Time;

/// One encoded element, including its tag and length. It is read and written byte for byte.
#[derive(Clone, Copy)]
pub struct Raw<'a>(pub &'a [u8]);

impl<'a> Raw<'a> {
    /// Returns the content if the element has the primitive context-specific tag `[number]`.
    pub fn implicit(self, number: u32) -> Option<&'a [u8]> {
        let tag = Tag::ContextSpecific {
            constructed: false,
            number: TagNumber(number),
        };
        let element = AnyRef::from_der(self.0).ok()?;
        (element.tag() == tag).then_some(element.value())
    }
}

impl<'a> Decode<'a> for Raw<'a> {
    type Error = der::Error;

    /// Reads one DER element without interpreting its tag. `Reader::tlv_bytes` is not used, because it rejects tags that the `der` crate
    /// does not know, such as `UniversalString`.
    fn decode<R: Reader<'a>>(reader: &mut R) -> der::Result<Self> {
        const MULTI_BYTE_TAG: u8 = 0x1f;
        let mut header = reader.clone();
        if header.read_byte()? & MULTI_BYTE_TAG == MULTI_BYTE_TAG {
            return Err(ErrorKind::TagNumberInvalid.into());
        }
        let content_length = Length::decode(&mut header)?;
        let header_length = (header.position() - reader.position())?;
        reader
            .read_slice((header_length + content_length)?)
            .map(Self)
    }
}

impl Encode for Raw<'_> {
    fn encoded_len(&self) -> der::Result<Length> {
        self.0.len().try_into()
    }

    fn encode(&self, writer: &mut impl Writer) -> der::Result<()> {
        writer.write(self.0)
    }
}

/// The remaining fields of a SEQUENCE. They are skipped when reading, and never written.
pub struct Ignored;

impl<'a> Decode<'a> for Ignored {
    type Error = der::Error;

    fn decode<R: Reader<'a>>(reader: &mut R) -> der::Result<Self> {
        reader.read_slice(reader.remaining_len()).map(|_| Self)
    }
}

impl Encode for Ignored {
    fn encoded_len(&self) -> der::Result<Length> {
        Ok(Length::ZERO)
    }

    fn encode(&self, _writer: &mut impl Writer) -> der::Result<()> {
        Ok(())
    }
}

/// A DER element that has the tag of the ASN.1 type `T`, but whose content stays raw bytes. It can therefore hold values that `T` would
/// reject, such as a very long number.
pub struct Unchecked<T> {
    pub content: Vec<u8>,
    tag: PhantomData<T>,
}

/// An OBJECT IDENTIFIER of any length.
pub type Oid = Unchecked<ObjectIdentifier>;
/// A serial number of any length and sign.
pub type SerialNumber = Unchecked<Int>;

impl<T> Unchecked<T> {
    pub fn new(content: &[u8]) -> Self {
        Self {
            content: content.to_vec(),
            tag: PhantomData,
        }
    }
}

impl<T: FixedTag> FixedTag for Unchecked<T> {
    const TAG: Tag = T::TAG;
}

impl<'a, T> DecodeValue<'a> for Unchecked<T> {
    type Error = der::Error;

    fn decode_value<R: Reader<'a>>(reader: &mut R, header: Header) -> der::Result<Self> {
        reader.read_slice(header.length()).map(Self::new)
    }
}

impl<T> EncodeValue for Unchecked<T> {
    fn value_len(&self) -> der::Result<Length> {
        self.content.len().try_into()
    }

    fn encode_value(&self, writer: &mut impl Writer) -> der::Result<()> {
        writer.write(&self.content)
    }
}

/// The `AlgorithmIdentifier` of a signature.
#[derive(Sequence)]
pub struct SignatureAlgorithm {
    pub oid: Oid,
    parameters: Ignored,
}

impl SignatureAlgorithm {
    /// The algorithm of [`PrivateKey::sign`].
    pub fn ecdsa_with_sha256() -> Self {
        Self {
            oid: Oid::new(oid::ECDSA_WITH_SHA256),
            parameters: Ignored,
        }
    }
}

/// The outer structure of a certificate, signing request or revocation list.
#[derive(Sequence)]
pub struct Signed<'a> {
    /// The original bytes that the signature covers.
    pub body: Raw<'a>,
    pub algorithm: SignatureAlgorithm,
    pub signature: BitStringRef<'a>,
}

/// Signs an encoded body and returns the complete document.
pub fn sign(body: &[u8], key: &PrivateKey) -> der::Result<Vec<u8>> {
    let signature = key.sign(body);
    let document = Signed {
        body: Raw(body),
        algorithm: SignatureAlgorithm::ecdsa_with_sha256(),
        signature: BitStringRef::from_bytes(&signature)?,
    };
    document.to_der()
}

/// Unwraps the result of a DER encoding, and panics on an error. Use it only for structures that are known to be valid. Encoding a valid
/// structure fails only if its size reaches 4 GiB.
#[expect(clippy::expect_used, reason = "a guest has less than 4 GiB of memory")]
pub fn encoded<T, E: core::fmt::Debug>(result: Result<T, E>) -> T {
    result.expect("a valid structure can be encoded")
}
