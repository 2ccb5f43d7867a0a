//! Finds nodes whose PVC was deleted. `apply` replaces such a PVC with an empty one, and the node then looks ready although it
//! has lost its data.

use std::collections::{BTreeMap, BTreeSet};

use super::chain_context::ChainContext;
use chain_cluster::live::{LiveObjects, is_terminating};
use chain_cluster::object_api::ApiKind;
use chain_cluster::{ClusterError, Clusters};
use chain_model::state::ObjectId;
use chain_operate::operate::{REPAIR, about, hooks};
use chain_render::ResolvedService;
use chain_runtime::contract::Subject;

const CLAIM: &str = "PersistentVolumeClaim";

/// Maps a node's ID to the names of the volumes that the node has lost.
pub type LostVolumes = BTreeMap<String, BTreeSet<String>>;

/// Whether nodes of this kind need `repair` after they lose a volume.
pub fn needs_repair(services: &[ResolvedService], kind: &str) -> bool {
    hooks(services, REPAIR).any(|(_, operation)| {
        about(operation) == kind && operation.args.pointer("/properties/lostVolumes").is_some()
    })
}

/// Returns the PVCs among `applied`, each with its node and the name of its volume.
pub fn claims_of_nodes<'a, 's>(
    subjects: &'s [Subject],
    applied: impl Iterator<Item = &'a ObjectId>,
) -> Vec<(&'a ObjectId, &'s Subject, &'a str)> {
    let workloads: BTreeMap<(&str, &str, &str), &Subject> = subjects
        .iter()
        .filter(|subject| !subject.foreign)
        .filter_map(|subject| {
            let (_, name) = subject.workload.as_deref()?.split_once('/')?;
            let place = (subject.cluster.as_str(), subject.namespace.as_str(), name);
            Some((place, subject))
        })
        .collect();
    let claims = applied.filter(|id| id.kind == CLAIM).filter_map(|id| {
        id.workloads_and_volumes().find_map(|(workload, volume)| {
            let node = workloads.get(&(id.cluster.as_str(), id.namespace.as_str(), workload))?;
            Some((id, *node, volume))
        })
    });
    claims.collect()
}

/// Finds the chain's PVCs that are missing or being deleted. `applied` lists the objects that should exist. `subjects` lists all subjects
/// of the chain, and the callback `is_checked` selects the nodes to check. Sends one request per namespace.
pub async fn find<'a>(
    clusters: &Clusters,
    chain: &str,
    subjects: &[Subject],
    is_checked: impl Fn(&Subject) -> bool,
    applied: impl Iterator<Item = &'a ObjectId>,
) -> Result<LostVolumes, ClusterError> {
    let mut claims = claims_of_nodes(subjects, applied);
    claims.retain(|(_, node, _)| is_checked(node));
    let mut lost = LostVolumes::new();
    for (cluster, connection) in clusters.all() {
        let here = || claims.iter().filter(|(id, ..)| id.cluster == cluster);
        let wanted = here()
            .filter_map(|(id, ..)| Some((ApiKind::known("", CLAIM)?, id.namespace.clone())))
            .collect();
        let live = LiveObjects::list(connection, cluster, chain, &wanted).await;
        let live = live.map_err(|error| error.of_cluster(cluster))?;
        for (_, node, volume) in here().filter(|(id, ..)| live.get(id).is_none_or(is_terminating)) {
            let volumes = lost.entry(node.id.clone()).or_default();
            volumes.insert((*volume).to_owned());
        }
    }
    Ok(lost)
}

/// Returns the names of the volumes that one node has lost. A volume is lost if its PVC is missing or being deleted.
pub async fn of_node(chain: &ChainContext, node: &str) -> Result<BTreeSet<String>, ClusterError> {
    let lost = find(
        &chain.clusters,
        &chain.head.chain,
        &chain.topology.subjects,
        |subject| subject.id == node,
        chain.revision.inventory.iter(),
    );
    Ok(lost.await?.remove(node).unwrap_or_default())
}
