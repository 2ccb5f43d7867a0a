//! `kubectl chain backup`: a chain with its record, keys and data in one encrypted file.

mod copying;
mod nodes;
mod order;
mod pauses;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use clap::{Args, ValueEnum};

use self::copying::Copier;
use self::nodes::{Node, Way};
use self::order::CopyOrder;
use self::pauses::Pauses;
use super::Context;
use super::shared::chain_context::ChainContext;
use super::shared::interrupt::Interrupt;
use super::shared::other_copies::place_of;
use super::shared::passphrase::{self, KeyPrompts};
use super::shared::run_inputs::{RunEntropy, draw};
use super::shared::volume_copy::size;
use crate::ui::{Printer, sanitize};
use chain_cluster::Connection;
use chain_engine::backup::age::{Recipient, encrypt, parse_recipient, parse_recipients};
use chain_engine::backup::contents::{FORMAT, HEIGHTS};
use chain_engine::backup::{AgeError, ArchiveWriter, Contents, Lock, Records, TargetFile};
use chain_model::state::Phase;
use chain_process::suggestion::suggest;

/// Back up a chain with its keys and data to an encrypted file
///
/// The backup contains the chain's state, keys and volume data. Use the `restore`
/// command to restore it in the same cluster or in another one. A restored chain
/// has every transaction that was committed before the backup began.
///
/// If the storage supports snapshots, the nodes keep running. Otherwise, they are
/// stopped in turn while their data is copied, without breaking quorum.
///
/// The file uses the age format. It is encrypted with a passphrase, or with
/// public keys from age-keygen, ssh-keygen or an age plugin.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Encrypt with a passphrase that you type at a prompt
  kubectl chain backup test-chain -o test-chain.age

  # Encrypt with a public key
  kubectl chain backup test-chain -o test-chain.age -R backup.pub")]
pub struct Backup {
    /// Name of the chain
    #[arg(value_name = "NAME")]
    pub name: String,
    /// File to write; an existing file is replaced once the backup is complete
    #[arg(short, long, value_name = "FILE")]
    pub output: PathBuf,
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
    /// Image with sh and tar for copying volumes (default: each node's image)
    #[arg(long, value_name = "IMAGE")]
    pub image: Option<String>,
    /// How long to wait for a node to stop, start or send data, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = super::logs::parse_duration)]
    pub timeout: Duration,
    /// Stop nodes even if the chain loses quorum
    #[arg(long)]
    pub allow_quorum_loss: bool,
    /// Load a plugin from a .wasm file; may be repeated
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<PathBuf>,
}

/// `--volumes`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Volumes {
    /// Use a snapshot if the node has one volume and its storage supports
    /// snapshots; otherwise stop the node
    Auto,
    /// Use only snapshots; never stop a node
    Snapshot,
    /// Stop each node while its volumes are copied
    Stop,
    /// Skip volumes; back up only the chain's state and keys
    None,
}

impl Backup {
    /// Saves it.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        for path in &self.plugins {
            context.engine.catalog.add_file(path)?;
        }
        let recipients = self.recipients(&context.printer)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let mut chain = ChainContext::read(context, &connection, Some(&self.name)).await?;
        self.check(&chain)?;
        let lock = self.lock(recipients)?;
        // What cannot be written shows before a node is stopped.
        let target = TargetFile::create(&self.output)?;
        let interrupt = Interrupt::listen(
            &context.printer,
            "restarting the stopped nodes before exiting",
            "a node may remain stopped; the next backup starts it again",
        );
        if Pauses::repair(&self, context, &chain).await? {
            chain = ChainContext::read(context, &connection, Some(&self.name)).await?;
        }
        let nodes = nodes::find(&chain, &self, &context.printer).await?;
        let mut order = CopyOrder::new(&chain, &nodes, self.timeout).await?;
        let groups = order.groups(&nodes);
        tracing::info!(target: chain_process::log_target::STEP, "reading the state and keys");
        let records = Records::read(&chain.store, chain.head.clone()).await?;
        let contents = self.contents(&chain, &nodes, &draw()?).await?;
        let name = self.output.display();
        let named = || format!("{name}: the backup was not written");
        // The error may quote an age plugin.
        let encryptor = encrypt(target, &lock, self.armor).map_err(|error| match error {
            AgeError::File(source) => anyhow::Error::new(source).context(named()),
            other => anyhow!("{name} {}", sanitize::text(&other.to_string())),
        })?;
        let mut archive = ArchiveWriter::new(encryptor);
        archive
            .add("backup.json", &serde_json::to_vec(&contents)?)
            .with_context(named)?;
        records.save(&mut archive).with_context(named)?;
        let mut copier = Copier {
            backup: &self,
            uid: &chain.head.uid,
            printer: &context.printer,
            interrupt: &interrupt,
            archive: &mut archive,
            order: &mut order,
        };
        let is_paused = |node: &&Node| node.way == Way::Pause;
        let pauses = Pauses::new(&self, context, &chain);
        pauses.check_last(&nodes.iter().filter(is_paused).collect::<Vec<_>>())?;
        for node in &nodes {
            copier.check(node).await?;
        }
        for group in groups {
            let (stopping, others): (Vec<&Node>, Vec<&Node>) =
                group.into_iter().partition(is_paused);
            for node in others {
                copier.prepare(node).await?;
                copier.copy(node).await?;
            }
            pauses.copy_each(&stopping, &mut copier).await?;
        }
        interrupt.check()?;
        let heights = serde_json::to_vec(&order.heights)?;
        archive.add(HEIGHTS, &heights).with_context(named)?;
        archive.finish().with_context(named)?.commit()?;
        let length = std::fs::metadata(&self.output).map_or(0, |it| it.len());
        context.printer.line(&format!(
            "chain/{} saved in {name} ({})",
            self.name,
            size(length)
        ))?;
        Ok(true)
    }

    fn recipients(&self, printer: &Printer) -> anyhow::Result<Vec<Recipient>> {
        let prompts = KeyPrompts(printer.clone());
        let mut all = Vec::new();
        for key in &self.recipient {
            all.push(parse_recipient(key, &prompts)?);
        }
        for path in &self.recipients_file {
            let recipients = parse_recipients(&read(path)?, &prompts);
            all.extend(recipients.with_context(|| path.display().to_string())?);
        }
        if all.is_empty() && !self.recipients_file.is_empty() {
            bail!("the files passed with -R contain no public key");
        }
        Ok(all)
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

    /// Refuses a chain that is not whole.
    fn check(&self, chain: &ChainContext) -> anyhow::Result<()> {
        let name = &self.name;
        if chain.head.phase == Phase::Tombstone {
            bail!(
                "chain `{name}` was deleted; only its keys and volumes remain\nhint: to recreate it before the backup, run: {}",
                suggest!("create", name)
            );
        }
        if chain.head.restored_backup().is_some() {
            bail!(
                "chain `{name}` is being restored, and its data is incomplete\nhint: if the restore was interrupted, resume it \
                 with the same file: {}",
                suggest!("restore", "FILE")
            );
        }
        Ok(())
    }

    async fn contents(
        &self,
        chain: &ChainContext,
        nodes: &[Node],
        entropy: &RunEntropy,
    ) -> anyhow::Result<Contents> {
        Ok(Contents {
            format: FORMAT,
            id: entropy.id(),
            chain: chain.head.chain.clone(),
            uid: chain.head.uid.clone(),
            created_ms: entropy.now_ms,
            by: entropy.by.clone(),
            tool: env!("CARGO_PKG_VERSION").to_owned(),
            origin: place_of(chain.clusters.of("")?).await?,
            volumes: nodes.iter().flat_map(|it| it.own.volumes.clone()).collect(),
        })
    }
}

fn read(path: &Path) -> anyhow::Result<String> {
    std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))
}
