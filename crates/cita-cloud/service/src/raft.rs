//! Operations that are specific to `consensus_raft`: find the leader, restart it last, and detect a lost Raft log.
//!
//! A Raft leader remembers how much of the log each follower has acknowledged. Its heartbeats tell the follower to commit up to that index.
//! A follower that lost its log panics on such a heartbeat, at every start. A newly elected leader assumes index 0 for every follower and
//! sends a snapshot. So one election fixes the follower.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner, join_all};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Act, Diagnostics, Exec, Host, Logs, Request, Topology, error};
use plugin_pods::fault::refuse_with;
use plugin_pods::operation::{report, step};
use serde_json::json;

use crate::{ChainInfo, health, query};

/// The name of the hook `health` of `consensus_raft`.
pub const HEALTH: &str = "raft-health";

/// The name of the hook `before-restart`.
pub const LEADER: &str = "raft-leader";

/// The container of the consensus service.
pub const CONTAINER: &str = "consensus";

/// How far back to search the log, in milliseconds. The kubelet restarts a crashing container at least every five minutes.
const LOG_WINDOW_MS: u64 = 10 * 60 * 1000;

/// The number of bytes to search at the end of the log. The end is enough, because the panic message comes after the backtrace.
const LOG_TAIL_BYTES: u32 = 16 * 1024;

/// Milliseconds that a step in the consensus container may take.
const STEP_TIMEOUT_MS: u32 = 10_000;

/// A shell script that terminates the consensus process. The kubelet or `run.sh` then restarts the process. The script fails if the process
/// is not running.
const TERMINATE_SCRIPT: &str = r#"for process in /proc/[0-9]*; do
  case $(tr '\0' ' ' 2>/dev/null <"$process/cmdline") in
    'consensus run '*) kill "${process#/proc/}"; exit ;;
  esac
done
echo 'the consensus process is not running' >&2
exit 1"#;

/// Returns the descriptor entries for the `health` and `before-restart` hooks.
#[must_use]
pub fn operations() -> [Operation; 2] {
    let health = Operation {
        name: HEALTH.to_owned(),
        exec: vec![CONTAINER.to_owned()],
        ..health::operation("check that no validator has lost its Raft log")
    };
    let leader = Operation {
        name: LEADER.to_owned(),
        summary: "check whether a node is the Raft leader, which is restarted last".to_owned(),
        kind: "node".to_owned(),
        hook: "before-restart".to_owned(),
        ..Operation::default()
    };
    [health, leader]
}

/// Starts the `health` hook that detects nodes that have lost their Raft log. Without this hook, the general health check would report such
/// a node as stuck. That would be misleading, because a restart fixes most stuck nodes but does not fix a lost log.
///
/// Fails if the arguments are invalid.
pub fn check_logs(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let chain = ChainInfo::new(topology, host);
    let running = health::running_nodes(&chain, request)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let (runner, chain) = (&runner, &chain);
        let checks = running.iter().map(|node| async move {
            has_lost_log(runner, chain, node).await.then(|| {
                let name = chain.name(node);
                let message = format!(
                    "{name} has lost its Raft log and cannot vote: its consensus crashes with `to_commit is out of range`"
                );
                error("raft-log", "", message).hint(chain.command(&format!("repair {name}")))
            })
        });
        let notes = join_all(checks).await.into_iter().flatten().collect();
        Ok(health::report("no node reports a lost Raft log", notes))
    }))
}

/// Returns whether the node's consensus container exited with the panic that indicates a lost Raft log. Releases before 6.7 are not
/// checked. In those releases, `run.sh` restarts the process inside its container, so the container's log also contains old panics.
pub async fn has_lost_log(runner: &StepRunner, chain: &ChainInfo, node: &str) -> bool {
    if !chain.is_current() {
        return false;
    }
    let logs = Act::Logs(Logs {
        container: CONTAINER.to_owned(),
        since_ms: runner.now_ms().saturating_sub(LOG_WINDOW_MS),
        limit: LOG_TAIL_BYTES,
    });
    let outcome = runner.act(step(node, "", STEP_TIMEOUT_MS, logs)).await;
    outcome.answer.is_ok_and(|response| {
        let log = String::from_utf8_lossy(&response.body);
        log.lines()
            .any(|line| line.contains("to_commit") && line.contains("is out of range"))
    })
}

/// Starts the `before-restart` hook, which asks the host to restart the leader last. A rollout then causes only one election. In another
/// order, each restart could cause an election.
#[must_use]
pub fn restart_order(topology: Topology, request: &Request, host: &dyn Host) -> AsyncOperation {
    let chain = ChainInfo::new(topology, host);
    let node = request.subject.clone();
    AsyncOperation::new(request.now_ms, |runner| async move {
        let leader = match query::height(&runner, &node).await {
            Ok(height) => leader(&runner, &chain, &node, height).await,
            Err(_) => None,
        };
        let (text, table) = match leader {
            Some(leader) if leader == node => (
                "the node is the Raft leader".to_owned(),
                json!({"later": "it is the Raft leader"}),
            ),
            Some(leader) => (format!("the leader is {}", chain.name(&leader)), json!({})),
            None => ("the leader is unknown".to_owned(), json!({})),
        };
        Ok(report(text, &table, Vec::new()))
    })
}

/// Asks a node (`node`) who proposed the block at `height`, and returns the proposer's node ID. Only the leader proposes blocks, so the
/// proposer was the leader.
pub async fn leader(
    runner: &StepRunner,
    chain: &ChainInfo,
    node: &str,
    height: u64,
) -> Option<String> {
    let header = query::header(runner, node, height).await;
    Some(chain.node_at(&header.proposer)?.id.clone())
}

/// Runs a shell script in the working directory of a node's consensus container.
pub(crate) async fn run_script(
    runner: &StepRunner,
    node: &str,
    says: &str,
    script: &str,
) -> Result<(), String> {
    let exec = Act::Exec(Exec {
        container: CONTAINER.to_owned(),
        command: ["sh", "-c", script].map(str::to_owned).into(),
        stdin: Vec::new(),
        tty: false,
    });
    let outcome = runner.act(step(node, says, STEP_TIMEOUT_MS, exec)).await;
    match outcome.answer {
        Ok(response) if response.code == 0 => Ok(()),
        Ok(response) => Err(format!("exit code {}", response.code)),
        Err(failure) => Err(failure.message),
    }
}

/// Restarts the leader's consensus process, which forces an election. The leader's other services keep running.
///
/// Fails if the process cannot be signaled, for example because the leader belongs to another party.
pub async fn force_election(
    runner: &StepRunner,
    chain: &ChainInfo,
    leader: &str,
) -> Result<(), Diagnostics> {
    let says = "restarting the consensus service to force an election";
    let Err(reason) = run_script(runner, leader, says, TERMINATE_SCRIPT).await else {
        return Ok(());
    };
    let name = chain.name(leader);
    let message = format!(
        "cannot restart the consensus service of the leader {name}: {reason}; restart that node, then repeat the repair"
    );
    let hint = chain.command(&format!("restart {name}"));
    Err(refuse_with("election", "", message, hint))
}
