//! Waits until a workload or pod is ready or deleted. Plugins request this through the `wait` action of the plugin contract.

use std::time::Duration;

use chain_diagnostic::Diagnose;
use serde_json::Value;
use tokio::time::Instant;

use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::meta;
use crate::monitoring::wakeup::Wakeup;
use crate::object_api::ApiKind;
use crate::readiness;
use crate::request::ListQuery;
use crate::scheduling::condition;
use crate::watch::list_events;

/// The object to wait for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WaitTarget {
    /// The `StatefulSet` with this name.
    StatefulSet(String),
    /// The pod with this name.
    Pod(String),
}

/// The condition to wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WaitCondition {
    /// The object is ready.
    Ready,
    /// The object no longer exists.
    Gone,
}

/// Why waiting failed.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum WaitError {
    /// The request is malformed.
    #[error(
        "cannot wait for {0}: expected {{\"object\": \"statefulset/NAME\" or \"pod/NAME\", \"condition\": \"ready\" or \"gone\"}}"
    )]
    Request(String),
    /// The condition was not met in time.
    #[error("{what} is not {until} after {} s{}", after.as_secs_f32(), why.as_ref().map(|why| format!(": {why}")).unwrap_or_default())]
    Timeout {
        /// The object, such as `statefulset/NAME`.
        what: String,
        /// The condition: `ready` or `gone`.
        until: &'static str,
        /// How long the wait lasted.
        after: Duration,
        /// Why the object is not ready, if known.
        why: Option<String>,
    },
    /// A request to the API server failed.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
}

impl WaitError {
    /// Returns the plugin contract's `failure.kind` for this error.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Request(_) => "invalid",
            Self::Timeout { .. } => "timeout",
            Self::Cluster(error) if error.is_forbidden() => "forbidden",
            Self::Cluster(_) => "broken",
        }
    }
}

/// Parses a plugin's `wait` request, such as `{"object": "statefulset/NAME", "condition": "ready"}`.
pub fn parse_wait(request: &Value) -> Result<(WaitTarget, WaitCondition), WaitError> {
    let bad = || WaitError::Request(request.to_string());
    let text = |key: &str| request.get(key).and_then(Value::as_str).ok_or_else(bad);
    let what = match text("object")?.split_once('/') {
        Some(("statefulset", name)) if !name.is_empty() => WaitTarget::StatefulSet(name.to_owned()),
        Some(("pod", name)) if !name.is_empty() => WaitTarget::Pod(name.to_owned()),
        _ => return Err(bad()),
    };
    let until = match text("condition")? {
        "ready" => WaitCondition::Ready,
        "gone" => WaitCondition::Gone,
        _ => return Err(bad()),
    };
    Ok((what, until))
}

/// Waits until an object meets a condition. Fails after `timeout`.
pub async fn wait(
    connection: &Connection,
    namespace: &str,
    what: &WaitTarget,
    until: WaitCondition,
    timeout: Duration,
) -> Result<(), WaitError> {
    let (group, kind, name) = match what {
        WaitTarget::StatefulSet(name) => ("apps", "StatefulSet", name),
        WaitTarget::Pod(name) => ("", "Pod", name),
    };
    let kind =
        ApiKind::known(group, kind).ok_or_else(|| WaitError::Request(format!("{kind} {name}")))?;
    let end = Instant::now() + timeout;
    let mut wakeup = Wakeup::for_object(connection, &kind, namespace, name);
    loop {
        let object = connection.get(&kind, namespace, name).await?;
        let why = match wait_state(object.as_ref(), until) {
            WaitState::Met => return Ok(()),
            WaitState::NotMet(why) => why,
        };
        let left = end.saturating_duration_since(Instant::now());
        if left.is_zero() {
            let until = match until {
                WaitCondition::Ready => "ready",
                WaitCondition::Gone => "gone",
            };
            let told = match object {
                Some(pod) if is_pod(&pod) => explain_pod(connection, &pod)
                    .await
                    .filter(|_| until == "ready"),
                Some(workload) => explain(connection, namespace, &workload).await,
                None => None,
            };
            return Err(WaitError::Timeout {
                what: kind.show(name),
                until,
                after: timeout,
                why: told.or(why),
            });
        }
        let _ = tokio::time::timeout(left, wakeup.changed()).await;
    }
}

/// Lists the pods that a workload's `matchLabels` select.
async fn pods_of(
    connection: &Connection,
    namespace: &str,
    workload: &Value,
) -> Result<Vec<Value>, ClusterError> {
    let selector = workload
        .pointer("/spec/selector/matchLabels")
        .and_then(Value::as_object);
    let Some((selector, kind)) = selector.zip(ApiKind::known("", "Pod")) else {
        return Ok(Vec::new());
    };
    let labels = selector.iter();
    let labels = labels.filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?)));
    let query = ListQuery {
        labels: &labels.collect::<Vec<_>>().join(","),
        ..ListQuery::default()
    };
    connection.list(&kind, namespace, query).await
}

/// Returns why a workload is not ready, based on its pods and events. Returns `None` if they cannot be read.
async fn explain(connection: &Connection, namespace: &str, workload: &Value) -> Option<String> {
    let pods = pods_of(connection, namespace, workload).await.ok()?;
    let events = list_events(connection, namespace, &pods).await;
    readiness::not_ready_reason(workload, &pods, &events)
}

/// Why a pod is not ready, as its status and its events show.
pub(crate) async fn explain_pod(connection: &Connection, pod: &Value) -> Option<String> {
    let events = list_events(connection, meta(pod, "namespace"), [pod]).await;
    readiness::pod_reason(pod, &events)
}

enum WaitState {
    Met,
    NotMet(Option<String>),
}

fn wait_state(object: Option<&Value>, until: WaitCondition) -> WaitState {
    match (object, until) {
        (None, WaitCondition::Gone) => WaitState::Met,
        (None, WaitCondition::Ready) => WaitState::NotMet(Some("it does not exist".to_owned())),
        (Some(_), WaitCondition::Gone) => WaitState::NotMet(None),
        (Some(object), WaitCondition::Ready) if is_pod(object) => pod_is_ready(object),
        (Some(object), WaitCondition::Ready) => {
            let state = readiness::readiness(object);
            if state.ready {
                WaitState::Met
            } else {
                let (available, wanted) = (state.available, state.wanted);
                WaitState::NotMet(Some(format!("{available} of {wanted} pods are ready")))
            }
        }
    }
}

fn is_pod(object: &Value) -> bool {
    object.get("kind").and_then(Value::as_str) == Some("Pod")
}

/// Checks whether a pod is ready. A terminating pod is never ready, regardless of its conditions.
fn pod_is_ready(pod: &Value) -> WaitState {
    if pod.pointer("/metadata/deletionTimestamp").is_some() {
        return WaitState::NotMet(Some("it is being deleted".to_owned()));
    }
    if condition(pod, "Ready", "status") == "True" {
        return WaitState::Met;
    }
    let message = condition(pod, "Ready", "message");
    WaitState::NotMet((!message.is_empty()).then(|| message.to_owned()))
}

/// Returns the name of a ready pod of a Deployment, if there is one. The Deployment may belong to another tool.
pub async fn ready_pod(
    connection: &Connection,
    namespace: &str,
    name: &str,
) -> Result<Option<String>, ClusterError> {
    let kind = connection.kind_of("apps/v1", "Deployment").await?;
    let deployment = connection
        .get(&kind, namespace, name)
        .await?
        .unwrap_or_default();
    let pods = pods_of(connection, namespace, &deployment).await?;
    let ready = pods
        .iter()
        .find(|pod| matches!(pod_is_ready(pod), WaitState::Met));
    Ok(ready.map(|pod| meta(pod, "name").to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_contracts_json_is_read() {
        let read = |object: &str, condition: &str| {
            parse_wait(&json!({"object": object, "condition": condition})).ok()
        };
        assert_eq!(
            read("statefulset/c-0", "ready"),
            Some((WaitTarget::StatefulSet("c-0".into()), WaitCondition::Ready))
        );
        assert_eq!(
            read("pod/c-0-0", "gone"),
            Some((WaitTarget::Pod("c-0-0".into()), WaitCondition::Gone))
        );
        assert_eq!(read("secret/x", "gone"), None);
        assert_eq!(read("pod/", "gone"), None);
        assert_eq!(read("pod/x", "happy"), None);
    }

    #[test]
    fn a_pod_that_is_leaving_is_not_ready() {
        let mut pod = json!({"kind": "Pod", "metadata": {"name": "x"},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
        assert!(matches!(
            wait_state(Some(&pod), WaitCondition::Ready),
            WaitState::Met
        ));
        pod["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        assert!(matches!(
            wait_state(Some(&pod), WaitCondition::Ready),
            WaitState::NotMet(_)
        ));
        assert!(matches!(
            wait_state(None, WaitCondition::Gone),
            WaitState::Met
        ));
    }
}
