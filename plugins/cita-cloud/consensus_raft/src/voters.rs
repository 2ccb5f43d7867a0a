//! The `quorum` hook for v4.0.0. If the system configuration has N validators, the first N nodes vote.
//!
//! The hook gets N from a controller (`RPCService/GetSystemConfig`), because older chains did not record it. If no controller responds,
//! it uses the genesis. This Raft implementation never removes a voter, so a removed node permanently counts as down.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::quorum::{Needed, Quorum};
use chain_plugin_sdk::serde_json;
use chain_plugin_sdk::{Diagnostics, Host, Request, Topology};
use cita_cloud_service::facts::ChainFacts;
use cita_cloud_service::v6::voters::{ask_validators, ready_nodes};
use cita_cloud_service::{CHAIN, ChainInfo, network};

use crate::numbers::nodes_by_number;

/// The name of the hook.
pub const NAME: &str = "raft-voters";

/// Starts the hook.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let info = ChainInfo::new(topology, host);
    let nodes = &info.nodes;
    let ready = ready_nodes(nodes, request)?;
    let born_ms = nodes.chain()?.born_ms;
    let founders = nodes
        .all()
        .filter(|node| node.foreign || node.born_ms == born_ms);
    let (chain, founders) = (host.facts(CHAIN, "controller"), founders.count());
    let genesis = chain.first().and_then(|(_, text)| {
        let facts: ChainFacts = serde_json::from_str(text).ok()?;
        facts.validators
    });
    let founders = genesis.unwrap_or(founders);
    let nodes = nodes_by_number(nodes, host)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let validators = ask_validators(&runner, &ready).await.unwrap_or_default();
        let quorum = quorum(&nodes, validators.len().max(founders));
        Ok(network::quorum_report(&runner, &info, &ready, quorum).await)
    }))
}

/// Reports which nodes vote. `nodes` lists the node IDs in the order of their Raft numbers, and the first `count` entries are the voters.
fn quorum(nodes: &[String], count: usize) -> Quorum {
    let name = |number: usize| {
        let node = nodes.get(number).cloned();
        node.unwrap_or_else(|| format!("validator {number} (node removed)"))
    };
    Quorum {
        called: "validators".to_owned(),
        voters: (0..count).map(name).collect(),
        away: (nodes.len()..count).map(name).collect(),
        needed: Needed::Majority,
        follows: false,
        // Give no hint, because no command removes a vote in this release.
        hint: String::new(),
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::quorum::Answer;
    use chain_plugin_sdk::serde_json::json;
    use chain_plugin_sdk::{Outcome, Response, Subject, TestHost, Turn};
    use cita_cloud_service::fixture;

    use super::*;

    fn subject(id: &str, ordinal: u32, born_ms: u64) -> Subject {
        let (kind, name) = id.split_once('/').unwrap_or((id, id));
        Subject {
            ordinal,
            born_ms,
            ..fixture::subject(id, kind, name)
        }
    }

    /// Encodes a gRPC frame with a `SystemConfig` that has this many validators. The version is 0, so protobuf omits it.
    fn config(validators: usize) -> Vec<u8> {
        let mut message = vec![0x12, 2, 1, 2, 0x1a, 1, 7, 0x20, 6];
        for number in 0..validators {
            message.extend([0x2a, 2, 9, u8::try_from(number).unwrap()]);
        }
        let mut frame = vec![0];
        frame.extend(u32::try_from(message.len()).unwrap().to_be_bytes());
        frame.extend(message);
        frame
    }

    /// Returns the voters and the number of missing voters, for a chain with four founders. `births` holds the creation time of each node.
    fn told(births: &[u64], ready: &[&str], answers: &[Option<usize>]) -> (Vec<String>, usize) {
        let mut subjects = vec![subject("chain", 0, 1)];
        let nodes = births.iter().zip(0..);
        subjects.extend(nodes.map(|(born, at)| subject(&format!("node/node{at}"), at, *born)));
        let topology = fixture::topology("c", "cita-cloud", "v4.0.0", subjects);
        let facts =
            json!({"chainId": "0x1", "blockInterval": 6, "genesisHash": "0x2", "validators": 4});
        let host = TestHost::new().fact(CHAIN, "controller", &facts);
        let what = fixture::request(NAME, CHAIN, "consensus", &json!({"ready": ready}));
        let mut run = start(topology, &what, &host).unwrap();
        let mut turn = run.next(Vec::new());
        for answer in answers {
            let Turn::Steps(steps) = &turn else {
                panic!("{turn:?}")
            };
            assert_eq!(steps.len(), 1);
            let body = answer.map_or_else(|| b"no".to_vec(), config);
            let response = Response {
                code: 200,
                body,
                more: "{}".to_owned(),
            };
            let outcome = Outcome {
                at_ms: 0,
                answer: Ok(response),
            };
            turn = run.next(vec![outcome]);
        }
        let turn = plugin_pods::fixture::time_out(turn, |outcomes| run.next(outcomes));
        let Turn::Done(report) = turn else {
            panic!("{turn:?}")
        };
        let answer: Answer = serde_json::from_str(&report.table).unwrap();
        let quorum = answer.quorums.into_iter().next().unwrap();
        assert_eq!(quorum.needed, Needed::Majority);
        assert_eq!(quorum.hint, "");
        (quorum.voters, quorum.away.len())
    }

    #[test]
    fn founders_vote_and_who_comes_later_follows() {
        let (voters, away) = told(&[1, 1, 1, 1, 9], &[], &[]);
        assert_eq!(
            voters,
            ["node/node0", "node/node1", "node/node2", "node/node3"]
        );
        assert_eq!(away, 0);
        // A removed founder counts as missing.
        let (voters, away) = told(&[1, 1, 1], &[], &[]);
        assert_eq!((voters.len(), away), (4, 1));
    }

    #[test]
    fn the_chain_knows_whom_the_super_admin_added() {
        let ready = ["node/node0", "node/node1"];
        let (voters, _) = told(&[1, 1, 1, 1, 9], &ready, &[None, Some(5)]);
        assert_eq!(voters.len(), 5);
        assert_eq!(
            told(&[1; 4], &ready, &[Some(3)]).0.len(),
            4,
            "no vote is taken away"
        );
        assert_eq!(told(&[1; 4], &ready, &[None, None]).0.len(), 4);
    }
}
