//! Guesses the encoding of bytes, for error messages only.

use chardetng::EncodingDetector;
use encoding_rs::{Encoding, UTF_8};

use crate::spec::raw::line_excerpt;
use crate::spec::redact::is_sensitive_at;

/// What bytes look like that are not UTF-8.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Guess {
    /// No text.
    Binary,
    /// Text in an encoding that cannot be guessed.
    Unknown,
    /// Text of a code page.
    Like {
        /// Its name, which `iconv` knows.
        name: &'static str,
        /// The line with the first odd byte, decoded with it.
        line: String,
    },
}

impl Guess {
    /// What `bytes` look like, of which the one at `at` is not UTF-8.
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
            .map_or(bytes.len(), |it| at + it);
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

/// The name of an encoding as `iconv` has it.
fn name(encoding: &'static Encoding) -> &'static str {
    match encoding.name() {
        "Shift_JIS" => "CP932",
        "EUC-KR" => "CP949",
        name => name,
    }
}
