//! The membership that an operation is to reach, and the request that leads there.

use quorum_service::raft_cluster::{Member, has_quorum};
use serde_json::{Value, json};

/// How a member is identified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberName {
    /// A node, by its public key.
    Node(String),
    /// A member, by its number.
    RaftId(u16),
}

/// What an operation is to reach.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Goal {
    /// The node of this key and URL is a member.
    Member {
        /// Its public key.
        node_id: String,
        /// Where the members reach it.
        enode: String,
        /// Whether it is added without a vote.
        learner: bool,
    },
    /// It is no longer a member.
    Removed(MemberName),
    /// It has a vote.
    Voter(MemberName),
}

/// What is left to do for a [`Goal`].
#[derive(Debug, PartialEq, Eq)]
pub enum Progress {
    /// Nothing; with the Raft ID of the member, if there is one.
    Reached(Option<u16>),
    /// A member must get this JSON-RPC request: method and parameters.
    Requires(&'static str, Value),
    /// It cannot be reached, for this reason.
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
    /// The goal that the node of this key and URL is a member, and has a vote if it is added.
    pub fn member(node_id: String, enode: String) -> Self {
        Self::Member {
            node_id,
            enode,
            learner: false,
        }
    }

    /// Whether the members have a quorum now, and would lose it by the removal.
    pub fn loses_quorum(&self, members: &[Member]) -> bool {
        let Self::Removed(target) = self else {
            return false;
        };
        let goes = target.of(members).map(|it| it.number);
        let remaining = members.iter().filter(|member| Some(member.number) != goes);
        has_quorum(members) && !has_quorum(remaining)
    }

    /// What is left to do, given the present members.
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
                // Without a leader nobody has a role, and who is promoted needlessly is refused.
                Some(member) if member.role == "learner" || member.role.is_empty() => {
                    Progress::Requires("raft_promoteToPeer", json!([member.number]))
                }
                Some(member) => Progress::Reached(Some(member.number)),
            },
        }
    }
}
