//! Locks a chain, and cleans up after interrupted commands. The journal lists what they have left.

pub mod conflicts;

pub mod legacy;

use self::legacy::clean_up_earlier_backup;
use crate::Engine;
use crate::Progress;
use crate::event::stored::TransactionEvent;
use crate::journal::{needs_cleanup, remove_temporary};
use crate::stored::{ChainContext, StoredError};
use crate::transaction::{is_locked, report_cleanup};
use anyhow::Result;
use chain_cluster::Connection;
use chain_model::state::head::name_of_id;
use std::collections::BTreeSet;
use std::time::Duration;

impl Engine {
    /// Locks a chain until the enclosing call of [`exclusive`] ends, and cleans up after any interrupted command. Call this before you read
    /// a spec that you will change.
    ///
    /// `home` must be a connection to the chain's primary namespace. If that namespace has no such chain, this function does nothing.
    pub async fn lock(&self, home: &Connection, chain: &str, progress: &Progress) -> Result<()> {
        let is_first = !is_locked();
        let head = self.take_lock(home, chain, &self.command, progress).await?;
        if is_first && head.is_some_and(|head| crate::journal::needs_cleanup(&head)) {
            let cleaning = async {
                self.clean_up(
                    &ChainContext::current(self, home, chain).await?,
                    &[].into(),
                    progress,
                )
                .await
            };
            report_cleanup(Box::pin(cleaning).await, progress);
        }
        Ok(())
    }

    /// Like [`Engine::lock`], for a chain that was read earlier. Returns the latest state of the chain. Fails during a restore.
    pub async fn own(
        &self,
        chain: &ChainContext,
        command: &str,
        progress: &Progress,
    ) -> Result<ChainContext> {
        let is_first = !is_locked();
        let chain = self.own_as_it_is(chain, command, progress).await?;
        conflicts::check_restore(
            &chain.head,
            &chain.revision,
            &chain.resolved.namespace,
            command,
        )?;
        if !is_first || !crate::journal::needs_cleanup(&chain.head) {
            return Ok(chain);
        }
        report_cleanup(
            Box::pin(self.clean_up(&chain, &[].into(), progress)).await,
            progress,
        );
        self.own_as_it_is(&chain, command, progress).await
    }

    /// Like [`Engine::own`], but does not clean up after an interrupted command.
    pub async fn own_as_it_is(
        &self,
        chain: &ChainContext,
        command: &str,
        progress: &Progress,
    ) -> Result<ChainContext> {
        let name = &chain.head.chain;
        let head = self
            .take_lock(chain.clusters.of("")?, name, command, progress)
            .await?;
        let head = head
            .filter(|head| head.uid == chain.head.uid)
            .ok_or_else(|| StoredError::Deleted(name.clone()))?;
        if head.revision == chain.head.revision && head.subjects == chain.head.subjects {
            return Ok(ChainContext {
                head,
                ..chain.clone()
            });
        }
        Ok(ChainContext {
            from: chain.from.clone(),
            ..chain.reload(self).await?
        })
    }
}

impl Engine {
    /// Cleans up after an interrupted command: deletes its temporary objects, starts the nodes that it has paused, and undoes its operation. Skips the nodes
    /// listed in `except`, which the caller handles. A cleanup never stops a node, so it needs no quorum check.
    pub async fn clean_up(
        &self,
        chain: &ChainContext,
        except: &BTreeSet<String>,
        progress: &Progress,
    ) -> Result<()> {
        if !needs_cleanup(&chain.head) {
            return Ok(());
        }
        let (journal, timeout) = (chain.head.journal(), self.hook_timeout.unwrap_or(TIMEOUT));
        for id in &journal.temporary {
            progress.emit(TransactionEvent::Deleting(id));
        }
        // Start the paused nodes even if an object cannot be deleted, because fault tolerance matters more.
        let removed = remove_temporary(chain, &journal.temporary, timeout).await;
        let nodes: BTreeSet<String> = journal
            .paused
            .into_keys()
            .filter(|id| !except.contains(id))
            .collect();
        if !nodes.is_empty() {
            let names: Vec<&str> = nodes.iter().map(|id| name_of_id(id)).collect();
            progress.emit(TransactionEvent::Resuming(&names, &journal.command));
            self.resume(chain, &nodes, timeout, progress).await?;
        }
        clean_up_earlier_backup(self, chain, except, timeout, progress).await?;
        for entry in &journal.undo {
            Box::pin(self.undo(chain, entry, progress)).await?;
        }
        Ok(removed?)
    }
}

/// The timeout of each wait during a cleanup, unless the user has set a timeout.
pub(crate) const TIMEOUT: Duration = Duration::from_mins(2);
