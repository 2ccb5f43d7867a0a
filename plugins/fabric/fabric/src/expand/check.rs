//! Checks for Service name clashes within a namespace, and for names that Kubernetes rejects.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_service::fault::{refuse, refuse_with};
use fabric_service::{Network, kind};

use super::orgs::Org;
use crate::exposure::main_port;

/// Rejects a new organization if it reuses the namespace of an existing organization that the spec no longer lists.
/// Their pods and volumes would have the same names.
/// The two are most likely the same organization, because earlier releases converted non-ASCII organization names differently.
pub fn namespaces(orgs: &[Org], existing: &[Subject], chain: &str) -> Result<(), Diagnostics> {
    let there = |name: &str| {
        existing
            .iter()
            .any(|subject| subject.id == format!("{}/{name}", kind::ORG))
    };
    for org in orgs
        .iter()
        .filter(|org| org.has_own_namespace && !there(&org.entry.name))
    {
        let own =
            |subject: &&Subject| subject.kind == kind::ORG && subject.namespace == org.namespace;
        let Some(other) = existing.iter().find(own) else {
            continue;
        };
        let message = format!(
            "organization {} would use namespace {}, which belongs to {} in this chain",
            org.entry.name, org.namespace, other.name
        );
        let hint = format!(
            "if they are the same organization, use the name from the chain's spec: kubectl chain get {chain} -o yaml"
        );
        let path = format!("{}/name", org.path);
        return Err(refuse_with("name", &path, message, hint));
    }
    Ok(())
}

/// Fails if two subjects would use the same Service.
pub fn names(subjects: &[Subject]) -> Result<(), Diagnostics> {
    let mut taken: BTreeMap<(&str, &str), &str> = BTreeMap::new();
    for subject in subjects
        .iter()
        .filter(|subject| Network::replica_of(subject).is_none())
    {
        let Some(endpoint) = subject.endpoints.first() else {
            continue;
        };
        let place = (subject.namespace.as_str(), endpoint.service.as_str());
        if let Some(other) = taken.insert(place, &subject.name) {
            let message = format!(
                "{other} and {} would both use Service {} in namespace {}",
                subject.name, endpoint.service, subject.namespace
            );
            return Err(refuse("name", "", message));
        }
    }
    Ok(())
}

/// Fails if a new node has the same external address as another node, because an address can reach only one node.
pub fn addresses(subjects: &[Subject], existing: &[Subject]) -> Result<(), Diagnostics> {
    let is_new = |subject: &Subject| existing.iter().all(|old| old.id != subject.id);
    let mut taken: BTreeMap<&str, &Subject> = BTreeMap::new();
    for subject in subjects {
        let Some(main) = main_port(&subject.kind) else {
            continue;
        };
        let endpoint = subject
            .endpoints
            .iter()
            .find(|endpoint| endpoint.port == main);
        let Some(address) = endpoint.and_then(|endpoint| endpoint.outside.as_deref()) else {
            continue;
        };
        let Some(other) = taken.insert(address, subject) else {
            continue;
        };
        if is_new(subject) || is_new(other) {
            let message = format!(
                "{} and {} would both have the address {address}",
                other.name, subject.name
            );
            let hint = "give each node its own `host`, or a different port with `host: HOST:PORT`";
            return Err(refuse_with("host", "/orgs", message, hint));
        }
    }
    Ok(())
}
