//! Runs a simulated node for each pod of a chain. The simulation processes every pod event in order, so it notices even a short loss of
//! quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use chain_cluster::Connection;
use chain_plugin_sdk::repair::DISCARD_DATA;
use fabric_rehearsal::driver::Responder as _;
use futures::StreamExt as _;
use k8s_openapi::api::core::v1::Pod;
use kube::runtime::watcher::{Config, Event, watcher};
use serde_json::{Value, json};

use super::besu::Besu;
use super::chains::{Chain, Stack};
use super::network::{Network, party_of};
use super::plane_folder;
use super::servers::Server;
use super::snapshot::{
    BAD_IMAGE, Objects, Snapshot, claims_of, has_image, is_terminating, label, path_of,
};
use crate::fabric::{front, mounts};

pub struct Nodes {
    pub network: Arc<Mutex<Network>>,
    /// The nodes that have a working pod, but have lost data that they cannot fetch from other nodes.
    pub damaged: BTreeSet<String>,
    chain: &'static Chain,
    /// The pods whose containers run, by node.
    pods: Objects,
    pub fabric: Option<front::Nodes>,
    servers: BTreeMap<String, Server>,
}

/// Returns whether the simulated node of a pod is running. The node starts as soon as its pod is scheduled, so that it is already listening
/// when the pod becomes ready.
fn runs(pod: &Value) -> bool {
    pod["spec"]["nodeName"].is_string() && !is_terminating(pod) && !has_image(pod, BAD_IMAGE)
}

fn uid(pod: &Value) -> &Value {
    &pod["metadata"]["uid"]
}

fn subject_of(pod: &Value) -> String {
    format!("{}/{}", label(pod, "kind"), label(pod, "node"))
}

/// Watches the pods of a chain, updates the simulated nodes to match, and produces blocks.
pub async fn follow(nodes: Arc<tokio::sync::Mutex<Nodes>>, connection: Connection, name: String) {
    let config = Config::default().labels(&format!("chain.dev/chain={name},!chain.dev/record"));
    let mut events = watcher(kube::Api::<Pod>::all(connection.client.clone()), config).boxed();
    let mut known = BTreeSet::new();
    // Index this map by pod and not by node, because a Deployment runs two pods of the same node during a rolling update.
    let mut running = Objects::new();
    loop {
        let (pod, exists) =
            match tokio::time::timeout(Duration::from_millis(50), events.next()).await {
                Ok(Some(Ok(Event::Apply(pod) | Event::InitApply(pod)))) => (json!(pod), true),
                Ok(Some(Ok(Event::Delete(pod)))) => (json!(pod), false),
                _ => (Value::Null, false),
            };
        let mut nodes = nodes.lock().await;
        if !pod.is_null() {
            // Check whether this pod is new, because the node in a new pod may have a new key.
            if known.insert(uid(&pod).to_string()) {
                let snapshot = Snapshot::read(&connection, &name).await;
                nodes
                    .network
                    .lock()
                    .unwrap()
                    .learn(nodes.chain, &snapshot, label(&pod, "node"));
            }
            if exists && runs(&pod) {
                nodes.apply_discards(&pod);
                running.insert(path_of(&pod), pod);
            } else {
                running.remove(&path_of(&pod));
            }
            nodes.pods = running
                .values()
                .map(|pod| (label(pod, "node").to_owned(), pod.clone()))
                .collect();
        }
        nodes.listen(&connection).await;
        nodes.advance();
    }
}

impl Nodes {
    pub fn new(chain: &'static Chain) -> Self {
        Self {
            network: Arc::new(Mutex::new(Network::new(chain))),
            damaged: BTreeSet::new(),
            chain,
            pods: Objects::new(),
            fabric: match chain.stack {
                Stack::Fabric(release) => Some(front::Nodes::new(release)),
                _ => None,
            },
            servers: BTreeMap::new(),
        }
    }

    /// Returns the nodes of another party in the same network.
    pub fn of_other_party(&self, chain: &'static Chain) -> Self {
        Self {
            network: Arc::clone(&self.network),
            fabric: self.fabric.as_ref().map(front::Nodes::of_other_party),
            ..Self::new(chain)
        }
    }

    /// Returns whether the simulation has seen the pods of this snapshot.
    pub fn has_seen(&self, snapshot: &Snapshot) -> bool {
        let running = snapshot.pods.values().filter(|pod| runs(pod));
        running.map(uid).eq(self.pods.values().map(uid))
    }

    pub fn lose_volume(&self, pod: &Value) {
        self.network.lock().unwrap().lose_volume(label(pod, "node"));
        if let Some(fabric) = &self.fabric {
            fabric.ledger().lose_volume(&subject_of(pod));
        }
    }

    /// Tells a starting Fabric node which of its data paths `repair` has deleted. The fake shell, [`super::SHELL`], has recorded those
    /// paths.
    fn apply_discards(&self, pod: &Value) {
        for claim in claims_of(pod) {
            let file = plane_folder("store").join(format!("{claim}.discarded"));
            if let (Some(fabric), Ok(paths)) = (&self.fabric, std::fs::read_to_string(&file)) {
                let paths: Vec<&str> = paths.split_whitespace().collect();
                let argument = json!({"volumes": {"ledger": paths}}).to_string();
                fabric
                    .ledger()
                    .other(&subject_of(pod), DISCARD_DATA, &argument)
                    .unwrap();
                std::fs::remove_file(file).unwrap();
            }
        }
    }

    /// Routes the ports of the pods to their nodes.
    async fn listen(&mut self, connection: &Connection) {
        let folder = plane_folder("pods");
        if let Some(fabric) = &mut self.fabric {
            let pods = mounts::of_nodes(self.pods.values());
            return fabric.update(connection, pods, &folder).await;
        }
        for (node, pod) in self
            .pods
            .iter()
            .filter(|(_, pod)| label(pod, "kind") == "node")
        {
            if !self.servers.contains_key(node) {
                let (network, name) = (Arc::clone(&self.network), self.chain.member(node));
                let server = Server::start(self.chain.stack == Stack::Cita, move |request| {
                    network
                        .lock()
                        .unwrap()
                        .answer(&name, request.uri().path(), request.body())
                });
                self.servers.insert(node.clone(), server.await);
            }

            for port in [8545, 8555, 26657, 50000, 50004] {
                front::route(&folder.join(path_of(pod)), port, self.servers[node].port);
            }
        }
    }

    fn is_damaged(&self, node: &str, pod: &Value) -> bool {
        let Some(fabric) = &self.fabric else {
            return self.network.lock().unwrap().crashes(node, pod);
        };
        let (mut ledger, id) = (fabric.ledger(), subject_of(pod));
        ledger.log(&id).is_some_and(|panic| !panic.is_empty())
            || ledger
                .peers
                .get(&id)
                .is_some_and(|peer| peer.channels.is_empty())
            || ledger
                .orderers
                .get(&id)
                .is_some_and(|orderer| orderer.channels.is_empty())
    }

    pub fn advance(&mut self) {
        let nodes = self.pods.keys().cloned();
        let (damaged, running): (BTreeSet<_>, _) =
            nodes.partition(|node| self.is_damaged(node, &self.pods[node]));
        let mut network = self.network.lock().unwrap();
        self.damaged = damaged;
        let processes = self
            .pods
            .iter()
            .filter_map(|(node, pod)| Some((self.chain.member(node), Besu::of(pod)?)));
        network.besu.extend(processes);
        network
            .running
            .retain(|node| party_of(node) != self.chain.party());
        network
            .running
            .extend(running.iter().map(|node| self.chain.member(node)));
        network.advance();
    }
}
