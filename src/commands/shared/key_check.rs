//! A chain whose keys are lost is not changed: a missing vault is an error before anything is written.

use std::fmt::Write as _;

use anyhow::bail;

use crate::ui::{Level, Message, Printer};
use chain_cluster::vaults::{KnownSecrets, restore_hint};
use chain_model::state::Head;

/// Refuses a change of a chain that has lost a vault; with `stops`, for a change that only stops pods, this is a
/// warning. No key is read.
///
/// # Errors
/// Which Secrets are missing, and whose keys they hold.
pub fn check(
    secrets: &KnownSecrets,
    head: &Head,
    stops: bool,
    printer: &Printer,
) -> anyhow::Result<()> {
    for place in secrets.forbidden_namespaces() {
        printer.note(&format!(
            "cannot check whether the keys of chain {} exist: no permission to list Secrets in {place}",
            head.chain
        ));
    }
    let lost = secrets.lost(head);
    if lost.is_empty() {
        return Ok(());
    }
    let mut text = format!("keys of chain `{}` are missing:", head.chain);
    for vault in &lost {
        let _ = write!(text, "\n  {vault}");
    }
    let restore = restore_hint(&lost);
    if stops {
        let hint = format!("nodes cannot start again without their keys, and {restore}");
        printer.message(&Message::new(Level::Warning, text).hint(Some(hint)));
        return Ok(());
    }
    bail!("{text}\nhint: {restore}\nhint: after you restore the keys, run the same command again")
}
