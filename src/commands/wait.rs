//! `kubectl chain wait`: waits until chains meet a condition.

use std::time::Duration;

use clap::Args;
use kube::core::Selector;

use super::Context;
use crate::cli::plugin_files::PluginFiles;
use crate::cli::selector;
use crate::ui::sanitize;
use chain_cluster::Connection;
use chain_engine::status::Selection;
use chain_engine::wait::Request;

pub use chain_engine::wait::Condition;

/// Wait until a chain is ready, stopped or deleted
///
/// Exits with 1 if the condition is not met within the timeout. Conditions:
///
///   condition=Ready        nodes are ready and can commit transactions
///   condition=NodesReady   all nodes that are not stopped are ready
///   condition=Stopped      all nodes are stopped and have no pod
///   create                 the chain exists
///   delete                 the chain is deleted and has no pod
///   jsonpath={PATH}=VALUE  a field of `status CHAIN -o json` has this value
#[derive(Debug, Clone, Args)]
#[command(verbatim_doc_comment)]
#[command(after_help = "Examples:
  # Wait until the chain can commit transactions
  kubectl chain wait chain/test-chain --for=condition=Ready --timeout=10m

  # Wait until three nodes are ready
  kubectl chain wait test-chain --for 'jsonpath={.ready}=3'")]
pub struct Wait {
    /// The chain (default: all chains in the namespace)
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Only chains with these labels, e.g. env=prod
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector::parse, conflicts_with = "chain")]
    pub selector: Option<Selector>,
    /// The condition to wait for
    #[arg(
        long = "for",
        value_name = "CONDITION",
        default_value = "condition=Ready"
    )]
    pub condition: Condition,
    /// How long to wait, e.g. 90s or 10m; 0 checks once
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_timeout)]
    pub timeout: Duration,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

fn parse_timeout(text: &str) -> Result<Duration, String> {
    match text {
        "0" | "0s" => Ok(Duration::ZERO),
        _ => crate::cli::number::duration(text),
    }
}

impl Wait {
    /// Waits, and then prints a line for each chain.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let selection = Selection {
            chain: self.chain,
            selector: self.selector,
            all_namespaces: false,
        };
        let request = Request {
            selection,
            condition: self.condition,
            timeout: self.timeout,
        };
        let waiting = context
            .engine
            .wait(&connection, &request, &context.progress);
        for name in Box::pin(waiting).await? {
            let line = format!("chain/{name} condition met");
            context.printer.line(sanitize::one_line(&line))?;
        }
        Ok(true)
    }
}
