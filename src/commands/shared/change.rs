//! What `create` and `apply` share: flags and file become a [`ResolvedRequest`], which `local_output` prints or writes
//! into a folder, and `cluster` applies.

mod checks;
mod cluster;
mod free_values;
mod gitops_output;
mod goal;
mod local_output;
mod multi_cluster;
mod namespaces;
mod part;
mod plan;
mod plugins;
mod target_chain;
mod updates;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::{ArgMatches, Args, ValueEnum};

pub use self::cluster::{FailedRevision, ready_nodes};
use self::free_values::TakenValues;
pub use self::goal::{Examined, Goal, Turns};
use super::chain_context::ChainContext;
use super::files;
use super::grants::{Grants, consents, missing_grants, permissions, read as read_grants};
use super::notes;
use super::run_inputs::{RunEntropy, draw};
use super::spec_flags::SpecFlags;
use crate::commands::Context;
use crate::commands::shared::cluster_executor::Amendment;
use crate::ui::{Message, Printer};
use chain_cluster::namespace_of;
use chain_model::spec::names::invalid_namespace;
use chain_model::spec::{ChainFile, LoadedSpec, Metadata};
use chain_model::state::{ClusterRecord, RevisionCommand, Store, StoredHead};
use chain_process::suggestion::{Scope, suggest};
use chain_render::chain_update::{ChainUpdateError, Prepared, RunSettings, Verb, prepare_from};
use chain_render::manifest::{Finished, yaml};
use chain_render::parties::PartyChange;
use chain_render::run::Renewal;
use chain_render::secrets::Consents;
use chain_render::{Inputs, Resolved, resolve_pinned};
use chain_runtime::contract::Severity;
use chain_runtime::{Catalog, Runtime};

/// `--dry-run`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DryRun {
    /// Apply the changes
    None,
    /// Change nothing; apply compares with the live chain if it is reachable
    Client,
    /// Change nothing; the API server validates the changes
    Server,
}

/// `-o`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// All objects as YAML documents
    Yaml,
    /// All objects as one JSON list
    Json,
    /// One `kind/name` per line
    Name,
    /// The chain.yaml with all defaults filled in
    Spec,
}

/// Flags of `create` and `apply`.
#[derive(Debug, Clone, Args)]
pub struct Change {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub spec: SpecFlags,
    /// Preview the changes without applying them
    #[arg(help_heading = "Options", long, value_enum, value_name = "WHERE", default_value = "none", num_args = 0..=1, default_missing_value = "client", require_equals = true)]
    pub dry_run: DryRun,
    /// Print the objects in this format instead of status lines
    #[arg(
        help_heading = "Options",
        short,
        long,
        value_enum,
        value_name = "FORMAT"
    )]
    pub output: Option<Output>,
    /// Write the chain to a directory instead of a cluster
    #[arg(help_heading = "Options", long, value_name = "DIR")]
    pub output_dir: Option<PathBuf>,
    /// Write secrets to DIR.secrets instead of the output directory
    #[arg(help_heading = "Options", long, requires = "output_dir")]
    pub no_secrets: bool,
    /// Wait until all nodes are ready and the network can commit transactions
    #[arg(help_heading = "Options", long)]
    pub wait: bool,
    /// Timeout for each wait, e.g. 90s or 10m
    #[arg(help_heading = "Options", long, value_name = "DURATION", default_value = "5m", value_parser = crate::commands::logs::parse_duration)]
    pub timeout: Duration,
    /// Adopt existing objects that belong to no chain
    #[arg(help_heading = "Options", long)]
    pub adopt: bool,
    /// Take ownership of fields from other field managers
    #[arg(help_heading = "Options", long)]
    pub force_conflicts: bool,
    /// Change nodes even if the chain loses quorum
    #[arg(help_heading = "Options", long)]
    pub allow_quorum_loss: bool,
    /// Keep objects that are no longer part of the chain
    #[arg(help_heading = "Options", long)]
    pub no_prune: bool,
    /// Grant a plugin a permission for this run; may be repeated
    #[arg(help_heading = "Options", long, value_name = "PLUGIN=PERMISSION")]
    pub grant: Vec<String>,
    /// Switch the chain to the installed or given build of a plugin; may be
    /// repeated
    #[arg(help_heading = "Options", long, value_name = "PLUGIN")]
    pub accept_plugin: Vec<String>,
    /// Refuse external plugins unless the file pins their digests
    #[arg(help_heading = "Options", long)]
    pub locked: bool,
    /// Print no line for unchanged objects: an operation changes a few of many
    #[arg(skip)]
    pub changes_only: bool,
    /// The change only stops pods, which is allowed even when keys of the chain are lost
    #[arg(skip)]
    pub stops: bool,
    /// `wait` ends when the nodes are ready, even if the network is not healthy
    #[arg(skip)]
    pub skips_health_check: bool,
    /// What is done with the chain that was computed
    #[arg(skip)]
    pub goal: Goal,
    /// How the revision calls the command; the word that was typed when this is empty
    #[arg(skip)]
    pub command: String,
}

/// The chain that the user asks for, with all that is needed to compute its objects.
struct ResolvedRequest {
    resolved: Resolved,
    granted: Grants,
    /// What plugins may do: what was granted, and what built-in ones ask for.
    allowed: Grants,
    consents: Consents,
    entropy: RunEntropy,
    runtime: Runtime,
    /// Another party that joins or leaves.
    party: Option<PartyChange>,
    /// Items, such as certificates, that are made again.
    renew: Renewal,
    /// Values that other chains have taken, and what was chosen instead.
    taken_values: TakenValues,
    /// Whether a file describes the whole chain; else flags say only what is to change.
    from_file: bool,
    /// Whether a cluster stores the chain; none when no cluster was asked.
    is_stored: Option<bool>,
    /// The command, for the revision that it makes.
    command: RevisionCommand,
    /// The Kubernetes user, once the API server has reported it.
    user: OnceLock<String>,
}

/// Merges a patch (RFC 7396) into the spec of an existing chain, or renews items, and applies what that changes. `command` is
/// how the revision calls that.
pub async fn amend(
    context: &Context,
    chain_context: &ChainContext,
    amendment: &Amendment,
    command: &str,
    allow_quorum_loss: bool,
) -> anyhow::Result<()> {
    let mut file = chain_context.file().await?;
    let mut renew = Renewal::new();
    match amendment {
        Amendment::Spec(patch) | Amendment::Stop(patch) => {
            let mut spec = serde_json::to_value(&file.spec)?;
            json_patch::merge(&mut spec, patch);
            file.spec = serde_json::from_value(spec)
                .context("this change makes the chain's spec invalid")?;
        }
        Amendment::Renew(renewal) => renew.clone_from(renewal),
        Amendment::Node { subject, .. } => {
            bail!("only the `repair` command may stop {subject} or discard its data")
        }
    }
    let change = Change {
        stops: matches!(amendment, Amendment::Stop(_)),
        allow_quorum_loss,
        command: command.to_owned(),
        ..Change::plain()
    };
    let mut request = stored_request(context, file, &change)?;
    request.warn_of_missing_grants(&context.printer);
    request.renew = renew;
    Box::pin(change.apply_to_clusters(Verb::Apply, &mut request, context)).await?;
    Ok(())
}

/// Adds another party to an existing chain, or removes it, and applies what that changes. `file` is the chain's stored
/// file.
pub async fn apply_party_change(
    context: &Context,
    file: ChainFile,
    party: PartyChange,
    change: &Change,
) -> anyhow::Result<bool> {
    let mut request = stored_request(context, file, change)?;
    request.warn_of_missing_grants(&context.printer);
    request.party = Some(party);
    change.execute(Verb::Apply, &mut request, context).await
}

/// Goes on with an existing chain as `file` describes it, which is its stored file or that of an earlier revision: what is done
/// is for `change` to say.
pub async fn run_stored(
    context: &Context,
    file: ChainFile,
    change: &Change,
) -> anyhow::Result<bool> {
    let mut request = stored_request(context, file, change)?;
    request.warn_of_missing_grants(&context.printer);
    change.execute(Verb::Apply, &mut request, context).await
}

/// The request for a chain as its stored file describes it, with what the flags of `change` grant and accept. The file names the
/// chain's home namespace.
fn stored_request(
    context: &Context,
    file: ChainFile,
    change: &Change,
) -> anyhow::Result<ResolvedRequest> {
    let namespace = file.metadata.namespace.clone().unwrap_or_default();
    let loaded = LoadedSpec {
        file,
        accepted_plugins: change.accept_plugin.iter().cloned().collect(),
        ..LoadedSpec::default()
    };
    let mut catalog = context.engine.catalog.clone();
    let resolved = resolve_pinned(Inputs { loaded, namespace }, &mut catalog)?;
    ResolvedRequest::new(context, resolved, change)
}

impl Change {
    /// A change without any flag.
    pub fn plain() -> Self {
        Self {
            spec: SpecFlags::default(),
            dry_run: DryRun::None,
            output: None,
            output_dir: None,
            no_secrets: false,
            wait: false,
            timeout: Duration::from_mins(5),
            adopt: false,
            force_conflicts: false,
            allow_quorum_loss: false,
            no_prune: false,
            grant: Vec::new(),
            accept_plugin: Vec::new(),
            locked: false,
            changes_only: true,
            stops: false,
            skips_health_check: false,
            goal: Goal::Apply,
            command: String::new(),
        }
    }

    /// Runs `create`, `apply` or `join`: `name` and `files` are their other arguments, `party` is one that joins.
    pub async fn run(
        self,
        verb: Verb,
        name: Option<String>,
        files: &[PathBuf],
        party: Option<PartyChange>,
        context: &mut Context,
    ) -> anyhow::Result<bool> {
        if let Some(folder) = &self.output_dir {
            let mut flags = vec!["--output-dir".to_owned(), folder.display().to_string()];
            flags.extend(self.no_secrets.then(|| "--no-secrets".to_owned()));
            Scope::select_folder(flags);
        }
        let mut request = self.resolve_request(verb, name, files, context).await?;
        request.party = party;
        self.execute(verb, &mut request, context).await
    }

    /// Prints the chain, writes it into a folder, or applies it, as the flags say.
    async fn execute(
        &self,
        verb: Verb,
        request: &mut ResolvedRequest,
        context: &Context,
    ) -> anyhow::Result<bool> {
        self.register_plugin_files(&request.resolved, &context.printer);
        if self.output == Some(Output::Spec) {
            self.validate_in_memory(verb, request).await?;
            return self.print_spec(request, &context.printer);
        }
        if let Some(folder) = &self.output_dir {
            return self
                .write_folder(folder, verb, request, &context.printer)
                .await;
        }
        if self.dry_run == DryRun::Client
            && (verb != Verb::Apply || !self.is_stored(request, context).await)
        {
            return self
                .preview_new_chain(verb, request, &context.printer)
                .await;
        }
        Box::pin(self.apply_to_clusters(verb, request, context)).await
    }

    /// The request that flags, files and, for `apply` without a file, the stored chain make together.
    async fn resolve_request(
        &self,
        verb: Verb,
        name: Option<String>,
        files: &[PathBuf],
        context: &mut Context,
    ) -> anyhow::Result<ResolvedRequest> {
        let (mut home, mut is_stored) = (None, None);
        let mut loaded = if !files.is_empty() {
            files::chain(files, context)?
        } else if verb == Verb::Apply {
            let target = self.find_target_chain(name.as_deref(), context).await?;
            (home, is_stored) = (target.home, target.is_stored);
            LoadedSpec {
                file: target.file,
                ..LoadedSpec::default()
            }
        } else {
            LoadedSpec::default()
        };
        if let Some(name) = name {
            if let Some(other) = loaded
                .file
                .metadata
                .name
                .as_ref()
                .filter(|other| **other != name)
            {
                bail!("the chain name is `{other}` in the file, but `{name}` on the command line");
            }
            loaded.file.metadata.name = Some(name);
        }
        Box::pin(self.select_plugin_builds(verb, &loaded, context)).await?;
        let warnings =
            self.overlay_flags(&mut loaded, &context.matches, &mut context.engine.catalog)?;
        for warning in warnings {
            context.printer.warning(&warning);
        }
        let flag = context.engine.connect.namespace.clone();
        let in_file = loaded.file.metadata.namespace.clone();
        let namespace = match (home, flag, in_file) {
            (None, Some(flag), Some(file)) if flag != file => {
                bail!("the namespace is `{file}` in the file, but `{flag}` on the command line")
            }
            (Some(name), _, _) | (_, Some(name), _) | (_, None, Some(name)) => name,
            (None, None, None) => namespace_of(&context.engine.connect)?,
        };
        if let Some(why) = invalid_namespace(&namespace) {
            bail!("invalid namespace `{namespace}`: {why}");
        }
        loaded.accepted_plugins = self.accept_plugin.iter().cloned().collect();
        let pinned = loaded.file.spec.plugins.clone();
        let resolved = resolve_pinned(Inputs { loaded, namespace }, &mut context.engine.catalog)?;
        self.check_plugins(&pinned, &resolved)?;
        for (name, label) in &resolved.written {
            let message =
                format!("{name} is named `{label}` in Kubernetes, which requires ASCII names");
            context.printer.note(&message);
        }
        let mut request = ResolvedRequest::new(context, resolved, self)?;
        (request.from_file, request.is_stored) = (!files.is_empty(), is_stored);
        request.warn_of_missing_grants(&context.printer);
        Ok(request)
    }

    /// Sets in a chain's file what the flags say. Returns warnings.
    fn overlay_flags(
        &self,
        loaded: &mut LoadedSpec,
        matches: &ArgMatches,
        catalog: &mut Catalog,
    ) -> anyhow::Result<Vec<String>> {
        let of_command = matches.subcommand().map_or(matches, |(_, it)| it);
        self.spec.overlay_flags(loaded, of_command, catalog)
    }

    fn print_spec(&self, request: &ResolvedRequest, printer: &Printer) -> anyhow::Result<bool> {
        let file = ChainFile {
            metadata: Metadata {
                name: Some(request.resolved.chain.clone()),
                namespace: Some(request.resolved.namespace.clone()),
                labels: request.resolved.labels.clone(),
                annotations: request.resolved.annotations.clone(),
            },
            spec: request.resolved.spec.clone(),
            ..ChainFile::default()
        };
        printer.data(yaml::value(&serde_json::to_value(file)?)?.as_bytes())?;
        Ok(true)
    }
}

impl ResolvedRequest {
    /// Warns of secrets that a plugin asks for, another offers, and the user has not granted.
    fn warn_of_missing_grants(&self, printer: &Printer) {
        for (plugin, permission) in missing_grants(&self.resolved, &self.granted) {
            let text = format!("plugin {plugin} requests {permission}, which is not granted");
            let hint = format!(
                "if you trust the plugin, run: {}",
                suggest!("plugin", "grant", self.resolved.origin(&plugin), permission)
            );
            printer.message(&Message::new(crate::ui::Level::Warning, text).hint(Some(hint)));
        }
    }

    fn new(context: &Context, resolved: Resolved, change: &Change) -> anyhow::Result<Self> {
        let granted = read_grants(&resolved, &change.grant)?;
        let entropy = draw()?;
        let typed = context.matches.subcommand_name().unwrap_or_default();
        let name = if change.command.is_empty() {
            typed
        } else {
            change.command.as_str()
        };
        // Revisions with one ID are merged, but a failed revision must stay in the history beside its automatic rollback.
        let suffix = if name.starts_with("rollback") {
            "-rollback"
        } else {
            ""
        };
        let command = RevisionCommand {
            id: format!("{}{suffix}", context.engine.change_id(|| entropy.id())),
            name: name.to_owned(),
            user: None,
        };
        Ok(Self {
            consents: consents(&resolved, &granted),
            allowed: permissions(&resolved, &granted),
            granted,
            resolved,
            entropy,
            runtime: context.engine.runtime()?,
            party: None,
            renew: Renewal::new(),
            taken_values: TakenValues::default(),
            from_file: false,
            is_stored: None,
            command,
            user: OnceLock::new(),
        })
    }

    fn revision_command(&self) -> RevisionCommand {
        RevisionCommand {
            user: self.user.get().cloned(),
            ..self.command.clone()
        }
    }

    /// Computes the chain's objects from the request and what `store` has of the chain. Writes nothing.
    async fn prepare<S: Store>(
        &self,
        store: &S,
        verb: Verb,
        prepare_options: &PrepareOptions<'_>,
    ) -> Result<Prepared, ChainUpdateError> {
        let stored = store.load_head().await?;
        self.prepare_from(stored, store, verb, prepare_options)
            .await
    }

    /// As [`ResolvedRequest::prepare`], with the head that was read, or none for a new chain.
    async fn prepare_from<S: Store>(
        &self,
        stored: Option<StoredHead>,
        store: &S,
        verb: Verb,
        prepare_options: &PrepareOptions<'_>,
    ) -> Result<Prepared, ChainUpdateError> {
        let mut inputs = self.entropy.run_inputs(self.consents.clone());
        inputs.renew.clone_from(prepare_options.renew);
        let settings = RunSettings {
            runtime: &self.runtime,
            run_inputs: &inputs,
            granted: &self.allowed,
            fresh_uid: self.entropy.uid.clone(),
            by: self.entropy.by.clone(),
            keep_files: prepare_options.keep_files,
            party: self.party.as_ref(),
            clusters: prepare_options.clusters,
            placeholder_addresses: prepare_options.placeholder_addresses,
        };
        let mut prepared = prepare_from(stored, store, &self.resolved, verb, &settings).await?;
        prepared.revision.command = Some(self.revision_command());
        Ok(prepared)
    }
}

/// How [`ResolvedRequest::prepare`] computes the objects: one command may do that several times.
struct PrepareOptions<'a> {
    /// Whether rendered files are wanted beside the objects, for a folder.
    keep_files: bool,
    /// Items, such as certificates, that are made again.
    renew: &'a Renewal,
    /// The other clusters, as they are known now.
    clusters: &'a BTreeMap<String, ClusterRecord>,
    /// Whether a placeholder stands for each address between clusters that is not known yet.
    placeholder_addresses: bool,
}

/// Prints the warnings and notes of plugins, each once; and for a new chain, what those who choose its plugins should know.
fn print_plugin_notes(prepared: &Prepared, resolved: &Resolved, printer: &Printer) {
    if prepared.stored.is_none() {
        let descriptors = resolved.all().map(|service| &service.plugin.descriptor);
        notes::notices(descriptors, printer);
    }
    for (plugin, note) in &prepared.outcome.notes {
        notes::show(plugin, note, printer);
    }
}

/// Prints the notes of plugins that are more than information.
fn print_plugin_warnings(prepared: &Prepared, printer: &Printer) {
    for (plugin, note) in &prepared.outcome.notes {
        if note.severity != Severity::Info {
            notes::show(plugin, note, printer);
        }
    }
}

fn print_objects<'a>(
    format: Output,
    objects: impl IntoIterator<Item = &'a Finished>,
    printer: &Printer,
) -> anyhow::Result<()> {
    printer.pieces(|out| match format {
        Output::Json => yaml::write_json_list(objects, out),
        Output::Name => yaml::write_names(objects, out),
        Output::Yaml | Output::Spec => yaml::write_documents(objects, out),
    })?;
    Ok(())
}
