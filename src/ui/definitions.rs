//! Wrapped paragraphs and two-column lists for help that clap does not render.

use super::sanitize;

const WIDTH: usize = 80;

/// A longer term gets its own line, so that it does not narrow all descriptions.
const MAX_TERM_WIDTH: usize = 26;

/// Appends `text` to `prefix`, wraps it at 80 columns and aligns later lines with the first. The result ends with a newline.
pub fn wrap(prefix: &str, text: &str) -> String {
    wrap_at(prefix, text, WIDTH)
}

/// Like [`wrap`], at any width.
pub(super) fn wrap_at(prefix: &str, text: &str, width: usize) -> String {
    let indent = prefix.chars().count();
    let mut lines: Vec<String> = Vec::new();
    for word in sanitize::one_line(text).split_whitespace() {
        match lines.last_mut() {
            Some(line) if indent + line.chars().count() + word.chars().count() < width => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    let text = format!("{prefix}{}", lines.join(&format!("\n{:indent$}", "")));
    format!("{}\n", text.trim_end())
}

/// Renders terms and their descriptions in two indented columns.
pub fn list(rows: &[(String, String)]) -> String {
    let widths = rows.iter().map(|(term, _)| term.chars().count());
    let width = widths.filter(|width| *width <= MAX_TERM_WIDTH).max();
    let width = width.unwrap_or(MAX_TERM_WIDTH);
    let row = |(term, description): &(String, String)| {
        let term = sanitize::one_line(term);
        if term.chars().count() > width {
            format!("  {term}\n{}", wrap(&" ".repeat(width + 4), description))
        } else {
            wrap(&format!("  {term:width$}  "), description)
        }
    };
    rows.iter().map(row).collect()
}
