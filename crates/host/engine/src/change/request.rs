//! Defines change requests, and renders them into objects.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use chain_cluster::namespace_of;
use chain_model::spec::{ChainFile, LoadedSpec};
use chain_model::state::{ClusterRecord, RevisionCommand, Store, StoredHead};
use chain_operate::secrets::Consents;
use chain_render::chain_update::{
    ChainUpdateError, OldDefaults, Prepared, RunSettings, Verb, prepare_from,
};
use chain_render::parties::PartyChange;
use chain_render::run::Renewal;
use chain_render::{Inputs, Resolved, resolve_pinned};
use chain_runtime::{Catalog, Runtime};

use super::free_values::Attempts;
use crate::event::change::ChangeEvent;
use crate::grants::{self, Grants};
use crate::run_inputs::{RunEntropy, draw};
use crate::stored::given_by_path;
use crate::{Engine, Progress};

/// The chain that should exist, and how to apply it.
pub struct Request {
    /// The chain file. If it names no namespace, the namespace of the engine's connection is used.
    pub spec: LoadedSpec,
    /// How to apply the chain file.
    pub options: Options,
}

impl Request {
    /// Creates a request for a chain file that was not read from disk.
    pub fn new(file: ChainFile, options: Options) -> Self {
        let spec = LoadedSpec {
            file,
            ..LoadedSpec::default()
        };
        Self { spec, options }
    }
}

/// How to plan and apply a request.
#[derive(Clone)]
pub struct Options {
    /// Whether an existing chain may be changed. Defaults to [`Verb::Apply`].
    pub verb: Verb,
    /// The name of the change in the chain's history. Defaults to [`Engine::command`].
    pub command: Option<String>,
    /// If true, the plan is only for inspection. [`Engine::apply`] refuses to apply such a plan.
    pub dry_run: bool,
    /// Plan a change of a chain that Argo CD or Flux applies. Such a plan cannot be applied.
    pub allow_gitops: bool,
    /// Wait until all nodes are ready and the chain can commit.
    pub wait: bool,
    /// If `wait` is false, postpones the plugin hook `after-ready` until the next change. Use this if the new nodes cannot start yet.
    pub postpone_hooks: bool,
    /// With `wait`, do not require that the nodes respond and that the chain can commit. For waits that the user did not request.
    pub skip_probe: bool,
    /// With `wait`, also commit a test transaction once the network is healthy.
    pub test_transaction: bool,
    /// The timeout of each wait. Defaults to 5 minutes.
    pub timeout: Duration,
    /// Adopt existing objects that belong to no chain.
    pub adopt: bool,
    /// Take ownership of fields from other field managers.
    pub force_conflicts: bool,
    /// Change nodes even if the chain loses quorum.
    pub allow_quorum_loss: bool,
    /// Keep objects that are no longer part of the chain.
    pub no_prune: bool,
    /// Create the missing objects, and stop or start workloads, but change nothing else that exists.
    pub only_missing: bool,
    /// True if the change only stops pods. Such a change is allowed even if some of the chain's key Secrets are missing.
    pub only_stops: bool,
    /// Stop all pods at once, instead of in the order that lets them shut down cleanly.
    pub stops_at_once: bool,
    /// Fail if the change would also roll out unrelated changes. These can come from a failed revision, from an unfinished revision,
    /// or from a new version of this program.
    pub refuse_pending: bool,
    /// What to do with the open values that equal an old default.
    pub old_defaults: OldDefaults,
    /// Permissions for this request, each as `PLUGIN=PERMISSION`.
    pub grants: Vec<String>,
    /// The plugins for which the user accepts a different build. The chain switches from its recorded build to the build in the
    /// catalog.
    pub accept_plugins: Vec<String>,
    /// Set if this request adds another party to the network, or removes one.
    pub party: Option<PartyChange>,
    /// Items to generate again, such as certificates.
    pub renew: Renewal,
    /// The settings that the caller has set explicitly, such as command-line flags. This is `None` if the spec also has other
    /// content besides defaults, for example from a chain file.
    pub overlay: Option<Arc<dyn SpecOverlay>>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            verb: Verb::Apply,
            command: None,
            dry_run: false,
            allow_gitops: false,
            wait: false,
            postpone_hooks: false,
            skip_probe: false,
            test_transaction: false,
            timeout: Duration::from_mins(5),
            adopt: false,
            force_conflicts: false,
            allow_quorum_loss: false,
            no_prune: false,
            only_missing: false,
            only_stops: false,
            stops_at_once: false,
            refuse_pending: false,
            old_defaults: OldDefaults::Ignore,
            grants: Vec::new(),
            accept_plugins: Vec::new(),
            party: None,
            renew: Renewal::new(),
            overlay: None,
        }
    }
}

/// The settings that the user has given explicitly, such as command-line flags. If [`Verb::Create`] finds that the chain already
/// exists, only these settings must match the existing spec.
pub trait SpecOverlay: Send + Sync {
    /// Returns whether the user has explicitly chosen a stack plugin.
    fn names_stack(&self) -> bool;

    /// Writes the settings into `spec`.
    fn apply(&self, spec: &mut LoadedSpec, catalog: &mut Catalog) -> Result<()>;
}

/// A request together with everything that is needed to render its objects: the plugins, their permissions and a random seed.
pub struct ResolvedRequest {
    /// The spec with all defaults.
    pub resolved: Resolved,
    /// How to apply the spec.
    pub options: Options,
    /// The random values and the time of this run.
    pub entropy: RunEntropy,
    /// Runs the plugins.
    pub runtime: Runtime,
    /// The permissions that the user granted, plus the permissions that built-in plugins request.
    pub(super) permissions: Grants,
    pub(super) consents: Consents,
    pub(super) hook_timeout: Option<Duration>,
    /// A copy of [`Engine::consent`].
    pub(super) consent: crate::Consent,
    /// True if a scheduled task runs this request. The request then applies only the Kubernetes kinds that the task's RBAC Role may
    /// write.
    pub(super) is_scheduled: bool,
    /// The IDs of the nodes to stop or start, if the request does nothing else. While rendering, any pause that the journal records
    /// for these nodes is ignored.
    pub(super) scaled: Option<BTreeSet<String>>,
    /// Whether the spec and the stored records have abridged copies of large files. Only a request with `scaled` may set this.
    pub(super) is_abridged: bool,
    /// The command and the user that the chain's history shows for the new revision.
    pub(super) command: RevisionCommand,
    pub(super) attempts: Attempts,
}

/// How [`ResolvedRequest::prepare`] renders the objects. One request may be rendered several times.
pub struct PrepareOptions<'a> {
    /// If true, the result contains the rendered configuration files in addition to the Kubernetes objects. An output directory
    /// needs these files.
    pub keep_files: bool,
    /// Items to generate again, such as certificates.
    pub renew: &'a Renewal,
    /// The current records of the chain's additional clusters.
    pub clusters: &'a BTreeMap<String, ClusterRecord>,
    /// Use a placeholder for each address between clusters that is not known yet.
    pub placeholder_addresses: bool,
}

/// Fills in the defaults of a spec, with the plugins of `catalog`.
pub(super) fn resolve(
    engine: &Engine,
    loaded: LoadedSpec,
    mut catalog: Catalog,
) -> Result<Resolved> {
    let namespace = match &loaded.file.metadata.namespace {
        Some(namespace) => namespace.clone(),
        None => namespace_of(&engine.connect)?,
    };
    Ok(resolve_pinned(Inputs { loaded, namespace }, &mut catalog)?)
}

impl ResolvedRequest {
    /// Creates the request, and loads the permissions that the user has granted to plugins. Warns if a plugin asks for another
    /// plugin's secret without permission.
    pub fn new(
        engine: &Engine,
        resolved: Resolved,
        options: Options,
        progress: &Progress,
    ) -> Result<Self> {
        crate::encryption::schedules::check_recipients(&resolved.spec)?;
        let mut granted = grants::read(&resolved, &options.grants)?;
        granted
            .entry(chain_render::manifest::PATCHES.to_owned())
            .or_default()
            .extend(engine.acceptance.approval.patches.clone());
        let entropy = draw()?;
        let runtime = engine.runtime()?;
        for (plugin, permission) in &grants::missing_grants(&resolved, &granted) {
            let origin = &resolved.origin(plugin);
            progress.emit(ChangeEvent::MissingGrant {
                plugin,
                origin,
                permission,
            });
        }
        let name = options.command.as_ref().unwrap_or(&engine.command).clone();
        // Give a rollback its own command ID. The history merges revisions that have the same ID, but it must show both a failed revision
        // and its automatic rollback.
        let suffix = if name.starts_with("rollback") {
            "-rollback"
        } else {
            ""
        };
        let id = format!("{}{suffix}", engine.change_id(|| entropy.id()));
        Ok(Self {
            consents: grants::consents(&resolved, &granted),
            permissions: grants::permissions(&resolved, &granted),
            resolved,
            options,
            entropy,
            runtime,
            hook_timeout: engine.hook_timeout,
            consent: engine.consent.clone(),
            is_scheduled: engine.is_scheduled,
            scaled: None,
            is_abridged: false,
            command: RevisionCommand {
                id,
                name,
                user: None,
            },
            attempts: Attempts::default(),
        })
    }

    /// Warns if a plugin that was given as a file path overrides a built-in plugin. If `keep_copies` is true, also saves a copy of
    /// each plugin file, so that later commands can find it.
    pub fn register_plugin_files(&self, keep_copies: bool, progress: &Progress) {
        given_by_path::warn_of_overrides(&self.resolved, progress);
        if keep_copies {
            given_by_path::keep_copies(&self.resolved, progress);
        }
    }

    /// Returns the options for an ordinary render of this request.
    pub fn prepare_options<'a>(
        &'a self,
        clusters: &'a BTreeMap<String, ClusterRecord>,
    ) -> PrepareOptions<'a> {
        PrepareOptions {
            keep_files: false,
            renew: &self.options.renew,
            clusters,
            placeholder_addresses: false,
        }
    }

    /// Renders the chain's objects from the request and the state in `store`. Writes nothing.
    pub async fn prepare<S: Store>(
        &self,
        store: &S,
        verb: Verb,
        options: &PrepareOptions<'_>,
    ) -> Result<Prepared, ChainUpdateError> {
        let stored = store.load_head().await?;
        self.prepare_from(stored, store, verb, options).await
    }

    /// Like [`ResolvedRequest::prepare`], but takes a state record that was already read, or `None` for a new chain.
    pub async fn prepare_from<S: Store>(
        &self,
        mut stored: Option<StoredHead>,
        store: &S,
        verb: Verb,
        options: &PrepareOptions<'_>,
    ) -> Result<Prepared, ChainUpdateError> {
        if let Some((stored, nodes)) = stored.as_mut().zip(self.scaled.as_ref()) {
            stored.head.edit_journal(|journal| journal.release(nodes));
        }
        let mut inputs = self.entropy.run_inputs(self.consents.clone());
        inputs.renew.clone_from(options.renew);
        let settings = RunSettings {
            runtime: &self.runtime,
            run_inputs: &inputs,
            granted: &self.permissions,
            fresh_uid: self.entropy.uid.clone(),
            by: self.entropy.by.clone(),
            keep_files: options.keep_files,
            party: self.options.party.as_ref(),
            clusters: options.clusters,
            placeholder_addresses: options.placeholder_addresses,
            old_defaults: self.options.old_defaults,
        };
        let mut prepared =
            Box::pin(prepare_from(stored, store, &self.resolved, verb, &settings)).await?;
        prepared.revision.command = Some(self.command.clone());
        Ok(prepared)
    }

    /// Reports the messages and warnings that the plugins returned while rendering. For a new chain, also reports the notice in each
    /// plugin's descriptor.
    pub fn report_notes(&self, prepared: &Prepared, progress: &Progress) {
        progress.emit(self.notes_event(prepared, false));
    }

    pub(super) fn notes_event<'a>(
        &'a self,
        prepared: &'a Prepared,
        adds_no_node: bool,
    ) -> ChangeEvent<'a> {
        let services = self.resolved.all().filter(|_| prepared.stored.is_none());
        ChangeEvent::PluginNotes {
            new_plugins: services.map(|service| &service.plugin.descriptor).collect(),
            notes: &prepared.outcome.notes,
            adds_no_node,
        }
    }
}
