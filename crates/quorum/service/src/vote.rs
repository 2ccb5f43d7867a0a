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

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, warning};
use quorum_formats::address::Address;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::bootnodes::joins_network;
use crate::facts::{ConsensusFacts, VoteMethods, known};
use crate::fault::{at as fault_at, refuse, refuse_with};
use crate::operation::report;
use crate::quorum::needed;
use crate::rpc::{Client, RpcResult};
use crate::voting::{StoredChain, addresses, methods, voting_address};
use crate::{CHAIN, CONSENSUS, Nodes, rpc, timeout, transitions};

/// Milliseconds between two rounds.
const POLL_INTERVAL_MS: u32 = 2000;

/// How often discarding a pending vote is tried.
const MAX_DISCARD_ATTEMPTS: u8 = 3;

/// Rounds in a row without a quorum after which validators that do not answer are taken as down.
const MAX_QUORUM_FAILURES: u8 = 3;

/// A vote on one address.
#[derive(Debug)]
pub(crate) struct Vote {
    methods: VoteMethods,
    /// Whether the target is to become a validator; else it is to be removed.
    join: bool,
    /// The address that is voted on.
    target: Address,
    /// The IDs of this party's nodes.
    nodes: Vec<String>,
    /// The address that each of these nodes votes with.
    addresses: Vec<Address>,
    /// How many of so many validators must run.
    quorum: Needed,
    /// Whether to vote even if too few validators would run afterwards.
    allow_quorum_loss: bool,
    /// Rounds in which too few validators would have run.
    quorum_failures: u8,
    /// Whether the other validators belong to a network that the chain joins.
    joins_network: bool,
    deadline_ms: u64,
    last_error: String,
    stored: StoredChain,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Args {
    #[serde(default)]
    validator: String,
    #[serde(alias = "patience", default = "timeout::default_seconds")]
    timeout: u64,
    #[serde(default)]
    allow_quorum_loss: bool,
}

/// Starts `add-validator` if `join` is set, and `remove-validator` otherwise.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
    join: bool,
) -> Result<AsyncOperation, Diagnostics> {
    let port = rpc::port(&topology);
    let vote = Vote::new(topology, request, host, join)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| {
        vote.run(Client::new(runner, port, rpc::REQUEST_TIMEOUT_MS))
    }))
}

impl Vote {
    pub(crate) fn new(
        topology: Topology,
        request: &Request,
        host: &dyn Host,
        join: bool,
    ) -> Result<Self, Diagnostics> {
        let args: Args = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
        check_no_contract(request)?;
        let nodes = Nodes::new(topology);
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
        let joins_network = joins_network(&nodes, host);
        let (nodes, addresses) = own.unzip();
        Ok(Self {
            methods,
            join,
            target,
            nodes,
            addresses,
            quorum: needed(&consensus.kind),
            allow_quorum_loss: args.allow_quorum_loss,
            quorum_failures: 0,
            joins_network,
            deadline_ms: timeout::deadline_ms(request, args.timeout),
            last_error: "the chain has not counted the votes".to_owned(),
            stored: StoredChain::read(host),
        })
    }

    pub(crate) async fn run(mut self, client: Client) -> Result<Report, Diagnostics> {
        if self.nodes.is_empty() {
            return Err(self.no_voters());
        }
        let mut retry = timeout::retry(&client.runner, POLL_INTERVAL_MS, self.deadline_ms);
        while !retry.is_expired() {
            if let Some(report) = self.round(&client).await? {
                return Ok(report);
            }
            retry
                .pause(CHAIN, "waiting for the votes to be counted")
                .await;
        }
        Err(self.timed_out())
    }

    /// Lists the validators and casts the missing votes. Returns `None` if another round is needed.
    async fn round(&mut self, client: &Client) -> Result<Option<Report>, Diagnostics> {
        let (says, params) = ("listing the validators", json!(["latest"]));
        let answers = client
            .call_all(&self.nodes, says, &self.methods.list, &params)
            .await;
        self.record_errors(&answers);
        let lists: Vec<Vec<Address>> = answers.iter().flatten().filter_map(addresses).collect();
        let Some(members) = lists.first() else {
            return Ok(None);
        };
        let is_decided = |list: &&Vec<Address>| list.contains(&self.target) == self.join;
        if let Some(decided) = lists.iter().find(is_decided)
            && lists.iter().filter(is_decided).count() > lists.len() / 2
        {
            return self.finish(client, decided).await.map(Some);
        }
        if !self.join && members.len() == 1 {
            return Err(refuse("validator", "", "cannot remove the last validator"));
        }
        if let Some(message) = self.quorum_loss(members, &answers) {
            self.quorum_failures = self.quorum_failures.saturating_add(1);
            if self.quorum_failures < MAX_QUORUM_FAILURES {
                // Only an answer may have been lost.
                return Ok(None);
            }
            let hint = "start these nodes and check their peers with `kubectl chain status --probe`, or add allowQuorumLoss=true, which halts the chain";
            return Err(refuse_with("quorum", "", message, hint));
        }
        let voters = select(&self.nodes, &self.addresses, |address| {
            members.contains(address)
        });
        if voters.is_empty() {
            return Err(self.no_voters());
        }
        self.cast(client, &voters).await;
        let needed = members.len() / 2 + 1;
        Ok((voters.len() < needed).then(|| self.report_missing_votes(voters.len(), needed)))
    }

    /// Votes with the validators that have no such vote pending.
    async fn cast(&mut self, client: &Client, voters: &[String]) {
        let says = "checking pending votes";
        let answers = client
            .call_all(voters, says, &self.methods.pending, &json!([]))
            .await;
        self.record_errors(&answers);
        let lacks_vote = |pending: &Value| votes(pending).get(&self.target) != Some(&self.join);
        let missing = select(voters, &answers, |answer| {
            answer.as_ref().is_ok_and(lacks_vote)
        });
        let params = json!([self.target.to_string(), self.join]);
        let says = format!("voting to make {} {}", self.target, self.target_state());
        let answers = client
            .call_all(&missing, &says, &self.methods.propose, &params)
            .await;
        self.record_errors(&answers);
    }

    /// Discards the pending votes after the vote is decided, and stores the new validators.
    async fn finish(&self, client: &Client, members: &[Address]) -> Result<Report, Diagnostics> {
        let (says, params) = ("discarding pending votes", json!([self.target.to_string()]));
        let mut pending = self.nodes.clone();
        for _ in 0..MAX_DISCARD_ATTEMPTS {
            let answers = client
                .call_all(&pending, says, &self.methods.discard, &params)
                .await;
            pending = select(&pending, &answers, Result::is_err);
        }
        let mut notes = Vec::new();
        if !pending.is_empty() {
            let message = format!(
                "cannot confirm that the pending vote was discarded on {}; it could count in a later vote",
                pending.join(", ")
            );
            let hint = "run the same command again when these nodes are running";
            notes.push(warning("vote", "", message).hint(hint));
        }
        let validators = members.iter().map(ToString::to_string).collect();
        StoredChain {
            validators,
            ..self.stored.clone()
        }
        .store(&client.runner)
        .await?;
        let text = format!("{} is {}", self.target, self.target_state());
        let table = json!({"validator": self.target.to_string(), "in": self.join});
        Ok(report(text, &table, notes))
    }

    fn target_state(&self) -> &'static str {
        if self.join {
            "a validator"
        } else {
            "a non-validator"
        }
    }

    /// Returns an error message if the chain has a quorum now and would lose it by the vote. Validators of other parties
    /// count as running.
    fn quorum_loss(&self, members: &[Address], answers: &[RpcResult]) -> Option<String> {
        let silent = select(&self.addresses, answers, Result::is_err);
        let mut after: Vec<Address> = members.to_vec();
        after.retain(|address| *address != self.target);
        if self.join {
            after.push(self.target);
        }
        let runs = |address: &&Address| !silent.contains(address);
        let has_quorum =
            |set: &[Address]| set.iter().filter(runs).count() >= self.quorum.of(set.len());
        if self.allow_quorum_loss || !has_quorum(members) || has_quorum(&after) {
            return None;
        }
        let count = after.len();
        let silent_nodes = select(&self.nodes, answers, Result::is_err);
        let down = select(&silent_nodes, &silent, |address| after.contains(address));
        let names: Vec<&str> = down.iter().filter_map(|id| id.rsplit('/').next()).collect();
        Some(format!(
            "the change would break quorum: {} of {count} validators must run, with {} down: {}",
            self.quorum.of(count),
            names.len(),
            names.join(", ")
        ))
    }

    fn record_errors(&mut self, answers: &[RpcResult]) {
        if let Some(Err(error)) = answers.iter().rfind(|answer| answer.is_err()) {
            error.message().clone_into(&mut self.last_error);
        }
    }

    fn timed_out(&self) -> Diagnostics {
        let state = if self.join { "not yet" } else { "still" };
        refuse_with(
            "vote",
            "",
            format!(
                "{} is {state} a validator: {}",
                self.target, self.last_error
            ),
            "a vote counts when its validator produces a block, and never if a contract manages the validators; check that \
             the validators are running, then run the same command again",
        )
    }

    fn no_voters(&self) -> Diagnostics {
        let message = "cannot vote: none of your nodes is a validator";
        let hint = format!(
            "ask the operators of the validators to call {}, then run the same command again",
            self.proposal()
        );
        refuse_with("vote", "", message, hint)
    }

    /// The JSON-RPC call that casts this vote, for operators who use other tools.
    fn proposal(&self) -> String {
        let method = &self.methods.propose;
        format!("{method}(\"{}\", {})", self.target, self.join)
    }

    /// The end when our own votes do not decide: other parties must vote too.
    fn report_missing_votes(&self, cast: usize, needed: usize) -> Report {
        let verb = if self.join { "add" } else { "remove" };
        let message =
            format!("{cast} of {needed} required votes are cast; other parties must cast the rest");
        let hint = if self.joins_network {
            let call = self.proposal();
            format!("ask the operators of the other validators to call {call}")
        } else {
            format!(
                "ask the other parties to run: kubectl chain run {verb}-validator validator={} -n NAMESPACE",
                self.target
            )
        };
        report(
            message.clone(),
            &json!({"validator": self.target.to_string(), "cast": cast, "needed": needed}),
            vec![warning("vote", "", message).hint(hint)],
        )
    }
}

/// Whether the report of a vote says that the chain has counted it.
pub(crate) fn is_decided(report: &Report) -> bool {
    serde_json::from_str::<Value>(&report.table).is_ok_and(|table| table.get("in").is_some())
}

/// Returns the items for which the value at the same index passes `test`.
fn select<T: Clone, V>(items: &[T], values: &[V], test: impl Fn(&V) -> bool) -> Vec<T> {
    let selected = items.iter().zip(values).filter(|(_, value)| test(value));
    selected.map(|(item, _)| item.clone()).collect()
}

/// Refuses votes where a transition gives the validators to a contract. GoQuorum would still write them into blocks, which Besu
/// never imports; one that is cast before the transition may be pending when it comes.
pub(crate) fn check_no_contract(what: &Request) -> Result<(), Diagnostics> {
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
            Vote::new(fixture::topology(4, 0), &what, &fixture::host(4), true).unwrap_err();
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
            let vote = Vote::new(fixture::topology(4, 0), &request, &host, false);
            vote.ok().map(|vote| vote.deadline_ms)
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
        let vote = Vote::new(fixture::topology(4, 0), &what, &host, false).unwrap();
        let faults = vote.timed_out();
        let why = "is still a validator: the chain has not counted the votes";
        assert_eq!(faults[0].message, format!("{} {why}", vote.target));
    }
}
