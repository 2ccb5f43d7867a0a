//! Result of the hook `status`, which adds columns to the table of `kubectl chain status --probe`. The host calls the
//! hook once per node, and the plugin returns a [`Row`] as the table of its report.
//!
//! ```
//! use chain_plugin_sdk::status::Row;
//!
//! // The operation declares `columns: ["HEIGHT", "SYNCED"]`.
//! let row = Row::default().with("HEIGHT", 1042_u64).with("SYNCED", "yes");
//! assert_eq!(serde_json::json!(row).to_string(), r#"{"HEIGHT":1042,"SYNCED":"yes"}"#);
//! ```

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The cells of one node, by column header. The host shows `?` in a column that has no cell.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Row(pub BTreeMap<String, Cell>);

impl Row {
    /// Sets the cell of `column`, which must be one of the operation's `columns`.
    #[must_use]
    pub fn with(mut self, column: &str, cell: impl Into<Cell>) -> Self {
        self.0.insert(column.to_owned(), cell.into());
        self
    }
}

/// The value of one cell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "a cell must be a string, a number or a boolean")]
#[non_exhaustive]
pub enum Cell {
    /// One short line of text.
    Text(String),
    /// An integer or floating-point number.
    Number(serde_json::Number),
    /// `true` or `false`.
    Bool(bool),
}

impl From<String> for Cell {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&str> for Cell {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<bool> for Cell {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

macro_rules! cell_from_numbers {
    ($($number:ty),*) => {$(
        impl From<$number> for Cell {
            fn from(number: $number) -> Self {
                Self::Number(number.into())
            }
        }
    )*};
}

cell_from_numbers!(i32, i64, u32, u64, usize);
