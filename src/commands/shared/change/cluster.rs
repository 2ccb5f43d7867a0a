//! `create` and `apply` in a cluster: check, write the chain's state, apply, prune, wait.

mod diff;
mod disruption;
mod draining;
mod examine;
mod failure;
mod hosts;
mod initial_state;
mod lost_record;
mod lost_volumes;
mod option_change;
mod outcome_lines;
mod predecessors;
mod preflight;
mod preview;
mod quorum;
mod reporter;
mod restart;
mod turn;
mod wait;

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use futures::future::join3;

use self::disruption::disruption_groups;
use self::initial_state::InitialState;
use self::outcome_lines::OutcomeLines;
use self::reporter::{ApplyReporter, LockState};
use self::wait::wait;
use super::checks::HomeNamespaceTask;
use super::multi_cluster::AddressExchange;
use super::namespaces::{MissingNamespaces, create_namespaces, home_key, namespace_uid};
use super::part::{Part, Target, parts};
use super::updates::Updates;
use super::{
    Change, DryRun, Goal, PrepareOptions, ResolvedRequest, plan, print_objects, print_plugin_notes,
    print_plugin_warnings,
};
use crate::commands::shared::chain_context::ChainContext;
use crate::commands::shared::hooks::HookRun;
use crate::commands::shared::other_copies::{CopySearch, is_down};
use crate::commands::shared::{health, key_check};
use crate::commands::{Context, DistinctNotes};
use crate::ui::Printer;
use chain_cluster::apply::{self, ApplyOptions, DisruptionGroup};
use chain_cluster::prune::{PrunePlan, prune};
use chain_cluster::stop_order::StopOrder;
use chain_cluster::{ClusterStore, Clusters, Connection};
use chain_model::state::{ClusterRecord, StoreError, StoredHead, lock};
use chain_process::log_target::STEP;
use chain_process::suggestion::{Scope, suggest};
use chain_render::chain_update::{self, Prepared, Verb};
use chain_render::options::name_taken;
use chain_render::run::Renewal;

pub use self::failure::FailedRevision;
pub(super) use self::lost_record::FormedAgain;
pub use self::quorum::ready_nodes;

impl Change {
    /// One attempt to create or change a chain. If another chain has a value that is free to choose, the error has the
    /// values for the next attempt: see [`super::free_values`].
    pub(super) async fn attempt(
        &self,
        verb: Verb,
        request: &mut ResolvedRequest,
        context: &Context,
    ) -> anyhow::Result<bool> {
        let (mut run, home) = ClusterRun::prepare(self, verb, request, context).await?;
        if !matches!(self.goal, Goal::Apply | Goal::Diff) || self.dry_run == DryRun::Client {
            run.print_notes();
        }
        match &self.goal {
            Goal::Restart(subjects) => return Box::pin(run.restart(subjects)).await,
            Goal::Examine(found) => return Box::pin(run.examine(found)).await,
            Goal::NextTurn(turns) => return Box::pin(run.choose_next(turns)).await,
            Goal::Apply | Goal::Diff => {}
        }
        if self.dry_run == DryRun::Client {
            return run.preview().await;
        }
        tracing::info!(target: STEP, "running preflight checks");
        run.check_other_copies(context).await?;
        run.record_lost_volumes().await?;
        let without_record = run.vaults_without_record();
        let user = run.user_name();
        let checks = join3(run.check_clusters(home), without_record, user);
        let (checked, vaults, user) = Box::pin(checks).await;
        run.record_user(user);
        let vaults = vaults?;
        // Keys in a namespace that another chain of this name uses are that one's, and its record is elsewhere.
        let fault = checked.as_ref().err();
        let fault = fault.and_then(|it| it.downcast_ref::<StoreError>());
        let is_taken = matches!(fault, Some(StoreError::NamespaceTaken { .. }));
        if !vaults.is_empty() && !is_taken {
            // What the checks found is about a chain with new keys.
            run.form_again(&vaults).await?;
        }
        checked?;
        // The checks may replace a taken port, which the notes name.
        run.print_notes();
        run.print_plan();
        run.warn_of_unresolved_hosts().await;
        if matches!(self.goal, Goal::Diff) {
            return Box::pin(run.diff()).await;
        }
        tracing::info!(target: STEP, "checking quorum and changed options");
        run.check_predecessors().await?;
        run.check_quorum().await?;
        run.check_changed_options().await?;
        if self.dry_run == DryRun::Server {
            return run.preview().await;
        }
        run.prepared.check_not_from_git()?;
        run.create_namespaces().await?;
        run.exchange_addresses().await?;
        let applied = run.prepared.head.applied;
        tracing::info!(target: STEP, "storing the state and keys");
        run.write_state().await?;
        let result = Box::pin(run.roll_out(context)).await;
        Box::pin(run.record_result(result, applied)).await?;
        run.print_result()
    }
}

/// One attempt to create or change a chain in its clusters: what the steps need, and what earlier steps found out. Its
/// methods are the steps, in the order in which they run.
struct ClusterRun<'a> {
    change: &'a Change,
    request: &'a ResolvedRequest,
    printer: &'a Printer,
    /// The command: `create` or `apply`.
    verb: Verb,
    /// How everything is computed again, should that be needed.
    recompute_verb: Verb,
    /// The connection to the chain's home, in its namespace.
    connection: Connection,
    clusters: Clusters,
    /// The other clusters, as far as they are known by the UIDs of their namespaces.
    records: BTreeMap<String, ClusterRecord>,
    store: ClusterStore,
    /// How this run asks for the operation lock.
    lock_request: lock::LockRequest,
    /// The chain's UID.
    uid: String,
    prepared: Prepared,
    /// The objects by cluster.
    parts: Vec<Part>,
    groups: Vec<DisruptionGroup>,
    options: ApplyOptions,
    /// See [`HookRun::timeout`].
    hook_timeout: Option<Duration>,
    /// Namespaces that are not there, or not known to be.
    missing: MissingNamespaces,
    /// Namespaces that are known not to be there.
    absent: MissingNamespaces,
    /// The UID of the home namespace, where it was read.
    home_uid: Option<String>,
    /// Whether every other namespace of the chain refers to its home already.
    has_references: bool,
    /// Whether a server dry run has seen samples of the objects as they are now.
    sampled: bool,
    /// The head as this run wrote it last; none if it wrote none, or if hooks may have changed it since.
    written: Option<StoredHead>,
}

impl<'a> ClusterRun<'a> {
    /// Reads the chain's state and computes its objects. Writes nothing. Returns the pending answer about the home
    /// namespace, too.
    async fn prepare(
        change: &'a Change,
        verb: Verb,
        request: &'a mut ResolvedRequest,
        context: &'a Context,
    ) -> anyhow::Result<(Self, HomeNamespaceTask)> {
        let printer = &context.printer;
        let (chain, namespace) = (&request.resolved.chain, &request.resolved.namespace);
        Scope::select_chain(chain, namespace);
        tracing::info!(target: STEP, "reading the state of chain {chain} in namespace {namespace}");
        let connection = Connection::open(&context.engine.connect)
            .await?
            .in_namespace(namespace);
        let store = ClusterStore::new(&connection, chain, "", namespace);
        let InitialState {
            prepared,
            home,
            clusters,
            records,
            secrets,
            verb: recompute_verb,
        } = Box::pin(change.read_initial_state(request, context, &connection, &store, verb))
            .await?;
        key_check::check(&secrets, &prepared.head, change.stops, printer)?;
        let request: &'a ResolvedRequest = request;
        let uid = prepared.head.uid.clone();
        let store = store.with_uid(&uid).reaching(&clusters);
        let store = store.with_births(&prepared.head);
        let parts = parts(&prepared, &clusters)?;
        let groups = disruption_groups(&request.resolved, &prepared);
        let descriptor = &request.resolved.stack.plugin.descriptor;
        let options = ApplyOptions {
            force_conflicts: change.force_conflicts,
            adopt: change.adopt,
            name_taken: name_taken(&descriptor.options).to_owned(),
            timeout: change.timeout,
            fresh: prepared.stored.is_none(),
            stop_order: StopOrder::new(descriptor.rollout.iter().map(|it| it.kinds.as_slice())),
            ..ApplyOptions::default()
        };
        let lock_request = request.entropy.lock_request(if verb == Verb::Create {
            "create"
        } else {
            "apply"
        });
        let run = Self {
            change,
            request,
            printer,
            verb,
            recompute_verb,
            connection,
            clusters,
            records,
            store,
            lock_request,
            uid,
            prepared,
            parts,
            groups,
            options,
            hook_timeout: context.engine.hook_timeout,
            missing: MissingNamespaces::new(),
            absent: MissingNamespaces::new(),
            home_uid: None,
            has_references: true,
            sampled: false,
            written: None,
        };
        Ok((run, home))
    }

    /// Asks the API server who the user is, if this run makes a revision.
    fn user_name(&self) -> impl Future<Output = Option<String>> + use<> {
        let makes_revision = self.prepared.changed && self.change.dry_run == DryRun::None;
        let connection = makes_revision.then(|| self.connection.clone());
        async move { connection?.user_name().await }
    }

    fn record_user(&mut self, user: Option<String>) {
        if let Some(user) = user {
            self.request.user.get_or_init(|| user);
            self.prepared.revision.command = Some(self.request.revision_command());
        }
    }

    /// The steps after the revision is stored.
    async fn roll_out(&mut self, context: &Context) -> anyhow::Result<()> {
        self.call_hooks_before_apply().await?;
        tracing::info!(target: STEP, "applying {} objects", self.prepared.objects.len());
        self.apply_and_prune(self.reporter()).await?;
        self.recheck_draining();
        self.wait_until_ready().await?;
        self.remove_drained().await?;
        tracing::info!(target: STEP, "recording revision {} as applied", self.prepared.revision.number);
        self.finish(context).await
    }

    /// Prints the notes of plugins, in the first attempt that gets this far.
    fn print_notes(&self) {
        if self.request.taken_values.is_new("notes") {
            // Informational notes describe the configuration, so an operation that adds no node does not repeat them.
            let warnings_only = self.change.changes_only && self.prepared.changes.added.is_empty();
            if warnings_only {
                print_plugin_warnings(&self.prepared, self.printer);
            } else {
                print_plugin_notes(&self.prepared, &self.request.resolved, self.printer);
            }
            if let Some(line) = plan::existing_chain_note(&self.prepared, self.recompute_verb) {
                self.printer.note(&line);
            }
        }
    }

    /// Prints what will change.
    fn print_plan(&self) {
        let updates = Updates::find(&self.prepared, &self.parts, &self.groups);
        let no_prune = self.change.no_prune;
        for line in plan::lines(&self.prepared, no_prune, updates.as_ref(), &self.hooks()) {
            self.printer.note(&line);
        }
    }

    async fn warn_of_unresolved_hosts(&self) {
        if let Some(warning) = hosts::warning(&self.prepared.added_hosts).await {
            self.printer.message(&warning);
        }
    }

    /// Refuses to start a stopped or deleted chain while a restored copy of it runs.
    async fn check_other_copies(&self, context: &Context) -> anyhow::Result<()> {
        let Some(stored) = &self.prepared.stored else {
            return Ok(());
        };
        if !is_down(stored.head.phase) || is_down(self.prepared.phase) {
            return Ok(());
        }
        let search = CopySearch {
            flags: &context.engine.connect,
            here: &self.connection,
            chain: &stored.head.chain,
            uid: &self.uid,
        };
        Box::pin(search.check_start(&stored.head, self.printer)).await
    }

    /// Refuses a change that leaves fewer voters than the chain needs.
    async fn check_quorum(&self) -> anyhow::Result<()> {
        quorum::check(&self.hooks(), self.change).await
    }

    /// Refuses options that cannot hold for the chain as it runs.
    async fn check_changed_options(&self) -> anyhow::Result<()> {
        let hooks = self.hooks();
        Box::pin(option_change::check(&hooks, self.change.allow_quorum_loss)).await
    }

    /// Creates the namespaces that are missing: the first write.
    async fn create_namespaces(&mut self) -> anyhow::Result<()> {
        let mut home_uid = self.home_uid.take();
        if self.prepared.writes() {
            let made = create_namespaces(&self.clusters, &self.missing, self.printer).await?;
            home_uid = home_uid.or(namespace_uid(made.get(&home_key(&self.connection))));
            if !self.missing.is_empty() {
                // The UIDs of new namespaces identify their clusters from now on.
                self.clusters.identify(&mut self.records).await?;
                chain_update::record_clusters(&mut self.prepared.head, &self.records);
            }
        }
        self.store = self.store.clone().at_home(&home_uid.unwrap_or_default());
        Ok(())
    }

    /// Of a chain in several clusters: applies its Services first, and computes everything again with the addresses
    /// that they got.
    async fn exchange_addresses(&mut self) -> anyhow::Result<()> {
        // Not `self.target()`, which would borrow what is computed again.
        let target = Target {
            chain: &self.request.resolved.chain,
            uid: &self.uid,
            groups: &self.groups,
            clusters: &self.clusters,
        };
        let exchange = AddressExchange {
            request: self.request,
            clusters: &self.clusters,
            records: &self.records,
            store: &self.store,
            lock_request: &self.lock_request,
        };
        let updating = exchange.update_addresses(
            &mut self.prepared,
            self.recompute_verb,
            &target,
            &self.options,
            self.printer,
        );
        if Box::pin(updating).await? {
            self.parts = parts(&self.prepared, &self.clusters)?;
            self.sampled = false;
        }
        Ok(())
    }

    /// Writes the chain's head, vaults and revision; of a chain that stays as it is only references to its home that
    /// are missing. The lock is this run's afterwards, if anything was written.
    async fn write_state(&mut self) -> anyhow::Result<()> {
        let resolved = &self.request.resolved;
        if self.prepared.writes() {
            let written = self
                .prepared
                .commit(&self.store, resolved, &self.lock_request);
            self.written = Some(written.await?);
        } else if !self.has_references {
            let written = self
                .prepared
                .claim(&self.store, resolved, &self.lock_request);
            self.written = Some(written.await?);
        }
        Ok(())
    }

    /// Calls the hooks that come before the objects are applied. What they stored is part of the objects, so everything
    /// is computed again after them.
    async fn call_hooks_before_apply(&mut self) -> anyhow::Result<()> {
        let result = Box::pin(self.recompute_after_hooks()).await;
        self.unlock_if_failed(result).await
    }

    async fn recompute_after_hooks(&mut self) -> anyhow::Result<()> {
        let hooks = self.hooks();
        let called = Box::pin(async {
            anyhow::Ok(hooks.run("before-remove").await? + hooks.run("before-add").await?)
        });
        if called.await? == 0 {
            return Ok(());
        }
        self.recompute().await
    }

    /// Computes the objects again from the state that hooks have changed, and writes the result.
    async fn recompute(&mut self) -> anyhow::Result<()> {
        let prepare_options = PrepareOptions {
            keep_files: false,
            renew: &Renewal::new(),
            clusters: &self.records,
            placeholder_addresses: false,
        };
        let preparing = self
            .request
            .prepare(&self.store, Verb::Apply, &prepare_options);
        self.prepared = Box::pin(preparing).await?;
        self.written = None;
        if self.prepared.writes() {
            let resolved = &self.request.resolved;
            let written = self
                .prepared
                .commit(&self.store, resolved, &self.lock_request);
            self.written = Some(written.await?);
        }
        self.parts = parts(&self.prepared, &self.clusters)?;
        self.sampled = false;
        Ok(())
    }

    /// Applies the objects, and prunes those that are no longer wanted.
    async fn apply_and_prune(
        &self,
        reporter: ApplyReporter<'_, ClusterStore>,
    ) -> anyhow::Result<()> {
        let options = ApplyOptions {
            checked: self.sampled && self.missing.is_empty(),
            ..self.options.clone()
        };
        let result = Box::pin(self.apply_parts(&options, &reporter)).await;
        // A closed pipe must not keep the chain locked.
        let _ = reporter.lines.finish();
        self.unlock_if_failed(result).await
    }

    fn reporter(&self) -> ApplyReporter<'_, ClusterStore> {
        ApplyReporter {
            hooks: self.hooks(),
            store: &self.store,
            printer: self.printer,
            lock_request: &self.lock_request,
            lines: OutcomeLines::new(self.printer, self.change, self.prepared.objects.len()),
            allow_quorum_loss: self.change.allow_quorum_loss,
            wait_notes: DistinctNotes::default(),
            lock: Mutex::new(if self.written.is_some() {
                LockState::JustTaken
            } else {
                LockState::NotTaken
            }),
        }
    }

    /// Releases the operation lock when a step failed, so that the next command need not wait for it.
    async fn unlock_if_failed(&self, result: anyhow::Result<()>) -> anyhow::Result<()> {
        if result.is_err() {
            lock::release(&self.store, &self.lock_request.holder)
                .await
                .ok();
        }
        result
    }

    async fn apply_parts(
        &self,
        options: &ApplyOptions,
        reporter: &ApplyReporter<'_, ClusterStore>,
    ) -> anyhow::Result<()> {
        let target = self.target();
        for part in &self.parts {
            apply::apply(&part.connection, &part.plan(&target, options), reporter)
                .await
                .map_err(|error| error.of_cluster(&part.cluster))?;
        }
        for part in self.parts.iter().filter(|_| !self.change.no_prune) {
            tracing::info!(target: STEP, "pruning objects in context {}", part.connection.context_name);
            prune(&part.connection, &self.prune_plan(part), reporter)
                .await
                .map_err(|error| error.of_cluster(&part.cluster))?;
        }
        Ok(())
    }

    /// With `--wait`, or when hooks are due after it: waits until all workloads are ready.
    async fn wait_until_ready(&self) -> anyhow::Result<()> {
        let (hooks, resolved) = (self.hooks(), &self.request.resolved);
        let after = !hooks.due("after-ready").is_empty();
        if !self.change.wait && !after {
            return Ok(());
        }
        tracing::info!(target: STEP, "waiting for the nodes to become ready");
        let ready = Box::pin(async {
            let timeout = self.change.timeout;
            wait(
                &self.clusters,
                resolved,
                &self.prepared,
                timeout,
                self.printer,
            )
            .await?;
            if after {
                hooks.run("after-ready").await?;
            }
            if self.change.wait {
                hooks.wait_until_working().await?;
            }
            anyhow::Ok(())
        });
        if let Err(not_ready) = ready.await {
            // Everything was applied all the same: the head says so, and the lock is released.
            let revision = &self.prepared.revision;
            let holder = &self.lock_request.holder;
            if let Err(fault) = chain_update::finish(&self.store, revision, holder, None).await {
                self.printer
                    .note(&format!("cannot record that the apply finished: {fault}"));
            }
            return Err(not_ready);
        }
        Ok(())
    }

    /// Records in the head that everything was applied, and releases the lock. With `--wait`, then waits until the network is
    /// healthy.
    async fn finish(&mut self, context: &Context) -> anyhow::Result<()> {
        let revision = &self.prepared.revision;
        chain_update::finish(
            &self.store,
            revision,
            &self.lock_request.holder,
            self.written.take(),
        )
        .await?;
        if self.change.wait && !self.change.skips_health_check {
            let name = &self.request.resolved.chain;
            let chain = Box::pin(ChainContext::current(context, &self.connection, name)).await?;
            Box::pin(health::wait(&chain, self.change.timeout, self.printer)).await?;
            self.printer.note(&format!("chain {name} is ready"));
        }
        Ok(())
    }

    fn print_result(&self) -> anyhow::Result<bool> {
        if let Some(format) = self.change.output {
            print_objects(format, &self.prepared.objects, self.printer)?;
        }
        if !self.change.wait && self.verb == Verb::Create && self.change.output.is_none() {
            self.printer.note(&format!(
                "to check its status, run: {}",
                suggest!("status", self.request.resolved.chain)
            ));
        }
        Ok(true)
    }

    fn target(&self) -> Target<'_> {
        Target {
            chain: &self.request.resolved.chain,
            uid: &self.uid,
            groups: &self.groups,
            clusters: &self.clusters,
        }
    }

    fn prune_plan<'b>(&'b self, part: &'b Part) -> PrunePlan<'b> {
        PrunePlan {
            cluster: &part.cluster,
            chain: &self.request.resolved.chain,
            uid: &self.uid,
            previous: &self.prepared.previous,
            current: &self.prepared.revision.inventory,
        }
    }

    fn hooks(&self) -> HookRun<'_, ClusterStore> {
        HookRun {
            clusters: &self.clusters,
            store: &self.store,
            resolved: &self.request.resolved,
            prepared: &self.prepared,
            runtime: &self.request.runtime,
            printer: self.printer,
            granted: &self.request.allowed,
            consents: &self.request.consents,
            seed: self.request.entropy.seed,
            timeout: self.hook_timeout,
        }
    }
}
