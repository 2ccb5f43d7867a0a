//! `kubectl chain take-over`: pods of another tool give way to those of a chain that has their volumes, one after the other.
//!
//! A step begins only when all other nodes are ready, in the old place or in the new one. It stops the old pod, waits until
//! it is gone, starts the new one, and ends when its plugins find that the node follows the chain. A run that was interrupted
//! goes on there. Objects of the other tool are scaled and nothing else, so `--back` is the same way in the other direction.

mod member;

use std::time::Duration;

use anyhow::bail;
use clap::Args;
use tokio::time::Instant;

use self::member::Member;
use super::Context;
use super::shared::chain_context::ChainContext;
use super::shared::change::DryRun;
use super::shared::node_arguments;
use chain_cluster::Connection;
use chain_cluster::predecessor::Running;
use chain_model::spec::Stopped;
use chain_process::suggestion::{Suggestion, suggest};
use chain_render::stopped::find;

/// Pause between two looks at the other nodes.
const POLL: Duration = Duration::from_secs(1);

/// Take over running nodes from another tool, one at a time
///
/// The chain must come from the `convert` command, so that it uses the volumes
/// and keys of the original workloads. Each node restarts once, when all other
/// nodes are ready. The original workloads are scaled to zero. Use --back to
/// start them again.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Preview the takeover
  kubectl chain take-over demo --dry-run

  # Take over one node, then all other nodes
  kubectl chain take-over demo node1
  kubectl chain take-over demo

  # Return to the original workloads
  kubectl chain take-over demo --back")]
pub struct TakeOver {
    /// Nodes to take over, optionally after the chain name (default: all nodes)
    #[arg(value_name = "NODE")]
    pub nodes: Vec<String>,
    /// Name of the chain, if the namespace has more than one
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Stop the chain's pods and start the original workloads
    #[arg(long)]
    pub back: bool,
    /// Preview the changes without applying them
    #[arg(long, value_enum, value_name = "WHERE", default_value = "none", num_args = 0..=1, default_missing_value = "client", require_equals = true, hide_possible_values = true)]
    pub dry_run: DryRun,
    /// How long to wait for each node to stop, start and catch up
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::commands::logs::parse_duration)]
    pub timeout: Duration,
    /// Move a node even if other nodes are down
    #[arg(long)]
    pub allow_quorum_loss: bool,
}

impl TakeOver {
    /// Moves them.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let connection = Connection::open(&context.engine.connect).await?;
        let mut stored = Box::pin(ChainContext::read_for_arguments(
            context,
            &connection,
            self.chain.as_deref(),
            &self.nodes,
        ))
        .await?;
        let chain = stored.head.chain.clone();
        let all = Member::all(&stored).await?;
        for member in self.chosen(&stored, &all)? {
            let name = &member.subject.name;
            if self.is_done(member, &stored).await? {
                context.printer.line(&format!("{name} unchanged"))?;
                continue;
            }
            let (from, to) = (member.predecessor.to_string(), member.workload_name());
            let (from, to) = if self.back { (to, from) } else { (from, to) };
            if self.dry_run != DryRun::None {
                let line = format!("{name}: would stop {from}, then start {to} on the same volume");
                context.printer.line(&line)?;
                continue;
            }
            if !self.allow_quorum_loss {
                self.wait_for_others(member, &all, &stored).await?;
            }
            context
                .printer
                .note(&format!("{name}: replacing {from} with {to}"));
            let moved = if self.back {
                Box::pin(member.give_back(&stored, context, self.timeout)).await
            } else {
                Box::pin(member.take(&stored, context, self.timeout)).await
            };
            if let Err(fault) = moved {
                if !self.back {
                    let line = format!(
                        "to start the original workload again, run: {}",
                        suggest!("take-over", name, "--back", "--chain", chain)
                    );
                    context.printer.note(&line);
                }
                return Err(fault);
            }
            context.printer.line(&format!("{name} moved to {to}"))?;
            stored = Box::pin(ChainContext::read(context, &connection, Some(&chain))).await?;
        }
        if self.dry_run == DryRun::None && !self.back {
            self.print_rest(&all, &stored, context).await?;
        }
        Ok(true)
    }

    /// The nodes to move: those that were named, or all.
    fn chosen<'m>(
        &self,
        stored: &ChainContext,
        all: &'m [Member],
    ) -> anyhow::Result<Vec<&'m Member>> {
        let chain = &stored.head.chain;
        if all.is_empty() {
            bail!(
                "chain `{chain}` has no workloads to take over\nhint: use the `convert` command to generate a chain from the \
                 objects of a running network"
            );
        }
        let words = node_arguments::without_chain(&self.nodes, &stored.head);
        if words.is_empty() {
            return Ok(all.iter().collect());
        }
        let mut chosen = Vec::with_capacity(words.len());
        for word in words {
            let id = find(word, &stored.topology.subjects)?;
            match all.iter().find(|it| it.subject.id == id) {
                Some(member) => chosen.push(member),
                None => bail!("{word} has no workload to take over"),
            }
        }
        Ok(chosen)
    }

    /// Whether a node is where it should be.
    async fn is_done(&self, member: &Member, stored: &ChainContext) -> anyhow::Result<bool> {
        let (before, here) = member.places(stored).await?;
        let (from, to) = if self.back {
            (here, before)
        } else {
            (before, here)
        };
        Ok(has_moved(from, to))
    }

    /// Waits until all nodes but this one are ready, wherever they run.
    async fn wait_for_others(
        &self,
        member: &Member,
        all: &[Member],
        stored: &ChainContext,
    ) -> anyhow::Result<()> {
        let begun = Instant::now();
        loop {
            let mut down = Vec::new();
            for other in all.iter().filter(|it| it.subject.id != member.subject.id) {
                let (before, here) = other.places(stored).await?;
                if ![before, here].contains(&Running::Ready) {
                    down.push(other.subject.name.as_str());
                }
            }
            if down.is_empty() {
                return Ok(());
            }
            if begun.elapsed() >= self.timeout {
                bail!(
                    "cannot move {} while other nodes are not ready: {}\nhint: check the pods with `{}`, or pass \
                     --allow-quorum-loss to move the node anyway",
                    member.subject.name,
                    down.join(", "),
                    Suggestion::kubectl(["get", "pods"]).in_namespace(&member.subject.namespace)
                );
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Says what is left to do when all nodes have moved.
    async fn print_rest(
        &self,
        all: &[Member],
        stored: &ChainContext,
        context: &Context,
    ) -> anyhow::Result<()> {
        for member in all {
            if !self.is_done(member, stored).await? {
                return Ok(());
            }
        }
        let chain = &stored.head.chain;
        let stopped = stored.resolved.spec.stopped.as_ref();
        if stopped.is_some_and(|it| *it != Stopped::All(false)) {
            context.printer.note(&format!(
                "the chain's other workloads are still stopped; to start them, run: {}",
                suggest!("start", chain, "--all")
            ));
        }
        context.printer.note(
            "the original workloads are scaled to zero; you can delete them, but keep their PVCs and Services",
        );
        Ok(())
    }
}

/// Whether a node has left one place and is ready in the other. After a run that was interrupted the next one waits for that.
fn has_moved(from: Running, to: Running) -> bool {
    from == Running::No && to == Running::Ready
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_is_not_ready_has_not_moved() {
        assert!(has_moved(Running::No, Running::Ready));
        assert!(!has_moved(Running::No, Running::NotReady));
        assert!(!has_moved(Running::NotReady, Running::Ready));
    }
}
