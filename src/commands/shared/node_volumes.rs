//! Which nodes of a chain have volumes of their own. Plugins declare what is on disk; here it shows by the claims of
//! their pods.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail};
use serde_json::Value;

use super::chain_context::ChainContext;
use crate::ui::Printer;
use chain_cluster::live::{LiveObjects, is_of_chain};
use chain_cluster::object_api::ApiKind;
use chain_cluster::{ClusterError, Connection, volume_pod};
use chain_engine::backup::SavedVolume;
use chain_model::state::ObjectId;
use chain_process::suggestion::suggest;
use chain_runtime::contract::Subject;

/// A node with volumes.
pub struct NodeVolumes {
    /// Id of the subject.
    pub id: String,
    /// Its name.
    pub name: String,
    /// The connection to its cluster, in its namespace.
    pub connection: Connection,
    /// Its workload, as the server has it.
    pub workload: Value,
    /// Its volumes, as a backup names them.
    pub volumes: Vec<SavedVolume>,
}

impl NodeVolumes {
    /// The node's own PVC for a volume of its pod.
    pub fn claim(&self, volume: &str) -> Option<&str> {
        let workload = self.workload.pointer("/metadata/name")?.as_str()?;
        let name = format!("{workload}-{volume}");
        let mut claims = self.volumes.iter().map(|saved| saved.claim.as_str());
        claims.find(|claim| *claim == name)
    }
}

/// The connection to a node's namespace, and its workload as the server has it.
///
/// # Errors
/// The workload is missing, or the server does not answer.
pub async fn workload(chain: &ChainContext, node: &Subject) -> anyhow::Result<(Connection, Value)> {
    let connection = chain
        .clusters
        .of(&node.cluster)?
        .in_namespace(&node.namespace);
    let missing = || format!("{} has no workload", node.name);
    let id = workload_id(node).with_context(missing)?;
    let kind = connection.kind_of_id(&id).await?;
    let workload = connection.get(&kind, &id.namespace, &id.name).await?;
    Ok((connection, workload.with_context(missing)?))
}

/// All nodes that have volumes of their own.
///
/// # Errors
/// A workload is not there, or a server does not answer.
pub async fn find(chain: &ChainContext, printer: &Printer) -> anyhow::Result<Vec<NodeVolumes>> {
    let subjects = &chain.topology.subjects;
    let mut nodes = Vec::new();
    for (cluster, connection) in chain.clusters.all() {
        let own: Vec<(&Subject, ObjectId)> = subjects
            .iter()
            .filter(|it| !it.foreign && it.cluster == cluster)
            .filter_map(|it| Some((it, workload_id(it)?)))
            .collect();
        let live = list(connection, cluster, &chain.head.chain, &own).await;
        let live = live.map_err(|fault| fault.of_cluster(cluster))?;
        for (subject, id) in own {
            let Some(workload) = live.get(&id) else {
                bail!(
                    "cannot find the data of {}: {id} is missing\nhint: to recreate it, run: {}",
                    subject.name,
                    suggest!("apply", chain.head.chain)
                );
            };
            let place = if cluster.is_empty() {
                subject.namespace.clone()
            } else {
                format!("{cluster}.{}", subject.namespace)
            };
            let mut volumes = Vec::new();
            for claim in volume_pod::claims(workload) {
                let is_own = live
                    .get(&claim_id(subject, &claim))
                    .is_some_and(|it| is_of_chain(it, &chain.head.uid));
                if is_own {
                    volumes.push(SavedVolume::new(&subject.id, &place, &claim));
                } else {
                    printer.warning(&format!(
                        "PVC {claim} of {} is not managed by the chain; back up its data separately",
                        subject.name
                    ));
                }
            }
            if volumes.is_empty() {
                continue;
            }
            nodes.push(NodeVolumes {
                id: subject.id.clone(),
                name: subject.name.clone(),
                connection: connection.in_namespace(&subject.namespace),
                workload: workload.clone(),
                volumes,
            });
        }
    }
    Ok(nodes)
}

/// The workloads and claims of a chain in the namespaces of these subjects.
async fn list(
    connection: &Connection,
    cluster: &str,
    chain: &str,
    own: &[(&Subject, ObjectId)],
) -> Result<LiveObjects, ClusterError> {
    let mut wanted = BTreeSet::new();
    for (subject, id) in own {
        let workloads = ApiKind::known(&id.group, &id.kind);
        let claims = ApiKind::known("", "PersistentVolumeClaim");
        let kinds = workloads.into_iter().chain(claims);
        wanted.extend(kinds.map(|kind| (kind, subject.namespace.clone())));
    }
    LiveObjects::list(connection, cluster, chain, &wanted).await
}

fn workload_id(subject: &Subject) -> Option<ObjectId> {
    let (kind, name) = subject.workload.as_deref()?.split_once('/')?;
    let kind = match kind {
        "deployment" => "Deployment",
        _ => "StatefulSet",
    };
    Some(object_id(subject, "apps", kind, name))
}

fn claim_id(subject: &Subject, claim: &str) -> ObjectId {
    object_id(subject, "", "PersistentVolumeClaim", claim)
}

fn object_id(subject: &Subject, group: &str, kind: &str, name: &str) -> ObjectId {
    ObjectId {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: subject.namespace.clone(),
        name: name.to_owned(),
        cluster: subject.cluster.clone(),
    }
}
