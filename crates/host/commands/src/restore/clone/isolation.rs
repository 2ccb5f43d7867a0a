//! Proves that the cluster enforces a copy's `NetworkPolicies`. Without a network plugin that supports them, Kubernetes ignores them.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_cluster::Connection;
use chain_cluster::exec::{ExecRequest, exec};
use chain_cluster::volume_pod::{self, VolumePod};
use chain_engine::event::backup::BackupEvent;
use chain_engine::stored::ChainContext;
use chain_engine::workloads::object_id;
use chain_engine::{Progress, journal};
use chain_model::object::{set, text};
use chain_render::isolation::{OUTSIDE_LABEL, image};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::CloneError;
use crate::backup::volumes;

/// How long a network plugin may take to enforce a policy for a new pod.
const SETTLE: Duration = Duration::from_secs(20);

const LISTEN: &str = "nc -ll -p 7000 -e true </dev/null >/dev/null 2>&1 &";

/// A running test pod.
struct Probe<'a> {
    connection: &'a Connection,
    pod: ExecRequest,
    address: String,
}

/// Fails unless two pods of the copy reach each other, while no connection to or from a pod outside the copy succeeds. All three pods
/// are temporary pods in one namespace of the copy, so the test sends nothing to the original.
pub(in crate::restore) async fn prove(
    chain: &ChainContext,
    timeout: Duration,
    progress: &Progress,
) -> Result<()> {
    progress.emit(BackupEvent::Step("testing the isolation"));
    let node = chain.nodes().next().context("the chain has no node")?;
    let (connection, workload) = volumes::workload(chain, node).await?;
    let like_node = |role: &str| {
        let mut workload = workload.clone();
        set(
            &mut workload,
            &["metadata"],
            "name",
            json!(format!("{}-isolation-{role}", chain.head.chain)),
        );
        if role == "outside" {
            set(
                &mut workload,
                &["spec", "template", "metadata", "labels"],
                OUTSIDE_LABEL,
                json!("true"),
            );
        }
        workload
    };
    let workloads = ["first", "second", "outside"].map(like_node);
    let pods: BTreeSet<_> = workloads
        .iter()
        .map(|workload| object_id(node, "", "Pod", &volume_pod::name_for(workload)))
        .collect();
    journal::add_temporary(&chain.store, &pods).await?;
    let image = image(&chain.resolved.spec);
    let testing = async {
        let [first, second, outside] = workloads.each_ref().map(|workload| {
            Probe::start(&connection, workload, (&chain.head.uid, &image), timeout)
        });
        let (first, second, outside) = tokio::try_join!(first, second, outside)?;
        let deadline = Instant::now() + SETTLE;
        loop {
            let (inside, listens) =
                tokio::try_join!(first.reaches(&second), outside.reaches(&outside))?;
            let (leaves, enters) =
                tokio::try_join!(first.reaches(&outside), outside.reaches(&second))?;
            let error = match (inside && listens, leaves, enters) {
                (true, false, false) => return Ok(()),
                (false, ..) => CloneError::Untested(image.clone()),
                (_, true, _) => CloneError::NotEnforced("outgoing"),
                _ => CloneError::NotEnforced("incoming"),
            };
            if Instant::now() >= deadline {
                return Err(error.into());
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    };
    let result: Result<()> = Box::pin(testing).await;
    journal::remove_temporary(chain, &pods, timeout).await?;
    result
}

impl<'a> Probe<'a> {
    async fn start(
        connection: &'a Connection,
        workload: &Value,
        (uid, image): (&str, &str),
        timeout: Duration,
    ) -> Result<Self> {
        let pod = volume_pod::start(
            connection,
            VolumePod {
                workload,
                uid,
                claims: &[],
                image: Some(image),
            },
            timeout,
        )
        .await?;
        let object = connection
            .get(
                &connection.kind_of("v1", "Pod").await?,
                &pod.namespace,
                &pod.pod,
            )
            .await?
            .unwrap_or_default();
        let probe = Self {
            connection,
            pod,
            address: text(&object, &["status", "podIP"]).to_owned(),
        };
        probe.run(&["sh", "-c", LISTEN]).await?;
        Ok(probe)
    }

    async fn reaches(&self, other: &Self) -> Result<bool> {
        let script = r#"nc -w 2 "$0" 7000 </dev/null >/dev/null; echo $?"#;
        let output = self.run(&["sh", "-c", script, &other.address]).await?;
        match output.trim() {
            "0" => Ok(true),
            "1" => Ok(false),
            code => anyhow::bail!(
                "cannot test the isolation: `nc` in pod {} exited with {code}",
                self.pod.pod
            ),
        }
    }

    async fn run(&self, command: &[&str]) -> Result<String> {
        let request = ExecRequest {
            command: command.iter().map(|word| (*word).to_owned()).collect(),
            ..self.pod.clone()
        };
        Ok(
            String::from_utf8_lossy(&exec(&self.connection.client, &request).await?.stdout)
                .into_owned(),
        )
    }
}
