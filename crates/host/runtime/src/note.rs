//! Messages about a plugin's settings or results.

use chain_diagnostic::{AsHints, Diagnose, Diagnostic, Text};

use crate::contract::{self, Severity};

/// A message from a plugin, or from the host about a plugin.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Note {
    /// Whether the note is an error.
    pub severity: Severity,
    /// A stable identifier, such as `unused`.
    pub code: String,
    /// A JSON pointer to the setting, or an empty string.
    pub path: String,
    /// What happened.
    pub message: Text,
    /// What the user can do.
    pub hints: Vec<Text>,
}

impl Note {
    /// Creates a note without a path.
    pub fn new(severity: Severity, code: &str, diagnostic: impl Into<Diagnostic>) -> Self {
        let Diagnostic { message, hints, .. } = diagnostic.into();
        Self {
            severity,
            code: code.to_owned(),
            path: String::new(),
            message,
            hints,
        }
    }

    /// Creates a warning.
    pub fn warning(code: &str, diagnostic: impl Into<Diagnostic>) -> Self {
        Self::new(Severity::Warning, code, diagnostic)
    }

    /// Adds hints below the existing ones.
    pub fn hint(self, hints: impl AsHints) -> Self {
        Self {
            hints: self.diagnose().hint(hints).hints,
            ..self
        }
    }
}

impl Diagnose for Note {
    fn diagnose(&self) -> Diagnostic {
        Diagnostic::from(&self.message).hint(&self.hints)
    }
}

impl From<contract::Diagnostic> for Note {
    fn from(note: contract::Diagnostic) -> Self {
        Self {
            path: note.path,
            ..Self::new(note.severity, &note.code, note.message).hint(note.hint)
        }
    }
}

impl From<Note> for contract::Diagnostic {
    fn from(note: Note) -> Self {
        let hints: Vec<String> = note.hints.iter().map(Text::to_string).collect();
        Self {
            severity: note.severity,
            code: note.code,
            path: note.path,
            message: note.message.to_string(),
            hint: (!hints.is_empty()).then(|| hints.join("; ")),
        }
    }
}
