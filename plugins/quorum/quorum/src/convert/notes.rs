//! Collects the warnings about a converted file: each ignored key, its line, and the reason.

use chain_plugin_sdk::{Diagnostic, Diagnostics, Severity, warning};
use quorum_formats::qubernetes::{IgnoredKey, Qubernetes, QubernetesError};
use quorum_formats::yaml::{Kind, Node};

use super::QUBERNETES;

/// The diagnostics about one converted file.
#[derive(Debug)]
pub struct Notes {
    root: Node,
    all: Vec<(usize, Diagnostic)>,
}

impl Notes {
    /// Creates the notes for a parsed file, starting with a warning for each ignored key.
    pub fn new(text: &str, read: &Qubernetes) -> Result<Self, QubernetesError> {
        Self::of(text, &read.ignored_keys)
    }

    /// Like [`new`](Self::new), but takes the ignored keys directly.
    pub fn of(text: &str, ignored_keys: &[IgnoredKey]) -> Result<Self, QubernetesError> {
        let all = ignored_keys.iter().map(|note| {
            let message = format!("line {}: {}: {}", note.line, note.path, note.reason);
            (note.line, warning(QUBERNETES, &note.path, message))
        });
        Ok(Self {
            root: Node::parse(text)?,
            all: all.collect(),
        })
    }

    /// Returns the line of the key at `path`, if the file has it.
    pub fn line(&self, path: &str) -> Option<usize> {
        let mut node = &self.root;
        let mut mark = node.mark;
        for part in path.split('/').filter(|part| !part.is_empty()) {
            match &node.kind {
                Kind::List(items) => {
                    node = items.get(part.parse::<usize>().ok()?)?;
                    mark = node.mark;
                }
                // Treat a map as a list with one item, so index 0 selects the map itself.
                Kind::Map(_) if part == "0" => {}
                Kind::Map(entries) => {
                    let entry = entries.iter().find(|entry| entry.key == part)?;
                    node = &entry.value;
                    mark = entry.mark;
                }
                Kind::Scalar { .. } => return None,
            }
        }
        (!node.is_null()).then_some(mark.line)
    }

    /// Adds a warning for the first of `paths` that exists in the file. A key can have a different path in each schema.
    pub fn warn_if_present(&mut self, paths: &[&str], reason: &str, hint: Option<&str>) {
        for path in paths {
            if let Some(line) = self.line(path) {
                let note = warning(QUBERNETES, path, format!("line {line}: {path}: {reason}"));
                let hint = hint.map(str::to_owned);
                self.all.push((line, Diagnostic { hint, ..note }));
                return;
            }
        }
    }

    /// Adds a warning about a key, even if the file does not have it.
    pub fn warn(&mut self, path: &str, reason: &str, hint: Option<&str>) {
        let line = self.line(path);
        let place = line
            .map(|line| format!("line {line}: "))
            .unwrap_or_default();
        let note = warning(QUBERNETES, path, format!("{place}{path}: {reason}"));
        let hint = hint.map(str::to_owned);
        self.all
            .push((line.unwrap_or_default(), Diagnostic { hint, ..note }));
    }

    /// Adds an informational note.
    pub fn info(&mut self, message: &str) {
        let note = Diagnostic {
            severity: Severity::Info,
            ..warning(QUBERNETES, "", message)
        };
        self.all.push((usize::MAX, note));
    }

    /// Returns all notes, sorted by line.
    pub fn into_diagnostics(mut self) -> Diagnostics {
        self.all.sort_by_key(|(line, _)| *line);
        self.all.into_iter().map(|(_, note)| note).collect()
    }
}
