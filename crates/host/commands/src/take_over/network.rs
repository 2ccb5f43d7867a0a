//! Checks the health of nodes through their plugins during a takeover. Each node is queried in the pod where it currently runs, which may
//! belong to the other deployment tool. Pod readiness is not enough, because that tool's pod may be ready before its node responds.

use std::time::Duration;

use anyhow::Result;
use chain_cluster::predecessor::Running;
use chain_diagnostic::with_causes;
use chain_model::finding::Code;
use chain_operate::operate::{GATE, STATUS, about, hooks};
use chain_operate::secrets::Secrets;
use chain_runtime::contract::{Severity, Subject};
use chain_verdict::Change;
use futures::future::join_all;
use serde_json::json;
use tokio::time::Instant;

use super::member::Member;
use super::{POLL_INTERVAL, TakeOverError};
use chain_engine::event::change::ChangeEvent;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::ChainContext;
use chain_engine::transaction::edit_head;
use chain_engine::{Event, Progress};

/// A view of the chain during a takeover. For each node that has not moved yet, requests go to the other deployment tool's workload.
pub(super) struct Network {
    chain: ChainContext,
    /// The IDs of the nodes that have a ready pod, in either workload.
    ready: Vec<String>,
}

impl Network {
    pub async fn now(stored: &ChainContext, members: &[Member]) -> Result<Self> {
        let (mut chain, mut ready) = (stored.clone(), Vec::new());
        for member in members {
            let (old, new) = member.places(stored).await?;
            let is_original = old != Running::No;
            let mut subjects = chain.topology.subjects.iter_mut();
            if let Some(node) = subjects.find(|node| is_original && node.id == member.subject.id) {
                node.workload = Some(member.predecessor.to_string());
            }
            if [old, new].contains(&Running::Ready) {
                ready.push(member.subject.id.clone());
            }
        }
        Ok(Self { chain, ready })
    }

    /// Waits until a node responds and receives new blocks. If the node has restarted, also waits until it passes the health check that
    /// rolling restarts use.
    pub async fn wait_for(
        &self,
        node: &Subject,
        has_restarted: bool,
        timeout: Duration,
        progress: &Progress,
    ) -> Result<()> {
        let (chain, start) = (&self.chain, Instant::now());
        while let Some(problem) = self.problem(node).await {
            if start.elapsed() >= timeout {
                return Err(TakeOverError::NotCaughtUp(node.name.clone(), timeout, problem).into());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let is_due = chain.head.unchecked_nodes().any(|id| *id == node.id);
        if !has_restarted && !is_due {
            return Ok(());
        }
        let network = NetworkHooks::new(chain)?;
        let executor = network.executor(progress, None);
        for hook in hooks(&chain.services, GATE).filter(|(_, hook)| about(hook) == node.kind) {
            let secrets = network.secrets(hook, &node.id).await?;
            let report = network
                .call(hook, &node.id, json!({}), secrets, &executor)
                .await?;
            for note in &report.notes {
                let plugin = hook.0.plugin.name();
                progress.emit(Event::PluginNote {
                    plugin,
                    note: note.clone().into(),
                });
            }
        }
        let passed = edit_head(&chain.store, |head| {
            if let Some(record) = head.subjects.get_mut(&node.id) {
                record.due.remove(GATE);
            }
        });
        Ok(passed.await.map(drop)?)
    }

    /// Returns the first error that a hook `status` reports about a node.
    async fn problem(&self, node: &Subject) -> Option<String> {
        let asking = async {
            let network = NetworkHooks::new(&self.chain)?;
            let executor = network.quiet_executor();
            let status = hooks(&self.chain.services, STATUS);
            for hook in status.filter(|(_, hook)| about(hook) == node.kind) {
                let call = network.call(hook, &node.id, json!({}), Secrets::default(), &executor);
                let mut notes = call.await?.notes.into_iter();
                if let Some(note) = notes.find(|note| note.severity == Severity::Error) {
                    return Ok(Some(note.message));
                }
            }
            Result::<_>::Ok(None)
        };
        Box::pin(asking)
            .await
            .unwrap_or_else(|error| Some(with_causes(error.as_ref()).to_string()))
    }

    /// Returns the reasons why `node` cannot be moved yet, such as other nodes that are down. An empty list means that the network can run
    /// without this node.
    async fn missing(&self, node: &Subject, members: &[Member]) -> Result<Vec<String>> {
        let others = members.iter().filter(|other| other.subject.id != node.id);
        let problems = others.map(|Member { subject, .. }| async move {
            let problem = if self.ready.contains(&subject.id) {
                self.problem(subject).await?
            } else {
                "its pod is not ready".to_owned()
            };
            Some(format!("{} ({problem})", subject.name))
        });
        let mut missing: Vec<String> = join_all(problems).await.into_iter().flatten().collect();
        if missing.is_empty() {
            let view = NetworkHooks::new(&self.chain)?.view(&self.ready).await?;
            if view.is_blind && view.is_shared {
                return Ok(vec![
                    "the other parties' voters (no node reports them)".to_owned(),
                ]);
            }
            let restart = Change {
                returning: view.unobservable(),
                ..Change::restart([node.id.clone()].into())
            };
            let shortage = view
                .judge(&restart)
                .refusal()
                .filter(|_| !view.other_voters().is_empty());
            missing.extend(shortage.map(|shortage| view.describe(&shortage)));
        }
        Ok(missing)
    }
}

/// Waits until the network can keep running without `node`.
pub(super) async fn wait_for_others(
    node: &Subject,
    members: &[Member],
    stored: &ChainContext,
    timeout: Duration,
    progress: &Progress,
) -> Result<()> {
    let (start, mut is_reported) = (Instant::now(), false);
    loop {
        let network = Network::now(stored, members).await?;
        let down = network.missing(node, members).await?;
        if down.is_empty() {
            return Ok(());
        }
        if start.elapsed() >= timeout {
            let (node, namespace) = (node.name.clone(), node.namespace.clone());
            return Err(TakeOverError::OthersDown {
                node,
                down,
                namespace,
            }
            .into());
        }
        if !std::mem::replace(&mut is_reported, true) {
            let message = format!("{} waits for {}", node.name, down.join(", "));
            let hint = "to move the node anyway, pass --allow-quorum-loss".to_owned();
            progress.emit(ChangeEvent::PreflightWarning(
                &Code::NoQuorum.warning(message).hint(hint),
            ));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
