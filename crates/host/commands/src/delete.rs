//! Deletes a chain. Its keys, volumes and state stay unless they are purged.

mod addon;
mod losses;
mod parties;
mod targets;

pub use self::addon::{addon_data, purge_addon};
pub use self::parties::check_deletion_quorum;
use std::time::Duration;

pub use self::addon::addon_purge;
pub use self::losses::KeptFolders;
use self::targets::Targets;
use anyhow::Result;
use chain_cluster::apply::{Hooks, Outcome};
use chain_cluster::delete::{check_deletion, delete_objects, purge_records, record_ids};
use chain_cluster::labels::{GITOPS, KEEP, head_name};
use chain_cluster::stop_order::StopOrder;
use chain_cluster::{ClusterStore, Connection};
use chain_diagnostic::{Diagnose, Suggestion, suggest};
use chain_engine::consent::Step;
use chain_engine::event::commands::DeleteEvent;
use chain_engine::stored::chain_context::connect_clusters;
use chain_engine::transaction;
use chain_engine::transaction::{edit_head, exclusive};
use chain_engine::{Engine, Progress};
use chain_model::state::journal::Journal;
use chain_model::state::{Head, HomeLocation, ObjectId, Phase, Store as _, StoreError, StoredHead};
use chain_render::chain_update::ChainUpdateError;

/// A chain to delete.
#[derive(Debug, Clone)]
pub struct Request {
    /// The name of the chain. The engine's namespace must be its primary namespace.
    pub chain: String,
    /// Whether to delete the chain's keys, volumes and state too.
    pub purge: bool,
    /// How long to wait for the objects to disappear.
    pub timeout: Duration,
    /// Whether the deletion may halt the network for other parties.
    pub allow_quorum_loss: bool,
}

/// What a deletion would do.
pub struct Plan {
    /// The connection to the primary namespace.
    pub home: Connection,
    /// The chain's state.
    pub head: Head,
    /// Whether the chain is applied from Git.
    pub from_git: bool,
    /// For each object, whether it would be deleted or kept. The chain's stored records, such as its revisions, are not listed.
    pub objects: Vec<(ObjectId, Outcome)>,
    /// Describes what the deletion destroys. To ask the user for confirmation, pass this value to
    /// [`Consent::guard`](chain_engine::Consent::guard).
    pub step: Step,
    /// The folders that a purge leaves behind on user-provided PVCs.
    pub kept_folders: Vec<KeptFolders>,
    /// The clusters and namespaces to delete objects from. `None` if the chain is already deleted.
    targets: Option<Targets>,
    allow_quorum_loss: bool,
}

/// Why a chain cannot be deleted.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum DeleteError {
    #[error("add-on `{addon}` is still part of chain `{chain}`")]
    #[hint("to remove it first, run: {}", suggest!("apply", chain, "--remove-addon", addon))]
    AddonInUse { chain: String, addon: String },
    #[error("the last change of chain `{0}` is unfinished")]
    #[hint("to finish it, run: {}", suggest!("apply", .0))]
    Unfinished(String),
    #[error("chain `{chain}` not found in namespace `{namespace}`")]
    #[hint("to list the chains in all namespaces, run: {}", suggest!("get", "-A"))]
    NotFound { chain: String, namespace: String },
    #[error(
        "cannot delete chain `{chain}` from namespace `{namespace}`, which is not its primary namespace; its state is stored in {home}"
    )]
    NotPrimary {
        chain: String,
        namespace: String,
        home: Box<HomeLocation>,
    },
    #[error("chain `{chain}` is applied from Git, which would recreate its workloads")]
    #[hint(
        "delete the Argo CD Application or the Flux Kustomization, wait until its workloads are deleted, and try again"
    )]
    #[hint("if no tool applies the chain any more, first run: {}", Suggestion::kubectl(["annotate", "configmap", &head_name(chain), &format!("{GITOPS}-")]).in_namespace(namespace))]
    FromGit { chain: String, namespace: String },
    #[error(
        "cannot purge chain `{chain}`: {id} would keep running without its keys and volumes, because it has the annotation {} or another tool created it",
        KEEP
    )]
    #[hint("to delete it first, run: {}", Suggestion::kubectl(["delete".to_owned(), id.to_string()]).in_context(context).in_namespace(&id.namespace))]
    KeptWorkload {
        chain: String,
        id: Box<ObjectId>,
        context: String,
    },
}

/// Finds what a deletion would remove, and checks that it is safe. Writes nothing.
pub async fn plan(engine: &Engine, request: Request) -> Result<Plan> {
    let allow_quorum_loss = request.allow_quorum_loss;
    let home = Connection::open(&engine.connect).await?;
    let store = ClusterStore::new(&home, &request.chain, "", &home.namespace);
    let (chain, namespace) = (request.chain.clone(), home.namespace.clone());
    let StoredHead { head, version } = match store.load_head().await {
        Ok(stored) => stored.ok_or(DeleteError::NotFound { chain, namespace })?,
        Err(StoreError::HomeElsewhere { home_reference, .. }) => {
            let home = Box::new(home_reference.home.clone());
            return Err(DeleteError::NotPrimary {
                chain,
                namespace,
                home,
            }
            .into());
        }
        Err(error) => return Err(error.into()),
    };
    let from_git = version.is_from_git();
    let (mut objects, mut targets) = (Vec::new(), None);
    if head.phase != Phase::Tombstone || request.purge {
        let clusters = connect_clusters(engine, &home, &head).await?;
        // Get the order in which pods stop from the stack. If the stack is unknown, all pods stop at the same time.
        let stop_order = engine.catalog.stack(&head.stack).map_or_else(
            |_| StopOrder::default(),
            |stack| {
                StopOrder::new(
                    stack
                        .descriptor
                        .rollout
                        .iter()
                        .map(|wave| wave.kinds.as_slice()),
                )
            },
        );
        let store = store.with_uid(&head.uid);
        let found = Targets::find(request, clusters, store, &head, stop_order).await?;
        objects = found.outcomes().await?;
        found.check(&head, &objects, from_git)?;
        targets = Some(found);
    }
    let mut plan = Plan {
        allow_quorum_loss,
        home,
        head,
        from_git,
        objects,
        step: Step::one_way("the deletion", Vec::new()),
        kept_folders: Vec::new(),
        targets,
    };
    Box::pin(losses::find_losses(engine, &mut plan)).await;
    Ok(plan)
}

impl Plan {
    /// Whether the chain is deleted already, so that there is nothing to do.
    pub fn is_empty(&self) -> bool {
        self.targets.is_none()
    }

    /// Lists the records that a purge would delete, such as the key Secrets.
    pub async fn records(&self) -> Result<Vec<ObjectId>> {
        let mut records = Vec::new();
        if let Some(targets) = self
            .targets
            .as_ref()
            .filter(|targets| targets.request.purge)
        {
            for (cluster, connection, namespace) in targets.record_namespaces() {
                let ids = record_ids(
                    connection,
                    cluster,
                    &targets.request.chain,
                    &targets.uid,
                    namespace,
                )
                .await;
                records.extend(ids.map_err(|error| error.of_cluster(cluster))?);
            }
        }
        Ok(records)
    }

    /// Asks the API server whether it would delete an object.
    pub async fn check_on_server(&self, id: &ObjectId) -> Result<()> {
        if let Some(targets) = &self.targets {
            let checked = check_deletion(targets.clusters.of(&id.cluster)?, id).await;
            checked.map_err(|error| error.of_cluster(&id.cluster))?;
        }
        Ok(())
    }
}

/// Locks and deletes the chain that `plan` describes, without asking for confirmation. Also refreshes `plan.from_git` from the
/// chain's current state.
pub async fn run(engine: &Engine, plan: &mut Plan, progress: &Progress) -> Result<()> {
    if !plan.allow_quorum_loss {
        Box::pin(parties::check_deletion_quorum(engine, plan)).await?;
    }
    engine.consent.preview(&plan.step, progress)?;
    let Some(targets) = &mut plan.targets else {
        return Ok(());
    };
    exclusive(async {
        let head = engine
            .take_lock(&plan.home, &plan.head.chain, "delete", progress)
            .await?;
        // Continue only for the chain and the clusters whose deletion the user has confirmed.
        let head =
            head.filter(|head| head.uid == plan.head.uid && head.clusters == plan.head.clusters);
        let head = head.ok_or_else(|| ChainUpdateError::HeadConflict {
            chain: plan.head.chain.clone(),
        })?;
        plan.from_git = transaction::current()?.state().version.is_from_git();
        // Read the inventory again, because another command may have changed the chain since the plan was made.
        targets.read_inventory(&head).await?;
        let (temporary, timeout) = (head.journal().temporary, targets.request.timeout);
        chain_engine::journal::delete_temporary(&targets.clusters, &head.uid, &temporary, timeout)
            .await?;
        delete(targets, plan.from_git, &Reporter { progress }).await
    })
    .await
}

/// Deletes the objects. A purge also deletes volumes, keys and records.
async fn delete(targets: &Targets, from_git: bool, reporter: &Reporter<'_>) -> Result<()> {
    let store = &targets.store;
    for (connection, plan) in targets.plans() {
        let deleted = delete_objects(connection, &plan, reporter).await;
        deleted.map_err(|error| error.of_cluster(plan.cluster))?;
    }
    if !targets.request.purge {
        edit_head(store, |head| {
            // Mark the chain's state as deleted (a tombstone). Skip this for a chain that is deployed from Git, because a later Git
            // sync would recreate the workloads but leave the state marked as deleted.
            if !from_git {
                head.phase = Phase::Tombstone;
                head.applied = 0;
            }
            head.edit_journal(Journal::keep_only_repairs);
            for id in head.stopped_for_backup() {
                head.mark_for_backup(&id, false);
            }
        })
        .await?;
        return Ok(());
    }
    let (chain, uid) = (&targets.request.chain, &targets.uid);
    for (cluster, connection, namespace) in targets.record_namespaces() {
        let purged = purge_records(connection, cluster, chain, uid, namespace, reporter).await;
        purged.map_err(|error| error.of_cluster(cluster))?;
    }
    Ok(transaction::current()?.delete(store).await?)
}

/// Reports each deleted object.
struct Reporter<'a> {
    progress: &'a Progress,
}

impl Hooks for Reporter<'_> {
    fn done(&self, id: &ObjectId, outcome: Outcome) {
        self.progress.emit(DeleteEvent::Object(id, outcome));
    }

    fn waiting(&self, id: &ObjectId, reason: &str) {
        self.progress.emit(DeleteEvent::Waiting(id, reason));
    }
}
