//! The state of each member of a network, as a party's nodes see it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The state of one member of the network. The hook `quorum` can return these in an optional list `members`, next to `quorums`. List
/// every node of another party, whether or not it votes. Also list every voter that is in the hook's `ready` argument. A ready node
/// without an entry counts as alive.
///
/// ```
/// use chain_plugin_sdk::quorum::{Liveness, Member};
///
/// let mut member = Member::new("node/beta-node0", Liveness::Alive);
/// member.heights.insert(String::new(), 252);
/// assert_eq!(
///     serde_json::json!(member),
///     serde_json::json!({"id": "node/beta-node0", "state": "alive", "heights": {"": 252}}),
/// );
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Member {
    /// The subject ID, or any other name for a node that is not a subject. A voter has the same ID as in `voters`.
    pub id: String,
    /// The name of the party that runs the node. If the node is a subject of the chain, the host already knows its party from the imported
    /// bundle file.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub party: String,
    /// Whether the node takes part in the network.
    #[serde(default)]
    pub state: Liveness,
    /// The node's block height, by ledger name. Use the same ledger names and the same way of counting as in the hook `observe`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub heights: BTreeMap<String, u64>,
    /// Why the node does not take part, such as `not connected to node0`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

impl Member {
    /// Creates a member without heights.
    pub fn new(id: impl Into<String>, state: Liveness) -> Self {
        Self {
            id: id.into(),
            party: String::new(),
            state,
            heights: BTreeMap::new(),
            reason: String::new(),
        }
    }

    /// Sets the reason why the node does not take part.
    #[must_use]
    pub fn because(mut self, reason: impl Into<String>) -> Self {
        self.reason = reason.into();
        self
    }
}

/// Whether a node takes part in the network. Only a voter that is alive counts toward a quorum.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Liveness {
    /// The node takes part in the network.
    Alive,
    /// The node is absent from the network.
    Down,
    /// The node cannot be observed.
    #[default]
    Unknown,
    /// The node runs, but lacks blocks that other nodes have.
    CatchingUp,
}

/// A change that cannot continue until another party acts. The hook `quorum` can return these in an optional list `waits`, next to
/// `quorums`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Wait {
    /// Who must act, such as `beta` or `one of beta, gamma`.
    pub party: String,
    /// What the party must do, starting with a verb, such as `approve chaincode kv 2.0 on channel trade`.
    pub action: String,
    /// The command that the party must run, if there is one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub command: String,
}

impl Wait {
    /// Creates a `Wait` entry. The `status` command prints it as `waiting for PARTY to ACTION`.
    pub fn new(
        party: impl Into<String>,
        action: impl Into<String>,
        command: impl Into<String>,
    ) -> Self {
        Self {
            party: party.into(),
            action: action.into(),
            command: command.into(),
        }
    }
}

/// The [`Arguments`](super::Arguments) of the hook `quorum`, with the additional field `details`. The host sets that field to request
/// information about other parties.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ViewArguments {
    /// IDs of the running nodes, as in [`Arguments`](super::Arguments).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<Vec<String>>,
    /// Whether the host also needs details: the block heights, the non-voting members, and the list `waits`. The operation gets its
    /// declared secrets only if this is true. The user must also have permission to read those secrets.
    pub details: bool,
}
