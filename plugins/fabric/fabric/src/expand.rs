//! From the user's spec to subjects: organisations with their nodes and users, channels, chaincodes and their pods.
//!
//! Stable when something is added: an id is made of names, and existing subjects keep their ordinal and time of
//! creation. A lower count removes the last ones.

mod check;
mod new_subjects;
mod orgs;
mod server_settings;
mod servers;
mod shared;

use std::collections::BTreeMap;

use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_service::CHAIN;

use self::new_subjects::NewSubjects;
use crate::options::Options;

/// All subjects of the chain.
pub fn expand(
    spec: &ExpandSpec,
    existing: &[Subject],
    next: &BTreeMap<String, u32>,
    now_ms: u64,
) -> Result<Vec<Subject>, Diagnostics> {
    let options = Options::of(&spec.options)?;
    let mut new_subjects = NewSubjects::new(spec, existing, next, now_ms);
    let mut subjects = vec![new_subjects.subject(CHAIN, &spec.chain, None, &spec.namespace)];
    let orgs = orgs::read(spec, &options)?;
    check::namespaces(&orgs, existing, &spec.chain)?;
    for org in &orgs {
        subjects.extend(orgs::subjects(&mut new_subjects, org)?);
    }
    let channels = shared::channels(&mut new_subjects, &orgs)?;
    let chaincodes = shared::chaincodes(&mut new_subjects, &orgs, &channels)?;
    subjects.extend(channels);
    subjects.extend(chaincodes);
    subjects.extend(shared::brokers(&mut new_subjects)?);
    check::names(&subjects)?;
    check::addresses(&subjects, existing)?;
    Ok(subjects)
}
