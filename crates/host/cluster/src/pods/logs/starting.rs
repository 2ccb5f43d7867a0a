//! Explains why a container has no log yet.

use k8s_openapi::api::core::v1::Event;
use kube::Api;
use kube::api::ListParams;
use serde_json::{Value, json};

use super::container_view::ContainerView;
use super::error::LogError;
use super::line::{Lines, Read};
use super::tail::{StopReason, Tail, TailResult};
use crate::crash_logs::failed_init;
use crate::readiness::{may_wait_for_volume, pod_reason, running_init};
use crate::scheduling::claims;
use chain_model::object::text;

/// The number of lines that are shown from the log of a failed init container.
const INIT_LINES: i64 = 100;

/// What to report about a container that has not started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StartReport {
    /// Report only the server's response.
    Nothing,
    /// Report what the pod is waiting for.
    Reason,
    /// Report what the pod is waiting for. Also show the log of a failed init container, unless it was already shown.
    ReasonAndLog,
}

impl Tail {
    /// Shows the log of a failed init container, and returns what the pod waits for.
    pub(super) async fn explain_start(&mut self, view: &ContainerView) -> TailResult<String> {
        let pod = &view.unstarted_pod;
        if let Some((_, status, _)) = failed_init(pod)
            && self.start_report == StartReport::ReasonAndLog
        {
            self.start_report = StartReport::Reason;
            self.show_init_log(text(status, &["name"])).await?;
        }
        if let Some(reason) = running_init(pod) {
            return Ok(reason);
        }
        let reason = pod_reason(pod, &self.events_about(pod).await);
        let mut reason = reason.unwrap_or_else(|| "the pod is pending".to_owned());
        for (condition, meaning) in [
            (
                "containers with incomplete status:",
                "waiting for the init containers",
            ),
            (
                "containers with unready status:",
                "pulling the images and creating the containers",
            ),
        ] {
            reason = reason.replace(condition, meaning);
        }
        Ok(reason)
    }

    /// Returns the error for a container that has not started. Used only without `follow`.
    pub(super) fn not_started(&self, reason: &str) -> StopReason {
        let cause = std::io::Error::other(format!(
            "the container has not started ({reason}); to wait for it, add -f"
        ));
        StopReason::Failed(LogError::Refused {
            target: self.target.name(),
            reason: kube::Error::ReadEvents(cause).into(),
        })
    }

    /// Returns the error for a missing pod. Used only without `follow`.
    pub(super) async fn no_pod(&self) -> StopReason {
        let name = self.target.pod.strip_suffix("-0");
        if let Some(name) = name.filter(|_| self.start_report != StartReport::Nothing)
            && let Ok(Some(set)) = self.sets.get_opt(name).await
            && set.spec.replicas != Some(0)
        {
            return self.not_started("no pod has been created yet");
        }
        self.pod_not_found()
    }

    /// Returns the events of a pod. If the pod is waiting for its PVCs, returns the events of the PVCs instead. The result is empty if the
    /// user may not read events.
    async fn events_about(&self, pod: &Value) -> Vec<Value> {
        let api = Api::<Event>::namespaced(self.pods.clone().into_client(), &self.target.namespace);
        let volumes = claims(pod).filter(|_| may_wait_for_volume(pod));
        let mut events = Vec::new();
        for name in volumes
            .chain([self.target.pod.as_str()])
            .collect::<Vec<_>>()
        {
            let query = ListParams::default().fields(&format!("involvedObject.name={name}"));
            if let Ok(listed) = api.list(&query).await {
                events.extend(listed.items.iter().map(|event| json!(event)));
            }
        }
        events
    }

    async fn show_init_log(&mut self, container: &str) -> TailResult {
        let mut parameters = self.parameters(None, false, false);
        parameters.container = Some(container.to_owned());
        parameters.tail_lines.get_or_insert(INIT_LINES);
        let Ok(log) = self.open(&parameters).await else {
            return Ok(());
        };
        self.note_once(format!(
            "init container {container} failed; its log follows"
        ))
        .await?;
        let mut lines = Lines::new(log);
        loop {
            match lines.next().await {
                Ok(Read::Line(line)) => self.emit(line).await?,
                Ok(Read::End(Some(line))) => return self.emit(line).await,
                Ok(Read::End(None)) | Err(_) => return Ok(()),
            }
        }
    }
}
