//! Simulates a Fabric network as a state machine. It is the [`Responder`] for tests that run without Fabric binaries.
//!
//! The simulator is as strict as real nodes. It decodes every message, verifies the signature against the organization's certificates,
//! and checks the role, channel, ID and time. It also authorizes every config update and validates every transaction. Unlike in a real
//! network, each block holds one transaction and reaches all nodes of the channel immediately.

pub mod chain;
pub mod member;
pub mod message;
pub mod orderer;
pub mod peer;
pub mod policy;
pub mod restart;
pub mod update;

mod boot;
mod call;
mod cli;
mod gateway;
mod known;
mod legacy;
mod lifecycle;
mod names;
mod private_data;
mod recovery;
mod seal;
mod servers;
mod system_channel;
mod validate;
mod watch;
pub(crate) mod wire;

pub use boot::{NodeConfig, TlsMaterial};

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_plugin_sdk::{Diagnostics, error};
use chain_rehearsal::{Failure, Http, Response, Subject, failure};
use fabric_identity::certificate::Certificate;
use fabric_identity::check;
use fabric_identity::identity::Identity;
use fabric_identity::key::PrivateKey;
use fabric_proto::Message as _;
use fabric_proto::common::Block;
use fabric_service::facts::{NodeIdentity, OrgIdentity};
use fabric_service::{CHAIN, Release, extra, item, kind, port, role};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use self::chain::Chain;
use self::member::OrgMsp;
use self::message::Audit;
use self::orderer::Orderer;
use self::peer::Peer;
use crate::driver::{Call, Responder};
use crate::network::Network;

/// The simulated duration of a request, in milliseconds.
const REQUEST: u64 = 5;

/// A simulated Fabric network.
#[derive(Debug, Clone)]
pub struct Ledger {
    /// Counters of verified and refused messages.
    pub audit: Audit,
    /// The orderers, by ID.
    pub orderers: BTreeMap<String, Orderer>,
    /// The peers, by ID.
    pub peers: BTreeMap<String, Peer>,
    /// The channels, keyed by name and genesis block hash.
    pub chains: BTreeMap<String, Chain>,
    /// The Fabric release that all nodes run.
    pub release: Release,
    /// Whether to simulate Gateway services that cannot reach other peers.
    pub gateways_are_isolated: bool,
    /// Whether users are forbidden to run the CLI in a peer's container.
    pub forbids_cli: bool,
    /// The time at which each node was restarted, by node ID.
    restarted: BTreeMap<String, u64>,
    clock_ms: u64,
    /// The stopped nodes, each with the time at which it stopped.
    down: BTreeMap<String, u64>,
    damage: recovery::Damage,
    names: names::Names,
    watch: Option<watch::Watch>,
}

fn broken(what: impl std::fmt::Display) -> Diagnostics {
    vec![error("ledger", "", what.to_string())]
}

fn fact<T: DeserializeOwned>(
    network: &Network,
    subject: &str,
    role: &str,
) -> Result<T, Diagnostics> {
    let facts = network
        .facts(subject, role)
        .ok_or_else(|| broken(format!("no facts of {role} about {subject}")))?;
    T::deserialize(facts).map_err(broken)
}

impl Ledger {
    /// Creates a ledger in which the nodes of `network` have just started.
    ///
    /// Fails if a node's keys are missing or a block is invalid.
    pub fn new(network: &Network) -> Result<Self, Diagnostics> {
        let release = Release::of(&network.topology.release).ok_or_else(|| broken("release"))?;
        let mut ledger = Self::empty(release, network.now_ms);
        ledger.start(network)?;
        Ok(ledger)
    }

    /// Creates a network without nodes. `now_ms` is the Unix time in milliseconds.
    pub fn empty(release: Release, now_ms: u64) -> Self {
        Self {
            audit: Audit::default(),
            orderers: BTreeMap::new(),
            peers: BTreeMap::new(),
            chains: BTreeMap::new(),
            release,
            gateways_are_isolated: false,
            forbids_cli: false,
            restarted: BTreeMap::new(),
            clock_ms: now_ms,
            down: BTreeMap::new(),
            damage: recovery::Damage::default(),
            names: names::Names::default(),
            watch: None,
        }
    }

    /// Advances the clock to `now_ms` (Unix time), for tests that use a real clock. The clock never moves backward.
    pub fn is_now(&mut self, now_ms: u64) {
        self.clock_ms = self.clock_ms.max(now_ms);
    }

    /// Starts the nodes of `network` that the ledger does not have yet, such as new nodes or another party's nodes.
    ///
    /// Fails in the same cases as [`Self::new`].
    pub fn start(&mut self, network: &Network) -> Result<(), Diagnostics> {
        let read = |subject: &str, role: &str, name: &str| {
            let bytes = network.item(subject, role, name);
            bytes.ok_or_else(|| broken(format!("{subject} has no {name} of {role}")))
        };
        self.clock_ms = self.clock_ms.max(network.now_ms);
        for subject in network
            .topology
            .subjects
            .iter()
            .filter(|subject| !subject.foreign)
        {
            let known =
                self.orderers.contains_key(&subject.id) || self.peers.contains_key(&subject.id);
            if known || ![kind::ORDERER, kind::PEER].contains(&subject.kind.as_str()) {
                continue;
            }
            let local = local(network, subject.parent.as_deref().unwrap_or_default())?;
            let node: NodeIdentity = fact(network, &subject.id, role::MSP)?;
            let key = read(&subject.id, role::MSP, item::KEY)?;
            let key = String::from_utf8(key).map_err(broken)?;
            let key = PrivateKey::parse_pem(&key).map_err(broken)?;
            let identity = Identity::new(&local.msp_id, &node.certificate, key).map_err(broken)?;
            let tls = Certificate::parse_pem(&node.tls_certificate).map_err(broken)?;
            let peer = subject.kind == kind::PEER;
            let genesis = if !peer && self.release.system_channel() {
                Some(read(CHAIN, role::STACK, item::GENESIS)?)
            } else {
                None
            };
            let config = NodeConfig {
                peer,
                identity,
                tls,
                local,
                genesis,
            };
            self.start_node(&subject.id, config)?;
        }
        Ok(())
    }

    /// Starts a node. A node that ran before keeps the data on its volume.
    ///
    /// Fails if orderers of this release would reject the genesis block.
    pub fn start_node(&mut self, id: &str, config: NodeConfig) -> Result<(), Diagnostics> {
        let NodeConfig {
            peer,
            identity,
            tls,
            local,
            genesis,
        } = config;
        self.down.remove(id);
        if peer {
            let before = self.peers.remove(id);
            let (channels, installed, legacy) = before
                .map(|previous| (previous.channels, previous.installed, previous.legacy))
                .unwrap_or_default();
            let peer = Peer {
                identity,
                tls,
                local,
                channels,
                installed,
                legacy,
                servers: None,
            };
            self.peers.insert(id.to_owned(), peer);
            return Ok(());
        }
        let before = self.orderers.remove(id);
        let (channels, system) = before
            .map(|previous| (previous.channels, previous.system))
            .unwrap_or_default();
        let mut orderer = Orderer {
            identity,
            tls,
            channels,
            system,
        };
        if let Some(block) = genesis.filter(|_| orderer.system.is_none()) {
            orderer::check_config_block(&block, self.release).map_err(broken)?;
            let block = Block::decode(block.as_slice()).map_err(broken)?;
            let chain = Chain::new(block, self.release).map_err(broken)?;
            orderer.system = Some(chain.name.clone());
            let name = chain.name.clone();
            let key = self.add_chain(chain);
            orderer.channels.insert(name, key);
        }
        self.orderers.insert(id.to_owned(), orderer);
        self.redial_orderers();
        Ok(())
    }

    /// Stops a node and keeps its volume. Its channels stay available if enough consenters remain.
    pub fn stop(&mut self, id: &str) {
        self.down.entry(id.to_owned()).or_insert(self.clock_ms);
    }

    /// Returns whether a node is stopped or crashing.
    fn is_down(&self, id: &str) -> bool {
        self.down.contains_key(id) || self.crash(id).is_some()
    }

    /// Returns the channel named `name`, or `None` unless exactly one channel has that name.
    pub fn chain(&self, name: &str) -> Option<&Chain> {
        let is_shared =
            |(key, chain): &(&String, &Chain)| chain.name == name && !names::is_alone(key);
        let mut all = self.chains.iter().filter(is_shared);
        all.next()
            .filter(|_| all.next().is_none())
            .map(|entry| entry.1)
    }

    /// Returns the state of the network, for comparing two test runs. It covers each node's channels, the installed, approved and
    /// committed chaincodes, and each channel's configuration, but not the number of blocks.
    pub fn summary(&self) -> Value {
        let text = |bytes: &[u8]| BASE64.encode(bytes);
        // Identify a channel by its name where possible, because the map key includes the hash of the genesis block. That hash differs in
        // each run for channels that the system channel created.
        let named = |key: &String| match self.chains.get(key) {
            Some(chain) if !names::is_alone(key) && self.chain(&chain.name).is_some() => {
                chain.name.clone()
            }
            _ => key.clone(),
        };
        let joined = |all: &BTreeMap<String, String>| all.values().map(named).collect::<Vec<_>>();
        let chains = self.chains.iter().map(|(key, chain)| {
            let state_key =
                |state_key: &chain::StateKey| format!("{}/{}", state_key.0, state_key.1);
            let state = chain.state.iter();
            let state = state.map(|(at, (value, _))| (state_key(at), text(value)));
            let about = json!({
                "config": text(&chain.root().encode_to_vec()),
                "sequence": chain.config.sequence,
                "state": state.collect::<BTreeMap<_, _>>(),
            });
            (named(key), about)
        });
        let orderers = self.orderers.iter();
        let orderers = orderers.map(|(id, orderer)| (id.clone(), joined(&orderer.channels)));
        let peers = self.peers.iter().map(|(id, peer)| {
            let about = json!({
                "channels": joined(&peer.channels),
                "installed": peer.installed.keys().collect::<Vec<_>>(),
                "legacy": peer.legacy.keys().collect::<Vec<_>>(),
            });
            (id.clone(), about)
        });
        json!({
            "channels": chains.collect::<BTreeMap<_, _>>(),
            "orderers": orderers.collect::<BTreeMap<_, _>>(),
            "peers": peers.collect::<BTreeMap<_, _>>(),
        })
    }

    /// Returns the total number of blocks in all channels. An operation that changes nothing adds no block.
    pub fn blocks(&self) -> u64 {
        self.chains.values().map(Chain::height).sum()
    }

    /// Returns the simulated Unix time in milliseconds.
    pub fn clock_ms(&self) -> u64 {
        self.clock_ms
    }

    fn now_ms(&self) -> u64 {
        self.clock_ms
    }

    fn refuse(&mut self, by: &str, why: &str) {
        self.audit.refusals.push(format!("{by}: {why}"));
    }

    /// Adds a channel if it is new, and returns its key in `chains`.
    fn add_chain(&mut self, chain: Chain) -> String {
        let name = chain.name.clone();
        let key = format!("{name} {}", BASE64.encode(chain.first_hash()));
        if !self.chains.contains_key(&key) {
            *self.audit.created.entry(name).or_default() += 1;
            self.chains.insert(key.clone(), chain);
        }
        key
    }

    /// Checks the TLS handshake: the server name, and that the certificate chains to one of the client's roots.
    fn handshake(http: &Http, tls: &Certificate) -> Result<(), Failure> {
        let said = http
            .tls
            .as_ref()
            .ok_or_else(|| failure("broken", "the server speaks TLS"))?;
        if !tls.covers(&said.server_name) {
            let text = format!("the certificate is not for {}", said.server_name);
            return Err(failure("tls", text));
        }
        known::check("tls", &[tls.der(), &said.roots], || {
            let roots = String::from_utf8_lossy(&said.roots);
            let roots = Certificate::parse_pem_all(&roots)
                .map_err(|fault| failure("tls", fault.to_string()))?;
            check::chain(tls, &roots, &[]).map_err(|error| failure("tls", error.to_string()))?;
            Ok(())
        })
    }

    fn answer(&mut self, node: &str, of: &str, http: &Http) -> Result<Response, Failure> {
        if self.is_down(node) {
            return Err(failure("refused", format!("{node} does not run")));
        }
        if [port::ORDERER_OPS, port::PEER_OPS].contains(&of) {
            return self.operations(node, http);
        }
        if !self.serves(node) {
            return Err(failure("refused", "nothing listens yet"));
        }
        let rpc = match (self.orderers.get(node), self.peers.get(node), of) {
            (Some(_), _, port::ADMIN) => return self.participation(node, http),
            (Some(orderer), _, port::ORDERER) => Some(&orderer.tls),
            (_, Some(peer), port::PEER) => Some(&peer.tls),
            _ => None,
        };
        let Some(tls) = rpc else {
            let text = format!("{node} has no port {of}");
            return Err(failure("refused", text));
        };
        Self::handshake(http, tls)?;
        if self.has_expired(tls) {
            return Err(failure("tls", "certificate expired"));
        }
        let (method, message) = match wire::call(http) {
            Ok(call) => call,
            Err(refusal) => return Ok(refusal),
        };
        if of == port::ORDERER {
            self.orderer_rpc(node, method, &message)
        } else {
            self.peer_rpc(node, method, &message)
        }
    }
}

/// Returns the local MSP for the nodes of `org`.
fn local(network: &Network, org: &str) -> Result<OrgMsp, Diagnostics> {
    let said: OrgIdentity = fact(network, org, role::MSP)?;
    let mut admins = said.administrators.clone();
    if !said.node_ous && admins.is_empty() {
        let is_admin = |user: &&Subject| {
            let extra = serde_json::from_str::<extra::User>(&user.extra);
            user.parent.as_deref() == Some(org) && extra.is_ok_and(|extra| extra.role == "admin")
        };
        for user in network.of_kind(kind::USER).filter(is_admin) {
            let user: NodeIdentity = fact(network, &user.id, role::MSP)?;
            admins.push(user.certificate);
        }
    }
    let read = |text: &String| Certificate::parse_pem(text).map_err(broken);
    Ok(OrgMsp {
        msp_id: said.msp_id.clone(),
        roots: vec![read(&said.ca_certificate)?],
        intermediates: Vec::new(),
        admins: admins.iter().map(read).collect::<Result<_, _>>()?,
        node_ous: said.node_ous,
        revoked: Vec::new(),
    })
}

impl Responder for Ledger {
    fn http(&mut self, node: &str, port: &str, http: &Http) -> Result<Response, Failure> {
        self.clock_ms = self.clock_ms.saturating_add(REQUEST);
        let answer = self.answer(node, port, http);
        self.note_request();
        answer
    }

    fn turn(&mut self, calls: &[Call<'_>]) -> Vec<Result<Response, Failure>> {
        let mut longest = 0;
        let answers = calls
            .iter()
            .map(|call| {
                let answer = self.http(call.node, call.port, call.http);
                if answer.as_ref().is_err_and(|error| error.kind == "timeout") {
                    longest = longest.max(call.timeout_ms);
                }
                answer
            })
            .collect();
        self.sleep(longest);
        answers
    }

    fn exec(&mut self, node: &str, exec: &chain_rehearsal::Exec) -> Result<Response, Failure> {
        self.read_skipped(node, exec)
            .or_else(|| self.fetch_newest(node, exec))
            .ok_or_else(|| failure("unsupported", "these pods run no programs"))
    }

    fn log(&mut self, node: &str) -> Option<String> {
        let crash = self.crash(node).unwrap_or_default();
        (!self.down.contains_key(node)).then(|| crash.to_owned())
    }

    fn other(&mut self, node: &str, kind: &str, argument: &str) -> Result<(), Failure> {
        self.repair(node, kind, argument)
    }

    fn sleep(&mut self, ms: u32) {
        self.clock_ms = self.clock_ms.saturating_add(u64::from(ms));
    }

    fn now_ms(&mut self) -> Option<u64> {
        Some(self.clock_ms)
    }
}
