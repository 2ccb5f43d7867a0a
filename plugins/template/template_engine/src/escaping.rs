//! Escapes values in JSON and TOML files, whose double-quoted strings have the same escapes.
//!
//! Templates can capture their own output in a macro or a `{% set %}` block, and pass it to filters. A filter could split an escape
//! sequence, and printing the result could escape it twice. So each special character is first replaced with a stand-in, which is one
//! character from Unicode's private use area. [`finish`] writes the escape sequences after the template has run.

/// A character that needs escaping is temporarily replaced with a private-use character (a stand-in). The stand-in's code point is the
/// original code point plus this offset.
const OFFSET: u32 = 0x10_FF00;
/// Temporary replacements for the quotes and backslashes in a list or map that is printed as JSON. The final output restores the original
/// characters. If the template printed the JSON inside a string, they are escaped instead.
const SYNTAX_QUOTE: char = '\u{10FF80}';
const SYNTAX_BACKSLASH: char = '\u{10FF81}';

fn is_special(character: char) -> bool {
    matches!(character, '"' | '\\') || character.is_ascii_control()
}

/// Returns the original character for a temporary private-use replacement character (`stand_in`).
fn original(stand_in: char) -> Option<char> {
    match stand_in {
        SYNTAX_QUOTE => Some('"'),
        SYNTAX_BACKSLASH => Some('\\'),
        _ => char::from_u32(u32::from(stand_in).checked_sub(OFFSET)?).filter(|c| is_special(*c)),
    }
}

fn stand_in(character: char) -> char {
    let special = original(character).or(Some(character).filter(|c| is_special(*c)));
    let code = special.map(|special| OFFSET + u32::from(special));
    code.and_then(char::from_u32).unwrap_or(character)
}

/// Replaces each character that needs escaping with a temporary private-use character, which is escaped after rendering.
pub fn protect(text: &str) -> String {
    text.chars().map(stand_in).collect()
}

/// Replaces quotes and other special characters in JSON text with temporary private-use characters. The JSON text represents a value that
/// is not a string, such as a list.
pub fn protect_json(json: &str) -> String {
    let replace = |character| match character {
        '"' => SYNTAX_QUOTE,
        '\\' => SYNTAX_BACKSLASH,
        other => stand_in(other),
    };
    json.chars().map(replace).collect()
}

/// Converts the temporary private-use characters in a template's output to their final form, such as `\n` for a line break.
pub fn finish(output: &str) -> String {
    let mut text = String::with_capacity(output.len());
    let (mut in_string, mut is_escaped) = (false, false);
    for character in output.chars() {
        match original(character) {
            None => text.push(character),
            Some(syntax) if character >= SYNTAX_QUOTE && !in_string => text.push(syntax),
            // JSON allows this character in a string, but TOML does not.
            Some('\u{7f}') => text.push_str(r"\u007f"),
            Some(special) => {
                let quoted = serde_json::Value::from(special.to_string()).to_string();
                text.push_str(quoted.get(1..quoted.len() - 1).unwrap_or_default());
            }
        }
        in_string = character != '\n' && in_string != (character == '"' && !is_escaped);
        is_escaped = character == '\\' && !is_escaped;
    }
    text
}
