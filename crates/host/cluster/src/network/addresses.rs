//! Finds the addresses at which other namespaces and clusters reach a chain's Services. The addresses come from the live objects,
//! because the API server assigns them.

mod ingress;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use chain_model::spec::RouteType;
use chain_model::state::labels::select_same_pods;
use serde_json::Value;

use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{CHAIN, meta};
use crate::object_api::ApiKind;
use crate::request::ListQuery;
use crate::routes::{as_ingress, http_kind};
pub(crate) use ingress::url_by_ingress;
use ingress::{Route, routes};

/// Where the nodes of other parties connect from. This is the value of `--reach`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    /// From another cluster.
    Outside,
    /// From another namespace of this cluster.
    Cluster,
}

/// A chain's live Services and Ingresses. Also holds the address of one Kubernetes node, which is the host for node ports.
#[derive(Debug, Clone, Default)]
pub struct Addresses {
    /// Keyed by namespace and name.
    services: BTreeMap<(String, String), Value>,
    ingresses: Vec<Value>,
    node_host: Option<String>,
}

/// A port of a Service.
#[derive(Debug, Clone, Copy)]
pub struct ServicePort<'a> {
    /// The Service's namespace.
    pub namespace: &'a str,
    /// The Service's name.
    pub service: &'a str,
    /// The port name.
    pub port: &'a str,
    /// The port number.
    pub number: u16,
    /// Whether the port serves the WebSocket protocol. If so, its Ingress URL has the scheme `ws` or `wss`.
    pub web_socket: bool,
}

impl Addresses {
    /// Lists the chain's Services and Ingresses in `namespaces`. Node ports use the address of any Kubernetes node, if the user may
    /// list nodes. Fails if the user may not list Services.
    pub async fn read(
        connection: &Connection,
        namespaces: &BTreeSet<String>,
        chain: &str,
        route_type: RouteType,
    ) -> Result<Self, ClusterError> {
        let (Some(services), Some(ingresses)) =
            (ApiKind::known("", "Service"), http_kind(route_type))
        else {
            return Ok(Self::default());
        };
        let labels = format!("{CHAIN}={chain}");
        let query = ListQuery {
            labels: &labels,
            ..ListQuery::default()
        };
        let mut all = Self {
            node_host: node_host(connection).await?,
            ..Self::default()
        };
        for namespace in namespaces {
            for service in connection.list(&services, namespace, query).await? {
                let name = meta(&service, "name").to_owned();
                all.services.insert((namespace.clone(), name), service);
            }
            match connection.list(&ingresses, namespace, query).await {
                Err(error) if error.is_forbidden() || error.is_not_found() => {}
                found if route_type == RouteType::Ingress => all.ingresses.extend(found?),
                found => all.ingresses.extend(found?.iter().filter_map(as_ingress)),
            }
        }
        Ok(all)
    }

    /// Returns the address at which other parties reach a port, as `host:port`. The address has a scheme if it uses TLS.
    ///
    /// An external address has three possible sources: the port's Service, another Service of the chain with the same selector, or an
    /// Ingress with the path `/`. For node ports, `host` overrides the Kubernetes node's address.
    pub fn of(&self, inside: ServicePort<'_>, reach: Reach, host: Option<&str>) -> Option<String> {
        let place = (inside.namespace.to_owned(), inside.service.to_owned());
        let service = self.services.get(&place)?;
        if reach == Reach::Cluster {
            let number = port(service, inside.port, inside.number)?
                .get("port")?
                .as_u64()?;
            return Some(format!(
                "{}.{}.svc:{number}",
                inside.service, inside.namespace
            ));
        }
        self.by_service(service, inside, host)
            .or_else(|| self.routes(inside).find_map(Route::whole_host))
    }

    /// Returns a port's address for external clients. Tries the method [`of`](Self::of) first. Falls back to the URL of an Ingress
    /// that routes to the port.
    pub fn for_clients(&self, inside: ServicePort<'_>, host: Option<&str>) -> Option<String> {
        let url = || self.routes(inside).find_map(Route::url);
        self.of(inside, Reach::Outside, host).or_else(url)
    }

    /// Returns whether a port's external address is pending, because its `LoadBalancer` Service has no address yet.
    pub fn is_awaited(&self, inside: ServicePort<'_>) -> bool {
        let place = (inside.namespace.to_owned(), inside.service.to_owned());
        let Some(service) = self.services.get(&place) else {
            return false;
        };
        self.to_same_pods(service, inside.namespace).any(|service| {
            let has_port = port(service, inside.port, inside.number).is_some();
            has_port && is_load_balancer(service) && load_balancer_address(service).is_none()
        })
    }

    /// Returns the external addresses of the load balancer that publishes a port, or `None` if the port has no `LoadBalancer` Service.
    pub fn of_load_balancer(&self, inside: ServicePort<'_>) -> Option<Vec<&str>> {
        let place = (inside.namespace.to_owned(), inside.service.to_owned());
        let (place, service) = self.services.get_key_value(&place)?;
        let service = self.to_same_pods(service, &place.0).find(|service| {
            is_load_balancer(service) && port(service, inside.port, inside.number).is_some()
        })?;
        let entries = service.pointer("/status/loadBalancer/ingress");
        let entries = entries.and_then(Value::as_array).into_iter().flatten();
        let addresses = entries.flat_map(|entry| [entry.get("ip"), entry.get("hostname")]);
        Some(addresses.flatten().filter_map(Value::as_str).collect())
    }

    fn by_service(
        &self,
        service: &Value,
        inside: ServicePort<'_>,
        host: Option<&str>,
    ) -> Option<String> {
        self.to_same_pods(service, inside.namespace)
            .find_map(|service| self.outside(service, inside.port, inside.number, host))
    }

    /// Returns the Services in `namespace` that have the same selector as `service`.
    fn to_same_pods<'a>(
        &'a self,
        service: &'a Value,
        namespace: &'a str,
    ) -> impl Iterator<Item = &'a Value> {
        let same = move |(place, other): &(&(String, String), &Value)| {
            place.0 == namespace && select_same_pods(other, service)
        };
        self.services.iter().filter(same).map(|(_, other)| other)
    }

    /// Returns all Ingress routes to a port.
    fn routes<'a>(&'a self, inside: ServicePort<'a>) -> impl Iterator<Item = Route<'a>> {
        routes(&self.ingresses, inside)
    }

    fn outside(
        &self,
        object: &Value,
        name: &str,
        number: u16,
        host: Option<&str>,
    ) -> Option<String> {
        let port = port(object, name, number)?;
        let text = |value: Option<&Value>| value.and_then(Value::as_u64);
        if let Some(host) = load_balancer_address(object) {
            return Some(host_port(host, text(port.get("port"))?));
        }
        let node_port = text(port.get("nodePort")).filter(|port| *port != 0)?;
        // A pending `LoadBalancer` Service will soon get its own address. Use its node ports only if the caller passes a host.
        let of_nodes = self
            .node_host
            .as_deref()
            .filter(|_| !is_load_balancer(object));
        host.or(of_nodes).map(|host| host_port(host, node_port))
    }
}

fn is_load_balancer(service: &Value) -> bool {
    service.pointer("/spec/type").and_then(Value::as_str) == Some("LoadBalancer")
}

/// Returns the address that the load balancer controller assigned to a Service or Ingress.
fn load_balancer_address(object: &Value) -> Option<&str> {
    let all = object.pointer("/status/loadBalancer/ingress")?.as_array()?;
    all.iter().find_map(|one| {
        let text = |key: &str| one.get(key)?.as_str().filter(|text| !text.is_empty());
        text("ip").or_else(|| text("hostname"))
    })
}

/// Formats `host:port`, with brackets around an IPv6 address.
fn host_port(host: &str, port: u64) -> String {
    format!("{}:{port}", bracketed(host))
}

/// Puts brackets around an IPv6 address, for use before a port or in a URL.
fn bracketed(host: &str) -> Cow<'_, str> {
    if host.contains(':') {
        Cow::Owned(format!("[{host}]"))
    } else {
        Cow::Borrowed(host)
    }
}

fn port<'a>(service: &'a Value, name: &str, number: u16) -> Option<&'a Value> {
    let ports = service.pointer("/spec/ports")?.as_array()?;
    let named = |port: &&Value| port.get("name").and_then(Value::as_str) == Some(name);
    let numbered = |port: &&Value| {
        port.get("port").and_then(Value::as_u64) == Some(u64::from(number))
            || port.get("targetPort").and_then(Value::as_str) == Some(name)
    };
    ports
        .iter()
        .find(named)
        .or_else(|| ports.iter().find(numbered))
}

/// Returns the address of a Kubernetes node. Prefers external addresses to internal addresses.
async fn node_host(connection: &Connection) -> Result<Option<String>, ClusterError> {
    let Some(nodes) = crate::scheduling::hosts(connection, false).await? else {
        return Ok(None);
    };
    let of_type = |wanted: &str| {
        nodes.iter().find_map(|node| {
            let addresses = node.pointer("/status/addresses")?.as_array()?;
            addresses
                .iter()
                .find(|address| address.get("type").and_then(Value::as_str) == Some(wanted))?
                .get("address")?
                .as_str()
                .map(ToOwned::to_owned)
        })
    };
    Ok(of_type("ExternalIP").or_else(|| of_type("InternalIP")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn place(name: &str) -> (String, String) {
        ("n".to_owned(), name.to_owned())
    }

    fn inside<'a>(service: &'a str, port: &'a str, number: u16) -> ServicePort<'a> {
        ServicePort {
            namespace: "n",
            service,
            port,
            number,
            web_socket: port == "ws",
        }
    }

    fn addresses(service: Value) -> Addresses {
        Addresses {
            services: [(place("x-0"), service)].into(),
            ingresses: Vec::new(),
            node_host: Some("192.0.2.1".to_owned()),
        }
    }

    fn service(kind: &str, node_port: u16) -> Value {
        json!({"metadata": {"name": "x-0", "namespace": "n"}, "spec": {"type": kind,
            "selector": {"x": "0"}, "ports": [{"name": "p2p", "port": 30303, "nodePort": node_port}]}})
    }

    #[test]
    fn node_ports_are_those_that_the_server_assigned() {
        let known = addresses(service("NodePort", 31_234));
        let of = |host| known.of(inside("x-0", "p2p", 30303), Reach::Outside, host);
        assert_eq!(of(None).as_deref(), Some("192.0.2.1:31234"));
        assert_eq!(of(Some("a.example")).as_deref(), Some("a.example:31234"));
        assert_eq!(of(Some("fd00::1")).as_deref(), Some("[fd00::1]:31234"));
        assert_eq!(
            known
                .of(inside("x-0", "other", 30303), Reach::Outside, None)
                .as_deref(),
            Some("192.0.2.1:31234"),
            "by number, too"
        );
        assert_eq!(
            known.of(inside("x-1", "p2p", 30303), Reach::Outside, None),
            None
        );
    }

    #[test]
    fn a_service_beside_the_one_inside_leads_to_the_same_pods() {
        let mut known = addresses(service("ClusterIP", 0));
        let mut beside = service("NodePort", 31_777);
        beside["metadata"]["name"] = json!("x-0-outside");
        let mut other = service("NodePort", 31_888);
        other["spec"]["selector"] = json!({"x": "1"});
        known.services.insert(place("x-0-outside"), beside);
        known.services.insert(place("a"), other);
        assert_eq!(
            known
                .of(inside("x-0", "p2p", 0), Reach::Outside, None)
                .as_deref(),
            Some("192.0.2.1:31777")
        );
    }

    #[test]
    fn a_load_balancer_has_its_own_address_and_the_services_port() {
        let mut balanced = service("LoadBalancer", 31_234);
        balanced["status"] = json!({"loadBalancer": {"ingress": [{"hostname": "lb.example"}]}});
        let known = addresses(balanced);
        assert_eq!(
            known
                .of(inside("x-0", "p2p", 0), Reach::Outside, None)
                .as_deref(),
            Some("lb.example:30303")
        );
    }

    #[test]
    fn what_is_inside_alone_has_no_address_outside() {
        let known = addresses(service("ClusterIP", 0));
        assert_eq!(
            known.of(inside("x-0", "p2p", 0), Reach::Outside, None),
            None
        );
        assert_eq!(
            known
                .of(inside("x-0", "p2p", 0), Reach::Cluster, None)
                .as_deref(),
            Some("x-0.n.svc:30303")
        );
    }

    #[test]
    fn an_ingress_leads_where_it_gives_a_whole_host() {
        let mut known = addresses(service("ClusterIP", 0));
        let rule = |host: &str, path: &str| {
            json!({"host": host, "http": {"paths": [{"path": path, "pathType": "Prefix",
                "backend": {"service": {"name": "x-0", "port": {"number": 30303}}}}]}})
        };
        let mut ingress = json!({"metadata": {"name": "x", "namespace": "n"},
            "spec": {"rules": [rule("a.example", "/deep"), rule("b.example", "/")]}});
        known.ingresses.push(ingress.clone());
        let of = |known: &Addresses| known.of(inside("x-0", "p2p", 30303), Reach::Outside, None);
        assert_eq!(of(&known).as_deref(), Some("b.example:80"));
        for hosts in [json!(["b.example"]), json!(["*.example"]), json!([])] {
            ingress["spec"]["tls"] = json!([{"hosts": hosts, "secretName": "s"}]);
            known.ingresses = vec![ingress.clone()];
            assert_eq!(of(&known).as_deref(), Some("https://b.example:443"));
        }
        ingress["spec"]["tls"] = json!([{"hosts": ["a.example", "*.b.example"]}]);
        known.ingresses = vec![ingress.clone()];
        assert_eq!(
            of(&known).as_deref(),
            Some("b.example:80"),
            "of other hosts"
        );
        ingress["spec"]["tls"] = json!([]);
        ingress["metadata"]["namespace"] = json!("m");
        known.ingresses = vec![ingress];
        assert_eq!(of(&known), None);
    }

    #[test]
    fn clients_come_by_a_path_too_with_the_scheme_that_it_is_reached_by() {
        let mut known = addresses(service("ClusterIP", 0));
        let path = |port: &str, path: &str| json!({"path": path, "backend": {"service": {"name": "x-0", "port": {"name": port}}}});
        let mut ingress = json!({"metadata": {"name": "x", "namespace": "n"}, "spec": {"rules": [
            {"host": "a.example", "http": {"paths": [path("p2p", "/0/rpc"), path("ws", "/0/ws")]}}]}});
        known.ingresses = vec![ingress.clone()];
        let of = |known: &Addresses, port| known.for_clients(inside("x-0", port, 0), None);
        assert_eq!(of(&known, "p2p").as_deref(), Some("http://a.example/0/rpc"));
        assert_eq!(of(&known, "ws").as_deref(), Some("ws://a.example/0/ws"));
        assert_eq!(
            known.of(inside("x-0", "p2p", 0), Reach::Outside, None),
            None
        );
        ingress["spec"]["tls"] = json!([{"hosts": ["a.example"]}]);
        known.ingresses = vec![ingress.clone()];
        assert_eq!(
            of(&known, "p2p").as_deref(),
            Some("https://a.example/0/rpc")
        );
        assert_eq!(of(&known, "ws").as_deref(), Some("wss://a.example/0/ws"));
        // A rule without a host has no address until the Ingress controller assigns one.
        ingress["spec"]["rules"][0]["host"] = Value::Null;
        known.ingresses = vec![ingress.clone()];
        assert_eq!(of(&known, "p2p"), None);
        ingress["status"] = json!({"loadBalancer": {"ingress": [{"ip": "fd00::9"}]}});
        known.ingresses = vec![ingress.clone()];
        assert_eq!(of(&known, "ws").as_deref(), Some("ws://[fd00::9]/0/ws"));
        ingress["spec"]["rules"][0]["http"]["paths"][0]["path"] = json!("/0(/|$)(.*)");
        known.ingresses = vec![ingress];
        assert_eq!(of(&known, "p2p"), None, "a pattern is no path");
    }

    #[test]
    fn one_that_waits_for_its_balancer_has_no_address_yet() {
        let known = addresses(service("LoadBalancer", 31_234));
        let of = |host| known.of(inside("x-0", "p2p", 30303), Reach::Outside, host);
        assert_eq!(of(None), None);
        assert_eq!(of(Some("a.example")).as_deref(), Some("a.example:31234"));
        assert!(known.is_awaited(inside("x-0", "p2p", 30303)));
        let inside_alone = addresses(service("ClusterIP", 0));
        assert!(!inside_alone.is_awaited(inside("x-0", "p2p", 30303)));
    }

    #[test]
    fn a_service_of_that_name_in_another_namespace_is_another() {
        let known = addresses(service("NodePort", 31_234));
        let elsewhere = ServicePort {
            namespace: "m",
            ..inside("x-0", "p2p", 30303)
        };
        assert_eq!(known.of(elsewhere, Reach::Outside, None), None);
    }
}
