//! Changes the owner of the files on a node's PVC to the user that the new pod runs as. This is needed because the original pod may have
//! run as root, and Kubernetes does not apply `fsGroup` to `hostPath` or NFS volumes.

use std::time::Duration;

use anyhow::Result;
use chain_cluster::exec::{ExecRequest, exec};
use chain_cluster::volume_pod;
use chain_model::object::{get, map_mut};
use serde_json::{Value, json};

use super::Obstacles;
use super::member::Member;
use crate::backup::volumes::{NodeVolumes, workload};
use crate::backup::{SavedVolume, shared_folder};
use chain_engine::stored::ChainContext;

const SCRIPT: &str = r#"find "/volumes/$2" ! -user "$0" -exec chown -h "$0:$1" {} +"#;

/// A change of the owner of the files on one PVC.
pub(super) struct Ownership {
    /// The node and its volume. This copy of the node's workload is changed to run as root, so that the temporary pod can run `chown`.
    node: NodeVolumes,
    user: u64,
    group: u64,
}

impl Ownership {
    /// Plans the change of file ownership for a node. Returns `None` if no change is needed: the node reuses no PVC, or its
    /// original pod does not run as root.
    pub async fn of(member: &Member, chain: &ChainContext) -> Result<Option<Self>> {
        let (spec, subject) = (&chain.resolved.spec, &member.subject);
        let shared = chain_render::shape::shared_claim(spec, subject, &chain.topology.subjects);
        let Some(claim) = chain_render::node_claims::of(spec, subject).or(shared.as_ref()) else {
            return Ok(None);
        };
        let (connection, mut workload) = workload(chain, subject).await?;
        let mut volume = SavedVolume::new(&subject.id, "", claim);
        if shared.as_ref() == Some(claim) {
            volume = volume.below(shared_folder::of(&workload, claim, &subject.folder));
        }
        let id = |key| {
            get(
                &workload,
                &["spec", "template", "spec", "securityContext", key],
            )?
            .as_u64()
        };
        let Some((user, group)) = id("runAsUser").zip(id("runAsGroup").or(id("runAsUser"))) else {
            return Ok(None);
        };
        if !member.predecessor.may_run_as_root(&connection).await? {
            return Ok(None);
        }
        if let Some(pod) = map_mut(&mut workload, &["spec", "template", "spec"]) {
            pod.insert("securityContext".to_owned(), json!({"runAsUser": 0}));
            let containers = pod.get_mut("initContainers").and_then(Value::as_array_mut);
            for container in containers
                .into_iter()
                .flatten()
                .filter_map(Value::as_object_mut)
            {
                container.remove("securityContext");
            }
        }
        let node = NodeVolumes {
            id: member.subject.id.clone(),
            name: member.subject.name.clone(),
            volumes: vec![volume],
            connection,
            workload,
            is_shared: false,
        };
        Ok(Some(Self { node, user, group }))
    }

    /// Fails if the API server would refuse the temporary pod.
    pub async fn check(&self, chain: &ChainContext) -> Result<()> {
        let mounts = self.node.mounts();
        let pod = self.node.pod(&chain.head.uid, &mounts, None);
        Ok(volume_pod::check(&self.node.connection, pod, true).await?)
    }

    /// Changes the owner. No other pod may use the node's files.
    pub async fn transfer(&self, chain: &ChainContext, timeout: Duration) -> Result<()> {
        let (node, mounts) = (&self.node, self.node.mounts());
        let change = async |pod: &ExecRequest| {
            let command = ["sh", "-c", SCRIPT].map(str::to_owned).into_iter();
            let request = ExecRequest {
                command: command
                    .chain([self.user, self.group].map(|id| id.to_string()))
                    .chain(node.volumes.iter().map(SavedVolume::directory))
                    .collect(),
                ..pod.clone()
            };
            let output = exec(&node.connection.client, &request).await?;
            if output.code == 0 {
                return Ok(());
            }
            let error = String::from_utf8_lossy(&output.stderr).trim().to_owned();
            Err(Obstacles::Owner(node.name.clone(), error).into())
        };
        node.with_pod(
            chain,
            node.pod(&chain.head.uid, &mounts, None),
            timeout,
            change,
        )
        .await
    }
}
