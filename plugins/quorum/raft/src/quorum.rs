//! The `quorum` hook, which asks a Raft member for the voting members and reports them. If no member responds, the hook uses the stored
//! list.
//!
//! A node becomes a member before it starts (`join`), and stops being a member before it is removed (`leave`). A removed node therefore
//! never counts as down. New nodes count as down until they start, which matters if many are added at once.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::quorum::Group;
use chain_plugin_sdk::{Diagnostics, Host, Operate, Outcome, Request, Topology, Turn};
use quorum_service::probe::ChainProbe;
use quorum_service::validators;

use crate::membership_change::MembershipChange;
use crate::records::{StoredMembership, has_raft_id};
use crate::{leader_last, rejoin};

/// The name of the hook.
pub const NAME: &str = "raft-members";

/// A running operation.
#[derive(Debug)]
pub struct RunningOperation(AsyncOperation);

impl Operate for RunningOperation {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        Ok(Self(match request.operation.as_str() {
            NAME => members(topology, &request, host)?,
            leader_last::NAME => leader_last::start(&topology, request),
            crate::rotation::NAME => crate::rotation::start(topology, &request, host)?,
            rejoin::NAME => rejoin::start(topology, request, host)?,
            _ => MembershipChange::start(topology, request, host)?.0,
        }))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}

fn members(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let probe = ChainProbe::new(topology, host)?;
    let nodes = &probe.nodes;
    let without_vote = StoredMembership::of(host).without_vote;
    // Count the nodes of other parties as members, although they have no stored Raft ID. They became members when their party joined.
    let voters = nodes
        .all()
        .filter(|node| node.foreign || has_raft_id(nodes, host, node))
        .filter(|node| !without_vote.contains(&node.id));
    let recorded = Group {
        called: "members".to_owned(),
        voters: voters.map(|node| node.id.clone()).collect(),
        follows: true,
        hint: format!(
            "remove it from the Raft cluster first: {}",
            nodes.command("run raft-remove member={name}")
        ),
        ..Group::default()
    };
    // A node that is not a member returns an empty list.
    let mut ready = validators::ready_nodes(&probe, request)?;
    ready.retain(|id| recorded.voters.contains(id));
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        Ok(validators::answer(&runner, &probe, &ready, recorded, |_| Vec::new()).await)
    }))
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::quorum::{Answer, Needed, Quorum};
    use chain_plugin_sdk::{Response, TestHost};
    use quorum_service::{CHAIN, CLIENT, CONSENSUS, fixture};
    use serde_json::{Value, json};

    use super::*;

    fn raft_host() -> TestHost {
        let consensus = json!({"kind": "raft", "blockPeriodMs": 50, "identity": "number", "members": [],
            "genesis": {"difficulty": "", "mixHash": "", "extraData": ""}});
        let client = json!({"chainId": 1, "networkId": 1, "genesisHash": "", "membersMethod": "raft_cluster"});
        fixture::host(4)
            .fact(CHAIN, CONSENSUS, &consensus)
            .fact(CHAIN, CLIENT, &client)
    }

    fn member(index: u32, role: &str, active: bool) -> Value {
        let id = fixture::client(index).node_id;
        json!({"raftId": index + 1, "nodeId": id, "role": role, "nodeActive": active})
    }

    /// Runs the hook on three initial nodes and one node that was added later. The nodes listed in `ready` respond with `answers`.
    fn told(host: &TestHost, ready: &[&str], answers: &[Option<Value>]) -> (Quorum, Value) {
        let what = fixture::request(CONSENSUS, NAME, "chain", &json!({"ready": ready}));
        let mut run = RunningOperation::start(fixture::topology(4, 1), what, host).unwrap();
        let mut turn = run.next(Vec::new(), host);
        let outcome = |answer: &Option<Value>| {
            let body = json!([{"id": "eth_getBlockByNumber", "result": {"number": "0x1"}}, {"id": "raft_cluster", "result": answer}]).to_string();
            Outcome {
                at_ms: 0,
                answer: Ok(Response {
                    code: 200,
                    body: body.into_bytes(),
                    more: "{}".to_owned(),
                }),
            }
        };
        if !answers.is_empty() {
            turn = run.next(answers.iter().map(outcome).collect(), host);
        }
        let turn = plugin_pods::fixture::time_out(turn, |outcomes| run.next(outcomes, host));
        let Turn::Done(report) = turn else {
            panic!("{turn:?}")
        };
        let mut answer: Answer = serde_json::from_str(&report.table).unwrap();
        let mut table: Value = serde_json::from_str(&report.table).unwrap();
        (answer.quorums.remove(0), table["members"].take())
    }

    #[test]
    fn members_with_a_vote_are_those_that_the_members_list() {
        let host = raft_host();
        let nodes = |all: &[u32]| -> Vec<String> {
            all.iter()
                .map(|index| format!("node/node{index}"))
                .collect()
        };
        let recorded = told(&host, &[], &[]).0;
        assert_eq!(recorded.voters, nodes(&[0, 1, 2]));
        assert_eq!(
            (recorded.needed, recorded.follows),
            (Needed::Majority, true)
        );
        let number = host.state("node/node3", &json!({"number": 4}));
        assert_eq!(told(&number, &[], &[]).0.voters, nodes(&[0, 1, 2, 3]));

        let list = json!([
            member(0, "minter", true),
            member(1, "verifier", false),
            member(3, "learner", true),
        ]);
        // A former member returns an empty list. A node that was never a member is not queried.
        let ready = ["node/node3", "node/node1", "node/node0"];
        let answers = [Some(json!([])), Some(list)];
        let (living, members) = told(&raft_host(), &ready, &answers);
        assert_eq!(living.voters, nodes(&[0, 1]));
        assert_eq!(
            [&members[0]["state"], &members[1]["state"]],
            ["down", "alive"]
        );
    }
}
