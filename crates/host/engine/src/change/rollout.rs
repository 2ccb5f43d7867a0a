//! Applies a checked plan. The order of the writes lets the same request complete the work after a crash at any point.

use anyhow::Result;
use chain_cluster::apply;
use chain_cluster::preflight::ensure_namespace;
use chain_cluster::prune::prune;
use chain_model::state::Store as _;
use chain_process::log_target::STEP;
use chain_render::chain_update::ChainUpdateError;
use chain_render::chain_update::draining::{is_drained, is_draining};
use chain_render::chain_update::{self, Verb};
use chain_render::growing_volumes;
use chain_render::run::Renewal;

use super::before_apply;
use super::exported;
use super::failure;
use super::health_checks;
use super::preflight::namespace_uid;
use super::reporter::ApplyReporter;
use super::safety;
use super::survivors;
use super::wait;
use super::{HaltRisk, Plan, PrepareOptions};
use crate::event::change::ChangeEvent;
use crate::journal::edit_journal;
use crate::operate::health;
use crate::operate::test_transaction;
use crate::status::network::halts_by_stopped_nodes;
use crate::status::survey::MAX_QUICKLY_ASKED;
use crate::status::volumes::wait_for_expansion;
use crate::stored::ChainContext;
use crate::transaction;
use crate::{Engine, Progress};
use chain_model::state::Phase;
use chain_transaction::{Commit, Transaction};

/// One attempt to apply a plan.
pub(super) struct Rollout<'a> {
    pub plan: &'a mut Plan,
    pub progress: &'a Progress,
}

impl<'a> Rollout<'a> {
    pub fn new(plan: &'a mut Plan, progress: &'a Progress) -> Self {
        Self { plan, progress }
    }

    /// Returns the command's transaction. For a new chain, first creates the chain's state record, which starts the transaction.
    pub async fn transaction(&self, records: &Commit<'_>) -> Result<Transaction> {
        let (store, command) = (&self.plan.chain.store, &self.plan.request.command);
        if records.base.is_none()
            && !transaction::create(
                store,
                records.first_head(),
                &command.name,
                command.user.clone(),
            )
            .await?
        {
            return Err(ChainUpdateError::HeadConflict {
                chain: records.head.chain.clone(),
            }
            .into());
        }
        transaction::current()
    }

    pub async fn run(mut self, engine: &Engine) -> Result<()> {
        safety::check_safety(self.plan, self.progress).await?;
        self.create_namespaces().await?;
        Box::pin(self.exchange_addresses()).await?;
        let has_new_state = Box::pin(before_apply::update_ledger(self.plan, self.progress)).await?;
        let applied = self.plan.prepared.head.applied;
        tracing::info!(target: STEP, "storing the state and keys");
        self.write_state().await?;
        let result = Box::pin(self.apply_revision(engine, has_new_state)).await;

        if self.leaves_unverified(applied) {
            let seen = &mut self.plan.request.attempts.halt_risk;
            *seen = HaltRisk::Unverified.max(*seen);
        }
        let (current, result) = match result {
            Ok(current) => (current, Ok(())),
            Err(error) => (None, Err(error)),
        };
        Box::pin(failure::record_result(self.plan, result, applied)).await?;
        if let Some(current) = current {
            // Wait for volumes to expand. This happens after the revision's result is recorded, so a slow expansion does not mark
            // the revision as failed. A rollback could not shrink the volumes anyway.
            if applied > 0 {
                Box::pin(wait_for_expansion(
                    &current,
                    self.plan.request.options.timeout,
                    self.progress,
                ))
                .await?;
            }
            let attempts = &self.plan.request.attempts;
            let options = &self.plan.request.options;
            if !options.skip_probe && (attempts.is_follow_up || !attempts.needs_follow_up) {
                // This check does not mark the revision as failed either: it also fails for causes such as stopped nodes.
                let deadline = tokio::time::Instant::now() + options.timeout;
                Box::pin(engine.wait_for_commits(&current, deadline, self.progress)).await?;
                self.progress.emit(ChangeEvent::Ready(&current.head.chain));
            }
        }
        Ok(())
    }

    /// Returns whether the rollout changes a running chain without verifying that it still commits. Returns false if a halt is expected:
    /// nodes are still starting, or the user has allowed a loss of quorum. `applied` is the revision before this command.
    fn leaves_unverified(&self, applied: u32) -> bool {
        let (prepared, options) = (&self.plan.prepared, &self.plan.request.options);
        let nodes = self
            .plan
            .own_subjects()
            .filter(|node| node.workload.is_some());
        applied > 0
            && prepared.changed
            && !(options.wait || options.only_stops || options.allow_quorum_loss)
            && prepared.changes.added.is_empty()
            && prepared.changes.starting.is_empty()
            && nodes.count() <= MAX_QUICKLY_ASKED
    }

    /// Creates the missing namespaces. This is the first write.
    async fn create_namespaces(&mut self) -> Result<()> {
        let Plan {
            chain,
            prepared,
            preflight,
            ..
        } = &mut *self.plan;
        let mut primary_uid = preflight.primary_uid.take();
        if prepared.writes() && !preflight.unconfirmed.is_empty() {
            let owner = super::created_for(&prepared.head, &chain.primary.namespace);
            for (cluster, name) in &preflight.unconfirmed {
                let ensured = ensure_namespace(chain.clusters.of(cluster)?, name, &owner).await;
                let (state, is_created) = ensured.map_err(|error| error.of_cluster(cluster))?;
                if is_created {
                    self.progress
                        .emit(ChangeEvent::NamespaceCreated { cluster, name });
                }
                if cluster.is_empty() && *name == chain.primary.namespace {
                    primary_uid = primary_uid.or(namespace_uid(&state));
                }
            }
            // Record the UIDs of the new namespaces, which identify their clusters in later runs.
            chain.clusters.identify(&mut chain.records).await?;
            chain_update::record_clusters(&mut prepared.head, &chain.records);
        }
        chain.store = chain
            .store
            .clone()
            .at_home(&primary_uid.unwrap_or_default());
        Ok(())
    }

    /// Writes the state record, the key Secrets and the revision. For an unchanged chain, only restores each missing reference
    /// ConfigMap.
    async fn write_state(&mut self) -> Result<()> {
        let lacks_references = std::mem::take(&mut self.plan.preflight.lacks_references);
        let (store, prepared) = (&self.plan.chain.store, &self.plan.prepared);
        let records = prepared.records(&self.plan.request.resolved)?;
        let transaction = self.transaction(&records).await?;
        if prepared.writes() {
            transaction
                .commit(store, &records)
                .await
                .map_err(ChainUpdateError::from)?;
        } else if lacks_references {
            transaction
                .claim(store, &records)
                .await
                .map_err(ChainUpdateError::from)?;
        }
        Ok(())
    }

    /// Rolls out a revision that is already stored. Calls the plugin hooks, applies the objects, waits for the nodes, and marks the
    /// revision as applied.
    async fn apply_revision(
        &mut self,
        engine: &Engine,
        has_new_state: bool,
    ) -> Result<Option<Box<ChainContext>>> {
        let is_new = self.plan.prepared.changed;
        Box::pin(self.call_hooks_before_apply(has_new_state)).await?;
        tracing::info!(target: STEP, "applying {} objects", self.plan.prepared.objects.len());
        Box::pin(exported::keep_exported_ports(self.plan)).await?;
        self.apply_and_prune(false).await?;
        Box::pin(exported::report_addresses(self.plan, engine, self.progress)).await;
        if !self
            .plan
            .prepared
            .head
            .journal()
            .awaiting_rollout
            .is_empty()
        {
            edit_journal(&self.plan.chain.store, |journal| {
                journal.awaiting_rollout.clear();
            })
            .await?;
        }
        Box::pin(self.plan.hooks(self.progress).await_options()).await?;
        Box::pin(super::moved_claims::grow(self.plan, self.progress)).await?;
        self.recheck_draining();
        self.wait_until_ready(engine).await?;
        // Finish the health checks of earlier commands. For a new revision, skip the nodes that are not ready, so that their old problems
        // do not fail the revision.
        Box::pin(health_checks::finish_health_checks(
            self.plan,
            !is_new,
            self.progress,
        ))
        .await?;
        self.remove_drained().await?;
        tracing::info!(target: STEP, "recording revision {} as applied", self.plan.prepared.revision.number);
        self.finish(engine).await
    }

    /// Calls the plugin hooks that must run before the objects are applied. The objects depend on the state that these hooks store, so the
    /// objects are then rendered again.
    async fn call_hooks_before_apply(&mut self, has_new_state: bool) -> Result<()> {
        let hooks = self.plan.hooks(self.progress);
        if hooks.run("before-remove").await? + hooks.run("before-add").await? == 0 && !has_new_state
        {
            return Ok(());
        }
        self.render_again().await
    }

    /// Renders the objects again after plugin hooks have changed the chain's state, and stores the result.
    async fn render_again(&mut self) -> Result<()> {
        let Plan { request, chain, .. } = &*self.plan;
        let options = PrepareOptions {
            renew: &Renewal::new(),
            ..request.prepare_options(&chain.records)
        };
        let prepared = request.prepare(&chain.store, Verb::Apply, &options).await?;
        self.plan.replace_objects(prepared)?;
        if self.plan.request.options.only_missing {
            Box::pin(survivors::keep_existing(self.plan)).await?;
        }
        self.write_state().await
    }

    /// Applies the objects, and prunes the objects that are no longer part of the chain.
    pub(crate) async fn apply_and_prune(&self, is_repeated: bool) -> Result<()> {
        let plan = &*self.plan;
        let reporter = ApplyReporter::start(self, is_repeated);
        let applying = async {
            for part in &plan.parts {
                let mut objects = plan.apply_plan(part);
                objects.options.checked =
                    plan.preflight.is_sampled && plan.preflight.unconfirmed.is_empty();
                apply::apply(&part.connection, &objects, &reporter)
                    .await
                    .map_err(|error| error.of_cluster(&part.cluster))?;
            }
            Box::pin(reporter.deliver_files()).await;
            for (part, unused) in plan.prune_plans() {
                tracing::info!(target: STEP, "pruning objects in context {}", part.connection.context_name);
                prune(&part.connection, &unused, &reporter)
                    .await
                    .map_err(|error| error.of_cluster(&part.cluster))?;
            }
            Ok(())
        };
        let result = Box::pin(applying).await;
        self.progress.emit(ChangeEvent::ApplyEnded);
        result
    }

    /// Schedules the plugin hook `after-ready` again for nodes that are draining. A draining node is being removed, but keeps
    /// running until its replacement has taken over. An earlier rollout may have kept such a node because the rollout had to wait
    /// for other parties.
    ///
    /// Does nothing without the option `wait`. Also does nothing while a node is stopped, because the hook needs all nodes.
    fn recheck_draining(&mut self) {
        let mut stopped = self.plan.prepared.changes.stopped.iter();
        if !self.plan.request.options.wait
            || stopped.any(|id| {
                self.plan
                    .prepared
                    .head
                    .subjects
                    .get(id)
                    .is_none_or(|record| !record.is_addon())
            })
        {
            return;
        }
        let records = self.plan.prepared.head.subjects.values_mut();
        for record in records.filter(|record| is_draining(record)) {
            record.due.insert("after-ready".to_owned());
        }
    }

    /// Waits until all workloads are ready, and then runs the pending `after-ready` plugin hooks. Does nothing if the option `wait`
    /// is off and no hook needs to run.
    async fn wait_until_ready(&self, engine: &Engine) -> Result<()> {
        let (plan, hooks) = (&*self.plan, self.plan.hooks(self.progress));
        // Do not run the pending hooks on a stopped chain. The `start` command runs them later.
        let has_due_hooks =
            plan.prepared.phase != Phase::Stopped && !hooks.due("after-ready").is_empty();
        if !plan.request.options.wait && (!has_due_hooks || plan.request.options.postpone_hooks) {
            return Ok(());
        }
        tracing::info!(target: STEP, "waiting for the nodes to become ready");
        let waiting = async {
            wait::wait_for_nodes(plan, self.progress).await?;
            if has_due_hooks {
                Box::pin(self.wait_for_room(engine)).await?;
                hooks.run("after-ready").await?;
            }
            if plan.request.options.wait {
                hooks.wait_until_working().await?;
            }
            // Wait for add-ons after the hooks, because an add-on may need what the hooks create, such as a channel.
            if plan.request.options.wait {
                wait::wait_for_addons(plan, self.progress).await?;
            }
            Result::<()>::Ok(())
        };
        let result = Box::pin(waiting).await;
        if result.is_err() {
            // The wait has failed, but all objects were applied. So record the revision as applied.
            if let Err(error) = self.mark_applied().await {
                self.progress.emit(ChangeEvent::FinishNotRecorded(&error));
            }
        }
        result
    }

    /// Waits until the volumes have grown, if a subject whose setup is pending needs space on them.
    async fn wait_for_room(&self, engine: &Engine) -> Result<()> {
        let (head, options) = (&self.plan.prepared.head, &self.plan.request.options);
        let mut pending = head
            .subjects
            .values()
            .filter(|record| record.due.contains("after-ready"));
        if head.applied > 0 && pending.any(|record| growing_volumes::depend_on(head, &record.kind))
        {
            let chain =
                ChainContext::current(engine, &self.plan.chain.primary, &head.chain).await?;
            wait_for_expansion(&chain, options.timeout, self.progress).await?;
        }
        Ok(())
    }

    /// Deletes the nodes that have finished draining, and prunes their objects. The plugin hook `after-ready` decides when a node
    /// has finished draining.
    async fn remove_drained(&mut self) -> Result<()> {
        if !self.plan.prepared.head.subjects.values().any(is_draining) {
            return Ok(());
        }
        let Some(stored) = self.plan.chain.store.load_head().await? else {
            return Ok(());
        };
        if stored.version.is_from_git() || !stored.head.subjects.values().any(is_drained) {
            return Ok(());
        }
        Box::pin(self.render_again()).await?;
        self.apply_and_prune(true).await
    }

    async fn mark_applied(&self) -> Result<()> {
        let (store, revision) = (&self.plan.chain.store, &self.plan.prepared.revision);
        super::disposable_keys::delete(self.plan).await?;
        // Until now, a rollback would have returned to the outdated spec.
        if survivors::replaces_outdated_spec(self.plan) {
            transaction::edit_head(store, |head| head.mark_outdated_spec(false)).await?;
        }
        Ok(transaction::current()?
            .mark_applied(store, revision)
            .await?)
    }

    /// Records the revision as applied. If the option `wait` is set, also waits until the network is healthy, and returns the chain.
    async fn finish(&self, engine: &Engine) -> Result<Option<Box<ChainContext>>> {
        let Plan { request, chain, .. } = &*self.plan;
        self.mark_applied().await?;
        if request.options.wait {
            let name = &request.resolved.chain;
            let current = Box::pin(ChainContext::current(engine, &chain.primary, name)).await?;
            let wait = || {
                Box::pin(health::wait(
                    &current,
                    request.options.timeout,
                    self.progress,
                ))
            };
            // No wait can end a halt that stopped nodes cause, and the revision is not to blame.
            if !Box::pin(halts_by_stopped_nodes(&current)).await?.is_empty() {
                return Ok(Some(Box::new(current)));
            }
            if let Err(error) = wait().await {
                if !engine
                    .follow_catch_up(&current, |_| true, self.progress)
                    .await?
                {
                    return Err(error);
                }
                wait().await?;
            }
            if request.options.test_transaction {
                Box::pin(test_transaction::wait(
                    &current,
                    request.options.timeout,
                    self.progress,
                ))
                .await?;
            }
            return Ok(Some(Box::new(current)));
        }
        Ok(None)
    }
}
