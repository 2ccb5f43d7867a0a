//! The hook `quorum` for v5.0.0 and later, where the super admin can change the validators. It asks a controller. If none answers,
//! it uses the list that the last change recorded, or the validators of the genesis.

use std::collections::BTreeMap;

use chain_plugin_sdk::quorum::{Answer, Arguments, Needed, Quorum};
use chain_plugin_sdk::{Diagnostics, Host, Outcome, Request, Topology, Turn};
use plugin_pods::fault::at as fault_at;
use plugin_pods::operation::{done, step};
use serde_json::json;

use super::{RELEASE, crypto};
use crate::chain_info::{command, hex, validator_address};
use crate::{Nodes, recorded_validators, rpc};

/// Milliseconds that a node may take to answer; short, since a user waits for the command.
const REQUEST_TIMEOUT_MS: u32 = 5_000;

/// How many nodes are asked before the genesis is used.
const MAX_ASKED_NODES: usize = 3;

/// How many of so many voters must run.
pub type Needs = fn(usize) -> Needed;

/// Three times the votes must be more than two times all.
#[must_use]
pub fn more_than_two_thirds(voters: usize) -> Needed {
    let needed = voters.saturating_mul(2) / 3 + 1;
    Needed::Number(u32::try_from(needed).unwrap_or(u32::MAX))
}

/// A run of the hook.
#[derive(Debug)]
pub struct Voters {
    needs: Needs,
    /// Ids of nodes by the addresses by which they vote, in hex.
    nodes: BTreeMap<String, String>,
    /// Ids of the nodes that the genesis names.
    founders: Vec<String>,
    /// Addresses of the validators after the last recorded change.
    recorded: Option<Vec<String>>,
    /// How to remove a vote.
    hint: String,
    /// Nodes that may be asked, the next one last.
    ready: Vec<String>,
}

impl Voters {
    /// Begins a run.
    pub fn start(
        all: Topology,
        what: &Request,
        host: &dyn Host,
        needs: Needs,
    ) -> Result<Self, Diagnostics> {
        let asked: Arguments =
            serde_json::from_str(&what.args).map_err(fault_at("args", "/ready"))?;
        let nodes = Nodes::new(all);
        let born_ms = nodes.chain()?.born_ms;
        let founders = nodes.all().filter(|it| it.foreign || it.born_ms == born_ms);
        let own = || nodes.own().map(|it| it.id.clone()).collect();
        let mut ready: Vec<String> = asked.ready.unwrap_or_else(own);
        ready.truncate(MAX_ASKED_NODES);
        ready.reverse();
        let address = |id: &str| validator_address(&nodes.topology, host, id);
        let by_address = |id: &str| Some((address(id)?, id.to_owned()));
        let signer = if nodes.topology.release == RELEASE {
            crypto::ROLE
        } else {
            "kms"
        };
        Ok(Self {
            needs,
            founders: founders.map(|it| it.id.clone()).collect(),
            nodes: nodes.all().filter_map(|it| by_address(&it.id)).collect(),
            recorded: recorded_validators::read(host, signer),
            hint: format!(
                "first remove the node from the validator set: {}",
                command(&nodes, "run remove-validator validator={name}")
            ),
            ready,
        })
    }

    /// The next turn.
    pub fn next(&mut self, outcomes: &[Outcome]) -> Turn {
        if let Some(addresses) = outcomes.first().and_then(validators) {
            return self.done_with_addresses(&addresses);
        }
        match (self.ready.pop(), &self.recorded) {
            (Some(node), _) => {
                let ask = rpc::call(rpc::GET_SYSTEM_CONFIG, &[]);
                Turn::Steps(vec![step(&node, "", REQUEST_TIMEOUT_MS, ask)])
            }
            (None, Some(addresses)) => self.done_with_addresses(addresses),
            (None, None) => self.done(self.founders.clone(), Vec::new()),
        }
    }

    fn done_with_addresses(&self, addresses: &[String]) -> Turn {
        let node = |address: &String| self.nodes.get(address).cloned();
        let away: Vec<String> = addresses
            .iter()
            .filter(|address| node(address).is_none())
            .map(|address| format!("{address} (not a node of this chain)"))
            .collect();
        let voters = addresses.iter().filter_map(node).chain(away.clone());
        self.done(voters.collect(), away)
    }

    fn done(&self, voters: Vec<String>, away: Vec<String>) -> Turn {
        let needed = (self.needs)(voters.len());
        let text = format!(
            "{} of {} validators must run: {}",
            needed.of(voters.len()),
            voters.len(),
            voters.join(", ")
        );
        let quorum = Quorum {
            called: "validators".to_owned(),
            voters,
            away,
            needed,
            follows: false,
            hint: self.hint.clone(),
        };
        let answer = Answer {
            quorums: vec![quorum],
        };
        done(text, &json!(answer))
    }
}

/// The addresses of the validators in an answer, in hex; none when it is no answer.
fn validators(outcome: &Outcome) -> Option<Vec<String>> {
    let config = rpc::system_config(outcome).ok()?;
    let found: Vec<String> = config
        .validators
        .iter()
        .map(|address| hex(address))
        .collect();
    (!found.is_empty()).then_some(found)
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{Response, TestHost};

    use super::*;

    fn run(asked: Option<&[&str]>, mut host: TestHost) -> Quorum {
        let nodes = [("chain", "chain"), ("node", "node/a"), ("node", "node/b")];
        for (id, address) in [("node/a", "0a0a"), ("node/b", "0b0b")] {
            let facts = json!({"grpcPort": 1, "config": {}, "validatorAddress": address});
            host = host.fact(id, "consensus", &facts);
        }
        let what = Request {
            operation: "voters".to_owned(),
            subject: "chain".to_owned(),
            role: "consensus".to_owned(),
            instance: "consensus".to_owned(),
            options: "{}".to_owned(),
            args: json!({"ready": ["node/a"]}).to_string(),
            files: Vec::new(),
            now_ms: 0,
            seed: Vec::new(),
        };
        let mut topology = TestHost::topology(&nodes);
        RELEASE.clone_into(&mut topology.release);
        let mut run = Voters::start(topology, &what, &host, |_| Needed::Majority).unwrap();
        assert!(matches!(run.next(&[]), Turn::Steps(steps) if steps.len() == 1));
        let mut message = vec![0x20, 3];
        for address in asked.unwrap_or_default() {
            let bytes = address.as_bytes().chunks(2);
            let bytes = bytes.map(|two| u8::from_str_radix(std::str::from_utf8(two).unwrap(), 16));
            message.extend([0x2a, 2]);
            message.extend(bytes.map(Result::unwrap));
        }
        let mut body = vec![0];
        body.extend(u32::try_from(message.len()).unwrap().to_be_bytes());
        body.extend(message);
        let answer = Ok(Response {
            code: 200,
            body,
            more: "{}".to_owned(),
        });
        let Turn::Done(report) = run.next(&[Outcome { at_ms: 0, answer }]) else {
            panic!("it asks on")
        };
        let answer: Answer = serde_json::from_str(&report.table).unwrap();
        answer.quorums.into_iter().next().unwrap()
    }

    #[test]
    fn the_controller_knows_who_votes() {
        let quorum = run(Some(&["0b0b", "0c0c"]), recorded(&["0a0a"]));
        assert_eq!(quorum.voters[0], "node/b");
        assert_eq!(quorum.away, ["0c0c (not a node of this chain)"]);
    }

    #[test]
    fn without_an_answer_the_founders_vote() {
        assert_eq!(run(None, TestHost::new()).voters, ["node/a", "node/b"]);
    }

    /// A host on which the signer has remembered these validators and the chain was applied.
    fn recorded(validators: &[&str]) -> TestHost {
        let signer = TestHost::new().state("chain", &json!({"validators": validators}));
        let call = TestHost::call("chain", crypto::ROLE, &json!({}), &[]);
        let facts = recorded_validators::provision(&signer.at(&call)).facts;
        TestHost::new().fact(
            "chain",
            crypto::ROLE,
            &serde_json::from_str(&facts).unwrap(),
        )
    }

    #[test]
    fn without_an_answer_the_last_recorded_change_counts() {
        let quorum = run(None, recorded(&["0b0b"]));
        assert_eq!(quorum.voters, ["node/b"]);
        assert_eq!(
            quorum.hint,
            "first remove the node from the validator set: kubectl chain run remove-validator validator={name} --chain test-chain -n default"
        );
    }
}
