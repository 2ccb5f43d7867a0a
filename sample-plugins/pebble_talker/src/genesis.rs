//! The genesis file, which is generated once and shared by all nodes.

use chain_plugin_sdk::serde_json;
use serde::{Deserialize, Serialize};

/// The facts of the consensus plugin about the chain.
#[derive(Debug, Deserialize)]
pub struct ConsensusFacts {
    /// The IDs of the founders, in the order in which they take turns.
    pub order: Vec<String>,
    /// The rule by which the members take turns.
    pub kind: String,
}

/// A circle in the genesis file.
#[derive(Debug, Serialize)]
pub struct Circle {
    /// The name of the circle.
    pub name: String,
    /// Hash of the circle's secret root.
    pub motto: String,
}

/// The genesis file.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Genesis {
    /// Name of the chain.
    pub chain: String,
    /// Creation time in Unix milliseconds. It is a string because some JSON parsers round large numbers.
    pub born_ms: String,
    /// The chain's first message.
    pub greeting: String,
    /// All circles.
    pub circles: Vec<Circle>,
    /// The rule by which the members take turns.
    pub kind: String,
    /// Ids of the founders.
    pub members: Vec<String>,
}

impl Genesis {
    /// Serializes the file as indented JSON.
    pub fn text(&self) -> serde_json::Result<String> {
        Ok(serde_json::to_string_pretty(self)? + "\n")
    }
}
