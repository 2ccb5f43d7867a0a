//! Moves the subjects of a copy between its own namespaces and those of the original.
//!
//! The stack expands the spec as if the chain were the original. Names that it derives from a namespace, such as those in certificates,
//! then match the copied ledger.

use chain_model::state::copy::CopyRecord;
use chain_plugin_sdk::clone::{EXTRA, Original};
use chain_runtime::contract::Subject;
use serde_json::{Value, json};

/// Moves the stack's subjects to the copy's namespaces, and removes their external addresses.
pub(super) fn relocate(subjects: &mut [Subject], copy: &CopyRecord, home: &str) {
    let mut original = Original {
        addresses: copy.addresses.clone(),
        ..Original::default()
    };
    for subject in &mut *subjects {
        let own = copy.namespace(&subject.namespace, home);
        original
            .namespaces
            .insert(own.clone(), std::mem::replace(&mut subject.namespace, own));
        for endpoint in &mut subject.endpoints {
            endpoint.outside = None;
        }
    }
    if let Some(chain) = subjects.iter_mut().find(|subject| subject.kind == "chain") {
        let mut extra: Value = serde_json::from_str(&chain.extra).unwrap_or_else(|_| json!({}));
        chain_model::object::set(&mut extra, &[], EXTRA, json!(original));
        chain.extra = extra.to_string();
    }
}
