//! Exposes orderers and peers outside their cluster.
//!
//! A channel lists one address per node, which other parties, clients and the node's own cluster all connect to. The user sets it as
//! the node's `host`, because blocks are built before any Service exists. Traffic reaches the node through a second Service (`expose`),
//! an Ingress with TLS passthrough (`ingress`), or a route that the user sets up.

use std::net::IpAddr;

use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, RenderedBuilder, Subject, warning};
use fabric_service::fault::refuse_with;
use fabric_service::{Network, kind, port};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::config::addresses::known_address;
use crate::names::comma_separated;
use crate::objects::selector;
use crate::options::{Ingress, Options};

/// Marks an external Service. The host adds the user's annotations to these Services.
const EXPOSE: &str = "chain.dev/expose";
/// The name suffix of an external Service.
const OUTSIDE: &str = "outside";
/// The port on which Ingress controllers accept TLS.
const HTTPS: u16 = 443;

/// The type of the external Services.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceType {
    /// No external Services are created.
    #[default]
    #[serde(rename = "ClusterIP")]
    ClusterIp,
    /// Each node is exposed on a port of every Kubernetes node.
    NodePort,
    /// Each node gets its own load balancer address.
    LoadBalancer,
}

/// The `expose` section of the user's file.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Said {
    #[serde(rename = "type")]
    kind: Option<ServiceType>,
    port: Option<u16>,
}

/// The settings that expose nodes outside the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Exposure {
    kind: ServiceType,
    first_port: Option<u16>,
    ingress: Ingress,
    ingress_class: Option<String>,
}

/// The external address of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outside {
    /// A host name or an IP address. An IPv6 address is in brackets.
    pub host: String,
    /// The external gRPC port, or `None` if all ports keep their internal numbers.
    pub port: Option<u16>,
}

/// Returns the port that clients, other parties and other nodes use. All other ports are internal to the cluster.
pub fn main_port(of_kind: &str) -> Option<&'static str> {
    match of_kind {
        kind::ORDERER => Some(port::ORDERER),
        kind::PEER => Some(port::PEER),
        _ => None,
    }
}

impl Exposure {
    /// Reads the `expose` section of the user's file and the Ingress options.
    pub fn of(expose: &Value, options: &Options) -> Result<Self, Diagnostics> {
        let said: Option<Said> = serde_json::from_value(expose.clone()).map_err(|_| {
            let message = format!("invalid value for `expose`: {expose}");
            let hint =
                "`--expose-type` must be ClusterIP, NodePort or LoadBalancer, and `--expose-port` must be a number";
            refuse_with("expose", "/expose", message, hint)
        })?;
        let said = said.unwrap_or_default();
        let kind = said.kind.unwrap_or_default();
        Ok(Self {
            kind,
            first_port: said.port,
            ingress: options.ingress,
            ingress_class: options.ingress_class.clone(),
        })
    }

    /// Returns whether nodes are exposed through a Service or an Ingress.
    pub fn is_open(&self) -> bool {
        self.kind != ServiceType::ClusterIp || self.ingress != Ingress::None
    }

    /// Warns if nodes are exposed but have no external address (`host`).
    /// Channels then list only their in-cluster addresses, so other parties cannot reach these nodes from outside the cluster.
    pub fn unnamed(&self, network: &Network) -> Option<Diagnostic> {
        let own = network
            .topology
            .subjects
            .iter()
            .filter(|subject| !subject.foreign);
        let without = own.filter(|subject| {
            let main = main_port(&subject.kind);
            main.is_some_and(|port| Network::outside(subject, port).is_none())
        });
        let names: Vec<&String> = without.map(|node| &node.name).collect();
        if !self.is_open() || names.is_empty() {
            return None;
        }
        let message = format!(
            "channels have no external address for {}, so other parties will not connect from outside the cluster",
            comma_separated(names)
        );
        let hint = "set `host` on each node, as `HOST` or `HOST:PORT`";
        Some(warning("host", "/orgs", message).hint(hint))
    }

    /// Computes a node's `NodePort` as an offset from the first port: even offsets for orderers, odd offsets for peers. Ordinals are
    /// never reused, so the ports of other nodes never change.
    fn counted_port(&self, of_kind: &str, ordinal: u32) -> Option<u16> {
        let place = u32::from(of_kind == kind::PEER);
        let place = ordinal.checked_mul(2)?.checked_add(place)?;
        let number = u32::from(self.first_port?).checked_add(place)?;
        u16::try_from(number).ok()
    }

    /// Resolves a node's `host` setting to its external address. Fails if `host` has no port and the port cannot be derived.
    pub fn address(
        &self,
        host: &str,
        (of_kind, ordinal): (&str, u32),
    ) -> Result<Outside, Diagnostics> {
        let (host, said) = split(host);
        let port = match (said, self.ingress, self.kind) {
            (Some(port), ..) => Some(port),
            (None, Ingress::None, ServiceType::ClusterIp) => None,
            (None, Ingress::None, ServiceType::NodePort) => {
                let counted = self.counted_port(of_kind, ordinal);
                Some(counted.ok_or_else(|| {
                    let message = format!(
                        "host {host} has no port, and channels would not know the port that Kubernetes assigns"
                    );
                    let hint = format!(
                        "set `host: {host}:30100`, or set `expose: {{type: NodePort, port: 30100}}` to number the ports of all nodes from there"
                    );
                    refuse_with("host", "/expose", message, hint)
                })?)
            }
            (None, Ingress::None, ServiceType::LoadBalancer) => {
                Some(if of_kind == kind::PEER { 7051 } else { 7050 })
            }
            (None, ..) => Some(HTTPS),
        };
        Ok(Outside { host, port })
    }

    /// Adds the Service or Ingress that exposes a node. Adds nothing for cluster-internal pods.
    pub fn render(
        &self,
        mut builder: RenderedBuilder,
        network: &Network,
        subject: &Subject,
    ) -> RenderedBuilder {
        let Some(main) = main_port(&subject.kind) else {
            return builder;
        };
        let Some(endpoint) = subject
            .endpoints
            .iter()
            .find(|endpoint| endpoint.port == main)
        else {
            return builder;
        };
        let workload = subject.workload.as_deref().unwrap_or_default();
        let name = workload.rsplit('/').next().unwrap_or_default();
        let known = Network::outside(subject, main);
        if self.kind != ServiceType::ClusterIp {
            let mut entry = json!({
                "name": main, "port": endpoint.number, "targetPort": endpoint.number, "protocol": "TCP",
            });
            // Read the node's external port. If it equals the pod's own port, Kubernetes chooses the `nodePort` instead. The ports are
            // equal if the orderer or peer was created before `expose` was set.
            let said = known.as_ref().map(|address| address.1);
            let said = said.filter(|number| *number != endpoint.number);
            if let (Some(number), Some(entry)) = (said, entry.as_object_mut()) {
                let key = if self.kind == ServiceType::NodePort {
                    builder = builder.claim(format!("nodeport/{}/{number}", subject.cluster));
                    "nodePort"
                } else {
                    "port"
                };
                entry.insert(key.to_owned(), json!(number));
            }
            builder = builder.object(&json!({
                "apiVersion": "v1", "kind": "Service",
                "metadata": {"name": format!("{name}-{OUTSIDE}"), "annotations": {EXPOSE: "true"}},
                "spec": {
                    "type": self.kind,
                    "selector": selector(network, subject),
                    "ports": [entry],
                },
            }));
        }
        let annotation = self.ingress.passthrough();
        if let (Some((key, class)), Some((host, _))) = (annotation, known) {
            let backend =
                json!({"service": {"name": endpoint.service, "port": {"number": endpoint.number}}});
            builder = builder.object(&json!({
                "apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
                "metadata": {"name": name, "annotations": {key: "true"}},
                "spec": {
                    "ingressClassName": self.ingress_class.as_deref().unwrap_or(class),
                    "rules": [{
                        "host": host,
                        "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]},
                    }],
                },
            }));
        }
        builder
    }
}

/// Parses `host` as an IP address. Returns `None` for a DNS name.
pub fn ip_address(host: &str) -> Option<IpAddr> {
    host.trim_matches(['[', ']']).parse().ok()
}

/// Returns a Service that keeps an orderer's old IP address working.
/// It is needed when the spec has a new address for the orderer, but the channels still list the old address.
///
/// Changing an address in a channel needs a quorum, and the consenters dial each other at their old addresses until then.
pub fn old_address(network: &Network, host: &dyn Host, node: &Subject) -> Option<Value> {
    let endpoint = node
        .endpoints
        .iter()
        .find(|endpoint| endpoint.port == port::ORDERER)?;
    let (old_host, old_port) = split(&known_address(network, host, node)?);
    let (address, number) = (ip_address(&old_host)?, old_port?);
    if Network::outside(node, port::ORDERER) == Some((old_host, number)) {
        return None;
    }
    let name = node.workload.as_deref()?.rsplit('/').next()?;
    Some(json!({
        "apiVersion": "v1", "kind": "Service",
        // The `-prior` suffix sorts after `-outside`. This order ensures that the `-outside` Service keeps its selector.
        "metadata": {"name": format!("{name}-prior")},
        "spec": {
            "type": "ClusterIP",
            "externalIPs": [address],
            "selector": selector(network, node),
            "ports": [{"name": "old", "port": number, "targetPort": endpoint.number, "protocol": "TCP"}],
        },
    }))
}

/// Returns a warning if the option `routeOldAddresses` is set, but no orderer has an old IP address that needs a route.
pub fn unused_routes(network: &Network, host: &dyn Host) -> Option<Diagnostic> {
    let mut own = network.of_kind(kind::ORDERER).filter(|node| !node.foreign);
    own.all(|node| old_address(network, host, node).is_none()).then(|| {
        let command = crate::client::hint::command(network, "apply --route-old-addresses=false");
        let message = "`routeOldAddresses` has no effect, because no channel has an old IP address of an orderer";
        warning("address", "/routeOldAddresses", message).hint(format!("to turn it off, run: {command}"))
    })
}

/// Splits an address such as `peer0.example.com`, `peer0.example.com:443`, `[fd00::1]:7051` or `fd00::1` into host and port.
pub fn split(text: &str) -> (String, Option<u16>) {
    if text.matches(':').count() > 1 && !text.starts_with('[') {
        return (format!("[{text}]"), None);
    }
    let after = text.rfind(']').map_or(0, |at| at.saturating_add(1));
    let place = text.get(after..).and_then(|rest| rest.find(':'));
    let place = place.map(|offset| offset.saturating_add(after));
    match place.and_then(|offset| text.split_at_checked(offset)) {
        Some((host, port)) => (host.to_owned(), port.trim_start_matches(':').parse().ok()),
        None => (text.to_owned(), None),
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::Place;
    use fabric_service::Release;
    use fabric_service::fixture::{ROLES, Size, topology};

    use super::*;

    fn exposure(expose: &Value, ingress: Ingress) -> Exposure {
        let options = Options {
            ingress,
            ..Options::default()
        };
        Exposure::of(expose, &options).unwrap()
    }

    fn port_of(exposure: &Exposure, host: &str, of: (&str, u32)) -> Option<u16> {
        exposure.address(host, of).unwrap().port
    }

    #[test]
    fn hosts_have_a_port_or_none() {
        for (text, host, port) in [
            ("a.example", "a.example", None),
            ("a.example:443", "a.example", Some(443)),
            ("192.0.2.1:30100", "192.0.2.1", Some(30_100)),
            ("[fd00::1]:443", "[fd00::1]", Some(443)),
            ("[fd00::1]", "[fd00::1]", None),
            ("fd00::1", "[fd00::1]", None),
        ] {
            assert_eq!(split(text), (host.to_owned(), port), "{text}");
        }
    }

    #[test]
    fn a_port_follows_from_the_way_that_leads_there() {
        let own_way = exposure(&Value::Null, Ingress::None);
        assert_eq!(port_of(&own_way, "a.example", (kind::PEER, 3)), None);
        let counted = exposure(&json!({"type": "NodePort", "port": 30_100}), Ingress::None);
        assert_eq!(port_of(&counted, "a", (kind::ORDERER, 0)), Some(30_100));
        assert_eq!(port_of(&counted, "a", (kind::PEER, 0)), Some(30_101));
        assert_eq!(port_of(&counted, "a", (kind::ORDERER, 2)), Some(30_104));
        assert_eq!(port_of(&counted, "a:31000", (kind::PEER, 0)), Some(31_000));
        let balanced = exposure(&json!({"type": "LoadBalancer"}), Ingress::None);
        assert_eq!(port_of(&balanced, "a", (kind::PEER, 0)), Some(7051));
        let passed = exposure(&json!({}), Ingress::Nginx);
        assert_eq!(port_of(&passed, "a", (kind::ORDERER, 0)), Some(443));
        let assigned = exposure(&json!({"type": "NodePort"}), Ingress::None);
        let fault = assigned.address("a", (kind::PEER, 0)).unwrap_err();
        let hint = fault[0].hint.clone().unwrap();
        assert!(hint.contains("host: a:30100"), "{fault:?}");
    }

    /// Renders the objects for `orderer0`, whose external address is `o.example:30100`.
    fn objects(exposure: &Exposure) -> Vec<Value> {
        let mut all = topology(Release::V2_5, Size::default(), &ROLES);
        for subject in &mut all.subjects {
            if subject.id == "orderer/orderer0.orderer" {
                subject.endpoints[0].outside = Some("o.example:30100".to_owned());
            }
        }
        let network = Network::new(all).unwrap();
        let orderer = network.subject("orderer/orderer0.orderer").unwrap();
        let rendered = exposure.render(RenderedBuilder::new(), &network, orderer);
        let fragments = rendered.build().fragments.into_iter();
        let objects = fragments.filter(|fragment| matches!(fragment.place, Place::Object(_)));
        objects
            .map(|fragment| fragment.body.parse().unwrap())
            .collect()
    }

    #[test]
    fn a_way_that_nobody_is_told_of_is_warned_of() {
        let network = Network::new(topology(Release::V2_5, Size::default(), &ROLES)).unwrap();
        let open = exposure(&json!({"type": "LoadBalancer"}), Ingress::None);
        let told = open.unnamed(&network).unwrap().message;
        assert!(
            told.contains("orderer0.orderer, orderer1.orderer"),
            "{told}"
        );
        let closed = exposure(&Value::Null, Ingress::None);
        assert!(closed.unnamed(&network).is_none());
    }

    #[test]
    fn the_service_outside_has_the_port_that_channels_know() {
        let made = objects(&exposure(&json!({"type": "NodePort"}), Ingress::None));
        assert_eq!(made[0]["metadata"]["name"], "demo-orderer0-outside");
        assert_eq!(made[0]["metadata"]["annotations"][EXPOSE], "true");
        let ports = &made[0]["spec"]["ports"];
        assert_eq!(ports.as_array().unwrap().len(), 1, "no metrics");
        assert_eq!(
            (&ports[0]["nodePort"], &ports[0]["targetPort"]),
            (&json!(30_100), &json!(7050))
        );
        let made = objects(&exposure(&json!({"type": "LoadBalancer"}), Ingress::None));
        let ports = &made[0]["spec"]["ports"];
        assert_eq!(
            (&ports[0]["port"], &ports[0]["targetPort"]),
            (&json!(30_100), &json!(7050))
        );
        assert_eq!(
            objects(&exposure(&Value::Null, Ingress::None)),
            [Value::Null; 0]
        );
    }

    #[test]
    fn an_ingress_passes_tls_through_by_the_name_of_the_node() {
        for (ingress, key) in [
            (
                Ingress::Nginx,
                "nginx.ingress.kubernetes.io/ssl-passthrough",
            ),
            (Ingress::Haproxy, "haproxy.org/ssl-passthrough"),
            (
                Ingress::HaproxyCommunity,
                "haproxy-ingress.github.io/ssl-passthrough",
            ),
        ] {
            let made = objects(&exposure(&Value::Null, ingress));
            assert_eq!(made.len(), 1);
            assert_eq!(made[0]["metadata"]["annotations"], json!({key: "true"}));
            let rule = &made[0]["spec"]["rules"][0];
            assert_eq!(rule["host"], "o.example");
            let backend = &rule["http"]["paths"][0]["backend"]["service"];
            assert_eq!(
                *backend,
                json!({"name": "orderer0", "port": {"number": 7050}})
            );
            assert!(made[0]["spec"].get("tls").is_none(), "the pod ends TLS");
        }
    }
}
