//! `kubectl chain join`: adds another party's nodes to a chain, or creates a chain that joins the other party's network.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::bail;
use clap::Args;

use super::Context;
use super::change::{self, Input, run_stored};
use crate::cli::change::Settings;
use crate::cli::change::{Change, DryRun};
use crate::cli::files::{self, PartyFiles};
use crate::cli::spec_flags::{self, Overlay, stack_name};
use chain_cluster::Connection;
use chain_commands::target::{in_cluster, in_folder, stored_file};
use chain_diagnostic::{diagnostic, suggest, text};
use chain_engine::transaction::exclusive;
use chain_model::spec::{ChainFile, LoadedSpec, Metadata, RawFile};
use chain_model::state::bundle::{Bundle, BundleMetadata};
use chain_plugin_sdk::descriptor::Descriptor;
use chain_render::chain_update::Verb;
use chain_render::parties::PartyChange;
use chain_render::resolve::{DEFAULT_NAME, outside};
use chain_runtime::{Catalog, is_file_name};

/// Join another party's chain, or add a party to your chain
///
/// If your chain does not exist, the command creates it with the other party's
/// genesis block, and takes flags or a chain file as `create` does. Otherwise
/// it adds the other party's nodes as peers. The parties exchange no private
/// keys, only the output of `export`, or a node list and a genesis file.
///
/// --remove disconnects a party. First remove its votes with the `run` command.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Join as a second party, with flags or with your own chain file
  kubectl chain join -f alpha.yaml --nodes 2
  kubectl chain join -f alpha.yaml -f chain.yaml

  # As the first party, add the second party's nodes as peers
  kubectl chain join -f beta.yaml --chain demo

  # Join a Besu or GoQuorum network that runs without this tool
  kubectl chain join -f genesis.json -f static-nodes.json --chain demo

  # Remove a party that has left
  kubectl chain join --remove beta --chain demo")]
pub struct Join {
    /// File that the other party exported, or - for standard input; repeat it to add your chain file
    #[arg(
        short,
        long,
        value_name = "FILE",
        required_unless_present = "remove",
        conflicts_with = "remove"
    )]
    pub filename: Vec<PathBuf>,
    /// Remove a party that has left the chain
    #[arg(
        long,
        value_name = "PARTY",
        requires = "chain",
        conflicts_with = "party"
    )]
    pub remove: Option<String>,
    /// Name of your chain (default: the name in the file)
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Local name for the other party
    #[arg(long, value_name = "NAME")]
    pub party: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub change: Change,
}

impl Join {
    /// Adds or removes the other party.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        exclusive(self.join(context)).await
    }

    async fn join(self, context: &mut Context) -> anyhow::Result<bool> {
        let (mut flags, mut settings) = self.change.into_settings(Verb::Apply);
        settings.options.refuse_pending = true;
        let has_flags = spec_flags::are_typed(&context.matches);
        if let (Some(party), Some(chain)) = (self.remove, self.chain.as_deref()) {
            let flags = Overlay::new(flags, &context.matches);
            return remove(party, chain, flags, settings, context).await;
        }
        if self.filename.is_empty() {
            bail!(
                diagnostic!("join needs the file that the other party exported")
                    .hint(text!("run: {}", suggest!("join", "-f", "FILE")))
            );
        }
        let PartyFiles {
            mut bundle,
            own,
            companions,
        } = read(&self.filename, flags.stack.as_deref(), context)?;
        let mut file_options = take_file_options(&mut bundle, &companions);
        super::export::print_digest(&bundle, context);
        if let Some(party) = self.party {
            bundle.metadata.party = party;
        }
        let metadata = own.as_ref().map(|own| own.file.metadata.clone());
        let Metadata {
            name, namespace, ..
        } = metadata.unwrap_or_default();
        let flag = &mut context.engine.connect.namespace;
        *flag = flag.take().or(namespace);
        let chain = match self.chain.or(name) {
            Some(name) => name,
            None => default_chain(&bundle, &settings, context).await?,
        };
        let spec = own.as_ref().map(|own| &own.file.spec);
        let file_stack = spec
            .and_then(|spec| spec.stack.clone())
            .filter(|_| flags.stack.is_none());
        flags.stack = flags.stack.or(file_stack.clone());
        flags.release = flags.release.or(spec.and_then(|spec| spec.release.clone()));
        settings.options.verb = Verb::Create;
        let stored = locked_file(&chain, &settings, context).await?;
        // If the chain already exists in an output folder, ignore the options that come from input files. That chain keeps its stored spec,
        // and only its fingerprint is compared.
        file_options.retain(|_| stored.is_none() || settings.folder.is_none());
        if let Some(file) = stored {
            if let Some(stack) = &file.spec.stack {
                let release = file.spec.release.as_ref();
                adopt_stack(
                    &mut bundle,
                    (stack, false),
                    release,
                    &mut context.engine.catalog,
                );
            }
            if settings.folder.is_some() {
                // As in `apply`, the flags change the stored spec.
                settings.options.verb = Verb::Apply;
            } else if !has_flags && own.is_none() {
                settings.options.verb = Verb::Apply;
                settings.options.party = Some(PartyChange::Joins(Box::new(bundle)));
                return run_stored(file, &settings, context).await;
            }
            // As in `create`, the settings must match the existing chain.
            flags.stack = flags.stack.or(file.spec.stack);
            flags.release = flags.release.or(file.spec.release);
        }
        if let Some(typed) = flags
            .stack
            .as_mut()
            .filter(|typed| **typed != bundle.spec.stack)
        {
            *typed = stack_name(typed, &context.engine.catalog);
        } else {
            // Check that the other party's stack is available. If it is not, the error can use the installation source in the other party's
            // file.
            outside::stack(
                &bundle.spec.stack,
                &bundle.spec.plugins,
                &context.engine.catalog,
            )?;
        }
        let is_typed = flags.stack.is_some();
        let stack = flags.stack.get_or_insert(bundle.spec.stack.clone());
        let catalog = &mut context.engine.catalog;
        if adopt_stack(
            &mut bundle,
            (stack, is_typed),
            flags.release.as_ref(),
            catalog,
        ) {
            flags.release.get_or_insert(bundle.spec.release.clone());
        }
        // If the chain file names a stack, use the file's value instead of the flag. A relative path to the stack is then resolved from the
        // file's folder.
        flags.stack.take_if(|_| file_stack.is_some());
        settings.options.party = Some(PartyChange::Joins(Box::new(bundle)));
        let input = Input {
            name: Some(chain),
            files: own.iter().filter_map(|own| own.path.clone()).collect(),
            flags: Overlay::new(flags, &context.matches),
        };
        change::run_file(input, with_options(own, file_options)?, &settings, context).await
    }
}

/// A service option whose value is the text of a file.
struct FileOption {
    role: String,
    name: String,
    text: String,
}

/// Turns the user's input files into service options. The converter plugin records in the bundle which file belongs to which option, under
/// `chain.dev/files`. This function removes that record, and returns each option with the text of its file.
fn take_file_options(bundle: &mut Bundle, files: &[RawFile]) -> Vec<FileOption> {
    let first = bundle.spec.subjects.first_mut();
    let fact = first.and_then(|subject| subject.facts.remove("chain.dev/files"));
    let roles: BTreeMap<String, BTreeMap<String, String>> = fact
        .and_then(|fact| serde_json::from_value(fact).ok())
        .unwrap_or_default();
    let mut options = Vec::new();
    for (role, names) in roles {
        options.extend(names.into_iter().filter_map(|(name, file)| {
            let file = files.iter().find(|raw| raw.path.ends_with(&file))?;
            // Add the trailing line break that marks a value as file content.
            let end = if file.text.contains('\n') { "" } else { "\n" };
            Some(FileOption {
                role: role.clone(),
                name,
                text: format!("{}{end}", file.text),
            })
        }));
    }
    options
}

/// Sets the options in this party's chain file.
fn with_options(
    mut own: Option<LoadedSpec>,
    options: Vec<FileOption>,
) -> anyhow::Result<Option<LoadedSpec>> {
    for FileOption { role, name, text } in options {
        let services = &mut own.get_or_insert_default().file.spec.services;
        let service = spec_flags::single_service(services, &role)?;
        if service.options.insert(name.clone(), text.into()).is_some() {
            bail!(
                diagnostic!("both the chain file and -f set the option `{name}` of {role}")
                    .hint("remove one of them")
            );
        }
    }
    Ok(own)
}

/// Returns the name of the chain to use if the user gave none. The first choice is the name in the bundle. The second is the existing
/// chain, if there is exactly one. The last is the default name for a new chain.
async fn default_chain(
    bundle: &Bundle,
    settings: &Settings,
    context: &Context,
) -> anyhow::Result<String> {
    if !bundle.metadata.name.is_empty() {
        return Ok(bundle.metadata.name.clone());
    }
    let mut target = match &settings.folder {
        Some(folder) => in_folder(folder, None).await?,
        None => in_cluster(&context.engine, None, true, &context.progress).await?,
    };
    if target.others.len() > 1 {
        bail!(diagnostic!("the file names no chain").hint(text!(
            "select one of these with --chain: {}",
            target.others.join(", ")
        )));
    }
    Ok(target
        .others
        .pop()
        .unwrap_or_else(|| DEFAULT_NAME.to_owned()))
}

/// Removes another party from a chain.
async fn remove(
    party: String,
    chain: &str,
    flags: Overlay,
    mut settings: Settings,
    context: &mut Context,
) -> anyhow::Result<bool> {
    let Some(file) = locked_file(chain, &settings, context).await? else {
        bail!(match &settings.folder {
            Some(folder) => diagnostic!("chain `{chain}` does not exist in {}", folder.path),
            None => diagnostic!("chain `{chain}` does not exist in this namespace")
                .hint(text!("to list the chains, run: {}", suggest!("get"))),
        });
    };
    if settings.dry_run == DryRun::Client {
        bail!(diagnostic!("--remove cannot use --dry-run=client: only the cluster knows which parties have joined").hint("use --dry-run=server"));
    }
    if spec_flags::are_typed(&context.matches) {
        bail!(
            diagnostic!("--remove changes no setting of the chain").hint(text!(
                "remove the other flags, and pass them to: {}",
                suggest!("apply", chain)
            ))
        );
    }
    settings.options.party = Some(PartyChange::Leaves(party));
    if settings.folder.is_none() {
        return run_stored(file, &settings, context).await;
    }
    let input = Input {
        name: Some(chain.to_owned()),
        files: Vec::new(),
        flags,
    };
    change::run(input, &settings, context).await
}

/// Returns the stored chain file of an existing chain. Locks the chain first if the command will change it.
async fn locked_file(
    chain: &str,
    settings: &Settings,
    context: &Context,
) -> anyhow::Result<Option<ChainFile>> {
    let engine = &context.engine;
    if let Some(folder) = &settings.folder {
        let target = in_folder(folder, Some(chain)).await?;
        // The target has a namespace only if the folder holds a revision of the chain.
        return Ok(target.namespace.map(|_| target.file));
    }
    if settings.changes_cluster() {
        engine
            .lock(
                &Connection::open(&engine.connect).await?,
                chain,
                &context.progress,
            )
            .await?;
    }
    stored_file(engine, chain).await
}

/// Relabels another party's bundle with this party's stack, if one of the two stacks extends the other. Such stacks are compatible, because
/// they have the same roles and publish the same data. Returns whether the bundle now has this party's stack. An unknown stack is reported
/// later, when the spec is resolved.
fn adopt_stack(
    bundle: &mut Bundle,
    (stack, is_typed): (&str, bool),
    release: Option<&String>,
    catalog: &mut Catalog,
) -> bool {
    let ours = if is_typed && is_file_name(stack) {
        catalog.find(stack)
    } else {
        catalog.stack(stack)
    };
    let Ok(ours) = ours else {
        return false;
    };
    let (ours, party) = (&ours.descriptor, &mut bundle.spec);
    let release = release.unwrap_or(&ours.default_release);
    let extends = |descriptor: &Descriptor, stack: &str, release: &String| {
        let releases = descriptor.extends.get(stack);
        releases.is_some_and(|releases| releases.contains(release))
    };
    let theirs = catalog.stack(&party.stack);
    if extends(ours, &party.stack, &party.release)
        || theirs.is_ok_and(|theirs| extends(&theirs.descriptor, &ours.stack, release))
    {
        party.stack.clone_from(&ours.stack);
        party.release.clone_from(release);
    }
    party.stack == ours.stack
}

/// Reads a file from `kubectl chain export`, or another tool's file that describes external nodes.
fn read(
    filename: &[PathBuf],
    stack: Option<&str>,
    context: &Context,
) -> anyhow::Result<PartyFiles> {
    let files = files::party_files(filename, stack, &context.engine, &context.printer)?;
    if files.bundle.metadata == BundleMetadata::default() {
        bail!(
            diagnostic!("the file has no chain name or party name")
                .hint("use a file that the `export` command wrote")
        );
    }
    Ok(files)
}
