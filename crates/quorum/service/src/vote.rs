//! Votes for or against a validator: by every validator of one's own, until the chain has counted them.
//!
//! Each round lists the validators and the pending votes, votes where a vote is missing, and waits. So a request whose
//! answer was lost is never repeated blindly, and a rerun continues where the last one stopped. When the vote is decided,
//! proposals that are still pending are discarded: one that stays would count again in a later vote. The new list of
//! validators is stored for the disruption budget.
//!
//! No vote is cast after which too few validators would run: neither to remove one while others are down, nor to add one
//! that is down itself.

use std::collections::BTreeMap;

use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::{Act, Diagnostics, Host, Outcome, Request, Topology, Turn, warning};
use quorum_formats::address::Address;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::facts::{ConsensusFacts, VoteMethods, known};
use crate::fault::{at as fault_at, refuse_with};
use crate::operation::{done_with, failed, pause, step, step_result};
use crate::quorum::needed;
use crate::voting::{StoredValidators, addresses, methods, voting_address};
use crate::{CHAIN, CONSENSUS, Nodes, rpc, timeout, transitions};

/// Milliseconds between two rounds.
const POLL_INTERVAL_MS: u32 = 2000;

/// How often discarding a pending vote is tried.
const MAX_DISCARD_ATTEMPTS: u8 = 3;

/// Rounds in a row without a quorum after which validators that do not answer are taken as down.
const MAX_QUORUM_FAILURES: u8 = 3;

/// A run.
#[derive(Debug)]
pub struct Vote {
    port: String,
    methods: VoteMethods,
    /// Whether the target is to become a validator; else it is to be removed.
    join: bool,
    /// The address that is voted on.
    target: Address,
    /// One's own nodes, by id, with the address by which they vote.
    nodes: Vec<(String, Address)>,
    /// Those of them that vote.
    voters: Vec<String>,
    /// How many votes decide.
    needed: usize,
    /// How many of so many validators must run.
    quorum: Needed,
    /// Whether to vote even if too few validators would run afterwards.
    allow_quorum_loss: bool,
    /// Rounds in which too few validators would have run.
    quorum_failures: u8,
    /// The validators once the vote is decided.
    members: Vec<Address>,
    ends_ms: u64,
    stage: Stage,
    last_error: String,
    /// Nodes that are being asked to discard their vote.
    left: Vec<String>,
    /// How often that was tried.
    discard_attempts: u8,
}

#[derive(Debug)]
enum Stage {
    NextRound,
    Listed,
    Counted,
    Cast,
    TakenBack,
    Stored(Diagnostics),
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Args {
    validator: String,
    #[serde(alias = "patience")]
    timeout: u64,
    allow_quorum_loss: bool,
}

impl Default for Args {
    fn default() -> Self {
        Self {
            validator: String::new(),
            timeout: timeout::DEFAULT_SECONDS,
            allow_quorum_loss: false,
        }
    }
}

impl Vote {
    /// Begins.
    pub fn start(
        all: Topology,
        what: &Request,
        host: &dyn Host,
        join: bool,
    ) -> Result<Self, Diagnostics> {
        let args: Args = serde_json::from_str(&what.args).map_err(fault_at("args", ""))?;
        check_no_contract(what)?;
        let port = rpc::port(&all);
        let nodes = Nodes::new(all);
        let consensus: Option<ConsensusFacts> = known(host, CHAIN, CONSENSUS);
        let consensus = consensus.ok_or_else(|| {
            let hint = "run `kubectl chain apply` first";
            refuse_with(
                "consensus",
                "",
                "the consensus of the chain is unknown",
                hint,
            )
        })?;
        let identity = consensus.identity;
        let Some(methods) = methods(host, identity) else {
            let message = format!("{} does not support validator voting", consensus.kind);
            let hint = "add a member with `kubectl chain apply`, or remove one with `kubectl chain run raft-remove member=NODE`";
            return Err(refuse_with("consensus", "", message, hint));
        };
        let address = |node: &str| voting_address(host, node, identity);
        let named = nodes.all().find(|node| node.name == args.validator);
        let target = match named.and_then(|node| address(&node.id)) {
            Some(address) => address,
            None => Address::checked(&args.validator).map_err(|fault| {
                let known: Vec<&str> = nodes.all().map(|node| node.name.as_str()).collect();
                let hint = format!("use an address or one of these nodes: {}", known.join(", "));
                refuse_with("validator", "/validator", fault.to_string(), hint)
            })?,
        };
        let own = nodes
            .own()
            .filter_map(|node| Some((node.id.clone(), address(&node.id)?)));
        Ok(Self {
            nodes: own.collect(),
            port,
            methods,
            join,
            target,
            voters: Vec::new(),
            needed: 0,
            quorum: needed(&consensus.kind),
            allow_quorum_loss: args.allow_quorum_loss,
            quorum_failures: 0,
            members: Vec::new(),
            ends_ms: what
                .now_ms
                .saturating_add(args.timeout.saturating_mul(1000)),
            stage: Stage::NextRound,
            last_error: "the chain has not counted the votes".to_owned(),
            left: Vec::new(),
            discard_attempts: 0,
        })
    }

    /// The next turn.
    pub fn next(&mut self, outcomes: &[Outcome]) -> Turn {
        match &mut self.stage {
            Stage::NextRound => {
                let now = outcomes.first().map_or(0, |outcome| outcome.at_ms);
                if now > self.ends_ms {
                    return self.timed_out();
                }
                self.stage = Stage::Listed;
                let all: Vec<String> = self.nodes.iter().map(|(id, _)| id.clone()).collect();
                self.ask(
                    &all,
                    "listing the validators",
                    &self.methods.list,
                    &json!(["latest"]),
                )
            }
            Stage::Listed => self.listed(outcomes),
            Stage::Counted => self.counted(outcomes),
            Stage::Cast => {
                self.record_errors(outcomes);
                self.stage = Stage::NextRound;
                if self.voters.len() < self.needed {
                    return self.report_missing_votes();
                }
                self.wait()
            }
            Stage::TakenBack => self.taken_back(outcomes),
            Stage::Stored(notes) => {
                let notes = std::mem::take(notes);
                if let Err(why) = step_result(outcomes.first()) {
                    let message = format!("cannot store the new validator list: {why}");
                    return failed("remember", message, "run the same command again");
                }
                done_with(
                    format!("{} is {}", self.target, self.target_state()),
                    &json!({"validator": self.target.to_string(), "in": self.join}),
                    notes,
                )
            }
        }
    }

    /// Asks the nodes in `left` to discard their pending vote.
    fn take_back(&mut self, left: Vec<String>) -> Turn {
        self.stage = Stage::TakenBack;
        self.discard_attempts = self.discard_attempts.saturating_add(1);
        let params = json!([self.target.to_string()]);
        let turn = self.ask(
            &left,
            "discarding pending votes",
            &self.methods.discard,
            &params,
        );
        self.left = left;
        turn
    }

    fn taken_back(&mut self, outcomes: &[Outcome]) -> Turn {
        let failed = |outcome: &Outcome| rpc::result(Some(outcome)).is_err();
        let asked = self.left.iter().zip(outcomes);
        let left: Vec<String> = asked
            .filter(|(_, outcome)| failed(outcome))
            .map(|(id, _)| id.clone())
            .collect();
        if !left.is_empty() && self.discard_attempts < MAX_DISCARD_ATTEMPTS {
            return self.take_back(left);
        }
        let notes = if left.is_empty() {
            Vec::new()
        } else {
            let message = format!(
                "cannot confirm that the pending vote was discarded on {}; it could count in a later vote",
                left.join(", ")
            );
            vec![
                warning("vote", "", message)
                    .hint("run the same command again when these nodes are running"),
            ]
        };
        let state = StoredValidators {
            validators: self.members.iter().map(ToString::to_string).collect(),
        };
        self.stage = Stage::Stored(notes);
        let act = Act::Remember(json!(state).to_string());
        Turn::Steps(vec![step(CHAIN, "", 0, act)])
    }

    fn target_state(&self) -> &'static str {
        if self.join {
            "a validator"
        } else {
            "a non-validator"
        }
    }

    /// Reads the lists of validators: the vote is decided, refused, or continues with the pending votes.
    fn listed(&mut self, outcomes: &[Outcome]) -> Turn {
        self.record_errors(outcomes);
        let lists: Vec<Vec<Address>> = outcomes.iter().filter_map(addresses).collect();
        let Some(members) = lists.first() else {
            self.stage = Stage::NextRound;
            return self.wait();
        };
        let agree = |list: &&Vec<Address>| list.contains(&self.target) == self.join;
        if lists.iter().filter(agree).count().saturating_mul(2) > lists.len() {
            self.members = lists.iter().find(agree).cloned().unwrap_or_default();
            let all = self.nodes.iter().map(|(id, _)| id.clone()).collect();
            return self.take_back(all);
        }
        if !self.join && members.len() == 1 {
            return failed("validator", "cannot remove the last validator", "");
        }
        if let Some(turn) = self.check_quorum(members, outcomes) {
            return turn;
        }
        self.needed = members.len() / 2 + 1;
        let votes = self
            .nodes
            .iter()
            .filter(|(_, address)| members.contains(address));
        self.voters = votes.map(|(id, _)| id.clone()).collect();
        if self.voters.is_empty() {
            return failed(
                "vote",
                "cannot vote: none of your nodes is a validator",
                "ask the parties that run validators to vote",
            );
        }
        self.stage = Stage::Counted;
        let whom = self.voters.clone();
        self.ask(
            &whom,
            "checking pending votes",
            &self.methods.pending,
            &json!([]),
        )
    }

    /// The turn to take instead of voting when the chain has a quorum now and would lose it by the vote. Validators of other
    /// parties are taken as running.
    fn check_quorum(&mut self, members: &[Address], outcomes: &[Outcome]) -> Option<Turn> {
        let answers = self.nodes.iter().zip(outcomes);
        let silent: Vec<(&String, Address)> = answers
            .filter(|(_, outcome)| rpc::result(Some(outcome)).is_err())
            .map(|((id, address), _)| (id, *address))
            .collect();
        let runs = |address: &&Address| silent.iter().all(|(_, it)| it != *address);
        let mut after: Vec<Address> = members.to_vec();
        after.retain(|it| *it != self.target);
        if self.join {
            after.push(self.target);
        }
        let has_quorum =
            |of: &[Address]| of.iter().filter(runs).count() >= self.quorum.of(of.len());
        if self.allow_quorum_loss || !has_quorum(members) || has_quorum(&after) {
            return None;
        }
        let count = after.len();
        let down: Vec<&str> = silent
            .iter()
            .filter(|(_, address)| after.contains(address))
            .map(|(id, _)| id.rsplit('/').next().unwrap_or(id))
            .collect();
        let message = format!(
            "the change would break quorum: {} of {count} validators must run, with {} down: {}",
            self.quorum.of(count),
            down.len(),
            down.join(", ")
        );
        self.quorum_failures = self.quorum_failures.saturating_add(1);
        if self.quorum_failures < MAX_QUORUM_FAILURES {
            // Only an answer may have been lost.
            self.stage = Stage::NextRound;
            return Some(self.wait());
        }
        let hint = "start these nodes and check their peers with `kubectl chain status --probe`, or add allowQuorumLoss=true, which halts the chain";
        Some(failed("quorum", message, hint))
    }

    /// Votes with the validators that have no such vote pending.
    fn counted(&mut self, outcomes: &[Outcome]) -> Turn {
        self.record_errors(outcomes);
        let missing: Vec<String> = self
            .voters
            .iter()
            .zip(outcomes)
            .filter(|(_, outcome)| match rpc::result(Some(outcome)) {
                Ok(pending) => votes(&pending).get(&self.target) != Some(&self.join),
                Err(_) => false,
            })
            .map(|(id, _)| id.clone())
            .collect();
        self.stage = Stage::Cast;
        if missing.is_empty() {
            return self.next(&[]);
        }
        let params = json!([self.target.to_string(), self.join]);
        let says = format!("voting to make {} {}", self.target, self.target_state());
        self.ask(&missing, &says, &self.methods.propose, &params)
    }

    fn ask(&self, whom: &[String], says: &str, method: &str, params: &Value) -> Turn {
        let ask = |id: &String| {
            step(
                id,
                says,
                rpc::REQUEST_TIMEOUT_MS,
                rpc::request(&self.port, method, params),
            )
        };
        Turn::Steps(whom.iter().map(ask).collect())
    }

    fn record_errors(&mut self, outcomes: &[Outcome]) {
        for outcome in outcomes {
            if let Err(fault) = rpc::result(Some(outcome)) {
                fault.message().clone_into(&mut self.last_error);
            }
        }
    }

    fn wait(&self) -> Turn {
        pause(
            CHAIN,
            "waiting for the votes to be counted",
            POLL_INTERVAL_MS,
        )
    }

    fn timed_out(&self) -> Turn {
        let state = if self.join { "not yet" } else { "still" };
        failed(
            "vote",
            format!(
                "{} is {state} a validator: {}",
                self.target, self.last_error
            ),
            "a vote counts when its validator produces a block, and never if a contract manages the validators; check that \
             the validators are running, then run the same command again",
        )
    }

    /// The end when our own votes do not decide: other parties must vote too.
    fn report_missing_votes(&self) -> Turn {
        let verb = if self.join { "add" } else { "remove" };
        let message = format!(
            "{} of {} required votes are cast; other parties must cast the rest",
            self.voters.len(),
            self.needed
        );
        let hint = format!(
            "ask the other parties to run: kubectl chain run {verb}-validator validator={} -n NAMESPACE",
            self.target
        );
        done_with(
            message.clone(),
            &json!({"validator": self.target.to_string(), "cast": self.voters.len(), "needed": self.needed}),
            vec![warning("vote", "", message).hint(hint)],
        )
    }
}

/// Refuses votes where a transition gives the validators to a contract. GoQuorum would still write them into blocks, which Besu
/// never imports; one that is cast before the transition may be pending when it comes.
fn check_no_contract(what: &Request) -> Result<(), Diagnostics> {
    let options: Value = serde_json::from_str(&what.options).unwrap_or_default();
    let mut all = transitions::read(&options)?.into_iter().flatten();
    let Some((block, contract)) = all.find_map(|it| Some((it.block, it.validator_contract?)))
    else {
        return Ok(());
    };
    let message =
        format!("cannot vote: contract {contract} manages the validators from block {block}");
    let hint = "send a transaction to the contract to change the validators; to vote before that block, remove the transition";
    Err(refuse_with("vote", "", message, hint))
}

/// Pending votes: whether each address is to become a validator.
fn votes(pending: &Value) -> BTreeMap<Address, bool> {
    let all = pending.as_object().into_iter().flatten();
    all.filter_map(|(address, vote)| Some((address.parse().ok()?, vote.as_bool()?)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CLIENT, fixture};

    #[test]
    fn no_vote_is_cast_where_a_contract_names_the_validators() {
        let mut what = fixture::request(CLIENT, "add-validator", CHAIN, &json!({}));
        let all =
            json!([{"block": 5, "blockPeriod": 2}, {"block": 9, "validatorContract": "0x77"}]);
        what.options = json!({"transitions": all}).to_string();
        let faults =
            Vote::start(fixture::topology(4, 0), &what, &fixture::host(4), true).unwrap_err();
        let why = "cannot vote: contract 0x77 manages the validators from block 9";
        assert_eq!(faults[0].message, why);
    }

    #[test]
    fn a_vote_accepts_timeout_and_its_deprecated_alias() {
        let facts = json!({
            "kind": "qbft", "blockPeriodMs": 5000, "identity": "node", "members": [],
            "genesis": {"difficulty": "0x1", "mixHash": "0x", "extraData": "0x"},
        });
        let host = fixture::host(4).fact(CHAIN, CONSENSUS, &facts);
        let deadline = |args: Value| {
            let request = fixture::request(CLIENT, "remove-validator", CHAIN, &args);
            let vote = Vote::start(fixture::topology(4, 0), &request, &host, false);
            vote.ok().map(|vote| vote.ends_ms)
        };
        assert_eq!(deadline(json!({"validator": "node3"})), Some(180_000));
        for name in ["timeout", "patience"] {
            assert_eq!(deadline(json!({"validator": "node3", name: 7})), Some(7000));
        }
        let both = json!({"validator": "node3", "timeout": 7, "patience": 9});
        assert_eq!(deadline(both), None);
    }

    #[test]
    fn a_vote_that_times_out_without_an_error_says_that_it_was_not_counted() {
        let facts = json!({
            "kind": "qbft", "blockPeriodMs": 5000, "identity": "node", "members": [],
            "genesis": {"difficulty": "0x1", "mixHash": "0x", "extraData": "0x"},
        });
        let host = fixture::host(4).fact(CHAIN, CONSENSUS, &facts);
        let args = json!({"validator": "node3"});
        let what = fixture::request(CLIENT, "remove-validator", CHAIN, &args);
        let vote = Vote::start(fixture::topology(4, 0), &what, &host, false).unwrap();
        let Turn::Failed(faults) = vote.timed_out() else {
            panic!("it fails")
        };
        let why = "is still a validator: the chain has not counted the votes";
        assert_eq!(faults[0].message, format!("{} {why}", vote.target));
    }
}
