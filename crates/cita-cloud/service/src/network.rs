//! One view of the whole network: which nodes of other parties are alive. Quorum checks, health checks and changes of the
//! validators use it.
//!
//! Only the releases before 6.7 support several parties, and their controllers have no peer status. Their network service reports
//! just a peer count, so the view compares that count with the known nodes, and uses the newest proposers to tell them apart. The
//! heights of other parties are unknown.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use chain_plugin_sdk::quorum::{Liveness, Member, Quorum};
use chain_plugin_sdk::{Report, Subject};
use plugin_pods::operation::report;
use serde_json::json;

use crate::{ChainInfo, query};

/// Returns every node of another party. Sends no request if there is none, or if no own node is `running`.
pub(crate) async fn observe(
    runner: &StepRunner,
    chain: &ChainInfo,
    running: &[String],
) -> Vec<Member> {
    let others: Vec<&Subject> = chain.nodes.all().filter(|node| node.foreign).collect();
    // A node that is not ready can still be a peer, so all own nodes are counted.
    let asked = chain
        .nodes
        .own()
        .filter(|_| !others.is_empty() && !running.is_empty());
    let counts = join_all(asked.map(|node| query::peer_count(runner, &node.id))).await;
    let own_peers = counts
        .iter()
        .flatten()
        .count()
        .saturating_sub(usize::from(!chain.is_current()));
    let connected = counts
        .into_iter()
        .flatten()
        .max()
        .map(|count| count.saturating_sub(own_peers));
    let mut proposers = BTreeSet::new();
    if connected.is_some_and(|count| (1..others.len()).contains(&count)) {
        proposers = recent_proposers(runner, chain, running)
            .await
            .unwrap_or_default();
    }
    let member = |node: &&Subject| {
        let (state, reason) = match connected {
            None => (Liveness::Unknown, "none of your nodes responds".to_owned()),
            Some(count)
                if count >= others.len()
                    || (proposers.len() <= count && proposers.contains(&node.id)) =>
            {
                (Liveness::Alive, String::new())
            }
            Some(count) if count == proposers.len() => {
                (Liveness::Down, "not connected to your nodes".to_owned())
            }
            Some(count) => (
                Liveness::Unknown,
                format!(
                    "only {count} of the other parties' {} nodes are connected, and this release does not report which",
                    others.len()
                ),
            ),
        };
        let mut member = Member::new(node.id.clone(), state);
        member.reason = reason;
        member
    };
    others.iter().map(member).collect()
}

/// Returns the nodes of other parties that proposed a block during the last turn of all validators.
async fn recent_proposers(
    runner: &StepRunner,
    chain: &ChainInfo,
    running: &[String],
) -> Option<BTreeSet<String>> {
    let heights = query::heights(runner, running.iter()).await;
    let (node, newest) = query::highest(&heights)?;
    let config = query::system_config(runner, node).await.ok()?;
    let blocks = if chain.is_raft {
        1
    } else {
        config.validators.len()
    };
    let headers = join_all(
        (1..=newest)
            .rev()
            .take(blocks)
            .map(|height| query::header(runner, node, height)),
    )
    .await;
    let age_ms = runner.now_ms().saturating_sub(headers.first()?.time_ms?);
    let proposers = headers
        .iter()
        .filter_map(|header| chain.node_at(&header.proposer))
        .filter(|node| node.foreign);
    (age_ms <= chain.block_timeout_ms(config.block_interval))
        .then(|| proposers.map(|node| node.id.clone()).collect())
}

/// Returns the report of the hook `quorum`, with the nodes of other parties.
pub async fn quorum_report(
    runner: &StepRunner,
    chain: &ChainInfo,
    ready: &[String],
    quorum: Quorum,
) -> Report {
    let count = quorum.voters.len();
    let text = format!(
        "{} of {count} validators must run: {}",
        quorum.needed.of(count),
        quorum.voters.join(", ")
    );
    let mut members = observe(runner, chain, ready).await;
    let strangers = quorum
        .voters
        .iter()
        .filter(|id| chain.nodes.subject(id).is_err() && !quorum.away.contains(id));
    members.extend(strangers.filter(|_| chain.has_other_parties()).map(|id| {
        let mut member = Member::new(id.clone(), Liveness::Unknown);
        member.reason = "in no bundle that you have joined".to_owned();
        member
    }));
    let table = if members.is_empty() {
        json!({"quorums": [quorum]})
    } else {
        json!({"quorums": [quorum], "members": members})
    };
    report(text, &table, Vec::new())
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::quorum::Needed;
    use serde_json::Value;

    use super::*;
    use crate::simulator::{Fault, Network, Start};
    use crate::{health, v6};

    /// Returns a network in which this party has node0, and another party has three nodes and the leader.
    fn shared(stopped: &[usize]) -> Network {
        let mut network = Network::new(4);
        (network.release, network.own, network.leader) = ("v5.0.0", 1, 1);
        stopped.iter().fold(network, |network, index| {
            network.with(*index, Fault::Stopped, 100)
        })
    }

    #[test]
    fn a_node_of_another_party_is_alive_only_with_evidence() {
        let start: Start = |topology, request, host| {
            v6::voters::start(topology, request, host, |_| Needed::Majority)
        };
        for (stopped, expected) in [
            (&[][..], ["alive"; 3]),
            (&[3], ["alive", "unknown", "unknown"]),
            (&[2, 3], ["alive", "down", "down"]),
            (&[1, 2, 3], ["down"; 3]),
            (&[0], ["unknown"; 3]),
        ] {
            let report = shared(stopped).run(start, "chain", &json!({})).unwrap();
            let table: Value = serde_json::from_str(&report.table).unwrap();
            assert_eq!(
                [0, 1, 2].map(|index| table["members"][index]["state"].as_str().unwrap()),
                expected,
                "{stopped:?}"
            );
        }
    }

    #[test]
    fn a_halt_names_the_absent_validators_of_other_parties() {
        let notes = shared(&[2, 3])
            .run(health::start, "chain", &json!({}))
            .unwrap()
            .notes;
        assert!(
            notes[0].message.ends_with("not running: node2, node3"),
            "{notes:?}"
        );
        assert!(
            notes[0]
                .hint
                .as_ref()
                .unwrap()
                .starts_with("ask the other parties"),
            "{notes:?}"
        );
    }
}
