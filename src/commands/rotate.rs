//! `kubectl chain rotate`: replaces a key of a running chain.

use std::path::PathBuf;
use std::time::Duration;

use chain_cluster::Connection;
use chain_commands::rotate;
use chain_commands::rotate::erase::Erasure;
use chain_commands::rotate::{Request, Update};
use chain_diagnostic::{diagnostic, suggest, text};
use chain_engine::stored::ChainContext;
use chain_workspace::output_folder::Folder;
use clap::Args;

use super::Context;
use crate::cli::plugin_files::PluginFiles;
use crate::ui::{Printer, sanitize};

fn assignment(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Replace a key, so that the network rejects the old one
///
/// The command prints its plan, stores a new key, and then updates the network:
/// it casts votes, changes channels, and restarts nodes without breaking quorum.
///
/// If the command is interrupted, or waits for other parties, run it again. It
/// resumes at the unfinished step.
///
/// For a key in a secret store or a token, name the next key with --option.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Show the plan for the key of a node
  kubectl chain rotate node1 --dry-run

  # Switch to a key that you have created in a secret store
  kubectl chain rotate node1 --option publicKey=KEY --option keyFileName=next

  # Replace the CA of a Fabric organization
  kubectl chain rotate org1 --key ca --chain test-chain")]
pub struct Rotate {
    /// Node, user, organization or add-on that has the key
    #[arg(value_name = "NAME")]
    pub owner: String,
    /// Name of the key, if NAME has several
    #[arg(long, value_name = "KEY")]
    pub key: Option<String>,
    /// Name of the chain, if the namespace has more than one
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Print the plan and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// How long a node may take to stop or to become ready, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
    /// Option that names the next external key; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment)]
    pub option: Vec<(String, String)>,
    /// Keep the key, and erase the chain's copy after the key has moved to an external store
    #[arg(long, conflicts_with = "option")]
    pub erase_copy: bool,
    /// With --erase-copy, the folder from which the chain is applied
    #[arg(long, value_name = "DIR", requires = "erase_copy")]
    pub output_dir: Option<PathBuf>,
}

impl Rotate {
    /// Replaces the key.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = context
            .read_chain(&connection, self.chain.as_deref())
            .await?;
        if self.erase_copy {
            return self.erase(&chain, context).await;
        }
        let request = Request {
            name: &self.owner,
            key: self.key.as_deref(),
            dry_run: self.dry_run,
            timeout: self.timeout,
            key_options: &self.option,
            observer: &|update| {
                self.show(update, &context.printer)
                    .map_err(anyhow::Error::reallocate_into_boxed_dyn_error_without_backtrace)
            },
        };
        rotate::run(&context.engine, &chain, &request, &context.progress).await?;
        Ok(true)
    }

    async fn erase(&self, chain: &ChainContext, context: &Context) -> anyhow::Result<bool> {
        let path = self.output_dir.as_ref();
        let request = Erasure {
            name: &self.owner,
            key: self.key.as_deref(),
            folder: path.map(|path| Folder::with_chain(path, &chain.head.chain)),
            dry_run: self.dry_run,
            timeout: self.timeout,
        };
        let (key, was_stored) = Box::pin(rotate::erase_key(
            &context.engine,
            chain,
            &request,
            &context.progress,
        ))
        .await?;
        let (printer, owner) = (&context.printer, &self.owner);
        if !was_stored {
            printer.line(format!("the chain has no copy of key `{key}` of {owner}"))?;
        } else if !self.dry_run {
            printer.line(format!("erased the stored key `{key}` of {owner}"))?;
            if let Some(path) = path {
                printer
                    .warning("older backups, etcd snapshots and Git history still contain the key");
                printer.note(format!(
                    "commit and apply folder {} now, and replace your other copies of its key Secrets",
                    path.display()
                ));
            } else {
                printer.warning(
                    diagnostic!("older backups and etcd snapshots still contain the key").hint(
                        text!(
                            "to revoke it, create a new key in the store, \
                     and rotate to it; see: {}",
                            suggest!("rotate", "--help")
                        ),
                    ),
                );
            }
        }
        Ok(true)
    }

    fn show(&self, update: Update<'_>, printer: &Printer) -> anyhow::Result<()> {
        match update {
            Update::Planned(rotation) => {
                for (number, step) in (1..).zip(&rotation.steps) {
                    let state = if number <= rotation.done {
                        " (done)"
                    } else {
                        ""
                    };
                    printer.line(format!(
                        "plan: {number}. {}{state}",
                        sanitize::one_line(&step.says)
                    ))?;
                }
            }
            Update::Step(rotation) => {
                let says = rotation
                    .steps
                    .get(rotation.done)
                    .map_or("", |step| &step.says);
                printer.note(format!(
                    "step {} of {}: {}",
                    rotation.done + 1,
                    rotation.steps.len(),
                    sanitize::one_line(says)
                ));
            }
            Update::Pending(report) => {
                super::run::show(report, printer)?;
            }
            Update::Finished(rotation) => printer.line(format!(
                "rotated key `{}` of {}; take a new backup",
                sanitize::one_line(&rotation.key),
                self.owner
            ))?,
        }
        Ok(())
    }
}
