//! Result of the hook `backup`, which says how to get a consistent backup of a running network. The hook takes no steps, and
//! returns an [`Answer`] as the table of its report. The report's warnings say what a backup without `--consistent` can lose.

use serde::{Deserialize, Serialize};

/// The table of the report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Answer {
    /// Kinds of nodes in the order in which they are copied: a kind that receives blocks comes before the kind that it receives
    /// them from. Kinds that are not listed are copied first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub order: Vec<String>,
    /// Why copies made at different times cannot be restored together. If set, `backup` requires a stopped chain.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub requires_stop: String,
}
