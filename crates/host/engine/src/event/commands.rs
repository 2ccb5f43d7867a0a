//! The events of `connect`, `delete` and `take-over`.

use chain_cluster::apply::Outcome;
use chain_model::state::ObjectId;
use chain_plugin_sdk::connect::Endpoint;

/// Something that happened while ports were forwarded.
#[derive(Debug)]
#[allow(missing_docs, reason = "each variant is documented")]
pub enum ConnectEvent<'a> {
    /// The endpoint's preferred local port is in use, so the endpoint is forwarded from `port` instead.
    OtherPort { endpoint: &'a Endpoint, port: u16 },
    /// Connections wait, because no node of this endpoint is ready.
    Waiting(&'a str),
    /// New connections to an endpoint now go to this node.
    Switched { endpoint: &'a str, node: &'a str },
    /// A connection was closed because of an error.
    Failed {
        endpoint: &'a str,
        error: &'a anyhow::Error,
    },
}

/// Something that happened during a deletion.
#[derive(Debug)]
pub enum DeleteEvent<'a> {
    /// An object was deleted or kept.
    Object(&'a ObjectId, Outcome),
    /// An object still exists, for this reason.
    Waiting(&'a ObjectId, &'a str),
}

/// A progress report about a node that moves between another tool's workload and the chain's workload.
#[derive(Debug)]
pub struct TakeOverEvent<'a> {
    /// The chain's name.
    pub chain: &'a str,
    /// The node's name.
    pub node: &'a str,
    /// The workload that stops, as `KIND/NAME`.
    pub from: &'a str,
    /// The workload that starts.
    pub to: &'a str,
    /// How far the move of this node has progressed.
    pub stage: Stage,
}

/// How far the move of a node is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The node had already moved.
    Unchanged,
    /// The node would move without `dry_run`.
    Planned,
    /// The move begins.
    Started,
    /// The node has moved.
    Moved,
    /// The takeover of the node failed. The node may now be down, because its original workload may already have been stopped.
    Stranded,
}
