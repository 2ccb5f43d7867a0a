//! A YAML map that records which of its keys were read.
//!
//! Keys that were never read have no effect. They are reported at the end, with a reason if one is known.

use plugin_yaml::{Entry, Kind, Node};

use crate::qubernetes::QubernetesError;

/// A key that has no effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IgnoredKey {
    /// The path of the key, such as `/nodes/0/quorum/geth`.
    pub path: String,
    /// The one-based line number.
    pub line: usize,
    /// Why the key has no effect.
    pub reason: String,
}

/// The reason that is reported for a YAML key that qubernetes does not know.
const UNKNOWN_KEY: &str = "ignored: not a qubernetes key";

/// A YAML value, and the one-based line number to show in messages about that value.
#[derive(Clone, Copy)]
pub(super) struct LocatedNode<'a> {
    /// The line of the value's key. For a list item or the whole file, the line on which the value starts.
    pub(super) line: usize,
    pub(super) yaml: &'a Node,
}

impl<'a> LocatedNode<'a> {
    /// Wraps a YAML value that is not under a map key, such as a list item.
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

/// A YAML map. A missing map acts as an empty map.
pub(super) struct Section<'a> {
    entries: &'a [Entry],
    path: String,
    line: usize,
    used: Vec<&'static str>,
}

impl<'a> Section<'a> {
    /// Returns the top-level map of the file.
    pub(super) fn root(yaml: &'a Node) -> Result<Self, QubernetesError> {
        Self::of(Some(LocatedNode::item(yaml)), "", 1)
    }

    /// Creates a section from a map, or from a list that contains one map. A missing value gives an empty section.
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
                // A list with one item is equivalent to that item.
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

    /// Returns the full path of a key in this map.
    pub(super) fn path(&self, key: &str) -> String {
        format!("{}/{key}", self.path)
    }

    pub(super) const fn line(&self) -> usize {
        self.line
    }

    /// Marks `key` as read and returns its value, or `None` if it is missing or null.
    pub(super) fn get(&mut self, key: &'static str) -> Option<LocatedNode<'a>> {
        self.used.push(key);
        let found = self.entries.iter().find(|entry| entry.key == key);
        found
            .map(LocatedNode::below_key)
            .filter(|node| !node.yaml.is_null())
    }

    /// Returns whether the map has `key`, even with a null value.
    pub(super) fn has(&self, key: &str) -> bool {
        self.entries.iter().any(|entry| entry.key == key)
    }

    /// Returns the map under `key`.
    pub(super) fn section(&mut self, key: &'static str) -> Result<Self, QubernetesError> {
        let path = self.path(key);
        Section::of(self.get(key), &path, self.line)
    }

    /// Returns the list under `key`. A single value becomes a list with one item, and a missing value becomes an empty list.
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

    /// Returns a string value, or a number exactly as it was written.
    pub(super) fn text(&mut self, key: &'static str) -> Result<Option<String>, QubernetesError> {
        let Some(node) = self.get(key) else {
            return Ok(None);
        };
        match node.yaml.text() {
            Some(text) => Ok(Some(text.to_owned())),
            None => Err(invalid(node, &self.path(key), "text")),
        }
    }

    /// Like `text`, but returns `None` for an empty string.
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

    /// Looks up the value of `key` in `choices`. Fails if it matches none of them.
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
