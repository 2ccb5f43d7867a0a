//! The connections of this party's nodes to other operators, and the newest block that each of these peers has announced.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use quorum_formats::besu_releases::ClientName;
use quorum_formats::enode::NodeId;
use serde_json::{Value, json};

use super::{TOLERATED_LAG, member_id};
use crate::probe::{ChainProbe, NodeState};
use crate::rpc;

/// A connected node of another operator.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Peer {
    /// The peer's block height. The value is exact just after the peer has connected. Later, the real height may be greater.
    pub height: Option<u64>,
    pub is_behind: bool,
    pub has_forked: bool,
}

/// The results of `admin_peers`.
#[derive(Debug, Default)]
pub(super) struct Peers {
    by_id: BTreeMap<String, Peer>,
    /// For each node that listed its peers, the IDs of those peers.
    pub of_node: BTreeMap<String, BTreeSet<String>>,
    /// The versions of the peers that run Besu, by member ID.
    pub clients: BTreeMap<String, ClientName>,
    /// Whether any node listed its peers.
    pub are_listed: bool,
    /// Whether every node listed its peers, and all of these peers are nodes of known parties.
    pub are_all_known: bool,
}

/// The block that a peer has announced.
struct Head<'a> {
    hash: &'a str,
    /// The peer's block height, computed from the block that the peer announced.
    height: Option<u64>,
}

impl Peers {
    /// Asks each node in `states` for its peers. Compares the blocks that the peers have announced with the blocks of the reference node
    /// (`top`).
    pub async fn read(
        runner: &StepRunner,
        probe: &ChainProbe,
        states: &[NodeState],
        top: &NodeState,
    ) -> Self {
        let params = json!([]);
        let answers = join_all(
            states
                .iter()
                .map(|state| probe.call(runner, &state.id, "admin_peers", &params)),
        )
        .await;
        let lists: Vec<(&NodeState, &Vec<Value>)> = states
            .iter()
            .zip(&answers)
            .filter_map(|(state, answer)| Some((state, answer.iter().find_map(Value::as_array)?)))
            .collect();
        let mut peers = Self {
            by_id: BTreeMap::new(),
            clients: BTreeMap::new(),
            of_node: lists
                .iter()
                .map(|(state, _)| (state.id.clone(), BTreeSet::new()))
                .collect(),
            are_listed: !lists.is_empty(),
            are_all_known: lists.len() == states.len(),
        };
        let mut heads: BTreeMap<String, Head<'_>> = BTreeMap::new();
        let entries = lists.into_iter();
        for (node, entry) in
            entries.flat_map(|(state, list)| list.iter().map(|peer| (&state.id, peer)))
        {
            let id = peer_id(probe, entry).unwrap_or_default();
            peers
                .of_node
                .entry(node.clone())
                .or_default()
                .insert(id.clone());
            match probe.nodes.subject(&id) {
                Ok(node) if !node.foreign => continue,
                Ok(_) => {}
                Err(_) => peers.are_all_known = false,
            }
            if let Some(head) = head(entry, top, probe.has_rounds())
                && heads
                    .get(&id)
                    .is_none_or(|other| other.height < head.height)
            {
                heads.insert(id.clone(), head);
            }
            let name = entry.get("name").and_then(Value::as_str);
            let client = name.and_then(ClientName::parse);
            peers.clients.extend(client.map(|name| (id.clone(), name)));
            peers.by_id.insert(id, Peer::default());
        }
        let hashes = heads.values().map(|head| json!([head.hash, false]));
        let blocks = probe
            .client(runner)
            .call_each(&top.id, "eth_getBlockByHash", hashes.collect())
            .await;
        for ((id, head), block) in heads.into_iter().zip(blocks.unwrap_or_default()) {
            let known = block.get("number").and_then(rpc::quantity);
            let height = known.or(head.height);
            let peer = Peer {
                height,
                is_behind: height
                    .is_some_and(|height| top.height.saturating_sub(height) > TOLERATED_LAG),
                // Report a fork only for BFT, because only BFT blocks are final.
                has_forked: probe.has_rounds()
                    && known.is_none()
                    && height.is_some_and(|height| height <= top.height),
            };
            peers.by_id.insert(id, peer);
        }
        peers
    }

    /// Returns the peer with this member ID, if it is connected.
    pub fn get(&self, id: &str) -> Option<Peer> {
        self.by_id.get(id).copied()
    }
}

fn peer_id(probe: &ChainProbe, entry: &Value) -> Option<String> {
    let url = entry.get("enode")?.as_str()?;
    let key = url.strip_prefix("enode://")?.split('@').next()?;
    match probe.node_of(key) {
        Some(node) => Some(node.id.clone()),
        None => Some(member_id(
            probe,
            &key.parse::<NodeId>().ok()?.address().to_string(),
        )),
    }
}

/// Returns a peer's latest block. Besu reports the block number, or 0 while the number is unknown. GoQuorum reports only the total
/// difficulty. Each BFT block adds 1 to the difficulty, so the height can be derived. With any other consensus, a greater difficulty proves
/// only that the peer is ahead.
fn head<'a>(entry: &'a Value, top: &NodeState, is_bft: bool) -> Option<Head<'a>> {
    let mut protocols = entry.get("protocols")?.as_object()?.values();
    let (status, hash) =
        protocols.find_map(|status| Some((status, status.get("head")?.as_str()?)))?;
    let number = |key: &str| {
        status
            .get(key)
            .and_then(|value| value.as_u64().or_else(|| rpc::quantity(value)))
    };
    let from_difficulty = || {
        let (theirs, ours) = (number("difficulty")?, top.total_difficulty?);
        if is_bft {
            top.height.checked_add(theirs)?.checked_sub(ours)
        } else {
            (theirs > ours).then(|| top.height.saturating_add(1))
        }
    };
    let height = number("latestBlock")
        .or_else(from_difficulty)
        .filter(|height| *height > 0);
    Some(Head { hash, height })
}
