//! The hook `health`: checks whether the network as a whole can commit transactions.
//!
//! On a healthy network it sends one request to each node, compares block hashes, and waits for one block if a block is due.

mod encodings;
mod joined;
mod parties;
pub mod pool;
mod raft;
mod validators;
mod votes;

use chain_plugin_sdk::async_operation::{AsyncOperation, Retry, StepRunner, join};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::health::{Answer, Arguments, PERMANENT};
use chain_plugin_sdk::{
    Diagnostic, Diagnostics, Host, Report, Request, Severity, Topology, error, warning,
};
use quorum_service::fault::at as fault_at;
use quorum_service::fork::{self, Fork, SYNC_TIMEOUT_MS};
use quorum_service::network::{NO_PEERS, NetworkView, TOLERATED_LAG};
use quorum_service::operation::report;
use quorum_service::probe::{ChainProbe, MAX_WATCH_MS, NodeState, POLL_INTERVAL_MS, Progress};
use quorum_service::rotation::GOQUORUM;
use quorum_service::{identity, restart_validators};
use serde_json::json;

/// The name of the operation.
pub const NAME: &str = "health";

/// The lag, in blocks, above which a syncing node counts as not ready.
const FAR_BEHIND: u64 = 10;

/// The error codes that indicate an outage, in which the chain cannot commit transactions. An error about a single node is never an outage,
/// even with one of these codes.
const OUTAGES: [&str; 6] = [
    "quorum",
    "stalled",
    "raft",
    "no-peers",
    encodings::CODE,
    pool::CODE,
];

/// Returns the descriptor entry of the operation.
pub fn operation() -> Operation {
    Operation {
        // Request permission to run commands in GoQuorum's container. The hook reads GoQuorum's log to detect a fork between parties.
        exec: vec![GOQUORUM.to_owned()],
        ..plugin_pods::descriptor::health("check that the network can commit transactions")
    }
}

/// Starts the check.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let args: Arguments = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let probe = ChainProbe::new(topology, host)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        Ok(summary(check(&runner, &probe, &args).await))
    }))
}

fn summary(notes: Diagnostics) -> Report {
    let is_error = |note: &&Diagnostic| note.severity == Severity::Error;
    let errors = notes.iter().filter(is_error).count();
    let text = format!("errors: {errors}, warnings: {}", notes.len() - errors);
    let outages = notes.iter().filter(is_error);
    let outages = outages.filter(|note| note.path.is_empty() && OUTAGES.contains(&&*note.code));
    let outages = Answer::new(outages.map(|note| note.message.clone())).outages;
    report(text, &json!({"errors": errors, "outages": outages}), notes)
}

async fn check(runner: &StepRunner, probe: &ChainProbe, args: &Arguments) -> Diagnostics {
    let nodes = &probe.nodes;
    let running = probe.own_ids().filter(|id| args.is_running(id));
    let mut states = probe.states(runner, running).await;
    let mismatch = |state: &NodeState| Some(identity::mismatch(nodes, &state.id, state.wrong_key?));
    let mut mismatches: Diagnostics = states.iter().filter_map(mismatch).collect();
    if !mismatches.is_empty() {
        // Report only the wrong node keys and a lost quorum. Most other findings would just be symptoms of a wrong key.
        let view = NetworkView::observe(runner, probe, &states).await;
        mismatches.extend(
            view.has_lost_quorum()
                .then(|| view.quorum_error(probe, |id| !args.is_running(id))),
        );
        return mismatches;
    }
    let Some(top) = states.first() else {
        let message = "no node responds, so the health of the network is unknown";
        return vec![warning(NAME, "", message)];
    };
    if probe.awaits_admission(top) {
        let message =
            "no node has a block yet; the other parties may still have to add these nodes";
        return vec![warning(NAME, "", message)];
    }
    let forks = fork::exclude(runner, probe, &mut states).await;
    let errors = forks.iter().flat_map(|fork| fork_errors(probe, fork));
    let mut findings: Diagnostics = errors.collect();
    let Some(top) = states.first().filter(|_| findings.is_empty()) else {
        return findings;
    };
    let view = &NetworkView::observe(runner, probe, &states).await;
    if let Some(note) = parties::fork(runner, probe, view, top).await {
        return vec![note];
    }
    let needs_network = joined::needs_network(probe, top);
    if needs_network && let Some(note) = joined::disconnected(probe, view, &states) {
        return vec![note];
    }
    // If this party's nodes are behind another party and import no blocks, report only that. These nodes have an outdated list of voters,
    // and the rest of the network may still work.
    if view.ahead_of(top.height).is_some() {
        let behind = lagging_nodes(runner, probe, view, &states).await;
        if behind.iter().any(|note| note.severity == Severity::Error) {
            return behind;
        }
    }
    findings.extend(encodings::check(probe, view));
    if findings.iter().any(|note| note.severity == Severity::Error) {
        return findings;
    }
    if has_lost_quorum(runner, probe, view, &states, args).await {
        return vec![view.quorum_error(probe, |id| !args.is_running(id))];
    }
    let mut absent = view.absent().count();
    if probe.is_raft() {
        findings.extend(raft::check(probe, &states, args));
    } else {
        findings.extend(validators::without_node(probe, view, top));
        findings.extend(parties::missing_connections(probe, view));
        findings.extend(votes::check(runner, probe, view, &states).await);
    }
    let gas_warning = if needs_network {
        None
    } else {
        pool::high_gas_limit(runner, probe, top).await
    };
    let is_alone = states.len() == 1 && view.voters().count() <= 1;
    for state in states.extract_if(.., |state| state.peers == Some(0) && !is_alone) {
        let name = nodes.name(&state.id);
        let message = format!("{name} has no peers, so it cannot exchange transactions or blocks");
        findings.push(
            error("no-peers", &state.id, message).hint(nodes.command(&format!("restart {name}"))),
        );
    }
    // If errors were already found, report them without waiting for a block. These errors already explain why the chain stalls.
    if findings.iter().any(|note| note.severity == Severity::Error) {
        return findings;
    }
    // Allow one extra round. After the turn of an absent validator, a stale timer in GoQuorum sometimes delays the block by that much.
    let longer_gap = probe.timing.max_gap_ms(true, absent + 1);
    if probe.has_rounds() && longer_gap.is_some_and(|gap| gap <= MAX_WATCH_MS) {
        absent += 1;
    }
    let (halted, lagging) = join(
        commits(runner, probe, view, states.clone(), absent, needs_network),
        lagging_nodes(runner, probe, view, &states),
    )
    .await;
    // Report a high gas limit only on a working chain, because the fix needs new blocks.
    findings.extend(if halted.is_empty() {
        Vec::from_iter(gas_warning)
    } else {
        halted
    });
    findings.extend(lagging);
    findings
}

/// Returns whether the health check should report a lost quorum. It should not if errors about individual nodes already explain the
/// problem. It also should not if the unreachable voters still produce blocks. In that case, only the API server of their cluster is
/// unreachable.
async fn has_lost_quorum(
    runner: &StepRunner,
    probe: &ChainProbe,
    view: &NetworkView,
    states: &[NodeState],
    args: &Arguments,
) -> bool {
    if !view.has_lost_quorum() || view.absent().any(|member| member.reason == NO_PEERS) {
        return false;
    }
    let mut absent = view.absent();
    !absent.any(|member| member.is_own && args.is_running(&member.id))
        || probe.progress(runner, states, 0).await != Progress::Advancing
}

/// Checks that the chain produces blocks on schedule, and that the blocks include the pending transactions.
async fn commits(
    runner: &StepRunner,
    probe: &ChainProbe,
    view: &NetworkView,
    mut states: Vec<NodeState>,
    absent: usize,
    needs_network: bool,
) -> Diagnostics {
    let started_ms = runner.now_ms();
    let mut progress = probe.progress(runner, &states, absent).await;
    let mut notes = Diagnostics::new();
    if progress == Progress::Advancing {
        notes.extend(pool::empty_blocks(runner, probe, &states).await);
    } else if let Progress::Stalled(_) = progress
        && let Some(node) = states.iter().find(|state| state.has_pending)
        && let Some(waiting) = pool::executable(runner, probe, node).await
    {
        if let Some(cause) = pool::endless_loop(runner, probe, &node.id, &waiting).await {
            return vec![cause];
        }
        // If no pending transaction is executable, check the progress again as if the pools were empty. Such transactions do not trigger a
        // block.
        if waiting.is_empty() && probe.timing.steady_period_ms().is_none() {
            for state in &mut states {
                state.has_pending = false;
            }
            progress = probe.progress(runner, &states, absent).await;
        }
    }
    notes.extend(if needs_network {
        joined::progress_note(started_ms, probe, &states, progress)
    } else {
        stall(probe, view, &states, progress)
    });
    notes
}

/// Returns the note for nodes that are still importing old blocks. `is_far` is true if the nodes are so far behind that applications cannot
/// use them.
fn catching_up(probe: &ChainProbe, message: String, is_far: bool) -> Diagnostic {
    if !is_far {
        return warning("behind", "", message);
    }
    let hint = format!(
        "wait, and check again: {} --probe",
        probe.nodes.chain_command("status")
    );
    error("behind", "", message).hint(hint)
}

fn fork_errors(probe: &ChainProbe, fork: &Fork) -> Diagnostics {
    let nodes = &probe.nodes;
    // A Clique fork is not permanent. Once the nodes are connected, they switch to the heavier chain.
    let heals = probe.consensus.kind == "clique";
    let code = if heals { "fork" } else { PERMANENT };
    let errors = fork.minority.iter().map(|id| {
        let name = nodes.name(id);
        let message = format!(
            "{name} has forked: its block {} differs from that block on {}",
            fork.height,
            nodes.names(&fork.majority)
        );
        let path = if fork.is_decided { id.as_str() } else { "" };
        error(code, path, message).hint(nodes.command(&format!("repair {name}")))
    });
    errors.collect()
}

/// Returns the diagnostic for a stalled chain, in which an expected block did not arrive.
fn stall(
    probe: &ChainProbe,
    view: &NetworkView,
    states: &[NodeState],
    progress: Progress,
) -> Option<Diagnostic> {
    let top = states.first()?;
    let mut note = match progress {
        Progress::Advancing | Progress::Idle => return None,
        Progress::Stalled(_) if top.height == 0 => {
            let message = "no block has been produced yet; new nodes can take a minute to connect";
            return Some(error("stalled", "", message).hint(stall_remedy(probe)));
        }
        Progress::Stalled(ms) => {
            let pending = states.iter().any(|state| state.has_pending);
            let message = format!(
                "the chain has halted at block {}: no block was produced in {} s{}",
                top.height,
                ms / 1000,
                if pending {
                    ", and transactions are pending"
                } else {
                    ""
                }
            );
            error("stalled", "", message)
        }
        // Do not report a late block 1. After startup, GoQuorum waits for a full empty-block period before it produces an empty block. It
        // would still commit a transaction immediately.
        Progress::Overdue(_) if top.height == 0 => return None,
        Progress::Overdue(age) => {
            let message = format!("the newest block is {} s old", age / 1000);
            warning("stalled", "", message)
        }
    };
    if probe.has_rounds() {
        note.message.push_str(
            "; after an outage, validators wait in long rounds until you restart them together",
        );
        note.message
            .push_str(&restart_validators::request_to_others(probe, view));
    }
    Some(note.hint(stall_remedy(probe)))
}

fn stall_remedy(probe: &ChainProbe) -> String {
    if probe.has_rounds() {
        probe
            .nodes
            .command(&format!("run {}", restart_validators::NAME))
    } else {
        probe.nodes.command("logs --all --tail 20")
    }
}

/// Checks the nodes that are behind. Returns an error for each such node that imports no blocks, and a note for each node that is still
/// catching up.
async fn lagging_nodes(
    runner: &StepRunner,
    probe: &ChainProbe,
    view: &NetworkView,
    states: &[NodeState],
) -> Diagnostics {
    let own = states.first().map_or(0, |top| top.height);
    let ahead = view.ahead_of(own);
    let top = ahead.and_then(|member| member.height).unwrap_or(own);
    // Raft tolerates no lag, because the leader sends every block.
    let tolerated = if probe.is_raft() { 0 } else { TOLERATED_LAG };
    let is_behind = |state: &NodeState| top.saturating_sub(state.height) > tolerated;
    let describe = |state: &NodeState| {
        let name = probe.nodes.name(&state.id);
        (name.to_owned(), format!("block {} of {top}", state.height))
    };
    let mut stuck: Vec<&NodeState> = states.iter().filter(|state| is_behind(state)).collect();
    let mut notes = Diagnostics::new();
    let mut retry = Retry::new(runner, POLL_INTERVAL_MS, SYNC_TIMEOUT_MS);
    while let Some(first) = stuck.first()
        && retry.wait(&first.id, "").await
    {
        let ids: Vec<&str> = stuck.iter().map(|state| state.id.as_str()).collect();
        for now in probe.states(runner, ids).await {
            let count = stuck.len();
            stuck.retain(|before| before.id != now.id || before.height >= now.height);
            if stuck.len() < count && is_behind(&now) {
                let (name, position) = describe(&now);
                let message = format!("{name} is catching up ({position})");
                notes.push(Diagnostic {
                    path: now.id.clone(),
                    ..catching_up(probe, message, top - now.height > FAR_BEHIND)
                });
            }
        }
    }
    notes.extend(stuck.into_iter().map(|state| {
        let (name, position) = describe(state);
        let hint = probe.nodes.command(&format!("restart {name}"));
        let mut message = format!("{name} is stuck at {position}");
        if let Some(other) = ahead {
            message = format!(
                "{message}, and rejects or misses the blocks of {}; if a restart does not help, the ledger has forked: {}",
                probe.nodes.describe(&other.id),
                parties::fork_remedy(probe, &other.id)
            );
        }
        error("behind", &state.id, message).hint(hint)
    }));
    notes
}
