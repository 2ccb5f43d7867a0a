//! The PVC and the Services that a moved node keeps from its earlier deployment.
//!
//! They are not objects of the chain, so the state record describes them. `repair` and `restore` then create them again.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_cluster::apply::wait_gone;
use chain_cluster::labels::{label, meta};
use chain_cluster::live::is_terminating;
use chain_cluster::predecessor::{Predecessor, selects};
use chain_cluster::request::{ListQuery, Preconditions};
use chain_cluster::volume_pod::node_pod;
use chain_cluster::{ClusterError, Connection};
use chain_engine::Progress;
use chain_engine::event::backup::BackupEvent;
use chain_engine::stored::ChainContext;
use chain_engine::workloads::object_id;
use chain_model::object::{list, text};
use chain_model::spec::{ChainSpec, Nodes};
use chain_model::state::Head;
use chain_model::state::labels::CHAIN;
use chain_render::node_claims;
use chain_render::shape::storage_of;
use chain_runtime::contract::Subject;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::backup::volumes;

const MARK: &str = "chain.dev/leftovers";

const CLAIM: &str = "PersistentVolumeClaim";

/// What one node uses from its earlier deployment.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Leftovers {
    class: Option<String>,
    size: Option<String>,
    services: Vec<Value>,
}

impl Leftovers {
    fn of(head: &Head, node: &str) -> Self {
        head.parsed_mark(node, MARK).unwrap_or_default()
    }

    /// Describes the leftovers of each moved node. A node is omitted if the user may not read them.
    pub(crate) async fn read(chain: &ChainContext) -> Result<BTreeMap<String, Self>> {
        let mut all = BTreeMap::new();
        let is_moved = |node: &&Subject| {
            node_claims::of(&chain.resolved.spec, node).is_some()
                || !Self::of(&chain.head, &node.id).services.is_empty()
        };
        for node in chain.nodes().filter(is_moved) {
            let (connection, workload) = volumes::workload(chain, node).await?;
            match Self::of_node(chain, node, &connection, &workload).await {
                Err(error) if error.is_forbidden() => {}
                found => drop(all.insert(node.id.clone(), found?)),
            }
        }
        Ok(all)
    }

    async fn of_node(
        chain: &ChainContext,
        node: &Subject,
        connection: &Connection,
        workload: &Value,
    ) -> Result<Self, ClusterError> {
        let mut found = Self::of(&chain.head, &node.id);
        if let Some(name) = node_claims::of(&chain.resolved.spec, node)
            && let Some(claim) = connection
                .get(
                    &connection.kind_of("v1", CLAIM).await?,
                    &node.namespace,
                    name,
                )
                .await?
        {
            let field = |path: &[&str]| {
                Some(text(&claim, path).to_owned()).filter(|value| !value.is_empty())
            };
            (found.class, found.size) = (
                field(&["spec", "storageClassName"]),
                field(&["spec", "resources", "requests", "storage"]),
            );
        }
        let services = connection
            .list(
                &connection.kind_of("v1", "Service").await?,
                &node.namespace,
                ListQuery::default(),
            )
            .await?;
        let services = services
            .iter()
            .filter(|service| label(service, CHAIN).is_empty() && selects(service, workload));
        found.services = services.map(portable).collect();
        Ok(found)
    }

    /// Stores the result of [`Self::read`].
    pub(crate) fn record(all: &BTreeMap<String, Self>, head: &mut Head) {
        for (id, leftovers) in all {
            head.set_mark(id, MARK, Some(json!(leftovers)));
        }
    }
}

/// Returns the fields of a Service that do not belong to its cluster or to its Helm release.
fn portable(service: &Value) -> Value {
    let fields = |pointer: &str, is_kept: &dyn Fn(&str, &Value) -> bool| -> Map<String, Value> {
        let all = service
            .pointer(pointer)
            .and_then(Value::as_object)
            .into_iter()
            .flatten();
        all.filter(|(key, value)| is_kept(key, value))
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    };
    let is_own = |key: &str, _: &Value| {
        ![
            "helm.sh/",
            "kubectl.kubernetes.io/",
            "/managed-by",
            "chain.dev/",
        ]
        .iter()
        .any(|part| key.contains(part))
    };
    let kept = [
        "type",
        "selector",
        "publishNotReadyAddresses",
        "loadBalancerSourceRanges",
        "loadBalancerClass",
        "sessionAffinity",
    ];
    let mut spec = fields("/spec", &|key, value| {
        kept.contains(&key) || (key == "clusterIP" && value == "None")
    });
    let ports = (0..list(service, &["spec", "ports"]).len())
        .map(|index| fields(&format!("/spec/ports/{index}"), &|key, _| key != "nodePort"));
    spec.insert("ports".to_owned(), ports.collect());
    json!({
        "apiVersion": "v1", "kind": "Service", "spec": spec,
        "metadata": {"name": meta(service, "name"), "labels": fields("/metadata/labels", &is_own), "annotations": fields("/metadata/annotations", &is_own)},
    })
}

/// Gives the nodes in `nodeClaims` PVCs of the chain, with the class and the size of their earlier PVCs.
pub(crate) fn use_own_claims(spec: &mut ChainSpec, head: &Head) {
    let (claims, usual) = (std::mem::take(&mut spec.node_claims), spec.storage.clone());
    let Some(Nodes::List(nodes)) = &mut spec.nodes else {
        return;
    };
    for node in nodes {
        let Some(name) = node.name.as_ref().filter(|name| claims.contains_key(*name)) else {
            continue;
        };
        let Leftovers { class, size, .. } = Leftovers::of(head, &format!("node/{name}"));
        node.storage.class = node
            .storage
            .class
            .take()
            .or(class.filter(|_| usual.class.is_none()));
        node.storage.size = node
            .storage
            .size
            .take()
            .or(size.filter(|_| usual.size.is_none()));
    }
}

/// Creates the earlier Services that are missing, because applications still use their names.
pub(crate) async fn restore_services(chain: &ChainContext, progress: &Progress) -> Result<()> {
    for node in chain.nodes() {
        for service in Leftovers::of(&chain.head, &node.id)
            .services
            .iter()
            .map(portable)
        {
            let (connection, workload) = volumes::workload(chain, node).await?;
            if selects(&service, &workload) {
                match connection
                    .create(
                        &connection.kind_of("v1", "Service").await?,
                        &node.namespace,
                        &service,
                    )
                    .await
                {
                    Err(ClusterError::AlreadyExists { .. }) => continue,
                    created => created?,
                };
                progress.emit(BackupEvent::Step(&format!(
                    "service/{} created",
                    meta(&service, "name")
                )));
            }
        }
    }
    Ok(())
}

/// Returns the name of the node's PVC in `nodeClaims`, if that PVC is missing or being deleted.
pub(crate) async fn lost_claim<'a>(
    chain: &'a ChainContext,
    node: &Subject,
) -> Result<Option<&'a String>> {
    let Some(name) = node_claims::of(&chain.resolved.spec, node) else {
        return Ok(None);
    };
    let connection = chain.clusters.of(&node.cluster)?;
    let claim = connection
        .get(
            &connection.kind_of("v1", CLAIM).await?,
            &node.namespace,
            name,
        )
        .await?;
    Ok(claim.as_ref().is_none_or(is_terminating).then_some(name))
}

/// Replaces a lost PVC with an empty one. It gets the same name, so that the user's chain file stays valid.
pub(crate) async fn replace_claim(
    chain: &ChainContext,
    node: &Subject,
    name: &str,
    timeout: Duration,
) -> Result<()> {
    let (connection, workload) = volumes::workload(chain, node).await?;
    if let Some(predecessor) = Predecessor::of(&workload) {
        let is_moved =
            predecessor.running(&connection).await? == chain_cluster::predecessor::Running::No;
        anyhow::ensure!(
            is_moved,
            "{} still runs in {predecessor}, which must replace its own PVC",
            node.name
        );
    }
    let (storage, earlier) = (
        storage_of(&chain.resolved.spec, node, &chain.topology.subjects),
        Leftovers::of(&chain.head, &node.id),
    );
    let declared = chain
        .services
        .iter()
        .flat_map(|service| &service.plugin.descriptor.volumes)
        .map(|volume| volume.size.clone())
        .next();
    let size = storage
        .size
        .or(earlier.size)
        .or(declared)
        .context("set `storage.size` for the new PVC")?;
    // A PVC that is being deleted stays until its pod has ended.
    if let Some(pod) = node_pod(&connection, &workload).await? {
        connection
            .delete(
                &connection.kind_of("v1", "Pod").await?,
                &node.namespace,
                meta(&pod, "name"),
                &Preconditions::default(),
            )
            .await?;
    }
    let kind = connection.kind_of("v1", CLAIM).await?;
    wait_gone(
        &connection,
        &kind,
        &object_id(node, "", CLAIM, name),
        timeout,
    )
    .await?;
    let claim = json!({
        "apiVersion": "v1", "kind": CLAIM, "metadata": {"name": name},
        "spec": {"accessModes": ["ReadWriteOnce"], "storageClassName": storage.class.or(earlier.class), "resources": {"requests": {"storage": size}}},
    });
    connection.create(&kind, &node.namespace, &claim).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_keeps_its_limits_but_not_its_addresses() {
        let live = json!({
            "metadata": {"name": "rpc", "uid": "u", "annotations": {"meta.helm.sh/release-name": "a", "example.com/internal": "true"}},
            "spec": {
                "type": "LoadBalancer", "clusterIP": "192.0.2.7", "externalIPs": ["192.0.2.8"], "loadBalancerSourceRanges": ["192.0.2.0/24"],
                "selector": {"app": "a"}, "ports": [{"port": 8545, "nodePort": 30_545}],
            },
        });
        let expected = json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": "rpc", "labels": {}, "annotations": {"example.com/internal": "true"}},
            "spec": {"type": "LoadBalancer", "loadBalancerSourceRanges": ["192.0.2.0/24"], "selector": {"app": "a"}, "ports": [{"port": 8545}]},
        });
        assert_eq!(portable(&live), expected);
    }
}
