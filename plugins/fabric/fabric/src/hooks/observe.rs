//! The `observe` hook, which reports each node's channel heights, the leaders, and the connections between nodes.
//!
//! The hook reads only metrics, so it needs no private key. The metrics show how many connections a node has, but not to which nodes.
//! If that number equals the number of other nodes in the channel, the node is connected to all of them.
//! If the number is lower, the node's connections are unknown.
//!
//! No metric names the orderer from which a peer pulls blocks, and the peer can switch at any time. A peer that keeps up
//! with a channel is therefore linked to every consenter of that channel.

mod transactions;

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use chain_plugin_sdk::observe::{self, Ledger, Node};
use chain_plugin_sdk::transactions::{Answer, Arguments};
use chain_plugin_sdk::{Diagnostics, Report, Request, Topology};
use fabric_service::fault::at as fault_at;
use fabric_service::{Network, kind, port};
use fabric_transaction::metrics::{Channel, Metrics};
use fabric_transaction::participation::Relation;
use serde_json::json;

use crate::client::metrics::{fetch_metrics, height};
use crate::config::system_channel::ended_system_channel;
use crate::report::report;

/// The name of the hook.
pub const NAME: &str = "observe";

/// A peer that is more than this many blocks behind an orderer is not linked to that orderer.
const MAX_DELIVERY_LAG: u64 = 10;

/// The state of the `observe` hook.
#[derive(Debug)]
pub struct Observe {
    /// The subject ID and metrics port of each orderer and peer to query.
    nodes: Vec<(String, &'static str)>,
    args: Arguments,
    /// The former system channel, whose stale metrics are ignored.
    ended: Option<String>,
}

impl Observe {
    /// Selects the nodes to query.
    pub fn gather(all: Topology, what: &Request) -> Result<Self, Diagnostics> {
        let asked: Arguments =
            serde_json::from_str(&what.args).map_err(fault_at("args", "/ready"))?;
        let network = Network::new(all)?;
        let of_kind = |kind, port| {
            let own = network.of_kind(kind).filter(|node| !node.foreign);
            let own = own.filter(|node| node.workload.is_some() && asked.observe.asks(&node.id));
            own.map(|node| (node.id.clone(), port)).collect::<Vec<_>>()
        };
        let mut nodes = of_kind(kind::ORDERER, port::ORDERER_OPS);
        nodes.extend(of_kind(kind::PEER, port::PEER_OPS));
        Ok(Self {
            nodes,
            args: asked,
            ended: ended_system_channel(&network)?,
        })
    }

    /// Fetches the nodes' metrics and builds the report.
    pub async fn run(self, runner: StepRunner) -> Result<Report, Diagnostics> {
        let (runner, ended) = (&runner, &self.ended);
        let seen = self.nodes.iter().map(|(id, port)| async move {
            let mut metrics = fetch_metrics(runner, id, port).await;
            if let (Ok(metrics), Some(name)) = (&mut metrics, ended) {
                metrics.channels.remove(name);
            }
            (id.as_str(), *port, metrics)
        });
        let seen = join_all(seen.collect::<Vec<_>>()).await;
        let mut nodes = BTreeMap::new();
        for (id, port, metrics) in &seen {
            let node = match metrics {
                Ok(metrics) => Node {
                    ledgers: ledgers(id, metrics),
                    peers: self
                        .args
                        .observe
                        .peers
                        .then(|| peers(id, port, metrics, &seen)),
                    fault: String::new(),
                },
                Err(fault) => Node {
                    fault: fault.clone(),
                    ..Node::default()
                },
            };
            nodes.insert((*id).to_owned(), node);
        }
        let answering = seen
            .iter()
            .filter(|(_, _, metrics)| metrics.is_ok())
            .count();
        let text = format!("{answering} of {} nodes respond", seen.len());
        let mut answer = Answer {
            observe: observe::Answer {
                called: "channel".to_owned(),
                nodes,
            },
            transactions: BTreeMap::new(),
        };
        if self.args.cursors.is_some() {
            let of_peers = seen.iter().filter(|(_, port, _)| *port == port::PEER_OPS);
            let of_peers =
                of_peers.filter_map(|(id, _, metrics)| Some((*id, metrics.as_ref().ok()?)));
            let of_peers: Vec<_> = of_peers.collect();
            answer.transactions = transactions::recent(&self.args, &of_peers, runner.now_ms());
        }
        Ok(report(text, &json!(answer)))
    }
}

/// Returns a node's state in each channel. Only the leader itself reports who the leader is.
fn ledgers(id: &str, metrics: &Metrics) -> BTreeMap<String, Ledger> {
    let channels = metrics.channels.iter();
    let channels = channels.filter_map(|(name, channel)| {
        let part = match channel.relation {
            Some(Relation::Consenter) => "consenter",
            Some(Relation::Follower) => "follower",
            _ => "",
        };
        let ledger = Ledger {
            height: height(channel)?,
            time_ms: None,
            part: part.to_owned(),
            leader: (channel.is_leader == Some(true)).then(|| id.to_owned()),
        };
        Some((name.clone(), ledger))
    });
    channels.collect()
}

/// Returns the IDs of the orderers and peers that a node is connected to in any of its channels.
fn peers(
    id: &str,
    port: &str,
    own: &Metrics,
    all: &[(&str, &str, Result<Metrics, String>)],
) -> Vec<String> {
    let mut found = BTreeSet::new();
    for (name, channel) in &own.channels {
        let others = all.iter().filter(|(other, of, metrics)| {
            let known = metrics.as_ref().ok();
            let there = known.and_then(|reported| reported.channels.get(name));
            *other != id
                && *of == port
                && there.is_some_and(|state| state.relation == channel.relation)
        });
        let others: Vec<&str> = others.map(|(other, _, _)| *other).collect();
        if connections(channel).is_some_and(|count| count >= others.len()) {
            found.extend(others);
        }
        for (other, of, metrics) in all {
            let known = metrics.as_ref().ok();
            let Some(theirs) = known.and_then(|reported| reported.channels.get(name)) else {
                continue;
            };
            let (orderer, member) = if port == port::ORDERER_OPS {
                (channel, theirs)
            } else {
                (theirs, channel)
            };
            if *of != port && delivers(orderer, member) {
                found.insert(*other);
            }
        }
    }
    found.into_iter().map(str::to_owned).collect()
}

/// Whether an orderer may be delivering blocks to a peer. This is true if the orderer is a consenter and the peer is not far behind it.
fn delivers(orderer: &Channel, peer: &Channel) -> bool {
    let heights = height(orderer).zip(height(peer));
    matches!(orderer.relation, None | Some(Relation::Consenter))
        && heights.is_some_and(|(latest, held)| latest.saturating_sub(held) <= MAX_DELIVERY_LAG)
}

/// Returns how many other nodes of the same kind a node can reach in a channel.
fn connections(channel: &Channel) -> Option<usize> {
    let active = channel
        .raft_active_nodes
        .map(|count| count.saturating_sub(1));
    usize::try_from(active.or(channel.peers_known)?).ok()
}

#[cfg(test)]
mod tests {
    use fabric_transaction::metrics;

    use super::*;

    #[test]
    fn who_counts_all_others_is_connected_with_each() {
        let orderer = |leads: u8, active: u8| {
            let text = format!(
                "consensus_etcdraft_is_leader{{channel=\"a\"}} {leads}\nconsensus_etcdraft_active_nodes{{channel=\"a\"}} {active}\n\
                 consensus_etcdraft_committed_block_number{{channel=\"a\"}} 4\nparticipation_consensus_relation{{channel=\"a\"}} 1\n"
            );
            metrics::read(&text)
        };
        let peer = |known: u8| {
            let text = format!(
                "ledger_blockchain_height{{channel=\"a\"}} 5\ngossip_membership_total_peers_known{{channel=\"a\"}} {known}\n"
            );
            metrics::read(&text)
        };
        let all = [
            ("orderer/o0", port::ORDERER_OPS, orderer(1, 2)),
            ("orderer/o1", port::ORDERER_OPS, orderer(0, 1)),
            ("peer/p0", port::PEER_OPS, peer(1)),
            ("peer/p1", port::PEER_OPS, peer(0)),
        ]
        .map(|(id, port, metrics)| (id, port, metrics.map_err(|fault| fault.to_string())));
        let of = |at: usize| {
            let (id, port, metrics) = &all[at];
            peers(id, port, metrics.as_ref().unwrap(), &all)
        };
        assert_eq!(of(0), ["orderer/o1", "peer/p0", "peer/p1"]);
        assert_eq!(of(1), ["peer/p0", "peer/p1"], "it reaches no orderer");
        assert_eq!(of(2), ["orderer/o0", "orderer/o1", "peer/p1"]);
        assert_eq!(of(3), ["orderer/o0", "orderer/o1"], "it knows no peer");
        let ledger = |at: usize| ledgers(all[at].0, all[at].2.as_ref().unwrap())["a"].clone();
        assert_eq!(ledger(0).height, 5);
        assert_eq!(ledger(0).leader.as_deref(), Some("orderer/o0"));
        assert_eq!(
            (ledger(1).part.as_str(), ledger(1).leader),
            ("consenter", None)
        );
        assert_eq!((ledger(2).height, ledger(2).part.as_str()), (5, ""));
    }

    #[test]
    fn followers_and_lagging_peers_have_no_delivery_link() {
        let channel = |relation, blocks| Channel {
            relation,
            height: Some(blocks),
            ..Channel::default()
        };
        let consenter = channel(Some(Relation::Consenter), 50);
        assert!(delivers(&consenter, &channel(None, 40)));
        assert!(!delivers(&consenter, &channel(None, 39)));
        let follower = channel(Some(Relation::Follower), 50);
        assert!(!delivers(&follower, &channel(None, 50)));
    }
}
