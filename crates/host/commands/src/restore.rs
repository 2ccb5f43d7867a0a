//! Recreates a chain from a backup, in its original place or in another one. If a part of the chain has survived, brings back only the
//! rest.

mod checks;
pub mod clone;
mod error;
mod existing_data;
pub(crate) mod external_keys;
mod filling;
mod layout;
mod moving;
mod opening;
mod original;
mod parties;
mod renewal;
mod result;
mod starting;
mod survivors;
mod tar_end;
mod writing;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use chain_cluster::request::tolerating_outages;
use chain_cluster::{ClusterStore, Clusters, Connection};
use chain_model::finding::Finding;
use chain_model::spec::ChainFile;
use chain_model::state::Head;
use chain_process::log_target::STEP;

use self::checks::Stage;
pub use self::error::RestoreError;
pub use self::external_keys::UnreachableKeys;
use self::opening::Saved;
pub use self::opening::{Verified, unlock, verify};
pub use self::parties::ForkRisk;
use self::survivors::Survivors;
use chain_engine::change::Options;
use chain_engine::encryption::Unlock;
use chain_engine::stored::chain_context::connect_clusters;
use chain_engine::stored::other_copies::OtherCopy;
use chain_engine::stored::stored_spec::file_of;
use chain_engine::transaction::exclusive;
use chain_engine::{Engine, Interrupt, Progress};
use chain_render::migrate::node_files;
use chain_runtime::Note;

/// What to restore. The chain returns to its original namespace unless the engine's connection names another one.
pub struct Request {
    /// The backup file, or its `s3://` URL.
    pub file: PathBuf,
    /// Decrypts the file.
    pub unlock: Unlock,
    /// The name that the chain in the backup must have.
    pub chain: Option<String>,
    /// Replaces the StorageClass of all volumes.
    pub storage_class: Option<String>,
    /// The user's confirmation that the original chain will never run again. It is required if the command cannot check the original chain.
    pub original_is_gone: bool,
    /// An image with `sh` and `tar` to use instead of each node's image.
    pub image: Option<String>,
    /// Waits until the network can commit transactions.
    pub wait: bool,
    /// The timeout of each step.
    pub timeout: Duration,
    /// The names of the plugins that may use a different build than the one recorded in the backup.
    pub accept_plugins: Vec<String>,
}

/// A restore that has passed its checks.
pub struct Plan {
    request: Request,
    saved: Saved,
    /// The state record in the backup.
    saved_head: Head,
    /// The state record of the restored chain.
    head: Head,
    file: ChainFile,
    stage: Stage,
    /// Whether a part of the chain has survived, so that only the rest is restored.
    is_partial: bool,
    clusters: Clusters,
    store: ClusterStore,
    other_copies: Vec<OtherCopy>,
    /// The IDs of the nodes that cannot reach their external keys.
    without_keys: BTreeSet<String>,
    /// Warnings about the spec, each with the name of its plugin.
    warnings: Vec<(String, Note)>,
}

impl Plan {
    /// Returns the name of the command in the chain's lock and history.
    fn command(&self) -> &'static str {
        if self.head.is_unfinished_copy() {
            "clone"
        } else {
            "restore"
        }
    }

    /// Returns the options to use each time the restore applies the chain.
    fn options(&self) -> Options {
        Options {
            timeout: self.request.timeout,
            accept_plugins: self.request.accept_plugins.clone(),
            command: Some(self.command().to_owned()),
            // Postpone the plugin hooks, because they need all nodes to be running. Even a restore can trigger hooks: if the backup is from
            // an older version of this program, the current version may add new subjects to the chain.
            postpone_hooks: true,
            only_missing: self.is_partial,
            no_prune: self.is_partial,
            // Only nodes without their data are stopped.
            allow_quorum_loss: self.is_partial,
            ..Options::default()
        }
    }
}

/// A restored chain.
pub struct Outcome {
    /// The chain's name.
    pub chain: String,
    /// The chain's primary namespace.
    pub namespace: String,
    /// The stopped or deleted copies of the chain in other places. They must not start again.
    pub other_copies: Vec<OtherCopy>,
    /// Whether a part of the chain had survived, and was left unchanged.
    pub is_partial: bool,
    /// The surviving objects that differ from the restored spec, and the old defaults that leave the chain open.
    pub warnings: Vec<Finding>,
    /// What the chain still lacks, because the backup does not have it or a node needs a repair.
    pub problems: Vec<Finding>,
}

/// Verifies the whole backup, and checks that the chain can be restored. Writes nothing.
pub async fn plan(engine: &Engine, request: Request) -> Result<Plan> {
    check(engine, request).await
}

/// Writes the chain's state, keys and data, and starts its nodes. After an interruption, the same request resumes the restore.
pub async fn run(
    engine: &mut Engine,
    plan: Plan,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    let timeout = plan.request.timeout;
    let writing = Box::pin(writing::write(engine, plan, interrupt, progress));
    exclusive(tolerating_outages(timeout, writing)).await
}

async fn check(engine: &Engine, request: Request) -> Result<Plan> {
    tracing::info!(target: STEP, "verifying the backup");
    let mut saved = opening::read(&request.file, &request.unlock)?;
    let (contents, records) = (&saved.contents, &mut saved.records);
    let (chain, origin) = (&contents.chain, &contents.origin);
    if let Some(expected) = request.chain.clone().filter(|name| name != chain) {
        let (path, found) = (request.file, chain.clone());
        return Err(RestoreError::OtherChain {
            path,
            found,
            expected,
        }
        .into());
    }
    let saved_head = records.check()?.clone();
    let connection = Connection::open(&engine.connect).await?;
    let home = engine
        .connect
        .namespace
        .as_ref()
        .unwrap_or(&origin.namespace);
    let connection = connection.in_namespace(home);
    let head = moving::head(&saved_head, origin, home, &contents.id);
    moving::check_address(records, &saved_head, origin, home)?;
    let store = ClusterStore::new(&connection, chain, &head.uid, home);
    let (stage, existing) = checks::name(&store, &head, home).await?;
    let mut is_partial = stage == Stage::Exists
        || existing
            .as_ref()
            .is_some_and(|head| head.journal().partial.is_some());
    let mut head = existing.filter(|_| is_partial).unwrap_or(head);
    let mut other_copies = Vec::new();
    if stage != Stage::Exists {
        let finding = original::find(
            engine,
            &connection,
            (contents, &saved_head),
            request.original_is_gone,
        );
        other_copies = Box::pin(finding).await?;
    }
    let clusters = connect_clusters(engine, &connection, &head).await?;
    let mut revisions = records.revisions.iter();
    let revision = revisions.find(|revision| revision.number == saved_head.revision);
    let revision = revision
        .ok_or(RestoreError::RevisionMissing(saved_head.revision))?
        .clone();
    if stage == Stage::NotBegun {
        checks::other_namespaces(&clusters, &head, home, request.original_is_gone).await?;
        if let Some(found) = Box::pin(Survivors::find(&clusters, &head)).await? {
            Box::pin(found.adapt(&mut head, &revision, &store)).await?;
            is_partial = true;
        }
    }
    let store = store.reaching(&clusters).with_births(&head);
    let mut file = file_of(&connection, &head, &revision).await?;
    let warnings = node_files::omit_paths(&mut file.spec, &revision, &engine.catalog);
    if stage != Stage::Exists {
        checks::plugins(
            engine,
            &request.accept_plugins,
            &mut file,
            &revision,
            &records.folders,
        )
        .await?;
    }
    if !is_partial {
        // Clear each revision's list of applied Kubernetes objects (its inventory). Otherwise, the restored chain could prune objects that
        // belong to the original chain.
        for revision in &mut records.revisions {
            revision.inventory.clear();
        }
        // Remove the references to PVCs that the user provided (`nodeClaims`), so that the nodes get new PVCs.
        crate::take_over::leftovers::use_own_claims(&mut file.spec, &saved_head);
        let public = records.public.get(&revision.public);
        let is_fixed =
            public.is_some_and(|public| crate::backup::places::has_host(public, &revision.spec));
        moving::choose_ports(&mut head, &mut file.spec, is_fixed);
        if let Some(class) = &request.storage_class {
            moving::set_storage_class(&mut file.spec, class);
        }
        chain_engine::platform::detect_all(&mut file.spec, &clusters).await?;
        checks::storage_classes(&clusters, &file.spec).await?;
    }
    Ok(Plan {
        request,
        saved,
        saved_head,
        head,
        file,
        stage,
        is_partial,
        clusters,
        store,
        other_copies,
        without_keys: BTreeSet::new(),
        warnings,
    })
}
