//! Validates the keys and values of labels and annotations by the rules of Kubernetes.

use super::names::invalid_subdomain;

/// The maximum length of a label value, and of the name part of a key.
const MAX_LENGTH: usize = 63;

/// Returns an error message unless `key` is a valid label or annotation key: `NAME` or `DOMAIN/NAME`.
pub fn invalid_label_key(key: &str) -> Option<String> {
    let (domain, name) = match key.split_once('/') {
        Some((domain, name)) => (Some(domain), name),
        None => (None, key),
    };
    let fine = !name.is_empty()
        && is_word(name)
        && domain.is_none_or(|domain| invalid_subdomain(domain).is_none());
    (!fine).then(|| {
        format!(
            "expected NAME or DOMAIN/NAME, such as example.com/team, where NAME has at most {MAX_LENGTH} letters, digits, `-`, `_` and `.`"
        )
    })
}

/// Returns an error message unless `value` is a valid label value.
pub fn invalid_label_value(value: &str) -> Option<String> {
    (!is_word(value)).then(|| {
        format!(
            "expected at most {MAX_LENGTH} letters, digits, `-`, `_` and `.`, starting and ending with a letter or digit, such as team-a"
        )
    })
}

/// Returns whether `text` is empty, or contains only label characters and starts and ends with a letter or digit.
fn is_word(text: &str) -> bool {
    let edge = |c: char| c.is_ascii_alphanumeric();
    text.len() <= MAX_LENGTH
        && text.chars().all(|c| edge(c) || "-_.".contains(c))
        && text.chars().next().is_none_or(edge)
        && text.chars().next_back().is_none_or(edge)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_may_have_a_domain_and_values_may_be_empty() {
        for fine in ["team", "example.com/Team_1", "a.b"] {
            assert_eq!(invalid_label_key(fine), None, "{fine}");
        }
        for wrong in ["", "a b", "/x", "example.com/", "Ex.com/a", "a/b/c", "-a"] {
            assert!(invalid_label_key(wrong).is_some(), "{wrong}");
        }
        for fine in ["", "a", "v1.0", "A_b"] {
            assert_eq!(invalid_label_value(fine), None, "{fine}");
        }
        for wrong in ["a b", "a/b", "-a", "a.", &"a".repeat(64)] {
            assert!(invalid_label_value(wrong).is_some(), "{wrong}");
        }
    }
}
