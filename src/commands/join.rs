//! `kubectl chain join`: another party's nodes become part of the chain, or a new chain becomes part of theirs.

use std::path::PathBuf;

use anyhow::bail;
use clap::Args;

use super::Context;
use super::change::{self, Input, run_stored};
use crate::cli::change::Settings;
use crate::cli::change::{Change, DryRun};
use crate::cli::files;
use crate::cli::spec_flags::{Overlay, stack_name};
use chain_cluster::Connection;
use chain_engine::target::stored_file;
use chain_engine::transaction::exclusive;
use chain_model::spec::ChainFile;
use chain_model::state::bundle::{Bundle, BundleMetadata};
use chain_plugin_sdk::descriptor::Descriptor;
use chain_process::suggestion::suggest;
use chain_render::chain_update::Verb;
use chain_render::parties::PartyChange;
use chain_render::resolve::outside;
use chain_runtime::{Catalog, is_file_name};

/// Join another party's chain, or add a party to your chain
///
/// If your chain does not exist, the command creates it with the other party's
/// genesis block and your own nodes. If your chain exists, the command adds the
/// other party's nodes as peers; the fingerprints must match. Each party keeps
/// its private keys. The parties exchange only the output of the `export`
/// command, once in each direction.
///
/// --remove removes a party's nodes from your peer lists. It does not change
/// on-chain state, such as votes; remove that first with the `run` command.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Join as a second party with two nodes
  kubectl chain join -f alpha.yaml --nodes 2

  # As the first party, add the second party's nodes as peers
  kubectl chain join -f beta.yaml --chain demo

  # Remove a party that has left
  kubectl chain join --remove beta --chain demo")]
pub struct Join {
    /// File that the other party exported, or - for standard input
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
    /// Name of your chain (default: the name of the other party's chain)
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Local name for the other party, if its name is already in use
    #[arg(long, value_name = "NAME")]
    pub party: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub change: Change,
}

impl Join {
    /// Joins.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        exclusive(self.join(context)).await
    }

    async fn join(self, context: &mut Context) -> anyhow::Result<bool> {
        let (mut flags, mut settings) = self.change.into_settings(Verb::Apply);
        settings.options.refuse_pending = true;
        if let (Some(party), Some(chain)) = (self.remove, self.chain.as_deref()) {
            let Some(file) = locked_file(chain, &settings, context).await? else {
                bail!(
                    "chain `{chain}` does not exist in this namespace\nhint: to list the chains, run: {}",
                    suggest!("get")
                );
            };
            if settings.dry_run == DryRun::Client {
                bail!(
                    "--remove cannot use --dry-run=client: only the cluster knows which parties have joined\nhint: use --dry-run=server"
                );
            }
            settings.options.party = Some(PartyChange::Leaves(party));
            return run_stored(file, &settings, context).await;
        }
        if self.filename.is_empty() {
            bail!(
                "join needs the file that the other party exported\nhint: run: {}",
                suggest!("join", "-f", "FILE")
            );
        }
        let mut bundle = read(&self.filename, context)?;
        super::export::print_digest(&bundle, context);
        if let Some(party) = self.party {
            bundle.metadata.party = party;
        }
        let chain = self.chain.unwrap_or_else(|| bundle.metadata.name.clone());
        if let Some(file) = locked_file(&chain, &settings, context).await? {
            if let Some(stack) = &file.spec.stack {
                let release = file.spec.release.as_ref();
                adopt_stack(
                    &mut bundle,
                    (stack, false),
                    release,
                    &mut context.engine.catalog,
                );
            }
            settings.options.party = Some(PartyChange::Joins(Box::new(bundle)));
            return run_stored(file, &settings, context).await;
        }
        if let Some(typed) = flags
            .stack
            .as_mut()
            .filter(|typed| **typed != bundle.spec.stack)
        {
            *typed = stack_name(typed, &context.engine.catalog);
        } else {
            // The other party's file says how its stack is installed.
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
        settings.options.verb = Verb::Create;
        settings.options.party = Some(PartyChange::Joins(Box::new(bundle)));
        let input = Input {
            name: Some(chain),
            files: Vec::new(),
            flags: Overlay::new(flags, &context.matches),
        };
        change::run(input, &settings, context).await
    }
}

/// Locks an existing chain if the command changes it, and returns its file.
async fn locked_file(
    chain: &str,
    settings: &Settings,
    context: &Context,
) -> anyhow::Result<Option<ChainFile>> {
    let engine = &context.engine;
    if settings.changes_cluster() {
        engine
            .lock(
                &Connection::open(&engine.connect).await?,
                chain,
                &context.progress,
            )
            .await?;
    }
    Ok(stored_file(engine, chain).await?)
}

/// Assigns a bundle to our stack if one of the two stacks extends the other, because they share roles and facts. Returns whether
/// the bundle belongs to our stack afterwards. An unknown stack is reported when the spec is resolved.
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

/// Reads a file of `kubectl chain export`, or another tool's file that describes nodes elsewhere.
fn read(filename: &[PathBuf], context: &Context) -> anyhow::Result<Bundle> {
    let bundle = files::bundle(filename, &context.engine, &context.printer)?;
    if bundle.metadata == BundleMetadata::default() {
        bail!(
            "the file has no chain name or party name\nhint: use a file that the `export` command wrote"
        );
    }
    Ok(bundle)
}
