//! Arguments and result of the hook `clone`, with which a plugin takes part in making an isolated copy of a chain.
//!
//! A stack needs no such hook: its copies then keep all identities, and its nodes must find each other by names without a namespace.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::descriptor::Operation;

/// The name of the hook.
pub const HOOK: &str = "clone";

/// The key of [`Original`] in the `extra` of the subject `chain`.
pub const EXTRA: &str = "original";

/// Declares an operation for the hook.
#[must_use]
pub fn operation(name: &str) -> Operation {
    Operation {
        name: name.to_owned(),
        summary: "prepare a copy of the chain".to_owned(),
        hook: HOOK.to_owned(),
        args: json!({"type": "object"}),
        ..Operation::default()
    }
}

/// The step for which the host calls the hook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    tag = "step",
    rename_all = "camelCase",
    rename_all_fields = "camelCase"
)]
pub enum Arguments {
    /// Nothing exists yet. The plugin sees the original chain, cannot run steps, and may refuse the copy with an error.
    Plan,
    /// One node with a new key runs on the copied data. The plugin stores the state with which the new keys continue the ledger.
    Begin {
        /// The ID of the running node.
        node: String,
        /// The IDs of this party's nodes that vote in the original.
        voters: Vec<String>,
        /// The timeout of each wait.
        timeout_ms: u64,
    },
    /// The copy commits. The plugin completes it, and reports the last copied blocks.
    Finish {
        /// The greatest height that the backup has recorded for each ledger.
        heights: BTreeMap<String, u64>,
        /// The timeout of each wait.
        timeout_ms: u64,
    },
}

/// The result of the hook, returned as the table of its report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Answer {
    /// `plan`: the copy gets none of this plugin's kept items and no other parties, and all its nodes start from the same data.
    pub new_keys: bool,
    /// `plan`: the facts that replace this plugin's `configure` facts about the chain, such as a chain ID.
    pub facts: Map<String, Value>,
    /// `plan`: the kinds of pods that dial the original's addresses. Their `HTTPS_PROXY` leads these addresses to the copy's nodes.
    pub routed_kinds: Vec<String>,
    /// `plan`: the kinds of pods that may download from outside the copy, on ports that the original does not use.
    pub downloading_kinds: Vec<String>,
    /// `finish`: the last copied block of each ledger. If the chain has only one ledger, its name is "".
    pub ledgers: BTreeMap<String, LastBlock>,
}

/// The last block that a copy has from the original.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastBlock {
    /// The ledger's height, as the hook `observe` reports it.
    pub height: u64,
    /// The hash of the block.
    pub hash: String,
}

/// The places of the original chain, which a copy's ledger and certificates still name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Original {
    /// The original's namespace for each namespace of the copy.
    pub namespaces: BTreeMap<String, String>,
    /// The original's external addresses, by subject ID and port name. The subjects of a copy have none.
    pub addresses: BTreeMap<String, BTreeMap<String, String>>,
}

#[cfg(feature = "guest")]
impl Original {
    /// Returns `None` unless the chain is a copy.
    #[must_use]
    pub fn of(topology: &crate::Topology) -> Option<Self> {
        let chain = topology
            .subjects
            .iter()
            .find(|subject| subject.kind == "chain")?;
        Self::deserialize(
            serde_json::from_str::<Value>(&chain.extra)
                .ok()?
                .get(EXTRA)?,
        )
        .ok()
    }
}
