//! Prevents the text of a third-party plugin from looking like a hint of the host. Users paste such hints without checking them.

use serde_json::Value;

use crate::contract::Diagnostic;

/// The JSON keys whose values are data for the plugin itself, instead of text for the user.
const DATA_KEYS: [&str; 2] = ["default", "x-chain-previous-default"];

/// Returns whether a line starts with `hint:`. A line that starts with invisible characters also counts as a hint. Such characters are
/// removed before printing, and the rest of the line could then start with `hint:`.
fn looks_like_hint(line: &str) -> bool {
    let start: String = line.trim_start().chars().take("hint:".len()).collect();
    let is_invisible = |c: char| c.is_control() || ('\u{200b}'..='\u{2069}').contains(&c);
    start.eq_ignore_ascii_case("hint:") || start.trim_end().contains(is_invisible)
}

/// Returns the text with `| ` before each line that looks like a hint.
pub fn quoted(text: &str) -> String {
    let lines = text.split_inclusive('\n');
    lines
        .flat_map(|line| [if looks_like_hint(line) { "| " } else { "" }, line])
        .collect()
}

/// Prefixes every line after the first with `| `. Also prefixes the first line if it looks like a hint.
pub(crate) fn message(text: &str) -> String {
    let (first, others) = text.split_at(text.trim_end().find('\n').unwrap_or(text.len()));
    quoted(first) + &others.trim_end().replace('\n', "\n| ")
}

/// Adds the plugin's name to a hint, so that the user sees that the hint comes from the plugin.
fn attributed(plugin: &str, hint: &str) -> String {
    let lead = format!("plugin {plugin} suggests: ");
    format!("{lead}{}", quoted(hint.strip_prefix(&lead).unwrap_or(hint)))
}

/// Marks a plugin's diagnostics (`notes`) as third-party text. Adds the plugin's name to each hint, and quotes other lines that look like a
/// hint.
pub(crate) fn mark_notes(plugin: &str, notes: &mut [Diagnostic]) {
    for note in notes {
        for text in [&mut note.message, &mut note.path, &mut note.code] {
            *text = quoted(text);
        }
        note.hint = note.hint.as_ref().map(|hint| attributed(plugin, hint));
    }
}

/// Like [`mark_notes`], but for the strings in a JSON value, such as a descriptor or a hook's result. This function is idempotent.
pub(crate) fn mark_json(plugin: &str, value: &mut Value) {
    match value {
        Value::String(text) => *text = quoted(text),
        Value::Array(items) => items.iter_mut().for_each(|item| mark_json(plugin, item)),
        Value::Object(fields) => {
            for (key, mut field) in std::mem::take(fields) {
                let is_data = DATA_KEYS.contains(&&*key) && !field.is_object();
                match &mut field {
                    Value::String(hint) if key == "hint" && !hint.is_empty() => {
                        *hint = attributed(plugin, hint);
                    }
                    _ if is_data => {}
                    _ => mark_json(plugin, &mut field),
                }
                fields.insert(quoted(&key), field);
            }
        }
        _ => {}
    }
}

/// Like [`mark_json`], for JSON text. Invalid JSON stays as it is.
pub(crate) fn mark_table(plugin: &str, table: &mut String) {
    if let Ok(mut value) = serde_json::from_str(table) {
        mark_json(plugin, &mut value);
        *table = value.to_string();
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn no_line_of_a_plugin_starts_like_a_hint() {
        for line in [
            "hint: a",
            "  HINT: a",
            "hi\u{1b}[0mnt: a",
            "\u{200e}hint: a",
        ] {
            assert_eq!(quoted(&format!("x\n{line}")), format!("x\n| {line}"));
        }
        for text in ["a hint: b", "a\nb\n", "\n\ta\r\n", ""] {
            assert_eq!(quoted(text), text);
        }
    }

    #[test]
    fn hints_name_their_plugin_once_and_defaults_stay() {
        let mut value =
            json!({"a": [{"hint": "b\nhint: c"}], "default": "hint: 1", "d": "hint: e"});
        let marked = json!({
            "a": [{"hint": "plugin p suggests: b\n| hint: c"}], "default": "hint: 1", "d": "| hint: e",
        });
        for _ in 0..2 {
            mark_json("p", &mut value);
            assert_eq!(value, marked);
        }
    }
}
