//! Writes a JSON value as a YAML document.
//!
//! Maps, lists, literal blocks and strings that never need quotes are written here, because they make up nearly all of a manifest
//! and a general serializer scans each string many times. `serde_saphyr` writes every other scalar. The tests are in the parent
//! module.

use serde::Serialize;
use serde_json::Value;
use serde_saphyr::DoubleQuoted;
use serde_saphyr::ser::Error;

/// The longest key that YAML allows without the explicit `?` indicator.
const MAX_SIMPLE_KEY: usize = 1024;

/// Words that some YAML parsers read as a boolean, null or number. They are compared case-insensitively.
const SPECIAL_WORDS: [&str; 11] = [
    "y", "n", "yes", "no", "on", "off", "true", "false", "null", "nan", "inf",
];

/// Serializes a value as YAML with a trailing newline.
pub fn yaml(value: &Value) -> Result<String, Error> {
    let mut document = Document(String::new());
    document.node(value, 0)?;
    document.0.push('\n');
    Ok(document.0)
}

struct Document(String);

impl Document {
    /// Writes a value at the current position. Continuation lines are indented by `depth` levels.
    fn node(&mut self, value: &Value, depth: usize) -> Result<(), Error> {
        match value {
            Value::Object(map) if !map.is_empty() => {
                for (index, (key, value)) in map.iter().enumerate() {
                    if index > 0 {
                        self.new_line(depth);
                    }
                    self.field(key, value, depth)?;
                }
            }
            Value::Array(list) if !list.is_empty() => {
                for (index, entry) in list.iter().enumerate() {
                    if index > 0 {
                        self.new_line(depth);
                    }
                    self.0.push_str("- ");
                    self.node(entry, depth + 1)?;
                }
            }
            Value::String(text) if is_plain(text) => self.0.push_str(text),
            Value::String(text) if is_block(text) => self.block(text, depth.max(1)),
            Value::String(text) => self.word(text)?,
            Value::Number(number) if number.is_f64() => self.scalar(number)?,
            Value::Bool(is) => self.0.push_str(if *is { "true" } else { "false" }),
            as_in_json => self.0.push_str(&as_in_json.to_string()),
        }
        Ok(())
    }

    fn field(&mut self, key: &str, value: &Value, depth: usize) -> Result<(), Error> {
        let start = self.0.len();
        self.word(key)?;
        if self.0.len() - start > MAX_SIMPLE_KEY {
            self.0.insert_str(start, "? ");
            self.new_line(depth);
        }
        self.0.push(':');
        let depth = depth + usize::from(!value.is_array());
        match value {
            Value::Object(map) if !map.is_empty() => self.new_line(depth),
            Value::Array(list) if !list.is_empty() => self.new_line(depth),
            _ => self.0.push(' '),
        }
        self.node(value, depth)
    }

    fn block(&mut self, text: &str, depth: usize) {
        let (header, lines) = match text.strip_suffix('\n') {
            None => ("|-", text),
            Some(lines) if lines.ends_with('\n') => ("|+", lines),
            Some(lines) => ("|", lines),
        };
        self.0.reserve(text.len() * 3 / 2);
        self.0.push_str(header);
        for line in lines.split('\n') {
            self.new_line(depth);
            self.0.push_str(line);
        }
    }

    /// Writes a string on one line.
    fn word(&mut self, text: &str) -> Result<(), Error> {
        if is_plain(text) {
            self.0.push_str(text);
            Ok(())
        } else if text.contains('\n')
            && text
                .bytes()
                .all(|byte| is_printable(byte) || matches!(byte, b'\n' | b'\t'))
        {
            // Write the string as JSON, which escapes these characters in the same way as YAML. Tab-indented scripts take this path.
            self.0
                .push_str(&serde_json::to_string(text).unwrap_or_default());
            Ok(())
        } else if text.contains(['\n', '\r']) {
            self.scalar(&DoubleQuoted(text))
        } else {
            self.scalar(&text)
        }
    }

    fn scalar(&mut self, scalar: &impl Serialize) -> Result<(), Error> {
        // Disable block scalars, so that the serializer never folds long lines.
        let options = serde_saphyr::ser_options! { prefer_block_scalars: false };
        serde_saphyr::to_fmt_writer_with_options(&mut self.0, scalar, options)?;
        self.0.truncate(self.0.trim_end_matches('\n').len());
        Ok(())
    }

    fn new_line(&mut self, depth: usize) {
        self.0.push('\n');
        for _ in 0..depth {
            self.0.push_str("  ");
        }
    }
}

/// Returns whether a string certainly needs no quotes. This covers names, paths, flags, quantities and most Base64.
fn is_plain(text: &str) -> bool {
    let word = text
        .strip_prefix("--")
        .or_else(|| text.strip_prefix('-'))
        .unwrap_or(text);
    if !word.starts_with(|first: char| first.is_ascii_alphabetic() || first == '/') {
        let unit = text.trim_start_matches(|character: char| character.is_ascii_digit());
        return matches!(unit, "m" | "Mi" | "Gi");
    }
    word.bytes().all(|byte| byte.is_ascii_graphic())
        && !word.ends_with(':')
        && !SPECIAL_WORDS
            .iter()
            .any(|special| special.eq_ignore_ascii_case(word))
}

/// Returns whether a byte is a printable ASCII character, including the space.
fn is_printable(byte: u8) -> bool {
    matches!(byte, b' '..=b'~')
}

/// Returns whether every YAML parser reads this multi-line string correctly as a literal block. The string must start with a visible
/// character and contain only printable characters. No line may start with a tab or consist only of whitespace.
fn is_block(text: &str) -> bool {
    let is_special = |letter: char| {
        matches!(
            letter,
            '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
        ) || (letter.is_control() && letter != '\t')
    };
    let fits = |line: &str| {
        line.is_empty()
            || (!line.starts_with('\t')
                && !line.trim_end().is_empty()
                && (line.bytes().all(is_printable) || !line.contains(is_special)))
    };
    text.contains('\n') && !text.starts_with(char::is_whitespace) && text.split('\n').all(fits)
}
