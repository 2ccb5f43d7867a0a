//! Handles anchor peers, and peers that only `configtx.yaml` mentions.

use super::configtx::{Configtx, TxOrg};
use super::crypto::Member;
use super::notes::Notes;
use super::org::{Node, Org};
use super::place::Place;

/// The port that peers listen on.
const PEER_PORT: u64 = 7051;
/// The maximum number of peers to infer from an anchor peer's name.
const MOST_PEERS: u32 = 1000;
/// The default number of peers in an organization.
const PEERS: u32 = 2;
/// The default number of users besides Admin.
pub const USERS: u64 = 1;

/// Removes an orderer from the list of peers, because Fablo lists orderers under `PeerOrgs`.
/// Copies the host names of the removed entry to the orderer.
pub fn take_from_peers(orderer: &mut Node, peers: &mut Vec<Member>) {
    let position = orderer.known.first().and_then(|name| {
        peers
            .iter()
            .position(|peer| peer.common_name == *name || peer.hostname == *name)
    });
    let Some(position) = position else { return };
    let member = peers.remove(position);
    orderer.known.push(member.common_name.clone());
    for name in std::iter::once(member.common_name).chain(member.sans) {
        if !name.is_empty() && !orderer.sans.contains(&name) {
            orderer.sans.push(name);
        }
    }
}

/// Marks the anchor peers.
pub fn anchors(tx: &Configtx<'_>, orgs: &mut [Org<'_>], notes: &mut Notes) {
    for tx in &tx.orgs {
        let Some(org) = orgs.iter_mut().find(|org| org.said == Some(tx.id)) else {
            continue;
        };
        if org.peers.is_none() && tx.has_peers {
            org.peers = peers_up_to_last_anchor(&tx.anchors, &org.namespace, &org.domain);
        }
        for (host, port, place) in &tx.anchors {
            let known = |node: &&mut Node| node.known.iter().any(|name| name == host);
            if let Some(node) = org.peers.iter_mut().flatten().find(known) {
                node.anchor = true;
            } else {
                let firsts = [&org.namespace, &org.domain].map(|of| format!("peer0.{of}"));
                if org.peers.is_some() || !firsts.iter().any(|first| first == host) {
                    let reason = format!(
                        "{host} is ignored: no peer has this name; the first peer is the default anchor peer"
                    );
                    notes.ignore(
                        place,
                        &reason,
                        "to choose an anchor peer, set `anchor: true` on the peer",
                    );
                    continue;
                }
            }
            if port.is_some_and(|port| port != PEER_PORT)
                && let Some(at) = place.get("Port")
            {
                let reason = format!("ignored: peers listen on port {PEER_PORT}");
                notes.ignore(&at, &reason, "");
            }
        }
        let peers = org.peers.iter_mut().flatten();
        let anchors: Vec<usize> = peers
            .enumerate()
            .filter(|(_, node)| node.anchor)
            .map(|(index, _)| index)
            .collect();
        // The first peer is the anchor peer by default.
        if anchors == [0]
            && let Some(first) = org.peers.iter_mut().flatten().next()
        {
            first.anchor = false;
        }
    }
}

/// Infers an organization's peers from the names of its anchor peers.
/// For example, the anchor peer `peer2` implies `peer0`, `peer1` and `peer2`.
/// Returns `None` if the anchor peer with the highest number is `peer0`.
fn peers_up_to_last_anchor(
    anchors: &[(&str, Option<u64>, Place<'_>)],
    namespace: &str,
    domain: &str,
) -> Option<Vec<Node>> {
    let number = |host: &str| {
        let name = host.split('.').next()?;
        let number: u32 = name.strip_prefix("peer")?.parse().ok()?;
        (number < MOST_PEERS).then_some(number)
    };
    let last = anchors.iter().filter_map(|(host, ..)| number(host)).max()?;
    (last > 0).then(|| first_peers(last.saturating_add(1), namespace, domain))
}

/// Returns all peers up to the highest-numbered anchor peer, or else the default number of peers.
pub fn usual_peers(org: &TxOrg<'_>, namespace: &str, domain: &str) -> Vec<Node> {
    peers_up_to_last_anchor(&org.anchors, namespace, domain)
        .unwrap_or_else(|| first_peers(PEERS, namespace, domain))
}

/// Returns `count` peers, starting with `peer0`. Each also keeps its cryptogen host name.
fn first_peers(count: u32, namespace: &str, domain: &str) -> Vec<Node> {
    let node = |n: u32| {
        let name = format!("peer{n}");
        let host = format!("{name}.{namespace}");
        let common_name = format!("{name}.{domain}");
        Node {
            sans: if host == common_name {
                Vec::new()
            } else {
                vec![common_name.clone()]
            },
            known: vec![common_name, host, name.clone()],
            name,
            anchor: false,
        }
    };
    (0..count).map(node).collect()
}
