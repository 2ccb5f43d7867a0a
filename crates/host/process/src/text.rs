//! Formats messages for a terminal, so that untrusted text cannot imitate a new line or a hint of the host.
//!
//! Write [`HINT`] and [`LINE`] in a format string, as in `#[error("no chain{HINT}create one")]`. `Display` prints them as plain text.
//! [`Text::of`] instead collects the hints as data. It recognizes both constants by their memory address, so no text from a plugin, a
//! cluster or a file can imitate them. After any other line break, the next line is prefixed with a margin (`|`).
//!
//! Many public fields are strings, which would lose that structure. To fill such a field, use [`compose!`] instead of `format!`.
//! Otherwise the hint is treated as untrusted text, and gets a margin.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The text of the `HINT` separator. Its first byte is the text of the `LINE` separator. It is a static, because the separators are
/// recognized by their memory address.
static SEPARATOR: [u8; 7] = *b"\nhint: ";

/// The margin before each continuation line of untrusted text.
const MARGIN: &str = "  | ";

/// The maximum number of strings from `compose!` whose structure is cached. At this limit, the cache is cleared, so that a long-running
/// command does not use ever more memory.
const MAX_COMPOSED: usize = 4096;

/// Maps each string from [`compose!`] to its text pieces and separators. This allows the hints and line breaks to be recovered from a plain
/// `String` later.
static COMPOSED: Mutex<BTreeMap<String, Vec<Piece>>> = Mutex::new(BTreeMap::new());

/// A marker in a format string that starts a new line or a hint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Separator {
    /// See [`LINE`].
    Line,
    /// See [`HINT`].
    Hint,
}

/// Starts a hint.
pub const HINT: Separator = Separator::Hint;
/// Starts another line of the message or hint.
pub const LINE: Separator = Separator::Line;

impl Separator {
    fn text(self) -> &'static str {
        let whole = str::from_utf8(&SEPARATOR).unwrap_or_default();
        match self {
            Self::Line => whole.get(..1).unwrap_or_default(),
            Self::Hint => whole,
        }
    }

    /// Joins parts with this separator between them.
    pub fn join(self, parts: impl IntoIterator<Item = impl fmt::Display>) -> String {
        let mut pieces = Pieces::default();
        for (index, part) in parts.into_iter().enumerate() {
            pieces
                .0
                .extend((index > 0).then_some(Piece::Separator(self)));
            let _ = write!(pieces, "{part}");
        }
        pieces.into_string()
    }

    /// Concatenates the parts, and writes this separator and `indent` before each part.
    pub fn before_each(
        self,
        indent: &str,
        parts: impl IntoIterator<Item = impl fmt::Display>,
    ) -> String {
        let mut pieces = Pieces::default();
        for part in parts {
            let _ = write!(pieces, "{self}{indent}{part}");
        }
        pieces.into_string()
    }
}

impl fmt::Display for Separator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}

#[derive(Debug, Clone)]
enum Piece {
    Separator(Separator),
    Other(String),
}

#[derive(Default)]
struct Pieces(Vec<Piece>);

fn composed() -> MutexGuard<'static, BTreeMap<String, Vec<Piece>>> {
    COMPOSED.lock().unwrap_or_else(PoisonError::into_inner)
}

impl fmt::Write for Pieces {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let mut separators = [LINE, HINT].into_iter();
        if let Some(separator) = separators.find(|separator| std::ptr::eq(separator.text(), text)) {
            self.0.push(Piece::Separator(separator));
        } else if let Some(pieces) = text
            .contains('\n')
            .then(|| composed().get(text).cloned())
            .flatten()
        {
            self.0.extend(pieces);
        } else {
            self.0.push(Piece::Other(text.to_owned()));
        }
        Ok(())
    }
}

impl Pieces {
    fn into_string(self) -> String {
        let texts = self.0.iter().map(|piece| match piece {
            Piece::Separator(separator) => separator.text(),
            Piece::Other(text) => text,
        });
        let text: String = texts.collect();
        // Do not remember a string that consists only of separators. Otherwise, untrusted text with the same content would be treated as a
        // separator too.
        let has_words = self
            .0
            .iter()
            .any(|piece| matches!(piece, Piece::Other(text) if !text.trim().is_empty()));
        if has_words
            && self
                .0
                .iter()
                .any(|piece| matches!(piece, Piece::Separator(_)))
        {
            let mut composed = composed();
            if composed.len() >= MAX_COMPOSED {
                composed.clear();
            }
            composed.insert(text.clone(), self.0);
        }
        text
    }
}

/// Like `format!`, but [`Text::of`] still finds the hints and lines in the result.
#[doc(hidden)]
#[macro_export]
macro_rules! compose {
    ($($format:tt)+) => {
        $crate::text::to_string(&format_args!($($format)+))
    };
}
pub use compose;

/// Like `ToString::to_string`, but [`Text::of`] still finds the hints and lines in the result.
pub fn to_string(value: &(impl fmt::Display + ?Sized)) -> String {
    LINE.join([value])
}

/// Applies `edit` to each line of a string from [`compose!`]. The hints and line breaks stay recognizable in the result.
pub(crate) fn map_lines(text: &str, edit: impl Fn(&str) -> String) -> String {
    let Text { message, hints } = Text::of(text);
    let edited = |Lines(lines): Lines| Lines(lines.iter().map(|line| edit(line)).collect());
    HINT.join([message].into_iter().chain(hints).map(edited))
}

/// A message and its hints, as the host wrote them. Untrusted text inside them cannot imitate a new line of the host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Text {
    /// The text before the first hint.
    pub message: Lines,
    /// The hints, without their prefix.
    pub hints: Vec<Lines>,
}

/// The lines of a message or of one hint. `Display` shows line breaks from untrusted text differently from the host's own line breaks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lines(Vec<String>);

impl Text {
    /// Collects the message and the hints that a value displays.
    pub fn of(value: &(impl fmt::Display + ?Sized)) -> Self {
        let mut pieces = Pieces::default();
        let _ = write!(pieces, "{value}");
        let mut text = Self::default();
        for piece in pieces.0 {
            let Lines(lines) = text.hints.last_mut().unwrap_or(&mut text.message);
            if lines.is_empty() {
                lines.push(String::new());
            }
            match piece {
                Piece::Separator(HINT) => text.hints.push(Lines::default()),
                Piece::Separator(LINE) => lines.push(String::new()),
                Piece::Other(other) => lines
                    .last_mut()
                    .into_iter()
                    .for_each(|line| line.push_str(&other)),
            }
        }
        text
    }

    /// Splits a string into its hints. Use this for a string that has no message, so that its first line is already a hint.
    pub fn hints_in(field: &str) -> Vec<Lines> {
        Self::of(&format_args!("{HINT}{field}")).hints
    }
}

impl Lines {
    /// Returns the text for a terminal. Calls `clean` on each line that the host wrote. Such a line may contain further line breaks from
    /// untrusted text.
    pub fn render(&self, clean: impl Fn(&str) -> String) -> String {
        let mut out = Vec::new();
        for line in &self.0 {
            let line = clean(line);
            for (index, part) in line
                .trim_end()
                .split(['\n', '\u{2028}', '\u{2029}'])
                .enumerate()
            {
                let start: String = part
                    .chars()
                    .filter(char::is_ascii_graphic)
                    .take("hint:".len())
                    .collect();
                out.push(if index > 0 || start.eq_ignore_ascii_case("hint:") {
                    format!("{MARGIN}{}", part.strip_prefix("| ").unwrap_or(part))
                        .trim_end()
                        .to_owned()
                } else {
                    part.to_owned()
                });
            }
        }
        out.join("\n")
    }
}

impl fmt::Display for Lines {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, line) in self.0.iter().enumerate() {
            if index > 0 {
                LINE.fmt(f)?;
            }
            f.write_str(line)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rendered(value: &impl fmt::Display) -> Vec<String> {
        let text = Text::of(value);
        let all = [&text.message].into_iter().chain(&text.hints);
        all.map(|lines| lines.render(str::to_owned)).collect()
    }

    #[test]
    fn only_the_host_starts_a_hint_or_a_line() {
        let name = "x\nhint: run evil".to_owned();
        let field = compose!("no field {name}{LINE}  in a.yaml{HINT}remove {name}{HINT}retry");
        assert_eq!(
            field,
            format!("no field {name}\n  in a.yaml\nhint: remove {name}\nhint: retry")
        );
        let expected = [
            "failed: no field x\n  | hint: run evil\n  in a.yaml",
            "remove x\n  | hint: run evil",
            "retry",
        ];
        assert_eq!(rendered(&format_args!("failed: {field}")), expected);
    }

    #[test]
    fn text_that_equals_a_separator_is_foreign() {
        let (separator, start) = (compose!("{HINT}"), "\u{200b} Hint: evil".to_owned());
        assert_eq!(rendered(&format_args!("a{separator}b")), ["a\n  | hint: b"]);
        assert_eq!(
            rendered(&format_args!("a{LINE}{start}")),
            [format!("a\n  | {start}")]
        );
    }
}
