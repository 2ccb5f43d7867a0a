//! The endpoints that clients connect to.
//! Each organization of this party has one for its peers, one for its orderers and one for its CA server.

use chain_plugin_sdk::connect::{Endpoint, Location};
use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Subject, warning};
use fabric_identity::certificate::Certificate;
use fabric_service::facts::{CaServer, NodeIdentity};
use fabric_service::{Network, kind, port, role};

use crate::client::context::fact;
use crate::client::hint;
use crate::names::peer_service_hosts;
use crate::objects::peer_service;
use crate::options::Options;

/// The host's limit on the number of endpoints.
const MAX_ENDPOINTS: usize = 64;

/// The name that the certificates of all generated nodes share.
const LOCALHOST: &str = "localhost";

/// The port numbering for each kind of node.
/// An entry has the kind, the port name, the local port of the first organization, and the increment for each further organization.
/// The numbers match the fabric-samples test network, because sample applications hard-code them.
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
    /// The in-cluster address that the `peer` CLI uses.
    /// It names a single peer, because administrative commands must reach the same peer each time.
    pub cli_address: String,
    cluster_tls_name: String,
    local_tls_name: String,
    needs_renewal: bool,
}

impl Route<'_> {
    /// Returns a warning if client pods must connect to a single peer instead of the Service that all peers share.
    /// This happens when a peer's TLS certificate lacks the name of that Service.
    pub fn renewal_note(&self, network: &Network) -> Option<Diagnostic> {
        self.needs_renewal.then(|| {
  let (node, org) = (&self.node.name, &self.org.name);
  let message = format!("pods connect only to {node}, because the peers' TLS certificates lack the name of their shared Service");
  let command = hint::command(network, &format!("run cert-renew {org}"));
  warning("certificate", "", message).hint(format!("to get an address that fails over, run: {command}"))
 })
    }

    /// Returns a host name for TLS verification. The name is in the certificate of every node behind this endpoint.
    pub fn tls_name(&self, location: Location) -> &str {
        match location {
            Location::Cluster => &self.cluster_tls_name,
            Location::Local => &self.local_tls_name,
        }
    }
}

/// Lists the endpoints. If there are too many, keeps the endpoints of the `preferred` organizations first, and then the orderer
/// endpoints.
pub fn routes<'a>(
    network: &'a Network,
    host: &dyn Host,
    preferred: &[&Subject],
) -> Result<Vec<Route<'a>>, Diagnostics> {
    let mut routes = Vec::new();
    for (of_kind, port_name, first_port, distance) in KINDS {
        let mut index = 0;
        let mut orgs: Vec<&Subject> = network
            .of_kind(kind::ORG)
            .filter(|org| !org.foreign)
            .collect();
        if of_kind == kind::CA {
            // In the test network, the CA of the orderers comes last.
            orgs.sort_by_key(|org| network.children(&org.id, kind::PEER).next().is_none());
        }
        for org in orgs {
            let nodes: Vec<&Subject> = network.children(&org.id, of_kind).collect();
            let Some(mut route) = route(network, host, org, &nodes, port_name)? else {
                continue;
            };
            // The modulo keeps the local port below the range of ephemeral ports.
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
    // Check the name against every certificate.
    // A certificate can lack a name if it was imported, or issued before the name was configured.
    let all_cover = |name: &str| {
        let mut certificates = certificates.iter();
        certificates.all(|parsed| {
            parsed
                .as_ref()
                .is_some_and(|certificate| certificate.covers(name))
        })
    };
    let (node_host, port) = network.address(first, port_name)?;
    let [_, shared_host, ..] = peer_service_hosts(
        &network.topology.chain,
        &org.name,
        network.known_namespace(org),
    );
    let has_shared_service = first.kind == kind::PEER && peer_service(network, org).is_some();
    let fails_over = has_shared_service && all_cover(&shared_host);
    let (local_tls_name, fallbacks) = if all_cover(LOCALHOST) {
        (LOCALHOST.to_owned(), nodes.len())
    } else {
        (node_host.clone(), 1)
    };
    let service_host = if fails_over { &shared_host } else { &node_host };
    let shares_cli = fails_over && Options::of(&network.session.options)?.peer_service;
    let cli_host = if shares_cli { &shared_host } else { &node_host };
    let outside = nodes
        .iter()
        .find_map(|node| Network::outside(node, port_name))
        .filter(|_| !network.is_copy());
    // The Services of a copy are not in the namespace that its certificates name.
    let located = |host: &str| {
        format!(
            "{}.{}.svc:{port}",
            host.split('.').next().unwrap_or(host),
            org.namespace
        )
    };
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
        service: located(service_host),
        outside: outside
            .map(|(name, port)| format!("{scheme}://{name}:{port}"))
            .unwrap_or_default(),
    };
    Ok(Some(Route {
        org,
        node: first,
        endpoint,
        cli_address: located(cli_host),
        cluster_tls_name: service_host.clone(),
        needs_renewal: has_shared_service && !fails_over && nodes.len() > 1,
        local_tls_name,
    }))
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use fabric_service::Release;
    use fabric_service::fixture::{ROLES, Size, topology};
    use serde_json::json;

    use super::*;

    #[test]
    fn certificates_without_the_shared_name_keep_the_first_peer() {
        let pem = include_str!(
            "../../../../../../crates/fabric/identity/tests/fixtures/certs25/peer0-tls-server.crt"
        );
        let facts = json!({"certificate": "", "tlsCertificate": pem});
        let network = Network::new(topology(Release::V2_5, Size::default(), &ROLES)).unwrap();
        let host = TestHost::new()
            .fact("peer/peer0.org1", role::MSP, &facts)
            .fact("peer/peer1.org1", role::MSP, &facts);
        let route = routes(&network, &host, &[]).unwrap().remove(0);
        assert_eq!(route.endpoint.service, "peer0.org1.svc:7051");
        assert_eq!(route.tls_name(Location::Cluster), "peer0.org1");
        let hint = route.renewal_note(&network).unwrap().hint.unwrap();
        assert!(hint.contains("run cert-renew org1"), "{hint}");
    }
}
