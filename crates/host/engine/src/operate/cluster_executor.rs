//! Executes the steps of operations in a chain's clusters.

use std::cell::Cell;
use std::time::Duration;

use anyhow::Result;
use chain_diagnostic::with_causes;
use chain_plugin_sdk::repair::{
    DISCARD_DATA, DISCARD_TAIL, DiscardData, DiscardTail, START_NODE, STOP_NODE,
};
use futures::future::LocalBoxFuture;
use serde_json::{Value, json};

use crate::Progress;
use crate::event::operation::OperationEvent;
use crate::transaction;
use chain_cluster::attach::{Terminal, attach};
use chain_cluster::exec::{ExecRequest, exec};
use chain_cluster::forward::{HttpRequest, PodPort, TlsSettings};
use chain_cluster::logs::{LogTarget, collect};
use chain_cluster::wait::{parse_wait, ready_pod, wait};
use chain_cluster::{Clusters, Connection};
use chain_model::state::Store;
use chain_operate::operate::{OperationScope, StepExecutor, done, failure, streams, unknown_act};
use chain_operate::secrets::{Secrets, SecretsUser};
use chain_render::run::Renewal;
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::{Failure, Http, Response};

/// A change to the chain that a running plugin operation requests.
#[derive(Debug, Clone)]
pub enum Amendment {
    /// A merge patch for the user's spec.
    Spec(Value),
    /// A merge patch that only stops nodes.
    Stop(Value),
    /// Stored items, such as certificates, that must be generated again.
    Renew(Renewal),
    /// A step that a plugin's `repair` hook requests for a node, such as stopping the node.
    Node {
        /// The id of the node.
        subject: String,
        /// What to do with the node.
        step: NodeStep,
    },
}

/// What a `repair` hook may do with its node.
#[derive(Debug, Clone)]
pub enum NodeStep {
    /// Stop the node and wait until its pod has terminated.
    Stop,
    /// Start the node.
    Start,
    /// Stop the node and discard the given data.
    Discard(DiscardData),
    /// Stop the node and discard the end of a file.
    DiscardTail(DiscardTail),
}

/// Applies the changes to the chain that a plugin operation requests.
pub trait Amend {
    /// Applies one requested change. The future is boxed because the call is recursive: applying a change runs plugin hooks, and hooks are
    /// also operations.
    fn amend(&self, amendment: Amendment) -> LocalBoxFuture<'_, Result<()>>;
}

/// Executes the steps of a plugin operation, such as an HTTP request to a node. Each step runs in the cluster and namespace of its target.
pub struct ClusterExecutor<'a, S> {
    /// The connections to the chain's clusters.
    pub clusters: &'a Clusters,
    /// Where the chain's state is stored.
    pub store: &'a S,
    /// Receives the description of each step.
    pub progress: &'a Progress,
    /// Applies changes to the chain. `None` in a hook, which may not change the chain.
    pub amend: Option<&'a dyn Amend>,
    /// The user's terminal. `None` in a hook, which may not use the terminal.
    pub terminal: Option<&'a dyn Terminal>,
    /// Why the last requested change failed. The plugin receives only the message.
    pub(super) refusal: Cell<Option<anyhow::Error>>,
}

impl<'a, S> ClusterExecutor<'a, S> {
    /// Creates an executor for hooks.
    pub fn new(clusters: &'a Clusters, store: &'a S, progress: &'a Progress) -> Self {
        Self {
            clusters,
            store,
            progress,
            amend: None,
            terminal: None,
            refusal: Cell::default(),
        }
    }

    /// Returns the connection to a subject's cluster.
    fn connection(&self, on: &Subject) -> Result<&Connection, Failure> {
        let found = self.clusters.of(&on.cluster);
        found.map_err(|error| failure("not-found", error.to_string()))
    }

    /// Returns the namespace and name of a subject's pod. For a Deployment, picks one of the ready pods. First checks that the command
    /// still holds the chain's lock.
    async fn pod(&self, on: &Subject) -> Result<(String, String), Failure> {
        fence().await?;
        let missing = |what: &str| failure("not-found", format!("`{}` has no {what}", on.id));
        let workload = on.workload.as_deref().unwrap_or_default();
        let name = match workload.split_once('/') {
            Some(("statefulset", name)) => format!("{name}-0"),
            Some(("deployment", name)) => ready_pod(self.connection(on)?, &on.namespace, name)
                .await
                .map_err(|error| failure("refused", with_causes(&error).to_string()))?
                .ok_or_else(|| missing("ready pod"))?,
            _ => return Err(missing("pod")),
        };
        Ok((on.namespace.clone(), name))
    }

    async fn change(&self, amendment: Amendment) -> Result<Response, Failure> {
        let Some(amend) = self.amend else {
            let reason = "a hook cannot change the chain: only an operation that a user runs can";
            return Err(failure("unsupported", reason));
        };
        self.refusal.take();
        let Err(error) = amend.amend(amendment).await else {
            return Ok(done());
        };
        let refused = failure("refused", with_causes(error.as_ref()).to_string());
        self.refusal.set(Some(error));
        Err(refused)
    }
}

async fn fence() -> Result<(), Failure> {
    transaction::fence()
        .await
        .map_err(|error| failure("refused", with_causes(&error).to_string()))
}

impl<S: Store> StepExecutor for ClusterExecutor<'_, S> {
    fn take_refusal(&self) -> Option<Box<dyn std::error::Error + Send + Sync>> {
        self.refusal
            .take()
            .map(anyhow::Error::reallocate_into_boxed_dyn_error_without_backtrace)
    }

    async fn credentials(
        &self,
        scope: &OperationScope<'_>,
        user: &SecretsUser<'_>,
    ) -> Option<Secrets> {
        let (head, subjects) = (scope.head?, &scope.topology.subjects);
        let loading = Secrets::of_operation(self.store, head, scope.public, subjects, user);
        // Ignore an error from loading the keys. If a request needs a missing key, the plugin reports that error itself.
        Box::pin(loading).await.ok()
    }

    async fn exec(
        &self,
        on: &Subject,
        container: &str,
        command: &[String],
        stdin: &[u8],
        tty: bool,
        timeout: Duration,
    ) -> Result<Response, Failure> {
        let (namespace, pod) = self.pod(on).await?;
        let request = ExecRequest {
            namespace,
            pod,
            container: container.to_owned(),
            command: command.to_vec(),
            stdin: stdin.to_vec(),
            timeout,
        };
        if tty {
            let Some(terminal) = self.terminal else {
                let reason = "only an operation that a user runs can use the terminal";
                return Err(failure("unsupported", reason));
            };
            let code = attach(&self.connection(on)?.client, &request, terminal)
                .await
                .map_err(|error| failure(error.kind(), error.to_string()))?;
            return Ok(streams(code, Vec::new(), &[]));
        }
        let output = exec(&self.connection(on)?.client, &request)
            .await
            .map_err(|error| failure(error.kind(), error.to_string()))?;
        Ok(streams(output.code, output.stdout, &output.stderr))
    }

    async fn http(
        &self,
        on: &Subject,
        port: u16,
        http: &Http,
        tls: Option<TlsSettings>,
        timeout: Duration,
    ) -> Result<Response, Failure> {
        let (namespace, pod) = self.pod(on).await?;
        let wanted = HttpRequest {
            h2: http.h2,
            tls,
            method: http.method.clone(),
            path: http.path.clone(),
            headers: http.headers.clone(),
            body: http.body.clone(),
            timeout,
        };
        let to = PodPort {
            namespace,
            pod,
            port,
        };
        let answer = self
            .connection(on)?
            .pod_request(&to, &wanted)
            .await
            .map_err(|error| failure(error.kind(), error.to_string()))?;
        let more = json!({"headers": answer.headers, "trailers": answer.trailers}).to_string();
        Ok(Response {
            code: i32::from(answer.code),
            body: answer.body,
            more,
        })
    }

    async fn logs(
        &self,
        on: &Subject,
        container: &str,
        since_ms: u64,
        limit: u32,
        timeout: Duration,
    ) -> Result<Response, Failure> {
        let (namespace, pod) = self.pod(on).await?;
        let target = LogTarget {
            namespace,
            pod,
            container: container.to_owned(),
            label: on.name.clone(),
        };
        let reading = collect(
            &self.connection(on)?.client,
            target,
            since_ms,
            limit as usize,
        );
        let collected = tokio::time::timeout(timeout, reading)
            .await
            .map_err(|_| failure("timeout", "timed out reading the log"))?
            .map_err(|error| failure("refused", error.to_string()))?;
        let more = json!({"truncated": collected.truncated}).to_string();
        Ok(Response {
            code: 0,
            body: collected.bytes,
            more,
        })
    }

    async fn wait(
        &self,
        on: &Subject,
        condition: &Value,
        timeout: Duration,
    ) -> Result<Response, Failure> {
        let (target, until) =
            parse_wait(condition).map_err(|error| failure(error.kind(), error.to_string()))?;
        wait(self.connection(on)?, &on.namespace, &target, until, timeout)
            .await
            .map_err(|error| failure(error.kind(), error.to_string()))?;
        Ok(done())
    }

    async fn remember(&self, on: &Subject, key: &str, state: Value) -> Result<Response, Failure> {
        let stored = if transaction::is_locked() {
            transaction::edit_head(self.store, |head| {
                head.set_mark(&on.id, key, Some(state.clone()));
            })
            .await
        } else {
            chain_transaction::remember(self.store, &on.id, key, &state).await
        };
        stored.map_err(|error| failure("refused", error.to_string()))?;
        Ok(done())
    }

    async fn amend(&self, patch: Value) -> Result<Response, Failure> {
        self.change(Amendment::Spec(patch)).await
    }

    async fn renew(&self, on: &Subject, items: &[String]) -> Result<Response, Failure> {
        let mut renewal = Renewal::new();
        for item in items {
            // Split off an optional subject prefix. `SUBJECT:ITEM` names an item, such as a certificate, of another subject. With this
            // form, one rollout can renew the items of many nodes.
            let (subject, name) = item.rsplit_once(':').unwrap_or((&on.id, item));
            if chain_render::run::replace::is_replacement(name) {
                return Err(failure(
                    "forbidden",
                    "only the command `rotate` replaces keys",
                ));
            }
            let names = renewal.entry(subject.to_owned()).or_default();
            names.insert(name.to_owned());
        }
        self.change(Amendment::Renew(renewal)).await
    }

    async fn other(&self, on: &Subject, kind: &str, argument: Value) -> Result<Response, Failure> {
        let invalid = |error: serde_json::Error| failure("invalid", error.to_string());
        let step = match kind {
            STOP_NODE => NodeStep::Stop,
            START_NODE => NodeStep::Start,
            DISCARD_DATA => NodeStep::Discard(serde_json::from_value(argument).map_err(invalid)?),
            DISCARD_TAIL => {
                NodeStep::DiscardTail(serde_json::from_value(argument).map_err(invalid)?)
            }
            _ => return Err(unknown_act(kind)),
        };
        let subject = on.id.clone();
        self.change(Amendment::Node { subject, step }).await
    }

    fn now_ms(&self) -> u64 {
        chain_process::clock::cluster_ms()
    }

    fn says(&self, on: &Subject, text: &str) {
        self.progress
            .emit(OperationEvent::Step { subject: on, text });
    }
}
