//! The nodes of a chain with their health, connections and ledgers. `dashboard` and `graph` both draw this model.
//!
//! It combines the status from the cluster with the observations that plugins collect from the nodes.

mod layout;
mod observations;
mod transactions;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use chain_cluster::status::{ChainStatus, EndpointStatus, Fault, NodeStatus};
use chain_model::finding::Code;
use chain_model::state::Head;

pub use layout::{Place, SIZE};
pub use observations::{Observations, SeenBlock};
pub use transactions::{RecentTransactions, SeenTransaction};

/// The statuses of a pod that is starting.
const STARTING: [&str; 4] = ["Pending", "ContainerCreating", "PodInitializing", "Running"];

/// One chain.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NetworkGraph {
    /// Name of the chain.
    pub name: String,
    /// Its primary namespace.
    pub namespace: String,
    /// The stack and its release.
    pub stack: String,
    /// The change in progress: `apply by alice@laptop`.
    pub activity: Option<String>,
    /// Problems of the chain as a whole.
    pub faults: Vec<Fault>,
    /// The number of nodes whose health is [`Health::Ready`]. A ready pod does not count if its node does not respond.
    pub ready: usize,
    /// What one ledger is called, where there are several; else "".
    pub ledger_word: String,
    /// The owners of nodes, in the order of the nodes.
    pub groups: Vec<Group>,
    /// The nodes, group by group, and then the pods of add-ons.
    pub nodes: Vec<Node>,
    /// Indexes of nodes that are connected with each other, the lower one first.
    pub links: BTreeSet<(usize, usize)>,
    /// The ledgers, by name.
    pub ledgers: Vec<Ledger>,
}

/// The nodes of one organization, or else of one kind.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Group {
    /// Its name.
    pub name: String,
    /// How many nodes it has.
    pub size: usize,
}

/// The health of a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// The node runs, and responded if it was queried.
    #[default]
    Ready,
    /// Its pod is starting.
    Starting,
    /// Its pod is ready, but the node does not respond or takes no part.
    Silent,
    /// The node should run, but does not.
    Failed,
    /// It was stopped.
    Stopped,
}

/// One node.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Node {
    /// Its id: `node/node0`.
    pub id: String,
    /// Its name.
    pub name: String,
    /// Its name without the group: `peer0` of `peer0.org1`.
    pub label: String,
    /// What the stack calls such a node.
    pub kind: String,
    /// Index of its group.
    pub group: usize,
    /// Its health.
    pub health: Health,
    /// Its status as kubectl prints it: `CrashLoopBackOff`.
    pub status: String,
    /// Why it is unhealthy, in one line.
    pub why: Option<String>,
    /// What to do about it.
    pub hint: Option<String>,
    /// Names of its containers.
    pub containers: Vec<String>,
    /// The total restarts of its containers.
    pub restarts: i64,
    /// When its pod was created, RFC 3339.
    pub created: Option<String>,
    /// The Kubernetes node that it runs on.
    pub host: Option<String>,
    /// The Service ports at which the node is reachable.
    pub endpoints: Vec<EndpointStatus>,
    /// Where it is drawn.
    pub place: Place,
    /// Its ledgers.
    pub ledgers: Vec<NodeLedger>,
    /// The number of its peers, if known.
    pub peers: Option<usize>,
}

/// One ledger, as a node has it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeLedger {
    /// Its name, "" for the only one.
    pub name: String,
    /// Its height.
    pub height: u64,
    /// How many blocks the node was behind when it was observed.
    pub behind: u64,
    /// The node's part in the consensus.
    pub part: String,
    /// Whether it leads.
    pub leads: bool,
}

/// One ledger.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Ledger {
    /// Its name, "" for the only one.
    pub name: String,
    /// Its height.
    pub height: u64,
    /// Name of the node that leads.
    pub leader: Option<String>,
    /// Milliseconds from one block to the next, on average.
    pub block_time_ms: Option<u64>,
    /// The newest blocks, oldest first.
    pub blocks: Vec<SeenBlock>,
}

impl NetworkGraph {
    /// Builds the graph of a chain. Without the stored state, nodes are grouped by kind instead of by owner.
    pub fn new(status: &ChainStatus, head: Option<&Head>, seen: &Observations) -> Self {
        let mut members: Vec<(String, &NodeStatus)> = status
            .nodes
            .iter()
            .map(|node| (owner(node, head), node))
            .collect();
        // Stable: within a group nodes keep the order of `status`.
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
            .map(|reason| Code::CheckFailed.error(reason.clone(), None));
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

    /// Spreads the first `count` nodes over the whole ring, for a drawing that omits the add-ons.
    pub fn fill_ring_with(&mut self, count: usize) {
        let drawn = self.nodes.get(..count).unwrap_or_default();
        let groups = drawn.chunk_by(|left, right| left.group == right.group);
        let sizes: Vec<usize> = groups.map(<[Node]>::len).collect();
        for (node, place) in self.nodes.iter_mut().zip(layout::ring(&sizes)) {
            node.place = place;
        }
    }
}

/// The id of a node's subject.
pub fn id_of(node: &NodeStatus) -> String {
    format!("{}/{}", node.kind, node.name)
}

/// The name of a node's owner, or else its kind.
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

/// Groups in the order in which `status` first names one of their nodes, those with several nodes first.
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
    /// A node without its place.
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
        // The observations of a node that is down are stale.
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
            hint: node.hint.clone(),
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

    /// Whether it leads a ledger.
    pub fn leads(&self) -> bool {
        self.ledgers.iter().any(|ledger| ledger.leads)
    }
}

/// The connections between ready nodes. A report from either end is enough.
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
        // A node that is down no longer leads.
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
