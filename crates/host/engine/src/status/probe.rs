//! Queries the nodes for `status --probe` and `doctor`, through the plugin hooks `status` and `health`.
//!
//! The nodes are queried concurrently. If a node does not respond or a plugin reports an error, the result is an error, even if the pod is
//! ready. All other notes from plugins become warnings.

mod causes;
mod notes;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::{join, join_all};
use futures::stream::{self, StreamExt as _};
use serde_json::Value;

use super::network;
use crate::Progress;
use crate::event::status::StatusEvent;
use crate::operate::network_hooks::NetworkHooks;
use crate::stored::ChainContext;
use chain_cluster::forward::TlsSettings;
use chain_cluster::status::{ChainStatus, ExtraColumns};
use chain_model::finding::Finding;
use chain_operate::operate::{
    OperateError, OperationCall, OperationScope, STATUS, StepExecutor, about, hooks, run_operation,
};
use chain_operate::secrets::{Secrets, SecretsUser};
use chain_operate::view::kind_for;
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::{Failure, Http, Report, Response};

/// The maximum number of nodes to query concurrently.
const AT_ONCE: usize = 64;

/// The table cell for a node that was not queried.
const NOT_ASKED: &str = "-";

/// The result of the `status` hook for one node.
struct NodeReply {
    name: String,
    report: Result<Report, OperateError>,
    /// Whether the node's pod responded to any request. True if no request was sent.
    answers: bool,
    /// Whether every request failed before it reached the node, because the port is closed or port forwarding is forbidden.
    is_unreachable: bool,
    /// Whether a request timed out, or a container of the pod seems to hang.
    may_hang: bool,
}

/// What the nodes of a chain report.
#[derive(Clone, Default)]
pub struct Probe {
    /// The columns that plugins add to the table.
    pub columns: ExtraColumns,
    /// Problems of single nodes.
    pub node_faults: Vec<Finding>,
    /// Problems of the network as a whole.
    pub network_faults: Vec<Finding>,
    /// Warnings about conditions that may cause problems later, such as a certificate that expires soon.
    pub warnings: Vec<Finding>,
    /// True if no request reached any node. In that case, the errors in `node_faults` describe the failed connections, and say nothing
    /// about the nodes' health.
    pub is_unreachable: bool,
}

/// A [`Probe`], with the details that are needed to decide whether the chain can commit.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Examination {
    /// The columns and findings.
    pub probe: Probe,
    /// The messages of the errors that keep the chain from committing.
    pub(crate) outages: Vec<String>,
    /// Whether the probe was complete. If this is true and `outages` is empty, the chain can commit transactions.
    pub(crate) is_conclusive: bool,
    /// The IDs of the nodes that do not respond, or for which an error was reported.
    pub(crate) failing: BTreeSet<String>,
    /// The names of the unready nodes whose problem is already explained by an error or warning.
    pub(crate) explained: BTreeSet<String>,
}

/// Reports the end of a probe when this guard is dropped. That way, the end is also reported if the probe is canceled.
struct ProbeGuard<'a>(&'a Progress);

impl Drop for ProbeGuard<'_> {
    fn drop(&mut self) {
        self.0.emit(StatusEvent::ProbeEnded);
    }
}

/// Runs the `status` and `health` hooks, and checks the volumes.
pub async fn own_nodes(
    stored: &ChainContext,
    chain: &ChainStatus,
    reads_keys: bool,
    progress: &Progress,
) -> anyhow::Result<Examination> {
    let network = NetworkHooks::new(stored)?;
    let running = chain.nodes.iter().filter(|node| node.is_reachable());
    let running: BTreeSet<String> = running.map(|node| node.name.clone()).collect();
    progress.emit(StatusEvent::ProbeStarted(&running));
    let guard = ProbeGuard(progress);
    let all = hooks(&stored.services, STATUS).map(|(service, operation)| {
        let (running, network) = (&running, &network);
        async move {
            let own = stored
                .topology
                .subjects
                .iter()
                .filter(|subject| !subject.foreign);
            let subjects: Vec<&Subject> = own
                .filter(|subject| kind_for(service, subject) == Some(about(operation)))
                .collect();
            let asked = subjects
                .iter()
                .filter(|subject| running.contains(&subject.name));
            let asked = asked.map(|subject| async {
                let start = OperationCall {
                    service,
                    services: &stored.services,
                    operation,
                    subject: &subject.id,
                    args: serde_json::json!({}),
                    files: Vec::new(),
                    seed: chain_operate::chain_hook::random_seed(),
                    secrets: Secrets::default(),
                };
                let reply = ask(stored, network, start, subject).await;
                progress.emit(StatusEvent::Probed(&subject.name));
                reply
            });
            let replies: Vec<NodeReply> = stream::iter(asked).buffered(AT_ONCE).collect().await;
            let names = subjects.into_iter().map(|subject| subject.name.clone());
            (
                operation.columns.as_slice(),
                names.collect::<Vec<_>>(),
                replies,
            )
        }
    });
    let volumes = Box::pin(super::volumes::check(stored, chain));
    let ((all, checked), volumes) = join(
        join(
            join_all(all),
            network::check(stored, &network, chain, reads_keys),
        ),
        volumes,
    )
    .await;
    drop(guard);
    let mut columns = ExtraColumns::new();
    for (headers, names, replies) in &all {
        fill(&mut columns, headers, names, replies);
    }
    let stuck = chain.nodes.iter().filter(|node| node.has_stuck_container());
    let stuck: BTreeSet<&String> = stuck.map(|node| &node.name).collect();
    let replies: Vec<NodeReply> = all
        .into_iter()
        .flat_map(|(_, _, replies)| replies)
        .map(|reply| NodeReply {
            may_hang: reply.may_hang || stuck.contains(&reply.name),
            ..reply
        })
        .collect();
    let mut volumes = volumes?;
    if !volumes.column.is_empty() {
        columns.push(("volume".to_owned(), std::mem::take(&mut volumes.column)));
    }
    let mut examination = causes::merge(stored, chain, replies, checked?, volumes);
    examination.probe.columns = columns;
    Ok(examination)
}

async fn ask(
    chain: &ChainContext,
    network: &NetworkHooks<'_>,
    start: OperationCall<'_>,
    subject: &Subject,
) -> NodeReply {
    let probe = ProbeExecutor {
        executor: &network.quiet_executor(),
        node: &subject.id,
        is_asked: Cell::new(false),
        answers: Cell::new(false),
        is_reached: Cell::new(false),
        timed_out: Cell::new(false),
    };
    let report = run_operation(start, &network.scope(), &chain.runtime, &probe).await;
    let is_asked = probe.is_asked.into_inner();
    NodeReply {
        name: subject.name.clone(),
        report,
        answers: probe.answers.into_inner() || !is_asked,
        is_unreachable: is_asked && !probe.is_reached.into_inner(),
        may_hang: probe.timed_out.into_inner(),
    }
}

/// Fills in each column for each node, using `?` if the plugin returned no value.
fn fill(columns: &mut ExtraColumns, headers: &[String], names: &[String], replies: &[NodeReply]) {
    let tables: BTreeMap<&str, Value> = replies
        .iter()
        .map(|reply| {
            let table = reply.report.as_ref().ok();
            let table = table.and_then(|report| serde_json::from_str(&report.table).ok());
            (reply.name.as_str(), table.unwrap_or_default())
        })
        .collect();
    for header in headers {
        let values = names.iter().map(|name| {
            let value = match tables.get(name.as_str()) {
                None => NOT_ASKED.to_owned(),
                Some(table) => match table.get(header) {
                    None => "?".to_owned(),
                    Some(Value::String(text)) => text.clone(),
                    Some(other) => other.to_string(),
                },
            };
            (name.clone(), value)
        });
        // Add the values to an existing column if it has the same header. Different kinds of nodes can report the same column.
        match columns.iter_mut().find(|(known, _)| known == header) {
            Some((_, all)) => all.extend(values),
            None => columns.push((header.clone(), values.collect())),
        }
    }
}

/// Executes the steps of a `status` hook, and records whether the node responds. The steps are not printed, because the table shows the
/// result.
struct ProbeExecutor<'a, A> {
    executor: &'a A,
    node: &'a str,
    is_asked: Cell<bool>,
    answers: Cell<bool>,
    is_reached: Cell<bool>,
    timed_out: Cell<bool>,
}

impl<A> ProbeExecutor<'_, A> {
    fn note<T>(&self, on: &Subject, answer: Result<T, Failure>) -> Result<T, Failure> {
        if on.id == self.node {
            self.is_asked.set(true);
            self.answers.set(self.answers.get() || answer.is_ok());
            let kind = answer.as_ref().err().map(|failure| failure.kind.as_str());
            let is_reached =
                !matches!(kind, Some("refused" | "forbidden" | "not-found" | "broken"));
            self.is_reached.set(self.is_reached.get() || is_reached);
            self.timed_out
                .set(self.timed_out.get() || kind == Some("timeout"));
        }
        answer
    }
}

impl<A: StepExecutor> StepExecutor for ProbeExecutor<'_, A> {
    async fn credentials(
        &self,
        scope: &OperationScope<'_>,
        user: &SecretsUser<'_>,
    ) -> Option<Secrets> {
        self.executor.credentials(scope, user).await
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
        let answer = self
            .executor
            .exec(on, container, command, stdin, tty, timeout);
        self.note(on, answer.await)
    }

    async fn http(
        &self,
        on: &Subject,
        port: u16,
        request: &Http,
        tls: Option<TlsSettings>,
        timeout: Duration,
    ) -> Result<Response, Failure> {
        let answer = self.executor.http(on, port, request, tls, timeout);
        self.note(on, answer.await)
    }

    async fn logs(
        &self,
        on: &Subject,
        container: &str,
        since_ms: u64,
        limit: u32,
        timeout: Duration,
    ) -> Result<Response, Failure> {
        self.executor
            .logs(on, container, since_ms, limit, timeout)
            .await
    }

    async fn wait(
        &self,
        on: &Subject,
        condition: &Value,
        timeout: Duration,
    ) -> Result<Response, Failure> {
        self.executor.wait(on, condition, timeout).await
    }

    async fn remember(&self, on: &Subject, key: &str, state: Value) -> Result<Response, Failure> {
        self.executor.remember(on, key, state).await
    }

    async fn amend(&self, patch: Value) -> Result<Response, Failure> {
        self.executor.amend(patch).await
    }

    async fn renew(&self, on: &Subject, items: &[String]) -> Result<Response, Failure> {
        self.executor.renew(on, items).await
    }

    fn now_ms(&self) -> u64 {
        self.executor.now_ms()
    }

    fn says(&self, _: &Subject, _: &str) {}
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_runtime::Note;
    use chain_runtime::contract::Severity;

    pub(super) fn reply(name: &str, severity: Severity, message: &str, answers: bool) -> NodeReply {
        let note = Note::new(severity, "status", message.to_owned()).hint("see its log");
        NodeReply {
            name: name.to_owned(),
            report: Ok(Report {
                text: String::new(),
                table: format!(r#"{{"HEIGHT": "{}", "PEERS": 3}}"#, name.len()),
                files: Vec::new(),
                notes: (!message.is_empty())
                    .then_some(note.into())
                    .into_iter()
                    .collect(),
            }),
            answers,
            is_unreachable: false,
            may_hang: false,
        }
    }

    #[test]
    fn a_column_says_who_was_not_asked_and_who_gave_nothing() {
        let mut columns = ExtraColumns::new();
        let names = ["a", "bc", "d"].map(str::to_owned);
        let mut broken = reply("d", Severity::Info, "", true);
        broken.report = Ok(Report {
            text: String::new(),
            table: "?".to_owned(),
            files: Vec::new(),
            notes: Vec::new(),
        });
        let all = [reply("bc", Severity::Info, "", true), broken];
        fill(
            &mut columns,
            &["HEIGHT".to_owned(), "PEERS".to_owned()],
            &names,
            &all,
        );
        let cells = |at: usize| {
            columns[at]
                .1
                .values()
                .map(String::as_str)
                .collect::<Vec<_>>()
        };
        assert_eq!(cells(0), ["-", "2", "?"]);
        assert_eq!(cells(1), ["-", "3", "?"]);
    }
}
