//! Encodes and decodes PEM text.
//!
//! The `pem-rfc7468` crate writes PEM, with 64-character lines as Fabric's tools do. The reader is hand-written, because that crate
//! rejects some files that Go accepts. Such files have several blocks, text after a block, lines of any length, or headers such as
//! `Proc-Type`.

use base64ct::{Base64, Encoding};
use der::Decode;
use der::asn1::SequenceRef;
use pem_rfc7468::LineEnding;
use thiserror::Error;
use zeroize::Zeroizing;

use crate::asn1;

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";

/// An error from decoding PEM. It omits the text, which may be secret.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PemError {
    /// No block has the expected label.
    #[error("no PEM block `{0}` found")]
    Missing(&'static str),
    /// A block has no matching END line.
    #[error("PEM block `{0}` has no END line")]
    Open(String),
    /// The content of a block is not valid base64.
    #[error("PEM block `{0}` is not valid base64")]
    Digits(String),
}

/// A decoded PEM block.
pub struct Block {
    /// The label after `BEGIN`, such as `CERTIFICATE`.
    pub label: String,
    /// Whether a header marks the content as encrypted.
    pub encrypted: bool,
    /// The decoded content, which may be a secret.
    pub der: Zeroizing<Vec<u8>>,
}

/// Encodes one block.
///
/// # Panics
/// If the label is not valid under RFC 7468. Pass a constant such as `CERTIFICATE`.
pub fn encode(label: &str, der: &[u8]) -> Zeroizing<String> {
    Zeroizing::new(asn1::encoded(pem_rfc7468::encode_string(
        label,
        LineEnding::LF,
        der,
    )))
}

/// Returns whether the bytes are exactly one DER SEQUENCE, as every certificate, key and revocation list is.
#[must_use]
pub fn is_one_sequence(bytes: &[u8]) -> bool {
    <&SequenceRef>::from_der(bytes).is_ok()
}

/// Splits a bundle of certificates after each END line, without decoding them.
pub fn split_certificates(bundle: &str) -> impl Iterator<Item = &str> {
    bundle
        .split_inclusive("-----END CERTIFICATE-----\n")
        .filter(|text| !text.trim().is_empty())
}

/// Decodes all blocks in order. Fails if a block has no END line or is not valid base64.
pub fn decode_all(text: &str) -> Result<Vec<Block>, PemError> {
    let mut blocks = Vec::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        let Some(label) = line
            .trim_end()
            .strip_prefix(BEGIN)
            .and_then(|rest| rest.strip_suffix(DASHES))
        else {
            continue;
        };
        // Allocate the full capacity now, because a reallocation would leave a copy of the secret in memory.
        let mut digits = Zeroizing::new(String::with_capacity(text.len()));
        let mut encrypted = false;
        loop {
            let Some(line) = lines.next() else {
                return Err(PemError::Open(label.to_owned()));
            };
            let line = line.trim();
            if let Some(rest) = line.strip_prefix(END) {
                if rest.strip_suffix(DASHES) != Some(label) {
                    return Err(PemError::Open(label.to_owned()));
                }
                break;
            }
            if line.contains(':') {
                encrypted |= line.contains("ENCRYPTED");
                continue;
            }
            digits.extend(line.chars().filter(|c| !c.is_ascii_whitespace()));
        }
        let mut bytes = Zeroizing::new(vec![0; digits.len()]);
        let length = Base64::decode(digits.as_str(), bytes.as_mut_slice())
            .map_err(|_| PemError::Digits(label.to_owned()))?
            .len();
        // Truncating leaves old bytes in the vector's spare capacity. That is safe, because `Zeroizing` clears the spare capacity too.
        bytes.truncate(length);
        blocks.push(Block {
            label: label.to_owned(),
            encrypted,
            der: bytes,
        });
    }
    Ok(blocks)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips_at_every_length() {
        for length in 0..200 {
            let bytes = vec![0xa5; length];
            let text = encode("THING", &bytes);
            assert!(text.lines().all(|line| line.len() <= 64));
            let blocks = decode_all(&text).unwrap();
            assert_eq!(blocks.len(), 1);
            assert_eq!(blocks[0].label, "THING");
            assert_eq!(*blocks[0].der, bytes);
        }
    }

    #[test]
    fn text_around_and_odd_lines_are_read() {
        let text = "subject=x\r\n-----BEGIN A-----\r\nProc-Type: 4,ENCRYPTED\r\n\r\nAQ\r\n I D\r\n-----END A-----\r\ntail\n-----BEGIN B-----\n-----END B-----";
        let blocks = decode_all(text).unwrap();
        assert_eq!(*blocks[0].der, [1, 2, 3]);
        assert!(blocks[0].encrypted && !blocks[1].encrypted);
        assert_eq!((blocks[1].label.as_str(), blocks[1].der.len()), ("B", 0));
    }

    #[test]
    fn broken_blocks_are_errors() {
        let open = |text| matches!(decode_all(text), Err(PemError::Open(_)));
        assert!(open("-----BEGIN A-----\nAQID\n"));
        assert!(open("-----BEGIN A-----\nAQID\n-----END B-----\n"));
        for digits in ["AQI", "AQ=D", "A", "\u{e9}\u{e9}", "AQID===="] {
            let text = format!("-----BEGIN A-----\n{digits}\n-----END A-----\n");
            assert!(
                matches!(decode_all(&text), Err(PemError::Digits(_))),
                "{digits}"
            );
        }
        assert!(decode_all("nothing").unwrap().is_empty());
    }
}
