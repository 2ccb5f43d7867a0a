//! Decodes a file from UTF-8, or from another encoding that the file declares.
//!
//! The encoding is detected from a byte order mark, from the zero bytes of UTF-16 and UTF-32, or from a comment such as
//! `-*- coding: gbk -*-`. Bytes in an unknown code page are accepted inside comments, where they have no effect. Any other file is
//! rejected. The error suggests the likely encoding, because a guess needs the user's confirmation.

mod guess;
mod wide;

use encoding_rs::Encoding;

use self::guess::Guess;

/// An error from decoding a file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what}")]
pub struct DecodeError {
    /// The 1-based line number.
    pub line: usize,
    /// The 1-based column number.
    pub column: usize,
    /// A description of the problem.
    pub what: String,
    /// The likely encoding, named as in `iconv`.
    pub encoding: Option<&'static str>,
}

/// Decodes Unicode text, removing the byte order mark and preserving line endings. Returns `Ok(Err(bytes))` if the input is not Unicode.
/// Fails if the input starts as Unicode but is corrupted later.
pub fn decode_unicode(mut bytes: Vec<u8>) -> Result<Result<String, Vec<u8>>, DecodeError> {
    // Remove any trailing DOS end-of-file bytes. Old editors and the command `copy a+b` append them.
    while bytes.last() == Some(&0x1a) {
        bytes.pop();
    }
    if let Some(text) = wide::decode(&bytes)? {
        return Ok(Ok(text));
    }
    if bytes.starts_with(&[0xef, 0xbb, 0xbf]) {
        bytes.drain(..3);
    }
    match String::from_utf8(bytes) {
        Ok(text) => reject_nul_bytes(text).map(Ok),
        Err(fault) => Ok(Err(fault.into_bytes())),
    }
}

/// Decodes a file from Unicode, or from the code page that a `#` comment in the file declares. Fails if the encoding is unknown. The error
/// gives the position of the first byte that is not valid UTF-8.
pub fn decode(bytes: Vec<u8>) -> Result<String, DecodeError> {
    let bytes = match decode_unicode(bytes)? {
        Ok(text) => return Ok(text),
        Err(bytes) => bytes,
    };
    if let Some(encoding) = declared_encoding(&bytes)
        && let Some(text) = encoding.decode_without_bom_handling_and_without_replacement(&bytes)
    {
        return Ok(text.into_owned());
    }
    match decode_with_odd_comments(&bytes) {
        Some(text) => Ok(text),
        None => Err(not_utf8(&bytes)),
    }
}

/// Converts Windows and classic Mac line endings to `\n`, so that line numbers match the YAML and TOML parsers.
pub fn unix_lines(text: String) -> String {
    if text.contains('\r') {
        text.replace("\r\n", "\n").replace('\r', "\n")
    } else {
        text
    }
}

/// Rejects text that contains a NUL byte, which indicates that the file was truncated or written by two programs.
fn reject_nul_bytes(text: String) -> Result<String, DecodeError> {
    let Some(at) = text.find('\0') else {
        return Ok(text);
    };
    let (line, column) = line_and_column(text.as_bytes(), at);
    let rest = text
        .as_bytes()
        .get(at.saturating_sub(1)..)
        .unwrap_or_default();
    let utf16 = rest.chunks(2).take(8).all(|pair| pair.last() == Some(&0));
    let what = if utf16 {
        "mixed encodings: the file changes to UTF-16 here, for example because PowerShell's `>>` appended to it"
    } else {
        "unexpected NUL byte in a text file"
    };
    Err(DecodeError {
        line,
        column,
        what: what.to_owned(),
        encoding: None,
    })
}

/// Returns the 1-based line and column of a byte offset. Columns count characters in valid UTF-8, and bytes otherwise.
fn line_and_column(bytes: &[u8], at: usize) -> (usize, usize) {
    let before = bytes.get(..at).unwrap_or(bytes);
    let text = String::from_utf8_lossy(before)
        .replace("\r\n", "\n")
        .replace('\r', "\n");
    let line = text.matches('\n').count().saturating_add(1);
    let start = text.rfind('\n').map_or(0, |at| at.saturating_add(1));
    let column = text.get(start..).unwrap_or_default().chars().count();
    (line, column.saturating_add(1))
}

/// Returns the encoding that a comment in the first two lines declares, in the style of Emacs, Vim and Python.
fn declared_encoding(bytes: &[u8]) -> Option<&'static Encoding> {
    let lines = bytes.split(|byte| matches!(byte, b'\n' | b'\r'));
    for line in lines.filter(|line| !line.is_empty()).take(2) {
        let line = String::from_utf8_lossy(line);
        let Some(comment) = line.trim_start().strip_prefix('#') else {
            continue;
        };
        let Some((_, after)) = comment.split_once("coding") else {
            continue;
        };
        let Some(name) = after.strip_prefix([':', '=']) else {
            continue;
        };
        let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        let name = name.trim_start();
        let name = name.split(|c: char| !fits(c)).next().unwrap_or_default();
        // Translate Windows code page numbers to encoding names, because the WHATWG Encoding Standard does not recognize these numbers.
        let name = match name.to_ascii_lowercase().as_str() {
            "cp936" | "936" => "gbk",
            "cp932" | "932" => "shift_jis",
            "cp949" | "949" => "euc-kr",
            "cp950" | "950" => "big5",
            _ => name,
        };
        return Encoding::for_label(name.as_bytes());
    }
    None
}

/// Decodes a file whose non-ASCII bytes are all inside comments, which the parser ignores.
fn decode_with_odd_comments(bytes: &[u8]) -> Option<String> {
    let comment = |line: &[u8]| {
        let Some(odd) = line.iter().position(|byte| !byte.is_ascii()) else {
            return true;
        };
        let before = line.get(..odd).unwrap_or_default();
        let mut last = b' ';
        before.iter().any(|byte| {
            let begins = *byte == b'#' && last.is_ascii_whitespace();
            last = *byte;
            begins
        })
    };
    if !bytes
        .split(|byte| matches!(byte, b'\n' | b'\r'))
        .all(comment)
    {
        return None;
    }
    // Verify that the non-ASCII bytes really are in comments, because a `#` may also occur inside a string. Parse the file twice, replacing
    // those bytes first with `x` and then with `y`. The results are equal only if the bytes are in comments.
    let with = |letter: u8| -> Option<Vec<plugin_yaml::Node>> {
        let bytes = bytes
            .iter()
            .map(|byte| if byte.is_ascii() { *byte } else { letter });
        let text = String::from_utf8(bytes.collect()).ok()?;
        plugin_yaml::Node::documents(&text).ok()
    };
    let (one, other) = (with(b'x')?, with(b'y')?);
    (one == other).then(|| String::from_utf8_lossy(bytes).into_owned())
}

/// Builds the error for input that is not valid UTF-8.
fn not_utf8(bytes: &[u8]) -> DecodeError {
    let at = match str::from_utf8(bytes) {
        Ok(_) => 0,
        Err(fault) => fault.valid_up_to(),
    };
    let (line, column) = line_and_column(bytes, at);
    let byte = bytes.get(at).copied().unwrap_or_default();
    let said = format!(
        "invalid UTF-8: the {} byte of the file is 0x{byte:02X}",
        ordinal(at)
    );
    let (what, encoding) = match Guess::of(bytes, at) {
        Guess::Binary => ("not a text file".to_owned(), None),
        Guess::Unknown => (said, None),
        Guess::Like { name, line } => (
            format!("{said}; the encoding appears to be {name}, in which this line reads `{line}`"),
            Some(name),
        ),
    };
    DecodeError {
        line,
        column,
        what,
        encoding,
    }
}

/// Formats a 0-based offset as an ordinal, such as "1st", "2nd" or "63rd".
fn ordinal(offset: usize) -> String {
    let number = offset.saturating_add(1);
    let ending = match (number % 10, number % 100) {
        (_, 11..=13) => "th",
        (1, _) => "st",
        (2, _) => "nd",
        (3, _) => "rd",
        _ => "th",
    };
    format!("{number}{ending}")
}

#[cfg(test)]
mod tests;
