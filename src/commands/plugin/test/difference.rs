//! A human-readable diff of two texts.

use std::path::Path;

use similar::TextDiff;

use crate::ui::{color, sanitize};

/// The number of context lines around a change.
const CONTEXT: usize = 4;

/// Returns a unified diff from `before` to `now`.
pub fn difference(before: &str, now: &str, path: &Path, colored: bool) -> String {
    let diff = TextDiff::from_lines(before, now);
    let mut shown = diff.unified_diff();
    let name = path.display().to_string();
    let text = shown
        .context_radius(CONTEXT)
        .header(&name, "current output")
        .to_string();
    // Sanitize the text, because most of it comes from a plugin.
    let text = sanitize::text(text.trim_end());
    let lines = text.lines().map(|line| match line.as_bytes().first() {
        Some(b'-') => color::paint(line, color::RED, colored),
        Some(b'+') => color::paint(line, color::GREEN, colored),
        Some(b'@') => color::paint(line, color::CYAN, colored),
        _ => line.to_owned(),
    });
    lines.collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_changed_is_shown_with_a_few_lines_around_it() {
        let before: String = (0..30).map(|number| format!("{number}\n")).collect();
        let now = before.replace("\n15\n", "\nfifteen\n");
        let text = difference(&before, &now, Path::new("rendered.yaml"), false);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], "--- rendered.yaml");
        assert!(
            lines.contains(&"-15") && lines.contains(&"+fifteen"),
            "{text}"
        );
        assert_eq!(lines.len(), 3 + 2 + 2 * CONTEXT, "{text}");
        let colored = difference(&before, &now, Path::new("rendered.yaml"), true);
        assert!(colored.contains("\u{1b}["), "{colored}");
    }
}
