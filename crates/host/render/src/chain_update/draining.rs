//! Lets a stack replace a subject in two steps. First, the new subject starts beside the old subject. Then an operation switches over, and
//! the old subject is removed.
//!
//! If a subject's `extra` contains the key `digest`, the state record stores that `extra` and passes it back to `expand`. The stack can
//! therefore keep returning an old subject, with `draining: true`. When an operation stores `{"drained": true}` for the old subject, the
//! host deletes its `extra`, and the stack drops the subject.

use serde_json::Value;

use crate::expand::DIGEST;
use crate::expand::extra_to_record;
use crate::resolve::{Resolved, ResolvedService};
use chain_model::state::{Head, SubjectRecord};
use chain_operate::operate::{hooks, serves};
use chain_runtime::contract::Subject;

const AFTER_READY: &str = "after-ready";

fn has_flag(object: &Value, name: &str) -> bool {
    object.get(name) == Some(&Value::Bool(true))
}

/// Returns whether this subject is being replaced. Such a "draining" subject keeps running until its replacement has taken over.
pub fn is_draining(record: &SubjectRecord) -> bool {
    let extra = record.extra.as_ref();
    extra.is_some_and(|extra| has_flag(extra, "draining"))
}

/// Returns whether the replacement of this subject is complete, so that the old subject can be removed.
pub fn is_drained(record: &SubjectRecord) -> bool {
    is_draining(record) && record.state.values().any(is_drained_state)
}

fn is_drained_state(state: &Value) -> bool {
    has_flag(state, "drained")
}

fn forget(record: &mut SubjectRecord) {
    record.extra = None;
    record.state.retain(|_, state| !is_drained_state(state));
}

/// Deletes the stored `extra` data of each subject whose replacement is complete. The stack's next `expand` call then omits these
/// subjects.
pub(super) fn forget_drained(head: &mut Head) {
    let records = head.subjects.values_mut();
    records.filter(|record| is_drained(record)).for_each(forget);
}

/// Saves each subject's plugin-defined data (`extra`) in the chain's state, if the data has a `digest` field. If the digest has
/// changed, also schedules the `after-ready` hook for that subject.
pub(super) fn record_extras(head: &mut Head, subjects: &[Subject], resolved: &Resolved) {
    let services: Vec<ResolvedService> = resolved.all().cloned().collect();
    for subject in subjects {
        let Some(record) = head.subjects.get_mut(&subject.id) else {
            continue;
        };
        let extra = extra_to_record(subject);
        let has_changed = match (&record.extra, &extra) {
            (Some(before), Some(now)) => before.get(DIGEST) != now.get(DIGEST),
            _ => false,
        };
        if has_changed && hooks(&services, AFTER_READY).any(|(_, hook)| serves(hook, &record.kind))
        {
            record.due.insert(AFTER_READY.to_owned());
        }
        record.extra = extra;
    }
    let records = head.subjects.values_mut();
    records
        .filter(|record| record.retired && is_draining(record))
        .for_each(forget);
}
