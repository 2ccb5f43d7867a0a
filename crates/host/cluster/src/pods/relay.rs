//! Relays local TCP connections to the ports of a pod.
//!
//! A tunnel takes several handshakes to open, so tunnels stay open for later connections. Up to [`MAX_TUNNELS`] connections at a time
//! have a tunnel each, and cannot delay each other. Further connections share these tunnels.

mod frame;
mod tunnel;

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::StreamExt as _;
use http::header::{CONNECTION, UPGRADE};
use hyper_util::rt::TokioIo;
use kube::runtime::watcher::Event;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::OnceCell;
use tokio::task::JoinSet;
use tokio::time::timeout;

use self::tunnel::{Tunnel, TunnelStream};
use crate::forward::{ForwardError, ForwardStream, PodPort};
use crate::live::is_ready;
use crate::monitoring::wakeup;
use crate::object_api::ApiKind;
use crate::request::ListQuery;

/// How long to wait for the kubelet's error message after a stream has ended without data.
const KUBELET_ERROR_DELAY: Duration = Duration::from_millis(200);
/// The maximum number of tunnels to one pod.
const MAX_TUNNELS: usize = 16;
/// How long a tunnel may take to open.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the kubelet may take to accept a connection in a tunnel. A tunnel can break silently, for example while a laptop sleeps.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(2);

/// Listens for local connections. Unlike `TcpListener::bind`, it queues a burst of more than 128, whose clients would retry after a second.
pub fn listen(address: impl Into<SocketAddr>) -> io::Result<TcpListener> {
    let address = address.into();
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    // On Windows, this option would let another program take over the port.
    socket.set_reuseaddr(cfg!(unix))?;
    socket.bind(address)?;
    socket.listen(4096)
}

/// A tunnel that is open or being opened. Each connection that uses it holds a reference. It is `None` if it could not be opened.
type Slot = Arc<OnceCell<Option<Arc<Tunnel>>>>;

/// The tunnels to one pod.
pub struct PodTunnels {
    client: kube::Client,
    namespace: String,
    pod: String,
    slots: Mutex<Vec<Slot>>,
    is_current: Arc<AtomicBool>,
    _watch: JoinSet<()>,
}

impl crate::Connection {
    /// Prepares tunnels to a pod, and starts to watch that pod.
    pub fn tunnels(&self, namespace: &str, pod: &str) -> PodTunnels {
        let is_current = Arc::new(AtomicBool::new(true));
        let query = ListQuery {
            fields: &format!("metadata.name={pod}"),
            ..ListQuery::default()
        };
        let mut watch = JoinSet::new();
        if let Some(kind) = ApiKind::known("", "Pod") {
            let mut events = wakeup::events(self, &kind, namespace, query);
            let is_current = Arc::clone(&is_current);
            watch.spawn(async move {
                while match events.next().await {
                    Some(Ok(Event::InitApply(pod))) => is_ready(&serde_json::json!(pod)),
                    Some(Ok(Event::Init | Event::InitDone)) => true,
                    _ => false,
                } {}
                is_current.store(false, Ordering::Relaxed);
            });
        }
        PodTunnels {
            client: self.client.clone(),
            namespace: namespace.to_owned(),
            pod: pod.to_owned(),
            slots: Mutex::default(),
            is_current,
            _watch: watch,
        }
    }
}

impl PodTunnels {
    /// Returns whether the pod is known to be ready and unchanged. If not, use new tunnels, because a tunnel never reaches the next pod
    /// with the same name.
    pub fn is_current(&self) -> bool {
        self.is_current.load(Ordering::Relaxed)
    }

    /// Returns the name of the pod.
    pub fn pod(&self) -> &str {
        &self.pod
    }

    /// Connects to a port of the pod. Fails if the API server refuses, or the pod does not exist. Only [`Relay::run`] detects a closed port.
    pub async fn connect(&self, port: u16) -> Result<Relay, ForwardError> {
        let to = PodPort {
            namespace: self.namespace.clone(),
            pod: self.pod.clone(),
            port,
        };
        let opening = async {
            let slot = self.least_used();
            let open = async || timeout(OPEN_TIMEOUT, self.open()).await.ok()?;
            if let Some(tunnel) = slot.get_or_init(open).await {
                if let Ok(Some(stream)) = timeout(ACCEPT_TIMEOUT, tunnel.connect(port)).await {
                    return Ok(Transport::Tunnel(stream, slot));
                }
                self.is_current.store(false, Ordering::Relaxed);
            }
            // A WebSocket carries only one connection, but passes proxies that allow no SPDY. Its error names the cause of any other failure.
            let stream = ForwardStream::open(&self.client, &to).await?;
            Ok(Transport::WebSocket(Box::new(stream)))
        };
        let transport = Box::pin(opening).await;
        self.is_current
            .fetch_and(transport.is_ok(), Ordering::Relaxed);
        Ok(Relay {
            transport: transport?,
            to,
            is_current: Arc::clone(&self.is_current),
        })
    }

    fn slots(&self) -> MutexGuard<'_, Vec<Slot>> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn least_used(&self) -> Slot {
        let mut slots = self.slots();
        let is_closed = |slot: &Slot| matches!(slot.get(), Some(Some(tunnel)) if !tunnel.is_open());
        slots.retain(|slot| !is_closed(slot));
        match slots.iter().min_by_key(|slot| Arc::strong_count(slot)) {
            Some(slot) if Arc::strong_count(slot) == 1 || slots.len() >= MAX_TUNNELS => {
                Arc::clone(slot)
            }
            _ => Arc::clone(slots.push_mut(Slot::default())),
        }
    }

    async fn open(&self) -> Option<Arc<Tunnel>> {
        let Self { namespace, pod, .. } = self;
        let path = format!("/api/v1/namespaces/{namespace}/pods/{pod}/portforward");
        let request = http::Request::get(path)
            .header(CONNECTION, "Upgrade")
            .header(UPGRADE, "SPDY/3.1")
            .header("X-Stream-Protocol-Version", "portforward.k8s.io")
            .body(kube::client::Body::empty());
        let response = self.client.send(request.ok()?).await.ok()?;
        let upgraded = hyper::upgrade::on(response).await.ok()?;
        Some(Arc::new(Tunnel::new(TokioIo::new(upgraded))))
    }
}

enum Transport {
    Tunnel(TunnelStream, Slot),
    WebSocket(Box<ForwardStream>),
}

/// A connection to a pod's port that waits for its local side.
pub struct Relay {
    transport: Transport,
    to: PodPort,
    is_current: Arc<AtomicBool>,
}

impl Relay {
    /// Copies data in both directions until the connection ends. Fails if no process in the pod listens on the port.
    pub async fn run(self, local: TcpStream) -> Result<(), ForwardError> {
        // Without `TCP_NODELAY`, small responses are only slower.
        let _ = local.set_nodelay(true);
        let relayed = match self.transport {
            Transport::Tunnel(stream, slot) => stream.relay(local, &self.to, slot).await,
            Transport::WebSocket(stream) => stream.relay(local, &self.to).await,
        };
        self.is_current
            .fetch_and(relayed.is_ok(), Ordering::Relaxed);
        relayed
    }
}

impl ForwardStream {
    async fn relay(mut self, mut local: TcpStream, to: &PodPort) -> Result<(), ForwardError> {
        let kubelet_error = self.take_kubelet_error();
        let copied = tokio::io::copy_bidirectional(&mut local, &mut self).await;
        let received = copied.map_or(0, |(_, received)| received);
        if received == 0
            && let Some(error) = kubelet_error
            && let Ok(Some(message)) = timeout(KUBELET_ERROR_DELAY, error).await
        {
            return Err(ForwardError::Port {
                port: to.port,
                pod: to.pod.clone(),
                message: message.trim().to_owned(),
            });
        }
        Ok(())
    }
}
