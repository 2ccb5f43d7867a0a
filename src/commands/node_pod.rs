//! Finds the pod of one node by the node's name, for `exec`, `cp` and `port-forward`.

use anyhow::bail;

use crate::commands::Context;
use chain_cluster::logs::{NodePod, find_nodes};
use chain_cluster::wait::ready_pod;
use chain_cluster::{Connection, Records, home_of, list_other_namespaces, records};
use chain_commands::node_arguments;
use chain_diagnostic::{diagnostic, suggest, text};
use chain_engine::stored::home_connection::{note_home, sole_reference};
use chain_model::state::Head;

/// A node's pod, with a connection to it.
pub struct ReachedPod {
    /// A connection to the pod's cluster and namespace.
    pub connection: Connection,
    /// The pod's name, location and containers.
    pub pod: NodePod,
}

/// Finds a node from the command-line arguments in `words`, which are either `NODE` or `CHAIN NODE`. If the namespace holds only part of a
/// chain, finds the other nodes through the chain's primary namespace.
///
/// Fails if no node or several nodes have the name, or if the user may not list pods.
pub async fn find(
    context: &Context,
    chain: Option<&str>,
    words: &[String],
) -> anyhow::Result<ReachedPod> {
    let connection = Connection::open(&context.engine.connect).await?;
    // Ignore errors here. Even if the user may not read the chains' state, the pods in this namespace can still be found.
    let found = records(&connection, Some(&connection.namespace)).await;
    let mut found = found.unwrap_or_default();
    let (chain, node) = read(chain, words, &found)?;
    found.only(chain.as_deref());
    let heads = found.heads.iter().map(|(_, head)| head);
    let below: Vec<&str> = heads.flat_map(|head| head.pods_below(&node)).collect();
    if !below.is_empty() {
        bail!(
            diagnostic!("`{node}` has several pods")
                .hint(text!("specify one of them: {}", below.join(", ")))
        );
    }
    let Some(reference) = sole_reference(&found) else {
        return find_from(context, &connection, found.heads, chain.as_deref(), &node).await;
    };
    let here = find_from(context, &connection, Vec::new(), chain.as_deref(), &node).await;
    if here.is_ok() {
        return here;
    }
    let (home, head) = home_of(&connection, reference).await?;
    note_home(reference, &context.progress);
    let heads = vec![(home.namespace.clone(), head)];
    find_from(context, &home, heads, Some(&reference.chain), &node).await
}

/// Parses the arguments into an optional chain name and a node name.
fn read(
    chain: Option<&str>,
    words: &[String],
    found: &Records,
) -> anyhow::Result<(Option<String>, String)> {
    let leading = node_arguments::leading_chain(words, found);
    let rest = match (chain, leading) {
        (None, Some(_)) => words.get(1..).unwrap_or_default(),
        (Some(flag), Some(word)) if flag == word => words.get(1..).unwrap_or_default(),
        _ => words,
    };
    let chain = chain.or(leading).map(ToOwned::to_owned);
    match rest {
        [node] => Ok((chain, node.clone())),
        [] => {
            let chain = chain.unwrap_or_default();
            bail!(diagnostic!("specify a node of chain `{chain}`").hint(text!(
                "to list the nodes, run: {}",
                suggest!("status", chain)
            )))
        }
        [first, ..] => bail!(
            diagnostic!("chain `{first}` not found, and the command accepts only one node")
                .hint(text!("to list the chains, run: {}", suggest!("get")))
        ),
    }
}

async fn find_from(
    context: &Context,
    connection: &Connection,
    heads: Vec<(String, Head)>,
    chain: Option<&str>,
    node: &str,
) -> anyhow::Result<ReachedPod> {
    let away = list_other_namespaces(&context.engine.connect, connection, &heads, chain).await;
    // Also accept `node/node0`, which is how commands print a node.
    let name = node.rsplit('/').next().unwrap_or(node).to_owned();
    let (client, namespace) = (&connection.client, &connection.namespace);
    let nodes = find_nodes(client, namespace, &away, chain, &[name]).await?;
    let Some(pod) = nodes.first() else {
        bail!("`{node}` has no pod");
    };
    let is_replica = |other: &NodePod| {
        other.workload == pod.workload
            && other.namespace == pod.namespace
            && other.cluster == pod.cluster
    };
    if let Some(other) = nodes.iter().find(|other| !is_replica(other)) {
        bail!(
            diagnostic!("`{node}` has several pods: {} and {}", pod.pod, other.pod)
                .hint("specify one of them")
        );
    }
    let has_pod = |other: &&chain_cluster::OtherNamespace| {
        other.cluster == pod.cluster
            && other.namespace == pod.namespace
            && other.chains.contains(&pod.chain)
    };
    let other = away.iter().find(has_pod);
    let other = other.and_then(|other| other.reach.as_ref().ok());
    let connection = other.unwrap_or(connection).in_namespace(&pod.namespace);
    // Like `kubectl exec deployment/NAME`, prefer a ready replica.
    let ready = match nodes.len() {
        1 => None,
        _ => ready_pod(&connection, &pod.namespace, &pod.workload).await?,
    };
    let ready = nodes
        .iter()
        .find(|replica| Some(&replica.pod) == ready.as_ref());
    let pod = ready.unwrap_or(pod).clone();
    Ok(ReachedPod { connection, pod })
}

impl ReachedPod {
    /// Returns the name of the container to use. If the user named none, uses the same default container as `logs` and kubectl. Fails if
    /// the pod has no such container.
    pub fn container(&self, named: Option<&str>) -> anyhow::Result<String> {
        let NodePod {
            node,
            containers,
            init_containers,
            default_container,
            ..
        } = &self.pod;
        let Some(named) = named else {
            let usual = default_container
                .as_ref()
                .filter(|name| containers.contains(name));
            let Some(usual) = usual.or(containers.first()) else {
                bail!("node {node} has no container");
            };
            return Ok(usual.clone());
        };
        let mut known = containers.iter().chain(init_containers);
        if let Some(found) = known.find(|name| *name == named) {
            return Ok(found.clone());
        }
        bail!(
            "node {node} has no container `{named}`; its containers are: {}",
            containers.join(", ")
        )
    }
}
