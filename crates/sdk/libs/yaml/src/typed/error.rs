//! The error of the deserializer, with the position of the value.

use std::fmt::{self, Display, Write as _};

use serde::de::{Error, Expected, Unexpected};

use super::access::{LocatedNode, one_of};
use crate::{Mark, near};

/// The path to a node, from the root.
#[derive(Debug, Clone, Copy)]
pub(super) enum Path<'p> {
    Root,
    Key(&'p Path<'p>, &'p str),
    Index(&'p Path<'p>, usize),
}

impl Path<'_> {
    /// Formats the path as a JSON pointer.
    fn pointer(&self) -> String {
        match self {
            Self::Root => String::new(),
            Self::Key(above, key) => {
                let key = crate::json_pointer::escape(key);
                format!("{}/{key}", above.pointer())
            }
            Self::Index(above, index) => format!("{}/{index}", above.pointer()),
        }
    }
}

/// A value that does not fit the type, such as a missing or unknown key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeserializeError {
    /// The JSON pointer to the value, relative to the node that was read.
    pub pointer: String,
    /// The position of the value. Meaningful only if the node was parsed from text.
    pub mark: Mark,
    /// A description of the error and of the expected value.
    pub message: String,
    /// A suggested correction for a mistyped word.
    pub near: Option<String>,
    has_location: bool,
}

impl DeserializeError {
    fn new(message: String) -> Self {
        Self {
            pointer: String::new(),
            mark: Mark::START,
            message,
            near: None,
            has_location: false,
        }
    }

    /// Sets the path and position, unless an inner node has already set them.
    pub(super) fn at(mut self, here: &LocatedNode<'_, '_>) -> Self {
        if !self.has_location {
            self.pointer = here.path.pointer();
            self.mark = here.mark;
            self.has_location = true;
        }
        self
    }

    /// Returns the pointer in dotted notation, such as `peers[0].name`. It is empty for the root.
    pub fn field(&self) -> String {
        let mut field = String::new();
        for part in self.pointer.split('/').skip(1) {
            let part = crate::json_pointer::unescape(part);
            if part.bytes().all(|byte| byte.is_ascii_digit()) {
                let _ = write!(field, "[{part}]");
            } else {
                let dot = if field.is_empty() { "" } else { "." };
                let _ = write!(field, "{dot}{part}");
            }
        }
        field
    }
}

impl Display for DeserializeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let field = self.field();
        if !field.is_empty() {
            write!(f, "{field}: ")?;
        }
        f.write_str(&self.message)
    }
}

impl std::error::Error for DeserializeError {}

/// Returns the text that an error message uses for a value of the wrong type.
fn plain(found: &Unexpected<'_>) -> String {
    match found {
        Unexpected::Bool(value) => format!("`{value}`"),
        Unexpected::Unsigned(value) => format!("`{value}`"),
        Unexpected::Signed(value) => format!("`{value}`"),
        Unexpected::Float(value) => format!("`{value}`"),
        Unexpected::Str(text) => quoted(text),
        Unexpected::Map => "a map".to_owned(),
        Unexpected::Seq => "a list".to_owned(),
        _ => "nothing".to_owned(),
    }
}

/// Quotes text from the file in backticks for a message, truncated to 40 characters.
pub(super) fn quoted(text: &str) -> String {
    let mut shown: String = text.chars().take(40).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }
    format!("`{}`", shown.escape_debug())
}

impl Error for DeserializeError {
    fn custom<T: Display>(message: T) -> Self {
        Self::new(message.to_string())
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::new(format!("expected {expected}, found {}", plain(&found)))
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::invalid_type(found, expected)
    }

    fn unknown_variant(found: &str, known: &'static [&'static str]) -> Self {
        Self {
            near: near(found, known.iter().copied()).map(str::to_owned),
            ..Self::new(format!(
                "expected {}, found {}",
                one_of(known),
                quoted(found)
            ))
        }
    }

    fn unknown_field(found: &str, known: &'static [&'static str]) -> Self {
        let all = if known.is_empty() {
            String::new()
        } else {
            format!("; valid fields: {}", known.join(", "))
        };
        Self {
            near: near(found, known.iter().copied()).map(str::to_owned),
            ..Self::new(format!("unknown field {}{all}", quoted(found)))
        }
    }

    fn missing_field(field: &'static str) -> Self {
        Self::new(format!("`{field}` is missing"))
    }

    fn duplicate_field(field: &'static str) -> Self {
        Self::new(format!("duplicate field `{field}`"))
    }
}
