//! `kubectl chain restore`: recreates a chain from a backup.

use std::path::PathBuf;
use std::time::Duration;

use chain_commands::restore;
use chain_commands::restore::Request;
use chain_diagnostic::{Diagnose, suggest};
use clap::Args;

use super::Context;
use crate::cli::plugin_files::PluginFiles;
use crate::cli::signal;
use crate::cli::unlock::UnlockArgs;
use crate::ui::{Level, Message};

/// Restore a chain from a backup
///
/// Restores the keys, genesis block and data of a chain in any cluster. The chain
/// returns to its original namespace unless you pass -n. The command verifies the
/// whole backup before it writes anything. The node with the newest data starts
/// first, so that no block of the backup is replaced. To resume an interrupted
/// restore, run the command again.
///
/// If a workload or PVC of the chain has survived, the command brings back only
/// what is missing: the state, key Secrets, objects and lost volumes.
///
/// To restore in another place, stop the original chain first, because the same
/// keys must not sign in two places.
///
/// If the restored voters can commit without the other parties of the network, they
/// stay stopped until it is known that no other party has newer blocks.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Restore to the original namespace
  kubectl chain restore test-chain.age

  # Restore to another cluster, using a private key from age-keygen
  kubectl chain restore test-chain.age -i key.txt --context west -n blocks")]
pub struct Restore {
    /// The backup file, or `s3://BUCKET/KEY`
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Fail unless the file is a backup of this chain
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub unlock: UnlockArgs,
    /// StorageClass for all volumes (default: their original classes)
    #[arg(long, value_name = "NAME")]
    pub storage_class: Option<String>,
    /// Confirm that the original chain will never run again, if the command cannot check this
    #[arg(long)]
    pub original_is_gone: bool,
    /// Image with sh and tar for copying data to volumes (default: each node's image)
    #[arg(long, value_name = "IMAGE")]
    pub image: Option<String>,
    /// Wait until all nodes are ready and the network can commit transactions
    #[arg(long)]
    pub wait: bool,
    /// Timeout for each step, and for a lost connection, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Switch to your build of a plugin, or else accept the stored build; may be
    /// repeated
    #[arg(long, value_name = "PLUGIN")]
    pub accept_plugin: Vec<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
    /// Replace newer blocks of other nodes or parties, and any data on the volumes, with the backup
    #[arg(long)]
    pub allow_data_loss: bool,
}

impl Restore {
    /// Restores the chain.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        context.engine.consent.allow_data_loss = self.allow_data_loss;
        let printer = &context.printer;
        let request = Request {
            unlock: self.unlock.read(&self.file, printer)?,
            file: self.file,
            chain: self.chain,
            storage_class: self.storage_class,
            original_is_gone: self.original_is_gone,
            image: self.image,
            wait: self.wait,
            timeout: self.timeout,
            accept_plugins: self.accept_plugin,
        };
        let plan = restore::plan(&context.engine, request).await?;
        let interrupt = signal::listen(
            printer,
            "deleting temporary objects before exiting",
            "run the same command again to resume",
        );
        let restoring = restore::run(&mut context.engine, plan, &interrupt, &context.progress);
        let outcome = Box::pin(restoring).await?;
        let (chain, home) = (outcome.chain, outcome.namespace);
        let restored = if outcome.problems.is_empty() {
            "restored"
        } else {
            "partly restored"
        };
        printer.line(format!("chain/{chain} {restored} in namespace {home}"))?;
        printer.note(if outcome.is_partial {
            "only the missing parts came from the backup; the surviving workloads, keys and volumes are unchanged"
        } else {
            "keys that were replaced or revoked after the backup are valid again; repeat those rotations and revocations"
        });
        for copy in outcome.other_copies {
            let delete = copy.target(suggest!("delete", chain));
            printer.note(format!(
                "the other copy must not start again; once this chain has replaced it for good, delete it: {delete}"
            ));
        }
        let warnings = outcome
            .warnings
            .iter()
            .map(|finding| (Level::Warning, finding));
        for (level, finding) in warnings.chain(
            outcome
                .problems
                .iter()
                .map(|finding| (Level::Error, finding)),
        ) {
            printer.message(&Message::new(level, finding.diagnose()));
        }
        Ok(outcome.problems.is_empty())
    }
}
