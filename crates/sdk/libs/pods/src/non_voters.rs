//! The health warning for a chain that has enough nodes to tolerate a failure, but too few validators.

use chain_plugin_sdk::{Diagnostics, Subject, warning};

/// Warns if the failure of one validator would halt the chain, and more validators would prevent that. `candidates` are the nodes that do
/// not vote. Returns one warning for each candidate that must become a validator. Returns no warnings if there are too few candidates to
/// fix the problem.
///
/// The callback `quorum` returns the quorum size for a number of validators. The callback `command` builds the full `kubectl chain` command
/// for the hint.
pub fn warnings(
    validators: usize,
    candidates: &[&Subject],
    quorum: impl Fn(usize) -> usize,
    command: impl Fn(&str) -> String,
) -> Diagnostics {
    let is_enough = |added: &usize| validators + added > quorum(validators + added);
    let missing = (0..=candidates.len()).find(is_enough).unwrap_or(0);
    let failure = match validators {
        0 => return Diagnostics::new(),
        1 => "its only validator".to_owned(),
        count => format!("one of its {count} validators"),
    };
    let notes = candidates.iter().take(missing).map(|Subject { name, .. }| {
        let message = format!("{name} does not vote, and the chain halts if {failure} fails");
        let remedy = command(&format!("run add-validator validator={name}"));
        warning("non-voter", "", message).hint(remedy)
    });
    notes.collect()
}
