//! Text whose pieces know their author, so that a value cannot imitate a line of the host.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;

use crate::Suggestion;

/// A message or a hint. Build it with [`text!`](crate::text!). A plain string converts to untrusted text.
#[derive(Debug, Clone, Default)]
pub struct Text(pub(crate) Vec<Piece>);

#[derive(Debug, Clone)]
pub(crate) enum Piece {
    /// A literal in the host's source. Only such a piece can start a line.
    Host(&'static str),
    /// Text from a plugin, a cluster, a file or the user.
    Value(String),
    /// A command for the user to paste.
    Command(Box<Suggestion>),
}

impl Text {
    /// Returns the lines that the host wrote. Any line break within them comes from untrusted text.
    pub fn lines(&self) -> Vec<String> {
        let (mut lines, mut line) = (Vec::new(), String::new());
        for piece in &self.0 {
            match piece {
                Piece::Host(literal) => {
                    for (index, part) in literal.split('\n').enumerate() {
                        lines.extend((index > 0).then(|| std::mem::take(&mut line)));
                        line.push_str(part);
                    }
                }
                Piece::Value(value) => line.push_str(value),
                Piece::Command(command) => line.push_str(&command.to_string()),
            }
        }
        lines.push(line);
        lines
    }

    /// Returns whether the text suggests this subcommand of `kubectl chain`. A plugin can suggest a command only as prose.
    pub fn suggests(&self, subcommand: &str) -> bool {
        self.0.iter().any(|piece| match piece {
            Piece::Host(_) => false,
            Piece::Value(prose) => prose.contains(&format!("kubectl chain {subcommand} ")),
            Piece::Command(command) => command.runs(subcommand),
        })
    }

    /// Applies `edit` to each untrusted piece.
    pub fn edit_values(&mut self, edit: impl Fn(&str) -> String) {
        for piece in &mut self.0 {
            if let Piece::Value(value) = piece {
                *value = edit(value);
            }
        }
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.lines().join("\n"))
    }
}

impl serde::Serialize for Text {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl PartialEq for Text {
    fn eq(&self, other: &Self) -> bool {
        self.lines() == other.lines()
    }
}

impl Eq for Text {}

impl Ord for Text {
    fn cmp(&self, other: &Self) -> Ordering {
        self.lines().cmp(&other.lines())
    }
}

impl PartialOrd for Text {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl From<String> for Text {
    fn from(value: String) -> Self {
        Self(vec![Piece::Value(value)])
    }
}

impl From<&str> for Text {
    fn from(value: &str) -> Self {
        value.to_owned().into()
    }
}

impl From<Cow<'_, str>> for Text {
    fn from(value: Cow<'_, str>) -> Self {
        value.into_owned().into()
    }
}

impl From<Suggestion> for Text {
    fn from(command: Suggestion) -> Self {
        Self(vec![Piece::Command(Box::new(command))])
    }
}

impl<T: Clone + Into<Self>> From<&T> for Text {
    fn from(value: &T) -> Self {
        value.clone().into()
    }
}
