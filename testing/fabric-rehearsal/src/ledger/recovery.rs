//! Simulates lost volumes, inconsistent restores, and the steps of `kubectl chain repair`.
//!
//! As in Fabric, two situations cause a crash. A Raft consenter crashes if it rejoins with an empty log while the leader still remembers
//! its old progress. A peer crashes if the orderers send it a block that does not follow its own last block.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::repair::{DISCARD_DATA, DiscardData, START_NODE, STOP_NODE};
use chain_rehearsal::{Failure, failure};
use fabric_proto::common::Block;

use super::Ledger;
use super::chain::{Chain, LIFECYCLE, ReadWriteSet, StateKey};
use super::names::{is_alone, own_copy};
use super::seal::hash;

const RAFT_PANIC: &str = "panic: tocommit(9) is out of range [lastIndex(3)]. Was the raft log corrupted, truncated, or lost?";
const PEER_PANIC: &str =
    "panic: Cannot commit block to the ledger due to unexpected Previous block hash.";

/// The data loss and other damage that tests have injected.
#[derive(Debug, Clone, Default)]
pub(super) struct Damage {
    /// The consenters that lost their Raft log. Each entry is an orderer ID and the channel's key in the `chains` map. An entry stays for
    /// as long as the Raft leader remembers the length of the lost log.
    lost_logs: BTreeSet<(String, String)>,
    /// The chaincode approvals that all peers have lost. Approvals are private data, so a peer cannot restore them from blocks.
    lost_approvals: BTreeSet<StateKey>,
    /// The orderers that crash when they receive a heartbeat from the Raft leader.
    crashing: BTreeSet<String>,
    /// The peers that are catching up slowly. Each value has three parts: a block height, the time when the peer had that height, and the
    /// milliseconds that the peer needs per block.
    pub slow: BTreeMap<String, (u64, u64, u64)>,
    /// The channel and block range for which each peer lacks private data.
    pub skipped: BTreeMap<String, (String, std::ops::Range<u64>)>,
    /// The config sequence number that each channel had when a peer's metric counters were last reset. The map key is the peer ID and the
    /// channel key.
    pub counted_since: BTreeMap<(String, String), u64>,
    /// The ledgers that each peer cannot open. For each peer, maps the channel's name to the channel's key in the `chains` map.
    pub unloaded: BTreeMap<String, BTreeMap<String, String>>,
}

impl Ledger {
    /// Empties the volumes of a node.
    pub fn lose_volume(&mut self, node: &str) {
        self.lose_private_data(node);
        if let Some(peer) = self.peers.get_mut(node) {
            peer.channels.clear();
            peer.installed.clear();
            peer.legacy.clear();
        }
        self.forget_channels(node, |_| true);
    }

    /// Discards the chaincode approvals of this peer's organization, unless another peer of the organization still has them.
    fn lose_private_data(&mut self, node: &str) {
        let Some(org) = self.peers.get(node).map(|peer| &peer.local.msp_id) else {
            return;
        };
        if self
            .peers
            .values()
            .filter(|peer| peer.local.msp_id == *org)
            .count()
            > 1
        {
            return;
        }
        let prefix = format!("approval/{org}/");
        let keys = self.chains.values().flat_map(|chain| chain.state.keys());
        let approvals = keys.filter(|(space, key)| space == LIFECYCLE && key.starts_with(&prefix));
        self.damage.lost_approvals.extend(approvals.cloned());
    }

    /// Returns whether a simulated transaction has read a chaincode approval whose content was lost with a peer's volume. The peers still
    /// have the hash of such an approval, but not its content.
    pub(super) fn reads_lost_approval(&self, simulated: &ReadWriteSet) -> bool {
        let mut keys = simulated.reads.iter();
        keys.any(|(key, _)| self.damage.lost_approvals.contains(key))
    }

    /// Deletes the state database of a peer and keeps its blocks.
    pub fn lose_state_database(&mut self, node: &str) {
        if let Some(peer) = self.peers.get_mut(node) {
            let channels = std::mem::take(&mut peer.channels);
            self.damage.unloaded.insert(node.to_owned(), channels);
        }
    }

    /// Joins an orderer to a channel with block 0, as `osnadmin channel join` with the channel's first block does.
    pub fn join_with_first_block(&mut self, node: &str, channel: &str) {
        let first = self.chain(channel).and_then(|chain| chain.blocks.first());
        if let Some(Ok(chain)) = first.map(|block| Chain::new(block.clone(), self.release)) {
            let key = self.join_chain(node, chain);
            if let Some(orderer) = self.orderers.get_mut(node) {
                orderer.channels.insert(channel.to_owned(), key);
            }
        }
    }

    /// Cuts a node off from new blocks.
    pub fn isolate(&mut self, node: &str) {
        let of_peer = self.peers.get_mut(node).map(|peer| &mut peer.channels);
        let of_orderer = self
            .orderers
            .get_mut(node)
            .map(|orderer| &mut orderer.channels);
        for (name, key) in of_peer.or(of_orderer).into_iter().flatten() {
            if let Some(chain) = self.chains.get(key).cloned() {
                *key = own_copy(name, node);
                self.chains.insert(key.clone(), chain);
            }
        }
    }

    /// Simulates an inconsistent restore. Resets the orderers to an earlier snapshot (`earlier`), while the peers listed in `newer` keep
    /// their current blocks.
    pub fn restore(&mut self, earlier: &Self, newer: &[&str]) {
        for peer in newer {
            self.isolate(peer);
        }
        self.chains.extend(earlier.chains.clone());
    }

    /// Returns the panic message at the end of a node's log, or `None` if the node is not crashing.
    pub(super) fn crash(&self, node: &str) -> Option<&'static str> {
        if self.damage.crashing.contains(node) {
            return Some(RAFT_PANIC);
        }
        let copies = self.peers.get(node)?.channels.values();
        let mut copies = copies
            .filter(|key| is_alone(key))
            .filter_map(|key| self.chains.get(key));
        let has_forked = |copy: &Chain| {
            let next = self
                .chain(&copy.name)
                .and_then(|chain| chain.blocks.get(copy.blocks.len()));
            let next = next.and_then(|block| block.header.as_ref());
            next.is_some_and(|header| header.previous_hash != copy.hashes().0)
        };
        copies.any(has_forked).then_some(PEER_PANIC)
    }

    /// Joins an orderer to a channel, and returns the channel's key in the `chains` map. The `joined` argument is the channel as the join
    /// block describes it. If no known channel has that block, `joined` is added as a new channel.
    pub(super) fn join_chain(&mut self, node: &str, joined: Chain) -> String {
        let block = joined.blocks.first();
        let header = block.and_then(|block| block.header.as_ref());
        let number = header.map_or(0, |header| header.number);
        let has_block = |chain: &Chain| {
            let own: Option<&Block> = usize::try_from(number)
                .ok()
                .and_then(|at| chain.blocks.get(at));
            own.is_some() && hash(own) == hash(block)
        };
        let mut chains = self.chains.iter();
        let known = chains.find(|(key, chain)| !is_alone(key) && has_block(chain));
        let (Some((key, chain)), Some(orderer)) = (known, self.orderers.get(node)) else {
            return self.add_chain(joined);
        };
        let key = key.clone();
        // Isolate an orderer that is a consenter in the join block but not in the current configuration. Such an orderer reads its Raft ID
        // from the old block, and the other consenters no longer know that ID.
        if joined.ordering.has(&orderer.tls) && !chain.ordering.has(&orderer.tls) {
            let key = own_copy(&joined.name, node);
            self.chains.insert(key.clone(), joined);
            return key;
        }
        let log = (node.to_owned(), key.clone());
        if self.damage.lost_logs.contains(&log) && self.has_leader(&key) {
            self.damage.crashing.insert(node.to_owned());
        } else {
            self.damage.lost_logs.remove(&log);
        }
        key
    }

    /// Simulates that each Raft leader forgets the log position of orderers that are no longer consenters.
    pub(super) fn forget_removed_consenters(&mut self) {
        let (orderers, chains) = (&self.orderers, &self.chains);
        self.damage.lost_logs.retain(|(node, key)| {
            let both = orderers.get(node).zip(chains.get(key));
            both.is_some_and(|(orderer, chain)| chain.ordering.has(&orderer.tls))
        });
    }

    fn forget_channels(&mut self, node: &str, is_lost: impl Fn(&str) -> bool) {
        let Some(orderer) = self.orderers.get_mut(node) else {
            return;
        };
        for (_, key) in orderer.channels.extract_if(.., |name, _| is_lost(name)) {
            if self
                .chains
                .get(&key)
                .is_some_and(|chain| !chain.ordering.bft)
            {
                self.damage.lost_logs.insert((node.to_owned(), key));
            }
            self.damage.crashing.remove(node);
        }
        self.forget_removed_consenters();
    }

    /// Executes a step of the `repair` hook.
    pub(super) fn repair(&mut self, node: &str, kind: &str, argument: &str) -> Result<(), Failure> {
        match kind {
            STOP_NODE => self.stop(node),
            START_NODE => {
                if self.down.remove(node).is_some() {
                    self.restart(node);
                }
            }
            DISCARD_DATA => {
                let discarded: DiscardData = serde_json::from_str(argument)
                    .map_err(|error| failure("invalid", error.to_string()))?;
                self.stop(node);
                self.discard(
                    node,
                    discarded.volumes.get("ledger").map_or(&[], Vec::as_slice),
                );
            }
            _ => return Err(failure("unsupported", format!("no act `{kind}`"))),
        }
        Ok(())
    }

    fn discard(&mut self, node: &str, paths: &[String]) {
        let has = |path: &str| paths.iter().any(|discarded| discarded == path);
        self.forget_channels(node, |name| has(&format!("orderer/chains/{name}")));
        let Some(peer) = self.peers.get_mut(node) else {
            return;
        };
        if has("ledgersData/stateLeveldb") && has("ledgersData/configHistory") {
            peer.channels
                .extend(self.damage.unloaded.remove(node).unwrap_or_default());
        }
        if has("ledgersData") {
            self.damage.unloaded.remove(node);
            for key in std::mem::take(&mut peer.channels)
                .values()
                .filter(|key| is_alone(key))
            {
                self.chains.remove(key);
            }
        }
    }
}
