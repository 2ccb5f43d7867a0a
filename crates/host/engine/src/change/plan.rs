//! A rendered chain together with the state of its clusters.

use anyhow::Result;
use chain_cluster::ClusterStore;
use chain_cluster::apply::{ApplyOptions, ApplyPlan, DisruptionGroup};
use chain_cluster::lost_record::FoundVault;
use chain_cluster::prune::PrunePlan;
use chain_cluster::stop_order::StopOrder;
use chain_diagnostic::Text;
use chain_model::state::{Phase, PublicData};
use chain_operate::operate::OperationScope;
use chain_render::Resolved;
use chain_render::chain_update::{ChainUpdateError, Prepared, Verb};
use chain_render::manifest::PATCHES;

use chain_runtime::contract::{Subject, Topology};

use super::ResolvedRequest;
use super::before_apply;
use super::checks::NamespaceTask;
use super::chosen_options;
use super::disruption::disruption_groups;
use super::initial_state::ConnectedChain;
use super::part::{Part, parts};
use super::patch_grants;
use super::pending;
use super::preflight;
use super::preflight::Preflight;
use super::preview;
use super::survivors;
use crate::event::change::ChangeEvent;
use crate::operate::cluster_executor::ClusterExecutor;
use crate::operate::hooks::HookRun;
use crate::stored::ChainContext;
use crate::{Engine, Progress};

/// What a request would change, and what the clusters contain now.
pub struct Plan {
    pub(super) request: ResolvedRequest,
    pub(super) chain: ConnectedChain,
    pub(super) prepared: Prepared,
    /// The objects by cluster.
    pub(super) parts: Vec<Part>,
    pub(super) groups: Vec<DisruptionGroup>,
    pub(super) preflight: Preflight,
    pub(super) status: Status,
    /// Whether this binary renders the stored spec differently than the binary that applied it.
    pub(super) is_upgrade: bool,
    /// The chain before the change, if the hook `before-apply` may need it.
    pub(super) stored_chain: Option<Box<ChainContext>>,
    apply_options: ApplyOptions,
}

/// Whether a plan can be applied as it is.
pub(super) enum Status {
    /// The preflight checks have not run.
    Unchecked,
    /// The preflight checks have passed.
    Checked,
    /// Key Secrets of this chain already exist, but its state ConfigMap is missing. So the plan has wrongly generated new keys. The
    /// state must be recreated from the existing Secrets before anything is applied.
    StateLost(Vec<FoundVault>),
}

impl ResolvedRequest {
    /// Plans the request, as described for [`Engine::plan`]. If another chain already uses a default value, such as a node port,
    /// chooses an unused value instead.
    pub async fn plan(mut self, engine: &Engine, progress: &Progress) -> Result<Plan> {
        loop {
            let (mut plan, namespace) = Box::pin(Plan::read(self, engine, progress)).await?;
            if Box::pin(chosen_options::choose_options(&mut plan, progress)).await? {
                self = plan.request;
                continue;
            }
            match Box::pin(preflight::run_preflight(
                &mut plan, namespace, engine, progress,
            ))
            .await
            {
                Ok(None) => return Ok(plan),
                Ok(Some(replacement)) => plan.request.use_replacement(replacement)?,
                Err(error) => plan.request.prepare_retry(error)?,
            }
            self = plan.request;
        }
    }

    /// Like [`Self::plan_unchecked`], but also lets the plugins choose option values, and runs the checks that need no write
    /// permission. Returns the plan, and the error that would stop it.
    pub async fn plan_dry_run(
        self,
        engine: &Engine,
        progress: &Progress,
    ) -> Result<(Plan, Option<anyhow::Error>)> {
        let (mut plan, _) = Box::pin(Plan::read(self, engine, progress)).await?;
        let chosen = Box::pin(chosen_options::choose_options(&mut plan, progress)).await;
        if matches!(chosen, Ok(true)) {
            (plan, _) = Box::pin(Plan::read(plan.request, engine, progress)).await?;
        }
        report_notes(&mut plan, progress);
        let checking = async {
            chosen?;
            preflight::check_other_copies(&plan, engine, progress).await?;
            pending::check_pending(&mut plan, engine, progress).await?;
            preview::report_dry_run(&mut plan, progress).await
        };
        let refusal = Box::pin(checking).await.err();
        Ok((plan, refusal))
    }

    /// See [`Engine::plan_unchecked`].
    pub async fn plan_unchecked(self, engine: &Engine, progress: &Progress) -> Result<Plan> {
        let (mut plan, _) = Box::pin(Plan::read(self, engine, progress)).await?;
        report_notes(&mut plan, progress);
        Ok(plan)
    }
}

impl Plan {
    /// Returns the spec with all defaults and chosen values.
    pub fn resolved(&self) -> &Resolved {
        &self.request.resolved
    }

    /// Makes the plan neither wait for nodes nor call their hooks. Returns the options that complete the change in a second request.
    pub fn postpone(&mut self) -> super::Options {
        let options = &mut self.request.options;
        let rest = super::Options {
            overlay: None,
            ..options.clone()
        };
        (options.wait, options.postpone_hooks) = (false, true);
        rest
    }

    /// Returns the rendered objects, and the state that would be stored.
    pub fn prepared(&self) -> &Prepared {
        &self.prepared
    }

    /// Reads the chain's state and renders its objects. Also returns a background task that is reading the primary namespace.
    pub(super) async fn read(
        mut request: ResolvedRequest,
        engine: &Engine,
        progress: &Progress,
    ) -> Result<(Self, NamespaceTask)> {
        let mut state = Box::pin(request.read_initial_state(engine, progress)).await;
        if let Err(error) = &state
            && let Some(ChainUpdateError::Objects { problems, .. }) = error.downcast_ref()
            && let Ok(Some(permissions)) =
                Box::pin(patch_grants::in_use(engine, &request.resolved, problems)).await
        {
            let granted = request.permissions.entry(PATCHES.to_owned());
            granted.or_default().extend(permissions);
            state = Box::pin(request.read_initial_state(engine, progress)).await;
        }
        let (chain, prepared, namespace) =
            state.map_err(|error| request.attempts.explain(error))?;
        let (options, stack) = (&request.options, &request.resolved.stack.plugin.descriptor);
        let apply_options = ApplyOptions {
            force_conflicts: options.force_conflicts,
            adopt: options.adopt,
            name_taken: name_taken(&request.resolved.stack.plugin),
            timeout: options.timeout,
            fresh: prepared.stored.is_none(),
            stop_order: StopOrder::new(
                stack
                    .rollout
                    .iter()
                    .filter(|_| !options.stops_at_once)
                    .map(|group| group.kinds.as_slice()),
            ),
            ..ApplyOptions::default()
        };
        let mut plan = Self {
            parts: parts(&prepared, &chain.clusters, request.is_scheduled)?,
            groups: disruption_groups(&request.resolved, &prepared),
            request,
            chain,
            prepared,
            preflight: Preflight::default(),
            status: Status::Unchecked,
            is_upgrade: false,
            stored_chain: None,
            apply_options,
        };
        if plan.request.options.only_missing {
            Box::pin(survivors::keep_existing(&mut plan)).await?;
        }
        plan.stored_chain = Box::pin(before_apply::read_stored_chain(&plan, engine)).await?;
        Ok((plan, namespace))
    }

    /// Replaces the objects with ones that were rendered from newer state.
    pub(super) fn replace_objects(&mut self, prepared: Prepared) -> Result<()> {
        self.prepared = prepared;
        self.parts = parts(
            &self.prepared,
            &self.chain.clusters,
            self.request.is_scheduled,
        )?;
        self.preflight.is_sampled = false;
        Ok(())
    }

    /// Returns this party's own subjects, such as its nodes and organizations. Leaves out the subjects of other parties.
    pub(super) fn own_subjects(&self) -> impl Iterator<Item = &Subject> {
        self.prepared
            .outcome
            .subjects
            .iter()
            .filter(|subject| !subject.foreign)
    }

    pub(super) fn apply_plan<'a>(&'a self, part: &'a Part) -> ApplyPlan<'a> {
        ApplyPlan {
            listed: part.recently_listed(),
            cluster: &part.cluster,
            chain: &self.request.resolved.chain,
            uid: &self.chain.uid,
            objects: &part.objects,
            groups: &self.groups,
            clusters: Some(&self.chain.clusters),
            options: ApplyOptions {
                from_git: part.from_git,
                ..self.apply_options.clone()
            },
        }
    }

    /// Returns what to prune in each cluster, unless pruning is turned off.
    pub(super) fn prune_plans(&self) -> impl Iterator<Item = (&Part, PrunePlan<'_>)> {
        let parts = self.parts.iter().filter(|_| !self.request.options.no_prune);
        parts.map(|part| {
            let plan = PrunePlan {
                cluster: &part.cluster,
                chain: &self.request.resolved.chain,
                uid: &self.chain.uid,
                previous: &self.prepared.previous,
                current: &self.prepared.revision.inventory,
            };
            (part, plan)
        })
    }

    pub(super) fn hooks<'a>(&'a self, progress: &'a Progress) -> HookRun<'a, ClusterStore> {
        HookRun {
            clusters: &self.chain.clusters,
            store: &self.chain.store,
            resolved: &self.request.resolved,
            prepared: &self.prepared,
            runtime: &self.request.runtime,
            progress,
            granted: &self.request.permissions,
            consents: &self.request.consents,
            seed: self.request.entropy.seed,
            timeout: self.request.hook_timeout,
        }
    }

    pub(super) fn executor<'a>(
        &'a self,
        progress: &'a Progress,
    ) -> ClusterExecutor<'a, ClusterStore> {
        ClusterExecutor::new(&self.chain.clusters, &self.chain.store, progress)
    }

    pub(super) fn operation_scope<'a>(
        &'a self,
        topology: &'a Topology,
        public: &'a PublicData,
    ) -> OperationScope<'a> {
        OperationScope {
            topology,
            public,
            head: Some(&self.prepared.head),
            granted: &self.request.permissions,
            consents: &self.request.consents,
        }
    }
}

/// Removes the hints that suggest `kubectl chain run` if the chain is halted, because that command cannot work then. The user
/// gets advice on fixing the halt instead.
pub(super) async fn omit_futile_hints(plan: &mut Plan, engine: &Engine) {
    let advises_operation = |hint: &Text| hint.suggests("run");
    let notes = &mut plan.prepared.outcome.notes;
    let mut hints = notes.iter().flat_map(|(_, note)| &note.hints);
    if plan.prepared.head.applied > 0
        && !plan.request.options.dry_run
        && !plan.request.attempts.has_reported_notes
        && hints.any(advises_operation)
        && engine
            .is_halted(&plan.chain.primary, &plan.prepared.head.chain)
            .await
    {
        plan.request.attempts.halt_risk = super::HaltRisk::Doubtful;
        for (_, note) in notes {
            note.hints.retain(|hint| !advises_operation(hint));
        }
    }
}

/// Reports the plugins' messages. For `create`, also reports if the chain already exists. Reports only once, even if the request
/// is planned several times.
pub(super) fn report_notes(plan: &mut Plan, progress: &Progress) {
    if std::mem::replace(&mut plan.request.attempts.has_reported_notes, true) {
        return;
    }
    let prepared = &plan.prepared;
    progress.emit(
        plan.request
            .notes_event(prepared, prepared.changes.added.is_empty()),
    );
    match prepared.stored.as_ref().map(|stored| &stored.head) {
        Some(head) if head.phase == Phase::Tombstone => {
            progress.emit(ChangeEvent::Recreating(head));
        }
        Some(head) if plan.chain.verb == Verb::KeepRecordedSpec => {
            progress.emit(ChangeEvent::AlreadyExists(head));
        }
        _ => {}
    }
}

/// Returns the stack's advice on name conflicts, or an empty string.
fn name_taken(stack: &chain_runtime::Plugin) -> String {
    let mut options = stack.keywords().options.values();
    options
        .find_map(|option| {
            Some(
                option
                    .name_taken
                    .as_ref()?
                    .text(|advice| advice.into())
                    .to_string(),
            )
        })
        .unwrap_or_default()
}
