//! Turns files and flags into a change request. Then applies the request, previews it, or writes its manifests to a folder. All commands
//! that change a spec use this module.

mod target;

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::bail;
use chain_cluster::{ConnectFlags, namespace_of};
use chain_commands::local;
use chain_commands::target::{Target, is_stored};
use chain_diagnostic::suggest;
use chain_diagnostic::suggestion::Scope;
use chain_engine::Progress;
use chain_engine::change;
use chain_engine::change::{Comparison, Request, ResolvedRequest, SpecOverlay as _};
use chain_engine::plugin_builds::{self, Source};
use chain_engine::stored::local_folders;
use chain_model::spec::names::invalid_namespace;
use chain_model::spec::{ChainFile, LoadedSpec, Metadata};
use chain_render::chain_update::{Prepared, Verb};
use chain_render::manifest::{Finished, yaml};
use chain_render::parties::{PartyChange, rules};
use chain_render::{Inputs, Resolved, connect, resolve_pinned};

use super::{Context, leave_to_exit};
use crate::cli::change::{DryRun, Output, Settings};
use crate::cli::files;
use crate::cli::spec_flags::{Overlay, lists};
use crate::ui::events::change::print_preview;
use crate::ui::events::local::print_written;
use crate::ui::{Printer, events};
use chain_engine::transaction::exclusive;

/// The arguments that describe a chain.
pub struct Input {
    /// The name of the chain, if the files do not set it.
    pub name: Option<String>,
    /// The values of `-f`. Without files, `apply` starts from the stored spec.
    pub files: Vec<PathBuf>,
    /// The flags that set fields of the spec.
    pub flags: Overlay,
}

/// Creates or changes the chain that the arguments describe.
pub async fn run(input: Input, settings: &Settings, context: &mut Context) -> anyhow::Result<bool> {
    run_file(input, None, settings, context).await
}

/// Like [`run`]. `file` is the content of `input.files`, if the caller has read them.
pub(super) async fn run_file(
    input: Input,
    file: Option<LoadedSpec>,
    settings: &Settings,
    context: &mut Context,
) -> anyhow::Result<bool> {
    if let Some(folder) = &settings.folder {
        let mut flags = vec!["--output-dir".to_owned(), folder.path.display().to_string()];
        flags.extend(folder.separate_secrets.then(|| "--no-secrets".to_owned()));
        Scope::select_folder(flags);
    }
    exclusive(async {
        let (request, is_stored) = Box::pin(resolve_file(input, file, settings, context)).await?;
        Box::pin(execute(request, is_stored, settings, context)).await?;
        Ok(true)
    })
    .await
}

/// Updates an existing chain to match the chain file `file`. The caller has built this file from a stored revision of the chain.
pub(crate) async fn run_stored(
    file: ChainFile,
    settings: &Settings,
    context: &Context,
) -> anyhow::Result<bool> {
    run_request(
        Request::new(file, settings.options.clone()),
        settings,
        context,
    )
    .await
}

/// Like [`run_stored`], but takes a complete request. The request must have the same options as `settings`.
pub(super) async fn run_request(
    request: Request,
    settings: &Settings,
    context: &Context,
) -> anyhow::Result<bool> {
    let request = context.engine.resolve(request, &context.progress).await?;
    Box::pin(execute(request, None, settings, context)).await?;
    Ok(true)
}

/// Returns the request that the arguments describe. If a cluster was queried, also returns whether the chain exists there.
pub async fn resolve(
    input: Input,
    settings: &Settings,
    context: &mut Context,
) -> anyhow::Result<(ResolvedRequest, Option<bool>)> {
    resolve_file(input, None, settings, context).await
}

async fn resolve_file(
    input: Input,
    file: Option<LoadedSpec>,
    settings: &Settings,
    context: &mut Context,
) -> anyhow::Result<(ResolvedRequest, Option<bool>)> {
    let Input { name, files, flags } = input;
    let mut options = settings.options.clone();
    let target = if files.is_empty() && options.verb == Verb::Apply {
        target::find(name.as_deref(), flags.names_stack(), settings, context).await?
    } else {
        Target::default()
    };
    let Context {
        engine,
        printer,
        progress,
        ..
    } = context;
    let exists = target.file.metadata.name.is_some();
    let stored_kinds = exists.then(|| target.file.spec.kinds.clone());
    let mut loaded = if let Some(file) = file {
        file
    } else if files.is_empty() {
        LoadedSpec {
            file: target.file,
            ..LoadedSpec::default()
        }
    } else {
        files::chain_for(options.verb, &files, flags.stack(), engine, printer)?
    };
    let namespace = identify(
        &mut loaded.file.metadata,
        name,
        target.namespace,
        &engine.connect,
    )?;
    // Lock the chain early only for `apply`. For `create`, the chain rarely exists yet, so the first write takes the lock instead.
    if !files.is_empty() && options.verb == Verb::Apply && settings.changes_cluster() {
        match engine.lock_for(&loaded.file, progress).await {
            // Ignore a kubeconfig error for now, so that errors in the chain file are reported first. The kubeconfig error occurs again
            // when the request is planned.
            Err(error) if error.is::<chain_cluster::ClusterError>() => {}
            result => result?,
        }
    }
    loaded.accepted_plugins = engine.catalog.accepted_names(&options.accept_plugins);
    let needs_cluster = settings.dry_run != DryRun::Client && settings.output != Some(Output::Spec);
    let source = match &settings.folder {
        Some(folder) => Source::Folder(folder),
        None if needs_cluster => Source::Cluster,
        None if options.verb == Verb::Apply => Source::ClusterIfReachable,
        None => Source::Nowhere,
    };
    let mut catalog = engine.catalog.clone();
    let declined = engine
        .select_builds(&mut catalog, source, &mut loaded, progress)
        .await?;
    engine.catalog = catalog;
    let mut pins = Vec::new();
    let warnings = flags.set(&mut loaded, &mut engine.catalog);
    let last = engine
        .load_approvals(source, &mut loaded, &options.grants)
        .await?;
    let complete = || -> anyhow::Result<Resolved> {
        for warning in warnings? {
            printer.warning(&warning);
        }
        if let Some(uid) = target.uid.filter(|_| loaded.flags.is_empty()) {
            for path in local_folders::restore_paths(&uid, &mut loaded)? {
                printer.note(format!("reading {path} again"));
            }
        }
        if let Some(PartyChange::Joins(bundle)) = &options.party
            && stored_kinds.is_none()
        {
            for rule in rules::adopt(&mut loaded.file.spec, &bundle.spec, &mut engine.catalog)? {
                printer.note(format!("shared rule from the bundle: {rule}"));
            }
        }
        chain_render::profile::fill(&mut loaded, &mut engine.catalog, last.as_ref())?;
        pins.clone_from(&loaded.file.spec.plugins);
        Ok(resolve_pinned(
            Inputs { loaded, namespace },
            &mut engine.catalog,
        )?)
    };
    let resolved = declined.check(complete())?;
    plugin_builds::check_accepted(&options.accept_plugins, &resolved)?;
    if let Some(stored) = &stored_kinds {
        lists::check(stored, &resolved, engine)?;
    }
    if settings.locked {
        plugin_builds::check_locked(&pins, &resolved)?;
    }
    for (name, label) in &resolved.written {
        printer.note(format!(
            "{name} is named `{label}` in Kubernetes, which requires ASCII names"
        ));
    }
    if files.is_empty() {
        options.overlay = Some(Arc::new(flags));
    }
    let request = ResolvedRequest::new(engine, resolved, options, progress)?;
    Ok((request, target.is_stored))
}

/// Sets the chain's name to the name from the command line, and returns the chain's namespace. Fails if the chain file and the command line
/// disagree.
fn identify(
    metadata: &mut Metadata,
    name: Option<String>,
    stored_namespace: Option<String>,
    connect: &ConnectFlags,
) -> anyhow::Result<String> {
    if let Some(name) = name
        && let Some(other) = metadata.name.replace(name.clone())
        && other != name
    {
        bail!("the chain name is `{other}` in the file, but `{name}` on the command line");
    }
    let namespace = match (
        stored_namespace,
        connect.namespace.clone(),
        metadata.namespace.clone(),
    ) {
        (None, Some(flag), Some(file)) if flag != file => {
            bail!("the namespace is `{file}` in the file, but `{flag}` on the command line")
        }
        (Some(name), _, _) | (_, Some(name), _) | (_, None, Some(name)) => name,
        (None, None, None) => namespace_of(connect)?,
    };
    if let Some(reason) = invalid_namespace(&namespace) {
        bail!("invalid namespace `{namespace}`: {reason}");
    }
    Ok(namespace)
}

/// Prints the chain, writes it into a folder, or applies it.
async fn execute(
    mut request: ResolvedRequest,
    known_stored: Option<bool>,
    settings: &Settings,
    context: &Context,
) -> anyhow::Result<()> {
    let (engine, printer) = (&context.engine, &context.printer);
    let (dry_run, output) = (settings.dry_run, settings.output);
    let progress = &events::styled(printer, settings.style);
    let writes = dry_run == DryRun::None && output != Some(Output::Spec);
    request.register_plugin_files(writes, progress);
    if output == Some(Output::Spec) {
        local::validate(&request).await?;
        return print_spec(&request.resolved, printer);
    }
    if let Some(folder) = &settings.folder {
        if dry_run != DryRun::None {
            bail!(
                "--output-dir cannot be combined with --dry-run: it writes files and does not contact a cluster"
            );
        }
        if output.is_some() {
            bail!(
                "--output-dir cannot be combined with -o: it writes files and prints their names"
            );
        }
        let written = local::write(folder, &mut request, progress).await?;
        print_written(&folder.path, &written, printer)?;
        leave_to_exit(written);
        return Ok(());
    }
    let verb = request.options.verb;
    let mut refusal = None;
    let (plan, comparison) = match dry_run {
        DryRun::None => {
            let can_connect = connect::is_provided(request.resolved.all());
            let plan = request.plan(engine, progress).await?;
            crate::ui::plugin_review::confirm_effects(plan.prepared(), printer)?;
            if let Err(error) = local_folders::remember(&plan.prepared().head.uid, plan.resolved())
            {
                printer.warning(format!(
                    "cannot save the paths of local folders, so pass them again after an edit: {error}"
                ));
            }
            let outcome = Box::pin(chain_commands::repair::peer_data::apply(
                engine, plan, progress,
            ))
            .await?;
            context.halt_risk.set(outcome.halt_risk);
            if let Some(format) = output {
                print_objects(format, &[], &outcome.objects, true, printer)?;
            } else if verb == Verb::Create && !settings.options.wait {
                let status = suggest!("status", outcome.chain);
                printer.note(format!("to check its status, run: {status}"));
            } else if verb == Verb::Create && can_connect {
                let command = suggest!("connect", outcome.chain);
                printer.note(format!("to connect an application, run: {command}"));
            }
            return Ok(());
        }
        DryRun::Server => {
            let plan = request.plan(engine, progress).await?;
            change::check_safety(&plan, progress).await?;
            (plan, Comparison::Server)
        }
        DryRun::Client => {
            let exists = match known_stored {
                Some(exists) => exists,
                None => verb == Verb::Apply && is_stored(engine, &request.resolved).await,
            };
            if !exists {
                return preview_new_chain(&request, output, progress, printer).await;
            }
            let (plan, error) = request.plan_dry_run(engine, progress).await?;
            refusal = error;
            if plan.prepared().changed {
                printer.note("permissions, quotas and immutable fields are not checked; to check them, use --dry-run=server");
            }
            (plan, Comparison::Client)
        }
    };
    match (output, dry_run) {
        (Some(format), DryRun::Client) => {
            print_with_keys(format, plan.prepared(), plan.resolved(), printer)
        }
        (Some(format), _) => {
            let prepared = plan.prepared();
            print_objects(
                format,
                &[],
                &prepared.objects,
                prepared.stored.is_some(),
                printer,
            )
        }
        (None, _) => Ok(print_preview(
            &change::preview(&plan, comparison).await?,
            settings.style,
            printer,
        )?),
    }?;
    // The preview comes first, so that the user sees what was refused.
    refusal.map_or(Ok(()), |refusal| {
        Err(refusal.context("without --dry-run, this command would fail"))
    })
}

/// Prints the objects of a new chain, or their names.
async fn preview_new_chain(
    request: &ResolvedRequest,
    output: Option<Output>,
    progress: &Progress,
    printer: &Printer,
) -> anyhow::Result<()> {
    let prepared = local::render(request, progress).await?;
    if let Some(format) = output {
        print_with_keys(format, &prepared, &request.resolved, printer)?;
    } else {
        for object in &prepared.objects {
            printer.line(format!("{} created (dry run)", object.display()))?;
        }
    }
    leave_to_exit(prepared);
    Ok(())
}

fn print_spec(resolved: &Resolved, printer: &Printer) -> anyhow::Result<()> {
    let file = ChainFile {
        metadata: Metadata {
            name: Some(resolved.chain.clone()),
            namespace: Some(resolved.namespace.clone()),
            labels: resolved.labels.clone(),
            annotations: resolved.annotations.clone(),
        },
        spec: resolved.spec.clone(),
        ..ChainFile::default()
    };
    Ok(printer.data(yaml::value(&serde_json::to_value(file)?)?.as_bytes())?)
}

/// Prints the objects of a dry run, and the Secrets with the keys that it created.
fn print_with_keys(
    format: Output,
    prepared: &Prepared,
    resolved: &Resolved,
    printer: &Printer,
) -> anyhow::Result<()> {
    let secrets = local::new_key_secrets(prepared, resolved)?;
    print_objects(
        format,
        &secrets,
        &prepared.objects,
        prepared.stored.is_some(),
        printer,
    )
}

/// Prints `new_keys` and `objects`. If the chain `is_stored`, omits the Secrets among `objects`, because they hold keys that are in use.
fn print_objects(
    format: Output,
    new_keys: &[Finished],
    objects: &[Finished],
    is_stored: bool,
    printer: &Printer,
) -> anyhow::Result<()> {
    let has_keys =
        |object: &&Finished| format != Output::Name && object.of_kind("Secret").is_some();
    let (omitted, shown): (Vec<&Finished>, Vec<&Finished>) = objects
        .iter()
        .partition(|object| is_stored && has_keys(object));
    if !omitted.is_empty() {
        printer
            .note("the output omits the Secrets that hold stored keys; to list them, use -o name");
    }
    let objects: Vec<&Finished> = new_keys.iter().chain(shown).collect();
    if printer.out_is_terminal() && objects.iter().any(has_keys) {
        printer.warning(
            "the output contains private keys; use -o name to omit them, or --output-dir to write them to files",
        );
    }
    Ok(printer.pieces(|out| match format {
        Output::Json => yaml::write_json_list(objects, out),
        Output::Name => yaml::write_names(objects, out),
        Output::Yaml | Output::Spec => yaml::write_documents(objects, out),
    })?)
}
