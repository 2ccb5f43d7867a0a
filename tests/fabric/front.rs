//! A model of Fabric behind the pods of a control plane: what a pod's program would answer, the model answers, over real
//! connections.
//!
//! The pods of the tests' control plane run nothing, but their ports can be led to this process. So each pod of a chain
//! begins a node of the model from what its container has mounted, as its program would; its listeners shake hands with
//! the pod's own certificate, and hand whole requests to the model.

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

/// The `sh` of peers and orderers.
const SHELL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fabric/sh");

/// The model with its listeners; all end with it.
pub struct Front {
    shared: Arc<Shared>,
    runtime: Option<Runtime>,
}

/// What all connections share.
pub struct Shared {
    ledger: Mutex<Ledger>,
    trouble: Mutex<Trouble>,
    /// Parties by namespace, where they are in clusters of their own.
    parties: Mutex<BTreeMap<String, String>>,
}

/// What came, and what goes wrong with it.
#[derive(Default)]
struct Trouble {
    /// Node and request line of each request.
    asked: Vec<(String, String)>,
    faults: Faults,
    /// Who is killed.
    victim: Option<Arc<Mutex<Child>>>,
}

/// What becomes of a request.
pub enum Reply {
    /// An answer.
    Answer(Response),
    /// The connection is lost.
    Lost,
    /// Nothing is said, until the client has had enough.
    Silence,
}

/// Milliseconds since 1970.
pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    u64::try_from(since.as_millis()).unwrap()
}

impl Shared {
    /// Hands a request to a node of the model.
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

/// The ports on which the program of a container listens, by their names: number, and whether they speak TLS and HTTP/2.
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

/// A pod whose node runs.
struct Running {
    pod: Pod,
    listening: Vec<Listening>,
}

impl Running {
    /// Starts the node of a pod, from what its container has.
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

    /// Leads the pod's ports here. Whatever was in the folder may have gone with an earlier pod of this name.
    fn lead(&self, pods: &Path) {
        let folder = pods.join(&self.pod.namespace).join(&self.pod.name);
        if [kind::PEER, kind::ORDERER].contains(&self.pod.kind.as_str()) {
            let _ = std::fs::create_dir_all(folder.join("bin"));
            let _ = std::os::unix::fs::symlink(SHELL, folder.join("bin/sh"));
        }
        for it in &self.listening {
            route(&folder, it.number, it.here);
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

/// The nodes of the model that have a pod.
pub struct Nodes {
    shared: Arc<Shared>,
    running: BTreeMap<String, Running>,
}

impl Nodes {
    /// A model without nodes.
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

    /// The model.
    pub fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.shared.ledger.lock().unwrap()
    }

    /// The nodes of another party in the same model.
    pub fn of_other_party(&self) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            running: BTreeMap::new(),
        }
    }

    /// Starts a node for each pod in `found`, and stops all other nodes. `pods` is the control plane's folder of pods.
    pub async fn update(
        &mut self,
        connection: &Connection,
        found: BTreeMap<String, Pod>,
        pods: &Path,
    ) {
        let Self { shared, running } = self;
        running.retain(|uid, it| {
            let stays = found.contains_key(uid);
            if !stays && it.pod.kind != kind::SERVER {
                shared.ledger.lock().unwrap().stop(&it.pod.id);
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
            // What it mounts may come a moment later.
            if let Some(container) = mounts::container(connection, &pod).await {
                let begun = Running::start(shared, pod, &container).await;
                begun.lead(pods);
                running.insert(uid, begun);
            }
        }
    }
}

impl Front {
    /// A model behind all pods of the chain of a name, in all namespaces.
    pub fn of(plane: &ControlPlane, chain: &str) -> Self {
        Self::of_release(plane, chain, Release::V2_5)
    }

    /// The same of another release.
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

    /// The model.
    pub fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.shared.ledger.lock().unwrap()
    }

    /// These namespaces are of parties in clusters of their own: neither resolves the names of the other one's Services.
    pub fn is_apart(&self, parties: &[(&str, &str)]) {
        let all = parties
            .iter()
            .map(|(namespace, party)| ((*namespace).to_owned(), (*party).to_owned()));
        self.shared.parties.lock().unwrap().extend(all);
    }

    /// Node and request line of each request so far.
    pub fn asked(&self) -> Vec<(String, String)> {
        self.shared.trouble.lock().unwrap().asked.clone()
    }

    /// From now on things go wrong, counted from the next request; who is killed is `victim`.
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
