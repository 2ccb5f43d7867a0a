//! Recreates a chain from a backup, in its original place or in another one.

mod checks;
mod error;
pub(crate) mod external_keys;
mod filling;
mod layout;
mod moving;
mod opening;
mod original;
mod parties;
mod renewal;
mod starting;
mod tar_end;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use chain_cluster::preflight::ensure_namespace;
use chain_cluster::request::tolerating_outages;
use chain_cluster::{ClusterStore, Clusters, Connection};
use chain_model::spec::{ChainFile, Stopped};
use chain_model::state::journal::Restore;
use chain_model::state::{ClusterNamespace, Head, SubjectRecord};
use chain_process::log_target::STEP;

use self::checks::Stage;
pub use self::error::RestoreError;
pub use self::external_keys::UnreachableKeys;
use self::opening::Saved;
pub use self::opening::{Verified, unlock, verify, verify_copies, verify_with_expiry};
pub use self::parties::ForkRisk;
use self::starting::Starter;
use crate::backup::{BackupEvent, Unlock};
use crate::change::{self, Options};
use crate::stored::ChainContext;
use crate::stored::chain_context::connect_clusters;
use crate::stored::node_files;
use crate::stored::other_copies::OtherCopy;
use crate::stored::stored_spec::file_of;
use crate::transaction::{self, exclusive};
use crate::{Engine, Interrupt, Progress, Result};
use chain_runtime::contract::Diagnostic;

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

impl Request {
    /// Returns the options to use each time the restore applies the chain.
    fn options(&self) -> Options {
        Options {
            timeout: self.timeout,
            accept_plugins: self.accept_plugins.clone(),
            command: Some("restore".to_owned()),
            // Postpone the plugin hooks, because they need all nodes to be running. Even a restore can trigger hooks: if the backup is from
            // an older version of this program, the current version may add new subjects to the chain.
            postpone_hooks: true,
            ..Options::default()
        }
    }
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
    clusters: Clusters,
    store: ClusterStore,
    other_copies: Vec<OtherCopy>,
    allows_data_loss: bool,
    /// The IDs of the nodes that cannot reach their external keys.
    without_keys: BTreeSet<String>,
    /// Warnings about the spec, each with the name of its plugin.
    warnings: Vec<(String, Diagnostic)>,
}

impl Plan {
    /// Allows the restored voters to start even if other parties have newer blocks. The network then loses those newer blocks.
    pub fn allow_data_loss(&mut self) {
        self.allows_data_loss = true;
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
}

impl Engine {
    /// Verifies the whole backup, and checks that the chain can be restored. Writes nothing.
    pub async fn plan_restore(&self, request: Request) -> Result<Plan> {
        check(self, request).await
    }

    /// Writes the chain's state, keys and data, and starts its nodes. After an interruption, the same request resumes the restore.
    pub async fn restore(
        &mut self,
        plan: Plan,
        interrupt: &Interrupt,
        progress: &Progress,
    ) -> Result<Outcome> {
        let timeout = plan.request.timeout;
        let writing = Box::pin(write(self, plan, interrupt, progress));
        exclusive(tolerating_outages(timeout, writing)).await
    }
}

/// Plans a restore.
#[deprecated(note = "use `Engine::plan_restore`")]
pub async fn plan(engine: &Engine, request: Request) -> Result<Plan> {
    engine.plan_restore(request).await
}

/// Restores a chain.
#[deprecated(note = "use `Engine::restore`")]
pub async fn apply(
    engine: &mut Engine,
    plan: Plan,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    engine.restore(plan, interrupt, progress).await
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
    let stage = checks::name(&store, &head, home).await?;
    let other_copies =
        original::find(engine, &connection, contents, request.original_is_gone).await?;
    let clusters = connect_clusters(engine, &connection, &head).await?;
    if stage == Stage::NotBegun {
        checks::other_namespaces(&clusters, &head, home, request.original_is_gone).await?;
    }
    let store = store.reaching(&clusters).with_births(&head);
    // Clear each revision's list of applied Kubernetes objects (its inventory). Otherwise, the restored chain could prune objects that
    // belong to the original chain.
    for revision in &mut records.revisions {
        revision.inventory.clear();
    }
    let mut revisions = records.revisions.iter();
    let revision = revisions.find(|revision| revision.number == head.revision);
    let revision = revision.ok_or(RestoreError::RevisionMissing(head.revision))?;
    let mut file = file_of(&connection, &head, revision).await?;
    let warnings = node_files::omit_paths(&mut file.spec, revision, &engine.catalog);
    checks::plugins(engine, &request, &mut file, revision, &records.folders).await?;
    // Remove the references to PVCs that the user provided (`nodeClaims`), so that the nodes get new PVCs. A restore must never overwrite a
    // user's PVC.
    file.spec.shared.settings.node_claims.clear();
    if let Some(class) = &request.storage_class {
        moving::set_storage_class(&mut file.spec, class);
    }
    crate::platform::detect_all(&mut file.spec, &clusters).await?;
    checks::storage_classes(&clusters, &file.spec).await?;
    Ok(Plan {
        request,
        saved,
        saved_head,
        head,
        file,
        stage,
        clusters,
        store,
        other_copies,
        allows_data_loss: false,
        without_keys: BTreeSet::new(),
        warnings,
    })
}

async fn write(
    engine: &mut Engine,
    mut plan: Plan,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<Outcome> {
    let (connection, store) = (plan.clusters.of("")?, &plan.store);
    let (chain, home) = (
        plan.saved.contents.chain.clone(),
        connection.namespace.clone(),
    );
    for (plugin, note) in &plan.warnings {
        progress.emit(crate::Event::PluginNote { plugin, note });
    }
    if plan.stage == Stage::NotBegun {
        create_namespaces(&plan.clusters, &plan.head, progress).await?;
        if !transaction::create(
            store,
            plan.head.clone(),
            "restore",
            connection.user_name().await,
        )
        .await?
        {
            return Err(RestoreError::CreatedMeanwhile { chain, home }.into());
        }
    } else {
        engine
            .take_lock(connection, &chain, "restore", progress)
            .await?;
        if checks::name(store, &plan.head, &home).await? != plan.stage {
            return Err(RestoreError::AlreadyRestored.into());
        }
    }
    interrupt.check()?;
    original::link(&plan.other_copies, connection, store, progress).await?;
    if plan.stage != Stage::Starting {
        tracing::info!(target: STEP, "writing the state and keys");
        plan.saved
            .records
            .restore(&transaction::current()?, store, &plan.head)
            .await?;
        // Creates all objects of the chain, without pods.
        let (mut file, mut options) = (plan.file.clone(), plan.request.options());
        file.spec.stopped = Some(Stopped::All(true));
        options.only_stops = true;
        engine
            .change(change::Request::new(file, options), progress)
            .await?;
        let created = ChainContext::read(engine, connection, Some(&chain), progress).await?;
        plan.without_keys = Box::pin(external_keys::check(
            engine,
            &created,
            plan.request.timeout,
            progress,
        ))
        .await?;
        let saved = &mut plan.saved;
        filling::fill(&plan.request, saved, &created, interrupt, progress).await?;
        let held = parties::nodes_to_hold(&created).await?;
        let marking = crate::journal::edit_journal(store, |journal| {
            journal.unconfirmed.clone_from(&held);
            journal.restore = Some(Restore::Starting(saved.contents.id.clone()));
        });
        marking.await?;
    }
    let filled = ChainContext::current(engine, connection, &chain).await?;
    let starter = Starter {
        engine,
        plan: &plan,
        chain: &Box::pin(renewal::renew_expired(engine, filled, progress)).await?,
        interrupt,
        progress,
    };
    tracing::info!(target: STEP, "starting the nodes");
    Box::pin(starter.start()).await?;
    Ok(Outcome {
        chain,
        namespace: home,
        other_copies: plan.other_copies,
    })
}

/// Creates the missing namespaces of the chain.
async fn create_namespaces(clusters: &Clusters, head: &Head, progress: &Progress) -> Result<()> {
    let mut places: BTreeSet<_> = head
        .subjects
        .values()
        .map(SubjectRecord::location)
        .collect();
    places.insert(ClusterNamespace::home(&clusters.of("")?.namespace));
    for place in places {
        let ensured = ensure_namespace(clusters.of(place.cluster)?, place.namespace).await;
        let (_, is_new) = ensured.map_err(|error| error.of_cluster(place.cluster))?;
        if is_new {
            progress.emit(BackupEvent::NamespaceCreated(place));
        }
    }
    Ok(())
}
