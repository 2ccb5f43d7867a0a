//! `kubectl chain create`: creates a chain.

use std::path::PathBuf;

use clap::Args;

use super::Context;
use super::change::{self, Input};
use crate::cli::change::Change;
use crate::cli::spec_flags::Overlay;
use chain_render::chain_update::Verb;

/// Create a chain
///
/// Without arguments, creates the chain test-chain with three nodes of the default
/// stack. If the chain was deleted, the command recreates it with its keys and
/// volumes. For a deleted or existing chain, flags and files must match the stored
/// configuration. To change a chain, use the `apply` command.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Create a Besu network with four validators, and wait until it is ready
  kubectl chain create demo --stack evm --nodes 4 --wait

  # Create a Fabric network with two organizations
  kubectl chain create demo --stack fabric --orgs 2

  # Print a chain.yaml that includes all defaults
  kubectl chain create --stack evm --dry-run=client -o spec > chain.yaml

  # Write the manifests to a directory instead of a cluster
  kubectl chain create -f chain.yaml --output-dir ./demo")]
pub struct Create {
    /// Name of the chain (default: test-chain)
    #[arg(value_name = "NAME")]
    pub name: Option<String>,
    /// A chain.yaml, a file of another tool that a plugin supports, a directory, or - for standard input; may be repeated
    #[arg(short, long, value_name = "FILE")]
    pub filename: Vec<PathBuf>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub change: Change,
}

impl Create {
    /// Creates the chain.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let (flags, settings) = self.change.into_settings(Verb::Create);
        let input = Input {
            name: self.name,
            files: self.filename,
            flags: Overlay::new(flags, &context.matches),
        };
        change::run(input, &settings, context).await
    }
}
