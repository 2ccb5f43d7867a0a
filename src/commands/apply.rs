//! `kubectl chain apply`: creates or changes a chain, and sends only the objects that differ.

use std::path::PathBuf;

use anyhow::{Context as _, bail};
use clap::Args;

use super::Context;
use super::change::{self, Input};
use super::rollback::roll_back;
use crate::cli::change::{Change, DryRun, Settings};
use crate::cli::spec_flags::Overlay;
use crate::ui::Message;
use chain_engine::change::{FailedRevision, Options};
use chain_engine::transaction::exclusive;
use chain_render::chain_update::Verb;

/// Create or update a chain
///
/// The command makes the chain match the file, or applies the flags to the current
/// configuration. It updates the objects that differ and prunes unused objects. It
/// never regenerates keys. Rolling restarts stay within the limits of the stack.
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
    /// Creates or updates the chain, and rolls back a failed change if requested.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        exclusive(self.apply_or_roll_back(context)).await
    }

    async fn apply_or_roll_back(self, context: &mut Context) -> anyhow::Result<bool> {
        let (flags, mut settings) = self.change.into_settings(Verb::Apply);
        settings.options.wait |= self.rollback_on_failure;
        let input = Input {
            name: self.name,
            files: self.filename,
            flags: Overlay::new(flags, &context.matches),
        };
        let error = match change::run(input, &settings, context).await {
            Err(error) if self.rollback_on_failure => error,
            result => return result,
        };
        let Some(failed) = FailedRevision::of(error.as_ref()).cloned() else {
            return Err(error);
        };
        let target = failed.rollback_to;
        context
            .printer
            .message(&Message::from_error(error.as_ref()));
        context
            .printer
            .note(&format!("rolling back to revision {target}"));
        // Roll back in the namespace of the failed change. That namespace may have come from the chain file instead of a flag.
        context.engine.connect.namespace = Some(failed.namespace.clone());
        // If the failed change upgraded a plugin, roll back to the plugin's previous build too. This works only if that build is stored on
        // this computer.
        let catalog = &context.engine.catalog;
        let earlier = chain_engine::revision::earlier(
            &context.engine,
            Some(&failed.chain),
            Some(target),
            &context.progress,
        )
        .await;
        let pins = earlier
            .map(|revision| revision.file.spec.plugins)
            .unwrap_or_default();
        settings.options.accept_plugins.retain(|name| {
            !pins.iter().any(|pin| {
                name.split('@').next() == Some(pin.name.as_str()) && catalog.build(pin).is_some()
            })
        });
        let options = Options {
            wait: true,
            skip_probe: true,
            timeout: settings.options.timeout,
            accept_plugins: settings.options.accept_plugins,
            ..Options::default()
        };
        let settings = Settings::new(options, DryRun::None);
        let undoing = roll_back(&failed.chain, Some(target), settings, context).await;
        undoing.with_context(|| format!("{failed}, and the rollback also failed"))?;
        bail!("{failed} and was rolled back to revision {target}")
    }
}
