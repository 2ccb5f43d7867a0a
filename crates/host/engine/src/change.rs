//! Creates and changes chains in their clusters.
//!
//! [`Engine::plan`] turns a [`Request`] into a [`Plan`] and writes nothing to a cluster. You can read the plan, or pass it to
//! [`Engine::apply`].

mod before_apply;
mod capacity;
mod checks;
mod chosen_options;
mod diff;
mod disposable_keys;
mod disruption;
mod downtime;
mod error;
mod examine;
mod exported;
mod failure;
mod free_values;
mod health_checks;
mod hosts;
mod images;
mod initial_state;
mod lost_ledgers;
mod lost_record;
mod lost_volumes;
mod moved_claims;
mod multi_cluster;
mod namespaces;
mod options_hook;
mod part;
mod patch_grants;
mod pending;
mod plan;
mod preflight;
mod preview;
mod quorum;
mod replicas;
mod reporter;
mod request;
mod restart;
mod rollout;
mod safety;
mod summary;
mod survivors;
mod turn;
mod updates;
mod wait;

use std::collections::BTreeSet;

use anyhow::Result;
pub use chain_cluster::apply::Outcome as ObjectOutcome;
pub use chain_cluster::difference::ObjectChange;
use chain_render::manifest::Finished;

pub use self::error::{ChangeError, is_quorum_loss};

pub use self::diff::{diff, spec_changes};
pub use self::downtime::report_pauses;
pub use self::examine::{examine, omit_unreadable_roles};
pub use self::failure::{FailedRevision, is_about_nodes};
pub use self::health_checks::finish_health_checks;
pub use self::health_checks::{finish_hooks, pass_health_checks, wait_until_working};
pub use self::lost_volumes::configuration_digest;
pub use self::namespaces::created_for;
pub use self::options_hook::OptionHooks;
pub use self::plan::Plan;
use self::plan::Status;
pub use self::preview::preview;
pub use self::preview::{Comparison, Preview};
pub use self::quorum::restarts::party_rank;
pub use self::quorum::restarts::{check_after_stop, is_shared, wait_for_margin};
pub use self::replicas::with_descendants;
pub use self::replicas::{declares_checkpoints, store_stopped};
pub use self::request::PrepareOptions;
pub use self::request::{Options, Request, ResolvedRequest, SpecOverlay};
use self::rollout::Rollout;
pub use self::safety::check_safety;
pub use self::summary::summary;
pub use self::survivors::differences_from_survivors;
pub use self::turn::next_to_stop;
use crate::operate::cluster_executor::Amendment;
use crate::plugin_builds::{self, Source};

use crate::stored::ChainContext;
use crate::transaction::{self, exclusive};
use crate::{Engine, Progress};
use chain_cluster::Connection;
use chain_model::spec::{ChainFile, Stopped};
use chain_render::local_inputs::named_objects;
use chain_render::resolve::DEFAULT_NAME;
use chain_transaction::amend::{AmendError, amended_spec};

/// The result of applying a plan.
pub struct Outcome {
    /// The name of the chain.
    pub chain: String,
    /// The revision that is now applied.
    pub revision: u32,
    /// The objects of the chain, without its key Secrets.
    pub objects: Vec<Finished>,
    /// Whether the chain may be halted.
    pub halt_risk: HaltRisk,
}

/// What a change has seen of the chain's ability to commit, from the best case to the worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum HaltRisk {
    /// The chain commits, or the user expects that it does not.
    #[default]
    None,
    /// Nothing has verified that the chain commits.
    Unverified,
    /// The chain was halted before the change, or an operation has waited for it in vain.
    Doubtful,
    /// The command gave up waiting for a node.
    TimedOut,
}

impl Engine {
    /// Selects the plugins of a request, and fills in the defaults of its spec.
    pub async fn resolve(&self, request: Request, progress: &Progress) -> Result<ResolvedRequest> {
        self.resolve_with(request, false, progress).await
    }

    /// Like [`Engine::resolve`]. If `skips_addons` is true, the add-ons are replaced with placeholders, and the resulting plan cannot be
    /// stored.
    async fn resolve_with(
        &self,
        request: Request,
        skips_addons: bool,
        progress: &Progress,
    ) -> Result<ResolvedRequest> {
        let Request { mut spec, options } = request;
        spec.accepted_plugins
            .extend(self.catalog.accepted_names(&options.accept_plugins));
        let mut catalog = self.catalog.clone();
        let declined =
            Box::pin(self.provide_builds(&mut catalog, Source::Cluster, &mut spec, skips_addons))
                .await?;
        // If the spec comes from a file, select the plugin builds that the chain already uses. A spec that is stored in the cluster
        // always names exact builds, but a file might not.
        if spec.path.is_some() {
            let selecting = plugin_builds::select(
                &self.connect,
                &mut catalog,
                Source::Cluster,
                &spec,
                progress,
            );
            Box::pin(selecting).await?;
        }
        // Fill in the settings of the chosen profile, such as `production`. Skip this for a spec that is stored in the cluster,
        // because such a spec already contains these settings.
        let last = self
            .load_approvals(Source::Cluster, &mut spec, &options.grants)
            .await?;
        let is_stored = spec.path.is_none()
            && spec.file.spec.release.is_some()
            && spec.file.spec.nodes.is_some();
        if !is_stored || last.is_none() {
            chain_render::profile::fill(&mut spec, &mut catalog, last.as_ref())?;
        }
        let resolved = declined.check(request::resolve(self, spec, catalog))?;
        ResolvedRequest::new(self, resolved, options, progress)
    }

    /// Reads the chain's state, renders its objects and runs the preflight checks. Writes nothing to a cluster.
    pub async fn plan(&self, request: Request, progress: &Progress) -> Result<Plan> {
        let request = self.resolve(request, progress).await?;
        request.register_plugin_files(!request.options.dry_run, progress);
        Box::pin(request.plan(self, progress)).await
    }

    /// Like [`Engine::plan`], but without the preflight checks, so it also works for a chain that cannot be applied.
    pub async fn plan_unchecked(&self, request: Request, progress: &Progress) -> Result<Plan> {
        let request = self.resolve(request, progress).await?;
        request.register_plugin_files(false, progress);
        Box::pin(request.plan_unchecked(self, progress)).await
    }

    /// Plans the chain's latest revision without running any add-on plugins. Use this for commands that only inspect, stop or
    /// restart nodes.
    pub async fn plan_nodes(
        &self,
        chain: &ChainContext,
        options: Options,
        progress: &Progress,
    ) -> Result<Plan> {
        let request = self
            .resolve_with(
                Request::new(chain.latest_file().await?, options),
                true,
                progress,
            )
            .await?;
        Box::pin(request.plan_unchecked(self, progress)).await
    }

    /// Stores the plan as a revision, and applies and prunes its objects. After an interruption, repeat the same request to complete
    /// the work.
    ///
    /// The request is planned again if the preflight checks have not run. It is also planned again if the plan chose a value, such
    /// as a node port, and another chain now uses that value.
    ///
    /// Fails if the chain has changed since it was planned. To prevent that, use [`Engine::change`].
    pub async fn apply(&self, plan: Plan, progress: &Progress) -> Result<Outcome> {
        if plan.request.options.dry_run {
            return Err(ChangeError::DryRun.into());
        }
        exclusive(self.apply_exclusively(plan, progress)).await
    }

    async fn apply_exclusively(&self, mut plan: Plan, progress: &Progress) -> Result<Outcome> {
        loop {
            if let Some(stored) = plan
                .prepared
                .stored
                .as_ref()
                .filter(|_| !transaction::is_locked())
            {
                self.lock(&plan.chain.primary, &stored.head.chain, progress)
                    .await?;
                plan.prepared
                    .check_head_unchanged(&plan.chain.store)
                    .await?;
                if transaction::current()?
                    .read(&plan.chain.store)
                    .await?
                    .head
                    .subjects
                    != stored.head.subjects
                {
                    plan.status = Status::Unchecked;
                }
            }
            match &plan.status {
                Status::Unchecked => {}
                Status::StateLost(keys) => {
                    lost_record::recreate_head(&plan, keys, progress).await?;
                }
                Status::Checked => {
                    let result = Box::pin(Rollout::new(&mut plan, progress).run(self)).await;
                    if let Err(error) = result {
                        plan.request.prepare_retry(error)?;
                    } else if !plan.request.prepare_follow_up() {
                        // Free the plan's objects on another thread. For a large chain, freeing them takes a tenth of the command's run
                        // time.
                        tokio::task::spawn_blocking(move || drop(plan.parts));
                        return Ok(Outcome {
                            halt_risk: plan.request.attempts.halt_risk,
                            chain: plan.request.resolved.chain,
                            revision: plan.prepared.revision.number,
                            objects: plan.prepared.objects,
                        });
                    }
                }
            }
            plan = Box::pin(plan.request.plan(self, progress)).await?;
        }
    }

    /// Locks the chain, plans a request and applies the plan.
    pub async fn change(&self, request: Request, progress: &Progress) -> Result<Outcome> {
        exclusive(async {
            if !request.options.dry_run {
                self.lock_for(&request.spec.file, progress).await?;
            }
            let plan = Box::pin(self.plan(request, progress)).await?;
            self.apply(plan, progress).await
        })
        .await
    }

    /// Locks the chain that `file` describes, by calling [`Engine::lock`]. Does nothing if the command already holds a lock.
    pub async fn lock_for(&self, file: &ChainFile, progress: &Progress) -> Result<()> {
        if transaction::is_locked() {
            return Ok(());
        }
        let connection = Connection::open(&self.connect).await?;
        let home = connection.in_namespace(
            file.metadata
                .namespace
                .as_ref()
                .unwrap_or(&connection.namespace),
        );
        self.lock(
            &home,
            file.metadata.name.as_deref().unwrap_or(DEFAULT_NAME),
            progress,
        )
        .await
    }

    /// Restarts the pods of the given nodes, and changes nothing else. `subjects` holds the node IDs. Stopped nodes stay stopped.
    pub async fn restart(
        &self,
        request: Request,
        subjects: &BTreeSet<String>,
        progress: &Progress,
    ) -> Result<()> {
        exclusive(async {
            self.lock_for(&request.spec.file, progress).await?;
            let request = self.resolve_with(request, true, progress).await?;
            let mut plan = Box::pin(request.plan_unchecked(self, progress)).await?;
            Box::pin(Rollout::new(&mut plan, progress).restart(subjects)).await
        })
        .await
    }
}

/// Changes a chain as `amendment` describes, and applies the result. An amendment either merges a patch (RFC 7396) into the latest
/// spec, or renews generated data such as certificates. The chain's history shows the new revision under the name `command`.
pub async fn amend(
    engine: &Engine,
    chain: &ChainContext,
    amendment: &Amendment,
    command: &str,
    allow_quorum_loss: bool,
    progress: &Progress,
) -> Result<()> {
    exclusive(async {
        let chain = engine.own(chain, command, progress).await?;
        engine.check_may_render(&chain, command).await?;
        apply_amendment(
            engine,
            &chain,
            amendment,
            command,
            allow_quorum_loss,
            progress,
        )
        .await
    })
    .await
}

/// Like [`amend`], for a command that holds the lock and has called [`Engine::check_may_render`].
pub async fn apply_amendment(
    engine: &Engine,
    chain: &ChainContext,
    amendment: &Amendment,
    command: &str,
    allow_quorum_loss: bool,
    progress: &Progress,
) -> Result<()> {
    let options = Options {
        allow_quorum_loss,
        command: Some(command.to_owned()),
        ..Options::default()
    };
    apply_amendment_with(engine, chain, amendment, options, progress).await
}

/// Like [`apply_amendment`], but takes a complete `Options` value.
pub async fn apply_amendment_with(
    engine: &Engine,
    chain: &ChainContext,
    amendment: &Amendment,
    mut options: Options,
    progress: &Progress,
) -> Result<()> {
    let mut file = chain.latest_file().await?;
    let before = engine
        .resolve(
            Request::new(file.clone(), Options::default()),
            &Progress::default(),
        )
        .await?
        .resolved;
    options.only_stops = matches!(amendment, Amendment::Stop(_));
    match amendment {
        Amendment::Spec(patch) | Amendment::Stop(patch) => {
            file.spec = match amended_spec(&chain.store, patch).await {
                Err(AmendError::AffectsSchedules) => {
                    return Err(ChangeError::SchedulesChangedByPlugin.into());
                }
                spec => spec?,
            };
            // Clear the list of stopped nodes in the spec. Without that list, the plan keeps the currently stopped nodes stopped,
            // and ignores any nodes that the patch removes.
            if patch.get("stopped").is_none() && matches!(file.spec.stopped, Some(Stopped::Some(_)))
            {
                file.spec.stopped = None;
            }
        }
        Amendment::Renew(renewal) => options.renew.clone_from(renewal),
        Amendment::Node { subject, .. } => {
            return Err(ChangeError::RepairOnly(subject.clone()).into());
        }
    }
    let mut request = engine
        .resolve(Request::new(file, options), progress)
        .await?;
    // Automatically accept each built-in plugin that the operation adds to the spec. An operation that replaces a plugin is a
    // migration, so it is allowed to change the data format.
    for service in &request.resolved.services {
        let name = service.plugin.name();
        if before
            .all()
            .chain(before.overrides.values())
            .all(|old| old.plugin.name() != name)
            && service.plugin.is_built_in()
        {
            request.resolved.accepted_plugins.insert(name.to_owned());
        }
    }
    let mut patches = request
        .resolved
        .spec
        .patches
        .iter()
        .filter(|patch| !before.spec.patches.contains(patch));
    if patches.any(|patch| names_object(&patch.patch))
        || !request
            .resolved
            .existing_objects()
            .is_subset(&before.existing_objects())
        || !named_objects(&request.resolved.spec).is_subset(&named_objects(&before.spec))
    {
        return Err(plugin_builds::PluginBuildError::ChosenByPlugin.into());
    }
    let plan = Box::pin(request.plan(engine, progress)).await?;
    Box::pin(engine.apply(plan, progress)).await.map(drop)
}

/// Returns whether a patch has a field that can name a Secret, ConfigMap or ServiceAccount.
fn names_object(patch: &serde_json::Value) -> bool {
    let is_reference = |key: &str| {
        [
            "secret",
            "configmap",
            "externalcertificate",
            "serviceaccount",
        ]
        .iter()
        .any(|word| key.to_lowercase().contains(word))
    };
    let mut fields = patch.as_object().into_iter().flatten();
    fields.any(|(key, value)| is_reference(key) || names_object(value))
        || patch
            .as_array()
            .is_some_and(|items| items.iter().any(names_object))
}
