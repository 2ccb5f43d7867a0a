//! Makes an isolated copy of a chain, from a backup or from the running chain.
//!
//! A copy is a restored backup with a new UID, its own namespaces, and a mark with which every render isolates it.

mod design;
mod isolation;
mod rehearsal;
mod target;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_cluster::request::tolerating_outages;
use chain_cluster::{ClusterStore, ConnectFlags, Connection};
use chain_diagnostic::Diagnose;
use chain_diagnostic::suggestion::{Scope, Suggestion};
use chain_engine::change::Options;
use chain_engine::consent::Step;
use chain_engine::encryption::{Lock, Unlock, temporary_key};
use chain_engine::event::backup::BackupEvent;
use chain_engine::journal::edit_journal;
use chain_engine::operate::network_hooks::{Heights, NetworkHooks, raise};
use chain_engine::operate::test_transaction;
use chain_engine::stored::ChainContext;
use chain_engine::stored::chain_context::connect_clusters;
use chain_engine::transaction::{edit_head, exclusive};
use chain_engine::{Engine, Interrupt, Progress};
use chain_model::spec::Stopped;
use chain_model::state::journal::Journal;
use chain_operate::operate::{CLONE, hooks};
pub use chain_plugin_sdk::clone::LastBlock;
use chain_plugin_sdk::clone::{Answer, Arguments};
use serde_json::json;

use self::design::Design;
pub(super) use self::isolation::prove as prove_isolation;
pub use self::rehearsal::rehearse;
use super::checks::{self, Stage};
use super::starting::Starter;
use super::{Plan, moving, opening, renewal, writing};
use crate::backup::{self, Copies, Records, VolumeMethod};

/// How to make a copy.
pub struct Request {
    /// The copy's cluster and primary namespace.
    pub target: ConnectFlags,
    /// Keeps the chain-wide keys, such as those of funded accounts, although the nodes get new keys.
    pub keep_accounts: bool,
    /// Replaces the StorageClass of all volumes.
    pub storage_class: Option<String>,
    /// An image with `sh` and `tar` to use instead of each node's image.
    pub image: Option<String>,
    /// The timeout of each step.
    pub timeout: Duration,
    /// The plugins that may use a different build than the original.
    pub accept_plugins: Vec<String>,
}

/// A copy that commits.
pub struct Outcome {
    /// The name of the copy, which is also the original's name.
    pub chain: String,
    /// The copy's primary namespace.
    pub namespace: String,
    /// The last block of each ledger that came from the original. The hash is empty if no plugin reports it.
    pub ledgers: BTreeMap<String, LastBlock>,
}

/// Why a chain cannot be copied.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum CloneError {
    #[error("the copy would need namespace `{0}`, which is invalid: {1}")]
    #[hint("choose another name with --to")]
    InvalidNamespace(String, String),
    #[error(
        "namespace `{namespace}` already contains {object}, but a copy needs namespaces of its own"
    )]
    #[hint("choose another name with --to")]
    NamespaceInUse { namespace: String, object: String },
    #[error("namespace `{namespace}` already contains a copy of chain `{chain}`")]
    #[hint("choose another name with --to, or first run: {purge}")]
    Exists {
        namespace: String,
        chain: String,
        purge: Box<Suggestion>,
    },
    #[error(
        "NetworkPolicy {policy} in namespace `{namespace}` would let traffic into or out of the copy"
    )]
    #[hint("choose a namespace without that policy with --to")]
    OpenPolicy { namespace: String, policy: String },
    #[error(
        "the cluster does not enforce NetworkPolicies for {0} connections, so it cannot isolate a copy"
    )]
    #[hint("no node has started; choose a cluster that enforces them with --to-context")]
    NotEnforced(&'static str),
    #[error(
        "cannot test whether the cluster enforces NetworkPolicies: the test pods accept no connections"
    )]
    #[hint("no node has started; check that image {0} has the `nc` of BusyBox")]
    Untested(String),
    #[error("a copy cannot have a quorum without the {0} of other parties")]
    NoQuorum(String),
    #[error("a copy of this chain needs its nodes' keys, but must not use the external key {0}")]
    ExternalKey(String),
    #[error("the key rotation of {0} is unfinished")]
    #[hint("finish it on the original, and copy the chain afterward")]
    Rotation(String),
    #[error("the backup has no volumes, so it has no ledger to copy")]
    NoVolumes,
}

/// Backs up a running chain into a temporary file, and copies it from there. The engine then uses the copy's cluster and namespace.
pub async fn from_chain(
    engine: &mut Engine,
    chain: &ChainContext,
    request: &Request,
    allow_quorum_loss: bool,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    backup::check(chain)?;
    // The backup can restart the original's nodes, so everything that can refuse the copy comes first.
    let mut records = Records::read(&chain.store, chain.head.clone()).await?;
    records.add_builds(&chain.resolved)?;
    let connection = Connection::open(&request.target).await?;
    let mut design = Box::pin(Design::new(
        engine,
        &mut records,
        &chain.resolved.namespace,
        &connection.namespace,
        request,
    ))
    .await?;
    Box::pin(check(engine, &connection, &mut design, request)).await?;
    guard_keys(engine, &design, request, progress).await?;

    let (folder, _lock) = temporary_folder().context("cannot create a temporary folder")?;
    let (recipient, identity) = temporary_key();
    let saving = backup::Request {
        output: folder.path().join("backup.age"),
        lock: Lock::Keys(vec![recipient]),
        armor: false,
        volumes: VolumeMethod::Auto,
        copies: if design.copy.has_new_keys {
            Copies::Minimal
        } else {
            Copies::Configured
        },
        snapshot_class: None,
        image: request.image.clone(),
        timeout: request.timeout,
        allow_quorum_loss,
    };
    progress.emit(BackupEvent::Step("backing up the original"));
    Box::pin(backup::create(
        engine, chain, &saving, None, interrupt, progress,
    ))
    .await?;
    let backup = (saving.output, Unlock::keys(vec![identity]));
    Box::pin(copy(engine, backup, request, true, interrupt, progress)).await
}

/// Creates a folder that stays locked while this command runs. Deletes the unlocked folders that killed commands have left.
fn temporary_folder() -> std::io::Result<(tempfile::TempDir, File)> {
    const PREFIX: &str = "kubectl-chain-clone-";
    for entry in std::fs::read_dir(std::env::temp_dir())?.flatten() {
        let is_left =
            || File::open(entry.path().join("lock")).is_ok_and(|lock| lock.try_lock().is_ok());
        if entry.file_name().to_string_lossy().starts_with(PREFIX) && is_left() {
            let _ = std::fs::remove_dir_all(entry.path());
        }
    }
    let folder = tempfile::Builder::new().prefix(PREFIX).tempdir()?;
    let lock = File::create(folder.path().join("lock"))?;
    lock.lock()?;
    Ok((folder, lock))
}

/// Reports that the copy holds keys of the original, if it does.
async fn guard_keys(
    engine: &Engine,
    design: &Design,
    request: &Request,
    progress: &Progress,
) -> Result<()> {
    let keys = match (design.copy.has_new_keys, request.keep_accounts) {
        (true, false) => return Ok(()),
        (true, true) => "the keys of the original's accounts",
        (false, _) => "the original's private keys",
    };
    let effect =
        format!("the copy holds {keys}, so whoever can read its Secrets can sign for the original");
    let step = Step::one_way(
        format!("sharing the keys of chain {}", design.head.chain),
        vec![effect],
    );
    engine.consent.guard(step, progress).await
}

/// Copies the chain in a backup. The engine then uses the copy's cluster and namespace.
pub async fn from_backup(
    engine: &mut Engine,
    backup: (PathBuf, Unlock),
    request: &Request,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    Box::pin(copy(engine, backup, request, false, interrupt, progress)).await
}

async fn copy(
    engine: &mut Engine,
    (file, unlock): (PathBuf, Unlock),
    request: &Request,
    is_guarded: bool,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    let saved = opening::read(&file, &unlock)?;
    let connection = enter(engine, request).await?;
    let (mut plan, design) = Box::pin(plan(
        engine,
        &connection,
        (file, unlock, saved),
        request,
        progress,
    ))
    .await?;
    if !is_guarded {
        guard_keys(engine, &design, request, progress).await?;
    }
    let result = exclusive(async {
        let outcome = Box::pin(make(engine, &mut plan, &design, interrupt, progress)).await?;
        let chain = ChainContext::current(engine, &connection, &outcome.chain).await?;
        Box::pin(interrupt.during(test_transaction::wait(&chain, request.timeout, progress)))
            .await?;
        let mut copy = design.copy.clone();
        copy.is_complete = true;
        edit_head(&chain.store, |head| head.mark_copy(&copy)).await?;
        Ok(outcome)
    });
    let result = result.await;
    // Keys must not stay where nothing isolates them.
    if result.as_ref().is_err_and(anyhow::Error::is::<CloneError>) {
        Box::pin(target::purge(engine, &plan.head.chain, request.timeout)).await?;
    }
    result
}

/// Points the engine, and every later hint, at the copy.
async fn enter(engine: &mut Engine, request: &Request) -> Result<Connection> {
    engine.connect = request.target.clone();
    engine.connect.scope().install();
    engine.locked_chain.take();
    Ok(Connection::open(&engine.connect).await?)
}

/// Checks the copy's cluster, and adapts the spec to it. Returns whether an unfinished copy is in the way.
async fn check(
    engine: &Engine,
    connection: &Connection,
    design: &mut Design,
    request: &Request,
) -> Result<bool> {
    let clusters = connect_clusters(engine, connection, &design.head).await?;
    if let Some(class) = &request.storage_class {
        moving::set_storage_class(&mut design.file.spec, class);
    }
    chain_engine::platform::detect_all(&mut design.file.spec, &clusters).await?;
    checks::storage_classes(&clusters, &design.file.spec).await?;
    target::check(connection, &design.head).await
}

/// Turns a backup into the plan of a restore, and removes an unfinished copy from the target.
async fn plan(
    engine: &Engine,
    connection: &Connection,
    (file, unlock, mut saved): (PathBuf, Unlock, opening::Saved),
    request: &Request,
    progress: &Progress,
) -> Result<(Plan, Design)> {
    if saved.copied.is_empty() {
        return Err(CloneError::NoVolumes.into());
    }
    let (saved_head, home) = (saved.records.check()?.clone(), &connection.namespace);
    let mut design = Box::pin(Design::new(
        engine,
        &mut saved.records,
        &saved.contents.origin.namespace,
        home,
        request,
    ))
    .await?;
    let name = &saved_head.chain;
    if Box::pin(check(engine, connection, &mut design, request)).await? {
        progress.emit(BackupEvent::Step("removing an unfinished copy"));
        Box::pin(target::purge(engine, name, request.timeout)).await?;
    }

    let mut origin = saved.contents.origin.clone();
    origin.namespace.clone_from(home);
    let head = moving::head(&design.head, &origin, home, &saved.contents.id);
    let clusters = connect_clusters(engine, connection, &head).await?;
    let plan = Plan {
        request: super::Request {
            file,
            unlock,
            chain: None,
            storage_class: None,
            original_is_gone: false,
            image: request.image.clone(),
            wait: false,
            timeout: request.timeout,
            accept_plugins: request.accept_plugins.clone(),
        },
        store: ClusterStore::new(connection, name, &head.uid, home)
            .reaching(&clusters)
            .with_births(&head),
        file: design.file.clone(),
        saved,
        saved_head,
        head,
        stage: Stage::NotBegun,
        is_partial: false,
        clusters,
        other_copies: Vec::new(),
        without_keys: BTreeSet::new(),
        warnings: Vec::new(),
    };
    Ok((plan, design))
}

/// Creates the copy, and waits until it is healthy. Holds the copy's lock until the enclosing [`exclusive`] ends.
async fn make(
    engine: &mut Engine,
    plan: &mut Plan,
    design: &Design,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    let (connection, name) = (plan.clusters.of("")?.clone(), plan.head.chain.clone());
    let timeout_ms = u64::try_from(plan.request.timeout.as_millis()).unwrap_or(u64::MAX);
    Scope::select_chain(&name, &connection.namespace);
    let making = tolerating_outages(plan.request.timeout, async {
        Box::pin(writing::lock(engine, plan, progress)).await?;
        Box::pin(writing::write_records(plan, progress)).await?;
        Box::pin(writing::fill(engine, plan, interrupt, progress)).await?;
        let chain = ChainContext::current(engine, &connection, &name).await?;
        let chain = Box::pin(renewal::renew_expired(
            engine,
            chain,
            plan.command(),
            progress,
        ))
        .await?;
        let starter = Starter {
            engine,
            plan,
            chain: &chain,
            interrupt,
            progress,
        };
        let starting = async {
            if design.copy.has_new_keys {
                Box::pin(switch_keys(&starter, &design.voters, timeout_ms)).await?;
            } else {
                Box::pin(starter.start()).await?;
            }
            let stopped = chain.reload(engine).await?.resolved.spec.stopped;
            let stopped = stopped
                .filter(|_| !design.copy.has_new_keys)
                .unwrap_or_default();
            Box::pin(starter.apply(
                stopped,
                Options {
                    wait: true,
                    postpone_hooks: false,
                    ..plan.options()
                },
            ))
            .await?;
            Box::pin(last_blocks(
                &chain.reload(engine).await?,
                plan,
                timeout_ms,
                progress,
            ))
            .await
        };
        Box::pin(interrupt.during(starting)).await
    });
    let ledgers = Box::pin(making).await?;
    Ok(Outcome {
        chain: name,
        namespace: connection.namespace,
        ledgers,
    })
}

/// Starts one node alone, so that the plugins can find the last block and hand the following blocks over to the new keys.
async fn switch_keys(starter: &Starter<'_>, voters: &[String], timeout_ms: u64) -> Result<()> {
    let Starter {
        engine,
        plan,
        chain,
        progress,
        ..
    } = *starter;
    let node = plan
        .saved
        .replicas
        .first()
        .ok_or(CloneError::NoVolumes)?
        .id
        .clone();
    progress.emit(BackupEvent::Step("handing the ledger over to the new keys"));
    let others = chain
        .nodes()
        .map(|other| other.id.clone())
        .filter(|id| *id != node);
    let options = || Options {
        allow_quorum_loss: true,
        ..plan.options()
    };
    let quiet = Starter {
        progress: &Progress::default(),
        ..*starter
    };
    Box::pin(quiet.apply(Stopped::Some(others.collect()), options())).await?;
    let arguments = Arguments::Begin {
        node,
        voters: voters.to_vec(),
        timeout_ms,
    };
    Box::pin(call(&chain.reload(engine).await?, &arguments, progress)).await?;
    Box::pin(quiet.apply(Stopped::All(true), options())).await?;
    Ok(edit_journal(&chain.store, Journal::end_restore).await?)
}

/// Lets the plugins complete the copy. Returns the last copied block of each ledger.
async fn last_blocks(
    chain: &ChainContext,
    plan: &Plan,
    timeout_ms: u64,
    progress: &Progress,
) -> Result<BTreeMap<String, LastBlock>> {
    let mut heights = Heights::new();
    plan.saved
        .heights
        .iter()
        .flatten()
        .for_each(|(_, recorded)| raise(&mut heights, recorded));
    let unhashed = heights.iter().map(|(name, &height)| {
        (
            name.clone(),
            LastBlock {
                height,
                hash: String::new(),
            },
        )
    });
    let mut ledgers: BTreeMap<String, LastBlock> = unhashed.collect();
    for answer in Box::pin(call(
        chain,
        &Arguments::Finish {
            heights,
            timeout_ms,
        },
        progress,
    ))
    .await?
    {
        ledgers.extend(answer.ledgers);
    }
    Ok(ledgers)
}

/// Calls the hook `clone` of the stack, and then of each service.
async fn call(
    chain: &ChainContext,
    arguments: &Arguments,
    progress: &Progress,
) -> Result<Vec<Answer>> {
    let network = NetworkHooks::new(chain)?;
    let (executor, mut answers) = (network.executor(progress, None), Vec::new());
    for hook in hooks(&chain.services, CLONE) {
        let secrets = network.secrets(hook, "chain").await?;
        let report =
            Box::pin(network.call(hook, "chain", json!(arguments), secrets, &executor)).await?;
        let answer = serde_json::from_str(&report.table);
        answers.push(answer.with_context(|| {
            format!(
                "the hook `{CLONE}` of plugin `{}` returned an invalid table",
                hook.0.plugin.name()
            )
        })?);
    }
    Ok(answers)
}
