//! A map of the file that records which of its keys were read.
//!
//! Keys that were never read have no effect; they are reported at the end, with a reason where one is
//! known.

use plugin_yaml::{Entry, Kind, Node};

use crate::qubernetes::QubernetesError;

/// A key without effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IgnoredKey {
    /// The key, as a path: `/nodes/0/quorum/geth`.
    pub path: String,
    /// Its line, from 1.
    pub line: usize,
    /// Why it has no effect.
    pub reason: String,
}

/// The reason for a key that qubernetes does not know.
const UNKNOWN_KEY: &str = "ignored: not a qubernetes key";

/// A value of the file and the line, from 1, that messages name for it.
#[derive(Clone, Copy)]
pub(super) struct LocatedNode<'a> {
    /// The line of its key; of an item of a list, or of the whole file, the line on which it begins.
    pub(super) line: usize,
    /// The value.
    pub(super) yaml: &'a Node,
}

impl<'a> LocatedNode<'a> {
    /// A value without a key.
    const fn item(yaml: &'a Node) -> Self {
        Self {
            line: yaml.mark.line,
            yaml,
        }
    }

    fn below_key(entry: &'a Entry) -> Self {
        Self {
            line: entry.mark.line,
            yaml: &entry.value,
        }
    }
}

/// A map, or an absent one, which has no keys.
pub(super) struct Section<'a> {
    entries: &'a [Entry],
    path: String,
    line: usize,
    used: Vec<&'static str>,
}

impl<'a> Section<'a> {
    /// The map that is the whole file.
    pub(super) fn root(yaml: &'a Node) -> Result<Self, QubernetesError> {
        Self::of(Some(LocatedNode::item(yaml)), "", 1)
    }

    /// The map of a node, or of a list with one map in it; of nothing the empty map.
    pub(super) fn of(
        node: Option<LocatedNode<'a>>,
        path: &str,
        line: usize,
    ) -> Result<Self, QubernetesError> {
        let (entries, line) = match node {
            None => (&[][..], line),
            Some(node) if node.yaml.is_null() => (&[][..], node.line),
            Some(node) => match &node.yaml.kind {
                Kind::Map(entries) => (entries.as_slice(), node.line),
                Kind::List(items) if items.is_empty() => (&[][..], node.line),
                // A list of one thing stands for it, and one thing for the list of it.
                Kind::List(items) if items.len() == 1 => {
                    let only = items.first().map(|item| LocatedNode::item(item));
                    return Self::of(only, path, node.line);
                }
                _ => return Err(invalid(node, path, "a map")),
            },
        };
        Ok(Self {
            entries,
            path: path.to_owned(),
            line,
            used: Vec::new(),
        })
    }

    /// Where a key of this map is.
    pub(super) fn path(&self, key: &str) -> String {
        format!("{}/{key}", self.path)
    }

    pub(super) const fn line(&self) -> usize {
        self.line
    }

    /// The value of a key, when it is something.
    pub(super) fn get(&mut self, key: &'static str) -> Option<LocatedNode<'a>> {
        self.used.push(key);
        let found = self.entries.iter().find(|entry| entry.key == key);
        found
            .map(LocatedNode::below_key)
            .filter(|node| !node.yaml.is_null())
    }

    /// Whether a key stands here, be it without a value.
    pub(super) fn has(&self, key: &str) -> bool {
        self.entries.iter().any(|entry| entry.key == key)
    }

    /// The map below a key.
    pub(super) fn section(&mut self, key: &'static str) -> Result<Self, QubernetesError> {
        let path = self.path(key);
        Section::of(self.get(key), &path, self.line)
    }

    /// The list below a key; of one thing the list of it, of nothing the empty list.
    pub(super) fn list(&mut self, key: &'static str) -> Vec<LocatedNode<'a>> {
        match self.get(key) {
            None => Vec::new(),
            Some(node) => match &node.yaml.kind {
                Kind::List(items) => items.iter().map(|item| LocatedNode::item(item)).collect(),
                Kind::Map(entries) if entries.is_empty() => Vec::new(),
                _ => vec![node],
            },
        }
    }

    /// A text, or a number as it was typed.
    pub(super) fn text(&mut self, key: &'static str) -> Result<Option<String>, QubernetesError> {
        let Some(node) = self.get(key) else {
            return Ok(None);
        };
        match node.yaml.text() {
            Some(text) => Ok(Some(text.to_owned())),
            None => Err(invalid(node, &self.path(key), "text")),
        }
    }

    /// A text that is not empty.
    pub(super) fn filled(&mut self, key: &'static str) -> Result<Option<String>, QubernetesError> {
        Ok(self.text(key)?.filter(|text| !text.is_empty()))
    }

    pub(super) fn required(&mut self, key: &'static str) -> Result<String, QubernetesError> {
        self.filled(key)?.ok_or_else(|| self.missing(key))
    }

    pub(super) fn missing(&self, key: &str) -> QubernetesError {
        QubernetesError::Missing {
            line: self.line,
            path: self.path(key),
        }
    }

    pub(super) fn number<T: TryFrom<u64>>(
        &mut self,
        key: &'static str,
        expected: &'static str,
    ) -> Result<Option<T>, QubernetesError> {
        let Some(node) = self.get(key) else {
            return Ok(None);
        };
        let number = node
            .yaml
            .number()
            .and_then(|number| T::try_from(number).ok());
        match number {
            Some(number) => Ok(Some(number)),
            None => Err(invalid(node, &self.path(key), expected)),
        }
    }

    pub(super) fn boolean(&mut self, key: &'static str) -> Result<Option<bool>, QubernetesError> {
        let Some(node) = self.get(key) else {
            return Ok(None);
        };
        match node.yaml.boolean() {
            Some(boolean) => Ok(Some(boolean)),
            None => Err(invalid(node, &self.path(key), "true or false")),
        }
    }

    /// A word out of a few.
    pub(super) fn choice<T: Copy>(
        &mut self,
        key: &'static str,
        choices: &[(&str, T)],
        expected: &'static str,
    ) -> Result<Option<T>, QubernetesError> {
        let Some(node) = self.get(key) else {
            return Ok(None);
        };
        let chosen = choices
            .iter()
            .find(|(word, _)| node.yaml.text() == Some(word));
        match chosen {
            Some((_, choice)) => Ok(Some(*choice)),
            None => Err(invalid(node, &self.path(key), expected)),
        }
    }

    /// Reports a key that is known to have no effect.
    pub(super) fn ignored(&mut self, key: &'static str, reason: &str, into: &mut Vec<IgnoredKey>) {
        self.used.push(key);
        if let Some(entry) = self.entries.iter().find(|entry| entry.key == key) {
            into.push(IgnoredKey {
                path: self.path(key),
                line: entry.mark.line,
                reason: reason.to_owned(),
            });
        }
    }

    /// Reports the keys that were never read.
    pub(super) fn finish(self, into: &mut Vec<IgnoredKey>) {
        for entry in self.entries {
            if !self.used.contains(&entry.key.as_str()) {
                into.push(IgnoredKey {
                    path: self.path(&entry.key),
                    line: entry.mark.line,
                    reason: UNKNOWN_KEY.to_owned(),
                });
            }
        }
    }
}

pub(super) fn invalid(
    node: LocatedNode<'_>,
    path: &str,
    expected: &'static str,
) -> QubernetesError {
    let value = match &node.yaml.kind {
        Kind::Scalar { text, .. } => text.clone(),
        Kind::List(_) => "a list".to_owned(),
        Kind::Map(_) => "a map".to_owned(),
    };
    let path = if path.is_empty() { "the file" } else { path };
    QubernetesError::Invalid {
        line: node.line,
        path: path.to_owned(),
        value,
        expected,
    }
}
