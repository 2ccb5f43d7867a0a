//! Decodes UTF-16 and UTF-32. They are recognized by the byte order mark, or by the zero bytes of the first character, which is ASCII
//! in every supported file.

use super::{DecodeError, line_and_column};

/// A variant of UTF-16 or UTF-32.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct TextEncoding {
    /// The size of a code unit in bytes.
    width: usize,
    /// Whether the byte order is little-endian.
    little: bool,
    /// The length of the byte order mark in bytes, or 0 if it is absent.
    mark: usize,
}

/// Decodes UTF-16 or UTF-32. Returns `None` for any other encoding.
pub(super) fn decode(bytes: &[u8]) -> Result<Option<String>, DecodeError> {
    let Some(encoding) = detect(bytes) else {
        return Ok(None);
    };
    let units = bytes.get(encoding.mark..).unwrap_or_default();
    let name = match (encoding.width, encoding.little) {
        (2, true) => "UTF-16LE",
        (2, false) => "UTF-16BE",
        (_, true) => "UTF-32LE",
        (_, false) => "UTF-32BE",
    };
    let unit = |bytes: &[u8]| {
        let shift = |all: u32, byte: &u8| (all << 8) | u32::from(*byte);
        if encoding.little {
            bytes.iter().rev().fold(0, shift)
        } else {
            bytes.iter().fold(0, shift)
        }
    };
    let mut text = String::with_capacity(units.len());
    let (whole, rest) = units.split_at(units.len() - units.len() % encoding.width);
    let letters = whole.chunks(encoding.width).map(unit);
    let sound = if encoding.width == 4 {
        letters.map(char::from_u32).try_fold((), |(), letter| {
            text.push(letter?);
            Some(())
        })
    } else {
        #[allow(clippy::cast_possible_truncation)]
        let units = letters.map(|unit| unit as u16);
        char::decode_utf16(units).try_fold((), |(), letter| {
            text.push(letter.ok()?);
            Some(())
        })
    };
    let fault = if let Some(at) = appended_text(&text) {
        text.truncate(at);
        Some(format!(
            "mixed encodings: the file changes from {name} to another encoding here, probably because another program appended to it"
        ))
    } else if sound.is_none() || !rest.is_empty() {
        Some(format!("invalid {name}: incomplete character"))
    } else {
        None
    };
    match fault {
        None => Ok(Some(text)),
        // Decoding failed and there is no byte order mark, so assume a different encoding. The zero bytes may have been a coincidence.
        Some(_) if encoding.mark == 0 => Ok(None),
        Some(what) => {
            let (line, column) = line_and_column(text.as_bytes(), text.len());
            Err(DecodeError {
                line,
                column,
                what,
                encoding: None,
            })
        }
    }
}

fn detect(bytes: &[u8]) -> Option<TextEncoding> {
    let of = |width, little, mark| TextEncoding {
        width,
        little,
        mark,
    };
    let ascii = |byte: u8| byte != 0 && byte.is_ascii();
    Some(match *bytes {
        [0, 0, 0xfe, 0xff, ..] => of(4, false, 4),
        [0xff, 0xfe, 0, 0, ..] => of(4, true, 4),
        [0xfe, 0xff, ..] => of(2, false, 2),
        [0xff, 0xfe, ..] => of(2, true, 2),
        [0, 0, 0, last, ..] if ascii(last) => of(4, false, 0),
        [first, 0, 0, 0, ..] if ascii(first) => of(4, true, 0),
        [0, second, ..] if ascii(second) => of(2, false, 0),
        [first, 0, ..] if ascii(first) => of(2, true, 0),
        _ => return None,
    })
}

/// The threshold for detecting ASCII text that was appended to a UTF-16 file. At least this many consecutive UTF-16 characters must consist
/// of two ASCII bytes. In real UTF-16 text, such sequences are shorter.
const MIN_APPENDED_CHARS: usize = 8;

/// Finds the offset at which ASCII text was appended to a UTF-16 file. Each pair of appended bytes decodes as one non-Latin character.
fn appended_text(text: &str) -> Option<usize> {
    let ascii = |byte: u8| {
        byte.is_ascii_lowercase() || byte.is_ascii_digit() || b" :\n\r-_./\"#".contains(&byte)
    };
    let mut run = 0;
    let mut from = 0;
    for (at, letter) in text.char_indices() {
        let twice = u16::try_from(u32::from(letter))
            .is_ok_and(|unit| unit.to_be_bytes().into_iter().all(ascii));
        if !twice {
            run = 0;
            continue;
        }
        if run == 0 {
            from = at;
        }
        run += 1;
        if run == MIN_APPENDED_CHARS {
            return Some(from);
        }
    }
    None
}
