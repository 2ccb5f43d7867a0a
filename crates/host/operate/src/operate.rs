//! Runs plugin operations. In each turn, the plugin returns steps. The host executes them and passes the outcomes to the next turn.
//!
//! Steps run in parallel. `exec`, `logs` and `http` steps can reach the plugin's own containers and ports, and ports that are open to
//! clients. A disallowed step gets the outcome `forbidden`, and the operation continues.

mod access;
mod addon_steps;
mod error;
mod step;
mod step_log;

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use chain_plugin_sdk::descriptor::{Operation, Phase};
use chain_runtime::keywords::OperationKeywords;
use futures::future::FutureExt as _;
use futures::stream::{FuturesUnordered, StreamExt as _};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use self::access::AllowedTargets;
use self::step::run_step;
use self::step_log::StepLog;
use super::restore_state::{operation_states, restore_facts, restore_public_data};
use super::run_state::{RunState, ServiceView};
use super::secrets::{Consents, Secrets, SecretsUser, WHOLE_CHAIN};
use crate::inheritance::is_overridden;
use crate::service::ResolvedService;
use crate::view::{hide_in_arguments, topology_for};
use chain_model::state::{Head, PublicData};
use chain_model::tls::TlsSettings;
use chain_process::log_target::STEP;
use chain_runtime::contract::operate::{Act, Failure, Report, Request, Response, Turn};
use chain_runtime::contract::{Subject, Topology};
use chain_runtime::{Runtime, Sandbox};

pub use error::OperateError;

/// The maximum number of times that the host calls the plugin during one operation. The limit stops endless loops. It is high because
/// polling hundreds of nodes once per second can take tens of thousands of calls.
pub(crate) const MOST_TURNS: usize = 100_000;
/// The plugin hook that checks a node's health during a rolling restart. The next node in the same group restarts only after this hook
/// succeeds.
pub const GATE: &str = "gate";
/// The plugin hook that is called before subjects are added, changed or removed. It can update the ledger first, or refuse the change.
pub const BEFORE_APPLY: &str = "before-apply";
/// The hook that checks whether an option change is allowed on a running chain.
pub const BEFORE_CHANGE: &str = "before-change";
/// The hook that sets options whose values depend on the running chain.
pub const CHOOSE_OPTIONS: &str = "choose-options";
/// The hook that decides whether a node should restart after the other nodes of its group.
pub const BEFORE_RESTART: &str = "before-restart";
/// The hook that is called before a chain is reported as ready.
pub const READY: &str = "ready";
/// The hook that `status` calls.
pub const STATUS: &str = "status";
/// The plugin hook that lists the consensus voters, and reports how many of them must be running.
pub const QUORUM: &str = "quorum";
/// The hook that describes the metrics and where they are served.
pub const METRICS: &str = "metrics";
/// The hook that reports block heights, leaders and connections, for monitoring.
pub const OBSERVE: &str = "observe";
/// The hook that checks whether the network as a whole can commit transactions.
pub const HEALTH: &str = "health";
/// The hook that says how to get a consistent backup.
pub const BACKUP: &str = "backup";
/// The hook that `repair` calls.
pub const REPAIR: &str = "repair";
/// The hook that describes how applications connect to a chain.
pub const CONNECT: &str = "connect";
/// The hook that commits a test transaction.
pub const TEST: &str = "test";
/// The hook that plans and runs a key rotation.
pub const ROTATE: &str = chain_plugin_sdk::rotate::HOOK;
/// The plugin hook that is called when a node is added to a running chain. The host calls it without waiting for any pod to be ready.
pub const AFTER_START: &str = "after-start";
/// The hook that waits until changed options are in effect.
pub const AFTER_CHANGE: &str = "after-change";
/// The hook that prepares a copy of the chain.
pub const CLONE: &str = chain_plugin_sdk::clone::HOOK;
/// The names of the plugin hooks, except [`AFTER_START`]. A hook is an operation that the host calls automatically.
pub const HOOKS: [&str; 21] = [
    AFTER_CHANGE,
    "before-add",
    "after-ready",
    BACKUP,
    BEFORE_APPLY,
    BEFORE_CHANGE,
    "before-remove",
    BEFORE_RESTART,
    CHOOSE_OPTIONS,
    CLONE,
    CONNECT,
    GATE,
    HEALTH,
    METRICS,
    OBSERVE,
    QUORUM,
    READY,
    REPAIR,
    ROTATE,
    STATUS,
    TEST,
];
/// The maximum duration of one step.
pub(crate) const LONGEST_STEP: Duration = Duration::from_hours(1);

/// The table of the hook [`CHOOSE_OPTIONS`].
#[derive(serde::Serialize, serde::Deserialize)]
pub struct ChosenOptions {
    /// The values.
    #[serde(flatten)]
    pub chosen: chain_plugin_sdk::change::Chosen,
    /// Whether the values are needed only during this rollout. The host then calls the hook again afterward.
    #[serde(default)]
    pub again: bool,
}

/// Executes the steps of operations. The real implementation talks to a cluster, and tests simulate nodes.
pub trait StepExecutor {
    /// Runs a program in a container of the subject's pod.
    fn exec(
        &self,
        on: &Subject,
        container: &str,
        command: &[String],
        stdin: &[u8],
        tty: bool,
        timeout: Duration,
    ) -> impl Future<Output = Result<Response, Failure>>;

    /// Sends an HTTP request to a port of the subject's pod.
    fn http(
        &self,
        on: &Subject,
        port: u16,
        request: &chain_runtime::contract::operate::Http,
        tls: Option<TlsSettings>,
        timeout: Duration,
    ) -> impl Future<Output = Result<Response, Failure>>;

    /// Reads a container's log.
    fn logs(
        &self,
        on: &Subject,
        container: &str,
        since_ms: u64,
        limit: u32,
        timeout: Duration,
    ) -> impl Future<Output = Result<Response, Failure>>;

    /// Waits until one of the chain's Kubernetes objects meets `condition`.
    fn wait(
        &self,
        on: &Subject,
        condition: &Value,
        timeout: Duration,
    ) -> impl Future<Output = Result<Response, Failure>>;

    /// Persists this plugin's state for the subject.
    fn remember(
        &self,
        on: &Subject,
        key: &str,
        state: Value,
    ) -> impl Future<Output = Result<Response, Failure>>;

    /// Merges a patch into the user's spec and applies the resulting changes.
    fn amend(&self, patch: Value) -> impl Future<Output = Result<Response, Failure>>;

    /// Regenerates some of a subject's stored items, such as certificates, and applies the resulting changes.
    fn renew(
        &self,
        on: &Subject,
        items: &[String],
    ) -> impl Future<Output = Result<Response, Failure>>;

    /// Runs a step that has no dedicated method in this trait. `kind` names the type of step. `host-features` lists the supported types.
    fn other(
        &self,
        _on: &Subject,
        kind: &str,
        _argument: Value,
    ) -> impl Future<Output = Result<Response, Failure>> {
        std::future::ready(Err(unknown_act(kind)))
    }

    /// Loads the secrets that an operation needs to authenticate to the nodes. Returns `None` if this executor has no access to the chain's
    /// Secrets.
    fn credentials(
        &self,
        _scope: &OperationScope<'_>,
        _user: &SecretsUser<'_>,
    ) -> impl Future<Output = Option<Secrets>> {
        std::future::ready(None)
    }

    /// Waits for the given time.
    fn sleep(&self, duration: Duration) -> impl Future<Output = ()> {
        tokio::time::sleep(duration)
    }

    /// Called when the operation has ended. Receives the plugin's logged warnings, including warnings about reads that the host refused.
    fn warned(&self, _warnings: Vec<String>) {}

    /// Returns the current time, in milliseconds since the Unix epoch.
    fn now_ms(&self) -> u64;

    /// Returns the error of the last change that the operation requested, if that change failed.
    fn take_refusal(&self) -> Option<Box<dyn std::error::Error + Send + Sync>> {
        None
    }

    /// Shows a step's description to the user.
    fn says(&self, on: &Subject, text: &str);
}

/// The input for starting an operation.
pub struct OperationCall<'a> {
    /// The service whose plugin implements the operation.
    pub service: &'a ResolvedService,
    /// All services of the chain, for looking up their ports.
    pub services: &'a [ResolvedService],
    /// The operation's declaration in the descriptor.
    pub operation: &'a Operation,
    /// The ID of the subject to operate on.
    pub subject: &'a str,
    /// The arguments as JSON.
    pub args: Value,
    /// The files that the user passed.
    pub files: Vec<chain_runtime::contract::Blob>,
    /// A fresh random seed.
    pub seed: [u8; 32],
    /// The secrets that the operation may use.
    pub secrets: Secrets,
}

/// The chain data that is available to an operation.
pub struct OperationScope<'a> {
    /// The chain's topology.
    pub topology: &'a Topology,
    /// The public data of the current revision.
    pub public: &'a PublicData,
    /// The chain's state record. It includes the data that earlier operations have stored.
    pub head: Option<&'a Head>,
    /// Permissions that the user granted, by plugin.
    pub granted: &'a BTreeMap<String, BTreeSet<String>>,
    /// The secrets that plugins may read from other roles. See [`Consents`].
    pub consents: &'a Consents,
}

/// Runs an operation to completion.
pub async fn run_operation<A: StepExecutor>(
    start: OperationCall<'_>,
    scope: &OperationScope<'_>,
    runtime: &Runtime,
    executor: &A,
) -> Result<Report, OperateError> {
    let operation = Box::pin(run_in_sandbox(start, scope, runtime, executor));
    chain_runtime::address_space::when_available(operation).await
}

async fn run_in_sandbox<A: StepExecutor>(
    start: OperationCall<'_>,
    scope: &OperationScope<'_>,
    runtime: &Runtime,
    executor: &A,
) -> Result<Report, OperateError> {
    let service = start.service;
    let plugin = service.plugin.name().to_owned();
    let operation = start.operation;
    let mut secrets = start.secrets;
    if OperationKeywords::of(operation).authenticates && secrets.values().next().is_none() {
        let user = SecretsUser {
            service,
            operation,
            subject: start.subject,
            consents: scope.consents,
        };
        secrets = executor.credentials(scope, &user).await.unwrap_or(secrets);
    }
    let view = operation_view(service, operation, scope, secrets);
    let topology = topology_for(service, scope.topology, None);
    let scope = &OperationScope {
        topology: &topology,
        ..*scope
    };
    let mut args = start.args;
    if !operation.hook.is_empty() {
        hide_in_arguments(service, scope.topology, &mut args);
    }
    let request = Request {
        operation: operation.name.clone(),
        subject: start.subject.to_owned(),
        role: service.role.clone(),
        instance: service.instance.clone(),
        options: service.options.without_secrets(),
        args: args.to_string(),
        files: start.files,
        now_ms: executor.now_ms(),
        seed: start.seed.to_vec(),
    };
    tracing::info!(target: STEP, "running operation {} of {plugin} for {}", operation.name, start.subject);
    view.about(start.subject);
    let sandbox = Sandbox::new(runtime, &service.plugin, Arc::clone(&view) as _)?;
    let mut run = sandbox.start(scope.topology, &request)?;
    let none = BTreeSet::new();
    let granted = scope.granted.get(service.plugin.name()).unwrap_or(&none);
    let allowed = AllowedTargets::new(service, start.services, operation, granted);
    let changing = Mutex::new(());
    let mut under_way = FuturesUnordered::new();
    let mut log = StepLog::new(operation);
    let (mut asked, mut has_waited) = (0, false);
    let mut outcomes = Vec::new();
    for _ in 0..MOST_TURNS {
        let end = match run.next(&outcomes)? {
            Turn::Steps(steps) => {
                for (step, number) in steps.into_iter().zip(asked..) {
                    log.start(number, &step, &mut run);
                    has_waited |= matches!(step.act, Act::Sleep(_) | Act::Wait(_));
                    let work = run_step(step, scope, &allowed, &view, service, executor, &changing);
                    under_way.push(work.map(move |outcome| (number, outcome)));
                    asked = number + 1;
                }
                let Some(first) = under_way.next().await else {
                    return Err(OperateError::Idle {
                        operation: operation.name.clone(),
                        plugin,
                    });
                };
                outcomes = vec![first];
                // Also collect all other steps that have already finished.
                while let Some(Some(more)) = under_way.next().now_or_never() {
                    outcomes.push(more);
                }
                for (number, outcome) in &outcomes {
                    has_waited |=
                        matches!(&outcome.answer, Err(failure) if failure.kind == "timeout");
                    log.finish(*number, outcome, &mut run);
                }
                continue;
            }
            Turn::Done(report) => Ok(report),
            Turn::Failed(diagnostics) => Err(OperateError::Failed {
                operation: operation.name.clone(),
                plugin,
                diagnostics: diagnostics.into_iter().map(Into::into).collect(),
                has_waited,
                source: executor.take_refusal(),
            }),
        };
        // Wait for the running steps before ending the operation.
        while let Some((number, outcome)) = under_way.next().await {
            log.finish(number, &outcome, &mut run);
        }
        executor.warned(view.warnings());
        return end;
    }
    Err(OperateError::Endless {
        operation: operation.name.clone(),
        plugin,
    })
}

/// Builds the `ServiceView` through which a plugin reads data during an operation. The view contains the chain's stored data and the
/// secrets that the plugin may read.
fn operation_view(
    service: &ResolvedService,
    operation: &Operation,
    scope: &OperationScope<'_>,
    secrets: Secrets,
) -> Arc<ServiceView> {
    let run_state = Arc::new(RunState::new(
        &scope.topology.subjects,
        operation_states(scope.head),
        Some(Arc::new(secrets)),
    ));
    restore_public_data(&run_state, scope.public);
    for (subject, services) in &scope.public.facts {
        // Ignore the result. The facts cannot conflict here, because they were checked when the plugins first reported them.
        let _ = restore_facts(&run_state, subject, services);
    }
    let view = ServiceView::new(run_state, service, Phase::Operate, scope.consents);
    Arc::new(view.for_whole_chain(operation.secrets_of == WHOLE_CHAIN))
}

/// Builds the error that a plugin receives when a step fails.
pub fn failure(kind: &str, message: impl Into<String>) -> Failure {
    Failure {
        kind: kind.to_owned(),
        message: message.into(),
    }
}

/// Builds the error for a step whose type this host does not support.
pub fn unknown_act(kind: &str) -> Failure {
    failure("unsupported", format!("this host knows no act `{kind}`"))
}

/// Returns an empty successful response.
pub fn done() -> Response {
    Response {
        code: 0,
        body: Vec::new(),
        more: "{}".to_owned(),
    }
}

/// Returns the operations that implement `hook`, each with its service.
pub fn hooks<'a>(
    services: &'a [ResolvedService],
    hook: &'a str,
) -> impl Iterator<Item = (&'a ResolvedService, &'a Operation)> {
    services.iter().flat_map(move |service| {
        service
            .plugin
            .descriptor
            .operations
            .iter()
            .filter(move |operation| {
                operation.hook == hook && !is_overridden(service, operation, services)
            })
            .map(move |operation| (service, operation))
    })
}

/// Returns the subject kind that an operation targets.
pub fn about(operation: &Operation) -> &str {
    if operation.kind.is_empty() {
        "chain"
    } else {
        &operation.kind
    }
}

/// Returns whether a plugin hook applies to subjects of `kind`. That is the case if `kind` is the operation's target kind, or is listed in
/// the operation's `covers` field.
pub fn serves(operation: &Operation, kind: &str) -> bool {
    about(operation) == kind || operation.covers.iter().any(|covered| covered == kind)
}

/// Builds the response for a finished program from its exit code, stdout and stderr.
pub fn streams(code: i32, stdout: Vec<u8>, stderr: &[u8]) -> Response {
    Response {
        code,
        body: stdout,
        more: json!({"stderr": String::from_utf8_lossy(stderr)}).to_string(),
    }
}
