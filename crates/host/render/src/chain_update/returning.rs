//! Decides which private keys a node gets when it is added again after a removal.

use chain_diagnostic::{suggest, text};
use chain_model::state::{Head, PublicData};
use chain_runtime::Note;
use chain_runtime::contract::Subject;

use crate::Resolved;
use crate::run::RunInputs;
use crate::run::replace::{ACTIVATE, GENERATE, keys_of};

/// Handles the private keys of subjects, such as nodes, that are added again after a removal. Returns a copy of `inputs` that tells the
/// plugins to replace outdated keys. Also returns a warning for each node that reuses its old key.
pub(super) fn keys(
    resolved: &Resolved,
    before: Option<&Head>,
    public: &PublicData,
    subjects: &[Subject],
    inputs: &RunInputs,
) -> (RunInputs, Vec<(String, Note)>) {
    let mut inputs = RunInputs {
        consents: inputs.consents.clone(),
        renew: inputs.renew.clone(),
        ..*inputs
    };
    let mut notes = Vec::new();
    let Some(head) = before else {
        return (inputs, notes);
    };
    for subject in subjects {
        let replaceable = || {
            keys_of(resolved.all(), public, &subject.id)
                .into_iter()
                .filter(|(_, key)| key.refusal.is_none())
        };
        if head.has_outdated_keys(&subject.id) {
            let entries = replaceable()
                .flat_map(|(name, _)| [GENERATE, ACTIVATE].map(|prefix| format!("{prefix}{name}")));
            inputs
                .renew
                .entry(subject.id.clone())
                .or_default()
                .extend(entries);
        } else if !head.has_outdated_spec()
            && head
                .subjects
                .get(&subject.id)
                .is_some_and(|record| record.retired)
            && subject
                .workload
                .as_ref()
                .is_some_and(|workload| workload.starts_with("statefulset/"))
            && replaceable().next().is_some()
        {
            let command = suggest!("rotate", subject.name, "--chain", head.chain)
                .in_namespace(&resolved.namespace);
            let note = Note::warning(
                "old-key",
                format!(
                    "{} was removed earlier, and gets its old keys back",
                    subject.name
                ),
            )
            .hint(text!("if a key has leaked, run: {command}"));
            notes.push((resolved.stack.plugin.name().to_owned(), note));
        }
    }
    (inputs, notes)
}
