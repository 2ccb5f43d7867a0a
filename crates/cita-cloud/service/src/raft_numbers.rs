//! The numbers by which the raft of v4.0.0 knows the nodes of a chain.
//!
//! As many as the genesis has validators vote, from 0 on; number 0 makes the first block by itself. So the party that founds a
//! chain counts its nodes from 0. The nodes of a party that joins later have no vote, and need numbers that nobody else has.
//! Nobody counts over all parties: each takes a block of numbers far above, by the moment in which it joined. The stack gives
//! them to its nodes as ordinals, which the host never changes and never gives twice.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Diagnostics, Subject};

use crate::Nodes;

/// The first number, and ordinal, of nodes that were not counted from 0.
pub const FIRST_JOINED: u32 = 1_000_000;

/// Numbers in a block.
const BLOCK: u32 = 1_000;

/// How many blocks there are. Two parties that join within the same millisecond of half an hour would have one.
const BLOCKS: u64 = 2_000_000;

/// The first number of a party that joins at this time, in milliseconds since 1970.
#[must_use]
pub fn first_of_party(now_ms: u64) -> u32 {
    let block = u32::try_from(now_ms % BLOCKS).unwrap_or_default();
    FIRST_JOINED + block * BLOCK
}

/// Whether a node has a number from such a block.
#[must_use]
pub fn is_joined(node: &Subject) -> bool {
    node.ordinal >= FIRST_JOINED
}

/// The place of such a node in the block of its party, from 0.
#[must_use]
pub const fn place_in_block(node: &Subject) -> u32 {
    node.ordinal % BLOCK
}

/// The number of one of this party's nodes.
///
/// # Errors
/// There is no such node.
pub fn of_node(nodes: &Nodes, id: &str) -> Result<u32, Diagnostics> {
    let node = nodes.subject(id)?;
    if is_joined(node) {
        return Ok(node.ordinal);
    }
    nodes.number(id)
}

/// The ids of the nodes that are counted from 0, in their order.
#[must_use]
pub fn counted(nodes: &Nodes) -> Vec<String> {
    let ids = |all: Vec<&Subject>| all.into_iter().map(|it| it.id.clone()).collect();
    // A party that joined by an earlier version of the stack has counted its own from 0 as well, and keeps to it.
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

/// The party to which a node belongs: `beta` of `node/beta/node0`; "" for this one.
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

    /// Own nodes with these ordinals, and foreign ones; those below [`FIRST_JOINED`] that are foreign are founders.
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
