//! `kubectl chain backup`: writes a chain's state, keys and data to one encrypted file.

mod verify;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, bail};
use chain_cluster::Connection;
use chain_commands::backup;
use chain_commands::backup::{Copies, Request, VolumeMethod};
use chain_engine::Interrupt;
use chain_engine::encryption::Lock;
use chain_engine::encryption::{Recipient, parse_recipient, parse_recipients};
use clap::{Args, Subcommand, ValueEnum};

use super::Context;
use crate::cli::passphrase::{self, KeyPrompts};
use crate::cli::plugin_files::PluginFiles;
use crate::cli::{output_file, signal};
use crate::ui::Printer;
use crate::ui::events::backup::size;

/// Back up a chain with its keys and data to an encrypted file
///
/// The backup contains the chain's state, keys and volume data. Use the `restore`
/// command to restore it in the same cluster or in another one. A restored chain
/// has every transaction that was committed before the backup began.
///
/// If the storage supports snapshots, nodes with one volume keep running. Other
/// nodes restart in turn, without breaking quorum, and are copied from a
/// checkpoint while they run. A node without checkpoints stops for its copy.
///
/// If a key Secret or a volume cannot be saved, the command saves everything else
/// as NAME.incomplete-TIME.age, and exits with 1.
///
/// The file uses the age format. It is encrypted with a passphrase, or with
/// public keys from age-keygen, ssh-keygen or an age plugin.
#[derive(Debug, Clone, Args)]
#[command(subcommand_negates_reqs = true, disable_help_subcommand = true)]
#[command(after_help = "Examples:
  # Encrypt with a passphrase that you type at a prompt
  kubectl chain backup test-chain -o test-chain.age

  # Encrypt with a public key
  kubectl chain backup test-chain -o test-chain.age -R backup.pub

  # Upload to S3, with the credentials in the AWS_* variables
  kubectl chain backup test-chain -o s3://backups/test-chain.age -R backup.pub")]
pub struct Backup {
    #[command(subcommand)]
    command: Option<BackupCommand>,
    /// Name of the chain
    #[arg(value_name = "NAME", required = true)]
    pub name: Option<String>,
    /// File or `s3://BUCKET/KEY` to write, or - for standard output; only a complete backup replaces an existing file
    #[arg(short, long, value_name = "FILE", required = true)]
    pub output: Option<PathBuf>,
    /// Encrypt with this age or SSH public key; may be repeated
    #[arg(short, long, value_name = "KEY")]
    pub recipient: Vec<String>,
    /// Encrypt with the public keys in this file, one per line; may be repeated
    #[arg(short = 'R', long, value_name = "FILE")]
    pub recipients_file: Vec<PathBuf>,
    /// Read the passphrase from the first line of this file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["recipient", "recipients_file"])]
    pub passphrase_file: Option<PathBuf>,
    /// Write the file as ASCII text (PEM) instead of binary
    #[arg(short, long)]
    pub armor: bool,
    /// How to copy volumes
    #[arg(long, value_enum, value_name = "HOW", default_value = "auto")]
    pub volumes: Volumes,
    /// Stop all nodes until all volumes are copied; nothing commits meanwhile, also for other parties that need your nodes
    #[arg(long, conflicts_with = "volumes")]
    pub consistent: bool,
    /// Copy only one of the nodes that store the same ledgers (default: the chain's option `minimalBackups`)
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", conflicts_with = "consistent")]
    minimal: Option<bool>,
    /// Image with sh, tar and coreutils for copying stopped nodes (default: each node's image)
    #[arg(long, value_name = "IMAGE")]
    pub image: Option<String>,
    /// How long to wait for a node to stop, start or send data, and for a lost connection, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Stop nodes even if the chain loses quorum
    #[arg(long)]
    pub allow_quorum_loss: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

#[derive(Debug, Clone, Subcommand)]
enum BackupCommand {
    Verify(verify::Verify),
}

/// The values of `--volumes`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Volumes {
    /// Use snapshots if the storage supports them, else a checkpoint, else stop the node
    Auto,
    /// Use only snapshots; never stop a node
    Snapshot,
    /// Stop each node while its volumes are copied
    Stop,
    /// Skip volumes; back up only the chain's state and keys
    None,
}

/// Catches Ctrl-C, SIGTERM and SIGHUP, so that an interrupted backup can restart the node that it stopped.
pub(super) fn listen_for_interrupt(printer: &Printer) -> Interrupt {
    signal::listen(
        printer,
        "restarting the stopped nodes before exiting",
        "a node may remain stopped; `doctor --fix` or the next change starts it again",
    )
}

impl Backup {
    /// Writes the backup.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        if let Some(BackupCommand::Verify(command)) = self.command {
            return Box::pin(command.run(context)).await;
        }
        self.plugins.add_to(&mut context.engine.catalog)?;
        let output = self.output.clone().context("--output is required")?;
        // Open a pipe first, so that its reader also ends if the command fails early.
        let stream = context.output_stream(&output, !self.armor)?;
        backup::s3_url(&output).with_context(|| format!("cannot write {}", output.display()))?;
        let recipients = self.recipients(&context.printer)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = context
            .read_chain(&connection, self.name.as_deref())
            .await?;
        let name = chain.head.chain.clone();
        backup::check(&chain)?;
        let request = Request {
            lock: self.lock(recipients)?,
            output,
            armor: self.armor,
            volumes: match self.volumes {
                _ if self.consistent => VolumeMethod::Consistent,
                Volumes::Auto => VolumeMethod::Auto,
                Volumes::Snapshot => VolumeMethod::Snapshot,
                Volumes::Stop => VolumeMethod::Stop,
                Volumes::None => VolumeMethod::None,
            },
            copies: match self.minimal {
                None => Copies::Configured,
                Some(true) => Copies::Minimal,
                Some(false) => Copies::All,
            },
            snapshot_class: None,
            image: self.image,
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
        };
        let interrupt = listen_for_interrupt(&context.printer);
        let saving = backup::create(
            &context.engine,
            &chain,
            &request,
            stream,
            &interrupt,
            &context.progress,
        );
        let (size, file) = (
            size(Box::pin(saving).await?.bytes),
            output_file::name(&request.output),
        );
        let line = format!("chain/{name} saved in {file} ({size})");
        context.printer.line(&line)?;
        Ok(true)
    }

    fn recipients(&self, printer: &Printer) -> anyhow::Result<Vec<Recipient>> {
        let prompts = KeyPrompts(printer.clone());
        let mut keys = Vec::new();
        for key in &self.recipient {
            keys.push(parse_recipient(key, &prompts)?);
        }
        for path in &self.recipients_file {
            let name = path.display().to_string();
            let text = crate::cli::input_file::text(path)?;
            keys.extend(parse_recipients(&text, &prompts).context(name)?);
        }
        if keys.is_empty() && !self.recipients_file.is_empty() {
            bail!("the files passed with -R contain no public key");
        }
        Ok(keys)
    }

    fn lock(&self, recipients: Vec<Recipient>) -> anyhow::Result<Lock> {
        if !recipients.is_empty() {
            return Ok(Lock::Keys(recipients));
        }
        let file = self.passphrase_file.as_deref();
        let hint = "pass a public key with -r or -R, or a passphrase with --passphrase-file";
        let passphrase = passphrase::read(file, true, hint)?;
        Ok(Lock::Passphrase(passphrase))
    }
}
