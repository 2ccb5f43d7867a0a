//! Errors, warnings and notes as users read them:
//!
//! ```text
//! error: chain.yaml:7:12: `blockPeriod` must be at least 1
//! hint: the default is 3
//! ```

use std::error::Error;
use std::fmt;

use super::{color, sanitize};

/// Longer lines and messages lose their middle, so that no message repeats a large input.
const MAX_LINE_CHARS: usize = 2000;
const MAX_MESSAGE_CHARS: usize = 8000;

/// How grave a message is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The command fails, or has failed for one thing.
    Error,
    /// The command goes on, and the user should know.
    Warning,
    /// Worth a line.
    Info,
}

/// Where in a file something is; lines and columns count from 1.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The file as the user named it.
    pub file: String,
    /// Line, with its column where that is known.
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

/// One message for the user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    level: Level,
    text: String,
    place: Option<Place>,
    hint: Option<String>,
}

impl Message {
    /// A message without place and hint.
    pub fn new(level: Level, text: impl Into<String>) -> Self {
        Self {
            level,
            text: text.into(),
            place: None,
            hint: None,
        }
    }

    /// An error with all its causes on one line: `outer: inner: innermost`. A cause that the text before it already
    /// quotes is not said twice. A last line `hint: …` of the error's own text becomes the hint.
    pub fn from_error(error: &(dyn Error + 'static)) -> Self {
        let mut text = error.to_string();
        let mut hint = split_hint(&mut text);
        let mut next = error.source();
        while let Some(cause) = next {
            let mut inner = cause.to_string();
            hint = hint.or(split_hint(&mut inner));
            if !inner.is_empty() && !text.contains(&inner) {
                text.push_str(": ");
                text.push_str(&inner);
            }
            next = cause.source();
        }
        Self {
            level: Level::Error,
            text,
            place: None,
            hint,
        }
    }

    /// The same as a warning: the command goes on without what failed.
    #[must_use]
    pub fn as_warning(mut self) -> Self {
        self.level = Level::Warning;
        self
    }

    /// With the place in a file.
    #[must_use]
    pub fn at(mut self, place: Option<Place>) -> Self {
        self.place = place;
        self
    }

    /// With what to do about it.
    #[must_use]
    pub fn hint(mut self, hint: Option<impl Into<String>>) -> Self {
        self.hint = hint.map(Into::into).or(self.hint);
        self
    }

    /// Adds a hint below the message's existing hint, if it has one.
    #[must_use]
    pub fn add_hint(mut self, hint: &str) -> Self {
        self.hint = Some(match self.hint.take() {
            Some(first) if first != hint => format!("{first}\nhint: {hint}"),
            _ => hint.to_owned(),
        });
        self
    }

    /// The text without a newline at its end. Control characters are dropped: parts of it come from plugins and
    /// clusters.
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
        out.push_str(&shorten(
            &printable(&self.text, MAX_LINE_CHARS),
            MAX_MESSAGE_CHARS,
        ));
        if let Some(hint) = &self.hint {
            out.push('\n');
            out.push_str(&color::paint("hint:", color::CYAN, colored));
            out.push(' ');
            // A hint can be a long command, which must stay complete.
            out.push_str(&printable(hint, MAX_MESSAGE_CHARS));
        }
        out
    }
}

/// Removes control characters, and shortens each line that exceeds `limit`.
fn printable(text: &str, limit: usize) -> String {
    let text = sanitize::text(text.trim_end());
    let lines: Vec<String> = text.lines().map(|line| shorten(line, limit)).collect();
    lines.join("\n")
}

/// Keeps only both ends of a text with more than `limit` characters. The ends name the object and the problem.
fn shorten(text: &str, limit: usize) -> String {
    let (length, kept) = (text.chars().count(), limit / 8);
    if length <= limit {
        return text.to_owned();
    }
    let start: String = text.chars().take(kept).collect();
    let end: String = text.chars().skip(length - kept).collect();
    format!("{start}[{} characters omitted]{end}", length - 2 * kept)
}

/// Takes a last line `hint: …` off the text.
fn split_hint(text: &mut String) -> Option<String> {
    let at = text.rfind("\nhint: ")?;
    let hint = text.get(at + "\nhint: ".len()..)?.to_owned();
    text.truncate(at);
    Some(hint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("cannot read chain test-chain\nhint: kubectl chain get")]
    struct Outer(#[source] Inner);

    #[derive(Debug, thiserror::Error)]
    #[error("forbidden")]
    struct Inner;

    #[test]
    fn an_error_has_its_causes_and_its_hint_last() {
        assert_eq!(
            Message::from_error(&Outer(Inner)).render(false),
            "error: cannot read chain test-chain: forbidden\nhint: kubectl chain get"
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
            .hint(Some("drop it"));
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
