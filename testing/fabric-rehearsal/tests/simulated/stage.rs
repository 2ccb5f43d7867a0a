//! A network of real nodes, configured with the files that the plugins render.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use chain_rehearsal::{Diagnostics, Failure, Http, Report, Response, Subject, failure};
use fabric_loopback::http::{self, ExchangeError};
use fabric_loopback::{Kind, Loopback, Process, Programs};
use fabric_rehearsal::driver::{self, Call, Faults, Responder};
use fabric_rehearsal::network::{Network, Spec};
use fabric_rehearsal::pod;
use fabric_service::kind;
use serde_json::{Value, json};

pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    u64::try_from(since.as_millis()).unwrap()
}

/// The running nodes, each at a separate loopback address.
pub struct Nodes {
    loopback: Loopback,
    /// The process name and the ports of each subject, by subject ID.
    places: BTreeMap<String, (String, BTreeMap<String, u16>)>,
}

impl Nodes {
    fn request(&self, call: &Call<'_>) -> Result<Response, Failure> {
        let (name, ports) = &self.places[call.node];
        let port = ports[call.port];
        let node = self.loopback.node(name).unwrap();
        let tls = call.http.tls.as_ref().map(|tls| http::Tls {
            server_name: tls.server_name.clone(),
            roots: String::from_utf8(tls.roots.clone()).unwrap(),
            identity: None,
        });
        let request = http::Request {
            to: SocketAddr::from((node.address, port)),
            tls,
            h2: call.http.h2,
            method: call.http.method.clone(),
            path: call.http.path.clone(),
            headers: call.http.headers.clone(),
            body: call.http.body.clone(),
            timeout: Duration::from_millis(u64::from(call.timeout_ms)),
        };
        let answer = http::send(&request).map_err(|fault| {
            let kind = match &fault {
                ExchangeError::Connect(..) => "refused",
                ExchangeError::Handshake(..) => "tls",
                ExchangeError::Http(..) => "broken",
                ExchangeError::Timeout(..) => "timeout",
                _ => "invalid",
            };
            failure(kind, fault.to_string())
        })?;
        Ok(Response {
            code: i32::from(answer.status),
            body: answer.body,
            more: json!({"headers": answer.headers, "trailers": answer.trailers}).to_string(),
        })
    }
}

impl Responder for Nodes {
    fn http(&mut self, node: &str, port: &str, http: &Http) -> Result<Response, Failure> {
        self.request(&Call {
            node,
            port,
            http,
            timeout_ms: 30_000,
        })
    }

    fn turn(&mut self, calls: &[Call<'_>]) -> Vec<Result<Response, Failure>> {
        let this = &*self;
        thread::scope(|scope| {
            let all: Vec<_> = calls
                .iter()
                .map(|call| scope.spawn(move || this.request(call)))
                .collect();
            all.into_iter().map(|one| one.join().unwrap()).collect()
        })
    }

    fn sleep(&mut self, ms: u32) {
        thread::sleep(Duration::from_millis(u64::from(ms)));
    }

    fn now_ms(&mut self) -> Option<u64> {
        Some(now_ms())
    }
}

/// A rendered network and its running nodes.
pub struct RunningNetwork {
    pub network: Network,
    pub nodes: Nodes,
}

/// Returns the process that a subject's pod runs, or `None` if the subject is not an orderer, peer or chaincode server.
fn process(network: &Network, subject: &Subject) -> Option<Process> {
    let (container, kind) = match subject.kind.as_str() {
        kind::ORDERER => ("orderer", Kind::Orderer),
        kind::PEER => ("peer", Kind::Peer),
        kind::SERVER => ("chaincode", Kind::Chaincode),
        _ => return None,
    };
    let containers = pod::containers(network, &subject.id).unwrap();
    let container = &containers[container];
    let mut process = Process::new(&subject.name, kind);
    process.env = container.env.clone();
    // The start script may export `FABRIC_CFG_PATH` just before it executes the program.
    let script = container.template["command"][2].as_str();
    let own = script.and_then(|text| text.split_once("export FABRIC_CFG_PATH="));
    if let Some(path) = own.and_then(|(_, rest)| rest.split_whitespace().next()) {
        process
            .env
            .insert("FABRIC_CFG_PATH".to_owned(), path.to_owned());
    }
    process.files = container.files.clone();
    for other in &network.topology.subjects {
        let Some(endpoint) = other.endpoints.first() else {
            continue;
        };
        if let Some(outside) = &endpoint.outside {
            let host = outside.rsplit_once(':').unwrap().0;
            process.hosts.insert(host.to_owned(), other.name.clone());
            // An organization with external addresses runs in a separate cluster, so others cannot resolve its Service names.
            if other.parent != subject.parent {
                continue;
            }
        }
        let full = format!("{}.{}", endpoint.service, other.namespace);
        process.hosts.insert(full, other.name.clone());
        if other.namespace == subject.namespace {
            process
                .hosts
                .insert(endpoint.service.clone(), other.name.clone());
        }
    }
    Some(process)
}

impl RunningNetwork {
    /// Starts all pods of the network that the spec describes.
    pub fn start(programs: &Programs, mut spec: Spec) -> Self {
        spec.now_ms = now_ms();
        let network = Network::new(spec).unwrap();
        let all = network.topology.subjects.iter();
        let processes: Vec<Process> = all
            .filter_map(|subject| process(&network, subject))
            .collect();
        let mut ports: BTreeMap<String, u16> = BTreeMap::new();
        let told: Value = serde_json::from_str(&network.topology.extra).unwrap();
        for port in told["services"]
            .as_array()
            .unwrap()
            .iter()
            .flat_map(|service| service["ports"].as_array().unwrap())
        {
            let number = port["number"].as_u64().unwrap();
            ports.insert(
                port["name"].as_str().unwrap().to_owned(),
                u16::try_from(number).unwrap(),
            );
        }
        let subjects = network.topology.subjects.iter();
        let places = subjects
            .map(|subject| (subject.id.clone(), (subject.name.clone(), ports.clone())))
            .collect();
        let loopback = Loopback::start(programs, processes).unwrap();
        Self {
            network,
            nodes: Nodes { loopback, places },
        }
    }

    /// Runs an operation without injected failures, and panics if it fails.
    pub fn run(&mut self, operation: &str, subject: &str, args: &Value) -> Report {
        self.try_run(operation, subject, args, &Faults::none())
            .unwrap_or_else(|faults| panic!("{operation}: {faults:#?}"))
    }

    /// Runs an operation, and prints its duration and number of requests.
    pub fn try_run(
        &mut self,
        operation: &str,
        subject: &str,
        args: &Value,
        faults: &Faults,
    ) -> Result<Report, Diagnostics> {
        let (network, world) = (&mut self.network, &mut self.nodes);
        let begun = Instant::now();
        let end = driver::run(network, world, operation, subject, args, &[], faults);
        let log = &self.network.log;
        println!(
            "{operation} {subject}: {:.2} s, {} requests in {} turns, {} ms slept",
            begun.elapsed().as_secs_f32(),
            log.requests.len(),
            log.turns,
            log.slept_ms,
        );
        if std::env::var_os("CHAIN_TEST_VERBOSE").is_some() {
            for (node, port, request) in &log.requests {
                println!("    {node} {port} {request}");
            }
            for (on, says) in &log.says {
                println!("    [{on}] {says}");
            }
        }
        end
    }

    /// Returns the block heights, by channel and node.
    pub fn heights(&mut self) -> BTreeMap<(String, String), u64> {
        let report = self.run("channel-list", "chain", &json!({}));
        assert_eq!(report.notes, [], "{}", report.text);
        let rows: Vec<Value> = serde_json::from_str(&report.table).unwrap();
        let text = |row: &Value, key: &str| row[key].as_str().unwrap().to_owned();
        rows.iter()
            .map(|row| {
                let height = row["height"].as_u64().unwrap();
                ((text(row, "channel"), text(row, "node")), height)
            })
            .collect()
    }

    /// Waits until all nodes of each channel have the same height, and returns the heights. Gossip delivers blocks with a delay.
    pub fn settled(&mut self) -> BTreeMap<(String, String), u64> {
        let begun = Instant::now();
        loop {
            let heights = self.heights();
            let mut of: BTreeMap<&str, BTreeSet<u64>> = BTreeMap::new();
            for ((channel, _), height) in &heights {
                of.entry(channel).or_default().insert(*height);
            }
            if of.values().all(|heights| heights.len() == 1) {
                return heights;
            }
            assert!(begun.elapsed() < Duration::from_mins(1), "{heights:?}");
            thread::sleep(Duration::from_millis(200));
        }
    }

    /// Returns the files that the programs wrote outside of volumes. In a pod those writes would fail, because the root is read-only.
    pub fn unexpected_files(&self) -> Vec<String> {
        let mut found = Vec::new();
        for subject in &self.network.topology.subjects {
            let Some(process) = process(&self.network, subject) else {
                continue;
            };
            let containers = pod::containers(&self.network, &subject.id).unwrap();
            let volumes = containers
                .values()
                .flat_map(|container| container.volumes.keys());
            let volumes: Vec<&str> = volumes.map(String::as_str).collect();
            let root = self.nodes.loopback.node(&process.name).unwrap().root();
            let mut files = Vec::new();
            walk(&root, &root, &mut files);
            for file in files {
                let own = process.files.contains_key(&file);
                let made = [
                    "/etc/hosts",
                    "/etc/nsswitch.conf",
                    "/usr/local/bin/program",
                    "/etc/hyperledger/fabric/",
                    "/etc/hyperledger/cfg/core.yaml",
                    "/opt/hyperledger/ccaas_builder/",
                ];
                let image = made.iter().any(|prefix| file.starts_with(prefix));
                let volume = volumes.iter().any(|mount| {
                    file.strip_prefix(mount)
                        .is_some_and(|rest| rest.starts_with('/'))
                });
                if !own && !image && !volume {
                    found.push(format!("{}: {file}", process.name));
                }
            }
        }
        found
    }

    /// Kills a node, to simulate a crash of its host.
    pub fn kill(&mut self, name: &str) {
        println!("-- {name} is killed");
        self.nodes.loopback.kill(name).unwrap();
    }

    /// Restarts a killed node.
    pub fn restart(&mut self, name: &str) {
        println!("-- {name} starts again");
        self.nodes.loopback.restart(name).unwrap();
    }
}

fn walk(root: &Path, at: &Path, files: &mut Vec<String>) {
    for entry in std::fs::read_dir(at).unwrap() {
        let entry = entry.unwrap();
        if entry.file_type().unwrap().is_dir() {
            walk(root, &entry.path(), files);
        } else {
            let path = entry.path();
            let inside = path.strip_prefix(root).unwrap();
            files.push(format!("/{}", inside.display()));
        }
    }
}
