//! The lists of nodes: `static-nodes.json`, `permissioned-nodes.json`, `disallowed-nodes.json`.
//!
//! Each file is a JSON array of enode URLs. The client dials the static nodes, accepts the permissioned nodes, and always rejects the
//! disallowed nodes. It rereads the permissioned list on every connection and compares only the keys. Order matters: unless a Raft ID
//! is given explicitly, a node's ID is its position in `static-nodes.json`. All nodes must therefore have the same list on their first
//! start.

use thiserror::Error;

use crate::enode::{Enode, EnodeError, NodeId};

/// An error from parsing or building a node list.
#[derive(Debug, Error)]
pub enum NodeListError {
    /// The text is not a JSON array of strings.
    #[error("the node list is not a JSON array of enode URLs")]
    Json(#[source] serde_json::Error),
    /// An entry is not a valid enode URL.
    #[error("entry {index} of the node list is not a valid enode URL")]
    Entry {
        /// The zero-based index of the entry.
        index: usize,
        /// The parse error.
        #[source]
        source: EnodeError,
    },
    /// Two entries have the same node ID. The client would never dial the second.
    #[error("node {id} appears twice in the node list, as entries {first} and {second}")]
    Duplicate {
        /// The duplicated node ID.
        id: NodeId,
        /// The zero-based index of the first entry.
        first: usize,
        /// The zero-based index of the second entry.
        second: usize,
    },
}

/// A list of distinct nodes, in file order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeList(Vec<Enode>);

impl NodeList {
    /// Creates a list. Pass the local nodes first, in configuration order, and then the external nodes. Fails if a node appears twice.
    pub fn new(nodes: Vec<Enode>) -> Result<Self, NodeListError> {
        let mut seen = std::collections::BTreeMap::new();
        for (second, node) in nodes.iter().enumerate() {
            if let Some(first) = seen.insert(node.id, second) {
                return Err(NodeListError::Duplicate {
                    id: node.id,
                    first,
                    second,
                });
            }
        }
        Ok(Self(nodes))
    }

    /// Parses any of the three files. Fails if the text is not an array of enode URLs, or if a node appears twice.
    pub fn parse(json: &str) -> Result<Self, NodeListError> {
        let urls: Vec<String> = serde_json::from_str(json).map_err(NodeListError::Json)?;
        let nodes = urls.iter().enumerate().map(|(index, url)| {
            url.parse()
                .map_err(|source| NodeListError::Entry { index, source })
        });
        Self::new(nodes.collect::<Result<_, _>>()?)
    }

    /// Renders the list as a JSON array with one URL per line, two-space indentation and a trailing newline.
    #[must_use]
    pub fn render(&self) -> String {
        if self.0.is_empty() {
            return "[]\n".to_owned();
        }
        let lines: Vec<String> = self.0.iter().map(|node| format!("  \"{node}\"")).collect();
        format!("[\n{}\n]\n", lines.join(",\n"))
    }

    /// Returns the nodes in order.
    #[must_use]
    pub fn nodes(&self) -> &[Enode] {
        &self.0
    }

    /// Returns whether the list contains this node ID. Like the client, it ignores the endpoint.
    #[must_use]
    pub fn contains(&self, id: &NodeId) -> bool {
        self.0.iter().any(|node| node.id == *id)
    }

    /// Returns a node's initial Raft ID, which is its position in this list, counted from 1.
    #[must_use]
    pub fn raft_id(&self, id: &NodeId) -> Option<usize> {
        let place = self.0.iter().position(|node| node.id == *id)?;
        Some(place.saturating_add(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::vector;

    fn published() -> Vec<String> {
        let urls = vector("enode_urls_qubernetes")["computed"].clone();
        serde_json::from_value(urls).unwrap()
    }

    #[test]
    fn vector_enode_urls_qubernetes() {
        let urls = published();
        let json = serde_json::to_string_pretty(&urls).unwrap() + "\n";
        let list = NodeList::parse(&json).unwrap();
        assert_eq!(list.render(), json);
        assert_eq!(list.raft_id(&list.nodes()[2].id), Some(3));
        assert!(list.contains(&list.nodes()[6].id));
    }

    #[test]
    fn the_layout_of_the_original_is_read() {
        let urls = published();
        let text = format!("\n[\n  \"{}\",\n  \n  \"{}\"\n  \n\n]\n", urls[0], urls[1]);
        assert_eq!(NodeList::parse(&text).unwrap().nodes().len(), 2);
    }

    #[test]
    fn a_disallowed_node_may_be_named_by_its_key_alone() {
        let (id, _) = published()[0]
            .split_once('@')
            .map(|(a, b)| (a.to_owned(), b.to_owned()))
            .unwrap();
        let list = NodeList::parse(&format!("[\"{id}\"]")).unwrap();
        assert_eq!(list.nodes()[0].endpoint, None);
        assert_eq!(NodeList::parse(&list.render()).unwrap(), list);
    }

    #[test]
    fn an_empty_list_is_an_array() {
        assert_eq!(NodeList::default().render(), "[]\n");
        assert_eq!(NodeList::parse("[]").unwrap(), NodeList::default());
    }

    #[test]
    fn faults_name_their_place() {
        let url = &published()[0];
        let twice = NodeList::parse(&format!("[\"{url}\", \"{url}\"]")).unwrap_err();
        assert!(twice.to_string().ends_with("as entries 0 and 1"), "{twice}");
        let wrong = NodeList::parse(&format!("[\"{url}\", \"enode://\"]")).unwrap_err();
        assert_eq!(
            wrong.to_string(),
            "entry 1 of the node list is not a valid enode URL"
        );
        assert!(NodeList::parse("{}").is_err());
    }
}
