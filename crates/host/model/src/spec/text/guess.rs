//! Guesses the encoding of bytes, for error messages only.

use chardetng::EncodingDetector;
use encoding_rs::{Encoding, UTF_8};

use crate::spec::raw::line_excerpt;
use crate::spec::redact::is_sensitive_at;

/// The likely content of a file that is not UTF-8.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Guess {
    /// Binary data.
    Binary,
    /// Text in an encoding that cannot be guessed.
    Unknown,
    /// Text in a recognized code page.
    Like {
        /// The code page, named as in `iconv`.
        name: &'static str,
        /// The line with the first invalid byte, decoded with this code page.
        line: String,
    },
}

impl Guess {
    /// Guesses the encoding of `bytes`. `at` is the offset of a byte that is not valid UTF-8.
    pub(super) fn of(bytes: &[u8], at: usize) -> Self {
        let control = |byte: &&u8| **byte < 0x20 && !matches!(**byte, b'\t' | b'\n' | b'\r' | 0x0c);
        let odd = bytes.iter().filter(control).count();
        if odd.saturating_mul(50) > bytes.len() {
            return Self::Binary;
        }
        let mut detector = EncodingDetector::new();
        detector.feed(bytes, true);
        let encoding = detector.guess(None, false);
        if encoding == UTF_8 {
            return Self::Unknown;
        }
        let ends = |byte: &u8| matches!(byte, b'\n' | b'\r');
        let (before, after) = bytes.split_at(at.min(bytes.len()));
        let from = before.iter().rposition(ends).map_or(0, |at| at + 1);
        let to = after
            .iter()
            .position(ends)
            .map_or(bytes.len(), |offset| at + offset);
        let line = bytes.get(from..to).unwrap_or_default();
        let preceding = String::from_utf8_lossy(bytes.get(..to).unwrap_or_default());
        let in_secret = is_sensitive_at(&preceding, usize::MAX);
        match encoding.decode_without_bom_handling_and_without_replacement(line) {
            Some(line) => Self::Like {
                name: name(encoding),
                line: line_excerpt(&line, in_secret).trim_start().to_owned(),
            },
            None => Self::Unknown,
        }
    }
}

/// Returns the `iconv` name of an encoding.
fn name(encoding: &'static Encoding) -> &'static str {
    match encoding.name() {
        "Shift_JIS" => "CP932",
        "EUC-KR" => "CP949",
        name => name,
    }
}
