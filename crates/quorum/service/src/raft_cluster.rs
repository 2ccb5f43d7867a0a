//! Parses the result of `raft_cluster`, a node's list of Raft members.

use chain_plugin_sdk::quorum::Needed;
use serde::Deserialize;
use serde_json::Value;

/// A member of the Raft cluster.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Member {
    /// The member's Raft ID.
    #[serde(rename = "raftId")]
    pub number: u16,
    /// The member's public key: 128 hex digits.
    pub node_id: String,
    /// `minter`, `verifier` or `learner`; empty while there is no leader.
    #[serde(default)]
    pub role: String,
    /// Whether the queried node is connected to the member. Old clients omit this field.
    #[serde(rename = "nodeActive", default)]
    pub active: Option<bool>,
}

impl Member {
    /// Whether the member counts toward the quorum.
    pub fn votes(&self) -> bool {
        self.role != "learner"
    }

    /// Whether the queried node is connected to the member. Also `true` if the client omits the field.
    pub fn is_active(&self) -> bool {
        self.active != Some(false)
    }
}

/// Whether the answering node is connected to a majority of the voters among `members`.
pub fn has_quorum<'a>(members: impl IntoIterator<Item = &'a Member>) -> bool {
    let voters: Vec<&Member> = members
        .into_iter()
        .filter(|member| member.votes())
        .collect();
    let active = voters.iter().filter(|member| member.is_active());
    chain_verdict::has_quorum(Needed::Majority, voters.len(), active.count())
}

/// Takes the member lists that several nodes reported, and returns the list from the best-connected node.
pub fn best_view<'a>(views: impl Iterator<Item = &'a [Member]>) -> &'a [Member] {
    let connected = |members: &[Member]| members.iter().filter(|member| member.is_active()).count();
    let best = views.max_by_key(|view| (has_leader(view), connected(view)));
    best.unwrap_or_default()
}

/// Whether the answering node is connected to a leader, or is the leader.
pub fn has_leader(members: &[Member]) -> bool {
    let is_leader = |member: &Member| member.role == "minter" && member.is_active();
    members.iter().any(is_leader)
}

/// Parses the member list. Returns `None` if the result is invalid or empty. A node that is not a member returns an empty list, which
/// reveals nothing about the cluster.
pub fn read(answer: &Value) -> Option<Vec<Member>> {
    let members: Vec<Member> = serde_json::from_value(answer.clone()).ok()?;
    (!members.is_empty()).then_some(members)
}
