//! Finds the items and files of a role that other plugins mount in their containers. A new plugin for the role must provide them too,
//! or the pods cannot be rendered.

use std::collections::{BTreeMap, BTreeSet};

use super::SubjectExample;
use crate::sample_chain::SampleChain;
use chain_operate::run_state::covers;
use chain_runtime::contract::Content;

/// Finds the keys, certificates and files that `role` provides to other plugins in the sample chain. Copies them into the example values
/// (`subjects`).
pub(super) fn add_what_others_use(
    subjects: &mut BTreeMap<String, SubjectExample>,
    sample: &SampleChain,
    role: &str,
) {
    let outcome = &sample.outcome;
    let used = used(sample, role);
    let is_used = |subject: &str, name: &str| {
        let mut names = used.get(subject).into_iter().flatten();
        names.any(|used| covers(used, name))
    };
    for (address, item) in &outcome.items {
        if address.role == role && is_used(&address.subject, &address.name) {
            let text = item.bytes.as_deref().filter(|_| !item.secret).map(text);
            let example = subjects.entry(address.subject.clone()).or_default();
            example.keep.insert(address.name.clone(), text);
        }
    }
    for (address, bytes) in &outcome.configured {
        if address.role == role && is_used(&address.subject, &address.name) {
            let example = subjects.entry(address.subject.clone()).or_default();
            example.files.insert(address.name.clone(), text(bytes));
        }
    }
    for part in &outcome.parts {
        if role_of(sample, part.service) != role {
            continue;
        }
        for file in &part.rendered.files {
            if let Content::Bytes(bytes) = &file.content
                && is_used(&part.subject, &file.name)
            {
                let example = subjects.entry(part.subject.clone()).or_default();
                example.files.insert(file.name.clone(), text(bytes));
            }
        }
    }
}

/// Finds the keys, certificates and files that `role` provides to other roles in the sample chain. Returns their names, grouped by subject
/// ID.
pub(crate) fn used<'a>(
    sample: &'a SampleChain,
    role: &str,
) -> BTreeMap<&'a str, BTreeSet<&'a str>> {
    let mut used: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for part in &sample.outcome.parts {
        if role_of(sample, part.service) == role {
            continue;
        }
        for from in part.rendered.references().filter(|from| from.role == role) {
            used.entry(&from.subject).or_default().insert(&from.name);
        }
    }
    used
}

fn role_of(sample: &SampleChain, service: usize) -> &str {
    let services = &sample.outcome.services;
    services
        .get(service)
        .map_or("", |resolved| resolved.role.as_str())
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
