//! Arguments and result of the hook `observe`, which reports each node's block height and connections. The plugin
//! returns an [`Answer`] as the table of its report.
//!
//! The host calls this hook every few seconds while a user watches the chain. Send only a few small requests, never
//! wait for a block, and return partial results after a few seconds. Use the hook `status` to report whether a node is
//! healthy.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The arguments that the host passes to the operation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Arguments {
    /// The IDs of the running nodes that the operation should query. If the field `peers` is true, the host lists all running nodes. If
    /// `peers` is false, the host lists only a few nodes in each call. The field is `None` if a user runs the operation directly. The
    /// operation then queries all nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<Vec<String>>,
    /// Whether to report each node's connections, which can require larger responses.
    pub peers: bool,
}

impl Arguments {
    /// Whether the operation should query this node.
    #[must_use]
    pub fn asks(&self, node: &str) -> bool {
        let ready = self.ready.as_ref();
        ready.is_none_or(|all| all.iter().any(|id| id == node))
    }
}

/// The result of the operation, returned as the table of its report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Answer {
    /// The word that the stack uses for a ledger, such as `channel`. Set it if a chain has several ledgers.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub called: String,
    /// The queried nodes, by ID.
    pub nodes: BTreeMap<String, Node>,
}

/// The state that one node reports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Node {
    /// The node's ledgers by name. If the chain has only one ledger, its name is "".
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub ledgers: BTreeMap<String, Ledger>,
    /// The nodes that this node is connected to, as subject IDs. A connected node that does not belong to the chain has no subject ID, so
    /// use any other name for it. Absent if the connections are unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peers: Option<Vec<String>>,
    /// The error, if the node could not be queried.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub fault: String,
}

/// One node's copy of a ledger.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Ledger {
    /// The block height.
    pub height: u64,
    /// The timestamp of the block at this height, in milliseconds since the Unix epoch. If absent, the host uses the
    /// time at which it saw the height increase.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_ms: Option<u64>,
    /// The node's consensus role in the stack's terms, such as `validator`, `minter` or `consenter`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub part: String,
    /// The ID of the node that this node considers the leader. Depending on the consensus, the leader is the proposer of the latest block,
    /// or the node that orders all blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_answer_may_be_short() {
        let table = json!({"nodes": {"node/a": {"ledgers": {"": {"height": 7}}}, "node/b": {"fault": "refused"}}});
        let answer: Answer = serde_json::from_value(table.clone()).unwrap();
        assert_eq!(answer.nodes["node/a"].ledgers[""].height, 7);
        assert_eq!(answer.nodes["node/a"].peers, None);
        assert_eq!(json!(answer)["nodes"]["node/b"], table["nodes"]["node/b"]);
    }

    #[test]
    fn without_a_list_all_nodes_are_asked() {
        assert!(Arguments::default().asks("node/a"));
        let some = Arguments {
            ready: Some(vec!["node/a".to_owned()]),
            peers: false,
        };
        assert!(some.asks("node/a") && !some.asks("node/b"));
    }
}
