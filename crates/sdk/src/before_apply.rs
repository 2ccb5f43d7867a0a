//! Arguments and result of the hook `before-apply`, which keeps the ledger consistent with the spec.
//!
//! The host calls the hook if a change adds, removes or modifies a subject whose kind is in the operation's `covers`. The call comes
//! before the host writes anything. The hook gets the topology and the secrets from before the change, so it can still use a subject that
//! is being removed.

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
    /// If true, the hook must change nothing. It only describes the planned changes in the report's text. To refuse the changes, the hook
    /// fails.
    pub plan: bool,
    /// The subjects that the change adds or modifies. Maps each subject's ID to the new value of its `extra` field, which holds
    /// stack-specific settings.
    pub changed: BTreeMap<String, Value>,
    /// The IDs of the removed subjects.
    pub removed: BTreeSet<String>,
    /// Whether the previous change failed or is unfinished. The current change may be the fix, so the hook must not rely on working
    /// nodes.
    pub recovering: bool,
    /// Whether the chain's objects change because `kubectl chain` itself was upgraded. In that case, the hook runs even if no subject
    /// changes.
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
