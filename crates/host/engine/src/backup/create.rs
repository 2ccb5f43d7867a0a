//! Writes a chain's state, keys and data to an encrypted file.

mod checkpoint_copy;
mod copying;
mod nodes;
mod order;
mod pauses;
mod permissions;
mod size;
mod snapshot_copy;
mod sources;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use chain_cluster::Connection;
use chain_cluster::request::tolerating_outages;
use chain_model::state::Phase;
use chain_model::state::head::name_of_id;
use chain_process::log_target::STEP;

use self::copying::Copier;
use self::nodes::{Method, Node};
use self::order::CopyOrder;
use self::pauses::Pauses;
use super::age::encrypt;
use super::contents::{FORMAT, HEIGHTS, INTERLEAVED_FORMAT, SEQUENTIAL_FORMAT};
use super::replicas::Sources;
use super::storage::Target;
use super::{AgeError, ArchiveWriter, BackupError, BackupEvent, Contents, Lock, Records, replicas};
use crate::change::report_pauses;
use crate::operate::network_hooks::NetworkHooks;
use crate::run_inputs::draw;
use crate::stored::ChainContext;
use crate::stored::other_copies::place_of;
use crate::transaction::{exclusive, fence};
use crate::{Engine, ErrorContext as _, Interrupt, Progress, Result};
use chain_model::state::journal::Journal;

/// How to back up a chain.
pub struct Request {
    /// The file or `s3://` URL to write. An existing file is replaced once the backup is complete.
    pub output: PathBuf,
    /// How the file is encrypted.
    pub lock: Lock,
    /// Writes ASCII text (PEM) instead of binary.
    pub armor: bool,
    /// How volumes are copied.
    pub volumes: VolumeMethod,
    /// The class of all snapshots. By default, the class is looked up for each volume.
    pub snapshot_class: Option<String>,
    /// An image with `sh` and `tar` to use instead of each node's image.
    pub image: Option<String>,
    /// How long a node may take to stop, start or send data, and how long the connection may be down.
    pub timeout: Duration,
    /// Stops nodes even if the chain loses quorum.
    pub allow_quorum_loss: bool,
}

impl Request {
    fn is_consistent(&self) -> bool {
        self.volumes == VolumeMethod::Consistent
    }
}

/// How the volumes of running nodes are copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VolumeMethod {
    /// Copies from snapshots if the storage supports them, otherwise from checkpoints, and otherwise like `Stop`. A node with several
    /// volumes is stopped while its snapshots are taken.
    Auto,
    /// From snapshots.
    Snapshot,
    /// While the node is stopped.
    Stop,
    /// The backup has no volumes.
    None,
    /// While all nodes are stopped.
    Consistent,
}

/// Which nodes a backup copies. A consistent backup always copies all nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Copies {
    /// Lets the options of the chain's stack decide.
    Configured,
    /// Copies only one of the running nodes that store the same ledgers.
    Minimal,
    /// Every node.
    All,
}

/// A complete backup.
#[derive(Debug)]
pub struct Outcome {
    /// The size of the file.
    pub bytes: u64,
}

/// Refuses a chain that was deleted or is being restored. [`create`] does the same; call this before you ask for a passphrase.
pub fn check(chain: &ChainContext) -> Result<()> {
    let head = &chain.head;
    if head.phase == Phase::Tombstone {
        return Err(BackupError::Deleted(head.chain.clone()).into());
    }
    if head.restored_backup().is_some() {
        return Err(BackupError::BeingRestored(head.chain.clone()).into());
    }
    Ok(())
}

impl Engine {
    /// Backs up a chain. Nodes that are paused for the copy are started again, also after an error or an interruption.
    pub async fn backup(
        &self,
        chain: &ChainContext,
        request: &Request,
        interrupt: &Interrupt,
        progress: &Progress,
    ) -> Result<Outcome> {
        self.backup_with(chain, request, Copies::Configured, interrupt, progress)
            .await
    }

    /// Like [`Self::backup`], with a choice of the nodes to copy.
    pub async fn backup_with(
        &self,
        chain: &ChainContext,
        request: &Request,
        copies: Copies,
        interrupt: &Interrupt,
        progress: &Progress,
    ) -> Result<Outcome> {
        check(chain)?;
        exclusive(async {
            let chain = self.own(chain, "backup", progress).await?;
            let writing = Box::pin(write(self, &chain, request, copies, interrupt, progress));
            tolerating_outages(request.timeout, writing).await
        })
        .await
    }
}

/// Backs up a chain.
#[deprecated(note = "use `Engine::backup`")]
pub async fn create(
    engine: &mut Engine,
    _connection: &Connection,
    chain: ChainContext,
    request: &Request,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    engine.backup(&chain, request, interrupt, progress).await
}

async fn write(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request,
    selection: Copies,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    check(chain)?;
    let (rules, risks) = NetworkHooks::new(chain)?.backup_rules_and_risks().await?;
    let is_wanted =
        selection == Copies::Minimal || (selection == Copies::Configured && rules.minimal);
    let is_minimal = is_wanted && !request.is_consistent() && request.volumes != VolumeMethod::None;
    let mut sources = Sources::default();
    if is_minimal {
        sources = Box::pin(interrupt.during(sources::check(
            chain,
            &rules.replicas,
            !risks.is_empty(),
            progress,
        )))
        .await?;
    }
    let without_checkpoint = RefCell::default();
    crate::restore::external_keys::report_unsaved(chain, progress);
    let chain = &Box::pin(without_lost_keys(chain, progress)).await?;
    loop {
        let mut nodes = nodes::find(chain, request, &rules.snapshot_order, progress).await?;
        let mut order = Box::pin(CopyOrder::new(
            chain,
            &nodes,
            request,
            rules.answer.clone(),
            &sources,
        ))
        .await?;
        order.is_timeout_hard = engine.hook_timeout.is_some();
        if stopped(&nodes).count() < nodes.len() && !request.is_consistent() {
            for risk in &risks {
                progress.emit(BackupEvent::MayLoseData(risk));
            }
        }
        if is_minimal && order.replicas.is_empty() {
            progress.emit(BackupEvent::NothingSkipped);
        }
        for replica in &order.replicas {
            nodes.retain(|node| node.own.id != replica.id);
            progress.emit(BackupEvent::Skipped {
                node: name_of_id(&replica.id),
                source: name_of_id(&replica.source),
            });
        }
        let pauses = Pauses {
            engine,
            chain,
            request,
            progress,
            copied: Cell::new(0),
            without_checkpoint: &without_checkpoint,
        };
        if let Some(outcome) =
            Box::pin(attempt(&pauses, &nodes, order, &mut sources, interrupt)).await?
        {
            return Ok(outcome);
        }
    }
}

/// Marks the missing key Secrets in the state that the backup saves, and warns about each.
async fn without_lost_keys(chain: &ChainContext, progress: &Progress) -> Result<ChainContext> {
    let mut marked = chain.clone();
    for lost in crate::stored::key_check::lost(chain).await? {
        marked.head.mark_unsaved_keys(&lost.subject, &lost.name);
        let message = format!(
            "{lost}; the backup lacks these keys, and the volumes of the running nodes that use them"
        );
        let hint = chain_cluster::vaults::restore_hint(std::slice::from_ref(&lost));
        let finding = chain_model::finding::Code::KeysMissing.warning(message, hint);
        progress.emit(crate::change::ChangeEvent::PreflightWarning(&finding));
    }
    Ok(marked)
}

/// Writes the archive. Returns `None` if it had to exclude a failed node from `sources`, or a failed checkpoint. The next attempt then
/// needs a new archive, because archives are append-only.
async fn attempt(
    pauses: &Pauses<'_>,
    nodes: &[Node],
    order: CopyOrder<'_>,
    sources: &mut Sources,
    interrupt: &Interrupt,
) -> Result<Option<Outcome>> {
    let Pauses {
        chain,
        request,
        progress,
        ..
    } = *pauses;
    if request.volumes != VolumeMethod::Snapshot && stopped(nodes).count() < nodes.len() {
        Box::pin(permissions::check(chain)).await?;
    }
    // A target that is unwritable or too small must fail the backup before a node is stopped.
    let expected_bytes = Box::pin(size::expected(nodes, request)).await?;
    // Dropping the target aborts its upload. That happens last, after the paused nodes have started.
    let target = Target::create(&request.output, expected_bytes, interrupt)?;
    let groups = order.groups(nodes);
    tracing::info!(target: STEP, "reading the state and keys");
    let mut head = chain.head.clone();
    head.lock = None;
    let view = &order.view;
    head.set_quorums_at_backup(
        view.is_shared
            .then(|| serde_json::json!(view.needs.quorums)),
    );
    head.edit_journal(Journal::keep_only_repairs);
    let mut records = Records::read(&chain.store, head).await?;
    records.add_builds(&chain.resolved)?;
    let contents = contents(chain, nodes, &order, request).await?;
    let not_written = format!("{}: the backup was not written", request.output.display());
    let encryptor = match encrypt(target, &request.lock, request.armor) {
        Ok(encryptor) => encryptor,
        Err(AgeError::File(source)) => return Err(source).context(not_written),
        Err(error) => {
            let path = request.output.clone();
            return Err(BackupError::Encrypt { path, error }.into());
        }
    };
    let mut archive = ArchiveWriter::new(encryptor);
    let contents = serde_json::to_vec(&contents)?;
    archive
        .add("backup.json", &contents)
        .context(&not_written)?;
    records.save(&mut archive).context(&not_written)?;
    if !order.replicas.is_empty() {
        let list = serde_json::to_vec(&order.replicas)?;
        archive.add(replicas::FILE, &list).context(&not_written)?;
    }
    let mut copier = Copier {
        request,
        chain,
        progress,
        interrupt,
        archive: RefCell::new(&mut archive),
        order,
        without_checkpoint: pauses.without_checkpoint,
    };
    let stopping: Vec<&Node> = nodes.iter().filter(|node| node.is_paused()).collect();
    if !stopping.is_empty() && !request.is_consistent() {
        Box::pin(pauses.check_quorum(&stopping, &copier.order.view)).await?;
        let ids = stopping.iter().map(|node| &node.own.id);
        Box::pin(report_pauses(chain, ids, progress)).await?;
    }
    for node in nodes {
        copier.check(node).await?;
    }
    copier.copy_together(stopped(nodes)).await?;
    // Keep the backup even if the chain does not recover after the last copy, because the user may then need it.
    let failed_before: BTreeSet<String> = pauses.without_checkpoint.borrow().clone();
    let recovery = match pauses.copy(&groups, &mut copier).await {
        Err(error) if *pauses.without_checkpoint.borrow() != failed_before => {
            sources::report_restart("without that checkpoint", "", &error, progress);
            return Ok(None);
        }
        Err(error) if pauses.copied.get() < groups.concat().len() || interrupt.check().is_err() => {
            let may_retry = interrupt.check().is_ok() && sources::may_retry(sources, &error);
            let Some((node, heights)) = copier
                .order
                .replaceable_source(sources)
                .filter(|_| may_retry)
            else {
                return Err(error);
            };
            let how = format!("with another node instead of {}", name_of_id(&node));
            sources::report_restart(&how, &node, &error, progress);
            sources.failed.insert(node, heights);
            return Ok(None);
        }
        result => result,
    };
    interrupt.check()?;
    let heights = serde_json::to_vec(&copier.order.heights)?;
    archive.add(HEIGHTS, &heights).context(&not_written)?;
    let target = archive.finish().context(not_written)?;
    // If another command has taken over the lock, a node may have run while it was copied.
    fence().await?;
    let bytes = target.commit(&request.output)?;
    recovery.context(format!(
        "the backup {} is complete, but the chain did not recover afterward",
        request.output.display()
    ))?;
    Ok(Some(Outcome { bytes }))
}

/// The nodes that were stopped before the backup. Their data does not change, so their order does not matter.
fn stopped(nodes: &[Node]) -> impl Iterator<Item = &Node> {
    nodes.iter().filter(|node| node.method == Method::Stopped)
}

async fn contents(
    chain: &ChainContext,
    nodes: &[Node],
    order: &CopyOrder<'_>,
    request: &Request,
) -> Result<Contents> {
    let entropy = draw()?;
    Ok(Contents {
        // Use a newer format only if the backup needs it. Earlier releases refuse that format, because they would leave the replicas
        // empty.
        format: if !order.replicas.is_empty() {
            FORMAT
        } else if stopped(nodes).count() > 1 || request.is_consistent() {
            INTERLEAVED_FORMAT
        } else {
            SEQUENTIAL_FORMAT
        },
        id: entropy.id(),
        chain: chain.head.chain.clone(),
        uid: chain.head.uid.clone(),
        created_ms: entropy.now_ms,
        by: entropy.by,
        tool: env!("CARGO_PKG_VERSION").to_owned(),
        origin: place_of(chain.clusters.of("")?).await?,
        volumes: nodes
            .iter()
            .flat_map(|node| node.own.volumes.clone())
            .collect(),
    })
}
