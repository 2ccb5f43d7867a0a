//! Networks of several parties: each resolves the names of Services in its own cluster, and those that are known everywhere. A
//! peer that can dial none of a channel's orderers joins it, but gets no blocks until such an orderer starts.

use fabric_channel::block::open_config_block;
use std::collections::BTreeMap;

use fabric_channel::read::{channel_model, orderer_endpoints};

use super::Ledger;
use super::chain::Chain;

/// In the key of a channel that a peer has for itself, without the blocks of the others.
const ALONE: &str = " alone on ";

/// Which party has which namespaces and nodes. Where it is empty all names are known to all.
#[derive(Debug, Clone, Default)]
pub(super) struct Names {
    /// Parties by namespace.
    namespaces: BTreeMap<String, String>,
    /// Parties by the id of a node.
    nodes: BTreeMap<String, String>,
    /// Each peer that has reached no orderer of a channel yet, with the name of the channel.
    dialing: Vec<(String, String)>,
    /// The `addressOverrides` of each peer.
    pub(super) overrides: BTreeMap<String, Vec<serde_json::Value>>,
}

/// The namespace in the name of a Service: `service.namespace`, also with `.svc` and what follows.
fn namespace_in(host: &str) -> Option<&str> {
    let mut labels = host.split('.').skip(1);
    let namespace = labels.next()?;
    labels
        .next()
        .is_none_or(|it| it == "svc")
        .then_some(namespace)
}

impl Names {
    fn resolves(&self, node: &str, host: &str) -> bool {
        let owner = namespace_in(host).and_then(|it| self.namespaces.get(it));
        owner.is_none() || owner == self.nodes.get(node)
    }
}

impl Ledger {
    /// Says to which party a node and its namespace belong. From then on other parties do not resolve the names of its Services.
    pub fn belongs_to(&mut self, party: &str, node: &str, namespace: &str) {
        let names = &mut self.names;
        names
            .namespaces
            .insert(namespace.to_owned(), party.to_owned());
        names.nodes.insert(node.to_owned(), party.to_owned());
    }

    /// Number of blocks that a peer has of a channel.
    pub fn height_of(&self, peer: &str, channel: &str) -> Option<u64> {
        let key = self.peers.get(peer)?.channels.get(channel)?;
        self.chains.get(key).map(Chain::height)
    }

    /// Adds the channel that a peer joins, and returns its key.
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

    /// Lets the peers that have reached no orderer try again, as real peers do.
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

    /// Whether each past configuration of a channel leads a peer to an orderer that was not removed.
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

    /// Whether a peer can dial an orderer of a channel: it resolves the name, and the orderer's certificate has it.
    fn reaches_orderers(&self, peer: &str, chain: &Chain) -> bool {
        if self.names.nodes.is_empty() {
            return true;
        }
        let Ok(model) = channel_model(&chain.name, chain.root()) else {
            return false;
        };
        let endpoints = model.organizations.into_iter().flat_map(|it| it.endpoints);
        let common = model.orderer.into_iter().flat_map(|it| it.addresses);
        endpoints.chain(common).any(|address| {
            let host = address.rsplit_once(':').map_or("", |(host, _)| host);
            let host = host.trim_matches(['[', ']']);
            let mut orderers = self.orderers.values();
            self.names.resolves(peer, host) && orderers.any(|it| it.tls.covers(host))
        })
    }
}

/// The key of the copy of a channel that one node has for itself.
pub(super) fn own_copy(channel: &str, node: &str) -> String {
    format!("{channel}{ALONE}{node}")
}

/// Whether a channel is the one that a peer has for itself.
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
