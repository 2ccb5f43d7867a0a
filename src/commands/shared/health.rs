//! The last step of `--wait`: waits until the plugins report that the network can commit transactions.

use std::time::Duration;

use anyhow::bail;
use chain_plugin_sdk::health::PERMANENT;
use tokio::time::Instant;

use super::chain_context::ChainContext;
use super::network_hooks::NetworkHooks;
use crate::ui::{Level, Message, Printer, sanitize};
use chain_cluster::status::Fault;
use chain_runtime::contract::{Diagnostic, Severity};

/// Pause between two checks.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until the `health` hooks report no error, and prints their warnings.
///
/// # Errors
/// A node needs `repair`, an error is permanent, or errors remain after `timeout`.
pub async fn wait(
    chain: &ChainContext,
    timeout: Duration,
    printer: &Printer,
) -> anyhow::Result<()> {
    let lost = Fault::of_lost_volumes(&chain.head, &chain.resolved.namespace);
    if !lost.is_empty() {
        bail!(unhealthy(&chain.head.chain, &lost));
    }
    let running = chain.running()?;
    if running.is_empty() {
        return Ok(());
    }
    let hooks = NetworkHooks::new(chain)?;
    let start = Instant::now();
    let mut reported = String::new();
    loop {
        let notes = hooks.health(&running).await.into_iter();
        let (errors, warnings): (Vec<Diagnostic>, Vec<Diagnostic>) =
            notes.partition(|note| note.severity == Severity::Error);
        let Some(first) = errors.first() else {
            for warning in warnings {
                printer.message(&Message::new(Level::Warning, warning.message).hint(warning.hint));
            }
            return Ok(());
        };
        if start.elapsed() >= timeout || errors.iter().any(|error| error.code == PERMANENT) {
            let faults: Vec<Fault> = errors.into_iter().map(fault).collect();
            bail!(unhealthy(&chain.head.chain, &faults));
        }
        if first.message != reported {
            reported.clone_from(&first.message);
            let reason = sanitize::one_line(&reported);
            printer.note(&format!("waiting for the network: {reason}"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Converts a diagnostic of a plugin to a health problem.
pub fn fault(note: Diagnostic) -> Fault {
    Fault {
        message: note.message,
        hint: note.hint,
    }
}

/// The error text: all problems, then each distinct hint once.
fn unhealthy(chain: &str, faults: &[Fault]) -> String {
    let messages: Vec<&str> = faults.iter().map(|fault| fault.message.as_str()).collect();
    let mut hints: Vec<&str> = Vec::new();
    for hint in faults.iter().filter_map(|fault| fault.hint.as_deref()) {
        if !hints.contains(&hint) {
            hints.push(hint);
        }
    }
    let problems = format!("chain `{chain}` is not healthy: {}", messages.join("\n"));
    if hints.is_empty() {
        problems
    } else {
        format!("{problems}\nhint: {}", hints.join("\n"))
    }
}
