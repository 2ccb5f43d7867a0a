//! The nodes of a chain with their health, connections and ledgers. `dashboard` and `graph` both draw this model.
//!
//! It combines the status from the cluster with the observations that plugins collect from the nodes.

mod layout;
mod observations;
pub mod observed_chain;
mod transactions;

use chain_engine::status::id_of;
use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::Text;
use serde::Serialize;

use chain_cluster::status::{ChainStatus, EndpointStatus, Fault, NodeStatus};
use chain_model::finding::Code;
use chain_model::state::Head;

pub use layout::{Place, SIZE};
pub use observations::{Observations, SeenBlock};
pub use transactions::{RecentTransactions, SeenTransaction};

/// The statuses of a pod that is starting.
const STARTING: [&str; 4] = ["Pending", "ContainerCreating", "PodInitializing", "Running"];

/// A chain's nodes, connections and ledgers, prepared for drawing.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NetworkGraph {
    /// The chain's name.
    pub name: String,
    /// The chain's primary namespace.
    pub namespace: String,
    /// The stack and its release.
    pub stack: String,
    /// The change that is in progress, if any. An example is `apply by alice@laptop`.
    pub activity: Option<String>,
    /// Problems of the chain as a whole.
    pub faults: Vec<Fault>,
    /// The number of nodes whose health is [`Health::Ready`]. A ready pod does not count if its node does not respond.
    pub ready: usize,
    /// The word that the stack uses for a ledger, such as "channel". Empty if the chain has only one ledger.
    pub ledger_word: String,
    /// The groups of nodes, such as organizations. The groups are in the same order as their nodes in `nodes`.
    pub groups: Vec<Group>,
    /// The nodes, group by group, and then the pods of add-ons.
    pub nodes: Vec<Node>,
    /// The connections between nodes. Each connection is a pair of indexes into `nodes`, with the lower index first.
    pub links: BTreeSet<(usize, usize)>,
    /// The ledgers, sorted by name.
    pub ledgers: Vec<Ledger>,
}

/// A group of nodes that belong to one organization. Nodes without an organization are grouped by kind.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Group {
    /// The group's name.
    pub name: String,
    /// The number of nodes in the group.
    pub size: usize,
}

/// The health of a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// The node runs, and responded if it was queried.
    #[default]
    Ready,
    /// The node's pod is starting.
    Starting,
    /// The pod is ready, but the node does not respond or does not participate in the network.
    Silent,
    /// The node should run, but does not.
    Failed,
    /// The node was deliberately stopped.
    Stopped,
}

/// A node in the graph.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Node {
    /// The subject ID, such as `node/node0`.
    pub id: String,
    /// The node's name.
    pub name: String,
    /// The node's name without the group suffix. For example, the label of `peer0.org1` is `peer0`.
    pub label: String,
    /// The node's kind, as declared by the stack.
    pub kind: String,
    /// The index of the node's group.
    pub group: usize,
    /// The node's health.
    pub health: Health,
    /// The pod status as kubectl prints it, such as `CrashLoopBackOff`.
    pub status: String,
    /// A one-line reason why the node is unhealthy.
    pub why: Option<String>,
    /// A suggested fix for an unhealthy node.
    #[serde(rename = "hint", serialize_with = "chain_diagnostic::serialize_hints")]
    pub hints: Vec<Text>,
    /// The names of the pod's containers.
    pub containers: Vec<String>,
    /// The total number of container restarts.
    pub restarts: i64,
    /// The pod's creation time in RFC 3339 format.
    pub created: Option<String>,
    /// The Kubernetes node that runs the pod.
    pub host: Option<String>,
    /// The Service ports at which the node is reachable.
    pub endpoints: Vec<EndpointStatus>,
    /// The node's position in the drawing.
    pub place: Place,
    /// The node's view of each of its ledgers.
    pub ledgers: Vec<NodeLedger>,
    /// The number of other nodes that this node is connected to, if known.
    pub peers: Option<usize>,
}

/// One node's view of a ledger.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeLedger {
    /// The ledger's name, or "" if the chain has only one ledger.
    pub name: String,
    /// The ledger's height on this node.
    pub height: u64,
    /// How many blocks the node was behind when it was observed.
    pub behind: u64,
    /// The node's role in the consensus.
    pub part: String,
    /// Whether the node is the ledger's leader.
    pub leads: bool,
}

/// The chain-wide state of a ledger.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Ledger {
    /// The ledger's name, or "" if the chain has only one ledger.
    pub name: String,
    /// The greatest height that any node has reported.
    pub height: u64,
    /// The name of the leader node.
    pub leader: Option<String>,
    /// The average time between blocks in milliseconds.
    pub block_time_ms: Option<u64>,
    /// The most recent blocks, oldest first.
    pub blocks: Vec<SeenBlock>,
}

impl NetworkGraph {
    /// Builds the graph of a chain. `head` is the chain's stored state, which records the organization of each node. If `head` is `None`,
    /// nodes are grouped by kind.
    pub fn new(status: &ChainStatus, head: Option<&Head>, seen: &Observations) -> Self {
        let mut members: Vec<(String, &NodeStatus)> = status
            .nodes
            .iter()
            .map(|node| (owner(node, head), node))
            .collect();
        // The sort is stable, so the nodes within a group keep their order from `status`.
        let order = group_order(&members);
        members.sort_by_key(|(group, node)| (node.is_addon, order.get(group).copied()));
        let mut groups: Vec<Group> = Vec::new();
        for (name, _) in &members {
            match groups.last_mut().filter(|last| last.name == *name) {
                Some(group) => group.size += 1,
                None => groups.push(Group {
                    name: name.clone(),
                    size: 1,
                }),
            }
        }
        let sizes: Vec<usize> = groups.iter().map(|group| group.size).collect();
        let places = layout::ring(&sizes);
        let nodes: Vec<Node> = members
            .iter()
            .zip(places)
            .map(|((group, node), place)| Node {
                group: groups
                    .iter()
                    .position(|other| other.name == *group)
                    .unwrap_or_default(),
                label: own_part(&node.name, group).to_owned(),
                place,
                ..Node::new(node, seen)
            })
            .collect();
        let words = [&status.stack, &status.release].into_iter().flatten();
        let stack: Vec<&str> = words.map(String::as_str).collect();
        let unreached = status
            .unreached
            .iter()
            .map(|reason| Code::CheckFailed.error(reason.clone()));
        Self {
            name: status.name.clone(),
            namespace: status.namespace.clone(),
            stack: stack.join(" "),
            activity: status.activity.clone(),
            faults: unreached.chain(status.faults.iter().cloned()).collect(),
            ready: nodes
                .iter()
                .filter(|node| node.health == Health::Ready)
                .count(),
            ledger_word: seen.called.clone(),
            links: links(&nodes, seen),
            ledgers: ledgers(&nodes, seen),
            groups,
            nodes,
        }
    }

    /// Recomputes the positions of the first `count` nodes, so that these nodes fill the whole ring. Use this for a drawing that omits the
    /// add-ons, which are last in the list.
    pub fn fill_ring_with(&mut self, count: usize) {
        let drawn = self.nodes.get(..count).unwrap_or_default();
        let groups = drawn.chunk_by(|left, right| left.group == right.group);
        let sizes: Vec<usize> = groups.map(<[Node]>::len).collect();
        for (node, place) in self.nodes.iter_mut().zip(layout::ring(&sizes)) {
            node.place = place;
        }
    }
}

/// Returns the name of the group in which a node is drawn. This is the node's parent, such as its organization. If the node has no such
/// parent, returns the node's kind.
fn owner(node: &NodeStatus, head: Option<&Head>) -> String {
    if node.is_addon {
        return "add-ons".to_owned();
    }
    let id = id_of(node);
    let subject = head.and_then(|head| head.subjects.get(&id));
    let parent = subject.and_then(|subject| subject.parent.as_deref());
    let parent = parent.and_then(|parent| parent.split_once('/'));
    parent.map_or_else(|| node.kind.clone(), |(_, name)| name.to_owned())
}

/// Removes the group suffix from a name.
fn own_part<'n>(name: &'n str, group: &str) -> &'n str {
    let own = name
        .strip_suffix(group)
        .and_then(|rest| rest.strip_suffix('.'));
    own.unwrap_or(name)
}

/// Returns a sort key for each group. Groups with several nodes sort before groups with one node. Apart from that, the groups keep the
/// order in which they first appear in `members`.
fn group_order(members: &[(String, &NodeStatus)]) -> BTreeMap<String, (bool, usize)> {
    let mut sizes: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for (index, (group, _)) in members.iter().enumerate() {
        sizes.entry(group).or_insert((index, 0)).1 += 1;
    }
    let sizes = sizes.into_iter();
    sizes
        .map(|(group, (first, size))| (group.to_owned(), (size == 1, first)))
        .collect()
}

impl Node {
    /// Builds a node without a position.
    fn new(node: &NodeStatus, seen: &Observations) -> Self {
        let id = id_of(node);
        let observed = seen.nodes.get(&id);
        let fault = observed.map(|node| node.fault.as_str()).unwrap_or_default();
        let health = if node.is_stopped {
            Health::Stopped
        } else if node.is_ready {
            if fault.is_empty() {
                Health::Ready
            } else {
                Health::Silent
            }
        } else if STARTING.contains(&node.status.as_str()) {
            Health::Starting
        } else {
            Health::Failed
        };
        let silent = (health == Health::Silent).then(|| fault.to_owned());
        // Ignore the node's last report unless the node is healthy. The report of a node that is down is outdated.
        let observed = observed.filter(|_| health == Health::Ready);
        let ledgers = observed.into_iter().flat_map(|node| &node.ledgers);
        let ledgers = ledgers.map(|(name, (ledger, behind))| {
            let leader = seen
                .ledgers
                .get(name)
                .and_then(|ledger| ledger.leader.as_ref());
            NodeLedger {
                name: name.clone(),
                height: ledger.height,
                behind: *behind,
                part: ledger.part.clone(),
                leads: leader == Some(&id),
            }
        });
        Self {
            ledgers: ledgers.collect(),
            peers: observed.and_then(|node| Some(node.peers.as_ref()?.len())),
            name: node.name.clone(),
            kind: node.kind.clone(),
            health,
            status: node.status.clone(),
            why: silent.or_else(|| node.why.clone()),
            hints: node.hints.clone(),
            containers: node
                .containers
                .iter()
                .map(|container| container.name.clone())
                .collect(),
            restarts: node.restarts,
            created: node.created.clone(),
            host: node.host.clone(),
            endpoints: node.endpoints.clone(),
            id,
            ..Self::default()
        }
    }

    /// Returns whether the node is the leader of any ledger.
    pub fn leads(&self) -> bool {
        self.ledgers.iter().any(|ledger| ledger.leads)
    }
}

/// Returns the connections between ready nodes. Two nodes count as connected if at least one of them reports the connection.
fn links(nodes: &[Node], seen: &Observations) -> BTreeSet<(usize, usize)> {
    let up: BTreeMap<&str, usize> = nodes
        .iter()
        .enumerate()
        .filter(|(_, node)| node.health == Health::Ready)
        .map(|(index, node)| (node.id.as_str(), index))
        .collect();
    let mut links = BTreeSet::new();
    for (id, own) in &up {
        let peers = seen.nodes.get(*id).and_then(|node| node.peers.as_ref());
        for peer in peers.into_iter().flatten() {
            if let Some(other) = up.get(peer.as_str()).filter(|index| *index != own) {
                links.insert((*own.min(other), *own.max(other)));
            }
        }
    }
    links
}

fn ledgers(nodes: &[Node], seen: &Observations) -> Vec<Ledger> {
    let name_of = |id: &String| {
        let node = nodes.iter().find(|node| node.id == *id);
        // Do not show the reported leader if that node is down now.
        let node = node.filter(|node| node.health == Health::Ready);
        node.map(|node| node.name.clone())
    };
    let ledgers = seen.ledgers.iter();
    let ledgers = ledgers.map(|(name, ledger)| Ledger {
        name: name.clone(),
        height: ledger.height,
        leader: ledger.leader.as_ref().and_then(name_of),
        block_time_ms: ledger.block_time_ms(),
        blocks: ledger.blocks.iter().copied().collect(),
    });
    ledgers.collect()
}

#[cfg(test)]
mod tests;
