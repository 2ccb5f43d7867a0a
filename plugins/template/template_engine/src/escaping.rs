//! Escapes values in JSON and TOML files, whose double-quoted strings have the same escapes.
//!
//! Templates can capture their own output in a macro or a `{% set %}` block, and pass it to filters. A filter could split an escape
//! sequence, and printing the result could escape it twice. So each special character is first replaced with a stand-in, which is one
//! character from Unicode's private use area. [`finish`] writes the escape sequences after the template has run.

/// The offset between the code of a special character and the code of its stand-in.
const OFFSET: u32 = 0x10_FF00;
/// The stand-ins for JSON syntax in a printed list or map. They become plain syntax again, unless the template has put them inside a
/// string.
const SYNTAX_QUOTE: char = '\u{10FF80}';
const SYNTAX_BACKSLASH: char = '\u{10FF81}';

fn is_special(character: char) -> bool {
    matches!(character, '"' | '\\') || character.is_ascii_control()
}

/// Returns the character that a stand-in represents.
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

/// Replaces the special characters of a string.
pub fn protect(text: &str) -> String {
    text.chars().map(stand_in).collect()
}

/// Replaces the special characters in the JSON of a value that is not a string.
pub fn protect_json(json: &str) -> String {
    let replace = |character| match character {
        '"' => SYNTAX_QUOTE,
        '\\' => SYNTAX_BACKSLASH,
        other => stand_in(other),
    };
    json.chars().map(replace).collect()
}

/// Replaces the stand-ins in the output of a template.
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
