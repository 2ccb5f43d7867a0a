//! A model of votes on validators and signers, with the JSON-RPC methods `istanbul_*`, `qbft_*` and `clique_*`. A proposal of a node counts
//! as its vote in every block until the node discards it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

/// The voters of a chain.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Voters {
    /// Addresses of those who have a vote.
    pub members: BTreeSet<String>,
    /// The current proposals of each node: by address, whether to add (`true`) or remove it.
    pub pending: BTreeMap<String, BTreeMap<String, bool>>,
    /// How often each node has cast which vote.
    pub cast: BTreeMap<(String, String, bool), u32>,
}

/// What a method does, whichever consensus it belongs to.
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
    /// The answer of the node `on`; none when the method is not about votes.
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

    /// Makes a block: proposals of more than half of the voters take effect. `addresses` has the address of each node.
    pub fn block(&mut self, addresses: &BTreeMap<String, String>) {
        let wanted = self.pending.values().flatten();
        let wanted: BTreeSet<(String, bool)> =
            wanted.map(|(who, vote)| (who.clone(), *vote)).collect();
        for (who, vote) in wanted {
            let supporters = self.pending.iter().filter(|(node, wants)| {
                let votes = addresses
                    .get(*node)
                    .is_some_and(|it| self.members.contains(it));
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
