//! Simulates DNS in multi-party networks. Each party resolves public names and the Service names of its own cluster.
//! A peer that cannot reach any orderer of a channel can join the channel, but gets no blocks until a reachable orderer starts.

use fabric_channel::block::open_config_block;
use std::collections::BTreeMap;

use fabric_channel::read::{channel_model, orderer_endpoints};

use super::Ledger;
use super::chain::Chain;

/// Text that marks a key in the `chains` map as belonging to an isolated peer. That peer has its own copy of the channel, and the copy
/// receives no new blocks.
const ALONE: &str = " alone on ";

/// Records which party owns each namespace and each node, to simulate DNS. If no owners are recorded, every node can resolve every host
/// name.
#[derive(Debug, Clone, Default)]
pub(super) struct Names {
    /// The owning party, by namespace.
    namespaces: BTreeMap<String, String>,
    /// The owning party, by node ID.
    nodes: BTreeMap<String, String>,
    /// The peers that have not yet reached an orderer of a channel. Each entry is a peer ID and a channel name.
    dialing: Vec<(String, String)>,
    /// The `addressOverrides` of each peer.
    pub(super) overrides: BTreeMap<String, Vec<serde_json::Value>>,
}

/// Returns the namespace in a Service host name: `service.namespace`, optionally followed by `.svc` and a cluster domain.
fn namespace_in(host: &str) -> Option<&str> {
    let mut labels = host.split('.').skip(1);
    let namespace = labels.next()?;
    labels
        .next()
        .is_none_or(|label| label == "svc")
        .then_some(namespace)
}

impl Names {
    fn resolves(&self, node: &str, host: &str) -> bool {
        let owner = namespace_in(host).and_then(|namespace| self.namespaces.get(namespace));
        owner.is_none() || owner == self.nodes.get(node)
    }
}

impl Ledger {
    /// Assigns a node and its namespace to a party. Other parties can then no longer resolve the Services in that namespace.
    pub fn belongs_to(&mut self, party: &str, node: &str, namespace: &str) {
        let names = &mut self.names;
        names
            .namespaces
            .insert(namespace.to_owned(), party.to_owned());
        names.nodes.insert(node.to_owned(), party.to_owned());
    }

    /// Returns a peer's block height on a channel.
    pub fn height_of(&self, peer: &str, channel: &str) -> Option<u64> {
        let key = self.peers.get(peer)?.channels.get(channel)?;
        self.chains.get(key).map(Chain::height)
    }

    /// Adds the channel that a peer joins, and returns the channel's key in the `chains` map.
    pub(super) fn add_chain_of(&mut self, peer: &str, chain: Chain) -> String {
        if self.reaches_orderers(peer, &chain) && self.can_replay(peer, &chain) {
            return self.add_chain(chain);
        }
        let key = own_copy(&chain.name, peer);
        self.names
            .dialing
            .push((peer.to_owned(), chain.name.clone()));
        self.chains.insert(key.clone(), chain);
        key
    }

    /// Retries the connection for each peer that has not reached an orderer yet, as real peers do.
    pub(super) fn redial_orderers(&mut self) {
        for (id, channel) in std::mem::take(&mut self.names.dialing) {
            if let Some(chain) = self.chains.remove(&own_copy(&channel, &id)) {
                let key = self.add_chain_of(&id, chain);
                if let Some(peer) = self.peers.get_mut(&id) {
                    peer.channels.insert(channel, key);
                }
            }
        }
    }

    /// Returns whether a peer can fetch all blocks of a channel from the start. For that, each past channel configuration must list at
    /// least one orderer that has not been removed.
    fn can_replay(&self, peer: &str, joined: &Chain) -> bool {
        let Some(chain) = self.chain(&joined.name) else {
            return true;
        };
        let is_removed = |address: &String| {
            let mut overrides = self.names.overrides.get(peer).into_iter().flatten();
            let target = overrides
                .find(|entry| entry["from"] == *address)
                .and_then(|entry| entry["to"].as_str());
            let (host, _) = target
                .unwrap_or(address)
                .rsplit_once(':')
                .unwrap_or_default();
            let mut orderers = self
                .orderers
                .values()
                .filter(|orderer| orderer.tls.covers(host))
                .peekable();
            orderers.peek().is_some() && orderers.all(|orderer| !chain.ordering.has(&orderer.tls))
        };
        let mut configs = chain
            .blocks
            .iter()
            .filter_map(|block| open_config_block(block.clone()).ok());
        !configs.any(|config| {
            orderer_endpoints(&chain.name, &config.group)
                .iter()
                .all(is_removed)
        })
    }

    /// Returns whether a peer can reach an orderer of a channel. The host name must resolve and must be in the orderer's certificate.
    fn reaches_orderers(&self, peer: &str, chain: &Chain) -> bool {
        if self.names.nodes.is_empty() {
            return true;
        }
        let Ok(model) = channel_model(&chain.name, chain.root()) else {
            return false;
        };
        let endpoints = model
            .organizations
            .into_iter()
            .flat_map(|org| org.endpoints);
        let common = model
            .orderer
            .into_iter()
            .flat_map(|orderer| orderer.addresses);
        endpoints.chain(common).any(|address| {
            let host = address.rsplit_once(':').map_or("", |(host, _)| host);
            let host = host.trim_matches(['[', ']']);
            let mut orderers = self.orderers.values();
            self.names.resolves(peer, host) && orderers.any(|orderer| orderer.tls.covers(host))
        })
    }
}

/// Returns the map key under which a node's private copy of a channel is stored.
pub(super) fn own_copy(channel: &str, node: &str) -> String {
    format!("{channel}{ALONE}{node}")
}

/// Returns whether `key` refers to an isolated peer's private copy of a channel.
pub(super) fn is_alone(key: &str) -> bool {
    key.contains(ALONE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_services_are_known_to_their_party_alone() {
        let mut names = Names::default();
        assert!(names.resolves("peer/a", "o.one"));
        for (node, namespace, party) in [("orderer/o", "one", "alpha"), ("peer/a", "two", "beta")] {
            names
                .namespaces
                .insert(namespace.to_owned(), party.to_owned());
            names.nodes.insert(node.to_owned(), party.to_owned());
        }
        for host in ["o.one", "o.one.svc", "o.one.svc.cluster.local"] {
            assert!(names.resolves("orderer/o", host), "{host}");
            assert!(!names.resolves("peer/a", host), "{host}");
        }
        for host in ["o.one.example", "o.example", "192.0.2.7", "p.two"] {
            assert!(names.resolves("peer/a", host), "{host}");
        }
    }
}
