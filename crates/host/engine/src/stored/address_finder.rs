//! The addresses of a chain's ports: those in the user's file, else those that the clusters assigned.

use std::collections::{BTreeMap, BTreeSet};

use super::chain_context::ChainContext;
use chain_cluster::addresses::{Addresses, Reach, ServicePort};
use chain_cluster::{ClusterError, Clusters};
use chain_model::spec::NodeEntry;
use chain_render::cluster_addresses::is_for_peers;
use chain_render::run::node_of;
use chain_render::{Resolved, ResolvedService};
use chain_runtime::contract::{Endpoint, Subject};

/// Finds the addresses of the subjects of a chain.
pub struct AddressFinder<'a> {
    subjects: &'a [Subject],
    resolved: &'a Resolved,
    nodes: Vec<NodeEntry>,
    /// By the name of the cluster.
    addresses: BTreeMap<String, Addresses>,
    /// By the name of the port.
    ports: BTreeMap<String, PortUse>,
}

/// What a port is for.
#[derive(Debug, Clone, Copy)]
struct PortUse {
    /// Whether peers of other parties need it.
    for_peers: bool,
    web_socket: bool,
}

impl<'a> AddressFinder<'a> {
    /// Asks the clusters about the Services and Ingresses of a chain.
    ///
    /// # Errors
    /// They may not be listed, or a server does not answer.
    pub async fn read(
        clusters: &Clusters,
        resolved: &'a Resolved,
        services: &[ResolvedService],
        subjects: &'a [Subject],
    ) -> Result<Self, ClusterError> {
        let mut addresses = BTreeMap::new();
        for (name, connection) in clusters.all() {
            let own = subjects
                .iter()
                .filter(|subject| !subject.foreign && subject.cluster == name);
            let namespaces: BTreeSet<String> =
                own.map(|subject| subject.namespace.clone()).collect();
            let route_type = resolved.spec.routes.route_type();
            let found = Addresses::read(connection, &namespaces, &resolved.chain, route_type).await;
            addresses.insert(
                name.to_owned(),
                found.map_err(|error| error.of_cluster(name))?,
            );
        }
        let ports = services
            .iter()
            .flat_map(|service| &service.plugin.descriptor.ports)
            .map(|port| {
                let kind = PortUse {
                    for_peers: is_for_peers(port),
                    web_socket: port.purpose == "ws",
                };
                (port.name.clone(), kind)
            })
            .collect();
        Ok(Self {
            subjects,
            resolved,
            nodes: resolved.spec.node_entries(),
            addresses,
            ports,
        })
    }

    /// As [`read`](Self::read), of a stored chain.
    pub async fn of(chain: &'a ChainContext) -> Result<Self, ClusterError> {
        let subjects = &chain.topology.subjects;
        Self::read(&chain.clusters, &chain.resolved, &chain.services, subjects).await
    }

    /// Whether peers of other parties need the port of this name.
    pub fn is_for_peers(&self, port: &str) -> bool {
        self.ports.get(port).is_some_and(|kind| kind.for_peers)
    }

    /// The address at which other parties reach a port. Node ports are reached at `host`.
    pub fn for_parties(
        &self,
        subject: &Subject,
        endpoint: &Endpoint,
        reach: Reach,
        host: Option<&str>,
    ) -> Option<String> {
        let configured = endpoint.outside.clone().filter(|_| reach == Reach::Outside);
        configured.or_else(|| self.assigned(subject, endpoint, reach, host))
    }

    /// The address that the cluster assigned, whatever the file says.
    pub fn assigned(
        &self,
        subject: &Subject,
        endpoint: &Endpoint,
        reach: Reach,
        host: Option<&str>,
    ) -> Option<String> {
        let addresses = self.addresses.get(&subject.cluster)?;
        let host = host.or_else(|| self.host(subject));
        addresses.of(self.service_port(subject, endpoint), reach, host)
    }

    /// Whether the load balancer of a port has no address yet.
    pub fn is_awaited(&self, subject: &Subject, endpoint: &Endpoint) -> bool {
        let addresses = self.addresses.get(&subject.cluster);
        addresses.is_some_and(|found| found.is_awaited(self.service_port(subject, endpoint)))
    }

    /// The external addresses of the load balancer that publishes a port. `None` without such a Service.
    pub(crate) fn of_load_balancer(
        &self,
        subject: &Subject,
        endpoint: &Endpoint,
    ) -> Option<Vec<&str>> {
        let addresses = self.addresses.get(&subject.cluster)?;
        addresses.of_load_balancer(self.service_port(subject, endpoint))
    }

    /// The subjects of the chain, each own endpoint with the address at which clients outside reach it.
    pub fn subjects_for_clients(&self) -> Vec<Subject> {
        let mut subjects = self.subjects.to_vec();
        for subject in subjects.iter_mut().filter(|subject| !subject.foreign) {
            let found: Vec<Option<String>> = subject
                .endpoints
                .iter()
                .map(|endpoint| {
                    let addresses = self.addresses.get(&subject.cluster);
                    let by_cluster = || {
                        let port = self.service_port(subject, endpoint);
                        addresses?.for_clients(port, self.host(subject))
                    };
                    endpoint.outside.clone().or_else(by_cluster)
                })
                .collect();
            for (endpoint, found) in subject.endpoints.iter_mut().zip(found) {
                endpoint.outside = found;
            }
        }
        subjects
    }

    /// The host that the spec names for the node of a subject, or for its cluster.
    fn host(&self, subject: &Subject) -> Option<&str> {
        let node = node_of(subject, self.subjects).and_then(|node| self.nodes.get(node));
        let of_cluster = || {
            let entry = self.resolved.spec.clusters.get(&subject.cluster)?;
            entry.host.as_deref()
        };
        node.and_then(|node| node.host.as_deref())
            .or_else(of_cluster)
    }

    fn service_port<'b>(&self, subject: &'b Subject, endpoint: &'b Endpoint) -> ServicePort<'b> {
        ServicePort {
            namespace: &subject.namespace,
            service: &endpoint.service,
            port: &endpoint.port,
            number: endpoint.number,
            web_socket: self
                .ports
                .get(&endpoint.port)
                .is_some_and(|kind| kind.web_socket),
        }
    }
}
