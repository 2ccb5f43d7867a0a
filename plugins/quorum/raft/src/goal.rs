//! The target membership state of an operation, and the request that achieves it.

use quorum_service::raft_cluster::{Member, has_quorum};
use serde_json::{Value, json};

/// How a member is identified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberName {
    /// A node, by its public key.
    Node(String),
    /// A member, by its Raft ID.
    RaftId(u16),
}

/// The membership state that an operation must reach.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Goal {
    /// The node with this key and URL is a member.
    Member {
        /// The node's public key.
        node_id: String,
        /// The enode URL that the members connect to.
        enode: String,
        /// Whether the member is added without a vote.
        learner: bool,
    },
    /// The node is no longer a member.
    Removed(MemberName),
    /// The node is a voting member.
    Voter(MemberName),
}

/// The next step toward the target membership state ([`Goal`]).
#[derive(Debug, PartialEq, Eq)]
pub enum Progress {
    /// The goal is reached. Holds the member's Raft ID, if it has one.
    Reached(Option<u16>),
    /// A member must receive a JSON-RPC request with this method and these parameters.
    Requires(&'static str, Value),
    /// The goal cannot be reached. Holds the reason.
    Impossible(String),
}

impl MemberName {
    fn of<'a>(&self, members: &'a [Member]) -> Option<&'a Member> {
        members.iter().find(|member| match self {
            Self::Node(node_id) => member.node_id == *node_id,
            Self::RaftId(number) => member.number == *number,
        })
    }
}

impl Goal {
    /// Creates the goal of making a node a member. If the node must be added, it is added as a voter.
    pub fn member(node_id: String, enode: String) -> Self {
        Self::Member {
            node_id,
            enode,
            learner: false,
        }
    }

    /// Returns whether the cluster has a quorum now and would lose it through this removal.
    pub fn loses_quorum(&self, members: &[Member]) -> bool {
        let Self::Removed(target) = self else {
            return false;
        };
        let goes = target.of(members).map(|member| member.number);
        let remaining = members.iter().filter(|member| Some(member.number) != goes);
        has_quorum(members) && !has_quorum(remaining)
    }

    /// Returns the remaining work, given the current members.
    pub fn progress(&self, members: &[Member]) -> Progress {
        match self {
            Self::Member {
                node_id,
                enode,
                learner,
            } => match MemberName::Node(node_id.clone()).of(members) {
                Some(member) => Progress::Reached(Some(member.number)),
                None if *learner => Progress::Requires("raft_addLearner", json!([enode])),
                None => Progress::Requires("raft_addPeer", json!([enode])),
            },
            Self::Removed(target) => match target.of(members) {
                None => Progress::Reached(None),
                Some(_) if members.len() == 1 => {
                    Progress::Impossible("cannot remove the last Raft member".to_owned())
                }
                Some(member) => Progress::Requires("raft_removePeer", json!([member.number])),
            },
            Self::Voter(target) => match target.of(members) {
                None => Progress::Impossible("the node is not a Raft member".to_owned()),
                // Without a leader, all roles are empty. Try the promotion anyway: the client rejects it if it is unnecessary.
                Some(member) if member.role == "learner" || member.role.is_empty() => {
                    Progress::Requires("raft_promoteToPeer", json!([member.number]))
                }
                Some(member) => Progress::Reached(Some(member.number)),
            },
        }
    }
}
