//! The hook `quorum`: the members with a vote, as a member lists them. Where none answers, those that are stored.
//!
//! A node becomes a member before it starts and stops being one before it is removed (`join`, `leave`). So a removed node is
//! never counted as down, but many nodes that are added at once would be.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::quorum::{Answer, Arguments, Quorum};
use chain_plugin_sdk::{Diagnostics, Host, Operate, Outcome, Request, Topology, Turn, warning};
use quorum_service::fault::at as fault_at;
use quorum_service::operation::{done_with, step};
use quorum_service::quorum::needed;
use quorum_service::raft_cluster::{self, Member};
use quorum_service::{Nodes, rpc};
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
pub enum RunningOperation {
    /// It changes who is a member.
    Membership(MembershipChange),
    /// It tells who is one.
    Members(Members),
    /// A hook about one node.
    Node(AsyncOperation),
}

impl Operate for RunningOperation {
    fn start(all: Topology, what: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        match what.operation.as_str() {
            NAME => Members::start(all, &what, host).map(Self::Members),
            leader_last::NAME => Ok(Self::Node(leader_last::start(&all, what))),
            rejoin::NAME => rejoin::start(all, what, host).map(Self::Node),
            _ => MembershipChange::start(all, what, host).map(Self::Membership),
        }
    }

    fn next(&mut self, outcomes: Vec<Outcome>, host: &dyn Host) -> Turn {
        match self {
            Self::Membership(work) => work.next(outcomes, host),
            Self::Members(members) => members.next(&outcomes),
            Self::Node(hook) => hook.next(outcomes),
        }
    }
}

/// A run that lists the members.
#[derive(Debug)]
pub struct Members {
    port: String,
    /// Ids of nodes by their public keys.
    nodes: BTreeMap<String, String>,
    /// Ids of the members, as far as they are stored.
    recorded: Vec<String>,
    /// Nodes that may be asked, the next one first.
    ready: Vec<String>,
    asked: usize,
    /// The command that ends the membership of `{name}`.
    remove_command: String,
    notes: Diagnostics,
}

impl Members {
    fn start(all: Topology, what: &Request, host: &dyn Host) -> Result<Self, Diagnostics> {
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
        Ok(Self {
            port,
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
            asked: 0,
            remove_command: nodes.command("run raft-remove member={name}"),
            notes: Vec::new(),
        })
    }

    fn next(&mut self, outcomes: &[Outcome]) -> Turn {
        if let Some(outcome) = outcomes.first() {
            let answer = rpc::result(Some(outcome));
            match answer.as_ref().map(raft_cluster::read) {
                Ok(Some(members)) => return self.answer(&members),
                Ok(None) => self.skip_member("the response lists no members"),
                Err(fault) => self.skip_member(fault.message()),
            }
        }
        match self
            .ready
            .first()
            .filter(|_| self.asked < MAX_ASKED_MEMBERS)
        {
            Some(node) => {
                self.asked = self.asked.saturating_add(1);
                let ask = rpc::request(&self.port, "raft_cluster", &json!([]));
                Turn::Steps(vec![step(node, "", REQUEST_TIMEOUT_MS, ask)])
            }
            None => self.done(self.recorded.clone(), Vec::new()),
        }
    }

    /// Goes on to the next member, since this one gave no list.
    fn skip_member(&mut self, why: &str) {
        if !self.ready.is_empty() {
            let node = self.ready.remove(0);
            let message = format!("cannot get the members from {node}: {why}");
            self.notes = vec![warning("quorum", "", message)];
        }
    }

    fn answer(&mut self, members: &[Member]) -> Turn {
        self.notes.clear();
        let name = |member: &Member| {
            let found = self.nodes.get(&member.node_id).cloned();
            found.unwrap_or_else(|| format!("member {}", member.number))
        };
        let voters = || members.iter().filter(|member| member.votes());
        let away = voters()
            .filter(|member| !member.is_active())
            .map(name)
            .collect();
        self.done(voters().map(name).collect(), away)
    }

    fn done(&self, voters: Vec<String>, away: Vec<String>) -> Turn {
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
        done_with(text, &json!(answer), self.notes.clone())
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
