//! The whole table of the hook `quorum`.

use chain_plugin_sdk::quorum::{Member, Wait};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::Needs;

/// The result of the hook `quorum`, with the plugin's view of other parties.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Table {
    /// What must run for a transaction to commit.
    #[serde(flatten)]
    pub needs: Needs,
    /// The state of each node.
    #[serde(deserialize_with = "list_or_empty")]
    pub members: Vec<Member>,
    /// The changes that other parties must continue.
    #[serde(deserialize_with = "list_or_empty")]
    pub waits: Vec<Wait>,
}

/// An older plugin may use the same key for its own output.
fn list_or_empty<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    input: D,
) -> Result<Vec<T>, D::Error> {
    Ok(serde_json::from_value(Value::deserialize(input)?).unwrap_or_default())
}
