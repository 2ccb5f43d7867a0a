//! Operations on running brokers and their ensemble: the hooks of `create` and `apply`, and two operations that users run by name.
//!
//! Each operation checks the state, does what is missing, and checks again, so the next run completes an interrupted one. No operation
//! restarts a pod itself: the plugin renders each server's configuration, and the host replaces the pods one at a time.

mod brokers;
mod members;
mod retry;
mod servers;

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{
    Diagnostic, Diagnostics, Host, Operate, Outcome, Report, Request, Severity, Topology, Turn,
    warning,
};
use fabric_service::descriptor::kinds;
use fabric_service::fault::refuse;
use fabric_service::kind;
use serde_json::{Value, json};

use self::servers::{Servers, UNREACHABLE};
use crate::ensemble::{AddedMember, stored_state};
use crate::{KAFKA, ZOOKEEPER};
use chain_plugin_sdk::descriptor::Changes;

/// The user operation that brings topics to the desired replica count.
pub const REASSIGN: &str = "topics-reassign";
/// The user operation that drops removed members from the other members' lists.
pub const FORGET: &str = "zookeeper-forget";
/// The hook that runs before a member is added.
const JOIN: &str = "zookeeper-join";
/// The hook that runs before brokers and members are removed.
const LEAVE: &str = "brokers-leave";
/// The hook that runs after brokers, members or channels were added.
const SETTLE: &str = "brokers-settle";
/// The hook that waits until the brokers accept messages.
const READY: &str = "brokers-ready";
/// The health check between member restarts.
const MEMBER_GATE: &str = "zookeeper-gate";
/// The health check between broker restarts.
const BROKER_GATE: &str = "kafka-gate";

/// Returns the operation entries for the plugin's descriptor.
pub fn operations() -> Vec<Operation> {
    let operation =
        |name: &str, summary: &str, hook: &str, about: &str, covers: &[&str]| Operation {
            name: name.to_owned(),
            summary: summary.to_owned(),
            kind: about.to_owned(),
            covers: kinds(covers),
            args: json!({"type": "object", "additionalProperties": false, "properties": {}}),
            hook: hook.to_owned(),
            exec: kinds(&[KAFKA, ZOOKEEPER]),
            ..Operation::default()
        };
    vec![
        operation(
            REASSIGN,
            "replicate topics to as many brokers as they need",
            "",
            "",
            &[],
        )
        .changing(Changes::Network),
        operation(
            FORGET,
            "delete removed ZooKeeper servers from the member list",
            "",
            "",
            &[],
        )
        .changing(Changes::Spec),
        operation(
            JOIN,
            "start a new ZooKeeper server as a non-voting member until it has synced all data",
            "before-add",
            kind::ZOOKEEPER,
            &[],
        ),
        operation(
            LEAVE,
            "move topics off the brokers being removed, and preserve the ZooKeeper quorum",
            "before-remove",
            "",
            &[kind::KAFKA, kind::ZOOKEEPER],
        ),
        operation(
            SETTLE,
            "wait for all ZooKeeper servers, then replicate topics to new brokers",
            "after-ready",
            "",
            &[kind::KAFKA, kind::ZOOKEEPER, kind::CHANNEL],
        ),
        operation(
            READY,
            "wait until the brokers accept messages for all channels",
            "ready",
            "",
            &[],
        ),
        operation(
            MEMBER_GATE,
            "wait until a restarted ZooKeeper server is serving again",
            "gate",
            kind::ZOOKEEPER,
            &[],
        ),
        operation(
            BROKER_GATE,
            "wait until a restarted broker has caught up",
            "gate",
            kind::KAFKA,
            &[],
        ),
    ]
}

/// A running operation of this plugin.
#[derive(Debug)]
pub struct EnsembleOperation(AsyncOperation);

impl Operate for EnsembleOperation {
    fn start(all: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let servers = Servers::of(all, host)?;
        let joined = stored_state::<AddedMember>(host, &request.subject);
        let now = request.now_ms;
        Ok(Self(AsyncOperation::new(now, move |runner| {
            run(servers, joined, runner, request)
        })))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }

    fn ended(
        &mut self,
        outcomes: Vec<(u32, Outcome)>,
        _: &dyn Host,
    ) -> Result<Turn, Vec<(u32, Outcome)>> {
        Ok(self.0.ended(outcomes))
    }
}

/// The operations that only run checks, or that have nothing to do on most chains.
/// If the user may not execute commands in pods, these operations warn instead of failing.
const OPTIONAL: [&str; 4] = [SETTLE, READY, MEMBER_GATE, BROKER_GATE];

async fn run(
    servers: Servers,
    joined: AddedMember,
    runner: StepRunner,
    request: Request,
) -> Result<Report, Diagnostics> {
    let operation = request.operation.clone();
    match run_operation(&servers, &runner, joined, request).await {
        Err(faults) if OPTIONAL.contains(&operation.as_str()) => {
            let (unreachable, others): (Diagnostics, Diagnostics) = faults
                .into_iter()
                .partition(|fault| fault.code == UNREACHABLE);
            if !others.is_empty() {
                return Err(others);
            }
            let notes = unreachable.into_iter().map(|fault| Diagnostic {
                severity: Severity::Warning,
                ..fault
            });
            Ok(Report {
                notes: notes.collect(),
                ..report(String::new(), &json!({}))
            })
        }
        result => result,
    }
}

async fn run_operation(
    servers: &Servers,
    runner: &StepRunner,
    joined: AddedMember,
    request: Request,
) -> Result<Report, Diagnostics> {
    match request.operation.as_str() {
        REASSIGN => brokers::replicate_topics(servers, runner).await,
        // Do nothing if no broker or member was added. The topics already have as many replicas as the initial brokers allow.
        SETTLE if !servers.have_grown => Ok(report(
            "no broker or ZooKeeper server was added",
            &json!({}),
        )),
        SETTLE => {
            members::wait_until_all_serve(servers, runner).await?;
            brokers::replicate_topics(servers, runner).await
        }
        READY => {
            members::wait_until_all_serve(servers, runner).await?;
            brokers::wait_until_writable(servers, runner).await
        }
        JOIN => members::join(servers, runner, &request.subject, joined).await,
        FORGET => members::forget(servers, runner).await,
        LEAVE => {
            brokers::prepare_removal(servers, runner).await?;
            members::prepare_removal(servers, runner).await
        }
        MEMBER_GATE => members::gate(servers, runner, &request.subject).await,
        BROKER_GATE => brokers::gate(servers, runner, &request.subject).await,
        other => Err(refuse(
            "operation",
            "",
            format!("unknown operation {other}"),
        )),
    }
}

/// Builds a report. `text` is for people, and `table` is JSON for programs.
fn report(text: impl Into<String>, table: &Value) -> Report {
    Report {
        text: text.into(),
        table: table.to_string(),
        files: Vec::new(),
        notes: Vec::new(),
    }
}

/// Builds a report with a warning that tells the user what to run next.
fn report_with(text: &str, hint: &str) -> Report {
    Report {
        notes: vec![warning("brokers", "", text).hint(hint)],
        ..report(text, &json!({}))
    }
}
