//! Simulates voting on validators and signers, with the `istanbul_*`, `qbft_*` and `clique_*` JSON-RPC methods.
//! A node's proposal counts as its vote in every block until the node discards it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

/// The voters of a chain.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Voters {
    /// The addresses of the current voters.
    pub members: BTreeSet<String>,
    /// Each node's current proposals. Maps an address to `true` for adding it or `false` for removing it.
    pub pending: BTreeMap<String, BTreeMap<String, bool>>,
    /// How many times each vote was cast, by node, address and direction.
    pub cast: BTreeMap<(String, String, bool), u32>,
}

/// The action of a JSON-RPC method, independent of the consensus type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verb {
    List,
    Pending,
    Propose,
    Discard,
}

fn verb(method: &str) -> Option<Verb> {
    Some(match method {
        "istanbul_getValidators" | "clique_getSigners" | "qbft_getValidatorsByBlockNumber" => {
            Verb::List
        }
        "istanbul_candidates" | "clique_proposals" | "qbft_getPendingVotes" => Verb::Pending,
        "istanbul_propose" | "clique_propose" | "qbft_proposeValidatorVote" => Verb::Propose,
        "istanbul_discard" | "clique_discard" | "qbft_discardValidatorVote" => Verb::Discard,
        _ => return None,
    })
}

impl Voters {
    /// Handles a JSON-RPC call. The `on` argument is the ID of the node that receives the call. Returns `None` if the method does not
    /// concern votes.
    pub fn answer(&mut self, on: &str, method: &str, params: &Value) -> Option<Value> {
        let text = params.get(0).and_then(Value::as_str);
        let address = text.unwrap_or_default().to_lowercase();
        let of_node = self.pending.entry(on.to_owned()).or_default();
        Some(match verb(method)? {
            Verb::List => json!(self.members),
            Verb::Pending => json!(of_node),
            Verb::Propose => {
                let vote = params.get(1).and_then(Value::as_bool).unwrap_or_default();
                of_node.insert(address.clone(), vote);
                let cast = self.cast.entry((on.to_owned(), address, vote));
                *cast.or_default() += 1;
                Value::Null
            }
            Verb::Discard => {
                of_node.remove(&address);
                Value::Null
            }
        })
    }

    /// Mines a block, which applies every proposal that more than half of the voters support. `addresses` maps nodes to addresses.
    pub fn block(&mut self, addresses: &BTreeMap<String, String>) {
        let wanted = self.pending.values().flatten();
        let wanted: BTreeSet<(String, bool)> =
            wanted.map(|(who, vote)| (who.clone(), *vote)).collect();
        for (who, vote) in wanted {
            let supporters = self.pending.iter().filter(|(node, wants)| {
                let votes = addresses
                    .get(*node)
                    .is_some_and(|address| self.members.contains(address));
                votes && wants.get(&who) == Some(&vote)
            });
            if supporters.count() <= self.members.len() / 2 {
                continue;
            }
            if vote {
                self.members.insert(who);
            } else {
                self.members.remove(&who);
            }
        }
    }
}
