//! `kubectl chain clone`: makes an isolated copy of a chain.

use std::path::PathBuf;
use std::time::Duration;

use chain_cluster::Connection;
use chain_commands::restore::clone::{self, Outcome, Request};
use chain_diagnostic::suggest;
use clap::Args;

use super::Context;
use crate::cli::plugin_files::PluginFiles;
use crate::cli::signal;
use crate::cli::unlock::UnlockArgs;
use crate::ui::Printer;
use crate::ui::table::Table;

/// Make an isolated copy of a chain, with its data
///
/// Try an upgrade, a fork or a chaincode on the copy first. It has the same name
/// in other namespaces. The original keeps committing while it is backed up to a
/// temporary file.
///
/// Network policies keep the copy from reaching the original. The command tests them
/// before any node starts. The copy has no schedules and no external addresses.
///
/// A Besu copy gets new keys, new funded accounts and a new chain ID. Copies of
/// other stacks hold the original's keys.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Copy a running chain into the namespace staging
  kubectl chain clone test-chain --to staging

  # Copy a backup into another cluster
  kubectl chain clone --from-backup test-chain.age -i key.txt --to staging --to-context lab")]
#[command(group = clap::ArgGroup::new("key").args(["identity", "passphrase_file"]).requires("from_backup"))]
pub struct CloneChain {
    /// Name of the chain, if the namespace has more than one
    #[arg(value_name = "CHAIN", conflicts_with = "from_backup")]
    pub chain: Option<String>,
    /// Copy this backup file or `s3://BUCKET/KEY` instead of a running chain
    #[arg(long, value_name = "FILE")]
    pub from_backup: Option<PathBuf>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub unlock: UnlockArgs,
    /// Namespace of the copy; it is also the prefix of the copy's other namespaces
    #[arg(long, value_name = "NAMESPACE")]
    pub to: String,
    /// Kubeconfig context of the copy's cluster (default: the current cluster)
    #[arg(long, value_name = "CONTEXT")]
    pub to_context: Option<String>,
    /// Give a Besu copy the keys of the original's funded accounts
    #[arg(long)]
    pub keep_accounts: bool,
    /// Stop nodes for the backup even if the original loses quorum
    #[arg(long, conflicts_with = "from_backup")]
    pub allow_quorum_loss: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub copy: CopyArgs,
}

/// The flags that `clone` and the rehearsal of a restore share.
#[derive(Debug, Clone, Args)]
pub struct CopyArgs {
    /// StorageClass for all volumes of the copy (default: their original classes)
    #[arg(long, value_name = "NAME")]
    storage_class: Option<String>,
    /// Image with sh and tar for copying data to volumes (default: each node's image)
    #[arg(long, value_name = "IMAGE")]
    image: Option<String>,
    /// Timeout for each step, and for a lost connection, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    timeout: Duration,
    /// Switch to your build of a plugin, or else accept the stored build; may be
    /// repeated
    #[arg(long, value_name = "PLUGIN")]
    accept_plugin: Vec<String>,
    #[command(flatten)]
    plugins: PluginFiles,
}

impl CopyArgs {
    /// Returns the request for a copy in the namespace `to` of the current cluster.
    pub(super) fn request(
        self,
        to: Option<String>,
        context: &mut Context,
    ) -> anyhow::Result<Request> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let mut target = context.engine.connect.clone();
        target.namespace = to;
        Ok(Request {
            target,
            keep_accounts: false,
            storage_class: self.storage_class,
            image: self.image,
            timeout: self.timeout,
            accept_plugins: self.accept_plugin,
        })
    }
}

impl CloneChain {
    /// Makes the copy.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let mut request = self.copy.request(None, context)?;
        if let Some(name) = &self.to_context {
            request.target = request.target.for_context(name);
        }
        (request.target.namespace, request.keep_accounts) = (Some(self.to), self.keep_accounts);
        let listen = |printer| {
            signal::listen(
                printer,
                "cleaning up before exiting",
                "run the same command again to start over",
            )
        };
        let outcome = if let Some(file) = self.from_backup {
            let unlock = self.unlock.read(&file, &context.printer)?;
            let interrupt = listen(&context.printer);
            Box::pin(clone::from_backup(
                &mut context.engine,
                (file, unlock),
                &request,
                &interrupt,
                &context.progress,
            ))
            .await?
        } else {
            let connection = Connection::open(&context.engine.connect).await?;
            let chain = context
                .read_chain(&connection, self.chain.as_deref())
                .await?;
            let interrupt = listen(&context.printer);
            Box::pin(clone::from_chain(
                &mut context.engine,
                &chain,
                &request,
                self.allow_quorum_loss,
                &interrupt,
                &context.progress,
            ))
            .await?
        };
        let (
            printer,
            Outcome {
                chain, namespace, ..
            },
        ) = (&context.printer, &outcome);
        print_ledgers(&outcome, printer)?;
        printer.line(format!("chain/{chain} cloned to namespace {namespace}"))?;
        let connect = suggest!("connect", chain).in_namespace(namespace);
        let purge = suggest!("delete", chain, "--purge").in_namespace(namespace);
        printer.note(format!(
            "to connect an application to the copy, run: {connect}"
        ));
        printer.note(format!("to delete the copy, run: {purge}"));
        Ok(true)
    }
}

/// Prints the last block that each ledger has from the original.
pub(super) fn print_ledgers(outcome: &Outcome, printer: &Printer) -> std::io::Result<()> {
    let mut table = Table::new(["ledger", "height", "last hash"]);
    for (name, block) in &outcome.ledgers {
        table.row([
            if name.is_empty() {
                &outcome.chain
            } else {
                name
            },
            &block.height.to_string(),
            &block.hash,
        ]);
    }
    if table.is_empty() {
        Ok(())
    } else {
        printer.data(table.render(false, true).as_bytes())
    }
}
