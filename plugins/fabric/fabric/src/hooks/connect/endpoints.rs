//! The endpoints of this party: one each for the peers, the orderers and the CA server of an organization.

use chain_plugin_sdk::connect::{Endpoint, Location};
use chain_plugin_sdk::{Diagnostics, Host, Subject};
use fabric_identity::certificate::Certificate;
use fabric_service::facts::{CaServer, NodeIdentity};
use fabric_service::{Network, kind, port, role};

use crate::client::context::fact;
use crate::names::peer_service_hosts;
use crate::options::Options;

/// The host's limit.
const MAX_ENDPOINTS: usize = 64;

/// The name that the certificates of all generated nodes share.
const LOCALHOST: &str = "localhost";

/// Each kind of node with its port, its first local port, and the distance between the local ports of two organizations.
/// The numbers are those of the test network, because sample applications hard-code them.
const KINDS: [(&str, &str, usize, usize); 3] = [
    (kind::PEER, port::PEER, 7051, 2000),
    (kind::ORDERER, port::ORDERER, 7050, 1000),
    (kind::CA, port::CA, 7054, 1000),
];

/// An endpoint, and how a client verifies the nodes behind it.
pub struct Route<'a> {
    /// The organization that owns the nodes.
    pub org: &'a Subject,
    /// The preferred node.
    pub node: &'a Subject,
    /// The endpoint, which has the name of the preferred node.
    pub endpoint: Endpoint,
    cluster_tls_name: String,
    local_tls_name: String,
}

impl Route<'_> {
    /// A host name in the TLS certificate of every node that can answer.
    pub fn tls_name(&self, location: Location) -> &str {
        match location {
            Location::Cluster => &self.cluster_tls_name,
            Location::Local => &self.local_tls_name,
        }
    }
}

/// Lists the endpoints. If there are too many, keeps those of the `preferred` organizations, and then those of orderers.
pub fn routes<'a>(
    network: &'a Network,
    host: &dyn Host,
    preferred: &[&Subject],
) -> Result<Vec<Route<'a>>, Diagnostics> {
    let mut routes = Vec::new();
    for (of_kind, port_name, first_port, distance) in KINDS {
        let mut index = 0;
        for org in network.of_kind(kind::ORG).filter(|org| !org.foreign) {
            let nodes: Vec<&Subject> = network.children(&org.id, of_kind).collect();
            let Some(mut route) = route(network, host, org, &nodes, port_name)? else {
                continue;
            };
            // Stays below the ephemeral ports.
            let local_port = first_port + distance * (index % 12) + 10 * (index / 12);
            route.endpoint.local_port = u16::try_from(local_port).unwrap_or(u16::MAX);
            routes.push(route);
            index += 1;
        }
    }
    if routes.len() > MAX_ENDPOINTS {
        routes.sort_by_key(|route| {
            let is_preferred = preferred.iter().any(|org| org.id == route.org.id);
            (!is_preferred, route.node.kind != kind::ORDERER)
        });
        routes.truncate(MAX_ENDPOINTS);
    }
    Ok(routes)
}

/// The route to an organization's nodes of one kind, without a local port. `None` if there are no nodes.
fn route<'a>(
    network: &Network,
    host: &dyn Host,
    org: &'a Subject,
    nodes: &[&'a Subject],
    port_name: &str,
) -> Result<Option<Route<'a>>, Diagnostics> {
    let Some(&first) = nodes.first() else {
        return Ok(None);
    };
    let mut certificates = Vec::new();
    let mut scheme = "grpcs";
    if first.kind == kind::CA {
        let server: Option<CaServer> = fact(host, &first.id, role::CA)?;
        let tls = server.is_none_or(|server| server.tls);
        scheme = if tls { "https" } else { "http" };
    } else {
        for node in nodes {
            let facts: Option<NodeIdentity> = fact(host, &node.id, role::MSP)?;
            certificates
                .push(facts.and_then(|facts| Certificate::parse_pem(&facts.tls_certificate).ok()));
        }
    }
    // Imported certificates, and those issued before an option was set, can lack a name.
    let all_cover = |name: &str| {
        let mut certificates = certificates.iter();
        certificates.all(|it| it.as_ref().is_some_and(|it| it.covers(name)))
    };
    let (node_host, port) = network.address(first, port_name)?;
    let [_, shared_host, ..] =
        peer_service_hosts(&network.topology.chain, &org.name, &org.namespace);
    let has_shared_service = first.kind == kind::PEER
        && Options::of(&network.session.options)?.peer_service
        && all_cover(&shared_host);
    let (local_tls_name, fallbacks) = if all_cover(LOCALHOST) {
        (LOCALHOST.to_owned(), nodes.len())
    } else {
        (node_host.clone(), 1)
    };
    let cluster_tls_name = if has_shared_service {
        shared_host
    } else {
        node_host
    };
    let outside = Network::outside(first, port_name);
    let endpoint = Endpoint {
        name: first.name.clone(),
        scheme: scheme.to_owned(),
        port,
        local_port: 0,
        nodes: nodes
            .iter()
            .take(fallbacks)
            .map(|node| node.id.clone())
            .collect(),
        service: format!("{cluster_tls_name}.svc:{port}"),
        outside: outside
            .map(|(name, port)| format!("{scheme}://{name}:{port}"))
            .unwrap_or_default(),
    };
    Ok(Some(Route {
        org,
        node: first,
        endpoint,
        cluster_tls_name,
        local_tls_name,
    }))
}
