//! Compares the stored and the planned subjects, for the hook `before-apply`.

use std::collections::BTreeMap;

use chain_plugin_sdk::before_apply::Arguments;
use chain_plugin_sdk::descriptor::Operation;
use chain_runtime::contract::Subject;

/// Returns the added, changed and removed subjects, or `None` if there are none. Considers only the subject kinds that the hook covers.
pub fn find(hook: &Operation, stored: &[Subject], planned: &[Subject]) -> Option<Arguments> {
    let is_covered = |subject: &&Subject| hook.covers.contains(&subject.kind);
    let mut remaining: BTreeMap<_, _> = stored
        .iter()
        .filter(is_covered)
        .map(|subject| (&subject.id, subject))
        .collect();
    let mut changes = Arguments::default();
    for new in planned.iter().filter(is_covered) {
        if remaining
            .remove(&new.id)
            .is_none_or(|old| old.extra != new.extra || !addresses(old).eq(addresses(new)))
        {
            changes.changed.insert(
                new.id.clone(),
                serde_json::from_str(&new.extra).unwrap_or_default(),
            );
        }
    }
    changes.removed = remaining.into_keys().cloned().collect();
    (changes != Arguments::default()).then_some(changes)
}

fn addresses(subject: &Subject) -> impl Iterator<Item = &String> {
    subject
        .endpoints
        .iter()
        .flat_map(|endpoint| &endpoint.outside)
}
