//! Carries out the steps of operations in the clusters of a chain.

use std::sync::Arc;
use std::time::Duration;

use chain_plugin_sdk::repair::{DISCARD_DATA, DiscardData, START_NODE, STOP_NODE};
use futures::future::BoxFuture;
use serde_json::{Value, json};

use crate::ui::Printer;
use chain_cluster::attach::attach;
use chain_cluster::exec::{ExecRequest, exec};
use chain_cluster::forward::{HttpRequest, PodPort, TlsSettings};
use chain_cluster::logs::{LogTarget, collect};
use chain_cluster::wait::{parse_wait, wait};
use chain_cluster::{ClusterError, Clusters, Connection};
use chain_model::state::store::update_head;
use chain_model::state::{Head, Store, StoreError};
use chain_render::operate::{StepExecutor, done, streams, unknown_act};
use chain_render::run::Renewal;
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::{Failure, Http, Response};

/// A change of the chain that an operation asks for: the whole pipeline runs with it.
#[derive(Debug, Clone)]
pub enum Amendment {
    /// A merge patch of the user's spec.
    Spec(Value),
    /// The same, for a patch that only stops nodes.
    Stop(Value),
    /// Items to make again.
    Renew(Renewal),
    /// A step of a `repair` hook.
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
    /// Stop it and wait until its pod is gone.
    Stop,
    /// Start it.
    Start,
    /// Stop it and take data out of use.
    Discard(DiscardData),
}

/// Carries an amendment out: the whole pipeline, for what changed.
pub type Amend<'a> = Arc<dyn Fn(Amendment) -> BoxFuture<'a, Result<(), String>> + Send + Sync + 'a>;

/// An [`Amend`] that runs each amendment to its end on the calling thread. The pipeline's futures cannot move between threads,
/// and an operation waits for its amendment anyway.
pub fn blocking_amend<'a, F: Future<Output = anyhow::Result<()>>>(
    amend: impl Fn(Amendment) -> F + Send + Sync + 'a,
) -> Amend<'a> {
    Arc::new(move |amendment| {
        let runtime = tokio::runtime::Handle::current();
        let result = tokio::task::block_in_place(|| runtime.block_on(amend(amendment)));
        Box::pin(std::future::ready(
            result.map_err(|error| format!("{error:#}")),
        ))
    })
}

/// Carries out each step in the cluster and namespace of its subject.
pub struct ClusterExecutor<'a, S> {
    /// The connections.
    pub clusters: &'a Clusters,
    /// Where the head is.
    pub store: &'a S,
    /// Prints what the steps do.
    pub printer: &'a Printer,
    /// Runs the pipeline for a change of the chain. None in a hook, which may neither change the chain nor use the terminal.
    pub amend: Option<Amend<'a>>,
}

fn fault(kind: &str, message: impl std::fmt::Display) -> Failure {
    Failure {
        kind: kind.to_owned(),
        message: message.to_string(),
    }
}

/// The pod of a subject's workload.
fn pod(on: &Subject) -> Result<(String, String), Failure> {
    let workload = on
        .workload
        .as_deref()
        .and_then(|workload| workload.split_once('/'));
    match workload {
        Some(("statefulset", name)) => Ok((on.namespace.clone(), format!("{name}-0"))),
        _ => Err(fault("not-found", format!("`{}` has no pod", on.id))),
    }
}

impl<S> ClusterExecutor<'_, S> {
    /// The connection to the cluster of a subject.
    fn to(&self, on: &Subject) -> Result<&Connection, Failure> {
        let found = self.clusters.of(&on.cluster);
        found.map_err(|why: ClusterError| fault("not-found", why))
    }

    async fn pipeline(&self, amendment: Amendment) -> Result<Response, Failure> {
        match &self.amend {
            Some(amend) => amend(amendment)
                .await
                .map(|()| done())
                .map_err(|why| fault("refused", why)),
            None => Err(fault(
                "unsupported",
                "a hook cannot change the chain: only an operation that a user runs can",
            )),
        }
    }
}

impl<S: Store> StepExecutor for ClusterExecutor<'_, S> {
    async fn exec(
        &self,
        on: &Subject,
        container: &str,
        command: &[String],
        stdin: &[u8],
        tty: bool,
        timeout: Duration,
    ) -> Result<Response, Failure> {
        let (namespace, pod) = pod(on)?;
        let request = ExecRequest {
            namespace,
            pod,
            container: container.to_owned(),
            command: command.to_vec(),
            stdin: stdin.to_vec(),
            timeout,
        };
        if tty {
            if self.amend.is_none() {
                let why = "only an operation that a user runs can use the terminal";
                return Err(fault("unsupported", why));
            }
            self.printer.flush().map_err(|it| fault("broken", it))?;
            let code = attach(&self.to(on)?.client, &request)
                .await
                .map_err(|it| fault(it.kind(), it))?;
            return Ok(streams(code, Vec::new(), &[]));
        }
        let output = exec(&self.to(on)?.client, &request)
            .await
            .map_err(|it| fault(it.kind(), it))?;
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
        let (namespace, pod) = pod(on)?;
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
            .to(on)?
            .pod_request(&to, &wanted)
            .await
            .map_err(|it| fault(it.kind(), it))?;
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
        let (namespace, pod) = pod(on)?;
        let target = LogTarget {
            namespace,
            pod,
            container: container.to_owned(),
            label: on.name.clone(),
        };
        let reading = collect(&self.to(on)?.client, target, since_ms, limit as usize);
        let collected = tokio::time::timeout(timeout, reading)
            .await
            .map_err(|_| fault("timeout", "timed out reading the log"))?
            .map_err(|it| fault("refused", it))?;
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
        let (what, until) = parse_wait(condition).map_err(|it| fault(it.kind(), it))?;
        wait(self.to(on)?, &on.namespace, &what, until, timeout)
            .await
            .map_err(|it| fault(it.kind(), it))?;
        Ok(done())
    }

    async fn remember(&self, on: &Subject, key: &str, state: Value) -> Result<Response, Failure> {
        update_head(self.store, |head: &mut Head| {
            if let Some(record) = head.subjects.get_mut(&on.id) {
                record.state.insert(key.to_owned(), state.clone());
            }
            Ok::<(), StoreError>(())
        })
        .await
        .map_err(|it| fault("refused", it))?;
        Ok(done())
    }

    async fn amend(&self, patch: Value) -> Result<Response, Failure> {
        self.pipeline(Amendment::Spec(patch)).await
    }

    async fn renew(&self, on: &Subject, items: &[String]) -> Result<Response, Failure> {
        let mut renewal = Renewal::new();
        for item in items {
            // `SUBJECT:ITEM` names an item of another subject, so that many nodes restart in one rollout.
            let (subject, name) = item.rsplit_once(':').unwrap_or((&on.id, item));
            let names = renewal.entry(subject.to_owned()).or_default();
            names.insert(name.to_owned());
        }
        self.pipeline(Amendment::Renew(renewal)).await
    }

    async fn other(&self, on: &Subject, kind: &str, argument: Value) -> Result<Response, Failure> {
        let step = match kind {
            STOP_NODE => NodeStep::Stop,
            START_NODE => NodeStep::Start,
            DISCARD_DATA => NodeStep::Discard(
                serde_json::from_value(argument).map_err(|error| fault("invalid", error))?,
            ),
            _ => return Err(unknown_act(kind)),
        };
        let subject = on.id.clone();
        self.pipeline(Amendment::Node { subject, step }).await
    }

    fn now_ms(&self) -> u64 {
        let now = std::time::SystemTime::now()
            .duration_since(std::time::UNIX_EPOCH)
            .unwrap_or_default();
        u64::try_from(now.as_millis()).unwrap_or(u64::MAX)
    }

    fn says(&self, on: &Subject, text: &str) {
        self.printer.note(&format!(
            "{}: {}",
            on.name,
            crate::ui::sanitize::one_line(text)
        ));
    }
}
