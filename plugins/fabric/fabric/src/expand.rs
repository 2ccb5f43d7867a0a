//! Expands the user's spec into subjects: organizations with their nodes and users, channels, and chaincodes with their pods.
//!
//! Adding a subject does not affect the others: IDs are derived from names, and existing subjects keep their ordinal and creation time.
//! Lowering a count removes the last subjects.

pub mod chaincode_files;
mod check;
mod new_subjects;
mod orgs;
mod server_settings;
mod servers;
mod shared;

pub use servers::digest;

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_service::fault::refuse;
use fabric_service::kind;
use fabric_service::{CHAIN, extra, port, role};

use self::new_subjects::NewSubjects;
use crate::input::{self, key};
use crate::options::Options;
use crate::removed::Removed;

/// The maximum number of chaincode servers. More would exceed the plugin's memory limit.
const MAX_SERVERS: usize = 100_000;

/// Returns all subjects of the chain.
pub fn expand(
    spec: &ExpandSpec,
    existing: &[Subject],
    next: &BTreeMap<String, u32>,
    now_ms: u64,
) -> Result<Vec<Subject>, Diagnostics> {
    let options = Options::of(&spec.options)?;
    let mut new_subjects = NewSubjects::new(spec, existing, next, now_ms);
    let mut subjects = vec![new_subjects.subject(CHAIN, &spec.chain, None, &spec.namespace)];
    let orgs = orgs::read(spec, &options, existing)?;
    check::namespaces(&orgs, existing, &spec.chain)?;
    for org in &orgs {
        subjects.extend(orgs::subjects(&mut new_subjects, org)?);
    }
    let channels = shared::channels(&mut new_subjects, &orgs)?;
    check_server_count(spec, &orgs, &channels)?;
    let chaincodes = shared::chaincodes(&mut new_subjects, &orgs, &channels)?;
    subjects.extend(channels);
    subjects.extend(chaincodes);
    subjects.extend(shared::brokers(&mut new_subjects)?);
    check::names(&subjects)?;
    check::addresses(&subjects, existing)?;
    let mut extra = Removed::extra(existing, &subjects);
    if let Some(fields) = extra.as_object_mut() {
        // `reset` keeps the state and the volumes of these kinds and roles.
        let kept = [
            kind::ORG,
            kind::USER,
            kind::CA,
            kind::CLI,
            kind::DOCKER,
            kind::SERVER,
            role::MSP,
        ];
        fields.insert("outsideLedger".to_owned(), kept.as_slice().into());
    }
    if let Some(chain) = subjects.first_mut() {
        chain.extra = extra.to_string();
    }
    Ok(subjects)
}

/// Fails if the chain would have too many chaincode servers. Runs before any server is created.
/// Each chaincode has one or two servers for each organization in its channel.
fn check_server_count(
    spec: &ExpandSpec,
    orgs: &[orgs::Org],
    channels: &[Subject],
) -> Result<(), Diagnostics> {
    let builders = spec
        .services
        .iter()
        .filter(|service| service.role == role::CHAINCODE);
    let mut ports = builders.flat_map(|service| &service.ports);
    if !ports.any(|declared| declared.name == port::CHAINCODE) {
        return Ok(());
    }
    let chaincodes = input::list(spec, key::CHAINCODES, |_| input::Chaincode::default())?;
    let replicated = orgs.iter().filter(|org| org.has_replicas());
    let replicated: BTreeSet<String> = replicated.map(orgs::Org::id).collect();
    let mut servers = 0_usize;
    for channel in channels {
        let deployed = chaincodes.iter().flatten().filter(|chaincode| {
            let named = chaincode.channel.as_ref();
            named.map_or(channels.len() == 1, |name| *name == channel.name)
        });
        let deployed = deployed.count();
        if deployed > 0 {
            let members = extra::of::<extra::Channel>(channel)?.orgs;
            let replicas = members.iter().filter(|id| replicated.contains(*id)).count();
            servers = servers.saturating_add(deployed.saturating_mul(members.len() + replicas));
        }
    }
    if servers > MAX_SERVERS {
        let message = format!(
            "too many chaincode servers: {servers}; a chain has at most {MAX_SERVERS}, up to two for each chaincode and member of its channel"
        );
        return Err(refuse("limit", "/chaincodes", message));
    }
    Ok(())
}
