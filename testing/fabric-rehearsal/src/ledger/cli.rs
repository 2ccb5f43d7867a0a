//! Simulates `peer channel fetch newest` in a peer's container.

use chain_rehearsal::{Exec, Response};
use fabric_proto::Message as _;
use serde_json::json;

use super::Ledger;

impl Ledger {
    /// Simulates the command. Returns `None` if `exec` is any other command.
    pub(super) fn fetch_newest(&self, peer: &str, exec: &Exec) -> Option<Response> {
        let [_, _, _, channel, block, _, option, address] = exec.command.as_slice() else {
            return None;
        };
        let peer = self
            .peers
            .get(peer)
            .filter(|_| block == "newest" && !self.forbids_cli)?;
        let (host, _) = address.rsplit_once(':')?;
        let fetch = || {
            let running = self
                .orderers
                .iter()
                .find(|(id, orderer)| orderer.tls.covers(host) && !self.is_down(id));
            let (_, orderer) = running.ok_or("orderer client failed to connect")?;
            let joined = orderer
                .channels
                .get(channel)
                .and_then(|key| self.chains.get_key_value(key));
            let (key, chain) = joined
                .filter(|(_, chain)| chain.ordering.has(&orderer.tls))
                .ok_or("&{NOT_FOUND}")?;
            if !self.has_leader(key) && !chain.ordering.bft && option != "--bestEffort" {
                return Err("&{SERVICE_UNAVAILABLE}");
            }
            chain
                .verify_identity(peer.identity.creator(), self.clock_ms)
                .map_err(|_| "&{FORBIDDEN}")?;
            chain.blocks.last().ok_or("&{NOT_FOUND}")
        };
        let result = fetch();
        Some(Response {
            code: result.is_err().into(),
            body: result
                .map(|block| block.encode_to_vec().into_iter().take(128).collect())
                .unwrap_or_default(),
            more: json!({"stderr": result.err()}).to_string(),
        })
    }
}
