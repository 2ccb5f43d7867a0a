//! The clients' `before-change` hook, which checks that all nodes can load a changed transition before it activates.
//!
//! A node that reaches a transition's block without knowing the transition keeps the old rules and forks. The hook therefore queries the
//! chain's height. It rejects an activation block that is in the past, or that the chain would reach before all nodes have restarted. The
//! error names the earliest safe block.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::change::Arguments;
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, warning};
use chain_verdict::has_quorum;
use quorum_formats::address::Address;
use serde_json::{Value, json};

use crate::facts::{ConsensusFacts, Identity, known};
use crate::fault::{at as fault_at, refuse_with};
use crate::member::MILLIS_PER_SECOND;
use crate::operation::step;
use crate::transitions::{self, PATH, Start, Transition};
use crate::voting::voting_address;
use crate::{CHAIN, CONSENSUS, Nodes, rpc};

/// The name of the operation.
pub const NAME: &str = "check-transitions";

/// The request timeout in milliseconds. It is short because a user is waiting for the command.
const REQUEST_TIMEOUT_MS: u32 = 5_000;

/// How many nodes are asked for the height.
const MAX_ASKED_NODES: usize = 3;

/// The time allowed for one node's restart, in milliseconds. Nodes restart one at a time.
pub const RESTART_MS: u64 = 60_000;

/// The block period to assume, as a lower bound in milliseconds, for a chain that produces blocks only when there are transactions.
const LEAST_PERIOD_MS: u64 = 50;

/// The call data of `getValidators()`.
const GET_VALIDATORS: &str = "0xb7ab4db5";

/// Returns the descriptor entry of the hook.
pub fn operation() -> Operation {
    Operation {
        name: NAME.to_owned(),
        summary: "check that changed transitions are far enough in the future".to_owned(),
        hook: "before-change".to_owned(),
        offline: true,
        ..Operation::default()
    }
}

/// Starts the hook.
pub fn start(
    all: Topology,
    what: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let asked: Arguments = serde_json::from_str(&what.args).map_err(fault_at("args", ""))?;
    let options: Value = serde_json::from_str(&what.options).map_err(fault_at("options", ""))?;
    let before = transitions::read(&asked.before)?;
    // Without previous options to compare with, treat the transitions as unchanged.
    let after = match &asked.before {
        Value::Null => None,
        _ => transitions::read(&options)?,
    };
    let is_dropped = after.is_none()
        && before
            .as_ref()
            .is_some_and(|transitions| !transitions.is_empty());
    let (before, after) = (by_start(before), by_start(after));
    let starts: BTreeSet<Start> = before.keys().chain(after.keys()).copied().collect();
    let changed = starts
        .into_iter()
        .filter(|start| before.get(start) != after.get(start));
    let consensus: Option<ConsensusFacts> = known(host, CHAIN, CONSENSUS);
    let period = consensus.map_or(MILLIS_PER_SECOND, |facts| facts.block_period_ms);
    let periods = before
        .values()
        .filter_map(|transition| transition.block_period);
    let period = periods
        .map(|seconds| seconds.saturating_mul(MILLIS_PER_SECOND))
        .fold(period, u64::min);
    let port = rpc::port(&all);
    let nodes = Nodes::new(all);
    let own: Vec<String> = nodes.own().map(|node| node.id.clone()).collect();
    let query = Query {
        port,
        now: what.now_ms / MILLIS_PER_SECOND,
        changed: changed.collect(),
        after,
        is_dropped,
        period_ms: period.max(LEAST_PERIOD_MS),
        restarting: u64::try_from(own.len()).unwrap_or(u64::MAX),
        ready: asked
            .ready
            .into_iter()
            .filter(|id| own.contains(id))
            .take(MAX_ASKED_NODES)
            .collect(),
        validators: nodes
            .all()
            .filter_map(|node| voting_address(host, &node.id, Identity::Node))
            .collect(),
        has_others: crate::bootnodes::is_shared(&nodes, host),
        allow_quorum_loss: asked.allow_quorum_loss,
        is_offline: asked.offline,
    };
    Ok(AsyncOperation::new(what.now_ms, |runner| query.run(runner)))
}

fn by_start(all: Option<Vec<Transition>>) -> BTreeMap<Start, Transition> {
    let all = all.unwrap_or_default();
    all.into_iter()
        .map(|transition| (transition.start(), transition))
        .collect()
}

/// The inputs of the check.
struct Query {
    port: String,
    /// The current time in seconds.
    now: u64,
    /// The activation block or time of each new, changed or removed transition.
    changed: Vec<Start>,
    /// The requested transitions.
    after: BTreeMap<Start, Transition>,
    /// Whether the `transitions` option was removed entirely.
    is_dropped: bool,
    /// The shortest block period that the chain has had so far.
    period_ms: u64,
    /// How many nodes restart.
    restarting: u64,
    /// The ready nodes, which can be queried.
    ready: Vec<String>,
    /// The validator addresses of all nodes.
    validators: BTreeSet<Address>,
    /// Whether other parties have nodes.
    has_others: bool,
    allow_quorum_loss: bool,
    /// Whether the change goes to an output folder.
    is_offline: bool,
}

impl Query {
    async fn run(self, runner: StepRunner) -> Result<Report, Diagnostics> {
        if self.changed.is_empty() {
            return Ok(report(String::new(), Vec::new()));
        }
        if self.is_dropped {
            return Err(refuse_with(
                "transitions",
                PATH,
                "option `transitions` was removed, but the nodes would keep their stored transitions",
                "keep the transitions that are already active in the list; `transitions: []` cancels all future transitions",
            ));
        }
        if self.is_offline {
            // The height is unknown, so this refuses only what would be too early even for a new chain.
            let mut notes = self.check_starts(0)?;
            let blocks = self
                .changed
                .iter()
                .filter(|start| matches!(start, Start::Block(_)));
            notes.extend(blocks.map(|start| {
                let message = format!("apply this directory only if all nodes can restart before {start}; the directory does not show the height");
                warning("transitions", PATH, message)
            }));
            return Ok(report(String::new(), notes));
        }
        let height = match self.height(&runner).await {
            Ok(height) => height,
            Err(why) if self.allow_quorum_loss => {
                let message = format!("cannot check that the transitions are in the future: {why}");
                let notes = vec![warning("transitions", PATH, message)];
                return Ok(report(String::new(), notes));
            }
            Err(why) => {
                return Err(refuse_with(
                    "transitions",
                    PATH,
                    format!("cannot get the block height from any node: {why}"),
                    "start the chain first; if its nodes cannot start, use --allow-quorum-loss to skip this check",
                ));
            }
        };
        let mut notes = self.check_starts(height)?;
        for transition in self
            .changed
            .iter()
            .filter_map(|start| self.after.get(start))
        {
            if let Some(contract) = &transition.validator_contract {
                self.check_contract(&runner, contract).await?;
            }
        }
        if self.has_others {
            let message = "other parties must apply the same transitions before the first of them activates, or their nodes will fork";
            notes.push(warning("transitions", PATH, message));
        }
        let lines: Vec<String> = self
            .changed
            .iter()
            .map(|start| self.line(*start, height))
            .collect();
        Ok(report(lines.join("\n"), notes))
    }

    /// Refuses changes to transitions that are already active. Also refuses a transition that would activate before all nodes have
    /// restarted, unless the user has accepted that risk.
    fn check_starts(&self, height: u64) -> Result<Diagnostics, Diagnostics> {
        let restarts = self.restarting.saturating_mul(RESTART_MS);
        let mut notes = Vec::new();
        for &start in &self.changed {
            let (current, first) = match start {
                Start::Block(_) => {
                    let blocks = restarts.div_ceil(self.period_ms).saturating_add(1);
                    (
                        Start::Block(height),
                        Start::Block(height.saturating_add(blocks)),
                    )
                }
                Start::Time(_) => {
                    let first = self.now.saturating_add(restarts / MILLIS_PER_SECOND);
                    (Start::Time(self.now), Start::Time(first))
                }
            };
            if start >= first {
                continue;
            }
            let hint = format!(
                "use {first} or later, so that all nodes have time to restart; do not change transitions that are already active"
            );
            if start <= current {
                let message = format!(
                    "cannot change the transition at {start}: the chain is already at {current}"
                );
                return Err(refuse_with("transitions", PATH, message, hint));
            }
            let message = format!(
                "the transition at {start} activates in {}, before all {} nodes can restart; nodes that have not restarted would fork",
                self.time_until(start, height),
                self.restarting,
            );
            if !self.allow_quorum_loss {
                return Err(refuse_with("transitions", PATH, message, hint));
            }
            notes.push(warning("transitions", PATH, message).hint(hint));
        }
        Ok(notes)
    }

    /// Checks the validator list in the validator contract. Fails if too few of the listed addresses belong to known nodes to form a
    /// quorum.
    async fn check_contract(&self, runner: &StepRunner, contract: &str) -> Result<(), Diagnostics> {
        let params = json!([{"to": contract, "data": GET_VALIDATORS}, "latest"]);
        let answer = self.ask(runner, "eth_call", &params).await;
        let answer = answer.map_err(|why| {
            let message = format!("cannot read the validators from contract {contract}: {why}");
            refuse_with(
                "transitions",
                PATH,
                message,
                "the contract must implement `getValidators()`",
            )
        })?;
        let named = addresses(answer.as_str().unwrap_or_default());
        let present = named
            .iter()
            .filter(|address| self.validators.contains(address))
            .count();
        let needed = Needed::TwoThirds.of(named.len());
        if named.is_empty() {
            return Err(refuse_with(
                "transitions",
                PATH,
                format!("contract {contract} lists no validators, so the chain would halt"),
                "deploy the contract and register this chain's nodes in it before you add the transition",
            ));
        }
        if !has_quorum(Needed::TwoThirds, named.len(), present) && !self.allow_quorum_loss {
            return Err(refuse_with(
                "transitions",
                PATH,
                format!(
                    "contract {contract} lists {} validators and quorum requires {needed}, but this chain has only {present} of them",
                    named.len()
                ),
                "register more of this chain's nodes in the contract; to list the current validators, run: kubectl chain run validators",
            ));
        }
        Ok(())
    }

    /// Returns the chain's height, or an error message if no node reports it.
    async fn height(&self, runner: &StepRunner) -> Result<u64, String> {
        let answer = self.ask(runner, "eth_blockNumber", &json!([])).await?;
        rpc::quantity(&answer).ok_or_else(|| format!("invalid block number {answer}"))
    }

    /// Calls `method` on each ready node in turn, and returns the first successful result.
    async fn ask(
        &self,
        runner: &StepRunner,
        method: &str,
        params: &Value,
    ) -> Result<Value, String> {
        let mut last = "no node is ready".to_owned();
        for node in &self.ready {
            let act = rpc::request(&self.port, method, params);
            let outcome = runner.act(step(node, "", REQUEST_TIMEOUT_MS, act)).await;
            match rpc::result(Some(&outcome)) {
                Ok(answer) => return Ok(answer),
                Err(fault) => last = format!("{node}: {}", fault.message()),
            }
        }
        Err(last)
    }

    /// Returns a one-line description of the rule changes at one activation block or time (`start`). The line is shown in the plan.
    fn line(&self, start: Start, height: u64) -> String {
        let rules = match self.after.get(&start) {
            Some(transition) => {
                let rules: Vec<String> =
                    transition.rules().into_iter().map(|rule| rule.1).collect();
                rules.join(", ")
            }
            None => "transition canceled".to_owned(),
        };
        format!(
            "from {start}: {rules} (current block {height}, in about {})",
            self.time_until(start, height)
        )
    }

    fn time_until(&self, start: Start, height: u64) -> String {
        duration(match start {
            Start::Block(block) => {
                block.saturating_sub(height).saturating_mul(self.period_ms) / MILLIS_PER_SECOND
            }
            Start::Time(time) => time.saturating_sub(self.now),
        })
    }
}

/// A number of seconds for a message, such as `5 min`.
pub fn duration(seconds: u64) -> String {
    match seconds {
        0..=119 => format!("{seconds} s"),
        120..=7199 => format!("{} min", seconds / 60),
        _ => format!("{} h", seconds / 3600),
    }
}

fn report(text: String, notes: Diagnostics) -> Report {
    Report {
        text,
        table: "{}".to_owned(),
        files: Vec::new(),
        notes,
    }
}

/// Decodes the addresses that `getValidators()` returns. The result consists of 32-byte words, of which the first two are an offset and
/// a length.
fn addresses(result: &str) -> Vec<Address> {
    let digits = result.trim_start_matches("0x").as_bytes();
    let words = digits.as_chunks::<64>().0.iter().skip(2);
    words
        .filter_map(|word| {
            let address = std::str::from_utf8(word.get(24..)?).ok()?;
            format!("0x{address}").parse().ok()
        })
        .collect()
}

#[cfg(test)]
mod tests;
