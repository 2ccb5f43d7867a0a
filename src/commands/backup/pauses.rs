//! Stops nodes one after the other while their data is copied, as `stop` and `start` do: never so many voters that the
//! chain stands still, and the next one only when the last is back. Who was stopped before stays so, and so does what others
//! change in the chain meanwhile: data may take hours.

use std::collections::BTreeSet;
use std::io::Write;
use std::sync::PoisonError;

use anyhow::bail;

use super::Backup;
use super::copying::Copier;
use super::nodes::Node;
use crate::commands::Context;
use crate::commands::shared::chain_context::ChainContext;
use crate::commands::shared::change::{Change, Goal, Turns, run_stored};
use crate::commands::shared::stored_spec::file_of;
use crate::commands::shared::volume_copy::remove_left_pods;
use chain_model::spec::{ChainFile, Stopped};
use chain_model::state::store::update_head;
use chain_model::state::{Head, Store as _, StoreError};

/// Stops and starts nodes of one chain.
pub(super) struct Pauses<'a> {
    backup: &'a Backup,
    context: &'a Context,
    chain: &'a ChainContext,
}

impl<'a> Pauses<'a> {
    pub(super) fn new(backup: &'a Backup, context: &'a Context, chain: &'a ChainContext) -> Self {
        Self {
            backup,
            context,
            chain,
        }
    }

    /// Starts what a backup has stopped that was killed. Returns whether there was anything.
    pub(super) async fn repair(
        backup: &'a Backup,
        context: &'a Context,
        chain: &'a ChainContext,
    ) -> anyhow::Result<bool> {
        let left = chain.head.stopped_for_backup();
        if left.is_empty() {
            return Ok(false);
        }
        let pauses = Self::new(backup, context, chain);
        context.printer.note(&format!(
            "starting {}, which an interrupted backup left stopped",
            left.join(", ")
        ));
        remove_left_pods(chain, &left).await?;
        pauses.set(&left, false).await?;
        for id in &left {
            pauses.mark(id, false).await?;
        }
        Ok(true)
    }

    /// Copies nodes, each while it is stopped.
    pub(super) async fn copy_each<W: Write>(
        &self,
        nodes: &[&Node],
        copier: &mut Copier<'_, '_, W>,
    ) -> anyhow::Result<()> {
        let mut turns = Turns {
            waiting: nodes.iter().map(|it| it.own.id.clone()).collect(),
            ..Turns::default()
        };
        while !turns.waiting.is_empty() || turns.returned.is_some() {
            let next = self.next(&turns).await?;
            let Some(node) = nodes.iter().find(|it| Some(&it.own.id) == next.as_ref()) else {
                break;
            };
            copier.prepare(node).await?;
            copier.interrupt.check()?;
            self.copy_stopped(node, copier).await?;
            turns.waiting.remove(&node.own.id);
            turns.returned = next;
        }
        if let Some(id) = turns.waiting.first() {
            bail!(
                "{id} was removed from chain `{}` before its data was copied: the backup was not written\nhint: run the same command again",
                self.backup.name
            );
        }
        Ok(())
    }

    /// Refuses to stop the only node that runs: `stop` does that, since its user wants the chain to stand still.
    pub(super) fn check_last(&self, nodes: &[&Node]) -> anyhow::Result<()> {
        let running = self.chain.running()?.len();
        if let ([node, ..], 1, false) = (nodes, running, self.backup.allow_quorum_loss) {
            bail!(
                "chain `{}` would halt while the data of {} is copied, because no other node is running\nhint: use \
                 --allow-quorum-loss to back it up anyway; the node is started again afterward",
                self.backup.name,
                node.own.name
            );
        }
        Ok(())
    }

    /// The node to stop next, once the last one is back.
    async fn next(&self, turns: &Turns) -> anyhow::Result<Option<String>> {
        let change = Change {
            goal: Goal::NextTurn(turns.clone()),
            ..self.change()
        };
        Box::pin(run_stored(self.context, self.file().await?, &change)).await?;
        let mut next = turns.next.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(next.take())
    }

    async fn copy_stopped<W: Write>(
        &self,
        node: &Node,
        copier: &mut Copier<'_, '_, W>,
    ) -> anyhow::Result<()> {
        if self.is_stopped(&node.own.id).await? {
            // Somebody has stopped it since the backup began, and it stays so.
            return copier.copy(node).await;
        }
        let id = std::slice::from_ref(&node.own.id);
        self.mark(&node.own.id, true).await?;
        if let Err(refused) = self.set(id, true).await {
            // Most likely nothing was changed, since the chain cannot spare it. If something was, this takes it back.
            if self.is_stopped(&node.own.id).await? {
                self.set(id, false).await?;
            }
            self.mark(&node.own.id, false).await?;
            return Err(refused);
        }
        let outcome = copier.copy(node).await;
        let stayed = self.is_stopped(&node.own.id).await;
        let started = self.set(id, false).await;
        if started.is_ok() {
            self.mark(&node.own.id, false).await?;
        }
        outcome?;
        if !stayed? {
            bail!(
                "{} was started while its data was being copied, so the backup would be inconsistent and was not \
                 written\nhint: run the same command again",
                node.own.name
            );
        }
        started
    }

    /// Whether the record says that a node is stopped.
    async fn is_stopped(&self, id: &str) -> anyhow::Result<bool> {
        let store = &self.chain.store;
        let Some(stored) = store.load_head().await? else {
            return Ok(false);
        };
        let revision = store.read_revision(stored.head.revision).await?;
        let stopped = revision.spec.get("stopped").cloned().unwrap_or_default();
        let stopped: Stopped = serde_json::from_value(stopped).unwrap_or_default();
        Ok(match stopped {
            Stopped::All(all) => all,
            Stopped::Some(names) => names.contains(id),
        })
    }

    /// The chain's file as it is now.
    async fn file(&self) -> anyhow::Result<ChainFile> {
        let store = &self.chain.store;
        let Some(stored) = store.load_head().await? else {
            bail!("chain `{}` was deleted during the backup", self.backup.name);
        };
        let revision = store.read_revision(stored.head.revision).await?;
        file_of(self.chain.clusters.of("")?, &stored.head, &revision).await
    }

    /// Applies the chain with these nodes stopped, or started again. Starting waits until the nodes are ready.
    async fn set(&self, nodes: &[String], stops: bool) -> anyhow::Result<()> {
        let mut file = self.file().await?;
        let current = file.spec.stopped.take().unwrap_or_default();
        file.spec.stopped = Some(with(current, nodes, stops));
        let change = Change {
            stops,
            wait: !stops,
            // An unhealthy network needs its backup most.
            skips_health_check: true,
            ..self.change()
        };
        Box::pin(run_stored(self.context, file, &change)).await?;
        Ok(())
    }

    fn change(&self) -> Change {
        Change {
            timeout: self.backup.timeout,
            allow_quorum_loss: self.backup.allow_quorum_loss,
            command: "backup".to_owned(),
            ..Change::plain()
        }
    }

    async fn mark(&self, id: &str, is_stopped: bool) -> Result<(), StoreError> {
        let marking = update_head(&self.chain.store, |head: &mut Head| {
            head.mark_for_backup(id, is_stopped);
            Ok::<(), StoreError>(())
        });
        marking.await?;
        Ok(())
    }
}

/// Who is stopped with these nodes, or without them. A chain that somebody has stopped as a whole stays so.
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
    fn whom_others_stop_meanwhile_stays_stopped() {
        let some = |names: &[&str]| {
            let names = names.iter().map(|it| (*it).to_owned());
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
