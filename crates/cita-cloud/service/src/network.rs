//! Determines which nodes of the whole network are active, for quorum checks, health checks and validator changes.
//!
//! Only the releases before 6.7 support several parties. In those releases, the controller and the network service report only a peer
//! count. So this module gets the node names and block heights from Syncthing, which transfers the blocks between nodes.

mod syncthing;

use chain_plugin_sdk::async_operation::{StepRunner, join, join_all};
use chain_plugin_sdk::quorum::{Liveness, Member, Quorum};
use chain_plugin_sdk::{Report, Subject};
use plugin_pods::members::{NO_RESPONSE, ask_all, behind};
use plugin_pods::operation::report;
use serde_json::json;

use self::syncthing::Syncthing;
use crate::progress::MAX_LAG;
use crate::query::{self, Heights};
use crate::{ChainInfo, STACK_ROLE, forks};

/// The name of the port of Syncthing's REST API.
pub const SYNC_API_PORT: &str = "sync-api";

/// The plugin roles that check which nodes are active. Their operations need access to [`SYNC_API_PORT`] and to the network service.
pub const OBSERVERS: [&str; 3] = [STACK_ROLE, "consensus", "kms"];

/// How many nodes are asked for their connections.
const MAX_ASKED_NODES: usize = 3;

/// Returns the IDs of the isolated nodes. A node is isolated if it has no connections although at least one other node is running.
pub(crate) async fn isolated(
    runner: &StepRunner,
    chain: &ChainInfo,
    heights: &Heights,
) -> Vec<String> {
    if heights.len() < 2 {
        return Vec::new();
    }
    let itself = usize::from(chain.is_current());
    let requests = heights.keys().map(|node| async move {
        (query::peer_count(runner, node).await? <= itself).then(|| node.clone())
    });
    join_all(requests).await.into_iter().flatten().collect()
}

/// Returns the state of each local node in `ids`. `validators` holds the node IDs of the validators.
pub(crate) async fn observe_own(
    runner: &StepRunner,
    chain: &ChainInfo,
    ids: &[String],
    validators: &[String],
) -> Vec<Member> {
    let ask = |id| async move {
        query::heights(runner, std::iter::once(id))
            .await
            .pop_first()
    };
    let mut heights: Heights = ask_all(ids, ask).await.into_iter().collect();
    let (isolated, branches) = join(
        isolated(runner, chain, &heights),
        forks::branches(runner, chain, &heights, &[]),
    )
    .await;
    let votes = |nodes: &[String]| nodes.iter().filter(|id| validators.contains(id)).count();
    let main = branches.iter().rev();
    let main = main.max_by_key(|branch| votes(&branch.nodes));
    let forked = branches.iter().flat_map(|branch| &branch.nodes);
    let forked: Vec<&String> = forked
        .filter(|id| main.is_some_and(|main| !main.nodes.contains(id)))
        .collect();
    heights.retain(|id, _| !forked.contains(&id));
    let newest = query::highest(&heights).map_or(0, |(_, height)| height);
    let lags = |height: u64| newest.saturating_sub(height) > MAX_LAG;
    // Query the lagging nodes again. A node may appear to lag only because it responded before the other nodes. Such a node has caught up
    // by now.
    let suspects = heights.iter().filter(|(_, height)| lags(**height));
    let later = query::heights(runner, suspects.map(|(id, _)| id)).await;
    heights.extend(later);
    let member = |id: &String| {
        let height = heights.get(id).copied();
        let (state, reason) = match height {
            _ if forked.contains(&id) => (Liveness::Down, "forked".to_owned()),
            None => (Liveness::Unknown, NO_RESPONSE.to_owned()),
            _ if isolated.contains(id) && validators != std::slice::from_ref(id) => {
                (Liveness::Down, "no peers".to_owned())
            }
            Some(height) if lags(height) => (Liveness::CatchingUp, behind(height, newest)),
            Some(_) => (Liveness::Alive, String::new()),
        };
        let mut member = Member::new(id, state).because(reason);
        let height = height.map(|height| (String::new(), height));
        member.heights.extend(height);
        member
    };
    ids.iter().map(member).collect()
}

/// Returns the state of every node that belongs to another party. Sends no request if there are no other parties, or if the list of this
/// party's running nodes (`running`) is empty.
pub(crate) async fn observe(
    runner: &StepRunner,
    chain: &ChainInfo,
    running: &[String],
) -> Vec<Member> {
    let others: Vec<&Subject> = chain.nodes.all().filter(|node| node.foreign).collect();
    if others.is_empty() {
        return Vec::new();
    }
    let asked = running.iter().take(MAX_ASKED_NODES);
    // Ask every local node for its peer count. Include the nodes that are not ready, because they can still be connected to other nodes.
    let own = chain.nodes.own().filter(|_| !running.is_empty());
    let (lists, counts) = join(
        join_all(asked.map(|node| {
            Syncthing {
                runner,
                chain,
                node,
            }
            .peers()
        })),
        join_all(own.map(|node| query::peer_count(runner, &node.id))),
    )
    .await;
    let connection = |id: &str| {
        lists
            .iter()
            .flatten()
            .filter_map(|peers| peers.get(id).copied())
            .max()
    };
    let connected = others
        .iter()
        .filter(|node| connection(&node.id).is_some())
        .count();
    let expected = connected + counts.iter().flatten().count().saturating_sub(1);
    let lacks_peers = counts
        .iter()
        .flatten()
        .max()
        .is_some_and(|count| *count < expected);
    let member = |node: &&Subject| {
        let height = connection(&node.id);
        let (state, reason) = match height {
            Some(_) if lacks_peers => (
                Liveness::Unknown,
                "connected to Syncthing, but your network service lacks a peer",
            ),
            Some(_) => (Liveness::Alive, ""),
            None if lists.iter().any(Option::is_some) => {
                (Liveness::Down, "not connected to your nodes")
            }
            None => (Liveness::Unknown, "none of your nodes responds"),
        };
        let mut member = Member::new(node.id.clone(), state);
        member.reason.push_str(reason);
        member
            .heights
            .extend(height.flatten().map(|height| (String::new(), height)));
        member
    };
    others.iter().map(member).collect()
}

/// Returns the report of the hook `quorum`, with the state of all nodes.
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
    members.extend(observe_own(runner, chain, ready, &quorum.voters).await);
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

    /// Returns a simulated chain that two parties share. The local party runs node0. The other party runs three nodes, including the
    /// leader.
    fn shared(stopped: &[usize]) -> Network {
        let mut network = Network::new(4);
        (network.release, network.own, network.leader) = ("v5.0.0", 1, 1);
        stopped.iter().fold(network, |network, index| {
            network.with(*index, Fault::Stopped, 100)
        })
    }

    fn view(mut network: Network) -> Value {
        let start: Start = |topology, request, host| {
            v6::voters::start(topology, request, host, |_| Needed::Majority)
        };
        serde_json::from_str(&network.run(start, "chain", &json!({})).unwrap().table).unwrap()
    }

    #[test]
    fn only_connected_nodes_have_a_height() {
        let table = view(
            shared(&[3])
                .with(0, Fault::Stuck, 40)
                .with(2, Fault::Stuck, 70),
        );
        let heights = [0, 1, 2].map(|index| table["members"][index]["heights"][""].as_u64());
        assert_eq!(heights, [Some(100), Some(70), None]);
    }

    #[test]
    fn a_node_of_another_party_is_alive_only_with_evidence() {
        let isolated = view(shared(&[]).with(0, Fault::Isolated, 100));
        assert_eq!(isolated["members"][0]["state"], "unknown");
        for (stopped, expected) in [
            (&[][..], ["alive"; 3]),
            (&[3], ["alive", "alive", "down"]),
            (&[2, 3], ["alive", "down", "down"]),
            (&[1, 2, 3], ["down"; 3]),
            (&[0], ["unknown"; 3]),
        ] {
            let table = view(shared(stopped));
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
