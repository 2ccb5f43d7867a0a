//! `kubectl chain apply`: creates or changes a chain; sends only the difference.

use std::path::PathBuf;

use anyhow::{Context as _, bail};
use clap::Args;

use super::Context;
use super::rollback::Rollback;
use super::shared::change::{Change, DryRun, FailedRevision};
use crate::ui::Message;
use chain_render::chain_update::Verb;

/// Create or update a chain
///
/// With a file, the command makes the chain match the file. Without a file, it
/// applies the flags to the current configuration. It updates only the objects
/// that differ and prunes unused objects. It never regenerates keys. Nodes that
/// need a restart get a rolling restart within the limits of the stack.
///
/// A missing chain is created. Without --stack or a file, the command first
/// checks that you did not mistype the name or forget -n.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Create or update a chain from a file
  kubectl chain apply -f chain.yaml

  # Change the node count and keep all other settings
  kubectl chain apply test-chain --nodes 4

  # Preview the changes
  kubectl chain apply -f chain.yaml --dry-run=server")]
pub struct Apply {
    /// Name of the chain, if the file does not set it
    #[arg(value_name = "NAME")]
    pub name: Option<String>,
    /// A chain.yaml, a file of another tool that a plugin supports, a directory, or
    /// - for standard input; may be repeated
    #[arg(short, long, value_name = "FILE")]
    pub filename: Vec<PathBuf>,
    /// Return to the previous configuration if nodes fail; implies --wait
    #[arg(help_heading = "Options", long, conflicts_with = "output_dir")]
    pub rollback_on_failure: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub change: Change,
}

impl Apply {
    /// Applies it.
    pub async fn run(mut self, context: &mut Context) -> anyhow::Result<bool> {
        self.change.wait |= self.rollback_on_failure;
        let (timeout, accept_plugin) = (self.change.timeout, self.change.accept_plugin.clone());
        let applying = self
            .change
            .run(Verb::Apply, self.name, &self.filename, None, context);
        let error = match applying.await {
            Err(error) if self.rollback_on_failure => error,
            result => return result,
        };
        let Some(failed) = error.downcast_ref::<FailedRevision>().cloned() else {
            return Err(error);
        };
        let target = failed.rollback_to;
        context
            .printer
            .message(&Message::from_error(error.as_ref()));
        context
            .printer
            .note(&format!("rolling back to revision {target}"));
        // The file may have named the namespace.
        context.engine.connect.namespace = Some(failed.namespace.clone());
        let rollback = Rollback {
            name: failed.chain.clone(),
            revision: Some(target),
            to_revision: None,
            dry_run: DryRun::None,
            wait: true,
            timeout,
            allow_quorum_loss: false,
            accept_plugin,
            plugins: Vec::new(),
        };
        let undoing = Box::pin(rollback.run(context)).await;
        undoing.with_context(|| format!("{failed}, and the rollback also failed"))?;
        bail!("{failed} and was rolled back to revision {target}")
    }
}
