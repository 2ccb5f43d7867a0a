//! What this client remembers of a chain beside the facts that every client gives.
//!
//! They are told when the chain is made and stay as they are. A chain of an earlier version of this plugin has none of them, and
//! each then means what that version did: so the pods of a chain that runs stay the same to the byte.

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_service::facts::{self, ClientChain};
use quorum_service::{CHAIN, CLIENT};
use serde::{Deserialize, Serialize};

/// The facts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ChainFacts {
    /// Milliseconds until a round without a block is given up, where the genesis file does not say it, and the client is told
    /// by a flag.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_timeout_ms: Option<u64>,
    /// Whether a signer whose account is locked is refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signers_unlocked: Option<bool>,
    /// The gas limit that flags must keep, because the client would move it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gas_limit: Option<u64>,
}

/// Both kinds of facts, as one object.
#[derive(Serialize)]
struct All<'a> {
    #[serde(flatten)]
    common: &'a ClientChain,
    #[serde(flatten)]
    own: &'a ChainFacts,
}

impl ChainFacts {
    /// Those of the chain.
    pub fn of(at: &CallContext<'_>) -> Result<Self, Diagnostics> {
        at.fact(CHAIN, CLIENT)
    }

    /// These and the common ones as JSON.
    pub fn text(&self, common: &ClientChain) -> String {
        facts::text(&All { common, own: self })
    }
}
