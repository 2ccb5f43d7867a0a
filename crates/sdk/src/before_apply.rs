//! Arguments and result of the hook `before-apply`, which keeps the ledger consistent with the spec.
//!
//! The host calls the hook before its first write, if subjects of the kinds in `covers` are added, removed or changed. The
//! topology and the secrets are those of the stored chain, so the hook can still use a subject that is being removed.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The arguments that the host passes to the hook.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[allow(
    clippy::struct_excessive_bools,
    reason = "the fields are independent JSON keys"
)]
pub struct Arguments {
    /// If true, change nothing: describe the changes in the report's text, or fail to refuse them.
    pub plan: bool,
    /// The new `extra` of each added or changed subject, by ID.
    pub changed: BTreeMap<String, Value>,
    /// The IDs of the removed subjects.
    pub removed: BTreeSet<String>,
    /// Whether the last change failed or is unfinished. This change may be the fix, so it must not depend on working nodes.
    pub recovering: bool,
    /// Whether a new release of `kubectl chain` changes the chain's objects. The hook then runs even if no subject changes.
    pub upgrading: bool,
    /// Whether the user accepts that the change may halt the chain.
    pub allow_quorum_loss: bool,
}

/// The result of the hook, as the report's `table`.
///
/// ```
/// use chain_plugin_sdk::before_apply::Answer;
///
/// let answer = Answer { after_ready: vec!["channel/trade".to_owned()] };
/// assert_eq!(serde_json::json!(answer).to_string(), r#"{"afterReady":["channel/trade"]}"#);
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Answer {
    /// The IDs of existing subjects for which the host must call the hook `after-ready` again.
    pub after_ready: Vec<String>,
}
