//! A YAML reader that keeps the text of every scalar and the position of every key.
//!
//! Type inference during parsing would corrupt values: an unquoted `0x` address becomes a number, and the version `2.10` becomes 2.1.
//! Here the caller requests the type that it expects, or deserializes a whole type with [`Node::read`]. That method is lenient about
//! how values are written, and reports the position of each invalid value.
//!
//! This project converts the config files of other tools, so the parser accepts everything that those tools accept: an alias may precede
//! its anchor, empty documents are ignored, and `yes` is a boolean. Merge keys are supported, and merged entries keep their original
//! position. Aliases share their node instead of copying it. A file whose aliases expand beyond the limits is rejected, so that
//! traversing a tree is always fast.
//!
//! `granit-parser` parses the syntax. This crate builds the tree itself, because the serde YAML crates discard the text of scalars.

pub mod json_pointer;

mod build;
mod fault;
mod json;
mod mend;
mod near;
mod typed;
mod word_list;

use std::rc::Rc;

use granit_parser::Marker;

pub use fault::{Fault, YamlError};
pub use mend::{look_alike, mend};
pub use near::near;
pub use typed::{CountOrList, DeserializeError};
#[doc(hidden)]
pub use word_list::word_list;

/// The maximum size of a file in bytes.
pub const MAX_BYTES: usize = 64 * 1024 * 1024;
/// The maximum number of values in a file. Aliased and merged values count once for each use.
pub const MAX_NODES: usize = 1_000_000;
/// The maximum total size of a file's text in bytes. Aliased text counts once for each use.
pub const MAX_TEXT: usize = MAX_BYTES;
/// The maximum nesting depth of a file, after aliases are expanded.
pub const MAX_DEPTH: usize = 100;

/// A one-based line and column in the text. A node that is used through an alias has the position of its anchor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Mark {
    /// The line number.
    pub line: usize,
    /// The column, in characters.
    pub column: usize,
}

impl Mark {
    /// The start of the text.
    pub const START: Self = Self { line: 1, column: 1 };

    fn of(marker: &Marker) -> Self {
        Self {
            line: marker.line().max(1),
            column: marker.col().saturating_add(1),
        }
    }
}

/// A node of a document: a scalar, a list or a map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// The position at which the node starts.
    pub mark: Mark,
    /// The node's content.
    pub kind: Kind,
    /// A non-standard tag, such as `!include`.
    pub tag: Option<Box<str>>,
    size: Size,
}

/// The content of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    /// A scalar value.
    Scalar {
        /// The text, with escapes resolved.
        text: String,
        /// Whether the scalar is unquoted, and can therefore be a number, a boolean or null.
        plain: bool,
    },
    /// A list.
    List(Vec<Rc<Node>>),
    /// A map in file order, with merged entries last.
    Map(Vec<Entry>),
}

/// A key and its value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The key.
    pub key: String,
    /// The position of the key. A merged key keeps its original position.
    pub mark: Mark,
    /// The value.
    pub value: Rc<Node>,
}

/// The size of a node, including all its descendants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Size {
    nodes: usize,
    text: usize,
    depth: usize,
}

impl Node {
    /// Parses a text with one document. Empty documents are ignored, and an empty text is null.
    ///
    /// Fails if the text is not valid YAML, has a duplicate key, has several non-empty documents, or is too large.
    pub fn parse(text: &str) -> Result<Self, YamlError> {
        let mut all = build::documents(text)?.into_iter();
        match (all.next(), all.next()) {
            (_, Some(second)) => Err(Fault::Documents.at(second.mark)),
            (Some(only), None) => Ok(only),
            (None, None) => Ok(Self::nothing()),
        }
    }

    /// Parses all non-empty documents. Fails like [`parse`](Self::parse), but allows any number of documents.
    pub fn documents(text: &str) -> Result<Vec<Self>, YamlError> {
        build::documents(text)
    }

    fn nothing() -> Self {
        let text = String::new();
        Rc::unwrap_or_clone(Self::without_mark(Kind::Scalar { text, plain: true }))
    }

    /// Returns whether the value is null: empty, `~` or `null`.
    pub fn is_null(&self) -> bool {
        matches!(&self.kind, Kind::Scalar { text, plain: true }
            if matches!(text.as_str(), "" | "~" | "null" | "Null" | "NULL"))
    }

    /// Returns the text of a non-null scalar.
    pub fn text(&self) -> Option<&str> {
        match &self.kind {
            Kind::Scalar { text, .. } if !self.is_null() => Some(text),
            _ => None,
        }
    }

    /// Parses an unquoted YAML 1.1 boolean, such as `true`, `yes` or `off`.
    pub fn boolean(&self) -> Option<bool> {
        let Kind::Scalar { text, plain: true } = &self.kind else {
            return None;
        };
        match text.to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" | "y" => Some(true),
            "false" | "no" | "off" | "n" => Some(false),
            _ => None,
        }
    }

    /// Parses a quoted or unquoted number: decimal with optional underscores (`1_000`), or hex with `0x`. Rejects leading zeros,
    /// because some parsers read them as octal.
    pub fn number(&self) -> Option<u64> {
        let text = self.text()?;
        let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        match text.strip_prefix("0x") {
            Some(digits) => u64::from_str_radix(digits, 16).ok(),
            None if text.len() > 1 && text.starts_with('0') => None,
            None if text.starts_with('+') => None,
            None if text.contains('_') => {
                let whole = |part: &str| !part.is_empty() && digits(part);
                let number = text.split('_').all(whole).then(|| text.replace('_', ""));
                number?.parse().ok()
            }
            None => text.parse().ok(),
        }
    }

    /// Returns the entries of a map, or an empty slice for any other node.
    pub fn entries(&self) -> &[Entry] {
        match &self.kind {
            Kind::Map(entries) => entries,
            _ => &[],
        }
    }

    /// Returns the items of a list, or an empty slice for any other node.
    pub fn items(&self) -> &[Rc<Self>] {
        match &self.kind {
            Kind::List(items) => items,
            _ => &[],
        }
    }

    /// Reads the node as a list, as Go's and Ruby's parsers do. Null is an empty list, and any other single value is a list with one
    /// item.
    pub fn several(self: &Rc<Self>) -> Vec<Rc<Self>> {
        match &self.kind {
            Kind::List(items) => items.clone(),
            _ if self.is_null() => Vec::new(),
            _ => vec![Rc::clone(self)],
        }
    }

    /// Unwraps a list that has exactly one item, and returns that item. Returns any other node unchanged.
    pub fn single(&self) -> &Self {
        match &self.kind {
            Kind::List(items) => match items.as_slice() {
                [only] => only,
                _ => self,
            },
            _ => self,
        }
    }

    /// Returns the value of `key` in a map.
    pub fn get(&self, key: &str) -> Option<&Self> {
        let entry = self.entries().iter().find(|entry| entry.key == key)?;
        Some(&entry.value)
    }

    /// Returns the position of the value at a JSON pointer. For a map entry, this is the position of the entry's key. For a missing
    /// value, returns the position of the nearest existing ancestor. Returns `None` if even the pointer's first segment is missing.
    pub fn find(&self, pointer: &str) -> Option<Mark> {
        let mut found = None;
        let mut node = self;
        for part in pointer.split('/').skip(1) {
            let part = json_pointer::unescape(part);
            let below = match &node.kind {
                Kind::Map(entries) => {
                    let entry = entries.iter().find(|entry| entry.key == part);
                    entry.map(|entry| (entry.mark, &entry.value))
                }
                Kind::List(items) => {
                    let item = part.parse().ok().and_then(|at: usize| items.get(at));
                    item.map(|item| (item.mark, item))
                }
                Kind::Scalar { .. } => None,
            };
            let Some((mark, below)) = below else {
                // A single value counts as a one-item list; see `several`.
                if part == "0" && !matches!(node.kind, Kind::List(_)) {
                    continue;
                }
                break;
            };
            found = Some(mark);
            node = below;
        }
        found
    }
}

#[cfg(test)]
mod tests;
