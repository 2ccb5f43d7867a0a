//! Asks before a change removes something from the ledger.

use anyhow::bail;
use chain_engine::change::Plan;

use crate::commands::Context;
use crate::ui::{question, sanitize};

/// Fails if a user at a terminal declines. Commands such as `scale` name the removal themselves, so they do not ask.
pub(super) async fn confirm(plan: &Plan, context: &Context) -> anyhow::Result<()> {
    let printer = context.printer.clone();
    if !matches!(context.engine.command.as_str(), "apply" | "rollback")
        || !question::is_interactive(&printer)
    {
        return Ok(());
    }
    let removals = plan.ledger_removals().await?;
    if removals.is_empty() {
        return Ok(());
    }
    printer.note("This change updates the ledger:");
    for removal in &removals {
        printer.note(&format!("  {}", sanitize::one_line(removal)));
    }
    // The lock must be renewed while the user decides.
    let answer =
        tokio::task::spawn_blocking(move || question::ask(&printer, "Continue? [y/N]", ""))
            .await??;
    if !["y", "yes"].contains(&answer.to_lowercase().as_str()) {
        bail!("chain `{}` was not changed", plan.resolved().chain);
    }
    Ok(())
}
