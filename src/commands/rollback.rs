//! `kubectl chain rollback`: restores a chain's configuration from an earlier revision.

use std::time::Duration;

use clap::Args;

use super::Context;
use super::change::run_stored;
use crate::cli::change::{DryRun, Settings};
use crate::cli::number;
use crate::cli::plugin_files::PluginFiles;
use chain_cluster::Connection;
use chain_engine::Progress;
use chain_engine::change::Options;
use chain_engine::revision::{self, EarlierRevision};
use chain_engine::stored::home_connection;
use chain_engine::transaction::exclusive;
use chain_render::chain_update::OldDefaults;

/// Roll back a chain to an earlier configuration
///
/// The command applies the spec of an earlier revision, which creates a new
/// revision. Keys, the genesis block, data, volume sizes and stopped nodes do
/// not change. A node that the rollback removes must not have a vote.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Undo the last change
  kubectl chain rollback test-chain

  # Preview a rollback to revision 3, then roll back
  kubectl chain diff test-chain --revision 3
  kubectl chain rollback test-chain 3 --wait")]
pub struct Rollback {
    /// Name of the chain
    #[arg(value_name = "NAME")]
    pub name: String,
    /// The revision to return to (default: the previous configuration that did
    /// not fail)
    #[arg(value_name = "REVISION", value_parser = number::revision)]
    pub revision: Option<u32>,
    /// Same as the REVISION argument
    #[arg(long, value_name = "REVISION", value_parser = number::revision, conflicts_with = "revision")]
    pub to_revision: Option<u32>,
    /// Preview the changes without applying them
    #[arg(long, value_enum, value_name = "WHERE", default_value = "none", num_args = 0..=1, default_missing_value = "server", require_equals = true)]
    pub dry_run: DryRun,
    /// Wait until all nodes are ready and the network can commit transactions
    #[arg(long)]
    pub wait: bool,
    /// How long to wait, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Change nodes even if the chain loses quorum
    #[arg(long)]
    pub allow_quorum_loss: bool,
    /// Use the installed or given build of a plugin instead of the revision's
    /// build; may be repeated
    #[arg(long, value_name = "PLUGIN")]
    pub accept_plugin: Vec<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

impl Rollback {
    /// Applies the configuration of the selected revision.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let options = Options {
            wait: self.wait,
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
            accept_plugins: self.accept_plugin,
            old_defaults: OldDefaults::Follow,
            ..Options::default()
        };
        let settings = Settings::new(options, self.dry_run);
        exclusive(async {
            if settings.changes_cluster() {
                let connection = Connection::open(&context.engine.connect).await?;
                let home =
                    home_connection::find(&connection, Some(&self.name), &Progress::default())
                        .await?;
                context
                    .engine
                    .lock(&home.connection, &self.name, &context.progress)
                    .await?;
            }
            roll_back(
                &self.name,
                self.revision.or(self.to_revision),
                settings,
                context,
            )
            .await
        })
        .await
    }
}

/// Applies the spec of an earlier revision. The default is the previous configuration that did not fail.
pub(super) async fn roll_back(
    chain: &str,
    number: Option<u32>,
    mut settings: Settings,
    context: &Context,
) -> anyhow::Result<bool> {
    let earlier =
        revision::earlier(&context.engine, Some(chain), number, &context.progress).await?;
    let number = earlier.number;
    if earlier.is_current {
        context.printer.warning(format!(
            "revision {number} has no configuration change that a rollback can undo"
        ));
    }
    print_kept(&earlier, context);
    settings.options.command = Some(format!("rollback to {number}"));
    run_stored(earlier.file, &settings, context).await
}

/// Prints the parts of the chain that a rollback does not restore.
pub(super) fn print_kept(earlier: &EarlierRevision, context: &Context) {
    for line in &earlier.stays {
        context.printer.note(format!("plan: keep {line}"));
    }
}
