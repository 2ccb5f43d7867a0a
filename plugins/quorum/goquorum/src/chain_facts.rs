//! GoQuorum-specific facts about a chain, in addition to the facts that every client provides.
//!
//! These facts are set when the chain is created and never change. A chain from an earlier plugin version lacks them, and a missing
//! fact selects the earlier behavior. The pods of a running chain therefore render exactly as before.

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_service::facts::{self, ClientChain};
use quorum_service::{CHAIN, CLIENT};
use serde::{Deserialize, Serialize};

/// The GoQuorum-specific facts about a chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ChainFacts {
    /// The round timeout in milliseconds, if a flag sets it instead of the genesis file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_timeout_ms: Option<u64>,
    /// The gas limit that command-line flags must enforce. Without these flags, the client would move the limit away from this value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gas_limit: Option<u64>,
}

/// The common facts and the GoQuorum-specific facts, serialized as one object.
#[derive(Serialize)]
struct All<'a> {
    #[serde(flatten)]
    common: &'a ClientChain,
    #[serde(flatten)]
    own: &'a ChainFacts,
}

impl ChainFacts {
    /// Reads the chain's facts from the host.
    pub fn of(at: &CallContext<'_>) -> Result<Self, Diagnostics> {
        at.fact(CHAIN, CLIENT)
    }

    /// Serializes these facts together with the common facts as JSON.
    pub fn text(&self, common: &ClientChain) -> String {
        facts::text(&All { common, own: self })
    }
}
