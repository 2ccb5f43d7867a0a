//! `kubectl chain wait`: waits until chains meet a condition.

mod condition;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::bail;
use clap::Args;
use kube::core::Selector;
use tokio::time::Instant;

pub use self::condition::Condition;
use super::Context;
use super::status::{SeenChains, Selection, can_be_probed};
use crate::cli::selector;
use crate::ui::{DistinctNotes, Printer, sanitize};
use chain_cluster::Connection;
use chain_cluster::error::one_line;
use chain_engine::operate::health;
use chain_engine::stored::ChainContext;
use chain_process::suggestion::suggest;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The time that one check gets even if the timeout has passed.
const MIN_CHECK_TIME: Duration = Duration::from_secs(10);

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
    /// Load a plugin from a .wasm file; may be repeated
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<std::path::PathBuf>,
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
        context.engine.catalog.add_files(&self.plugins)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let chains = Selection {
            chain: self.chain,
            selector: self.selector,
            all_namespaces: false,
        };
        let waiting = until(&self.condition, &chains, self.timeout, &connection, context);
        for name in Box::pin(waiting).await? {
            let line = format!("chain/{name} condition met");
            context.printer.line(&sanitize::one_line(&line))?;
        }
        Ok(true)
    }
}

/// Waits until all chains that `selection` shows meet the condition, and returns their names.
///
/// # Errors
/// The timeout expires, the first check fails, or no chain exists and the condition needs one.
pub(super) async fn until(
    condition: &Condition,
    selection: &Selection,
    timeout: Duration,
    connection: &Connection,
    context: &Context,
) -> anyhow::Result<BTreeSet<String>> {
    let start = Instant::now();
    let remaining = || timeout.saturating_sub(start.elapsed());
    let (silent, notes) = (Printer::silent(), DistinctNotes::default());
    let mut names: BTreeSet<String> = selection.chain.iter().cloned().collect();
    let mut is_first = true;
    let seen = loop {
        let printer = if is_first { &context.printer } else { &silent };
        let reading = selection.read_matching(&context.engine.connect, connection, printer);
        let limit = remaining().max(MIN_CHECK_TIME);
        let reason = match tokio::time::timeout(limit, Box::pin(reading)).await {
            Ok(Ok(seen)) => {
                names.extend(seen.chains.iter().map(|chain| chain.name.clone()));
                match unmet(condition, selection, &seen, connection)? {
                    Some(reason) => reason,
                    None => break seen,
                }
            }
            Ok(Err(error)) if is_first => return Err(error),
            Ok(Err(error)) => one_line(error.as_ref()),
            Err(_) => "the API server does not respond".to_owned(),
        };
        let reason = sanitize::one_line(&reason);
        if remaining().is_zero() {
            let status = suggest!("status").with(&selection.chain);
            bail!("timed out after {timeout:?}: {reason}\nhint: for details, run: {status}");
        }
        notes.once(&context.printer, format!("waiting: {reason}"));
        is_first = false;
        tokio::time::sleep(POLL_INTERVAL.min(remaining())).await;
    };
    if *condition == Condition::Ready {
        for (home, head) in seen.heads.iter().filter(|(_, head)| can_be_probed(head)) {
            let chain = ChainContext::current(&context.engine, home, &head.chain).await?;
            Box::pin(health::wait(&chain, remaining(), &context.progress)).await?;
        }
    }
    Ok(names)
}

/// Returns why the first of the chains does not meet the condition, or `None` if all do.
fn unmet(
    condition: &Condition,
    selection: &Selection,
    seen: &SeenChains,
    connection: &Connection,
) -> anyhow::Result<Option<String>> {
    match (condition, seen.chains.is_empty()) {
        (Condition::Deleted, true) => Ok(None),
        (Condition::Created, true) => Ok(Some("the chain does not exist".to_owned())),
        (_, true) => Err(selection.no_chain(connection, &seen.deleted)),
        (_, false) => Ok(seen.chains.iter().find_map(|chain| {
            let reason = condition.unmet(chain)?;
            Some(format!("chain/{}: {reason}", chain.name))
        })),
    }
}
