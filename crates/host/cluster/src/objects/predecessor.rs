//! Manages predecessors. A predecessor is a workload that another tool created, and that is being replaced by a workload of a chain. Both
//! use the same volume, so only one may run at a time.
//!
//! A workload names its predecessor in the annotation [`REPLACES`]. The predecessor is only scaled and otherwise left intact, so that the
//! user can roll back to it.

mod handover;

pub use self::handover::selects;

use std::fmt;
use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;

use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{CHAIN, annotation, meta};
use crate::object_api::ApiKind;
use crate::readiness::readiness;
use crate::request::ListQuery;

/// The annotation that names a workload's predecessor in the same namespace, as `deployment/NAME` or `statefulset/NAME`.
pub(crate) const REPLACES: &str = "chain.dev/replaces";

/// The interval for polling pods.
const POLL: Duration = Duration::from_millis(500);

/// The number of attempts for an update that conflicts with another client's update.
const ATTEMPTS: usize = 5;

/// The running state of a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Running {
    /// The workload does not exist or is scaled to zero.
    No,
    /// The workload's pod is not ready.
    NotReady,
    /// The workload's pod is ready.
    Ready,
}

impl Running {
    /// Returns the running state of a workload.
    pub fn of(workload: Option<&Value>) -> Self {
        match workload {
            Some(workload) if replicas(workload) > 0 && readiness(workload).ready => Self::Ready,
            Some(workload) if replicas(workload) > 0 => Self::NotReady,
            _ => Self::No,
        }
    }
}

fn replicas(workload: &Value) -> u64 {
    let said = workload.pointer("/spec/replicas");
    said.and_then(Value::as_u64).unwrap_or(1)
}

/// A workload that another tool created, and that is being replaced by a workload of a chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Predecessor {
    kind: ApiKind,
    namespace: String,
    name: String,
}

impl fmt::Display for Predecessor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind.kind.to_lowercase(), self.name)
    }
}

impl Predecessor {
    /// Returns the old workload that `workload` replaces, according to its annotation. Returns `None` if there is no such annotation.
    pub fn of(workload: &Value) -> Option<Self> {
        let (kind, name) = annotation(workload, REPLACES).split_once('/')?;
        let kind = match kind {
            "deployment" => "Deployment",
            "statefulset" => "StatefulSet",
            _ => return None,
        };
        Some(Self {
            kind: ApiKind::known("apps", kind)?,
            namespace: meta(workload, "namespace").to_owned(),
            name: name.to_owned(),
        })
    }

    /// Reads the predecessor's running state.
    pub async fn running(&self, connection: &Connection) -> Result<Running, ClusterError> {
        Ok(Running::of(self.get(connection).await?.as_ref()))
    }

    /// Returns whether the predecessor exists.
    pub async fn exists(&self, connection: &Connection) -> Result<bool, ClusterError> {
        Ok(self.get(connection).await?.is_some())
    }

    async fn get(&self, connection: &Connection) -> Result<Option<Value>, ClusterError> {
        // A rendered object may omit the chain's namespace.
        let namespace = match self.namespace.as_str() {
            "" => connection.namespace.as_str(),
            given => given,
        };
        connection.get(&self.kind, namespace, &self.name).await
    }

    /// Scales the old workload to one replica if the argument `runs` is true, or to zero if it is false. Returns `false` if the workload
    /// does not exist.
    pub async fn scale(&self, connection: &Connection, runs: bool) -> Result<bool, ClusterError> {
        let wanted = u64::from(runs);
        let mut attempt = 1;
        loop {
            let Some(mut workload) = self.get(connection).await? else {
                return Ok(false);
            };
            if replicas(&workload) == wanted {
                return Ok(true);
            }
            if let Some(spec) = workload.get_mut("spec").and_then(Value::as_object_mut) {
                spec.insert("replicas".to_owned(), wanted.into());
            }
            // The object includes its `resourceVersion`, so a concurrent change is not overwritten.
            let written = connection
                .replace(&self.kind, &self.namespace, &self.name, &workload)
                .await;
            match written {
                Err(ClusterError::Conflict { .. }) if attempt < ATTEMPTS => attempt += 1,
                written => return written.map(|_| true),
            }
        }
    }

    /// Waits until the predecessor's pods are deleted. Returns the names of the pods that remain after `timeout`.
    pub async fn wait_until_gone(
        &self,
        connection: &Connection,
        timeout: Duration,
    ) -> Result<Vec<String>, ClusterError> {
        let begun = Instant::now();
        loop {
            let left = self.pods(connection).await?;
            if left.is_empty() || begun.elapsed() >= timeout {
                return Ok(left);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Waits until the predecessor's pod is ready. Returns `false` on timeout.
    pub async fn wait_until_ready(
        &self,
        connection: &Connection,
        timeout: Duration,
    ) -> Result<bool, ClusterError> {
        let begun = Instant::now();
        loop {
            let is_ready = self.running(connection).await? == Running::Ready;
            if is_ready || begun.elapsed() >= timeout {
                return Ok(is_ready);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Lists the names of the predecessor's pods, including terminating pods. Excludes a chain's pods, which may carry the same labels.
    async fn pods(&self, connection: &Connection) -> Result<Vec<String>, ClusterError> {
        let (Some(workload), Some(kind)) = (self.get(connection).await?, ApiKind::known("", "Pod"))
        else {
            return Ok(Vec::new());
        };
        let labels = selector(&workload);
        let query = ListQuery {
            labels: &labels,
            metadata_only: true,
            ..ListQuery::default()
        };
        let pods = connection.list(&kind, &self.namespace, query).await?;
        Ok(pods
            .iter()
            .map(|pod| meta(pod, "name").to_owned())
            .collect())
    }
}

/// Builds a label selector that matches a workload's pods but no pod of a chain.
fn selector(workload: &Value) -> String {
    let labels = workload.pointer("/spec/template/metadata/labels");
    let labels = labels.and_then(Value::as_object).into_iter().flatten();
    let labels = labels.filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?)));
    let mut terms: Vec<String> = labels.collect();
    terms.push(format!("!{CHAIN}"));
    terms.join(",")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_workload_names_its_predecessor_in_its_own_namespace() {
        let named = |text: &str| {
            Predecessor::of(&json!({"metadata": {
                "namespace": "team", "annotations": {REPLACES: text},
            }}))
        };
        let found = named("deployment/node1-deployment").unwrap();
        assert_eq!(found.to_string(), "deployment/node1-deployment");
        assert_eq!(found.namespace, "team");
        assert!(named("statefulset/a").is_some());
        assert!(named("daemonset/a").is_none() && named("").is_none());
        assert!(Predecessor::of(&json!({"metadata": {}})).is_none());
    }

    #[test]
    fn pods_of_a_chain_are_not_those_of_the_predecessor() {
        let workload =
            json!({"spec": {"template": {"metadata": {"labels": {"app": "x", "name": "y"}}}}});
        assert_eq!(selector(&workload), "app=x,name=y,!chain.dev/chain");
    }

    #[test]
    fn a_workload_without_pods_on_purpose_does_not_run() {
        let workload = |replicas: u64, ready: u64| {
            json!({
                "metadata": {"generation": 1},
                "spec": {"replicas": replicas},
                "status": {
                    "observedGeneration": 1, "replicas": replicas, "updatedReplicas": replicas, "readyReplicas": ready,
                },
            })
        };
        assert_eq!(Running::of(None), Running::No);
        assert_eq!(Running::of(Some(&workload(0, 0))), Running::No);
        assert_eq!(Running::of(Some(&workload(1, 0))), Running::NotReady);
        assert_eq!(Running::of(Some(&workload(1, 1))), Running::Ready);
    }
}
