//! Assigns the entries under `nodes` in the user's spec to the nodes of the chain.
//!
//! An entry with a name matches the node with that name. Entries without a name match the oldest remaining nodes, and any further
//! entries become new nodes. Existing nodes keep their name, ordinal and creation time. Nodes without an entry are removed.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::spec::{ExpandSpec, NodeSpec};
use chain_plugin_sdk::{Diagnostics, Subject, error};

use crate::{NODE, names};

/// A node of the chain, existing or new, with its entry in the spec.
#[derive(Debug, Clone)]
pub struct PlannedNode<'a> {
    /// The index of the node's entry in the spec.
    pub index: usize,
    /// The node's name.
    pub name: String,
    /// The node's ordinal, which is never reused.
    pub ordinal: u32,
    /// The node's creation time, in milliseconds since 1970.
    pub born_ms: u64,
    /// The node's entry in the spec.
    pub entry: &'a NodeSpec,
}

impl PlannedNode<'_> {
    /// Returns the JSON pointer for an error about the node's name. This is normally the `name` field of the node's entry in the spec. If
    /// that entry has no `name`, returns the pointer to the chain's name.
    pub fn name_pointer(&self) -> String {
        if self.entry.name.is_some() {
            format!("/nodes/{}/name", self.index)
        } else {
            "/chain".to_owned()
        }
    }
}

/// Returns the local party's nodes, sorted by ordinal. The parameter `born` lists all existing subjects.
pub fn existing_nodes(born: &[Subject]) -> Vec<&Subject> {
    let mut existing_nodes: Vec<&Subject> = born
        .iter()
        .filter(|subject| subject.kind == NODE && !subject.foreign)
        .collect();
    existing_nodes.sort_by_key(|subject| subject.ordinal);
    existing_nodes
}

/// Returns the nodes that the spec describes, sorted by ordinal. `next` maps each kind to its first unused ordinal.
///
/// Fails if the spec has no nodes, or if two entries have the same name.
pub fn places<'a>(
    spec: &'a ExpandSpec,
    born: &[Subject],
    next: &BTreeMap<String, u32>,
    now_ms: u64,
) -> Result<Vec<PlannedNode<'a>>, Diagnostics> {
    let refuse = |path: &str, message: String| Err(vec![error("nodes", path, message)]);
    if spec.nodes.is_empty() {
        return refuse("/nodes", "a chain needs at least one node".to_owned());
    }
    let mut named = BTreeSet::new();
    for (index, entry) in spec.nodes.iter().enumerate() {
        if let Some(name) = entry.name.as_deref().filter(|name| !named.insert(*name)) {
            let path = format!("/nodes/{index}/name");
            return refuse(&path, format!("two nodes are named {name}"));
        }
    }
    let existing_nodes = existing_nodes(born);
    let by_name: BTreeMap<&str, &Subject> = existing_nodes
        .iter()
        .map(|subject| (subject.name.as_str(), *subject))
        .collect();
    let mut unnamed = existing_nodes
        .iter()
        .filter(|node| !named.contains(node.name.as_str()));
    let after = existing_nodes
        .last()
        .map_or(0, |node| node.ordinal.saturating_add(1));
    let mut next_ordinal = next.get(NODE).copied().unwrap_or(0).max(after);
    let mut places = Vec::with_capacity(spec.nodes.len());
    for (index, entry) in spec.nodes.iter().enumerate() {
        let old = match entry.name.as_deref() {
            Some(name) => by_name.get(name),
            None => unnamed.next(),
        };
        let (name, ordinal, born_ms) = if let Some(old) = old {
            (old.name.clone(), old.ordinal, old.born_ms)
        } else {
            let ordinal = next_ordinal;
            next_ordinal = next_ordinal.saturating_add(1);
            let name = entry.name.clone();
            (
                name.unwrap_or_else(|| names::node(ordinal)),
                ordinal,
                now_ms,
            )
        };
        places.push(PlannedNode {
            index,
            name,
            ordinal,
            born_ms,
            entry,
        });
    }
    places.sort_by_key(|place| place.ordinal);
    Ok(places)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;

    fn spec(names: &[&str]) -> ExpandSpec {
        let entry = |name: &&str| NodeSpec {
            name: (!name.is_empty()).then(|| (*name).to_owned()),
            ..NodeSpec::default()
        };
        ExpandSpec {
            nodes: names.iter().map(entry).collect(),
            ..ExpandSpec::default()
        }
    }

    fn born(name: &str, ordinal: u32) -> Subject {
        Subject {
            ordinal,
            born_ms: 1,
            ..fixture::subject(&format!("node/{name}"), NODE, name)
        }
    }

    fn of<'a>(spec: &'a ExpandSpec, born: &[Subject], next: u32) -> Vec<(String, u32, u64)> {
        let next = BTreeMap::from([(NODE.to_owned(), next)]);
        let places: Vec<PlannedNode<'a>> = places(spec, born, &next, 9).unwrap();
        let told = |place: PlannedNode<'_>| (place.name, place.ordinal, place.born_ms);
        places.into_iter().map(told).collect()
    }

    fn is(name: &str, ordinal: u32, born_ms: u64) -> (String, u32, u64) {
        (name.to_owned(), ordinal, born_ms)
    }

    #[test]
    fn entries_without_a_name_are_the_oldest_that_nobody_named() {
        let existing_nodes = [born("b", 1), born("a", 0), born("c", 2)];
        assert_eq!(
            of(&spec(&["", "a", ""]), &existing_nodes, 3),
            [is("a", 0, 1), is("b", 1, 1), is("c", 2, 1)]
        );
    }

    #[test]
    fn an_ordinal_is_never_given_twice() {
        assert_eq!(
            of(&spec(&["a", "", "d"]), &[born("a", 0)], 3),
            [is("a", 0, 1), is("node3", 3, 9), is("d", 4, 9)]
        );
    }

    #[test]
    fn nodes_of_others_are_no_places() {
        let mut other = born("beta-a", 7);
        other.foreign = true;
        assert_eq!(of(&spec(&[""]), &[other], 0), [is("node0", 0, 9)]);
    }

    #[test]
    fn a_name_stands_for_one_node() {
        let refused = |spec: &ExpandSpec| {
            let fault = places(spec, &[], &BTreeMap::new(), 0).unwrap_err();
            (fault[0].path.clone(), fault[0].message.clone())
        };
        assert_eq!(
            refused(&spec(&["a", "", "a"])),
            (
                "/nodes/2/name".to_owned(),
                "two nodes are named a".to_owned()
            )
        );
        assert_eq!(refused(&spec(&[])).0, "/nodes");
    }
}
