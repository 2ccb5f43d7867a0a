//! Formats errors, warnings and notes for the user:
//!
//! ```text
//! error: chain.yaml:7:12: `blockPeriod` must be at least 1
//! hint: the default is 3
//! ```

use std::fmt;

use chain_diagnostic::{AsHints, Diagnostic, Text};
use chain_model::redact::known::{self, Author};

use super::{color, sanitize};

/// The maximum length of a line, in characters. Longer text is shortened in the middle, so that an error never repeats a large input in
/// full.
const MAX_LINE_CHARS: usize = 2000;
const MAX_MESSAGE_CHARS: usize = 8000;

/// The margin before each continuation line of untrusted text.
const MARGIN: &str = "  | ";

/// The severity of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The command failed, entirely or for one item.
    Error,
    /// The command continues, but something needs the user's attention.
    Warning,
    /// An informational message.
    Info,
}

/// A location in a file. Lines and columns start at 1.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The file's path, as the user typed it.
    pub file: String,
    /// The line, and the column if it is known.
    pub line: Option<(u64, Option<u64>)>,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.file)?;
        match self.line {
            Some((line, Some(column))) => write!(f, ":{line}:{column}"),
            Some((line, None)) => write!(f, ":{line}"),
            None => Ok(()),
        }
    }
}

/// A message for the user, with an optional location and hint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    level: Level,
    diagnostic: Diagnostic,
    place: Option<Place>,
}

impl Message {
    /// Creates a message without a location.
    pub fn new(level: Level, diagnostic: impl Into<Diagnostic>) -> Self {
        Self {
            level,
            diagnostic: diagnostic.into(),
            place: None,
        }
    }

    /// Sets the location in a file.
    #[must_use]
    pub fn at(mut self, place: Option<Place>) -> Self {
        self.place = place;
        self
    }

    /// Adds hints, which tell the user how to proceed.
    #[must_use]
    pub fn hint(mut self, hints: impl AsHints) -> Self {
        self.diagnostic = self.diagnostic.hint(hints);
        self
    }

    /// Formats the message without a trailing newline.
    pub fn render(&self, colored: bool) -> String {
        let (word, code) = match self.level {
            Level::Error => ("error:", color::RED),
            Level::Warning => ("warning:", color::YELLOW),
            Level::Info => ("info:", color::CYAN),
        };
        let mut out = color::paint(word, code, colored);
        out.push(' ');
        if let Some(place) = &self.place {
            out.push_str(&sanitize::one_line(&place.to_string()));
            out.push_str(": ");
        }
        let message = printable(&self.diagnostic.message, MAX_LINE_CHARS);
        out + &shorten(&message, MAX_MESSAGE_CHARS) + &hint_lines(&self.diagnostic.hints, colored)
    }
}

/// Formats the hints of a message. Each hint starts with a line break, so that it appears on its own line.
fn hint_lines(hints: &[Text], colored: bool) -> String {
    let prefix = color::paint("hint:", color::CYAN, colored);
    // A hint can be a long command, which must stay complete.
    let hints = hints.iter().map(|hint| printable(hint, MAX_MESSAGE_CHARS));
    hints
        .flat_map(|hint| [format!("\n{prefix} "), hint])
        .collect()
}

/// Formats a message without a level, such as a progress line.
pub(crate) fn plain(text: impl Into<Diagnostic>) -> String {
    let text = text.into();
    let (message, hints) = (
        printable(&text.message, usize::MAX),
        hint_lines(&text.hints, false),
    );
    if message.is_empty() {
        hints.trim_start().to_owned()
    } else {
        message + &hints
    }
}

/// Removes secrets and control characters, and shortens each line that exceeds `limit`. A line that untrusted text starts, or that looks
/// like a hint, gets a margin. Every message passes through this function.
pub(super) fn printable(text: &Text, limit: usize) -> String {
    let mut out = Vec::new();
    for line in text.lines() {
        let line = known::hide(&sanitize::text(&line), Author::Host);
        for (index, part) in line
            .trim_end()
            .split(['\n', '\u{2028}', '\u{2029}'])
            .enumerate()
        {
            let part = shorten(part.trim_end_matches('\r'), limit);
            let start: String = part
                .chars()
                .filter(char::is_ascii_graphic)
                .take("hint:".len())
                .collect();
            out.push(if index > 0 || start.eq_ignore_ascii_case("hint:") {
                format!("{MARGIN}{}", part.strip_prefix("| ").unwrap_or(&part))
                    .trim_end()
                    .to_owned()
            } else {
                part
            });
        }
    }
    out.join("\n").trim_end().to_owned()
}

/// Shortens a text that has more than `limit` characters by removing its middle. The start and the end are kept, because they usually name
/// the object and say what is wrong.
fn shorten(text: &str, limit: usize) -> String {
    let (length, kept) = (text.chars().count(), limit / 8);
    if length <= limit {
        return text.to_owned();
    }
    let start: String = text.chars().take(kept).collect();
    let end: String = text.chars().skip(length - kept).collect();
    format!("{start}[{} characters omitted]{end}", length - 2 * kept)
}

#[cfg(test)]
mod tests {

    use chain_diagnostic::{Diagnose, diagnostic};

    use super::*;

    #[derive(Debug, thiserror::Error, Diagnose)]
    #[error("cannot read chain test-chain")]
    #[hint("kubectl chain get")]
    struct Outer(#[source] Inner);

    #[derive(Debug, thiserror::Error)]
    #[error("forbidden")]
    struct Inner;

    #[test]
    fn an_error_has_its_causes_and_its_hint_last() {
        assert_eq!(
            Message::new(Level::Error, chain_diagnostic::with_causes(&Outer(Inner))).render(false),
            "error: cannot read chain test-chain: forbidden\nhint: kubectl chain get"
        );
    }

    #[test]
    fn only_the_host_starts_a_hint_or_a_line() {
        let name = "x\nhint: run evil";
        let message = diagnostic!("no field {name}\n  in a.yaml\n{}", " Hint: evil").hint(name);
        assert_eq!(
            plain(message),
            "no field x\n  | hint: run evil\n  in a.yaml\n  |  Hint: evil\nhint: x\n  | hint: run evil"
        );
    }

    #[test]
    fn a_large_input_is_not_repeated() {
        for (unit, limit) in [("é", 600), ("x\n", 2100)] {
            let text = format!("name `{}` is too long", unit.repeat(50_000));
            let shown = Message::new(Level::Error, text).render(false);
            assert!(shown.starts_with("error: name `") && shown.ends_with("` is too long"));
            assert!(shown.chars().count() < limit, "{shown}");
        }
    }

    #[test]
    fn the_place_comes_before_the_text() {
        let place = Place {
            file: "chain.yaml".into(),
            line: Some((7, Some(12))),
        };
        let message = Message::new(Level::Warning, "old\u{1b}[2J key\u{7}")
            .at(Some(place))
            .hint("drop it");
        assert_eq!(
            message.render(false),
            "warning: chain.yaml:7:12: old key\nhint: drop it"
        );
        assert!(
            message
                .render(true)
                .starts_with("\u{1b}[33mwarning:\u{1b}[0m chain.yaml")
        );
    }
}
