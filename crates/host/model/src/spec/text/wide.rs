//! Decodes UTF-16 and UTF-32, recognised by the byte order mark or by the zeros of the first character, which is ASCII
//! in every file that is read here.

use super::{DecodeError, line_and_column};

/// How the letters of a text are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct TextEncoding {
    /// Bytes of a unit.
    width: usize,
    /// Whether the last byte of a unit is the highest.
    little: bool,
    /// Bytes of the byte order mark; 0 without one.
    mark: usize,
}

/// The text, if the bytes are of one of these encodings.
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
        // Without a byte order mark the zeros may be there by chance.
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

/// Characters in a row that are two ASCII bytes each: real text has fewer.
const MIN_APPENDED_CHARS: usize = 8;

/// Where ASCII text was appended to a UTF-16 file: two of its bytes then read as one character of another script.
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
