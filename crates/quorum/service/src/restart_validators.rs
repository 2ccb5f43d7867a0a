//! The operation `restart-validators`, which ends the long rounds of QBFT and IBFT after an outage.
//!
//! Validators double the round timeout each time a round fails. Validators that return after an outage start at round 0, and no
//! block is produced until they reach the round of the others. Restarting all validators together resets every one to round 0.
//!
//! The operation terminates the clients' processes, and the kubelet starts them again. Neither the chain's spec nor a workload
//! changes, so stopped nodes stay stopped and an interrupted run leaves nothing to undo. GoQuorum's `miner_stop` and `miner_start`
//! would not be enough: the process ignores round-change messages that it has seen before.

use chain_plugin_sdk::async_operation::{AsyncOperation, Retry, StepRunner, join_all};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Act, Diagnostics, Exec, Host, Report, Request, Topology};
use serde_json::{Value, json};

use crate::CHAIN;
use crate::fault::{refuse, refuse_with};
use crate::network::{NetworkView, parties};
use crate::operation::{report, step};
use crate::probe::{ChainProbe, POLL_INTERVAL_MS, Progress};
use chain_plugin_sdk::descriptor::Changes;

/// The name of the operation.
pub const NAME: &str = "restart-validators";

/// The time that the validators have to restart and produce a block.
const RESUME_TIMEOUT_MS: u64 = 300_000;

/// How many blocks a running chain may add after the validators receive the stop signal.
const BLOCKS_DURING_SHUTDOWN: u64 = 2;

/// The entry for the descriptor of a client that runs in `container`.
pub fn operation(container: &str) -> Operation {
    Operation {
        name: NAME.to_owned(),
        summary: "restart all validators together if no blocks are produced after an outage"
            .to_owned(),
        args: json!({"type": "object", "additionalProperties": false, "properties": {"force": {
            "type": "boolean", "default": false,
            "description": "restart the validators even if the chain is producing blocks",
        }}}),
        exec: vec![container.to_owned()],
        ..Operation::default()
    }
    .changing(Changes::Network)
}

/// Starts the operation for a client that runs as process 1 of `container`.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
    container: &'static str,
) -> Result<AsyncOperation, Diagnostics> {
    let probe = ChainProbe::new(topology, host)?;
    if !probe.has_rounds() {
        let message = format!("{} has no rounds to reset", probe.consensus.kind);
        let hint = probe.nodes.command("restart --all");
        return Err(refuse_with("consensus", "", message, hint));
    }
    let args: Value = serde_json::from_str(&request.args).unwrap_or_default();
    let force = args.get("force") == Some(&Value::Bool(true));
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        restart(&runner, &probe, container, force).await
    }))
}

async fn restart(
    runner: &StepRunner,
    probe: &ChainProbe,
    container: &str,
    force: bool,
) -> Result<Report, Diagnostics> {
    let nodes = &probe.nodes;
    let states = probe.states(runner, probe.own_ids()).await;
    let Some(top) = states.first() else {
        let hint = nodes.chain_command("status");
        return Err(refuse_with("nodes", "", "no node responds", hint));
    };
    let view = NetworkView::observe(runner, probe, &states).await;
    // Fail only if a validator of this party is down. Another party's validators may be down just because that party is running this
    // operation too.
    if view.has_lost_quorum() && view.absent().any(|member| member.is_own) {
        return Err(vec![view.quorum_error(probe, |_| false)]);
    }
    runner.sleep(CHAIN, "checking for new blocks", 0).await;
    let progress = probe.progress(runner, &states, view.absent().count()).await;
    if progress == Progress::Advancing && !force {
        let text = "the chain is producing blocks; no validator was restarted";
        return Ok(report(text, &json!({"restarted": []}), Vec::new()));
    }
    let answering = states.iter().map(|state| state.id.as_str());
    let mut validators: Vec<&str> = answering.filter(|id| probe.is_validator(top, id)).collect();
    validators.sort_unstable();
    if validators.is_empty() {
        let message = "no running node of this party is a validator";
        return Err(refuse("validators", "", message));
    }
    let signals = validators.iter().map(|id| terminate(runner, id, container));
    let failures: Diagnostics = join_all(signals).await.into_iter().flatten().collect();
    if failures.len() == validators.len() {
        return Err(failures);
    }
    let restarted = format!("restarted {}", nodes.names(&validators));
    let table = json!({"restarted": validators});
    if matches!(progress, Progress::Idle | Progress::Overdue(_)) {
        let text = format!("{restarted}; the next block is not due yet");
        return Ok(report(text, &table, failures));
    }
    let mut retry = Retry::new(runner, POLL_INTERVAL_MS, RESUME_TIMEOUT_MS).report_changes();
    // Choose the height that the chain must exceed after the restart. If the chain is still producing blocks, read its height again and add
    // a margin, because it adds one or two blocks while the validators shut down.
    let mut height = top.height;
    if progress == Progress::Advancing {
        let now = probe.states(runner, validators.iter().copied()).await;
        height = now.first().map_or(height, |state| state.height) + BLOCKS_DURING_SHUTDOWN;
    }
    let others = request_to_others(probe, &view);
    while retry
        .wait(CHAIN, &format!("waiting for a new block{others}"))
        .await
    {
        let state = probe.states(runner, validators.iter().copied().take(3));
        if let Some(state) = state.await.iter().find(|state| state.height > height) {
            let text = format!("{restarted}; the chain resumed with block {}", state.height);
            return Ok(report(text, &table, Vec::new()));
        }
    }
    let seconds = RESUME_TIMEOUT_MS / 1000;
    let message = format!("{restarted}, but no block was produced in {seconds} s{others}");
    let mut errors = refuse_with(
        "stalled",
        "",
        message,
        nodes.command("logs --all --tail 20"),
    );
    errors.extend(failures);
    Err(errors)
}

/// Returns a message suffix that names the other parties that must restart validators. Empty if this party runs all validators.
pub fn request_to_others(probe: &ChainProbe, view: &NetworkView) -> String {
    let voters = view.others().filter(|member| member.votes);
    match parties(voters.map(|member| member.id.as_str())) {
        Some(parties) => format!(
            "; {parties} must run `kubectl chain run {NAME} --chain {} -n NAMESPACE` at the same time",
            probe.nodes.topology.chain
        ),
        None if probe.joins_network => {
            "; other operators must restart their validators at the same time".to_owned()
        }
        None => String::new(),
    }
}

/// Sends SIGTERM to the client, which then saves its pending transactions and exits. Returns the error if that fails.
pub(crate) async fn terminate(runner: &StepRunner, id: &str, container: &str) -> Diagnostics {
    let exec = Act::Exec(Exec {
        container: container.to_owned(),
        command: ["sh", "-c", "kill 1"].map(str::to_owned).into(),
        stdin: Vec::new(),
        tty: false,
    });
    let reason = match runner.act(step(id, "restarting", 0, exec)).await.answer {
        // Also treat an exit code above 128 (killed by a signal) as success. The container may stop before the shell exits, which kills the
        // shell.
        Ok(response) if response.code == 0 || response.code > 128 => return Vec::new(),
        Ok(response) => format!("`kill 1` exited with {}", response.code),
        Err(failure) => failure.message,
    };
    refuse("restart", "", format!("cannot restart {id}: {reason}"))
}
