//! Connects the Fabric simulator to the pods of a test control plane. The simulator answers over real connections in place of the pods'
//! programs.
//!
//! The test control plane's pods run nothing, but their ports can be routed to this process. For each pod of a chain, a simulated node
//! starts from the files that the pod's container mounts, as the real program would. The node's listeners use the pod's own TLS
//! certificate, and pass complete requests to the simulator.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Child;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use chain_cluster::Connection;
use chain_runtime::contract::operate::{Http, Response};
use fabric_rehearsal::driver::{Fault, Faults, Responder as _};
use fabric_rehearsal::ledger::{Ledger, TlsMaterial};
use fabric_rehearsal::pod::Container;
use fabric_service::{Release, kind, port};
use tokio::runtime::Runtime;

use super::listener::{self, Listening};
use super::mounts::{self, Pod};
use super::plane::ControlPlane;

/// The path of the fake `sh` program that the test pods of peers and orderers use.
const SHELL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fabric/sh");

/// The simulator and its listeners. Dropping it stops all of them.
pub struct Front {
    shared: Arc<Shared>,
    runtime: Option<Runtime>,
}

/// The state shared by all connections.
pub struct Shared {
    ledger: Mutex<Ledger>,
    trouble: Mutex<Trouble>,
    /// Maps namespaces to parties, if the parties are in separate clusters.
    parties: Mutex<BTreeMap<String, String>>,
}

/// The request log and the failures to inject.
#[derive(Default)]
struct Trouble {
    /// The node and request line of each request.
    asked: Vec<(String, String)>,
    faults: Faults,
    /// The process to terminate when a kill is injected.
    victim: Option<Arc<Mutex<Child>>>,
}

/// The outcome of a request.
pub enum Reply {
    /// The node responds.
    Answer(Response),
    /// The connection is dropped.
    Lost,
    /// The node never responds, so the client times out.
    Silence,
}

/// Returns the Unix time in milliseconds.
pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    u64::try_from(since.as_millis()).unwrap()
}

impl Shared {
    /// Passes a request to a simulated node, and injects any failure that is scheduled for it.
    pub fn answer(&self, node: &str, port: &str, http: &Http) -> Reply {
        let fault = {
            let mut trouble = self.trouble.lock().unwrap();
            let number = trouble.asked.len();
            let line = format!("{} {}", http.method, http.path);
            trouble.asked.push((node.to_owned(), line));
            let fault = trouble.faults.0.get(&number).copied();
            if fault == Some(Fault::KilledBefore) {
                trouble.kill();
            }
            fault
        };
        if matches!(fault, Some(Fault::KilledBefore | Fault::LostBefore)) {
            return Reply::Lost;
        }
        let answer = {
            let mut ledger = self.ledger.lock().unwrap();
            ledger.is_now(now_ms());
            ledger.http(node, port, http)
        };
        if fault == Some(Fault::KilledAfter) {
            self.trouble.lock().unwrap().kill();
        }
        match answer {
            _ if fault.is_some() => Reply::Lost,
            Ok(response) => Reply::Answer(response),
            Err(failure) if failure.kind == "timeout" => Reply::Silence,
            Err(_) => Reply::Lost,
        }
    }
}

impl Trouble {
    fn kill(&mut self) {
        let victim = self.victim.take().expect("nobody to kill");
        victim.lock().unwrap().kill().unwrap();
    }
}

/// Returns the ports that a container's program listens on: each port's number, its name, and whether it uses TLS and HTTP/2.
fn listens(container: &Container) -> Vec<(u16, &'static str, bool)> {
    let number = |name: &str| {
        let text = container.env.get(name)?;
        text.rsplit(':').next()?.parse().ok()
    };
    for name in ["CORE_PEER_TLS", "ORDERER_GENERAL_TLS"] {
        let asks = format!("{name}_CLIENTAUTHREQUIRED");
        let asks = container.env.get(&asks);
        assert!(asks.is_none(), "nodes that ask for certificates: {asks:?}");
    }
    [
        ("ORDERER_GENERAL_LISTENPORT", port::ORDERER, true),
        ("ORDERER_ADMIN_LISTENADDRESS", port::ADMIN, false),
        ("ORDERER_OPERATIONS_LISTENADDRESS", port::ORDERER_OPS, false),
        ("CORE_PEER_LISTENADDRESS", port::PEER, true),
        ("CORE_OPERATIONS_LISTENADDRESS", port::PEER_OPS, false),
    ]
    .into_iter()
    .filter_map(|(name, port, rpc)| Some((number(name)?, port, rpc)))
    .collect()
}

/// A pod with a running simulated node.
struct Running {
    pod: Pod,
    listening: Vec<Listening>,
}

impl Running {
    /// Starts a pod's node from its container's variables and files.
    async fn start(shared: &Arc<Shared>, pod: Pod, container: &Container) -> Self {
        let door = TlsMaterial::of(container).unwrap();
        let party = shared.parties.lock().unwrap().get(&pod.namespace).cloned();
        if let Some(party) = party {
            let mut ledger = shared.ledger.lock().unwrap();
            ledger.belongs_to(&party, &pod.id, &pod.namespace);
        }
        let begun = shared.ledger.lock().unwrap().boot(&pod.id, container);
        begun.unwrap_or_else(|why| panic!("{}: {why:?}", pod.name));
        let mut listening = Vec::new();
        for (number, port, rpc) in listens(container) {
            let door = rpc.then_some(&door);
            let made = listener::listen(shared, &pod.id, (port, number), door).await;
            listening.push(made);
        }
        Self { pod, listening }
    }

    /// Routes the pod's ports to this process. Creates the pod's folder if needed, because deleting an earlier pod of the same name may
    /// have removed it.
    fn lead(&self, pods: &Path) {
        let folder = pods.join(&self.pod.namespace).join(&self.pod.name);
        if [kind::PEER, kind::ORDERER].contains(&self.pod.kind.as_str()) {
            let _ = std::fs::create_dir_all(folder.join("bin"));
            let _ = std::os::unix::fs::symlink(SHELL, folder.join("bin/sh"));
        }
        for port in &self.listening {
            route(&folder, port.number, port.here);
        }
    }
}

/// Routes a port of the pod with this folder to a local port. Call it repeatedly: the control plane may remove the folder.
pub fn route(pod: &Path, port: u16, local: u16) {
    let ports = pod.join("ports");
    let (file, new) = (ports.join(port.to_string()), ports.join(".new"));
    if std::fs::read_to_string(&file).ok() != Some(local.to_string()) {
        let _ = std::fs::create_dir_all(&ports);
        let _ = std::fs::write(&new, local.to_string()).and_then(|()| std::fs::rename(&new, &file));
    }
}

/// The simulated nodes that have a pod.
pub struct Nodes {
    shared: Arc<Shared>,
    running: BTreeMap<String, Running>,
}

impl Nodes {
    /// Creates a simulator without nodes.
    pub fn new(release: Release) -> Self {
        let shared = Arc::new(Shared {
            ledger: Mutex::new(Ledger::empty(release, now_ms())),
            trouble: Mutex::default(),
            parties: Mutex::default(),
        });
        Self {
            shared,
            running: BTreeMap::new(),
        }
    }

    /// Locks and returns the simulated ledger.
    pub fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.shared.ledger.lock().unwrap()
    }

    /// Returns an empty set of nodes that belongs to another party, but uses the same simulated ledger.
    pub fn of_other_party(&self) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            running: BTreeMap::new(),
        }
    }

    /// Starts a simulated node for each running pod (`found`), and stops all other nodes. `pods` is the folder in which the test control
    /// plane keeps the files of its pods.
    pub async fn update(
        &mut self,
        connection: &Connection,
        found: BTreeMap<String, Pod>,
        pods: &Path,
    ) {
        let Self { shared, running } = self;
        running.retain(|uid, node| {
            let stays = found.contains_key(uid);
            if !stays && node.pod.kind != kind::SERVER {
                shared.ledger.lock().unwrap().stop(&node.pod.id);
            }
            stays
        });
        for (uid, pod) in found {
            if let Some(known) = running.get(&uid) {
                known.lead(pods);
                continue;
            }
            if pod.kind == kind::SERVER {
                let listening = vec![listener::listen_as_chaincode().await];
                let server = Running { pod, listening };
                server.lead(pods);
                running.insert(uid, server);
                continue;
            }
            // The objects that the pod mounts may not exist yet.
            if let Some(container) = mounts::container(connection, &pod).await {
                let begun = Running::start(shared, pod, &container).await;
                begun.lead(pods);
                running.insert(uid, begun);
            }
        }
    }
}

impl Front {
    /// Starts a Fabric simulator that answers requests to all pods of the named chain, in all namespaces.
    pub fn of(plane: &ControlPlane, chain: &str) -> Self {
        Self::of_release(plane, chain, Release::V2_5)
    }

    /// Like `of`, but for a specific Fabric release.
    pub fn of_release(plane: &ControlPlane, chain: &str, release: Release) -> Self {
        let pods = plane.pods_folder();
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .unwrap();
        let mut nodes = Nodes::new(release);
        let shared = Arc::clone(&nodes.shared);
        let (flags, chain) = (plane.flags("default"), chain.to_owned());
        runtime.spawn(async move {
            let connection = Connection::open(&flags).await.unwrap();
            loop {
                let found = mounts::pods(&connection, &chain).await;
                nodes.update(&connection, found, &pods).await;
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        });
        Self {
            shared,
            runtime: Some(runtime),
        }
    }

    /// Locks and returns the simulated ledger.
    pub fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.shared.ledger.lock().unwrap()
    }

    /// Simulates separate clusters for the given parties, so that no party can resolve another party's Service names. Each entry maps a
    /// namespace to its party.
    pub fn is_apart(&self, parties: &[(&str, &str)]) {
        let all = parties
            .iter()
            .map(|(namespace, party)| ((*namespace).to_owned(), (*party).to_owned()));
        self.shared.parties.lock().unwrap().extend(all);
    }

    /// Returns the node and request line of each request so far.
    pub fn asked(&self) -> Vec<(String, String)> {
        self.shared.trouble.lock().unwrap().asked.clone()
    }

    /// Schedules failures to inject. Their request indexes count from the next request. If a failure is a kill, it terminates the process
    /// in `victim`.
    pub fn goes_wrong(&self, faults: &Faults, victim: Option<Arc<Mutex<Child>>>) {
        let mut trouble = self.shared.trouble.lock().unwrap();
        let so_far = trouble.asked.len();
        let shifted = faults.0.iter().map(|(at, fault)| (at + so_far, *fault));
        trouble.faults = Faults(shifted.collect());
        trouble.victim = victim;
    }
}

impl Drop for Front {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
