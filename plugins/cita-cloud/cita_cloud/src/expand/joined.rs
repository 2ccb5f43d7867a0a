//! Assigns ordinals to the nodes of a party that joins an existing v4.0.0 chain. The ordinals are also Raft numbers, and cannot start at 0
//! because another party already uses those numbers. See [`raft_numbers`]. Node names still start at `node0` in each party.

use std::collections::BTreeMap;

use chain_plugin_sdk::Subject;
use chain_plugin_sdk::spec::ExpandSpec;
use cita_cloud_service::{CHAIN, raft_numbers};
use plugin_pods::names::node as name_of;
use plugin_pods::places::{PlannedNode, existing_nodes};

/// If this party has its own range of Raft numbers, gives each new node an ordinal from that range.
pub fn renumber(
    spec: &ExpandSpec,
    existing: &[Subject],
    next: &BTreeMap<String, u32>,
    now_ms: u64,
    places: &mut [PlannedNode<'_>],
) {
    let own = existing_nodes(existing);
    if !is_apart(spec, existing, &own) {
        return;
    }
    let known = own.iter().map(|node| node.ordinal);
    let (joined, counted): (Vec<u32>, Vec<u32>) =
        known.partition(|ordinal| *ordinal >= raft_numbers::FIRST_JOINED);
    let first = joined
        .first()
        .copied()
        .unwrap_or_else(|| raft_numbers::first_of_party(now_ms));
    let after_known = joined.last().map_or(first, |last| last.saturating_add(1));
    let mut ordinal = next.get("node").copied().unwrap_or(0).max(after_known);
    // Find the number at which the names of new nodes start. An earlier plugin version may have created nodes that are numbered from 0. The
    // new names continue after those nodes.
    let names_before = counted.last().map_or(0, |last| last.saturating_add(1));
    let is_new =
        |place: &&mut PlannedNode<'_>| own.iter().all(|node| node.ordinal != place.ordinal);
    for place in places.iter_mut().filter(is_new) {
        place.ordinal = ordinal;
        if place.entry.name.is_none() {
            let number = ordinal.saturating_sub(first).saturating_add(names_before);
            place.name = name_of(number);
        }
        ordinal = ordinal.saturating_add(1);
    }
    places.sort_by_key(|place| place.ordinal);
}

/// Returns whether this party needs its own range of Raft numbers. It does if the numbers from 0 belong to the founding party, or to the
/// validators in the `authorities` option.
fn is_apart(spec: &ExpandSpec, existing: &[Subject], own: &[&Subject]) -> bool {
    let named = spec.options.get("authorities");
    if named.is_some_and(|named| !named.is_null()) {
        return true;
    }
    let chain = existing.iter().find(|subject| subject.id == CHAIN);
    let founded = own
        .iter()
        .any(|node| chain.is_some_and(|chain| node.born_ms == chain.born_ms));
    !founded && spec.foreign.iter().any(|subject| subject.kind == "node")
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::serde_json::json;
    use chain_plugin_sdk::spec::ForeignSpec;

    use super::super::expand;
    use super::*;
    use crate::names;
    use crate::tests::{BORN, spec};

    /// Returns the spec and subjects of a party that joins a chain founded at [`BORN`].
    fn joining(nodes: usize) -> (ExpandSpec, Vec<Subject>) {
        let mut spec = spec(nodes);
        spec.foreign = vec![ForeignSpec {
            id: "node/alpha/node0".to_owned(),
            kind: "node".to_owned(),
            ..ForeignSpec::default()
        }];
        let mut chain = expand(&spec, &[], &BTreeMap::new(), BORN).unwrap();
        chain.truncate(1);
        (spec, chain)
    }

    fn told(subjects: &[Subject]) -> Vec<(&str, u32, &str)> {
        let nodes = subjects.iter().filter(|subject| subject.kind == "node");
        nodes
            .map(|node| (node.name.as_str(), node.ordinal, names::workload_of(node)))
            .collect()
    }

    fn next_of(ordinal: u32) -> BTreeMap<String, u32> {
        BTreeMap::from([("node".to_owned(), ordinal)])
    }

    #[test]
    fn who_joins_has_numbers_of_its_own_under_the_usual_names() {
        let (spec, chain) = joining(2);
        let now = BORN + 70_000;
        let first = raft_numbers::first_of_party(now);
        let subjects = expand(&spec, &chain, &BTreeMap::new(), now).unwrap();
        let two = [
            ("node0", first, "test-chain-0"),
            ("node1", first + 1, "test-chain-1"),
        ];
        assert_eq!(told(&subjects), two);
        // Ordinals stay the same in later runs, and a new node gets the next ordinal.
        let next = next_of(first + 2);
        let (more, _) = joining(3);
        let grown = expand(&more, &subjects, &next, now + 5).unwrap();
        assert_eq!(told(&grown)[..2], two);
        assert_eq!(told(&grown)[2], ("node2", first + 2, "test-chain-2"));
        // Raft does not number these nodes consecutively, so any of them may be removed.
        let mut last = spec;
        last.nodes.truncate(1);
        last.nodes[0].name = Some("node1".to_owned());
        assert_eq!(
            told(&expand(&last, &subjects, &next, now).unwrap()),
            two[1..]
        );
    }

    #[test]
    fn the_founder_goes_on_counting_and_so_does_who_joined_earlier() {
        let alone = expand(&spec(2), &[], &BTreeMap::new(), BORN).unwrap();
        let (more, _) = joining(3);
        let grown = expand(&more, &alone, &next_of(2), BORN + 9).unwrap();
        assert_eq!(told(&grown)[2], ("node2", 2, "test-chain-2"));
        // Ordinals that an earlier version assigned stay the same. New nodes get ordinals from the party's range of Raft numbers.
        let (spec, mut chain) = joining(2);
        let mut old = expand(&crate::tests::spec(1), &[], &BTreeMap::new(), BORN + 1).unwrap();
        chain.append(&mut old.split_off(1));
        let now = BORN + 9;
        let subjects = expand(&spec, &chain, &next_of(1), now).unwrap();
        let first = raft_numbers::first_of_party(now);
        let mixed = [
            ("node0", 0, "test-chain-0"),
            ("node1", first, "test-chain-1"),
        ];
        assert_eq!(told(&subjects), mixed);
    }

    #[test]
    fn a_later_release_knows_nodes_by_their_addresses() {
        let (mut spec, chain) = joining(1);
        spec.release = "v5.0.0".to_owned();
        let subjects = expand(&spec, &chain, &BTreeMap::new(), BORN + 1).unwrap();
        assert_eq!(told(&subjects), [("node0", 0, "test-chain-0")]);
    }

    #[test]
    fn named_validators_are_counted_by_their_list() {
        let mut spec = spec(1);
        let address = format!("0x{}", "ab".repeat(20));
        spec.options = json!({"authorities": address});
        let fault = expand(&spec, &[], &BTreeMap::new(), BORN).unwrap_err();
        assert_eq!(fault[0].path, "/options/superAdmin");
        spec.options = json!({"authorities": address, "superAdmin": address});
        let subjects = expand(&spec, &[], &BTreeMap::new(), BORN).unwrap();
        let first = raft_numbers::first_of_party(BORN);
        assert_eq!(told(&subjects), [("node0", first, "test-chain-0")]);
    }
}
