//! Resolves the node names that a user types to pods and containers.
//!
//! A chain's pods and `StatefulSet`s have the labels `chain.dev/chain`, `chain.dev/node` (the subject's name) and `chain.dev/workload`.
//! A node whose pod is being replaced is found through its `StatefulSet`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use futures::future::{join, join_all};

use super::LogTarget;
use super::listed::{Container, Listed, Metadata, list};
use crate::error::ClientError;
use crate::state::heads::OtherNamespaces;
use chain_diagnostic::{Diagnose, suggest};
use chain_model::state::labels;

/// The kubectl annotation that names a pod's default container.
pub(crate) const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

/// A node of a chain, and the pod that runs it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodePod {
    /// The chain's name.
    pub chain: String,
    /// The node's name.
    pub node: String,
    /// The name of the workload and of its `StatefulSet`.
    pub workload: String,
    /// The cluster's name in the chain's spec, or "" for the primary cluster.
    pub cluster: String,
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name. The pod may not currently exist.
    pub pod: String,
    /// The container names, in spec order.
    pub containers: Vec<String>,
    /// The init container names, in spec order.
    pub init_containers: Vec<String>,
    /// The default container, according to the pod's annotation.
    pub default_container: Option<String>,
}

/// An error while looking up nodes or containers.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum FindError {
    /// The namespace has no chain.
    #[error(
        "no chain in namespace {namespace:?}; pass -n NAMESPACE, or create a chain with `{}`",
        suggest!("create")
    )]
    NoChain { namespace: String },
    /// The chain does not exist in the namespace, or has no pods.
    #[error(
        "no pods of chain {chain:?} in namespace {namespace:?}{}",
        others(known)
    )]
    UnknownChain {
        chain: String,
        namespace: String,
        /// The chains in the namespace.
        known: Vec<String>,
    },
    /// The namespace has several chains, and the user did not specify one.
    #[error("namespace {namespace:?} has several chains ({}); pass --chain {}", chains.join(", "), first(chains))]
    WhichChain {
        namespace: String,
        /// The chains in the namespace.
        chains: Vec<String>,
    },
    /// Several chains have a node of that name.
    #[error("node {node:?} is in several chains ({}); pass --chain {}", chains.join(", "), first(chains))]
    Ambiguous {
        node: String,
        /// The chains that have a node of this name.
        chains: Vec<String>,
    },
    /// No node has this name.
    #[error("no node {node:?} in {}{}", place(chain.as_ref(), namespace), suggestion(nearest.as_ref(), known))]
    UnknownNode {
        node: String,
        /// The chain, if the user specified one.
        chain: Option<String>,
        namespace: String,
        /// The node with the most similar name.
        nearest: Option<String>,
        known: Vec<String>,
    },
    /// The node has no such container.
    #[error("node {node} has no container {container:?}; available: {}", known.join(", "))]
    UnknownContainer {
        node: String,
        container: String,
        known: Vec<String>,
    },
    /// The node has several containers, and the user did not specify one.
    #[error("a container name must be specified for node {node}, choose one of: [{}] with -c, or pass --all-containers", known.join(" "))]
    WhichContainer { node: String, known: Vec<String> },
    /// A list request failed.
    #[error("cannot list {what} in namespace {namespace:?}: {reason}")]
    List {
        /// The resource that was listed, such as `pods`.
        what: &'static str,
        namespace: String,
        /// The server's message, or why the request failed.
        reason: ClientError,
    },
}

fn others(known: &[String]) -> String {
    if known.is_empty() {
        String::new()
    } else {
        format!("; available: {}", known.join(", "))
    }
}

fn first(chains: &[String]) -> &str {
    chains.first().map_or("NAME", String::as_str)
}

fn place(chain: Option<&String>, namespace: &str) -> String {
    match chain {
        Some(chain) => format!("chain {chain:?}"),
        None => format!("namespace {namespace:?}"),
    }
}

fn suggestion(nearest: Option<&String>, known: &[String]) -> String {
    const MOST: usize = 20;
    let mut text = match nearest {
        Some(nearest) => format!("; did you mean {nearest:?}? Nodes: "),
        None => "; nodes: ".to_owned(),
    };
    let shown: Vec<&str> = known.iter().take(MOST).map(String::as_str).collect();
    text.push_str(&shown.join(", "));
    if known.len() > MOST {
        let _ = write!(text, " and {} more", known.len() - MOST);
    }
    text
}

/// Finds the nodes that are listed in `names`, or all nodes of the chain if `names` is empty. `chain` may be omitted if the names are
/// unique in the namespace. Also searches `other_namespaces`, except in unreachable clusters.
///
/// Fails if a name is unknown or ambiguous, or if pods cannot be listed.
pub async fn find_nodes(
    client: &kube::Client,
    namespace: &str,
    other_namespaces: &OtherNamespaces,
    chain: Option<&str>,
    names: &[String],
) -> Result<Vec<NodePod>, FindError> {
    let mut nodes = list_nodes(client, namespace).await?;
    let reached = other_namespaces.iter().filter_map(|other| {
        let connection = other.reach.as_ref().ok()?;
        Some(async move {
            (
                other,
                list_nodes(&connection.client, &other.namespace).await,
            )
        })
    });
    for (other, found) in join_all(reached).await {
        let own = found?
            .into_iter()
            .filter(|node| other.chains.contains(&node.chain));
        nodes.extend(own.map(|node| NodePod {
            cluster: other.cluster.clone(),
            ..node
        }));
    }
    select(nodes, namespace, chain, names)
}

/// Lists the nodes of all chains in a namespace, in sorted order.
pub async fn list_nodes(client: &kube::Client, namespace: &str) -> Result<Vec<NodePod>, FindError> {
    let labeled = format!("{},{},!{}", labels::CHAIN, labels::NODE, labels::RECORD);
    let pods = format!("/api/v1/namespaces/{namespace}/pods");
    let sets = format!("/apis/apps/v1/namespaces/{namespace}/statefulsets");
    let (pods, sets) = join(
        list(client, pods, &labeled),
        list(client, sets, labels::CHAIN),
    )
    .await;
    let pods = pods.map_err(|source| FindError::List {
        what: "pods",
        namespace: namespace.to_owned(),
        reason: source.into(),
    })?;
    // A user who may not list `StatefulSet`s still sees all nodes that have a pod.
    let planned = sets.into_iter().flatten().filter_map(|set| {
        let mut pod = *set.spec.template?;
        pod.metadata.name = format!("{}-0", set.metadata.name);
        pod.metadata
            .labels
            .contains_key(labels::NODE)
            .then_some(pod)
    });
    let mut nodes: BTreeMap<(String, String), NodePod> = BTreeMap::new();
    for pod in pods.into_iter().chain(planned) {
        let node = node(namespace, pod);
        nodes
            .entry((node.chain.clone(), node.pod.clone()))
            .or_insert(node);
    }
    Ok(nodes.into_values().collect())
}

fn node(namespace: &str, Listed { metadata, spec }: Listed) -> NodePod {
    let Metadata {
        name: pod,
        labels,
        annotations,
    } = metadata;
    let label = |name: &str| labels.get(name).cloned().unwrap_or_default();
    let names = |containers: Vec<Container>| {
        containers
            .into_iter()
            .map(|container| container.name)
            .collect()
    };
    let workload = match label(labels::WORKLOAD) {
        empty if empty.is_empty() => pod.strip_suffix("-0").unwrap_or(&pod).to_owned(),
        name => name,
    };
    NodePod {
        chain: label(labels::CHAIN),
        node: label(labels::NODE),
        workload,
        cluster: String::new(),
        namespace: namespace.to_owned(),
        pod,
        containers: names(spec.containers),
        init_containers: names(spec.init_containers),
        default_container: annotations.get(DEFAULT_CONTAINER).cloned(),
    }
}

/// Selects nodes by name. Tries each name as a node name, then as a workload name, then as a pod name. Finally, compares it with the part
/// of each node name before the first dot: `peer0` matches `peer0.org1`. This short form must be unique.
fn select(
    all: Vec<NodePod>,
    namespace: &str,
    chain: Option<&str>,
    names: &[String],
) -> Result<Vec<NodePod>, FindError> {
    let chains: BTreeSet<String> = all.iter().map(|node| node.chain.clone()).collect();
    let chains: Vec<String> = chains.into_iter().collect();
    if let Some(chain) = chain
        && !chains.iter().any(|known| known == chain)
    {
        return Err(FindError::UnknownChain {
            chain: chain.to_owned(),
            namespace: namespace.to_owned(),
            known: chains,
        });
    }
    if chains.is_empty() {
        return Err(FindError::NoChain {
            namespace: namespace.to_owned(),
        });
    }
    let inside: Vec<NodePod> = all
        .into_iter()
        .filter(|node| chain.is_none_or(|chain| node.chain == chain))
        .collect();
    if names.is_empty() {
        if chain.is_none() && chains.len() > 1 {
            return Err(FindError::WhichChain {
                namespace: namespace.to_owned(),
                chains,
            });
        }
        return Ok(inside);
    }
    let mut chosen = Vec::new();
    for name in names {
        let by = |key: fn(&NodePod) -> &String| -> Vec<&NodePod> {
            inside.iter().filter(|node| key(node) == name).collect()
        };
        let mut found = by(|node| &node.node);
        if found.is_empty() {
            found = by(|node| &node.workload);
        }
        if found.is_empty() {
            found = by(|node| &node.pod);
        }
        if found.is_empty() {
            // Match the part before the first dot, if it is unique.
            let short = |node: &&NodePod| {
                let first = node.node.split_once('.').map(|(first, _)| first);
                first == Some(name.as_str())
            };
            found = inside.iter().filter(short).collect();
            if found.len() > 1 {
                found.clear();
            }
        }
        if found.is_empty() {
            return Err(unknown_node(name, chain, namespace, &inside));
        }
        let of: BTreeSet<&String> = found.iter().map(|node| &node.chain).collect();
        if of.len() > 1 {
            let chains = of.into_iter().cloned().collect();
            return Err(FindError::Ambiguous {
                node: name.clone(),
                chains,
            });
        }
        for node in found {
            if !chosen.contains(node) {
                chosen.push(node.clone());
            }
        }
    }
    Ok(chosen)
}

fn unknown_node(name: &str, chain: Option<&str>, namespace: &str, inside: &[NodePod]) -> FindError {
    let known: BTreeSet<&str> = inside.iter().map(|node| node.node.as_str()).collect();
    let near = known
        .iter()
        .map(|known| (strsim::damerau_levenshtein(known, name), *known));
    let near = near
        .filter(|(distance, _)| *distance <= (name.len() / 3).max(1))
        .min();
    FindError::UnknownNode {
        node: name.to_owned(),
        chain: chain.map(str::to_owned),
        namespace: namespace.to_owned(),
        nearest: near.map(|(_, known)| known.to_owned()),
        known: known.into_iter().map(str::to_owned).collect(),
    }
}

/// Which containers of a node to use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Containers {
    /// The container that the pod's annotation names, or the pod's only container.
    Default,
    /// The container or init container with this name.
    Named(String),
    /// All containers, starting with the init containers.
    All,
}

impl NodePod {
    /// Returns the selected containers as log targets. Fails if the container does not exist, or if the pod has several containers and
    /// no default.
    pub fn targets(&self, which: &Containers) -> Result<Vec<LogTarget>, FindError> {
        let every = || self.init_containers.iter().chain(&self.containers);
        let names: Vec<&String> = match which {
            Containers::All => every().collect(),
            Containers::Named(name) => match every().find(|known| *known == name) {
                Some(name) => vec![name],
                None => {
                    return Err(FindError::UnknownContainer {
                        node: self.node.clone(),
                        container: name.clone(),
                        known: every().cloned().collect(),
                    });
                }
            },
            Containers::Default => vec![self.default()?],
        };
        let target = |container: &String| LogTarget {
            namespace: self.namespace.clone(),
            pod: self.pod.clone(),
            container: container.clone(),
            label: format!("{} {container}", self.node),
        };
        Ok(names.into_iter().map(target).collect())
    }

    fn default(&self) -> Result<&String, FindError> {
        let annotated = self.default_container.as_ref();
        let annotated = annotated.filter(|name| self.containers.contains(name));
        match (annotated, self.containers.as_slice()) {
            (Some(name), _) => Ok(name),
            (None, [only]) => Ok(only),
            _ => Err(FindError::WhichContainer {
                node: self.node.clone(),
                known: self.containers.clone(),
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(chain: &str, name: &str) -> NodePod {
        NodePod {
            chain: chain.into(),
            cluster: String::new(),
            node: name.into(),
            workload: format!("{chain}-{name}"),
            namespace: "default".into(),
            pod: format!("{chain}-{name}-0"),
            containers: vec!["network".into(), "consensus".into()],
            init_containers: vec!["seed".into()],
            default_container: None,
        }
    }

    fn all() -> Vec<NodePod> {
        vec![
            node("a", "node0"),
            node("a", "node1"),
            node("b", "node0"),
            node("b", "peer0"),
        ]
    }

    fn found(chain: Option<&str>, names: &[&str]) -> Result<Vec<String>, String> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let found = select(all(), "default", chain, &names).map_err(|error| error.to_string())?;
        Ok(found.into_iter().map(|node| node.pod).collect())
    }

    #[test]
    fn a_name_of_one_chain_is_enough() {
        assert_eq!(
            found(None, &["peer0", "node1"]).unwrap(),
            ["b-peer0-0", "a-node1-0"]
        );
        assert_eq!(
            found(Some("b"), &["node0", "node0"]).unwrap(),
            ["b-node0-0"]
        );
        assert_eq!(found(Some("a"), &[]).unwrap(), ["a-node0-0", "a-node1-0"]);
        assert_eq!(found(None, &["b-node0"]).unwrap(), ["b-node0-0"]);
    }

    #[test]
    fn a_short_name_is_taken_where_one_node_alone_has_it() {
        let of = |names: &[&str], asked: &str| {
            let nodes = names.iter().map(|name| node("a", name)).collect();
            let found = select(nodes, "default", None, &[asked.to_owned()]);
            found.map(|nodes| nodes.into_iter().map(|node| node.node).collect::<Vec<_>>())
        };
        let two = ["peer0.org1", "peer0.org2", "orderer0.ord"];
        assert_eq!(of(&two, "orderer0").unwrap(), ["orderer0.ord"]);
        assert!(of(&two, "peer0").is_err(), "two have it");
        assert_eq!(of(&two[..1], "peer0").unwrap(), ["peer0.org1"]);
    }

    #[test]
    fn what_is_not_clear_is_said_with_the_way_out() {
        assert_eq!(
            found(None, &["node0"]).unwrap_err(),
            "node \"node0\" is in several chains (a, b); pass --chain a"
        );
        assert_eq!(
            found(None, &[]).unwrap_err(),
            "namespace \"default\" has several chains (a, b); pass --chain a"
        );
        assert_eq!(
            found(Some("a"), &["noed1"]).unwrap_err(),
            "no node \"noed1\" in chain \"a\"; did you mean \"node1\"? Nodes: node0, node1"
        );
        assert_eq!(
            found(None, &["x"]).unwrap_err(),
            "no node \"x\" in namespace \"default\"; nodes: node0, node1, peer0"
        );
        assert_eq!(
            found(Some("c"), &[]).unwrap_err(),
            "no pods of chain \"c\" in namespace \"default\"; available: a, b"
        );
    }

    #[test]
    fn containers_are_chosen_as_kubectl_does() {
        let mut node = node("a", "node0");
        let labels = |node: &NodePod, which| -> Result<Vec<String>, String> {
            let targets = node.targets(&which).map_err(|error| error.to_string())?;
            Ok(targets.into_iter().map(|target| target.label).collect())
        };
        assert_eq!(
            labels(&node, Containers::Default).unwrap_err(),
            "a container name must be specified for node node0, choose one of: [network consensus] with -c, or pass --all-containers"
        );
        assert_eq!(
            labels(&node, Containers::Named("seed".into())).unwrap(),
            ["node0 seed"]
        );
        assert_eq!(labels(&node, Containers::All).unwrap().len(), 3);
        assert_eq!(
            labels(&node, Containers::Named("kms".into())).unwrap_err(),
            "node node0 has no container \"kms\"; available: seed, network, consensus"
        );
        node.default_container = Some("consensus".into());
        assert_eq!(
            labels(&node, Containers::Default).unwrap(),
            ["node0 consensus"]
        );
    }
}
