//! Defines the complete JSON result that a plugin's `quorum` hook returns.

use chain_plugin_sdk::quorum::{Member, Wait};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::Needs;

/// The result of a plugin's `quorum` hook, including the information about other parties of the chain.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Table {
    /// The nodes that must be running for a transaction to commit.
    #[serde(flatten)]
    pub needs: Needs,
    /// The state of each node.
    #[serde(deserialize_with = "list_or_empty")]
    pub members: Vec<Member>,
    /// The unfinished changes that are waiting for an action by another party.
    #[serde(deserialize_with = "list_or_empty")]
    pub waits: Vec<Wait>,
    /// The actions that other parties cannot take without this party's keys.
    #[serde(deserialize_with = "list_or_empty")]
    pub vetoes: Vec<Veto>,
}

/// A reason why other parties need this party's keys.
#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Veto {
    /// Describes the chain's rule that requires this party's private keys.
    pub reason: String,
    /// Instructions, one step per line. After the user follows them, the other parties no longer need this party's keys.
    #[serde(default)]
    pub hint: String,
}

/// Deserializes a list. Returns an empty list instead of an error if the value has another format, because an older plugin may use the same
/// JSON key for something else.
fn list_or_empty<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    input: D,
) -> Result<Vec<T>, D::Error> {
    Ok(serde_json::from_value(Value::deserialize(input)?).unwrap_or_default())
}
