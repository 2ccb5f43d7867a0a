//! The membership records that operations store. Pods are rendered with the stored Raft IDs, and the hook `quorum` uses the records to
//! size the disruption budget.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Act, Diagnostics, Host, Subject};
use quorum_service::operation::{perform, step};
use quorum_service::{CHAIN, Nodes};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The stored state of a node that was added or repaired after the chain was created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredRaftId {
    /// The node's Raft ID.
    pub number: u16,
}

impl StoredRaftId {
    /// Returns the stored Raft ID of a node. An initial member of the cluster has no stored ID until it is repaired.
    pub fn of(host: &dyn Host, node: &str) -> Option<Self> {
        serde_json::from_str(&host.state(node)?).ok()
    }

    /// Stores the Raft ID of a node.
    pub async fn store(self, runner: &StepRunner, node: &str) -> Result<(), Diagnostics> {
        let says = format!("storing Raft ID {}", self.number);
        let remember = Act::Remember(json!(self).to_string());
        perform(runner, step(node, says, 0, remember)).await
    }
}

/// The stored state of the chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StoredMembership {
    /// The IDs of the nodes that were removed from the chain. If an initial member is removed and added again, it gets a new Raft ID.
    pub left: BTreeSet<String>,
    /// The IDs of the nodes that `raft-remove` has removed from the Raft cluster, but that are still part of the chain.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub without_vote: BTreeSet<String>,
}

impl StoredMembership {
    /// Reads the state of the chain.
    pub fn of(host: &dyn Host) -> Self {
        let state = host.state(CHAIN);
        let state = state.and_then(|text| serde_json::from_str(&text).ok());
        state.unwrap_or_default()
    }

    /// Records whether a node has a vote. Writes nothing if the record is up to date.
    pub async fn store_vote(
        mut self,
        runner: &StepRunner,
        node: &str,
        votes: bool,
    ) -> Result<(), Diagnostics> {
        let changed = if votes {
            self.without_vote.remove(node)
        } else {
            self.without_vote.insert(node.to_owned())
        };
        if changed {
            self.store(runner).await?;
        }
        Ok(())
    }

    /// Stores the state of the chain.
    pub async fn store(&self, runner: &StepRunner) -> Result<(), Diagnostics> {
        let remember = Act::Remember(json!(self).to_string());
        perform(runner, step(CHAIN, "storing the membership", 0, remember)).await
    }
}

/// Whether a node was in the first list of members and has not left the chain since.
pub fn is_founding_member(nodes: &Nodes, host: &dyn Host, node: &Subject) -> bool {
    nodes.is_founder(node) && !StoredMembership::of(host).left.contains(&node.id)
}

/// Returns whether a node has a Raft ID, either as an initial member or because it was added later.
pub fn has_raft_id(nodes: &Nodes, host: &dyn Host, node: &Subject) -> bool {
    is_founding_member(nodes, host, node) || StoredRaftId::of(host, &node.id).is_some()
}
