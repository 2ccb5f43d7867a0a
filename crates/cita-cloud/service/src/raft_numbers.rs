//! Assigns the numbers by which Raft in v4.0.0 identifies the nodes of a chain.
//!
//! With N genesis validators, the nodes with the numbers 0 to N-1 vote, and node 0 produces the first block alone. The founding party
//! therefore numbers its nodes from 0.
//!
//! The nodes of a party that joins later do not vote, but still need unique numbers. The parties share no counter, so each party takes a
//! range of high numbers. The time at which the party joined selects the range. The stack uses these numbers as node ordinals, which the
//! host never changes or reuses.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Diagnostics, Subject};

use crate::Nodes;

/// The lowest Raft number for the nodes of a party that joined an existing chain. A node's Raft number is also its ordinal.
pub const FIRST_JOINED: u32 = 1_000_000;

/// The size of the range of Raft numbers that each joining party gets.
const BLOCK: u32 = 1_000;

/// The number of available ranges of Raft numbers. A party gets the range with the index `join time in ms % BLOCKS`. The index repeats
/// about every half hour. Two parties have conflicting numbers only if they get the same index.
const BLOCKS: u64 = 2_000_000;

/// Returns the first Raft number in the range of a party that joins at `now_ms` (Unix time).
#[must_use]
pub fn first_of_party(now_ms: u64) -> u32 {
    let block = u32::try_from(now_ms % BLOCKS).unwrap_or_default();
    FIRST_JOINED + block * BLOCK
}

/// Returns whether a node's Raft number is in one of the ranges for parties that joined an existing chain.
#[must_use]
pub fn is_joined(node: &Subject) -> bool {
    node.ordinal >= FIRST_JOINED
}

/// For a node of a party that joined an existing chain, returns the node's zero-based position in that party's range of Raft numbers.
#[must_use]
pub const fn place_in_block(node: &Subject) -> u32 {
    node.ordinal % BLOCK
}

/// Returns the Raft number of one of this party's nodes. Fails if the node does not exist.
pub fn of_node(nodes: &Nodes, id: &str) -> Result<u32, Diagnostics> {
    let node = nodes.subject(id)?;
    if is_joined(node) {
        return Ok(node.ordinal);
    }
    nodes.number(id)
}

/// Returns the IDs of the nodes that have the Raft numbers 0, 1, 2 and so on, in that order. These are normally the nodes of the party that
/// founded the chain.
#[must_use]
pub fn counted(nodes: &Nodes) -> Vec<String> {
    let ids = |all: Vec<&Subject>| all.into_iter().map(|node| node.id.clone()).collect();
    // If no local node has a number from a joining party's range, return all nodes. This includes a party that joined with an earlier
    // plugin version, which numbered every party's nodes from 0.
    if !nodes.own().any(is_joined) {
        return ids(nodes.all().collect());
    }
    let born_ms = nodes.chain().map_or(0, |chain| chain.born_ms);
    let mut parties: BTreeMap<&str, Vec<&Subject>> = BTreeMap::new();
    for node in nodes.all().filter(|node| !is_joined(node)) {
        parties.entry(party(node)).or_default().push(node);
    }
    let founder = parties
        .into_values()
        .find(|party| party.iter().any(|node| node.born_ms == born_ms));
    ids(founder.unwrap_or_default())
}

/// Returns the party that owns a node, such as `beta` for `node/beta/node0`, or an empty string for the local party.
fn party(node: &Subject) -> &str {
    if !node.foreign {
        return "";
    }
    node.id.split('/').nth(1).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;

    use super::*;

    /// Creates test nodes with the given ordinals. `own` lists the local nodes, and `foreign` lists the nodes of other parties. A foreign
    /// node counts as a founder of the chain if its ordinal is less than [`FIRST_JOINED`].
    fn nodes(own: &[u32], foreign: &[(&str, u32)]) -> Nodes {
        let mut topology = TestHost::topology(&[("chain", "chain")]);
        let born_ms = topology.subjects[0].born_ms;
        let pattern = topology.subjects[0].clone();
        let node = |id: String, ordinal: u32, foreign: bool, born_ms: u64| Subject {
            id,
            kind: "node".to_owned(),
            ordinal,
            foreign,
            born_ms,
            ..pattern.clone()
        };
        for ordinal in own {
            let late = born_ms + u64::from(*ordinal >= FIRST_JOINED);
            topology
                .subjects
                .push(node(format!("node/o{ordinal}"), *ordinal, false, late));
        }
        for (party, ordinal) in foreign {
            let id = format!("node/{party}/n{ordinal}");
            let late = born_ms + u64::from(*ordinal >= FIRST_JOINED);
            topology.subjects.push(node(id, *ordinal, true, late));
        }
        Nodes::new(topology)
    }

    #[test]
    fn founders_are_counted_without_a_gap_and_others_have_their_ordinals() {
        let alone = nodes(&[0, 1, 4], &[]);
        assert_eq!(of_node(&alone, "node/o4").unwrap(), 2);
        assert_eq!(counted(&alone), ["node/o0", "node/o1", "node/o4"]);
        let first = first_of_party(1_618_560_000_123);
        let joined = nodes(
            &[first, first + 1],
            &[("beta", first + 7), ("alpha", 1), ("alpha", 0)],
        );
        let id = format!("node/o{}", first + 1);
        assert_eq!(of_node(&joined, &id).unwrap(), first + 1);
        assert_eq!(place_in_block(joined.subject(&id).unwrap()), 1);
        assert_eq!(counted(&joined), ["node/alpha/n0", "node/alpha/n1"]);
        assert!(of_node(&joined, "node/none").is_err());
    }

    #[test]
    fn parties_that_join_at_other_times_have_other_numbers() {
        let blocks = [0, 1, 1_999_999].map(first_of_party);
        assert_eq!(blocks, [1_000_000, 1_001_000, 2_000_999_000]);
        assert!(first_of_party(u64::MAX) >= FIRST_JOINED);
    }
}
