//! The hook `quorum`: the members with a vote, as a member lists them. Where none answers, those that are stored.
//!
//! A node becomes a member before it starts and stops being one before it is removed (`join`, `leave`). So a removed node is
//! never counted as down, but many nodes that are added at once would be.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::quorum::{Answer, Arguments, Quorum};
use chain_plugin_sdk::{
    Diagnostics, Host, Operate, Outcome, Report, Request, Topology, Turn, warning,
};
use quorum_service::Nodes;
use quorum_service::fault::at as fault_at;
use quorum_service::operation::report;
use quorum_service::quorum::needed;
use quorum_service::raft_cluster::{self, Member};
use quorum_service::rpc::{self, Client};
use serde_json::json;

use crate::membership_change::MembershipChange;
use crate::records::{StoredMembership, has_raft_id};
use crate::{KIND, leader_last, node_id, rejoin};

/// The name of the hook.
pub const NAME: &str = "raft-members";

/// Milliseconds that a member may take to answer; short, since a user waits for the command.
const REQUEST_TIMEOUT_MS: u32 = 5_000;

/// How many members are asked before the stored ones are used.
const MAX_ASKED_MEMBERS: usize = 3;

/// A running operation.
#[derive(Debug)]
pub struct RunningOperation(AsyncOperation);

impl Operate for RunningOperation {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        Ok(Self(match request.operation.as_str() {
            NAME => Members::start(topology, &request, host)?,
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

/// What the hook needs to know about the chain.
struct Members {
    /// Ids of nodes by their public keys.
    nodes: BTreeMap<String, String>,
    /// Ids of the members, as far as they are stored.
    recorded: Vec<String>,
    /// Nodes that may be asked, in order.
    ready: Vec<String>,
    /// The command that ends the membership of `{name}`.
    remove_command: String,
}

impl Members {
    fn start(
        all: Topology,
        what: &Request,
        host: &dyn Host,
    ) -> Result<AsyncOperation, Diagnostics> {
        let asked: Arguments =
            serde_json::from_str(&what.args).map_err(fault_at("args", "/ready"))?;
        let port = rpc::port(&all);
        let nodes = Nodes::new(all);
        let without_vote = StoredMembership::of(host).without_vote;
        // No Raft ID is stored for nodes of other parties; they are members since the parties joined.
        let recorded: Vec<String> = nodes
            .all()
            .filter(|node| node.foreign || has_raft_id(&nodes, host, node))
            .filter(|node| !without_vote.contains(&node.id))
            .map(|node| node.id.clone())
            .collect();
        let members: BTreeSet<&String> = recorded.iter().collect();
        let ready = asked.ready.unwrap_or_else(|| {
            let own = nodes.own().map(|node| node.id.clone());
            own.collect()
        });
        let query = Self {
            nodes: nodes
                .all()
                .filter_map(|node| Some((node_id(host, &node.id)?.0, node.id.clone())))
                .collect(),
            // A node that is no member lists nobody.
            ready: ready
                .into_iter()
                .filter(|id| members.contains(id))
                .collect(),
            recorded,
            remove_command: nodes.command("run raft-remove member={name}"),
        };
        Ok(AsyncOperation::new(what.now_ms, |runner| {
            query.run(Client::new(runner, port, REQUEST_TIMEOUT_MS))
        }))
    }

    async fn run(self, client: Client) -> Result<Report, Diagnostics> {
        let mut notes = Vec::new();
        for node in self.ready.iter().take(MAX_ASKED_MEMBERS) {
            let answer = client.call(node, "", "raft_cluster", &json!([])).await;
            let reason = match answer.as_ref().map(raft_cluster::read) {
                Ok(Some(members)) => return Ok(self.answer(&members)),
                Ok(None) => "the response lists no members",
                Err(error) => error.message(),
            };
            let message = format!("cannot get the members from {node}: {reason}");
            notes = vec![warning("quorum", "", message)];
        }
        Ok(self.report(self.recorded.clone(), Vec::new(), notes))
    }

    fn answer(&self, members: &[Member]) -> Report {
        let name = |member: &Member| {
            let found = self.nodes.get(&member.node_id).cloned();
            found.unwrap_or_else(|| format!("member {}", member.number))
        };
        let voters = || members.iter().filter(|member| member.votes());
        let away = voters()
            .filter(|member| !member.is_active())
            .map(name)
            .collect();
        self.report(voters().map(name).collect(), away, Vec::new())
    }

    fn report(&self, voters: Vec<String>, away: Vec<String>, notes: Diagnostics) -> Report {
        let needed = needed(KIND);
        let text = format!(
            "{} of {} members must run: {}",
            needed.of(voters.len()),
            voters.len(),
            voters.join(", ")
        );
        let quorum = Quorum {
            called: "members".to_owned(),
            voters,
            away,
            needed,
            follows: true,
            hint: format!(
                "remove it from the Raft cluster first: {}",
                self.remove_command
            ),
        };
        let answer = Answer {
            quorums: vec![quorum],
        };
        report(text, &json!(answer), notes)
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::quorum::Needed;
    use chain_plugin_sdk::{Response, TestHost};
    use quorum_service::{CONSENSUS, fixture};
    use serde_json::Value;

    use super::*;

    fn member(index: u32, role: &str, active: bool) -> Value {
        let id = fixture::client(index).node_id;
        json!({"raftId": index + 1, "nodeId": id, "role": role, "nodeActive": active})
    }

    /// What the hook answers of three founders and a node that came later, when these may be asked and answer so.
    fn told(host: &TestHost, ready: &[&str], answers: &[Option<Value>]) -> Quorum {
        let what = fixture::request(CONSENSUS, NAME, "chain", &json!({"ready": ready}));
        let mut run = RunningOperation::start(fixture::topology(4, 1), what, host).unwrap();
        let mut turn = run.next(Vec::new(), host);
        for answer in answers {
            let Turn::Steps(steps) = &turn else {
                panic!("{turn:?}")
            };
            assert_eq!(steps.len(), 1);
            let body = json!({"id": 1, "result": answer}).to_string();
            let outcome = Outcome {
                at_ms: 0,
                answer: Ok(Response {
                    code: 200,
                    body: body.into_bytes(),
                    more: "{}".to_owned(),
                }),
            };
            turn = run.next(vec![outcome], host);
        }
        let Turn::Done(report) = turn else {
            panic!("{turn:?}")
        };
        let mut answer: Answer = serde_json::from_str(&report.table).unwrap();
        answer.quorums.remove(0)
    }

    #[test]
    fn members_with_a_vote_are_those_that_the_members_list() {
        let host = fixture::host(4);
        let nodes = |all: &[u32]| -> Vec<String> {
            all.iter().map(|it| format!("node/node{it}")).collect()
        };
        let recorded = told(&host, &[], &[]);
        assert_eq!(recorded.voters, nodes(&[0, 1, 2]));
        assert_eq!(
            (recorded.needed, recorded.follows),
            (Needed::Majority, true)
        );
        let number = host.state("node/node3", &json!({"number": 4}));
        assert_eq!(told(&number, &[], &[]).voters, nodes(&[0, 1, 2, 3]));

        let list = json!([
            member(0, "minter", true),
            member(1, "verifier", false),
            member(3, "learner", true),
        ]);
        // One that is no member any more lists nobody, and one that never was is not asked.
        let ready = ["node/node3", "node/node0", "node/node1"];
        let answers = [Some(json!([])), Some(list)];
        let living = told(&fixture::host(4), &ready, &answers);
        assert_eq!(living.voters, nodes(&[0, 1]));
        assert_eq!(living.away, nodes(&[1]));
    }
}
