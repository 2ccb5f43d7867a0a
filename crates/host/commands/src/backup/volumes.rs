//! Finds the nodes of a chain that have their own volumes, from the PVCs that their pods use.

use std::collections::BTreeSet;
use std::error::Error as StdError;
use std::path::Path;
use std::time::Duration;

use anyhow::{Error, Result};
use chain_cluster::copy::CopyError;
use chain_cluster::live::{LiveObjects, is_of_chain, is_terminating};
use chain_cluster::object_api::ApiKind;
use chain_cluster::predecessor::{Predecessor, Running};
use chain_cluster::volume_pod::{self, VolumePod};
use chain_cluster::{ClusterError, Connection};
use chain_model::object::{self, text};
use chain_model::state::{Head, ObjectId};
use chain_runtime::contract::Subject;
use serde_json::Value;

use super::{BackupError, SavedVolume, UnsavedVolume, shared_folder};
use chain_cluster::exec::ExecRequest;
use chain_engine::Interrupt;
use chain_engine::journal;
use chain_engine::stored::ChainContext;
use chain_engine::workloads::{object_id, workload_id};

/// The exit code that a shell returns for a missing program.
const NO_PROGRAM: i32 = 127;
/// How the tar of `BusyBox` reports a GNU sparse entry.
const SPARSE_UNSUPPORTED: &str = "unknown typeflag: 0x53";

/// How long a request to create a pod may continue after the command is interrupted. The request must finish before the cleanup
/// tries to delete the pod.
const START_GRACE: Duration = Duration::from_secs(2);

/// A node with volumes.
pub struct NodeVolumes {
    /// The node's ID.
    pub id: String,
    /// The node's name.
    pub name: String,
    /// The connection to the node's cluster and namespace.
    pub connection: Connection,
    /// The node's `StatefulSet` or `Deployment`, as read from the cluster.
    pub workload: Value,
    /// The node's own volumes.
    pub volumes: Vec<SavedVolume>,
    /// Whether the node's PVC is a shared PVC (`storage.claim`).
    pub is_shared: bool,
}

impl NodeVolumes {
    /// Returns the name of the PVC behind the pod volume named `volume`. Returns `None` unless that PVC belongs to this node.
    pub fn claim(&self, volume: &str) -> Option<&str> {
        let mut volumes =
            object::list(&self.workload, &["spec", "template", "spec", "volumes"]).iter();
        let volume = volumes.find(|entry| text(entry, &["name"]) == volume)?;
        let name = text(volume, &["persistentVolumeClaim", "claimName"]);
        let mut claims = self.volumes.iter().map(|saved| saved.claim.as_str());
        claims.find(|claim| *claim == name && !self.is_shared)
    }

    /// Returns a (folder, PVC) pair for each PVC of the node. Each PVC is mounted in a folder that has the PVC's name.
    pub fn mounts(&self) -> Vec<(String, String)> {
        let claims = self.volumes.iter().map(|volume| &volume.claim);
        claims.map(|claim| (claim.clone(), claim.clone())).collect()
    }

    /// Describes a temporary pod for copying data. The pod is based on the node's workload, and mounts the PVCs in `claims`.
    pub fn pod<'a>(
        &'a self,
        uid: &'a str,
        claims: &'a [(String, String)],
        image: Option<&'a str>,
    ) -> VolumePod<'a> {
        VolumePod {
            workload: &self.workload,
            uid,
            claims,
            image,
        }
    }

    /// Returns the ID of an object in the node's namespace.
    pub(crate) fn object(
        &self,
        chain: &ChainContext,
        group: &str,
        kind: &str,
        name: &str,
    ) -> Option<ObjectId> {
        Some(object_id(
            chain.nodes().find(|node| node.id == self.id)?,
            group,
            kind,
            name,
        ))
    }

    /// Runs `work` with a temporary pod, and then deletes the pod. If this command is killed, the next command deletes the pod.
    pub(crate) async fn with_pod(
        &self,
        chain: &ChainContext,
        pod: VolumePod<'_>,
        timeout: Duration,
        work: impl AsyncFnOnce(&ExecRequest) -> Result<()>,
    ) -> Result<()> {
        self.with_pod_until(chain, pod, timeout, &Interrupt::default(), work)
            .await
    }

    /// Like [`Self::with_pod`]. An interruption ends the wait for the pod.
    pub(crate) async fn with_pod_until(
        &self,
        chain: &ChainContext,
        pod: VolumePod<'_>,
        timeout: Duration,
        interrupt: &Interrupt,
        work: impl AsyncFnOnce(&ExecRequest) -> Result<()>,
    ) -> Result<()> {
        let objects = self
            .object(chain, "", "Pod", &volume_pod::name_for(&self.workload))
            .into_iter()
            .collect();
        journal::add_temporary(&chain.store, &objects).await?;
        let working = async {
            let interrupted = async {
                let _ = interrupt.during(std::future::pending::<Result<()>>()).await;
                tokio::time::sleep(START_GRACE).await;
            };
            let pod = tokio::select! {
                started = volume_pod::start(&self.connection, pod, timeout) => started?,
                () = interrupted => return Err(chain_engine::Interrupted.into()),
            };
            chain_engine::transaction::fence().await?;
            work(&pod).await
        };
        let result = Box::pin(working).await;
        let removed = journal::remove_temporary(chain, &objects, timeout).await;
        result.map_err(|error| explain(error, &self.name))?;
        Ok(removed?)
    }
}

/// Adds a hint to the error of a copy if the node's image lacks a suitable program.
pub fn explain(error: Error, node: &str) -> Error {
    let node = node.to_owned();
    match error
        .chain()
        .find_map(<dyn StdError>::downcast_ref::<CopyError>)
    {
        Some(CopyError::Failed {
            code: NO_PROGRAM, ..
        }) => BackupError::NoTar { node, error }.into(),
        Some(CopyError::Failed { said, .. }) if said.contains(SPARSE_UNSUPPORTED) => {
            BackupError::SparseFiles(node).into()
        }
        _ => error,
    }
}

/// Whether the copying process or its pod was killed.
pub(crate) fn is_killed(error: &Error) -> bool {
    error.chain().any(|cause| {
        matches!(
            cause.downcast_ref(),
            Some(CopyError::Failed {
                code: 137 | 143,
                ..
            })
        )
    })
}

/// Returns whether a workload uses a key Secret that was missing at the time of the backup.
pub(crate) fn needs_unsaved_keys(head: &Head, workload: &Value) -> bool {
    let mut secrets = head.subjects.keys().flat_map(|id| head.unsaved_keys(id));
    secrets.any(|secret| chain_cluster::mounted_keys::uses(workload, &secret))
}

/// Returns the connection to a node's namespace, and the node's live workload.
pub async fn workload(chain: &ChainContext, node: &Subject) -> Result<(Connection, Value)> {
    let connection = chain
        .clusters
        .of(&node.cluster)?
        .in_namespace(&node.namespace);
    let missing = || BackupError::NoWorkload(node.name.clone());
    let id = workload_id(node).ok_or_else(missing)?;
    let kind = connection.kind_of_id(&id).await?;
    let workload = connection.get(&kind, &id.namespace, &id.name).await?;
    Ok((connection, workload.ok_or_else(missing)?))
}

/// Returns the nodes whose volumes can be copied, and the other nodes that have volumes. Fails if a workload is missing.
pub async fn find(chain: &ChainContext) -> Result<(Vec<NodeVolumes>, Vec<UnsavedVolume>)> {
    let subjects = &chain.topology.subjects;
    let (mut nodes, mut unusable) = (Vec::new(), Vec::new());
    for (cluster, connection) in chain.clusters.all() {
        let own: Vec<(&Subject, ObjectId)> = subjects
            .iter()
            .filter(|subject| !subject.foreign && subject.cluster == cluster)
            .filter_map(|subject| Some((subject, workload_id(subject)?)))
            .collect();
        let live = list(connection, cluster, &chain.head.chain, &own).await;
        let live = live.map_err(|error| error.of_cluster(cluster))?;
        for (subject, id) in own {
            let Some(workload) = live.get(&id) else {
                return Err(BackupError::WorkloadMissing {
                    node: subject.name.clone(),
                    workload: id,
                    chain: chain.head.chain.clone(),
                }
                .into());
            };
            let connection = connection.in_namespace(&subject.namespace);
            match of_node(chain, subject, (connection, workload), &live).await? {
                Ok(node) if node.volumes.is_empty() => {}
                Ok(node) => nodes.push(node),
                Err(reason) => unusable.push(UnsavedVolume {
                    subject: subject.id.clone(),
                    reason,
                }),
            }
        }
    }
    // In the archive, a folder sorts directly before the folders inside it.
    let volumes = nodes.iter().flat_map(|node| &node.volumes);
    let mut volumes: Vec<SavedVolume> = volumes.cloned().collect();
    volumes.sort_by(|a, b| Path::new(&a.folder).cmp(Path::new(&b.folder)));
    for (outer, inner) in volumes.iter().zip(volumes.iter().skip(1)) {
        if Path::new(&inner.folder).starts_with(&outer.folder) {
            nodes.retain(|node| node.id != outer.subject);
            unusable.push(UnsavedVolume {
                subject: outer.subject.clone(),
                reason: format!("its folder on PVC {} contains another node's", outer.claim),
            });
        }
    }
    Ok((nodes, unusable))
}

/// Returns the volumes of a node, or the reason why they cannot be copied.
async fn of_node(
    chain: &ChainContext,
    subject: &Subject,
    (connection, workload): (Connection, &Value),
    live: &LiveObjects,
) -> Result<Result<NodeVolumes, String>> {
    let place = if subject.cluster.is_empty() {
        subject.namespace.clone()
    } else {
        format!("{}.{}", subject.cluster, subject.namespace)
    };
    if let Some(predecessor) = Predecessor::of(workload)
        && predecessor.running(&connection).await? != Running::No
    {
        return Ok(Err(format!("{predecessor} still writes to it")));
    }
    let spec = &chain.resolved.spec;
    let shared = chain_render::shape::shared_claim(spec, subject, &chain.topology.subjects);
    let existing = chain_render::node_claims::of(spec, subject).or(shared.as_ref());
    let mut volumes = Vec::new();
    for claim in volume_pod::claims(workload) {
        let own = live.get(&object_id(subject, "", "PersistentVolumeClaim", &claim));
        let own = own.filter(|object| is_of_chain(object, &chain.head.uid));
        // A PVC that is being deleted disappears when its pod stops.
        if own.is_none_or(is_terminating) && existing != Some(&claim) {
            return Ok(Err(format!("PVC {claim} is missing or being deleted")));
        }
        let mut volume = SavedVolume::new(&subject.id, &place, &claim);
        if shared.as_ref() == Some(&claim) {
            volume = volume.below(shared_folder::of(workload, &claim, &subject.folder));
        }
        if !volumes.contains(&volume) {
            volumes.push(volume);
        }
    }
    Ok(Ok(NodeVolumes {
        id: subject.id.clone(),
        name: subject.name.clone(),
        connection,
        workload: workload.clone(),
        volumes,
        is_shared: shared.is_some(),
    }))
}

/// Lists a chain's workloads and PVCs in the namespaces of these subjects.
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
