//! Finds the addresses of a chain's ports. Addresses in the user's file take precedence over addresses that the clusters assigned.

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
    /// The assigned addresses, by cluster name.
    addresses: BTreeMap<String, Addresses>,
    /// The purpose of each port, by port name.
    ports: BTreeMap<String, PortUse>,
}

/// The purpose of a port.
#[derive(Debug, Clone, Copy)]
struct PortUse {
    /// Whether the nodes of other parties need to connect to the port.
    for_peers: bool,
    web_socket: bool,
}

impl<'a> AddressFinder<'a> {
    /// Reads a chain's Services and Ingresses from its clusters. Fails if they cannot be listed.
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

    /// Like [`read`](Self::read), for a stored chain.
    pub async fn of(chain: &'a ChainContext) -> Result<Self, ClusterError> {
        let subjects = &chain.topology.subjects;
        Self::read(&chain.clusters, &chain.resolved, &chain.services, subjects).await
    }

    /// Returns whether the nodes of other parties need to connect to the named port.
    pub fn is_for_peers(&self, port: &str) -> bool {
        self.ports.get(port).is_some_and(|kind| kind.for_peers)
    }

    /// Returns the address at which other parties can reach a port. If the port is exposed through a `NodePort` Service, the argument
    /// `host` sets the host part of the address.
    pub(crate) fn for_parties(
        &self,
        subject: &Subject,
        endpoint: &Endpoint,
        reach: Reach,
        host: Option<&str>,
    ) -> Option<String> {
        let configured = endpoint.outside.clone().filter(|_| reach == Reach::Outside);
        configured.or_else(|| self.assigned(subject, endpoint, reach, host))
    }

    /// Returns the address that the cluster assigned, ignoring any address in the file.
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

    /// Returns whether a port's load balancer is still waiting for an address.
    pub fn is_awaited(&self, subject: &Subject, endpoint: &Endpoint) -> bool {
        let addresses = self.addresses.get(&subject.cluster);
        addresses.is_some_and(|found| found.is_awaited(self.service_port(subject, endpoint)))
    }

    /// Returns the external addresses of the load balancer that exposes a port. Returns `None` if no `LoadBalancer` Service exposes the
    /// port.
    pub(crate) fn of_load_balancer(
        &self,
        subject: &Subject,
        endpoint: &Endpoint,
    ) -> Option<Vec<&str>> {
        let addresses = self.addresses.get(&subject.cluster)?;
        addresses.of_load_balancer(self.service_port(subject, endpoint))
    }

    /// Returns a copy of the chain's subjects, such as its nodes. In the copy, each of this party's endpoints has the address that clients
    /// outside the cluster must use.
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

    /// Returns the host name that the spec configures for a subject. The node's own `host` field takes precedence over the `host` field of
    /// its cluster.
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
