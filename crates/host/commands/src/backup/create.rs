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

use anyhow::{Context as _, Result};
use chain_cluster::request::tolerating_outages;
use chain_diagnostic::suggest;
use chain_model::state::Phase;
use chain_model::state::head::name_of_id;
use chain_process::log_target::STEP;

use self::copying::Copier;
use self::nodes::{Method, Node};
use self::order::CopyOrder;
use self::pauses::Pauses;
use super::contents::{FORMAT, HEIGHTS, INTERLEAVED_FORMAT, REPLICAS_FORMAT, SEQUENTIAL_FORMAT};
use super::gaps::{Gaps, incomplete_path};
use super::replicas::Sources;
use super::storage::Target;
use super::target_file::Stream;
use super::{ArchiveWriter, BackupError, Contents, Records, replicas};
use crate::take_over::leftovers::Leftovers;
use chain_engine::change::report_pauses;
use chain_engine::encryption::encrypt;
use chain_engine::encryption::{AgeError, Lock};
use chain_engine::event::backup::BackupEvent;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::run_inputs::draw;
use chain_engine::stored::ChainContext;
use chain_engine::stored::other_copies::place_of;
use chain_engine::transaction::{exclusive, fence};
use chain_engine::{Engine, Interrupt, Progress};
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
    /// Which nodes are copied.
    pub copies: Copies,
    /// The `VolumeSnapshotClass` to use for all snapshots. By default, the class is looked up for each volume.
    pub snapshot_class: Option<String>,
    /// The container image for the temporary pods that copy volumes. It must contain `sh` and `tar`. Defaults to each node's own
    /// image.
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
    /// Uses the first available method: volume snapshots, then checkpoints, then stopping the node (as with `Stop`). A node with several
    /// volumes is stopped while its snapshots are taken.
    Auto,
    /// Copies the volumes from snapshots.
    Snapshot,
    /// Stops each node while its volumes are copied.
    Stop,
    /// The backup has no volumes.
    None,
    /// Stops all nodes together while the volumes are copied.
    Consistent,
}

/// Which nodes a backup copies. A consistent backup always copies all nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Copies {
    /// The chain's own settings (the options of its stack plugin) choose between `Minimal` and `All`.
    Configured,
    /// If several running nodes store the same ledgers, copies only one of these nodes.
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

/// Fails if the chain was deleted or is being restored. `backup` repeats this check. Call this function before you ask the user for a
/// passphrase.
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

/// Backs up a chain. Nodes that are paused for the copy are started again, also after an error or an interruption.
///
/// If a key or a requested volume cannot be saved, saves everything else under another name, and fails with
/// [`BackupError::Incomplete`]. `stream` receives the backup instead of `request.output`.
pub async fn create(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request,
    stream: Option<Stream>,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    check(chain)?;
    exclusive(async {
        let chain = engine.own(chain, "backup", progress).await?;
        let writing = Box::pin(write(engine, &chain, request, stream, interrupt, progress));
        tolerating_outages(request.timeout, writing).await
    })
    .await
}

async fn write(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request,
    mut stream: Option<Stream>,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    check(chain)?;
    let (rules, risks) = NetworkHooks::new(chain)?.backup_rules_and_risks().await?;
    let is_wanted = request.copies == Copies::Minimal
        || (request.copies == Copies::Configured && rules.minimal);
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
    let chain = &Box::pin(without_lost_keys(chain)).await?;
    loop {
        let (mut nodes, unsaved) = nodes::find(chain, request, &rules.snapshot_order).await?;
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
        let is_streamed = stream.is_some();
        let output = (Gaps::new(&chain.head, unsaved), stream.take());
        match Box::pin(attempt(
            &pauses,
            &nodes,
            order,
            output,
            &mut sources,
            interrupt,
        ))
        .await?
        {
            Some(outcome) => return Ok(outcome),
            None if is_streamed => return Err(BackupError::CannotRewind.into()),
            None => {}
        }
    }
}

/// Returns the chain state to back up, in which exactly the missing key Secrets are marked.
async fn without_lost_keys(chain: &ChainContext) -> Result<ChainContext> {
    let mut marked = chain.clone();
    let lost = chain_engine::stored::key_check::lost(chain).await?;
    marked
        .head
        .set_unsaved_keys(lost.iter().map(|lost| (&lost.subject, &lost.name)));
    Ok(marked)
}

/// Makes one attempt to write the archive. Returns `None` if the backup must start again. That happens if a checkpoint has failed,
/// or if a node's copy has failed and another node can be copied instead. The next attempt needs a new archive, because archives are
/// append-only.
async fn attempt(
    pauses: &Pauses<'_>,
    nodes: &[Node],
    order: CopyOrder<'_>,
    (gaps, stream): (Gaps, Option<Stream>),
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
    // Check the destination first. If it is not writable or is too small, the backup must fail before any node is stopped.
    let expected_bytes = Box::pin(size::expected(nodes, request)).await?;
    // Create the output file or S3 upload. Dropping `target` aborts the upload. That drop happens last, after the paused nodes have
    // been started again.
    let path = if gaps.is_empty() || stream.is_some() {
        request.output.clone()
    } else {
        incomplete_path(&request.output, chain_cluster::clock::now())
    };
    let target = Target::create(&path, stream, expected_bytes, interrupt)?;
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
    Leftovers::record(&Box::pin(Leftovers::read(chain)).await?, &mut head);
    let mut records = Records::read(&chain.store, head).await?;
    records.add_builds(&chain.resolved)?;
    let contents = contents(chain, nodes, &order, request, &gaps).await?;
    let not_written = format!("{}: the backup was not written", path.display());
    let encryptor = match encrypt(target, &request.lock, request.armor) {
        Ok(encryptor) => encryptor,
        Err(AgeError::File(source)) => return Err(source).context(not_written),
        Err(error) => return Err(BackupError::Encrypt { path, error }.into()),
    };
    let mut archive = ArchiveWriter::new(encryptor);
    let contents = serde_json::to_vec(&contents)?;
    archive
        .add("backup.json", &contents)
        .with_context(|| not_written.clone())?;
    records
        .save(&mut archive)
        .with_context(|| not_written.clone())?;
    if !order.replicas.is_empty() {
        let list = serde_json::to_vec(&order.replicas)?;
        archive
            .add(replicas::FILE, &list)
            .with_context(|| not_written.clone())?;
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
    // Copy the running nodes. If all copies succeed but the chain does not recover afterward, still complete the backup. The user
    // may then need the backup.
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
    archive
        .add(HEIGHTS, &heights)
        .with_context(|| not_written.clone())?;
    let target = archive.finish().context(not_written)?;
    // Check that this command still holds the lock. If another command has taken the lock, a node may have run while it was being copied.
    fence().await?;
    let bytes = target.commit(&path)?;
    if !gaps.is_empty() {
        let doctor = suggest!("doctor", chain.head.chain).in_namespace(&chain.resolved.namespace);
        let doctor = Box::new(doctor);
        return Err(BackupError::Incomplete {
            path,
            bytes,
            gaps,
            doctor,
        }
        .into());
    }
    recovery.context(format!(
        "the backup {} is complete, but the chain did not recover afterward",
        path.display()
    ))?;
    Ok(Some(Outcome { bytes }))
}

/// Returns the nodes that were already stopped before the backup. Their data does not change, so they can be copied in any order.
fn stopped(nodes: &[Node]) -> impl Iterator<Item = &Node> {
    nodes.iter().filter(|node| node.method == Method::Stopped)
}

async fn contents(
    chain: &ChainContext,
    nodes: &[Node],
    order: &CopyOrder<'_>,
    request: &Request,
    gaps: &Gaps,
) -> Result<Contents> {
    let entropy = draw()?;
    Ok(Contents {
        // Use the oldest format that can describe this backup. An earlier release must reject a backup of which it would restore only
        // a part.
        format: if nodes.iter().any(|node| node.own.is_shared) || !gaps.volumes.is_empty() {
            FORMAT
        } else if !order.replicas.is_empty() {
            REPLICAS_FORMAT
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
        unsaved_volumes: gaps.volumes.clone(),
    })
}
