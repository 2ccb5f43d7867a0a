//! The ports at which other parties reach this party.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use chain_cluster::Clusters;
use chain_cluster::assigned_ports::{ExternalPorts, external_ports};
use chain_cluster::live::LiveObjects;
use chain_cluster::object_api::ApiKind;
use chain_model::state::{Head, ObjectId};
use chain_render::Resolved;
use chain_render::cluster_addresses::is_for_peers;
use chain_runtime::contract::Subject;
use serde_json::{Value, json};

/// The name of the entry that stores [`NodePorts`] in the chain's state.
const MARK: &str = "chain.dev/exported-ports";

/// Services by their IDs.
pub type Services = BTreeMap<ObjectId, Value>;

/// The node ports that other parties know, by Service.
#[derive(PartialEq)]
pub struct NodePorts(BTreeMap<String, ExternalPorts>);

impl NodePorts {
    pub fn of(head: &Head) -> Self {
        Self(head.parsed_mark("chain", MARK).unwrap_or_default())
    }

    /// Returns the ports of live Services. `home` is the chain's primary namespace.
    pub(crate) fn of_services(services: &Services, home: &str) -> Self {
        let all = services
            .iter()
            .map(|(id, service)| (key(id, home), external_ports(service)));
        Self(all.filter(|(_, ports)| !ports.is_empty()).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn get(&self, service: &ObjectId, home: &str) -> ExternalPorts {
        self.0.get(&key(service, home)).cloned().unwrap_or_default()
    }

    pub fn store(&self, head: &mut Head) {
        head.set_mark("chain", MARK, (!self.is_empty()).then(|| json!(self.0)));
    }
}

/// Returns the map key for a Service, in the form `CLUSTER/NAMESPACE/NAME`. The primary namespace is written as an empty string,
/// because a restore can move the chain to another namespace.
fn key(id: &ObjectId, home: &str) -> String {
    let namespace = if id.cluster.is_empty() && id.namespace == home {
        ""
    } else {
        &id.namespace
    };
    format!("{}/{namespace}/{}", id.cluster, id.name)
}

/// Lists the Services in the namespaces of a chain's nodes.
pub(crate) async fn live_services(clusters: &Clusters, head: &Head) -> Result<Services> {
    let mut services = Services::new();
    for (cluster, connection) in clusters.all() {
        let nodes = head
            .subjects
            .values()
            .filter(|record| record.pod && !record.retired && record.cluster == cluster);
        let wanted = nodes
            .filter_map(|node| Some((ApiKind::known("", "Service")?, node.namespace.clone())))
            .collect();
        let live = LiveObjects::list(connection, cluster, &head.chain, &wanted).await?;
        services.extend(
            live.iter()
                .map(|(id, service)| (id.clone(), service.clone())),
        );
    }
    Ok(services)
}

/// Returns the names of the ports that other parties connect to. If a node has no peer-to-peer port, other nodes connect to its RPC port.
pub fn dialed<'a>(resolved: &'a Resolved, subjects: &[Subject]) -> BTreeSet<&'a str> {
    let mut names = BTreeSet::new();
    for subject in super::own_subjects(subjects) {
        let declared = resolved
            .all()
            .flat_map(|service| &service.plugin.descriptor.ports);
        let ports = declared.filter(|port| {
            subject
                .endpoints
                .iter()
                .any(|endpoint| endpoint.port == port.name)
        });
        let (mut dialed, others): (Vec<_>, Vec<_>) = ports.partition(|port| is_for_peers(port));
        if dialed.is_empty() {
            dialed.extend(
                others
                    .into_iter()
                    .filter(|port| port.reach == "clients" && port.purpose == "rpc"),
            );
        }
        names.extend(dialed.into_iter().map(|port| port.name.as_str()));
    }
    names
}
