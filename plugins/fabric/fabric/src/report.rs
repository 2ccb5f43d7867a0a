//! Builds the report of an operation.

use chain_plugin_sdk::Report;
use serde_json::Value;

/// Builds a report without files or notes. `text` is for people, and `table` is JSON for programs.
pub fn report(text: impl Into<String>, table: &Value) -> Report {
    Report {
        text: text.into(),
        table: table.to_string(),
        files: Vec::new(),
        notes: Vec::new(),
    }
}
