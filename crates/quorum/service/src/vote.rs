//! Adds or removes a validator by voting with all of this party's validators until the vote is decided.
//!
//! The operation runs in a loop. Each iteration lists the validators and the pending votes, casts the missing votes, and waits. So if a
//! response is lost, the request is repeated only when necessary. A rerun continues where the last run stopped. Once the vote is decided,
//! the pending proposals are discarded, because they would count again in a later vote. The new validator list is stored for the disruption
//! budget.
//!
//! A vote is refused if too few validators would be running afterward. This applies to removing a validator while others are down, and to
//! adding a validator that is down or still syncing.

mod ballots;
mod waits;
mod withdrawal;

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::quorum::{Liveness, Wait};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, warning};
use chain_verdict::Change;
use quorum_formats::address::Address;
use serde::Deserialize;
use serde_json::{Value, json};

pub use self::ballots::supporters;
use crate::facts::VoteMethods;
use crate::fault::{at as fault_at, refuse, refuse_with};
use crate::network::{Member, NetworkView, member_id};
use crate::nodes::party_of;
use crate::operation::report;
use crate::probe::{ChainProbe, MAX_WATCH_MS, NodeState};
use crate::rpc::Client;
use crate::voting::{StoredChain, methods, parse_validator};
use crate::{CHAIN, rpc, timeout, transitions};

/// The pause between two iterations of the voting loop, in milliseconds.
const POLL_INTERVAL_MS: u32 = 2000;

/// The maximum number of attempts to discard a pending vote.
const MAX_DISCARD_ATTEMPTS: u8 = 3;

/// The number of consecutive quorum checks that may fail. After that, validators that do not respond count as down.
const MAX_QUORUM_FAILURES: u8 = 3;

/// A vote on one address.
#[derive(Debug)]
pub(crate) struct Vote {
    methods: VoteMethods,
    /// `true` to add the target as a validator, `false` to remove it.
    join: bool,
    /// The address that is voted on.
    target: Address,
    probe: ChainProbe,
    /// Whether the vote is part of a key rotation. In a rotation, the operation waits for the other parties to vote even if this party runs
    /// no validator.
    is_rotation: bool,
    /// What the other parties must do before they vote.
    preparation: Option<Wait>,
    /// Whether to vote even if too few validators would run afterwards.
    allow_quorum_loss: bool,
    /// How many checks have found that too few validators would be running after the vote.
    quorum_failures: u8,
    /// The deadline for the new validator to connect and catch up.
    connect_by_ms: u64,
    /// The time by which votes that other parties cast earlier must have appeared in blocks. The operation waits until then to count those
    /// votes.
    counted_by_ms: Option<u64>,
    deadline_ms: u64,
    last_error: String,
    stored: StoredChain,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Args {
    #[serde(default)]
    validator: String,
    #[serde(default = "timeout::default_seconds")]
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
    let vote = Vote::new(topology, request, host, join);
    let args: Value = serde_json::from_str(&request.args).unwrap_or_default();
    if args.get("undo") == Some(&Value::Bool(true)) {
        // An operation that could not start has cast no vote.
        let Ok(vote) = vote else {
            return Ok(AsyncOperation::ready(Report::from_text("")));
        };
        return Ok(AsyncOperation::new(request.now_ms, |runner| async move {
            vote.withdraw(&runner).await
        }));
    }
    let vote = vote?;
    Ok(AsyncOperation::new(request.now_ms, |runner| {
        vote.run(runner)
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
        let probe = ChainProbe::new(topology, host)?;
        let (nodes, consensus) = (&probe.nodes, &probe.consensus);
        let identity = consensus.identity;
        let Some(methods) = methods(host, identity) else {
            let message = format!("{} does not support validator voting", consensus.kind);
            let hint = "add a member with `kubectl chain apply`, or remove one with `kubectl chain run raft-remove member=NODE`";
            return Err(refuse_with("consensus", "", message, hint));
        };
        let target = parse_validator(&args.validator, nodes, host, identity)?;
        let own = probe.node_of(&target.to_string().to_lowercase());
        if let Some(node) = own.filter(|node| join && crate::nodes::is_rpc_node(node)) {
            let message = format!("{} is an RPC node, which must not vote", node.name);
            let hint = "raise `nodes`, and vote for the new node";
            return Err(refuse_with("validator", "/validator", message, hint));
        }
        Ok(Self {
            methods,
            join,
            target,
            probe,
            is_rotation: false,
            preparation: None,
            allow_quorum_loss: args.allow_quorum_loss,
            quorum_failures: 0,
            connect_by_ms: timeout::deadline_ms(request, args.timeout / 4 * 3),
            counted_by_ms: None,
            deadline_ms: timeout::deadline_ms(request, args.timeout),
            last_error: "the chain has not counted the votes".to_owned(),
            stored: StoredChain::read(host),
        })
    }

    /// Makes the vote a step of a key rotation. The other parties must complete `preparation` before they vote.
    pub(crate) fn in_rotation(self, preparation: Option<Wait>) -> Self {
        Self {
            is_rotation: true,
            preparation,
            ..self
        }
    }

    pub(crate) async fn run(mut self, runner: StepRunner) -> Result<Report, Diagnostics> {
        let mut result = self.vote(runner.clone()).await;
        // The host undoes only the operations that a user runs.
        if let Some(faults) = result.as_mut().err().filter(|_| self.is_rotation) {
            faults.extend(self.withdraw(&runner).await.err().into_iter().flatten());
        }
        result
    }

    async fn vote(&mut self, runner: StepRunner) -> Result<Report, Diagnostics> {
        if self.probe.own_ids().next().is_none() {
            return Err(self.no_voters(&[]));
        }
        let client = Client {
            timeout_ms: rpc::REQUEST_TIMEOUT_MS,
            ..self.probe.client(&runner)
        };
        let mut retry =
            timeout::retry(&runner, POLL_INTERVAL_MS, self.deadline_ms).report_changes();
        while !retry.is_expired() {
            let mut states = self.probe.states(&runner, self.probe.own_ids()).await;
            states.retain(NodeState::lists_voters);
            let address = self.lowercase_target();
            let is_decided = |state: &&NodeState| state.validators.contains(&address) == self.join;
            if let Some(decided) = states.iter().find(is_decided)
                && states.iter().filter(is_decided).count() > states.len() / 2
            {
                return self.finish(&runner, &decided.validators).await;
            }
            let view = NetworkView::observe(&runner, &self.probe, &states).await;
            self.check_encoding(&view)?;
            if let Some(says) = self.awaited_target(&view, runner.now_ms())? {
                retry.pause(CHAIN, &says).await;
                continue;
            }
            if !states.first().is_some_and(|top| is_decided(&top))
                && let Some(report) = self.round(&client, &states, &view).await?
            {
                return Ok(report);
            }
            retry
                .pause(CHAIN, "waiting for the votes to be counted")
                .await;
        }
        Err(self.timed_out())
    }

    /// Fails if the new validator's BFT message encoding is incompatible with the other validators. If that validator were added, the
    /// consensus round would time out whenever it is the proposer.
    fn check_encoding(&self, view: &NetworkView) -> Result<(), Diagnostics> {
        let target = self.target_id();
        let mismatch = view.mismatch(&target).filter(|found| found.is_certain);
        let Some(mismatch) = mismatch.filter(|_| self.join && !self.allow_quorum_loss) else {
            return Ok(());
        };
        let name = self.probe.nodes.describe(&target);
        let message = format!("{name} cannot be a validator: {}", mismatch.reason());
        let hint = mismatch.remedy(&self.probe, &target);
        Err(refuse_with("encoding", "", message, hint))
    }

    /// Checks that the node to add is connected and in sync. If it is not, returns a description of what the vote is waiting for. An
    /// inactive validator would make the round time out whenever it is the proposer. Fails if the node is still catching up at the
    /// deadline.
    fn awaited_target(
        &self,
        view: &NetworkView,
        now_ms: u64,
    ) -> Result<Option<String>, Diagnostics> {
        let (target, nodes) = (self.target_id(), &self.probe.nodes);
        let Some(member) = view.member(&target).filter(|member| {
            self.join && !self.allow_quorum_loss && member.state != Liveness::Alive
        }) else {
            return Ok(None);
        };
        let (name, can_wait) = (nodes.describe(&target), now_ms < self.connect_by_ms);
        if member.state != Liveness::CatchingUp {
            let may_connect =
                party_of(&target).is_some() || (member.is_own && member.height.is_some());
            return Ok((can_wait && may_connect).then(|| format!("waiting for {name} to connect")));
        }
        if can_wait {
            return Ok(Some(format!(
                "waiting for {name} to catch up ({})",
                member.reason
            )));
        }
        let message = format!(
            "{name} cannot vote yet, because it is catching up ({})",
            member.reason
        );
        let hint = format!(
            "run the same command again when {name} has the newest block; to see its height, run: {} --probe",
            nodes.chain_command("status")
        );
        Err(refuse_with("behind", "", message, hint))
    }

    /// Casts the missing votes. Returns a report if other parties must vote too.
    async fn round(
        &mut self,
        client: &Client,
        states: &[NodeState],
        view: &NetworkView,
    ) -> Result<Option<Report>, Diagnostics> {
        let Some(top) = states.first() else {
            self.last_error = "no node lists the validators".to_owned();
            return Ok(None);
        };
        if !self.join && top.validators.len() == 1 {
            return Err(refuse("validator", "", "cannot remove the last validator"));
        }
        if view.has_lost_quorum() {
            self.last_error = view.quorum_error(&self.probe, |_| false).message;
        }
        if let Some(message) = self.quorum_loss(view) {
            self.quorum_failures = self.quorum_failures.saturating_add(1);
            if self.quorum_failures < MAX_QUORUM_FAILURES {
                // The cause may be just one lost response, so try again.
                return Ok(None);
            }
            let hint = "start these nodes and check their peers with `kubectl chain status --probe`, or add allowQuorumLoss=true, which halts the chain";
            return Err(refuse_with("quorum", "", message, hint));
        }
        let (own, mut missing): (Vec<&Member>, Vec<&Member>) =
            view.voters().partition(|member| member.is_own);
        if own.is_empty() && !self.is_rotation {
            return Err(self.no_voters(&missing));
        }
        self.cast(client, states, top).await;
        let (runner, count) = (&client.runner, top.validators.len());
        let needed = count / 2 + 1;
        if own.len() >= needed {
            return Ok(None);
        }
        let supporters =
            ballots::supporters(runner, &self.probe, top, self.target, self.join).await;
        missing.retain(|member| !supporters.contains(&member.id));
        let cast = count - missing.len();
        // Allow time for every validator to propose one block. A vote becomes visible only in the next block that its validator proposes.
        let timing = self.probe.timing;
        let period = timing.steady_period_ms().unwrap_or(timing.period_ms);
        let turn_ms = period.saturating_mul(count as u64 + 1);
        let remaining_ms = self.deadline_ms.saturating_sub(runner.now_ms());
        let counted_by_ms = *self
            .counted_by_ms
            .get_or_insert(runner.now_ms() + turn_ms.min(MAX_WATCH_MS).min(remaining_ms / 2));
        if cast >= needed || (runner.now_ms() < counted_by_ms && !view.has_lost_quorum()) {
            return Ok(None);
        }
        self.await_others(runner, &missing, cast, needed)
            .await
            .map(Some)
    }

    /// Casts the vote on each validator that does not have it pending yet.
    async fn cast(&mut self, client: &Client, states: &[NodeState], top: &NodeState) {
        let proposal = (self.lowercase_target(), self.join);
        let missing = states.iter().filter(|state| {
            self.probe.is_validator(top, &state.id) && !state.proposals.contains(&proposal)
        });
        let missing: Vec<String> = missing.map(|state| state.id.clone()).collect();
        let params = json!([self.target.to_string(), self.join]);
        let says = format!("voting to make {} {}", self.target, self.target_state());
        let answers = client
            .call_all(&missing, &says, &self.methods.propose, &params)
            .await;
        if let Some(Err(error)) = answers.iter().rfind(|answer| answer.is_err()) {
            error.message().clone_into(&mut self.last_error);
        }
    }

    /// Discards the pending votes after the vote is decided, and stores the new validators.
    async fn finish(&self, runner: &StepRunner, members: &[String]) -> Result<Report, Diagnostics> {
        let (pending, mut notes) = (self.discard(runner).await, Vec::new());
        if !pending.is_empty() {
            let message = format!(
                "cannot confirm that the pending vote was discarded on {}; it could count in a later vote",
                pending.join(", ")
            );
            let hint = "run the same command again when these nodes are running";
            notes.push(warning("vote", "", message).hint(hint));
        }
        let mut stored = self.stored.clone();
        let addresses = members
            .iter()
            .filter_map(|address| address.parse::<Address>().ok());
        stored.validators = addresses.map(|address| address.to_string()).collect();
        stored.open_votes.remove(&self.lowercase_target());
        stored
            .open_votes
            .retain(|target, vote| members.contains(target) != vote.join);
        stored.store(runner).await?;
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

    fn lowercase_target(&self) -> String {
        self.target.to_string().to_ascii_lowercase()
    }

    fn target_id(&self) -> String {
        member_id(&self.probe, &self.lowercase_target())
    }

    /// Checks that enough validators are known to be running to form a quorum after the vote. Returns an error message if there are too
    /// few. Returns `None` if the quorum is already lost, because the vote then cannot break it.
    fn quorum_loss(&self, view: &NetworkView) -> Option<String> {
        let mut change = Change::default();
        let changed = if self.join {
            &mut change.joining
        } else {
            &mut change.leaving
        };
        changed.insert(self.target_id());
        // A validator that has only missed a request must not make the quorum look lost, because every vote would then seem harmless.
        if view.has_lost_quorum() {
            change.returning = view.silent_voters();
        }
        let refusal = view.refusal(&change, |shortage| {
            let absent = shortage.absent.iter();
            let down: Vec<String> = absent.clone().map(|id| self.probe.nodes.describe(id)).collect();
            let mismatch = absent.clone().find_map(|id| view.mismatch(id));
            let count = shortage.members.len();
            format!(
                "the change would break quorum: {} of {count} validators must run, with {} down: {}{}",
                self.probe.consensus.needed(count),
                down.len(),
                down.join(", "),
                mismatch.map_or_else(String::new, |found| format!(" ({})", found.reason()))
            )
        });
        refusal.filter(|_| !self.allow_quorum_loss)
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
}

/// Whether a vote's report shows that the vote is decided.
pub(crate) fn is_decided(report: &Report) -> bool {
    serde_json::from_str::<Value>(&report.table).is_ok_and(|table| table.get("in").is_some())
}

/// Refuses to vote if a transition moves validator selection to a contract. GoQuorum would still write votes into blocks, and Besu
/// never imports such blocks. Even a vote cast before the transition may still be pending when the transition activates.
pub(crate) fn check_no_contract(what: &Request) -> Result<(), Diagnostics> {
    let options: Value = serde_json::from_str(&what.options).unwrap_or_default();
    let mut all = transitions::read(&options)?.into_iter().flatten();
    let Some((block, contract)) =
        all.find_map(|transition| Some((transition.block, transition.validator_contract?)))
    else {
        return Ok(());
    };
    let message =
        format!("cannot vote: contract {contract} manages the validators from block {block}");
    let hint = "send a transaction to the contract to change the validators; to vote before that block, remove the transition";
    Err(refuse_with("vote", "", message, hint))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CLIENT, CONSENSUS, fixture};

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
    fn a_vote_accepts_timeout() {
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
        assert_eq!(
            deadline(json!({"validator": "node3", "timeout": 7})),
            Some(7000)
        );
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
