//! The rules for changes of a chain that `clone` has made.

use std::borrow::Cow;

use chain_diagnostic::diagnostic;
use chain_model::state::{Head, copy};
use chain_operate::observe::is_observed;
use chain_runtime::Note;
use chain_runtime::contract::Subject;

use super::stages::Notes;
use super::{ChainUpdateError, RunSettings};
use crate::parties::PartyChange;
use crate::resolve::{Resolved, ResolvedService};

/// Makes the original's chain file usable for a copy. Refuses other clusters and parties, which need external addresses.
pub(super) fn detach(
    resolved: &mut Cow<'_, Resolved>,
    settings: &RunSettings<'_>,
    notes: &mut Notes,
) -> Result<(), ChainUpdateError> {
    let refuse = |what: &str| {
        let message = diagnostic!(
            "chain `{}` is an isolated copy, and cannot have {what}",
            resolved.chain
        );
        Err(ChainUpdateError::Fixed(message))
    };
    if matches!(settings.party, Some(PartyChange::Joins(_))) {
        return refuse("a new party");
    }
    if !resolved.spec.clusters.is_empty() {
        return refuse("`clusters`");
    }
    let stack = resolved.stack.plugin.name().to_owned();
    for key in copy::detach(&mut resolved.to_mut().spec) {
        notes.push((
            stack.clone(),
            Note::warning("copy", format!("`{key}` has no effect on a copy")),
        ));
    }
    Ok(())
}

/// Keeps the new nodes of a copy with new keys stopped until they have the data of a peer. They would reject the original's blocks.
pub(super) fn hold_new_nodes(
    head: &mut Head,
    before: &Head,
    resolved: &Resolved,
    subjects: &[Subject],
) {
    if head.cannot_sync() {
        let services: Vec<ResolvedService> = resolved.all().cloned().collect();
        let is_new = |id: &String| before.subjects.get(id).is_none_or(|record| record.retired);
        let nodes = subjects
            .iter()
            .filter(|node| is_new(&node.id) && is_observed(&services, &node.kind));
        let entries: Vec<_> = nodes.map(|node| (node.id.clone(), String::new())).collect();
        head.edit_journal(|journal| journal.repairing.extend(entries));
    }
}
