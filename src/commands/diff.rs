//! `kubectl chain diff`: shows what `apply` would change.

use std::path::PathBuf;

use anyhow::bail;
use chain_diagnostic::with_causes;
use clap::Args;

use super::Context;
use super::change::{self, Input};
use super::rollback::print_kept;
use crate::cli::change::{DryRun, Settings};
use crate::cli::number;
use crate::cli::spec_flags::{Overlay, SpecFlags};
use crate::ui::events::change::print_diff;
use chain_engine::change::{Options, Request};
use chain_engine::revision;

/// Show what apply would change
///
/// The command takes the same input as the `apply` command and changes nothing.
/// It prints the plan to stderr, including which pods restart and why. It then
/// prints a diff of each object as the API server would store it. Secret values
/// are masked. To use another diff program, set `KUBECTL_EXTERNAL_DIFF`, as for
/// kubectl diff.
///
/// The exit code is 0 if there are no differences, 1 if there are differences,
/// and greater than 1 if the command fails.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Show what applying a file would change
  kubectl chain diff -f chain.yaml

  # Show what a different node count would change
  kubectl chain diff test-chain --nodes 4

  # Show manual changes to the chain's objects
  kubectl chain diff test-chain

  # Show what a rollback to revision 3 would change
  kubectl chain diff test-chain --revision 3")]
pub struct Diff {
    /// Name of the chain, if the file does not set it
    #[arg(value_name = "NAME")]
    pub name: Option<String>,
    /// A chain.yaml, a file of another tool that a plugin supports, a directory, or
    /// - for standard input; may be repeated
    #[arg(short, long, value_name = "FILE")]
    pub filename: Vec<PathBuf>,
    /// Compare with the configuration of this revision
    #[arg(long, value_name = "N", value_parser = number::revision, conflicts_with = "filename", conflicts_with_all = SpecFlags::ids())]
    pub revision: Option<u32>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub spec: SpecFlags,
    /// Adopt existing objects that belong to no chain
    #[arg(help_heading = "Options", long)]
    pub adopt: bool,
    /// Take ownership of fields from other field managers
    #[arg(help_heading = "Options", long)]
    pub force_conflicts: bool,
    /// Keep objects that are no longer part of the chain
    #[arg(help_heading = "Options", long)]
    pub no_prune: bool,
    /// Grant a plugin a permission for this run; may be repeated
    #[arg(help_heading = "Options", long, value_name = "PLUGIN=PERMISSION")]
    pub grant: Vec<String>,
    /// Use the installed or given build of a plugin instead of the chain's build;
    /// may be repeated
    #[arg(help_heading = "Options", long, value_name = "PLUGIN")]
    pub accept_plugin: Vec<String>,
}

impl Diff {
    /// Prints the differences. Returns `true` if there are none.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let options = Options {
            adopt: self.adopt,
            force_conflicts: self.force_conflicts,
            no_prune: self.no_prune,
            grants: self.grant,
            accept_plugins: self.accept_plugin,
            allow_gitops: true,
            old_defaults: chain_render::chain_update::OldDefaults::Follow,
            ..Options::default()
        };
        let settings = Settings::new(options, DryRun::Server);
        let request = if let Some(number) = self.revision {
            let typed = context.matches.subcommand().map(|(_, matches)| matches);
            let mut typed = typed.into_iter().flat_map(clap::ArgMatches::ids);
            if let Some(flag) = typed.find_map(|id| id.as_str().strip_prefix("spec:")) {
                bail!(
                    "--{flag} cannot be used with --revision {number}, which sets the whole configuration"
                );
            }
            let (engine, progress) = (&context.engine, &context.progress);
            let earlier =
                revision::earlier(engine, self.name.as_deref(), Some(number), progress).await?;
            print_kept(&earlier, context);
            engine
                .resolve(Request::new(earlier.file, settings.options), progress)
                .await?
        } else {
            let input = Input {
                name: self.name,
                files: self.filename,
                flags: Overlay::new(self.spec, &context.matches),
            };
            Box::pin(change::resolve(input, &settings, context))
                .await?
                .0
        };
        let (printer, progress) = (&context.printer, &context.progress);
        request.register_plugin_files(false, progress);
        let plan = request.plan(&context.engine, progress).await?;
        for line in chain_engine::change::spec_changes(&plan).await? {
            printer.note(format!("plan: configuration: {line}"));
        }
        // A change that `apply` would refuse can still be shown.
        if let Err(refusal) = chain_engine::change::check_safety(&plan, progress).await {
            printer.warning(with_causes(refusal.as_ref()));
        }
        print_diff(&chain_engine::change::diff(&plan).await?, printer)
    }
}
