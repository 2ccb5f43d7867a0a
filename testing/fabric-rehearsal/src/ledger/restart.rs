//! Simulates node restarts and metrics. After a restart, `/healthz` succeeds immediately, but the node serves its channels only later.

use std::fmt::Write as _;

use chain_rehearsal::{Failure, Http, Response, failure};
use fabric_identity::certificate::Certificate;
use serde_json::json;

use super::Ledger;
use super::chain::Chain;
use super::names::is_alone;
use super::wire::{plain, text};

/// Time after a restart until a node serves requests for its channels, in milliseconds.
pub const SERVES_AFTER_MS: u64 = 400;
/// Time after a restart until a node has all blocks, in milliseconds.
pub const CAUGHT_UP_AFTER_MS: u64 = 1_500;
/// Time after a restart until an orderer knows the leader, in milliseconds.
pub const HAS_LEADER_AFTER_MS: u64 = 3_000;
/// Time after a restart until a peer and the other peers know each other through gossip, in milliseconds.
pub const GOSSIPS_AFTER_MS: u64 = 2_500;
/// Time after a BFT leader stops until the other consenters replace it, in milliseconds.
pub const VIEW_CHANGE_AFTER_MS: u64 = 60_000;
/// The number of blocks that a restarted node lags behind until it has caught up.
const MISSING_BLOCKS: u64 = 2;

impl Ledger {
    /// Restarts a node at the current simulated time.
    pub fn restart(&mut self, node: &str) {
        self.restarted.insert(node.to_owned(), self.clock_ms);
    }

    /// Resets a peer's count of config blocks to zero, as a process restart does.
    pub fn reset_counters(&mut self, peer: &str) {
        for (key, chain) in &self.chains {
            let key = (peer.to_owned(), key.clone());
            self.damage.counted_since.insert(key, chain.config.sequence);
        }
    }

    /// Returns the time since a node's last restart in milliseconds, or `u64::MAX` if it never restarted.
    pub fn uptime_ms(&self, node: &str) -> u64 {
        let since = self.restarted.get(node);
        since.map_or(u64::MAX, |at| self.clock_ms.saturating_sub(*at))
    }

    pub(super) fn serves(&self, node: &str) -> bool {
        self.uptime_ms(node) >= SERVES_AFTER_MS
    }

    /// Returns whether a TLS certificate has expired. Its node keeps running, but no other node can connect to it.
    pub(super) fn has_expired(&self, tls: &Certificate) -> bool {
        u64::try_from(tls.validity().not_after).is_ok_and(|end| end < self.clock_ms / 1000)
    }

    /// Returns the number of other peers in a channel that a peer knows through gossip.
    fn peers_known(&self, node: &str, channel: &str) -> u64 {
        let gossiping = self.peers.iter().filter(|(id, peer)| {
            peer.channels.contains_key(channel)
                && !self.is_down(id)
                && !self.has_expired(&peer.tls)
                && self.uptime_ms(id) >= GOSSIPS_AFTER_MS
        });
        let (own, others): (Vec<_>, Vec<_>) = gossiping.partition(|(id, _)| *id == node);
        u64::try_from(own.len() * others.len()).unwrap_or(0)
    }

    /// Handles a request to the operations service (`/healthz`, `/version`, `/metrics`), which responds as soon as the node starts.
    pub(super) fn operations(&self, node: &str, http: &Http) -> Result<Response, Failure> {
        if http.h2 || http.tls.is_some() {
            return Err(failure("broken", "the interface speaks plain HTTP/1.1"));
        }
        match http.path.as_str() {
            "/healthz" => return Ok(plain(200, &json!({"status": "OK"}))),
            "/version" => {
                let version = json!({"CommitSHA": "", "Version": self.release.tag()});
                return Ok(plain(200, &version));
            }
            "/metrics" => {}
            _ => return Ok(text(404, "404 page not found")),
        }
        let orderer = self.orderers.get(node);
        let peer = self.peers.get(node);
        let channels = orderer
            .map(|orderer| &orderer.channels)
            .or(peer.map(|peer| &peer.channels));
        let Some(channels) = channels else {
            return Err(failure("refused", format!("there is no {node}")));
        };
        let mut body = String::from("# HELP go_threads of the program\ngo_threads 9\n");
        // A peer reports the height of a block store even if it then fails to open the ledger.
        let unloaded = self.damage.unloaded.get(node).into_iter().flatten();
        for (name, key) in channels
            .iter()
            .chain(unloaded)
            .filter(|_| self.serves(node))
        {
            let Some(chain) = self.chains.get(key) else {
                continue;
            };
            let missing_blocks = if self.uptime_ms(node) < CAUGHT_UP_AFTER_MS && !is_alone(key) {
                MISSING_BLOCKS
            } else {
                0
            };
            let height = chain
                .height()
                .saturating_sub(missing_blocks)
                .min(self.height_limit(node));
            let counter = (node.to_owned(), key.clone());
            if let Some(since) = self.damage.counted_since.get(&counter) {
                let _ = writeln!(
                    body,
                    r#"ledger_transaction_count{{channel="{name}",transaction_type="CONFIG",validation_code="VALID"}} {}"#,
                    chain.config.sequence.saturating_sub(*since)
                );
            }
            let mut line = |name_of: &str, value: u64| {
                let _ = writeln!(body, "{name_of}{{channel=\"{name}\"}} {value}");
            };
            line("ledger_blockchain_height", height);
            if peer.is_some() {
                line(
                    "gossip_membership_total_peers_known",
                    self.peers_known(node, name),
                );
            }
            if let Some(orderer) = orderer {
                self.consensus(
                    node,
                    (key, chain),
                    chain.ordering.has(&orderer.tls),
                    &mut line,
                );
            }
        }
        Ok(text(200, &body))
    }

    /// Returns the ID of the BFT leader. BFT replaces a stopped leader only after a timeout.
    fn bft_view_leader(&self, chain: &Chain) -> u64 {
        let mut ids = (1..).zip(&self.orderers);
        let leader = ids.find(|(_, (id, orderer))| {
            let stopped = self.down.get(*id);
            chain.ordering.has(&orderer.tls)
                && stopped.is_none_or(|since| self.clock_ms < since + VIEW_CHANGE_AFTER_MS)
        });
        leader.map_or(0, |(number, _)| number)
    }

    fn consensus(
        &self,
        node: &str,
        (key, chain): (&str, &Chain),
        is_consenter: bool,
        line: &mut impl FnMut(&str, u64),
    ) {
        let Some(consenters) = &chain.ordering.consenters else {
            return;
        };
        line(
            "participation_consensus_relation",
            if is_consenter { 1 } else { 2 },
        );
        line("participation_status", 1);
        if !is_consenter {
            return;
        }
        let size = u64::try_from(consenters.len()).unwrap_or(0);
        let up = |id: &&String| !self.is_down(id) && self.uptime_ms(id) >= HAS_LEADER_AFTER_MS;
        let taking_part = self
            .orderers
            .iter()
            .filter(|(_, orderer)| {
                chain.ordering.has(&orderer.tls) && !self.has_expired(&orderer.tls)
            })
            .filter(|(_, orderer)| orderer.channels.values().any(|joined| joined == key))
            .map(|(id, _)| id);
        // The leader is the first consenter that has run long enough to be elected.
        let leader = taking_part
            .clone()
            .find(up)
            .filter(|_| self.has_leader(key));
        let leads = leader.is_some_and(|id| id == node);
        let hears = self.uptime_ms(node) >= HAS_LEADER_AFTER_MS && leader.is_some();
        let active = taking_part.filter(up).count();
        let active = u64::try_from(active).unwrap_or(0);
        if chain.ordering.bft {
            // Always report the cluster size from block 0. A real orderer also does not update this gauge: it sets the value only at
            // startup.
            let founders = chain.founders.try_into().unwrap_or(0);
            line("consensus_BFT_cluster_size", founders);
            line(
                "consensus_smartbft_view_leader_id",
                self.bft_view_leader(chain),
            );
            line("consensus_BFT_is_leader", u64::from(leads));
            line("consensus_BFT_leader_id", u64::from(hears));
        } else {
            line("consensus_etcdraft_cluster_size", size);
            line("consensus_etcdraft_is_leader", u64::from(leads));
            line(
                "consensus_etcdraft_active_nodes",
                if hears { active } else { 0 },
            );
        }
    }
}
