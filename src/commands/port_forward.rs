//! `kubectl chain port-forward`: forwards local ports to a node, like `kubectl port-forward`.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use anyhow::{Context as _, bail};
use clap::Args;
use serde_json::Value;
use tokio::net::{TcpListener, TcpStream};

use super::Context;
use crate::commands::node_pod::{self, ReachedPod};
use crate::ui::Printer;
use chain_cluster::Connection;
use chain_cluster::forward::PodPort;
use chain_cluster::labels::CHAIN;
use chain_cluster::object_api::ApiKind;
use chain_cluster::relay::{self, PodTunnels};
use chain_cluster::request::ListQuery;
use chain_diagnostic::{diagnostic, suggest, text, with_causes};

/// Forward local ports to a node
///
/// Works like kubectl port-forward, but takes a node name and port names. The
/// `status` command shows the port names with -o wide. If the pod is replaced,
/// open connections close and new connections go to the new pod.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Forward the rpc port of node2 to the same local port
  kubectl chain port-forward node2 rpc

  # Forward local port 8000 to rpc, and a free local port to 8546
  kubectl chain port-forward node2 8000:rpc :8546")]
pub struct PortForward {
    /// Node name, optionally after the chain name, then each port by name or number
    /// as [LOCAL:]PORT
    #[arg(value_name = "NODE PORT", required = true, num_args = 2..)]
    pub words: Vec<String>,
    /// Comma-separated addresses to listen on: IP addresses or localhost
    #[arg(
        long,
        value_name = "ADDRESS",
        default_value = "localhost",
        value_delimiter = ','
    )]
    pub address: Vec<String>,
    /// Name of the chain, if several chains have a node with this name
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
}

/// A local port and the pod port that it forwards to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Forwarded {
    /// 0 selects any free port.
    local: u16,
    remote: u16,
}

impl PortForward {
    /// Forwards the ports until the command is interrupted.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let (found, ports) = self.find(context).await?;
        let known = KnownPorts::read(&found).await?;
        let mut forwarded = Vec::new();
        for port in ports {
            forwarded.push(known.resolve(port)?);
        }
        let mut listeners = Vec::new();
        for port in forwarded {
            for address in &self.address {
                let bound = listen(address, port.local)?;
                listeners.extend(bound.into_iter().map(|listener| (listener, port.remote)));
            }
        }
        let printer = &context.printer;
        for (listener, remote) in listeners {
            let local = listener.local_addr()?;
            printer.line(format!("Forwarding from {local} -> {remote}"))?;
            let (connection, pod) = (found.connection.clone(), &found.pod);
            let to = PodPort {
                namespace: pod.namespace.clone(),
                pod: pod.pod.clone(),
                port: remote,
            };
            tokio::spawn(accept(listener, connection, to, printer.clone()));
        }
        tokio::signal::ctrl_c()
            .await
            .context("cannot listen for Ctrl-C")?;
        Ok(true)
    }

    /// Finds the node, and returns it with the port arguments. Tries `NODE PORT...` first, and then `CHAIN NODE PORT...`.
    async fn find<'w>(&'w self, context: &Context) -> anyhow::Result<(ReachedPod, &'w [String])> {
        let chain = self.chain.as_deref();
        let (first, rest) = self.words.split_at_checked(1).unwrap_or_default();
        let alone = node_pod::find(context, chain, first).await;
        let (both, ports) = self.words.split_at_checked(2).unwrap_or_default();
        if alone.is_ok() || ports.is_empty() {
            return Ok((alone?, rest));
        }
        match node_pod::find(context, chain, both).await {
            Ok(found) => Ok((found, ports)),
            // Report the first error, which says that the first word is not a node.
            Err(_) => Ok((alone?, rest)),
        }
    }
}

/// The pod and Services that define a node's named ports.
struct KnownPorts {
    pod: Value,
    services: Vec<Value>,
}

impl KnownPorts {
    async fn read(found: &ReachedPod) -> anyhow::Result<Self> {
        let (connection, pod) = (&found.connection, &found.pod);
        let (Some(pods), Some(services)) =
            (ApiKind::known("", "Pod"), ApiKind::known("", "Service"))
        else {
            bail!("internal error: unknown kinds Pod and Service");
        };
        let there = connection.get(&pods, &pod.namespace, &pod.pod).await?;
        let Some(object) = there else {
            bail!(
                diagnostic!("node {} has no pod", pod.node)
                    .hint(text!("to see why, run: {}", suggest!("status", pod.chain)))
            );
        };
        let labels = format!("{CHAIN}={}", pod.chain);
        let query = ListQuery {
            labels: &labels,
            ..ListQuery::default()
        };
        // If Services cannot be listed, container port names still work.
        let listed = connection.list(&services, &pod.namespace, query).await;
        Ok(Self {
            pod: object,
            services: listed.unwrap_or_default(),
        })
    }

    /// Parses `[LOCAL:]PORT`.
    fn resolve(&self, text: &str) -> anyhow::Result<Forwarded> {
        let (local, remote) = text
            .split_once(':')
            .map_or((None, text), |(local, remote)| (Some(local), remote));
        let number = remote.parse::<u16>().ok().filter(|port| *port > 0);
        let Some(remote) = number.or_else(|| self.by_name(remote)) else {
            let known = self.names().join(", ");
            bail!(
                diagnostic!("the node has no port named `{remote}`")
                    .hint(text!("use a port number or one of these names: {known}"))
            );
        };
        let local = match local {
            None => remote,
            Some("") => 0,
            Some(text) => text
                .parse()
                .with_context(|| format!("invalid local port `{text}`"))?,
        };
        Ok(Forwarded { local, remote })
    }

    /// Looks up a port by name, first in the containers and then in the Services that select the pod.
    fn by_name(&self, name: &str) -> Option<u16> {
        let of_container = |name: &str| {
            let mut ports = self.container_ports();
            let port = ports.find(|port| port.get("name").and_then(Value::as_str) == Some(name))?;
            number(port.get("containerPort")?)
        };
        of_container(name).or_else(|| {
            let mut ports = self.service_ports();
            let port = ports.find(|port| port.get("name").and_then(Value::as_str) == Some(name))?;
            match port.get("targetPort") {
                Some(Value::String(target)) => of_container(target),
                Some(target) => number(target),
                None => number(port.get("port")?),
            }
        })
    }

    /// Returns the distinct port names.
    fn names(&self) -> Vec<&str> {
        let all = self.container_ports().chain(self.service_ports());
        let all = all.filter_map(|port| port.get("name")?.as_str());
        let names: std::collections::BTreeSet<&str> = all.collect();
        names.into_iter().collect()
    }

    fn container_ports(&self) -> impl Iterator<Item = &Value> {
        let containers = list(&self.pod, "/spec/containers");
        containers.flat_map(|container| list(container, "/ports"))
    }

    /// Returns the ports of the Services that select the pod.
    fn service_ports(&self) -> impl Iterator<Item = &Value> {
        let labels = self.pod.pointer("/metadata/labels");
        let selects = move |service: &&Value| {
            let selector = service.pointer("/spec/selector").and_then(Value::as_object);
            selector.is_some_and(|selector| {
                let fits = |(key, value): (&String, &Value)| {
                    labels.and_then(|labels| labels.get(key)) == Some(value)
                };
                !selector.is_empty() && selector.iter().all(fits)
            })
        };
        let leading = self.services.iter().filter(selects);
        leading.flat_map(|service| list(service, "/spec/ports"))
    }
}

fn list<'v>(value: &'v Value, pointer: &str) -> impl Iterator<Item = &'v Value> + use<'v> {
    let list = value.pointer(pointer).and_then(Value::as_array);
    list.into_iter().flatten()
}

fn number(value: &Value) -> Option<u16> {
    value.as_u64().and_then(|port| u16::try_from(port).ok())
}

/// Listens on a local address. `localhost` binds both IPv4 and IPv6, and succeeds if either works.
fn listen(address: &str, port: u16) -> anyhow::Result<Vec<TcpListener>> {
    let failed = || format!("cannot listen on port {port} of {address}");
    if address != "localhost" {
        let ip: IpAddr = address
            .parse()
            .with_context(|| format!("--address {address}: expected localhost or an IP address"))?;
        let bound = relay::listen(SocketAddr::new(ip, port));
        return Ok(vec![bound.with_context(failed)?]);
    }
    let first = relay::listen((Ipv4Addr::LOCALHOST, port));
    // If the system chose the port, use the same port for IPv6.
    let port = match &first {
        Ok(bound) => bound.local_addr()?.port(),
        Err(_) => port,
    };
    let second = relay::listen((Ipv6Addr::LOCALHOST, port));
    match (first, second) {
        (Err(why), Err(_)) => Err(why).with_context(failed),
        (first, second) => Ok(first.into_iter().chain(second).collect()),
    }
}

/// Accepts connections and forwards each to the pod.
async fn accept(listener: TcpListener, connection: Connection, to: PodPort, printer: Printer) {
    let local = listener
        .local_addr()
        .map_or(to.port, |address| address.port());
    let mut known: Option<Arc<PodTunnels>> = None;
    loop {
        let accepted: io::Result<(TcpStream, SocketAddr)> = listener.accept().await;
        let Ok((stream, _)) = accepted else {
            // Accepting can fail temporarily, for example if too many files are open. Wait for other connections to close.
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
            continue;
        };
        known.take_if(|tunnels| !tunnels.is_current());
        let tunnels =
            known.get_or_insert_with(|| Arc::new(connection.tunnels(&to.namespace, &to.pod)));
        let (tunnels, printer) = (Arc::clone(tunnels), printer.clone());
        let _ = printer.line(format!("Handling connection for {local}"));
        tokio::spawn(async move {
            if let Err(fault) = forward(stream, &tunnels, to.port).await {
                printer.warning(with_causes(fault.as_ref()).message);
            }
        });
    }
}

async fn forward(local: TcpStream, tunnels: &PodTunnels, port: u16) -> anyhow::Result<()> {
    let relayed = tunnels.connect(port).await?.run(local).await;
    relayed.with_context(|| format!("pod {}", tunnels.pod()))
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use serde_json::json;

    use super::*;

    #[test]
    fn ports_are_read_as_kubectl_reads_them_and_by_the_names_of_services() {
        let known = KnownPorts {
            pod: json!({"metadata": {"labels": {"a": "b", "c": "d"}}, "spec": {"containers": [
                {"ports": [{"name": "http", "containerPort": 8545}]}, {"ports": [{"containerPort": 9}]}]}}),
            services: vec![
                json!({"spec": {"selector": {"a": "b"}, "ports": [{"name": "rpc", "port": 80, "targetPort": "http"}]}}),
                json!({"spec": {"selector": {"a": "x"}, "ports": [{"name": "far", "port": 81}]}}),
            ],
        };
        let read = |text: &str| {
            known
                .resolve(text)
                .map(|port| (port.local, port.remote))
                .ok()
        };
        assert_eq!(read("rpc"), Some((8545, 8545)));
        assert_eq!(read("8000:http"), Some((8000, 8545)));
        assert_eq!(read(":9"), Some((0, 9)));
        assert_eq!(read("7"), Some((7, 7)), "it need not be declared");
        for wrong in ["far", "x:9", "0", "70000", ""] {
            assert_eq!(read(wrong), None, "{wrong}");
        }
        let said = known.resolve("far").unwrap_err().with_hints();
        assert!(said.contains("these names: http, rpc"), "{said}");
    }

    #[tokio::test]
    async fn both_loopback_addresses_have_the_same_port() {
        let bound = listen("localhost", 0).unwrap();
        let ports: Vec<u16> = bound
            .iter()
            .map(|listener| listener.local_addr().unwrap().port())
            .collect();
        assert!(ports.iter().all(|port| *port == ports[0] && *port > 0));
        assert!(listen("example.org", 0).is_err());
    }
}
