//! The `quorum` hook for v5.0.0 and later, where the super admin can change the validators. The hook gets the validators from a controller.
//! If no controller answers, the hook uses the list that was recorded at the last validator change. Without such a list, it uses the
//! genesis validators.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::quorum::{Arguments, Needed, Quorum};
use chain_plugin_sdk::{Diagnostics, Host, Request, Topology};
use plugin_pods::fault::at as fault_at;
use plugin_pods::operation::step;

use super::{RELEASE, crypto};
use crate::chain_info::{command, hex, validator_address};
use crate::{ChainInfo, Nodes, network, recorded_validators, rpc};

/// The time limit for a node's response, in milliseconds. It is short because the user is waiting for the command.
const REQUEST_TIMEOUT_MS: u32 = 5_000;

/// The number of nodes to query before falling back to the genesis validators.
const MAX_ASKED_NODES: usize = 3;

/// A quorum rule, which maps the number of voters to the number that must be running.
pub type Needs = fn(usize) -> Needed;

/// Returns the BFT quorum: the smallest number that is more than two thirds of `voters`.
#[must_use]
pub fn more_than_two_thirds(voters: usize) -> Needed {
    let needed = voters.saturating_mul(2) / 3 + 1;
    Needed::Number(u32::try_from(needed).unwrap_or(u32::MAX))
}

/// Returns the quorum rule that the consensus plugin has published in its `quorum` fact. Without that fact, returns the strictest rule.
#[must_use]
pub fn rule(topology: &Topology, host: &dyn Host) -> Needs {
    if crate::chain_info::is_raft(topology) {
        return |_| Needed::Majority;
    }
    let node = topology
        .subjects
        .iter()
        .find(|subject| subject.kind == "node" && !subject.foreign);
    let facts = node.and_then(|node| host.facts(&node.id, "consensus").pop());
    let facts = facts.and_then(|(_, text)| serde_json::from_str::<serde_json::Value>(&text).ok());
    match facts
        .as_ref()
        .and_then(|facts| facts.get("quorum")?.as_str())
    {
        Some("majority") => |_| Needed::Majority,
        Some("two-thirds") => |_| Needed::TwoThirds,
        _ => more_than_two_thirds,
    }
}

/// The information that the `quorum` hook needs to determine the chain's validators and quorum.
struct Voters {
    needs: Needs,
    /// The node IDs, by hex validator address.
    nodes: BTreeMap<String, String>,
    /// The IDs of the genesis validators.
    founders: Vec<String>,
    /// Addresses of the validators after the last recorded change.
    recorded: Option<Vec<String>>,
    /// The hint that explains how to remove a validator.
    hint: String,
}

/// Starts the hook.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
    needs: Needs,
) -> Result<AsyncOperation, Diagnostics> {
    let chain = ChainInfo::new(topology, host);
    let nodes = &chain.nodes;
    let ready = ready_nodes(nodes, request)?;
    let born_ms = nodes.chain()?.born_ms;
    let founders = nodes
        .all()
        .filter(|node| node.foreign || node.born_ms == born_ms);
    let address = |id: &str| validator_address(&nodes.topology, host, id);
    let by_address = |id: &str| Some((address(id)?, id.to_owned()));
    let signer = if nodes.topology.release == RELEASE {
        crypto::ROLE
    } else {
        "kms"
    };
    let voters = Voters {
        needs,
        founders: founders.map(|node| node.id.clone()).collect(),
        nodes: nodes
            .all()
            .filter_map(|node| by_address(&node.id))
            .collect(),
        recorded: recorded_validators::read(host, signer),
        hint: format!(
            "first remove the node from the validator set: {}",
            command(nodes, "run remove-validator validator={name}")
        ),
    };
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let addresses = ask_validators(&runner, &ready).await;
        let quorum = match addresses.as_ref().or(voters.recorded.as_ref()) {
            Some(addresses) => voters.quorum_of_addresses(addresses),
            None => voters.quorum(voters.founders.clone(), Vec::new()),
        };
        Ok(network::quorum_report(&runner, &chain, &ready, quorum).await)
    }))
}

impl Voters {
    fn quorum_of_addresses(&self, addresses: &[String]) -> Quorum {
        let node = |address: &String| self.nodes.get(address).cloned();
        let away: Vec<String> = addresses
            .iter()
            .filter(|address| node(address).is_none())
            .map(|address| format!("{address} (not a node of this chain)"))
            .collect();
        let voters = addresses.iter().filter_map(node).chain(away.clone());
        self.quorum(voters.collect(), away)
    }

    fn quorum(&self, voters: Vec<String>, away: Vec<String>) -> Quorum {
        Quorum {
            called: "validators".to_owned(),
            needed: (self.needs)(voters.len()),
            voters,
            away,
            follows: false,
            hint: self.hint.clone(),
        }
    }
}

/// Returns the IDs of the ready nodes, in the order in which the `quorum` hook queries them.
pub fn ready_nodes(nodes: &Nodes, request: &Request) -> Result<Vec<String>, Diagnostics> {
    let args: Arguments =
        serde_json::from_str(&request.args).map_err(fault_at("args", "/ready"))?;
    let own = || nodes.own().map(|node| node.id.clone()).collect();
    let mut ready = args.ready.unwrap_or_else(own);
    ready.retain(|id| nodes.subject(id).is_ok_and(|node| node.kind == "node"));
    Ok(ready)
}

/// Asks the ready nodes for the validator addresses, and returns the first non-empty list. The addresses are in hex.
pub async fn ask_validators(runner: &StepRunner, ready: &[String]) -> Option<Vec<String>> {
    for node in ready.iter().take(MAX_ASKED_NODES) {
        let call = rpc::call(rpc::GET_SYSTEM_CONFIG, &[]);
        let outcome = runner.act(step(node, "", REQUEST_TIMEOUT_MS, call)).await;
        if let Ok(config) = rpc::system_config(&outcome)
            && !config.validators.is_empty()
        {
            return Some(
                config
                    .validators
                    .iter()
                    .map(|address| hex(address))
                    .collect(),
            );
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use crate::fixture;
    use chain_plugin_sdk::quorum::Answer;
    use chain_plugin_sdk::{Outcome, Response, TestHost, Turn};
    use serde_json::json;

    use super::*;

    fn run(asked: Option<&[&str]>, mut host: TestHost) -> Quorum {
        let nodes = [("chain", "chain"), ("node", "node/a"), ("node", "node/b")];
        for (id, address) in [("node/a", "0a0a"), ("node/b", "0b0b")] {
            let facts = json!({"grpcPort": 1, "config": {}, "validatorAddress": address});
            host = host.fact(id, "consensus", &facts);
        }
        let what = fixture::request(
            "voters",
            "chain",
            "consensus",
            &json!({"ready": ["node/a"]}),
        );
        let mut topology = TestHost::topology(&nodes);
        RELEASE.clone_into(&mut topology.release);
        let mut run = start(topology, &what, &host, |_| Needed::Majority).unwrap();
        assert!(matches!(run.next(vec![]), Turn::Steps(steps) if steps.len() == 1));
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
        let turn = run.next(vec![Outcome { at_ms: 0, answer }]);
        let Turn::Done(report) =
            plugin_pods::fixture::time_out(turn, |outcomes| run.next(outcomes))
        else {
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

    /// Returns a test host in the state after a validator change: the signing plugin has saved these validators, and the chain was applied.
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
