//! A node that moves, and the steps in both directions.

use std::time::Duration;

use anyhow::bail;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::commands::Context;
use crate::commands::shared::chain_context::ChainContext;
use crate::commands::shared::change;
use crate::commands::shared::cluster_executor::{Amendment, ClusterExecutor};
use crate::commands::shared::grants::{permissions, read};
use crate::commands::stop::changed;
use crate::ui::Printer;
use chain_cluster::object_api::ApiKind;
use chain_cluster::predecessor::{Predecessor, Running};
use chain_cluster::{ClusterError, Connection, watch};
use chain_model::state::ObjectId;
use chain_render::operate::{OperationCall, OperationScope, STATUS, about, hooks, run_operation};
use chain_render::secrets::{Consents, Secrets};
use chain_runtime::contract::{Severity, Subject};

/// Pause between two questions.
const POLL: Duration = Duration::from_secs(1);

/// A node of the chain, and the workload in whose place it steps.
pub(super) struct Member {
    /// The node.
    pub subject: Subject,
    /// What ran before.
    pub predecessor: Predecessor,
    workload: ObjectId,
}

impl Member {
    /// All nodes of a chain whose workloads have a predecessor.
    pub async fn all(stored: &ChainContext) -> anyhow::Result<Vec<Self>> {
        let mut all = Vec::new();
        for subject in stored.topology.subjects.iter().filter(|it| !it.foreign) {
            let Some(workload) = workload_of(subject) else {
                continue;
            };
            let connection = stored.clusters.of(&workload.cluster)?;
            let object = get(connection, &workload).await?;
            if let Some(predecessor) = object.as_ref().and_then(Predecessor::of) {
                all.push(Self {
                    subject: subject.clone(),
                    predecessor,
                    workload,
                });
            }
        }
        Ok(all)
    }

    /// `statefulset/NAME`.
    pub fn workload_name(&self) -> String {
        format!("statefulset/{}", self.workload.name)
    }

    /// How far the predecessor is, and how far the node.
    pub async fn places(&self, stored: &ChainContext) -> Result<(Running, Running), ClusterError> {
        let connection = stored.clusters.of(&self.workload.cluster)?;
        let object = get(connection, &self.workload).await?;
        let before = self.predecessor.running(connection).await?;
        Ok((before, Running::of(object.as_ref())))
    }

    /// Stops the predecessor, starts the node, and waits until it follows the chain.
    pub async fn take(
        &self,
        stored: &ChainContext,
        context: &Context,
        timeout: Duration,
    ) -> anyhow::Result<()> {
        let connection = stored.clusters.of(&self.workload.cluster)?;
        self.predecessor.scale(connection, false).await?;
        let left = self
            .predecessor
            .wait_until_gone(connection, timeout)
            .await?;
        if !left.is_empty() {
            bail!(
                "{} is scaled to zero, but these pods still exist after {} s: {}\nhint: they use the volume until they \
                 terminate; run the command again after that",
                self.predecessor,
                timeout.as_secs(),
                left.join(", ")
            );
        }
        self.set_stopped(false, stored, context).await?;
        let expected = [self.workload.clone()];
        watch::wait_ready(connection, &stored.head.chain, &expected, timeout, |_| ()).await?;
        self.wait_until_it_follows(stored, &context.printer, timeout)
            .await
    }

    /// Stops the node, and starts the predecessor.
    pub async fn give_back(
        &self,
        stored: &ChainContext,
        context: &Context,
        timeout: Duration,
    ) -> anyhow::Result<()> {
        let connection = stored.clusters.of(&self.workload.cluster)?;
        if !self.predecessor.exists(connection).await? {
            bail!(
                "{} no longer exists, so {} cannot move back",
                self.predecessor,
                self.subject.name
            );
        }
        self.set_stopped(true, stored, context).await?;
        self.wait_until_pod_is_gone(connection, timeout).await?;
        self.predecessor.scale(connection, true).await?;
        if !self
            .predecessor
            .wait_until_ready(connection, timeout)
            .await?
        {
            bail!(
                "{} started, but is not ready after {} s",
                self.predecessor,
                timeout.as_secs()
            );
        }
        Ok(())
    }

    /// Stops or starts the node in the chain's spec, and applies that.
    async fn set_stopped(
        &self,
        stop: bool,
        stored: &ChainContext,
        context: &Context,
    ) -> anyhow::Result<()> {
        let current = stored.resolved.spec.stopped.clone().unwrap_or_default();
        let node = [self.subject.id.clone()];
        let wanted = changed(&node, stop, &current, &stored.topology.subjects)?;
        if wanted == current {
            return Ok(());
        }
        let patch = json!({"stopped": wanted});
        let amendment = if stop {
            Amendment::Stop(patch)
        } else {
            Amendment::Spec(patch)
        };
        let back = if stop { " --back" } else { "" };
        let command = format!("take-over {}{back}", self.subject.name);
        // Nodes that have not moved are stopped here, and run all the same: the command itself has looked at all of them.
        Box::pin(change::amend(context, stored, &amendment, &command, true)).await
    }

    async fn wait_until_pod_is_gone(
        &self,
        connection: &Connection,
        timeout: Duration,
    ) -> anyhow::Result<()> {
        let Some(kind) = ApiKind::known("", "Pod") else {
            return Ok(());
        };
        let name = format!("{}-0", self.workload.name);
        let begun = Instant::now();
        while connection
            .get(&kind, &self.workload.namespace, &name)
            .await?
            .is_some()
        {
            if begun.elapsed() >= timeout {
                bail!("pod {name} still exists after {} s", timeout.as_secs());
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Waits until the plugins find nothing wrong with the node: it answers, and sees new blocks.
    async fn wait_until_it_follows(
        &self,
        stored: &ChainContext,
        printer: &Printer,
        timeout: Duration,
    ) -> anyhow::Result<()> {
        let begun = Instant::now();
        while let Some(why) = self.fault(stored, printer).await? {
            if begun.elapsed() >= timeout {
                bail!(
                    "{} is running, but has not caught up after {} s: {why}",
                    self.subject.name,
                    timeout.as_secs()
                );
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// What the status hooks find wrong with the node.
    async fn fault(
        &self,
        stored: &ChainContext,
        printer: &Printer,
    ) -> anyhow::Result<Option<String>> {
        let granted = permissions(&stored.resolved, &read(&stored.resolved, &[])?);
        let executor = ClusterExecutor {
            clusters: &stored.clusters,
            store: &stored.store,
            printer,
            amend: None,
        };
        let scope = OperationScope {
            topology: &stored.topology,
            public: &stored.public,
            head: Some(&stored.head),
            granted: &granted,
            consents: &Consents::new(),
        };
        let all = hooks(&stored.services, STATUS);
        for (service, operation) in all.filter(|(_, it)| about(it) == self.subject.kind) {
            let call = OperationCall {
                service,
                services: &stored.services,
                operation,
                subject: &self.subject.id,
                args: json!({}),
                files: Vec::new(),
                seed: [0; 32],
                secrets: Secrets::default(),
            };
            let report = match run_operation(call, &scope, &stored.runtime, &executor).await {
                Ok(report) => report,
                Err(fault) => return Ok(Some(fault.to_string())),
            };
            let mut notes = report.notes.into_iter();
            if let Some(fault) = notes.find(|it| it.severity == Severity::Error) {
                return Ok(Some(fault.message));
            }
        }
        Ok(None)
    }
}

/// The `StatefulSet` of a subject.
fn workload_of(subject: &Subject) -> Option<ObjectId> {
    let workload = subject.workload.as_deref()?;
    Some(ObjectId {
        group: "apps".to_owned(),
        kind: "StatefulSet".to_owned(),
        namespace: subject.namespace.clone(),
        name: workload.strip_prefix("statefulset/")?.to_owned(),
        cluster: subject.cluster.clone(),
    })
}

async fn get(connection: &Connection, id: &ObjectId) -> Result<Option<Value>, ClusterError> {
    match ApiKind::known(&id.group, &id.kind) {
        Some(kind) => connection.get(&kind, &id.namespace, &id.name).await,
        None => Ok(None),
    }
}
