//! What operations know about a chain without asking its nodes.

use std::collections::BTreeMap;

use chain_plugin_sdk::spec::ServiceSpec;
use chain_plugin_sdk::{Host, Subject, Topology};
use serde::Deserialize;

use crate::v6::facts::ServiceFacts;
use crate::v6::voters::{Needs, rule};
use crate::{Authorities, KmsFacts, Nodes, v6};

/// Bytes of a validator address that a block header contains. Addresses of `consensus_overlord` are longer.
const PROPOSER_BYTES: usize = 20;

/// Milliseconds that a Raft election may take: release 6.7 times out after 10 to 20 seconds, and checks its role every 3.
const ELECTION_MS: u64 = 25_000;

/// Block intervals that one block may take where validators propose in turn. With `consensus_overlord`, the turn of a validator
/// that is down takes four.
const INTERVALS_IN_TURN: u64 = 6;

/// The longest block interval, in seconds, for which operations wait for a new block.
pub const MAX_WATCHED_INTERVAL: u64 = 60;

/// The nodes of a chain, their validator addresses, and the rules of its consensus.
#[derive(Debug)]
pub struct ChainInfo {
    /// The nodes.
    pub nodes: Nodes,
    /// Whether the consensus is Raft. Any other consensus is treated as a BFT consensus.
    pub is_raft: bool,
    rule: Needs,
    /// Node ids by the hex digits that identify them as proposers.
    by_address: BTreeMap<String, String>,
}

impl ChainInfo {
    /// Reads the topology and the facts of the roles `consensus` (release 6.7) or `kms` (older releases).
    #[must_use]
    pub fn new(topology: Topology, host: &dyn Host) -> Self {
        let nodes = Nodes::new(topology);
        let by_address = nodes.all().filter_map(|node| {
            let address = validator_address(&nodes.topology, host, &node.id)?;
            let digits = address.get(..PROPOSER_BYTES * 2)?;
            Some((digits.to_owned(), node.id.clone()))
        });
        Self {
            by_address: by_address.collect(),
            is_raft: is_raft(&nodes.topology),
            rule: rule(&nodes.topology, host),
            nodes,
        }
    }

    /// Whether the chain is of release 6.7.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.nodes.topology.release == v6::RELEASE
    }

    /// Whether other parties run some of the validators, or will once they have joined.
    #[must_use]
    pub fn has_other_parties(&self) -> bool {
        self.nodes.all().any(|node| node.foreign)
            || matches!(Authorities::of(&self.nodes.topology), Ok(Some(_)))
    }

    /// The node that has a validator address or a proposer address.
    #[must_use]
    pub fn node_at(&self, address: &[u8]) -> Option<&Subject> {
        let id = self.by_address.get(&hex(address.get(..PROPOSER_BYTES)?))?;
        self.nodes.subject(id).ok()
    }

    /// Whether a node is in a list of validators.
    #[must_use]
    pub fn is_validator(&self, node: &str, validators: &[Vec<u8>]) -> bool {
        let mut voters = validators.iter().filter_map(|voter| self.node_at(voter));
        voters.any(|voter| voter.id == node)
    }

    /// The name of a node, for messages.
    #[must_use]
    pub fn name<'a>(&'a self, id: &'a str) -> &'a str {
        self.nodes.subject(id).map_or(id, |node| &node.name)
    }

    /// The names of nodes, separated by commas.
    #[must_use]
    pub fn names(&self, ids: &[String]) -> String {
        let names: Vec<&str> = ids.iter().map(|id| self.name(id)).collect();
        names.join(", ")
    }

    /// How many of the validators must run.
    #[must_use]
    pub fn quorum(&self, validators: usize) -> usize {
        (self.rule)(validators).of(validators)
    }

    /// Milliseconds without a block after which the chain counts as halted. They allow for one election or round change.
    #[must_use]
    pub fn block_timeout_ms(&self, interval_seconds: u64) -> u64 {
        let intervals = if self.is_raft { 1 } else { INTERVALS_IN_TURN };
        interval_seconds
            .saturating_mul(intervals * 1000)
            .saturating_add(ELECTION_MS)
    }

    /// A command for this chain; see [`command`].
    #[must_use]
    pub fn command(&self, arguments: &str) -> String {
        command(&self.nodes, arguments)
    }
}

/// A command that the user can paste: `kubectl chain ARGUMENTS --chain CHAIN -n NAMESPACE`.
#[must_use]
pub fn command(nodes: &Nodes, arguments: &str) -> String {
    let chain = &nodes.topology.chain;
    format!(
        "kubectl chain {arguments} --chain {chain}{}",
        namespace_flag(nodes)
    )
}

/// ` -n NAMESPACE`, or nothing for a chain that has no namespace yet.
#[must_use]
pub fn namespace_flag(nodes: &Nodes) -> String {
    match nodes.chain() {
        Ok(chain) if !chain.namespace.is_empty() => format!(" -n {}", chain.namespace),
        _ => String::new(),
    }
}

/// Whether the chain's consensus plugin is `consensus_raft`.
#[must_use]
pub fn is_raft(topology: &Topology) -> bool {
    uses(topology, "consensus_raft")
}

/// Whether the chain has a service with this plugin.
pub(crate) fn uses(topology: &Topology, name: &str) -> bool {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Extra {
        services: Vec<ServiceSpec>,
    }
    let extra: Extra = serde_json::from_str(&topology.extra).unwrap_or_default();
    let mut plugins = extra.services.iter().map(|service| &service.plugin);
    plugins.any(|plugin| plugin == name)
}

/// The address that a node votes with, in lowercase hex without `0x`.
#[must_use]
pub fn validator_address(topology: &Topology, host: &dyn Host, node: &str) -> Option<String> {
    let facts = |role: &str| Some(host.facts(node, role).into_iter().next()?.1);
    let address = if topology.release == v6::RELEASE {
        let facts: ServiceFacts = serde_json::from_str(&facts("consensus")?).ok()?;
        facts.validator_address?
    } else {
        let facts: KmsFacts = serde_json::from_str(&facts("kms")?).ok()?;
        facts.address
    };
    Some(address.trim_start_matches("0x").to_ascii_lowercase())
}

/// Bytes in lowercase hex without `0x`.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}
