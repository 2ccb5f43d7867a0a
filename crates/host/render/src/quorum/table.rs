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
    /// The actions that other parties cannot take without this party's keys.
    #[serde(deserialize_with = "list_or_empty")]
    pub vetoes: Vec<Veto>,
}

/// A reason why other parties need this party's keys.
#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Veto {
    /// The rule that needs the keys.
    pub reason: String,
    /// The steps after which other parties no longer need the keys, one per line.
    #[serde(default)]
    pub hint: String,
}

/// Reads a list, or returns an empty list for any other value, because an older plugin may use the same key for its own output.
fn list_or_empty<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    input: D,
) -> Result<Vec<T>, D::Error> {
    Ok(serde_json::from_value(Value::deserialize(input)?).unwrap_or_default())
}
