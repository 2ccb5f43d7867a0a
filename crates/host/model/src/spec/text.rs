//! Turns the bytes of any file that the user provides into text.

use chain_diagnostic::Diagnose;

/// The position at which a file stops being text. The error never quotes the file, which may be secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Diagnose)]
#[error("line {line} is not UTF-8 text; save the file as UTF-8")]
pub struct DecodeError {
    /// The 1-based line number.
    pub line: usize,
    /// The 1-based column number.
    pub column: usize,
}

impl From<DecodeError> for std::io::Error {
    fn from(error: DecodeError) -> Self {
        Self::new(std::io::ErrorKind::InvalidData, error)
    }
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. Removes the mark, and preserves the line endings. Fails on any other encoding, and on a
/// NUL character, which indicates binary data or UTF-16 without a mark.
pub fn decode(bytes: &[u8]) -> Result<String, DecodeError> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    let is_invalid = |c: char| c == '\0' || (is_malformed && c == char::REPLACEMENT_CHARACTER);
    let Some((before, _)) = text.split_once(is_invalid) else {
        return Ok(text.into_owned());
    };
    let before = unix_lines(before.to_owned());
    Err(DecodeError {
        line: before.split('\n').count(),
        column: before.chars().rev().take_while(|c| *c != '\n').count() + 1,
    })
}

/// Converts Windows and classic Mac line endings to `\n`, so that line numbers match the YAML and TOML parsers.
pub(crate) fn unix_lines(text: String) -> String {
    if text.contains('\r') {
        text.replace("\r\n", "\n").replace('\r', "\n")
    } else {
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unicode_with_or_without_a_mark_gives_the_same_text() {
        let text = "a: 链\u{fffd}😀\r\n";
        let marked = format!("\u{feff}{text}");
        let utf16 = |order: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(order).collect();
        for bytes in [
            Vec::from(text),
            marked.clone().into(),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            assert_eq!(decode(&bytes).unwrap(), text);
        }
    }

    #[test]
    fn anything_else_is_refused_with_its_position() {
        for (bytes, line, column) in [
            (&b"a: 1\r\nb: caf\xe9\n"[..], 2, 7),
            (b"a\0:\0", 1, 2),
            (b"\xff\xfe\0\0a\0\0\0", 1, 1),
            (b"\xff\xfea\0\n\0b", 2, 1),
        ] {
            assert_eq!(decode(bytes), Err(DecodeError { line, column }));
        }
    }
}
