//! Manages the addresses at which the nodes of a multi-cluster chain reach each other across clusters.
//!
//! If neither the user's file nor the stack provides an address, the cluster assigns one to the node's Service. A new node's Services
//! are therefore applied first, rendered with a placeholder for each unknown address. The assigned addresses are then read from the
//! clusters and stored in the state record, and everything is rendered again.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::Port;

use super::resolve::ResolvedService;
use chain_model::state::Head;
use chain_runtime::contract::Subject;

/// A dummy value for a node address that is not known yet. It is in the documentation range of RFC 5737. If the generated objects
/// contain this value, only the Services are applied, because they contain no addresses of other nodes.
pub(crate) const PLACEHOLDER: &str = "192.0.2.1:1";

/// The external addresses that the clusters have assigned to Services, keyed by subject ID and then by port name.
pub type Observed = BTreeMap<String, BTreeMap<String, String>>;

/// Returns whether the chain's own pods run in more than one cluster.
pub fn is_multi_cluster(subjects: &[Subject]) -> bool {
    let own = subjects.iter().filter(|subject| is_own(subject));
    let clusters: BTreeSet<&str> = own.map(|subject| subject.cluster.as_str()).collect();
    clusters.len() > 1
}

fn is_own(subject: &Subject) -> bool {
    !subject.foreign && subject.workload.is_some()
}

/// Returns whether nodes in other clusters must reach this port. Metrics are scraped only within a cluster.
pub fn is_for_peers(port: &Port) -> bool {
    port.reach == "peers" && port.purpose != "metrics"
}

/// Fills in missing external addresses of `subjects`. Uses the addresses that were read from the clusters earlier and saved in the
/// chain's state.
pub(crate) fn restore_observed(subjects: &mut [Subject], head: &Head) {
    for subject in subjects.iter_mut().filter(|subject| !subject.foreign) {
        let Some(record) = head.subjects.get(&subject.id) else {
            continue;
        };
        for endpoint in &mut subject.endpoints {
            if endpoint.outside.is_none() {
                endpoint.outside = record.observed.get(&endpoint.port).cloned();
            }
        }
    }
}

/// Sets the placeholder on each endpoint that needs an external address but has no known address.
pub(crate) fn add_placeholders<'a>(
    subjects: &mut [Subject],
    services: impl Iterator<Item = &'a ResolvedService>,
) {
    if !is_multi_cluster(subjects) {
        return;
    }
    let peers: BTreeSet<&str> = services
        .flat_map(|service| &service.plugin.descriptor.ports)
        .filter(|port| is_for_peers(port))
        .map(|port| port.name.as_str())
        .collect();
    for subject in subjects.iter_mut().filter(|subject| is_own(subject)) {
        for endpoint in &mut subject.endpoints {
            if endpoint.outside.is_none() && peers.contains(endpoint.port.as_str()) {
                endpoint.outside = Some(PLACEHOLDER.to_owned());
            }
        }
    }
}

/// Returns the endpoints whose external address is assigned by a cluster, not by the spec or the stack. Each endpoint is returned with
/// its subject.
pub fn assigned<'a>(
    subjects: &'a [Subject],
    head: &'a Head,
) -> impl Iterator<Item = (&'a Subject, &'a chain_runtime::contract::Endpoint)> {
    let own = subjects.iter().filter(|subject| is_own(subject));
    own.flat_map(move |subject| {
        let before = head
            .subjects
            .get(&subject.id)
            .map(|record| &record.observed);
        let endpoints = subject.endpoints.iter().filter(move |endpoint| {
            let outside = endpoint.outside.as_deref();
            outside == Some(PLACEHOLDER)
                || before.is_some_and(|all| {
                    let known = all.get(&endpoint.port).map(String::as_str);
                    known.is_some() && known == outside
                })
        });
        endpoints.map(move |endpoint| (subject, endpoint))
    })
}

/// Stores observed addresses in the state record. Returns whether any address changed.
pub fn remember(head: &mut Head, observed: &Observed) -> bool {
    let mut changed = false;
    for (id, record) in &mut head.subjects {
        if let Some(found) = observed.get(id)
            && *found != record.observed
        {
            record.observed.clone_from(found);
            changed = true;
        }
    }
    changed
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_model::state::SubjectRecord;
    use chain_runtime::contract::Endpoint;

    fn node(name: &str, cluster: &str, outside: Option<&str>) -> Subject {
        Subject {
            id: format!("node/{name}"),
            kind: "node".to_owned(),
            name: name.to_owned(),
            parent: None,
            ordinal: 0,
            born_ms: 0,
            foreign: false,
            cluster: cluster.to_owned(),
            namespace: "n".to_owned(),
            workload: Some(format!("statefulset/{name}")),
            endpoints: vec![Endpoint {
                port: "p2p".to_owned(),
                service: name.to_owned(),
                number: 1,
                outside: outside.map(ToOwned::to_owned),
            }],
            folder: String::new(),
            extra: "{}".to_owned(),
        }
    }

    fn head(observed: &str) -> Head {
        let record = SubjectRecord {
            observed: BTreeMap::from([("p2p".to_owned(), observed.to_owned())]),
            ..SubjectRecord::default()
        };
        let mut head: Head = serde_json::from_value(serde_json::json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
            "phase": "formed", "subjects": {}, "next": {}, "bornMs": 1, "revision": 1
        }))
        .unwrap();
        head.subjects.insert("node/b".to_owned(), record);
        head
    }

    #[test]
    fn a_chain_is_spread_by_its_own_pods_alone() {
        let mut two = [node("a", "", None), node("b", "", None)];
        assert!(!is_multi_cluster(&two));
        two[1].cluster = "west".to_owned();
        assert!(is_multi_cluster(&two));
        two[1].workload = None;
        assert!(!is_multi_cluster(&two));
    }

    #[test]
    fn what_was_said_is_not_what_was_observed() {
        let mut two = [node("a", "", Some("a.example:5")), node("b", "west", None)];
        let known = head("b.example:7");
        restore_observed(&mut two, &known);
        assert_eq!(two[1].endpoints[0].outside.as_deref(), Some("b.example:7"));
        let found: Vec<&str> = assigned(&two, &known)
            .map(|(subject, _)| subject.id.as_str())
            .collect();
        assert_eq!(found, ["node/b"], "the user said the other one");
        two[1].endpoints[0].outside = Some(PLACEHOLDER.to_owned());
        assert_eq!(assigned(&two, &known).count(), 1);
    }

    #[test]
    fn an_address_that_moved_is_remembered_anew() {
        let mut known = head("b.example:7");
        let found = |address: &str| {
            let ports = BTreeMap::from([("p2p".to_owned(), address.to_owned())]);
            Observed::from([("node/b".to_owned(), ports)])
        };
        assert!(!remember(&mut known, &found("b.example:7")));
        assert!(remember(&mut known, &found("b.example:8")));
        assert_eq!(known.subjects["node/b"].observed["p2p"], "b.example:8");
    }
}
