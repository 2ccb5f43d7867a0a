//! Constructors for the report of an operation.

use serde::Serialize;

use crate::Report;

impl Report {
    /// Creates a report that only shows `text` to the user.
    pub fn from_text(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            table: String::new(),
            files: Vec::new(),
            notes: Vec::new(),
        }
    }

    /// Creates a report that has no text, only a machine-readable result (`table`). Plugin hooks return their results this way.
    pub fn from_table(table: &impl Serialize) -> Self {
        Self {
            table: serde_json::to_string(table).unwrap_or_default(),
            ..Self::from_text("")
        }
    }
}
