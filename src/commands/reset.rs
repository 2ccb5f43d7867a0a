//! `kubectl chain reset`: gives a development chain an empty ledger.

use std::time::Duration;

use chain_cluster::Connection;
use clap::Args;

use super::Context;
use crate::cli::plugin_files::PluginFiles;

/// Give a development chain an empty ledger
///
/// Deletes all blocks, and starts the chain again with the same keys, accounts,
/// addresses, channels and chaincodes. Applications need no new settings. The
/// command waits until the chain commits.
///
/// It refuses a copy, and a chain that has other parties or the production profile.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Start over without a prompt, for example before each test run
  kubectl chain reset test-chain -y")]
pub struct Reset {
    /// Name of the chain
    #[arg(value_name = "NAME")]
    pub name: String,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Timeout for each step, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

impl Reset {
    /// Resets the chain.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        context.engine.consent = context.consent(self.yes);
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = context.read_chain(&connection, Some(&self.name)).await?;
        let interrupt = crate::cli::signal::listen(
            &context.printer,
            "cleaning up before exiting",
            "run the same command again to finish",
        );
        Box::pin(chain_commands::reset::run(
            &context.engine,
            &chain,
            self.timeout,
            &interrupt,
            &context.progress,
        ))
        .await?;
        context.printer.line(format!("chain/{} reset", self.name))?;
        Ok(true)
    }
}
