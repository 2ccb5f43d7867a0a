//! Forwards loopback ports to the endpoints of a chain. Each connection goes to a node that is ready at that moment.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_plugin_sdk::connect::Endpoint;
use futures::stream::{self, StreamExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use super::ConnectError;
use chain_cluster::forward::ForwardError;
use chain_cluster::relay::{self, PodTunnels, Relay};
use chain_engine::Progress;
use chain_engine::event::commands::ConnectEvent;
use chain_engine::stored::ChainContext;
use chain_engine::stored::ready_pod::ready_pod;
use chain_runtime::contract::Subject;

/// The pause before the nodes are checked again, and after a failed `accept`.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The open local ports of a chain's endpoints.
pub struct Forwarder<'a> {
    chain: &'a ChainContext,
    routes: Vec<Route<'a>>,
    /// The tunnels to each node's ready pod, by node ID. They remain until that pod changes.
    tunnels: BTreeMap<&'a str, Mutex<Option<Arc<PodTunnels>>>>,
    timeout: Duration,
}

/// The forwarding state of one endpoint: its local port, and the nodes that can serve it.
struct Route<'a> {
    endpoint: Endpoint,
    local_port: u16,
    listeners: Vec<TcpListener>,
    nodes: Vec<&'a Subject>,
    /// The index of the node to try first. Connections stay with one node, so that a client reads its own writes.
    preferred: Cell<usize>,
    /// The index of the node of the last connection.
    used: Cell<Option<usize>>,
    is_waiting: Cell<bool>,
}

impl<'a> Forwarder<'a> {
    /// Opens a local port for each endpoint that is served by at least one node. Uses the endpoint's preferred port if it is
    /// available, and a random port otherwise. A connection waits up to `timeout` for a ready node.
    ///
    /// Fails if all nodes are stopped, their pods cannot be listed, or no port can be opened.
    pub async fn open(
        chain: &'a ChainContext,
        endpoints: Vec<Endpoint>,
        timeout: Duration,
        progress: &Progress,
    ) -> Result<Self> {
        let running = chain.running()?;
        let ids = || endpoints.iter().flat_map(|endpoint| &endpoint.nodes);
        let node = |id: &String| chain.nodes().find(|node| node.id == *id);
        match ids().find(|id| running.contains(*id)).and_then(node) {
            // Look up one pod to test that the user may list pods. A missing permission is then reported once, instead of for each
            // connection.
            Some(node) => {
                ready_pod(chain.clusters.of(&node.cluster)?, &chain.head.chain, node).await?;
            }
            None if ids().next().is_some() => {
                return Err(ConnectError::Stopped(chain.head.chain.clone()).into());
            }
            None => {}
        }
        let mut routes = Vec::new();
        for endpoint in endpoints
            .into_iter()
            .filter(|endpoint| !endpoint.nodes.is_empty())
        {
            let (port, listeners) = match listen(endpoint.local_port) {
                Ok(opened) => opened,
                Err(_) => listen(0).context("cannot open a local port")?,
            };
            if port != endpoint.local_port {
                let endpoint = &endpoint;
                progress.emit(ConnectEvent::OtherPort { endpoint, port });
            }
            routes.push(Route {
                nodes: endpoint.nodes.iter().filter_map(node).collect(),
                endpoint,
                local_port: port,
                listeners,
                preferred: Cell::new(0),
                used: Cell::new(None),
                is_waiting: Cell::new(false),
            });
        }
        let tunnels = chain.nodes().map(|node| (&*node.id, Mutex::default()));
        Ok(Self {
            chain,
            routes,
            tunnels: tunnels.collect(),
            timeout,
        })
    }

    /// The local port of each endpoint, by name.
    pub fn local_ports(&self) -> BTreeMap<String, u16> {
        let routes = self.routes.iter();
        routes
            .map(|route| (route.endpoint.name.clone(), route.local_port))
            .collect()
    }

    /// Forwards connections until the future is dropped. A failed connection is reported, and does not affect the others.
    pub async fn serve(&self, progress: &Progress) -> Infallible {
        let incoming = self.routes.iter().flat_map(|route| {
            route.listeners.iter().map(move |listener| {
                let connections = stream::repeat(listener).then(accept);
                Box::pin(connections.map(move |local| (route, local)))
            })
        });
        let forward = |(route, local)| async move {
            let route: &Route<'_> = route;
            if let Err(error) = &self.forward(route, local, progress).await {
                let endpoint = &route.endpoint.name;
                progress.emit(ConnectEvent::Failed { endpoint, error });
            }
        };
        let connections = stream::select_all(incoming);
        connections.for_each_concurrent(None, forward).await;
        std::future::pending().await
    }

    async fn forward(
        &self,
        route: &Route<'_>,
        local: TcpStream,
        progress: &Progress,
    ) -> Result<()> {
        let endpoint = &route.endpoint.name;
        let started = Instant::now();
        let (index, relay, pod) = loop {
            if let Some(opened) = self.open_stream(route).await? {
                break opened;
            }
            if started.elapsed() >= self.timeout {
                let (chain, timeout) = (self.chain.head.chain.clone(), self.timeout);
                return Err(ConnectError::NotReady { chain, timeout }.into());
            }
            if !route.is_waiting.replace(true) {
                progress.emit(ConnectEvent::Waiting(endpoint));
            }
            sleep(RETRY_DELAY).await;
        };
        route.preferred.set(index);
        let is_other = route
            .used
            .replace(Some(index))
            .is_some_and(|previous| previous != index);
        if (route.is_waiting.replace(false) || is_other)
            && let Some(node) = route.nodes.get(index)
        {
            let node = &node.name;
            progress.emit(ConnectEvent::Switched { endpoint, node });
        }
        let relayed = relay.run(local).await;
        if matches!(relayed, Err(ForwardError::Port { .. })) {
            // The connection has failed, so try the next node first for later connections. This node's process may have exited,
            // although its pod is still marked as ready.
            route.preferred.set(index + 1);
        }
        relayed.context(format!("pod {pod}"))
    }

    /// Opens a stream to the first ready node, and returns it with the node's index. Returns `None` if no node is ready.
    async fn open_stream(&self, route: &Route<'_>) -> Result<Option<(usize, Relay, String)>> {
        let mut failure = None;
        let nodes = route.nodes.iter().enumerate().cycle();
        for (index, node) in nodes.skip(route.preferred.get()).take(route.nodes.len()) {
            match self.open_stream_to(node, route.endpoint.port).await {
                Ok(Some((relay, pod))) => return Ok(Some((index, relay, pod))),
                Ok(None) => {}
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(None), Err)
    }

    async fn open_stream_to(&self, node: &Subject, port: u16) -> Result<Option<(Relay, String)>> {
        let Some(tunnels) = self.tunnels_to(node).await? else {
            return Ok(None);
        };
        match tunnels.connect(port).await {
            // Treat the node as not ready, because its pod was deleted a moment ago.
            Err(error) if error.kind() == "not-found" => Ok(None),
            opened => {
                let relay = opened.context(format!("node {}", node.name))?;
                Ok(Some((relay, tunnels.pod().to_owned())))
            }
        }
    }

    /// Returns the tunnels to a node's pod, or `None` if the node has no ready pod.
    async fn tunnels_to(&self, node: &Subject) -> Result<Option<Arc<PodTunnels>>> {
        let Some(known) = self.tunnels.get(&*node.id) else {
            return Ok(None);
        };
        let mut known = known.lock().await;
        if !known.as_deref().is_some_and(PodTunnels::is_current) {
            let connection = self.chain.clusters.of(&node.cluster)?;
            let pod = ready_pod(connection, &self.chain.head.chain, node).await?;
            *known = pod.map(|pod| Arc::new(connection.tunnels(&node.namespace, &pod)));
        }
        Ok(known.clone())
    }
}

/// Listens on a port of 127.0.0.1, and if possible on the same port of `::1`, which some clients use for `localhost`.
fn listen(port: u16) -> io::Result<(u16, Vec<TcpListener>)> {
    let required = relay::listen((Ipv4Addr::LOCALHOST, port))?;
    let port = required.local_addr()?.port();
    let optional = relay::listen((Ipv6Addr::LOCALHOST, port));
    Ok((port, std::iter::once(required).chain(optional).collect()))
}

async fn accept(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => return stream,
            // Accepting can fail temporarily, for example if too many files are open. Wait for other connections to close.
            Err(_) => sleep(RETRY_DELAY).await,
        }
    }
}
