//! A YAML reader that keeps the text of every scalar and the position of every key.
//!
//! A reader that decides on types first destroys values: an unquoted `0x` address becomes a number, a version `2.10` becomes
//! 2.1. Here the caller asks for the type that it expects, or deserializes a whole type by [`Node::read`]. That is lenient about how
//! people write values, and gives the position of each one that does not fit.
//!
//! It accepts the same files as the tools whose files are converted: an alias may stand before its anchor, empty documents are
//! ignored, `yes` is a boolean. Merge keys work, and merged entries keep the position where they were written. Aliases share
//! their node instead of copying it. Files that would become too large by aliases are refused, so that every walk over a tree
//! ends soon.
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

/// Bytes that a file may have.
pub const MAX_BYTES: usize = 64 * 1024 * 1024;
/// Values that a file may have; those behind aliases and merge keys count each time that they are used.
pub const MAX_NODES: usize = 1_000_000;
/// Bytes of text that a file may have; text behind aliases counts each time that it is used.
pub const MAX_TEXT: usize = MAX_BYTES;
/// Levels that a file may nest, including those behind aliases.
pub const MAX_DEPTH: usize = 100;

/// A position in the text: line and column, both from 1. A node that is used through an alias has the position of its anchor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Mark {
    /// The line.
    pub line: usize,
    /// The column, in characters.
    pub column: usize,
}

impl Mark {
    /// Where a text begins.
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
    /// Where it begins.
    pub mark: Mark,
    /// Its content.
    pub kind: Kind,
    /// A tag such as `!include`, to which YAML itself gives no meaning.
    pub tag: Option<Box<str>>,
    size: Size,
}

/// The content of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    /// Text, with its escapes resolved.
    Scalar {
        /// The text.
        text: String,
        /// Whether it was written without quotes, so that it may be a number, a boolean or null.
        plain: bool,
    },
    /// A list.
    List(Vec<Rc<Node>>),
    /// A map, in the order of the file; what was merged into it comes last.
    Map(Vec<Entry>),
}

/// A key and its value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The key.
    pub key: String,
    /// Where the key stands; for one that was merged, where it was written.
    pub mark: Mark,
    /// The value.
    pub value: Rc<Node>,
}

/// The size of a node with everything below it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Size {
    nodes: usize,
    text: usize,
    depth: usize,
}

impl Node {
    /// Reads the only document of a text; empty documents are ignored. An empty text is null.
    ///
    /// # Errors
    /// When the text is not valid YAML, has a key twice, has more than one document that is not empty, or is too large.
    pub fn parse(text: &str) -> Result<Self, YamlError> {
        let mut all = build::documents(text)?.into_iter();
        match (all.next(), all.next()) {
            (_, Some(second)) => Err(Fault::Documents.at(second.mark)),
            (Some(only), None) => Ok(only),
            (None, None) => Ok(Self::nothing()),
        }
    }

    /// Reads all documents that are not empty.
    ///
    /// # Errors
    /// As [`parse`](Self::parse), but for the number of documents.
    pub fn documents(text: &str) -> Result<Vec<Self>, YamlError> {
        build::documents(text)
    }

    fn nothing() -> Self {
        let text = String::new();
        Rc::unwrap_or_clone(Self::without_mark(Kind::Scalar { text, plain: true }))
    }

    /// Whether the value is null: empty, `~` or `null`.
    pub fn is_null(&self) -> bool {
        matches!(&self.kind, Kind::Scalar { text, plain: true }
            if matches!(text.as_str(), "" | "~" | "null" | "Null" | "NULL"))
    }

    /// The text of a scalar that is not null.
    pub fn text(&self) -> Option<&str> {
        match &self.kind {
            Kind::Scalar { text, .. } if !self.is_null() => Some(text),
            _ => None,
        }
    }

    /// A boolean, as YAML 1.1 writes it (`yes`, `off`, ...), without quotes.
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

    /// A number, quoted or not: decimal, also as `1_000`, or hexadecimal after `0x`. Leading zeros are refused, because some
    /// readers take them for octal.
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

    /// The entries of a map; none of anything else.
    pub fn entries(&self) -> &[Entry] {
        match &self.kind {
            Kind::Map(entries) => entries,
            _ => &[],
        }
    }

    /// The items of a list; none of anything else.
    pub fn items(&self) -> &[Rc<Self>] {
        match &self.kind {
            Kind::List(items) => items,
            _ => &[],
        }
    }

    /// The items where a list is expected: null is an empty list, and any other single value a list with that one item, as in
    /// the readers of Go and Ruby.
    pub fn several(self: &Rc<Self>) -> Vec<Rc<Self>> {
        match &self.kind {
            Kind::List(items) => items.clone(),
            _ if self.is_null() => Vec::new(),
            _ => vec![Rc::clone(self)],
        }
    }

    /// The value where a single one is expected: the node itself, or the only item of a list.
    pub fn single(&self) -> &Self {
        match &self.kind {
            Kind::List(items) => match items.as_slice() {
                [only] => only,
                _ => self,
            },
            _ => self,
        }
    }

    /// The value under a key of a map.
    pub fn get(&self, key: &str) -> Option<&Self> {
        let entry = self.entries().iter().find(|entry| entry.key == key)?;
        Some(&entry.value)
    }

    /// The position of the value at a JSON pointer: that of its key where it has one. When there is no such value, the position of
    /// its nearest ancestor that exists; none when not even the first part of the pointer does.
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
                // A single value where a list is expected, see `several`.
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
