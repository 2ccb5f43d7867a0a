//! `kubectl chain scale`: changes the number of nodes of an existing chain.

use std::time::Duration;

use anyhow::bail;
use clap::{Arg, ArgGroup, Args, Command};

use super::Context;
use super::change::{self, Input};
use crate::cli::change::{DryRun, Settings};
use crate::cli::number;
use crate::cli::plugin_files::PluginFiles;
use crate::cli::spec_flags::Overlay;
use chain_cluster::Connection;
use chain_diagnostic::{diagnostic, suggest, text};
use chain_engine::Progress;
use chain_engine::change::Options;
use chain_engine::stored::home_connection;
use chain_model::state::Phase;
use chain_runtime::Catalog;

/// The group of the flags that set a count.
const COUNTS: &str = "counts";

/// Change the number of nodes of a chain
///
/// Works like `apply`, but accepts only node counts. It runs the same quorum
/// checks, but it never creates a chain. The keys and volumes of removed nodes
/// are kept.
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new(COUNTS).multiple(true))]
#[command(after_help = "Examples:
  # Run five nodes, and wait until they are ready
  kubectl chain scale test-chain --nodes 5 --wait

  # Preview the removal of a node
  kubectl chain scale test-chain --replicas 4 --dry-run")]
pub struct Scale {
    /// The chain, if the namespace has several
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Number of nodes
    #[arg(long, visible_alias = "replicas", value_name = "N", value_parser = number::count, group = COUNTS)]
    pub nodes: Option<u64>,
    /// Only show what would change
    #[arg(long, value_enum, value_name = "WHERE", default_value = "none", num_args = 0..=1, default_missing_value = "server", require_equals = true)]
    pub dry_run: DryRun,
    /// Wait until all nodes are ready and the network can commit transactions
    #[arg(long)]
    pub wait: bool,
    /// Timeout for each wait, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Remove nodes even if the chain loses quorum
    #[arg(long)]
    pub allow_quorum_loss: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

/// Adds a count flag for each kind of node whose number a stack lets the user set. These flags have the same clap IDs as in `apply`.
pub(crate) fn with_count_flags(mut command: Command, catalog: &Catalog) -> Command {
    for stack in catalog.stacks().map(|plugin| &plugin.descriptor) {
        let has_pods = |name: &String| stack.rollout.iter().any(|group| group.kinds.contains(name));
        for kind in stack.kinds.iter().filter(|kind| has_pods(&kind.name)) {
            let flag = kind.flag.as_str();
            let is_taken = command.get_arguments().any(|arg| {
                let aliases = arg.get_all_aliases().unwrap_or_default();
                arg.get_long() == Some(flag) || aliases.contains(&flag)
            });
            if flag.is_empty() || is_taken {
                continue;
            }
            let summary = kind.summary.split(" (default").next().unwrap_or_default();
            let arg = Arg::new(format!("spec:{flag}"))
                .long(flag.to_owned())
                .value_name("N")
                .value_parser(|text: &str| number::count(text).map(|count| count.to_string()))
                .allow_negative_numbers(true)
                .group(COUNTS)
                .help(summary.to_owned())
                .help_heading(format!("Stack {}", stack.stack));
            command = command.arg(arg);
        }
    }
    command
}

impl Scale {
    /// Applies the new counts.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        // Check manually that the user passed a count flag. A required clap group could do this, but it would list the flags of all stacks
        // in the usage line.
        let typed = context.matches.subcommand();
        if !typed.is_some_and(|(_, flags)| flags.contains_id(COUNTS)) {
            bail!(
                diagnostic!("scale needs a count, such as --nodes 4").hint(text!(
                    "to list the flags, run: {}",
                    suggest!("scale", "--help")
                ))
            );
        }
        self.plugins.add_to(&mut context.engine.catalog)?;
        let connection = Connection::open(&context.engine.connect).await?;
        // Print no progress here, because the change prints the same note about the primary namespace later.
        let silent = Progress::default();
        let found = home_connection::find(&connection, self.chain.as_deref(), &silent).await?;
        let name = found.head.chain;
        if found.head.phase == Phase::Tombstone {
            bail!(diagnostic!("chain `{name}` was deleted").hint(text!(
                "to recreate it from its keys and volumes, run: {}",
                suggest!("create", name)
            )));
        }
        let options = Options {
            refuse_pending: true,
            wait: self.wait,
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
            ..Options::default()
        };
        let input = Input {
            name: Some(name),
            files: Vec::new(),
            flags: Overlay::of_counts(self.nodes, &context.matches),
        };
        change::run(input, &Settings::new(options, self.dry_run), context).await
    }
}
