//! The hook `gate`: waits until a restarted node takes part in the consensus again, so that the next node may be restarted.
//!
//! Pod readiness is not enough. GoQuorum is ready as soon as it listens, and Besu as soon as it has one peer. Equal heights are not enough
//! either. A validator can have all blocks and still lack connections, or be in another round than the others. If the next validator
//! stopped then, the chain would halt until the rounds line up. So the hook waits until the restarted validator has proposed a block.

use std::fmt;

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::quorum::Pace;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Report, Request, Topology, warning};
use quorum_service::fault::refuse_with;
use quorum_service::network::NetworkView;
use quorum_service::operation::report;
use quorum_service::probe::{ChainProbe, MAX_WATCH_MS, NodeState, POLL_INTERVAL_MS};
use quorum_service::rpc::RpcError;
use quorum_service::{identity, raft_cluster, restart_validators};
use serde_json::json;

/// The name of the operation.
pub const NAME: &str = "catch-up";

/// How many other nodes are asked for their height.
const MAX_ASKED_NODES: usize = 4;

/// After this many consecutive failed requests, the node counts as unreachable, and the check relies on pod readiness alone.
const MAX_FAILED_REQUESTS: u8 = 5;

/// The pause after a failed request.
const RETRY_PAUSE_MS: u32 = 1000;

/// The timeout of the check. It is reset whenever a lagging node imports a block.
const TIMEOUT_MS: u64 = 600_000;

/// The time between two messages about a lagging node.
const REPORT_EVERY_MS: u64 = 15_000;

/// How long to wait for connections. GoQuorum dials a peer again after 35 s, Besu after 60 s.
const PEERS_TIMEOUT_MS: u64 = 90_000;

/// The longest time to wait for the restarted node's turn to propose, in milliseconds. If a full cycle through all validators takes longer,
/// the check accepts a new block from any validator.
const MAX_ROTATION_MS: u64 = 120_000;

/// After this many overdue blocks in a row, the chain counts as halted. That is enough for three round changes.
const MAX_MISSED_BLOCKS: u32 = 8;

/// Returns the descriptor entry of the operation.
pub fn operation() -> Operation {
    Operation {
        name: NAME.to_owned(),
        summary: "wait until a restarted node rejoins the consensus".to_owned(),
        kind: "node".to_owned(),
        hook: "gate".to_owned(),
        ..Operation::default()
    }
}

/// Starts the check for the node that the request is about.
pub fn start(
    topology: Topology,
    request: Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let probe = ChainProbe::new(topology, host)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let id = request.subject.as_str();
        let others = probe.own_ids().filter(|other| *other != id);
        let others = probe.states(&runner, others.take(MAX_ASKED_NODES)).await;
        let Some(top) = others.first() else {
            check_key(&probe, probe.state(&runner, id).await.as_ref())?;
            return Ok(report("no other node responds", &json!({}), Vec::new()));
        };
        let gate = Gate {
            runner: &runner,
            probe: &probe,
            id,
            started_ms: runner.now_ms(),
            start_height: top.height,
            peers: others.len() as u64,
            scanned_height: top.height,
            waiting_since: None,
        };
        gate.wait().await
    }))
}

fn check_key(probe: &ChainProbe, state: Option<&NodeState>) -> Result<(), Diagnostics> {
    let mismatch = state.and_then(|state| {
        Some(identity::mismatch(
            &probe.nodes,
            &state.id,
            state.wrong_key?,
        ))
    });
    mismatch.map_or(Ok(()), |error| {
        Err(vec![Diagnostic {
            path: String::new(),
            ..error
        }])
    })
}

/// The condition that the restarted node has not met yet, and that the check is waiting for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Missing {
    Blocks(u64),
    Peers,
    Leader,
    NewBlock,
    Proposal,
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Blocks(height) => write!(f, "catch up to block {height}"),
            Self::Peers => f.write_str("connect to its peers"),
            Self::Leader => f.write_str("find the Raft leader"),
            Self::NewBlock => f.write_str("receive a new block"),
            Self::Proposal => f.write_str("propose a block"),
        }
    }
}

struct Gate<'a> {
    runner: &'a StepRunner,
    probe: &'a ChainProbe,
    id: &'a str,
    started_ms: u64,
    /// The height of the other nodes when the check started.
    start_height: u64,
    /// The number of other nodes that answered when the check started.
    peers: u64,
    /// The last block that was checked for a proposal by the restarted node. No such proposal has been found so far.
    scanned_height: u64,
    /// The height at which the check started to wait for the node's proposal. Set once all other conditions are met.
    waiting_since: Option<u64>,
}

impl Gate<'_> {
    async fn wait(mut self) -> Result<Report, Diagnostics> {
        let (runner, probe) = (self.runner, self.probe);
        let name = probe.nodes.name(self.id);
        let gap = probe.timing.max_gap_ms(true, 1).unwrap_or(MAX_WATCH_MS);
        let (mut height, mut due_ms) = (self.start_height, self.started_ms.saturating_add(gap));
        let (mut failed_requests, mut missed_blocks, mut announced) = (0, 0, None);
        let (mut pace, mut advanced_ms, mut reported_ms) =
            (Pace::default(), self.started_ms, self.started_ms);
        while failed_requests < MAX_FAILED_REQUESTS {
            let Some(state) = probe.state(runner, self.id).await else {
                failed_requests += 1;
                runner.sleep(self.id, "", RETRY_PAUSE_MS).await;
                continue;
            };
            failed_requests = 0;
            check_key(probe, Some(&state))?;
            let Some(missing) = self.missing(&state).await else {
                let text = format!("{name} is back at block {}", state.height);
                return Ok(report(text, &json!({}), Vec::new()));
            };
            if missing == Missing::Proposal && self.disagrees_on_order(&state) {
                return self.order_mismatch(&state);
            }
            if missing == Missing::Proposal && announced != Some(missing) && state.client.is_some()
            {
                self.check_encoding().await?;
            }
            let now_ms = runner.now_ms();
            let needs_others = !matches!(missing, Missing::Blocks(_) | Missing::Peers);
            if state.height > height || !needs_others {
                height = height.max(state.height);
                (missed_blocks, due_ms) = (0, now_ms.saturating_add(gap));
            } else if now_ms > due_ms {
                (missed_blocks, due_ms) = (missed_blocks + 1, now_ms.saturating_add(gap));
                if let Some(reason) = self.halted_anyway(height, missed_blocks).await? {
                    return Ok(unverified(format!("{name} cannot {missing}: {reason}")));
                }
            }
            let is_importing = matches!(missing, Missing::Blocks(target) if pace.record(now_ms, state.height, target));
            if is_importing {
                advanced_ms = now_ms;
            } else if now_ms.saturating_sub(advanced_ms) > TIMEOUT_MS {
                let message = format!("{name} did not {missing} in {} s", TIMEOUT_MS / 1000);
                let hint = probe.nodes.command(&format!("logs {name}"));
                return Err(refuse_with(NAME, "", message, hint));
            }
            let says = match announced.replace(missing) {
                _ if is_importing && now_ms.saturating_sub(reported_ms) >= REPORT_EVERY_MS => {
                    reported_ms = now_ms;
                    format!(
                        "waiting: {name} has {} of {} blocks{}",
                        state.height,
                        self.start_height,
                        pace.suffix()
                    )
                }
                Some(before) if before == missing => String::new(),
                _ => format!("waiting for {name} to {missing}"),
            };
            runner.sleep(self.id, &says, POLL_INTERVAL_MS).await;
        }
        let message = format!("{name} is ready but does not respond, so its state is unknown");
        Ok(unverified(message))
    }

    async fn missing(&mut self, state: &NodeState) -> Option<Missing> {
        let (probe, timing) = (self.probe, self.probe.timing);
        if state.height < self.start_height {
            return Some(Missing::Blocks(self.start_height));
        }
        let waited_ms = self.runner.now_ms().saturating_sub(self.started_ms);
        if state.peers.is_some_and(|peers| peers < self.peers) && waited_ms < PEERS_TIMEOUT_MS {
            return Some(Missing::Peers);
        }
        if probe.is_raft() {
            return (!raft_cluster::has_leader(&state.raft_members)).then_some(Missing::Leader);
        }
        let period = timing
            .steady_period_ms()
            .or(state.has_pending.then_some(timing.period_ms))
            .filter(|period| *period <= MAX_WATCH_MS)?;
        if state.height == self.start_height {
            return Some(Missing::NewBlock);
        }
        let validators = state.validators.len() as u64;
        let is_own = |address: &String| probe.is_identity_of(address, self.id);
        let must_propose = probe.has_rounds()
            && probe.takes_turns()
            && state.validators.iter().any(is_own)
            && validators.saturating_mul(period) <= MAX_ROTATION_MS;
        if !must_propose {
            return None;
        }
        let scanned = self
            .scanned_height
            .max(state.height.saturating_sub(validators));
        for height in scanned + 1..=state.height {
            match probe.proposer(self.runner, self.id, height).await {
                Ok(address) if !is_own(&address) => self.scanned_height = height,
                Err(RpcError::Unreachable(_)) => break,
                // Old releases of GoQuorum do not report the proposer.
                Ok(_) | Err(RpcError::Refused(_)) => return None,
            }
        }
        Some(Missing::Proposal)
    }

    /// Fails immediately if the other validators cannot read the node's proposals. Without this check, the hook would wait for an accepted
    /// proposal until the timeout.
    async fn check_encoding(&self) -> Result<(), Diagnostics> {
        let probe = self.probe;
        let states = probe.states(self.runner, probe.own_ids()).await;
        let view = NetworkView::observe(self.runner, probe, &states).await;
        let Some(mismatch) = view.mismatch(self.id).filter(|found| found.is_certain) else {
            return Ok(());
        };
        let name = probe.nodes.name(self.id);
        let message = format!("{name} cannot propose a block: {}", mismatch.reason());
        Err(refuse_with(
            NAME,
            "",
            message,
            mismatch.remedy(probe, self.id),
        ))
    }

    /// Detects the GoQuorum bug in which nodes disagree on the order of the validators. Returns true if the chain's validator addresses can
    /// trigger that bug, and the node has missed three turns.
    fn disagrees_on_order(&mut self, state: &NodeState) -> bool {
        let since = *self.waiting_since.get_or_insert(state.height);
        let blocks = state.height.saturating_sub(since);
        blocks > 3 * state.validators.len() as u64
            && self.probe.has_ambiguous_order(&state.validators)
    }

    /// Handles a node whose proposals are rejected because the nodes disagree on the order of the validators. Aborts the rollout, because
    /// the next restart would halt the chain. If other parties also run validators, only warns instead, because the user cannot restart all
    /// validators alone.
    fn order_mismatch(&self, state: &NodeState) -> Result<Report, Diagnostics> {
        let (probe, name) = (self.probe, self.probe.nodes.name(self.id));
        let message = format!(
            "the proposals of {name} are rejected: GoQuorum orders these validators differently after a restart, so you \
             must restart all validators together once"
        );
        let is_own = |address: &String| probe.node_of(address).is_some_and(|node| !node.foreign);
        if !state.validators.iter().all(is_own) {
            return Ok(unverified(message));
        }
        let remedy = format!("run {} force=true", restart_validators::NAME);
        Err(refuse_with(NAME, "", message, probe.nodes.command(&remedy)))
    }

    /// Called when an expected block does not arrive. Fails if the chain halted after this node's restart. If the halt has a different
    /// cause, returns that cause. The rollout then continues, because it may be the fix.
    async fn halted_anyway(
        &self,
        height: u64,
        missed_blocks: u32,
    ) -> Result<Option<&'static str>, Diagnostics> {
        let probe = self.probe;
        let states = probe.states(self.runner, probe.own_ids()).await;
        let Some(top) = states.first().filter(|top| top.height <= height) else {
            return Ok(None);
        };
        if NetworkView::observe(self.runner, probe, &states)
            .await
            .has_lost_quorum()
        {
            return Ok(Some("too few voters are running"));
        }
        let halted_ms = self.started_ms.saturating_sub(top.time_ms);
        let idle_gap = probe.timing.max_gap_ms(false, 1);
        if idle_gap.is_some_and(|gap| halted_ms > gap.saturating_add(TIMEOUT_MS)) {
            return Ok(Some("the chain was halted before the restart"));
        }
        if missed_blocks < MAX_MISSED_BLOCKS {
            return Ok(None);
        }
        let name = probe.nodes.name(self.id);
        let message = format!("the chain has halted at block {height} after the restart of {name}");
        let remedy = if probe.has_rounds() {
            format!("run {}", restart_validators::NAME)
        } else {
            format!("logs {name}")
        };
        Err(refuse_with(NAME, "", message, probe.nodes.command(&remedy)))
    }
}

/// Builds the report for a node whose health could not be verified. The report has a warning, but lets the rolling restart continue.
fn unverified(message: String) -> Report {
    let notes = vec![warning(NAME, "", message.clone())];
    report(message, &json!({}), notes)
}
