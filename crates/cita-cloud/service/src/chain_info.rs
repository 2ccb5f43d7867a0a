//! Information about a chain that operations can get without querying its nodes.

use std::collections::BTreeMap;

use chain_plugin_sdk::spec::ServiceSpec;
use chain_plugin_sdk::{Host, Subject, Topology};
use chain_verdict::has_quorum;
use serde::Deserialize;

use crate::v6::facts::ServiceFacts;
use crate::v6::voters::{Needs, rule};
use crate::{Authorities, KmsFacts, Nodes, v6};

/// The number of bytes of a validator address that a block header contains. `consensus_overlord` addresses are longer.
const PROPOSER_BYTES: usize = 20;

/// The time that a Raft election may take, in milliseconds. In release 6.7, the election timeout is 10 to 20 seconds, and a node checks
/// every 3 seconds whether it is the leader.
const ELECTION_MS: u64 = 25_000;

/// The maximum time to produce one block, in block intervals, if the validators take turns as proposer. The time allows for a stopped
/// proposer: `consensus_overlord` waits four intervals before it moves to the next proposer.
const INTERVALS_IN_TURN: u64 = 6;

/// The longest block interval, in seconds, for which operations wait for a new block.
pub const MAX_WATCHED_INTERVAL: u64 = 60;

/// The nodes of a chain, their validator addresses, and the rules of its consensus.
#[derive(Debug)]
pub struct ChainInfo {
    /// The nodes of the chain.
    pub nodes: Nodes,
    /// Whether the consensus is Raft. Any other consensus is treated as a BFT consensus.
    pub is_raft: bool,
    rule: Needs,
    /// Maps each proposer address (in hex, as found in block headers) to the ID of its node.
    by_address: BTreeMap<String, String>,
}

impl ChainInfo {
    /// Collects the chain's nodes and their validator addresses. The addresses are published by the consensus plugin in release 6.7, and by
    /// the KMS plugin in older releases.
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

    /// Returns whether the chain runs release 6.7.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.nodes.topology.release == v6::RELEASE
    }

    /// Returns whether other parties run some of the validators. This includes parties that have not joined yet.
    #[must_use]
    pub fn has_other_parties(&self) -> bool {
        self.nodes.all().any(|node| node.foreign)
            || matches!(Authorities::of(&self.nodes.topology), Ok(Some(_)))
    }

    /// Returns the node with this validator address or proposer address.
    #[must_use]
    pub fn node_at(&self, address: &[u8]) -> Option<&Subject> {
        let id = self.by_address.get(&hex(address.get(..PROPOSER_BYTES)?))?;
        self.nodes.subject(id).ok()
    }

    /// Returns whether a node is in a list of validators.
    #[must_use]
    pub fn is_validator(&self, node: &str, validators: &[Vec<u8>]) -> bool {
        let mut voters = validators.iter().filter_map(|voter| self.node_at(voter));
        voters.any(|voter| voter.id == node)
    }

    /// Returns the name of a node, for messages.
    #[must_use]
    pub fn name<'a>(&'a self, id: &'a str) -> &'a str {
        self.nodes.subject(id).map_or(id, |node| &node.name)
    }

    /// Returns the names of nodes, separated by commas.
    #[must_use]
    pub fn names(&self, ids: &[String]) -> String {
        let names: Vec<&str> = ids.iter().map(|id| self.name(id)).collect();
        names.join(", ")
    }

    /// Returns the number of validators that must be running.
    #[must_use]
    pub fn quorum(&self, validators: usize) -> usize {
        (self.rule)(validators).of(validators)
    }

    /// Returns whether the chain loses its quorum when some validators do not run. `validators` is the total number of validators, and
    /// `absent` is the number that do not run.
    #[must_use]
    pub fn halts_without(&self, validators: usize, absent: usize) -> bool {
        !has_quorum(
            (self.rule)(validators),
            validators,
            validators.saturating_sub(absent),
        )
    }

    /// Returns how long the chain may go without a new block before it counts as halted, in milliseconds. The time includes one leader
    /// election or round change.
    #[must_use]
    pub fn block_timeout_ms(&self, interval_seconds: u64) -> u64 {
        let intervals = if self.is_raft { 1 } else { INTERVALS_IN_TURN };
        interval_seconds
            .saturating_mul(intervals * 1000)
            .saturating_add(ELECTION_MS)
    }

    /// Formats a command for this chain. See [`command`].
    #[must_use]
    pub fn command(&self, arguments: &str) -> String {
        command(&self.nodes, arguments)
    }
}

/// Formats a command that the user can paste: `kubectl chain ARGUMENTS --chain CHAIN -n NAMESPACE`.
#[must_use]
pub fn command(nodes: &Nodes, arguments: &str) -> String {
    let chain = &nodes.topology.chain;
    format!(
        "kubectl chain {arguments} --chain {chain}{}",
        namespace_flag(nodes)
    )
}

/// Returns ` -n NAMESPACE`, or an empty string for a chain that has no namespace yet.
#[must_use]
pub fn namespace_flag(nodes: &Nodes) -> String {
    match nodes.chain() {
        Ok(chain) if !chain.namespace.is_empty() => format!(" -n {}", chain.namespace),
        _ => String::new(),
    }
}

/// Returns whether the chain's consensus plugin is `consensus_raft`.
#[must_use]
pub fn is_raft(topology: &Topology) -> bool {
    uses(topology, "consensus_raft")
}

/// Returns whether any service of the chain uses the plugin `name`.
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

/// Returns the address that a node votes with, in lowercase hex without `0x`.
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

/// Encodes bytes in lowercase hex without `0x`.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}
