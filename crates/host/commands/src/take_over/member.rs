//! Moves one node from the workload of another deployment tool (its predecessor) to the chain's workload, or back.

use std::time::Duration;

use anyhow::Result;
use chain_cluster::crash_logs::CrashLogs;
use chain_cluster::object_api::ApiKind;
use chain_cluster::predecessor::{Predecessor, Running};
use chain_cluster::{ClusterError, Connection, watch};
use chain_model::object::list;
use chain_model::state::ObjectId;
use chain_runtime::contract::Subject;
use serde_json::Value;
use tokio::time::Instant;

use super::ownership::Ownership;
use super::{Obstacles, POLL_INTERVAL, TakeOverError};
use chain_engine::stop_list::changed;
use chain_engine::stored::ChainContext;
use chain_engine::workloads::workload_id;
use chain_engine::{Engine, Progress, change};

/// After this many restarts, a new pod counts as crashing.
const MAX_RESTARTS: u64 = 3;

/// A node of the chain, and the workload that it replaces.
pub(super) struct Member {
    pub subject: Subject,
    pub predecessor: Predecessor,
    workload: ObjectId,
}

impl Member {
    /// Returns the nodes of a chain that replace a workload of another deployment tool.
    pub async fn all(stored: &ChainContext) -> Result<Vec<Self>> {
        let mut members = Vec::new();
        for subject in stored.nodes() {
            let Some(workload) = workload_id(subject).filter(|id| id.kind == "StatefulSet") else {
                continue;
            };
            let connection = stored.clusters.of(&workload.cluster)?;
            let object = get(connection, &workload).await?;
            if let Some(predecessor) = object.as_ref().and_then(Predecessor::of) {
                members.push(Self {
                    subject: subject.clone(),
                    predecessor,
                    workload,
                });
            }
        }
        Ok(members)
    }

    /// Returns the node's workload as `statefulset/NAME`.
    pub fn workload_name(&self) -> String {
        format!("statefulset/{}", self.workload.name)
    }

    /// Returns the running state of the node's two workloads: first the other deployment tool's workload, then the chain's workload.
    pub async fn places(&self, stored: &ChainContext) -> Result<(Running, Running), ClusterError> {
        let connection = stored.clusters.of(&self.workload.cluster)?;
        let object = get(connection, &self.workload).await?;
        let before = self.predecessor.running(connection).await?;
        Ok((before, Running::of(object.as_ref())))
    }

    /// Takes over the node: stops the other deployment tool's workload, and starts the chain's workload.
    pub async fn take(
        &self,
        engine: &Engine,
        stored: &ChainContext,
        timeout: Duration,
        progress: &Progress,
    ) -> Result<()> {
        let connection = stored.clusters.of(&self.workload.cluster)?;
        self.predecessor.scale(connection, false).await?;
        let left = self
            .predecessor
            .wait_until_gone(connection, timeout)
            .await?;
        if !left.is_empty() {
            return Err(TakeOverError::PodsRemain(self.predecessor.clone(), timeout, left).into());
        }
        if self.places(stored).await?.1 == Running::No
            && let Some(ownership) = Ownership::of(self, stored).await?
        {
            Box::pin(ownership.transfer(stored, timeout)).await?;
        }
        self.set_stopped(engine, stored, false, progress).await?;
        let expected = [self.workload.clone()];
        let chain = &stored.head.chain;
        tokio::select! {
            ready = watch::wait_ready(connection, chain, &expected, timeout, |_| ()) => Ok(ready?),
            crash = self.crash(connection) => Err(crash.into()),
        }
    }

    fn pod_id(&self) -> ObjectId {
        ObjectId {
            group: String::new(),
            kind: "Pod".to_owned(),
            name: format!("{}-0", self.workload.name),
            ..self.workload.clone()
        }
    }

    /// Waits until the new pod has crashed repeatedly, and returns the error. The takeover can then fail early, and the user can move the
    /// node back without delay.
    async fn crash(&self, connection: &Connection) -> Obstacles {
        let id = self.pod_id();
        loop {
            tokio::time::sleep(5 * POLL_INTERVAL).await;
            let pod = get(connection, &id)
                .await
                .ok()
                .flatten()
                .unwrap_or_default();
            let mut statuses = ["initContainerStatuses", "containerStatuses"]
                .into_iter()
                .flat_map(|key| list(&pod, &["status", key]));
            if statuses.any(|status| {
                status.get("restartCount").and_then(Value::as_u64) >= Some(MAX_RESTARTS)
            }) && let Some(error) = CrashLogs::read(connection, &pod).await.last_error()
            {
                return Obstacles::Crashing(id.name, error);
            }
        }
    }

    /// Moves the node back: stops the chain's workload, and starts the other deployment tool's workload.
    pub(crate) async fn give_back(
        &self,
        engine: &Engine,
        stored: &ChainContext,
        timeout: Duration,
        progress: &Progress,
    ) -> Result<()> {
        let connection = stored.clusters.of(&self.workload.cluster)?;
        if !self.predecessor.exists(connection).await? {
            let node = self.subject.name.clone();
            return Err(TakeOverError::PredecessorMissing(self.predecessor.clone(), node).into());
        }
        self.set_stopped(engine, stored, true, progress).await?;
        self.wait_until_pod_is_gone(connection, timeout).await?;
        self.predecessor.scale(connection, true).await?;
        if !self
            .predecessor
            .wait_until_ready(connection, timeout)
            .await?
        {
            return Err(TakeOverError::NotReady(self.predecessor.clone(), timeout).into());
        }
        Ok(())
    }

    /// Stops or starts the node in the chain's spec, and applies the change.
    async fn set_stopped(
        &self,
        engine: &Engine,
        stored: &ChainContext,
        stop: bool,
        progress: &Progress,
    ) -> Result<()> {
        let current = stored.resolved.spec.stopped.clone().unwrap_or_default();
        let node = [self.subject.id.clone()];
        let wanted = changed(&node, stop, &current, &stored.topology.subjects)?;
        if wanted == current {
            return Ok(());
        }

        let back = if stop { " --back" } else { "" };
        let command = format!("take-over {}{back}", self.subject.name);
        // Skip the quorum check, because it would count the nodes that have not moved yet as stopped. The takeover has already checked
        // these nodes.
        let options = change::Options {
            only_stops: stop,
            allow_quorum_loss: true,
            command: Some(command),
            ..change::Options::default()
        };
        let nodes = change::with_descendants(stored, &self.subject.id)?;
        let plan = engine
            .set_stopped(stored, &nodes, wanted, options, progress)
            .await?;
        change::finish_hooks(&plan, progress).await
    }

    async fn wait_until_pod_is_gone(
        &self,
        connection: &Connection,
        timeout: Duration,
    ) -> Result<()> {
        let (pod, start) = (self.pod_id(), Instant::now());
        while get(connection, &pod).await?.is_some() {
            if start.elapsed() >= timeout {
                return Err(TakeOverError::PodRemains(pod.name, timeout).into());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

async fn get(connection: &Connection, id: &ObjectId) -> Result<Option<Value>, ClusterError> {
    match ApiKind::known(&id.group, &id.kind) {
        Some(kind) => connection.get(&kind, &id.namespace, &id.name).await,
        None => Ok(None),
    }
}
