//! Keeps passwords out of messages about a user's file.

use std::sync::LazyLock;

use regex::Regex;

/// Substrings that make a YAML key sensitive. The value of such a key may be a secret, or may contain secrets at any depth.
const SENSITIVE: [&str; 10] = [
    "pass",
    "pwd",
    "secret",
    "token",
    "key",
    "credential",
    "datasource",
    "options",
    "env",
    "patch",
];

/// Matches a password in a URL: `//user:password@`, Oracle's `thin:user/password@`, or a query parameter. In each case, a capture group
/// holds the text before the password.
static URL_PASSWORD: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let parameter = r"([?;&,(:]\w*(?i-u:password|passwd|pwd)=)[^&;\s`]+";
    Regex::new(&format!(
        r"(://[^/\s:@]*:|:thin:[^/\s:@]+/)[^/\s]+(@)|{parameter}"
    ))
    .ok()
});

/// Returns the regular expression for passwords in URLs, but only if `text` may contain such a password. That way, most commands never
/// compile the expression.
fn url_password(text: &str) -> Option<&'static Regex> {
    let is_candidate = text.contains("://") || text.contains("jdbc:");
    if is_candidate && text.contains(['@', '=']) {
        URL_PASSWORD.as_ref()
    } else {
        None
    }
}

/// Whether `text` has a URL with a password.
pub fn has_url_password(text: &str) -> bool {
    url_password(text).is_some_and(|pattern| pattern.is_match(text))
}

/// Replaces the passwords of URLs in `text` by an ellipsis.
pub fn hide_url_passwords(text: &str) -> String {
    url_password(text).map_or_else(
        || text.to_owned(),
        |pattern| pattern.replace_all(text, "${1}${3}…${2}").into_owned(),
    )
}

/// Whether one line of YAML may hold a secret.
pub(super) fn is_sensitive(line: &str) -> bool {
    let lowercase = line.to_ascii_lowercase();
    SENSITIVE.iter().any(|word| lowercase.contains(word)) || has_url_password(line)
}

/// Returns whether a line may contain a secret. Checks the line itself and its parent lines, which are found by indentation. `number` is
/// the 1-based line number. The text does not need to be valid YAML.
pub(super) fn is_sensitive_at(text: &str, number: usize) -> bool {
    let lines: Vec<&str> = text.lines().take(number).collect();
    let mut lines = lines.into_iter().rev().filter(|line| {
        let content = line.trim_start();
        !content.is_empty() && !content.starts_with('#')
    });
    let Some(own) = lines.next() else {
        return false;
    };
    let mut previous = lines.clone();
    // Check the enclosing lines of both this line and the previous line. A line with a syntax error may be indented wrongly, and may really
    // be a continuation of the previous line.
    let enclosed = |first: &str, above: &mut dyn Iterator<Item = &str>| {
        let mut depth = indentation(first);
        let mut enclosing = above.filter(|line| {
            let encloses = indentation(line) < depth;
            depth = depth.min(indentation(line));
            encloses
        });
        is_sensitive(first) || enclosing.any(is_sensitive)
    };
    enclosed(own, &mut lines)
        || previous
            .next()
            .is_some_and(|line| enclosed(line, &mut previous))
}

/// The column of a line's content. The dash of a list item counts as indentation.
fn indentation(line: &str) -> usize {
    line.len() - line.trim_start_matches([' ', '\t', '-']).len()
}

/// Replaces the value in a YAML line with an ellipsis, as in `  password: …`. If the line does not start with a YAML key, returns only the
/// ellipsis.
pub(super) fn hide_value(line: &str) -> String {
    let is_name = |key: &str| {
        let mut name = key.trim_start_matches([' ', '\t', '-']).chars();
        name.all(|letter| letter.is_ascii_alphanumeric() || "_-.".contains(letter))
    };
    match line.split_once(':') {
        Some((key, _)) if is_name(key) => format!("{key}: …"),
        _ => "…".to_owned(),
    }
}

/// Hides the value that a deserialization error quotes.
pub(super) fn hide_quoted_value(message: &str) -> String {
    if let Some((expectation, _)) = message.split_once(", found `") {
        return expectation.to_owned();
    }
    if let Some((field, _)) = message.split_once("the tag `") {
        return format!("{field}a value that starts with `!` must be in quotes");
    }
    message.to_owned()
}

/// Shortens an unknown YAML key for an error message, because the key may contain a password. For example, `{password:value}` lacks a space
/// after the colon, so YAML reads `password:value` as one key.
pub fn hide_attached_value(key: &str) -> String {
    match key.split_once([':', '=', '：', ' ']) {
        Some((name, _)) => format!("{name}…"),
        None => key.to_owned(),
    }
}
