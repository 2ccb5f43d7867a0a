//! Earlier releases did not store the `extra` of subjects.

use crate::expand::expand;
use crate::expand::extra_to_record;
use crate::resolve::Resolved;
use chain_model::state::{Head, Revision};
use chain_runtime::Runtime;
use chain_runtime::contract::Subject;

/// Recomputes each subject's plugin-defined data (`extra`), which older versions of this program did not store. To do so, calls the
/// stack's `expand` with the lists from the last revision's spec.
///
/// The data is needed when the user changes such a list. Without the data, the stack would update a changed subject in place, instead
/// of starting a replacement beside it.
pub(crate) fn recover_extras(
    head: &mut Head,
    last: &Revision,
    resolved: &Resolved,
    foreign: Vec<Subject>,
    runtime: &Runtime,
) {
    if head.subjects.values().any(|record| record.extra.is_some()) {
        return;
    }
    let mut kinds = resolved.spec.kinds.clone();
    for kind in &resolved.stack.plugin.descriptor.kinds {
        match last.spec.get(&kind.key) {
            Some(entries) if kinds.contains_key(&kind.key) => {
                kinds.insert(kind.key.clone(), entries.clone());
            }
            _ => {}
        }
    }
    if kinds == resolved.spec.kinds {
        return;
    }
    let mut earlier = resolved.clone();
    earlier.spec.kinds = kinds;
    // Ignore errors, because the old spec entries may be invalid with the new services. None of the old subjects is then kept running.
    let subjects = expand(&earlier, Some(head), foreign, head.born_ms, runtime).unwrap_or_default();
    for subject in &subjects {
        if let Some(record) = head.subjects.get_mut(&subject.id) {
            record.extra = extra_to_record(subject);
        }
    }
}
