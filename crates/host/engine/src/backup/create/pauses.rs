//! Stops nodes one at a time while their data is copied. The chain keeps its quorum, and a node stops only when the previous
//! node is back. A copy may take hours, so each step reads the chain again and preserves what others have changed.

use std::collections::BTreeSet;

use chain_model::spec::{ChainFile, Stopped};
use chain_model::state::{Store as _, StoreError};

use super::Request;
use super::copying::Copier;
use super::nodes::Node;
use crate::backup::volumes::remove_left_pods;
use crate::backup::{BackupError, BackupEvent};
use crate::change::{self, Options};
use crate::head::edit_head;
use crate::stored::ChainContext;
use crate::stored::stored_spec::file_of;
use crate::{Engine, Progress, Result};

/// Stops and starts nodes of one chain.
pub(super) struct Pauses<'a> {
    pub engine: &'a Engine,
    pub chain: &'a ChainContext,
    pub request: &'a Request,
    pub progress: &'a Progress,
}

impl Pauses<'_> {
    /// Starts the nodes that a killed backup left stopped. Returns whether there were any.
    pub(super) async fn start_left_nodes(&self) -> Result<bool> {
        let left = self.chain.head.stopped_for_backup();
        if left.is_empty() {
            return Ok(false);
        }
        self.progress.emit(BackupEvent::StartingLeftNodes(&left));
        remove_left_pods(self.chain, &left).await?;
        self.set_stopped(&left, false).await?;
        for id in &left {
            self.mark(id, false).await?;
        }
        Ok(true)
    }

    /// Copies nodes, each while it is stopped.
    pub(super) async fn copy_each(&self, nodes: &[&Node], copier: &mut Copier<'_>) -> Result<()> {
        let mut waiting: BTreeSet<String> = nodes.iter().map(|node| node.own.id.clone()).collect();
        let mut returned = None;
        while !waiting.is_empty() || returned.is_some() {
            let request = change::Request::new(self.file().await?, self.options());
            let plan = self.engine.plan_unchecked(request, self.progress).await?;
            let next = plan.next_to_stop(&waiting, returned, self.progress).await?;
            let Some(node) = nodes
                .iter()
                .find(|node| Some(&node.own.id) == next.as_ref())
            else {
                break;
            };
            copier.prepare(node).await?;
            copier.interrupt.check()?;
            self.copy_stopped(node, copier).await?;
            waiting.remove(&node.own.id);
            returned = Some(node.own.id.as_str());
        }
        if let Some(node) = waiting.pop_first() {
            let chain = self.chain.head.chain.clone();
            return Err(BackupError::NodeRemoved { node, chain }.into());
        }
        Ok(())
    }

    /// Refuses to stop the only running node. The quorum check allows that, because `stop` is meant to halt such a chain.
    pub(super) fn check_others_run(&self, node: &Node) -> Result<()> {
        let mut running = self.chain.running()?;
        running.retain(|id| chain_model::addon::owner_of_id(id).is_none());
        if running.len() == 1 && running.contains(&node.own.id) && !self.request.allow_quorum_loss {
            let (chain, node) = (self.chain.head.chain.clone(), node.own.name.clone());
            return Err(BackupError::WouldHalt { chain, node }.into());
        }
        Ok(())
    }

    async fn copy_stopped(&self, node: &Node, copier: &Copier<'_>) -> Result<()> {
        let id = &node.own.id;
        if self.is_stopped(id).await? {
            // Another command has stopped the node since the backup began, so it stays stopped.
            return copier.copy(node).await;
        }
        let ids = std::slice::from_ref(id);
        self.mark(id, true).await?;
        if let Err(refused) = self.set_stopped(ids, true).await {
            // Usually the quorum check has refused, and nothing has changed. Otherwise, undo the change.
            if self.is_stopped(id).await? {
                self.set_stopped(ids, false).await?;
            }
            self.mark(id, false).await?;
            return Err(refused);
        }
        let outcome = copier.copy(node).await;
        let stayed = self.is_stopped(id).await;
        let started = self.set_stopped(ids, false).await;
        if started.is_ok() {
            self.mark(id, false).await?;
        }
        outcome?;
        if !stayed? {
            return Err(BackupError::NodeStarted(node.own.name.clone()).into());
        }
        started
    }

    /// Whether the current revision lists a node as stopped.
    async fn is_stopped(&self, id: &str) -> Result<bool> {
        let store = &self.chain.store;
        let Some(stored) = store.load_head().await? else {
            return Ok(false);
        };
        let revision = store.read_revision(stored.head.revision).await?;
        let stopped = revision.spec.get("stopped").cloned().unwrap_or_default();
        Ok(match serde_json::from_value(stopped).unwrap_or_default() {
            Stopped::All(is_stopped) => is_stopped,
            Stopped::Some(names) => names.contains(id),
        })
    }

    /// The chain's current file.
    async fn file(&self) -> Result<ChainFile> {
        let store = &self.chain.store;
        let Some(stored) = store.load_head().await? else {
            return Err(BackupError::DeletedMeanwhile(self.chain.head.chain.clone()).into());
        };
        let revision = store.read_revision(stored.head.revision).await?;
        file_of(self.chain.clusters.of("")?, &stored.head, &revision).await
    }

    /// Stops nodes, or starts them and waits until they are ready.
    async fn set_stopped(&self, nodes: &[String], stops: bool) -> Result<()> {
        let mut file = self.file().await?;
        let current = file.spec.stopped.take().unwrap_or_default();
        file.spec.stopped = Some(with(current, nodes, stops));
        let options = Options {
            only_stops: stops,
            wait: !stops,
            // An unhealthy network needs its backup most.
            skip_health_check: true,
            ..self.options()
        };
        let request = change::Request::new(file, options);
        self.engine.change(request, self.progress).await.map(drop)
    }

    fn options(&self) -> Options {
        Options {
            timeout: self.request.timeout,
            allow_quorum_loss: self.request.allow_quorum_loss,
            command: Some("backup".to_owned()),
            ..Options::default()
        }
    }

    /// Records whether the backup has stopped a node, so that the next backup can start it after a kill.
    async fn mark(&self, id: &str, is_stopped: bool) -> Result<(), StoreError> {
        let store = &self.chain.store;
        edit_head(store, |head| head.mark_for_backup(id, is_stopped)).await
    }
}

/// Adds `nodes` to the stopped nodes, or removes them. A chain that is stopped as a whole stays stopped.
fn with(current: Stopped, nodes: &[String], stops: bool) -> Stopped {
    let mut names = match current {
        Stopped::All(true) => return Stopped::All(true),
        Stopped::All(false) => BTreeSet::new(),
        Stopped::Some(names) => names,
    };
    if stops {
        names.extend(nodes.iter().cloned());
    } else {
        names.retain(|name| !nodes.contains(name));
    }
    if names.is_empty() {
        Stopped::All(false)
    } else {
        Stopped::Some(names)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_that_others_stop_meanwhile_stay_stopped() {
        let some = |names: &[&str]| {
            let names = names.iter().map(|name| (*name).to_owned());
            Stopped::Some(names.collect())
        };
        let node = ["node/a".to_owned()];
        let off = with(Stopped::All(false), &node, true);
        assert_eq!(off, some(&["node/a"]));
        assert_eq!(with(off, &node, false), Stopped::All(false));
        let others = some(&["node/a", "node/b"]);
        assert_eq!(with(others, &node, false), some(&["node/b"]));
        for stops in [true, false] {
            assert_eq!(with(Stopped::All(true), &node, stops), Stopped::All(true));
        }
    }
}
