//! Converts names from other tools to DNS labels.

use std::collections::BTreeSet;

use crate::names;

/// Converts a name to the closest DNS label, which cannot contain dots or uppercase letters. Prepends `prefix` if the name does not
/// start with a letter. Non-ASCII names are encoded as in DNS.
pub fn label(name: &str, prefix: &str) -> String {
    let name = plugin_names::label(name);
    let clean = |c: char| match c {
        'A'..='Z' => c.to_ascii_lowercase(),
        'a'..='z' | '0'..='9' => c,
        _ => '-',
    };
    let text: String = name.chars().map(clean).collect();
    let text = text.trim_matches('-');
    let begun = match text.chars().next() {
        Some(first) if first.is_ascii_lowercase() => text.to_owned(),
        _ => format!("{prefix}-{text}"),
    };
    let short: String = begun.chars().take(names::LABEL).collect();
    short.trim_end_matches('-').to_owned()
}

/// Normalizes a name for comparison: lowercases it, and removes punctuation and a trailing `MSP`.
pub fn plain(name: &str) -> String {
    let name = plugin_names::label(name).to_ascii_lowercase();
    let text: String = name.chars().filter(char::is_ascii_alphanumeric).collect();
    match text.strip_suffix("msp") {
        Some(short) if !short.is_empty() => short.to_owned(),
        _ => text,
    }
}

/// Derives an organization's name from its MSP ID. For example, `Org1MSP` becomes `org1`.
pub fn of_msp(id: &str) -> String {
    let short = id.strip_suffix("MSP").unwrap_or(id);
    label(if short.is_empty() { id } else { short }, "org")
}

/// Picks a unique name and adds it to `taken`. Uses the first candidate in `wanted` that is not taken.
/// If all are taken, appends a number to the last candidate.
pub fn distinct(taken: &mut BTreeSet<String>, wanted: &[String]) -> String {
    let free = wanted.iter().find(|name| !taken.contains(*name)).cloned();
    let name = free.unwrap_or_else(|| {
        let last = wanted.last().map_or("", String::as_str);
        let mut number = 2u32;
        let mut name = format!("{last}-{number}");
        while taken.contains(&name) {
            number = number.saturating_add(1);
            name = format!("{last}-{number}");
        }
        name
    });
    taken.insert(name.clone());
    name
}
