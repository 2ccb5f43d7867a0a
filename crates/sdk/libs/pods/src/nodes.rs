//! The nodes of a chain in order, and the addresses at which they reach each other.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Diagnostics, Endpoint, Subject, Topology, error};

use crate::{CHAIN, NODE};

/// A topology with indexes for the most common lookups.
#[derive(Debug)]
pub struct Nodes {
    /// The indexed topology.
    pub topology: Topology,
    /// The positions of the nodes in `topology.subjects`, sorted by node ordinal. The nodes of other parties come last.
    order: Vec<usize>,
    /// Indices of all subjects, sorted by ID.
    by_id: Vec<usize>,
    /// Number of clusters in which this party has nodes.
    clusters: usize,
    /// Number of namespaces in which this party has nodes.
    namespaces: usize,
}

impl Nodes {
    /// Indexes a topology.
    pub fn new(topology: Topology) -> Self {
        let subjects = &topology.subjects;
        let mut order: Vec<(bool, u32, usize)> = subjects
            .iter()
            .enumerate()
            .filter(|(_, subject)| subject.kind == NODE)
            .map(|(place, subject)| (subject.foreign, subject.ordinal, place))
            .collect();
        order.sort_unstable();
        let mut by_id: Vec<usize> = (0..subjects.len()).collect();
        by_id.sort_by_key(|place| subjects.get(*place).map(|subject| subject.id.as_str()));
        // Count only the local party's nodes. The nodes of other parties have no cluster or namespace in the topology, and must not
        // affect how the local nodes reach each other.
        let own = || {
            subjects
                .iter()
                .filter(|subject| subject.kind == NODE && !subject.foreign)
        };
        let clusters: BTreeSet<&str> = own().map(|node| node.cluster.as_str()).collect();
        let namespaces: BTreeSet<&str> = own().map(|node| node.namespace.as_str()).collect();
        let (clusters, namespaces) = (clusters.len(), namespaces.len());
        Self {
            order: order.into_iter().map(|(_, _, place)| place).collect(),
            by_id,
            topology,
            clusters,
            namespaces,
        }
    }

    /// Returns all nodes: this party's nodes by ordinal, then the other parties' nodes.
    pub fn all(&self) -> impl Iterator<Item = &Subject> {
        self.order
            .iter()
            .filter_map(|place| self.topology.subjects.get(*place))
    }

    /// Returns the nodes that have a known address for the named `port`. This includes all nodes of the local party. It includes another
    /// party's node only if that node has an endpoint for `port`. The endpoint may be missing, because files imported from other tools do
    /// not list every port.
    pub fn with_port(&self, port: &str) -> impl Iterator<Item = &Subject> {
        let has = move |node: &Subject| node.endpoints.iter().any(|endpoint| endpoint.port == port);
        self.all().filter(move |node| !node.foreign || has(node))
    }

    /// Returns this party's nodes.
    pub fn own(&self) -> impl Iterator<Item = &Subject> {
        self.all().filter(|node| !node.foreign)
    }

    /// Finds a subject by ID.
    pub fn subject(&self, id: &str) -> Result<&Subject, Diagnostics> {
        let at = |place: &usize| self.topology.subjects.get(*place);
        self.by_id
            .binary_search_by(|place| at(place).map(|subject| subject.id.as_str()).cmp(&Some(id)))
            .ok()
            .and_then(|found| at(self.by_id.get(found)?))
            .ok_or_else(|| vec![error("subject", "", format!("subject {id} not found"))])
    }

    /// Returns the subject that represents the chain.
    pub fn chain(&self) -> Result<&Subject, Diagnostics> {
        self.subject(CHAIN)
    }

    /// Returns a node's zero-based index among all nodes. The index is stable as long as nodes are removed only from the end.
    pub fn number(&self, id: &str) -> Result<u32, Diagnostics> {
        self.all()
            .position(|node| node.id == id)
            .and_then(|number| u32::try_from(number).ok())
            .ok_or_else(|| vec![error("subject", "", format!("node {id} not found"))])
    }

    /// Returns the clusters in which the local party has nodes, by their names in the spec. The name of the chain's primary cluster is
    /// the empty string.
    pub fn clusters(&self) -> BTreeSet<&str> {
        self.own().map(|node| node.cluster.as_str()).collect()
    }

    /// Returns whether all nodes belong to this party and are in one namespace of one cluster.
    pub fn in_one_namespace(&self) -> bool {
        self.clusters < 2 && self.namespaces < 2 && self.all().all(|node| !node.foreign)
    }

    /// Returns the host and port that a client node (`from`) uses to connect to a target node (`to`). The target port is given by name. If
    /// no client node is given, returns an address that works for every node.
    ///
    /// Within a cluster, the host is the name of the target node's Service. That name exists before any pod does, and its address is
    /// stable.
    pub fn address(
        &self,
        from: Option<&Subject>,
        to: &Subject,
        port: &str,
    ) -> Result<(String, u16), Diagnostics> {
        let endpoint = to
            .endpoints
            .iter()
            .find(|endpoint| endpoint.port == port)
            .ok_or_else(|| {
                let message = format!("{} has no endpoint {port}", to.id);
                vec![error("endpoint", "", message)]
            })?;
        let (near, same_namespace) = match from {
            Some(from) => (from.cluster == to.cluster, from.namespace == to.namespace),
            None => (self.clusters < 2, self.namespaces < 2),
        };
        if near && !to.foreign {
            let host = if same_namespace {
                endpoint.service.clone()
            } else {
                format!("{}.{}", endpoint.service, to.namespace)
            };
            return Ok((host, endpoint.number));
        }
        outside(endpoint).ok_or_else(|| {
            let message = format!(
                "{} is in another cluster and has no external address for port {port}",
                to.id
            );
            vec![error("endpoint", "", message).hint("set `host` for the node")]
        })
    }

    /// Returns the external host and port for a named port of the target node (`to`).
    pub fn address_outside(&self, to: &Subject, port: &str) -> Option<(String, u16)> {
        let endpoint = to.endpoints.iter().find(|endpoint| endpoint.port == port);
        outside(endpoint?)
    }
}

/// Splits an endpoint's external address into host and port.
fn outside(endpoint: &Endpoint) -> Option<(String, u16)> {
    let outside = endpoint.outside.as_deref()?;
    let (host, port) = outside.rsplit_once(':')?;
    Some((host.to_owned(), port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;

    fn node(ordinal: u32, cluster: &str, namespace: &str, outside: Option<&str>) -> Subject {
        Subject {
            parent: Some(CHAIN.to_owned()),
            ordinal,
            cluster: cluster.to_owned(),
            namespace: namespace.to_owned(),
            endpoints: vec![Endpoint {
                port: "network".to_owned(),
                service: format!("c-{ordinal}"),
                number: 40000,
                outside: outside.map(str::to_owned),
            }],
            ..fixture::subject(
                &format!("node/node{ordinal}"),
                NODE,
                &format!("node{ordinal}"),
            )
        }
    }

    /// Returns a test node that belongs to another party. The host gives such nodes no cluster or namespace.
    fn foreign(ordinal: u32) -> Subject {
        let mut node = node(ordinal, "", "", Some("beta.example:30010"));
        node.id = format!("node/beta/node{ordinal}");
        node.foreign = true;
        node
    }

    fn nodes(subjects: Vec<Subject>) -> Nodes {
        Nodes::new(fixture::topology("c", "s", "r", subjects))
    }

    #[test]
    fn nodes_stand_in_ordinal_order_and_are_numbered_without_gaps() {
        let nodes = nodes(vec![
            node(4, "", "n", None),
            node(0, "", "n", None),
            node(1, "", "n", None),
        ]);
        assert_eq!(nodes.number("node/node4").unwrap(), 2);
        assert!(nodes.number("node/node3").is_err());
    }

    #[test]
    fn a_subject_is_found_by_its_id() {
        let nodes = nodes(vec![
            node(4, "", "n", None),
            node(10, "", "n", None),
            node(0, "", "n", None),
        ]);
        for ordinal in [0, 4, 10] {
            let id = format!("node/node{ordinal}");
            assert_eq!(nodes.subject(&id).unwrap().ordinal, ordinal);
        }
        assert!(nodes.subject("node/node1").is_err());
        assert!(nodes.chain().is_err());
    }

    #[test]
    fn a_namespace_is_named_only_when_it_differs() {
        let nodes = nodes(vec![
            node(0, "", "n", None),
            node(1, "", "n", None),
            node(2, "", "m", None),
        ]);
        let all: Vec<&Subject> = nodes.all().collect();
        let to = |to: usize| nodes.address(Some(all[0]), all[to], "network").unwrap().0;
        assert_eq!((to(1).as_str(), to(2).as_str()), ("c-1", "c-2.m"));
        // Without a client node, the address always includes the namespace, because it is meant for a file that all nodes share.
        assert_eq!(nodes.address(None, all[1], "network").unwrap().0, "c-1.n");
    }

    #[test]
    fn a_node_of_another_cluster_is_reached_from_outside_or_not_at_all() {
        let nodes = nodes(vec![
            node(0, "a", "n", None),
            node(1, "b", "n", Some("b.example:30010")),
        ]);
        let all: Vec<&Subject> = nodes.all().collect();
        let there = nodes.address(Some(all[0]), all[1], "network").unwrap();
        assert_eq!(there, ("b.example".to_owned(), 30010));
        let back = nodes.address(Some(all[1]), all[0], "network").unwrap_err();
        assert!(back[0].message.contains("node/node0"));
    }

    #[test]
    fn nodes_of_others_come_last_and_change_nothing_among_our_own() {
        let nodes = nodes(vec![
            foreign(0),
            node(0, "", "n", None),
            node(1, "", "n", None),
        ]);
        let ids: Vec<&str> = nodes.all().map(|node| node.id.as_str()).collect();
        assert_eq!(ids, ["node/node0", "node/node1", "node/beta/node0"]);
        assert_eq!(nodes.own().count(), 2);
        assert!(!nodes.in_one_namespace());
        let address = |id: &str| {
            let to = nodes.subject(id).unwrap();
            nodes.address(None, to, "network").unwrap().0
        };
        assert_eq!(address("node/node1"), "c-1");
        assert_eq!(address("node/beta/node0"), "beta.example");
    }
}
