//! Finds the members of a disruption group that are down.
//!
//! Restarting a member that is down costs nothing, so a rollout does that first, regardless of its limits. But on a loaded Kubernetes node,
//! a readiness probe can fail while the member still votes. Such a member counts as down, but it is restarted ahead of the other members
//! only if it stays unready.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;

use crate::apply::{Applier, Hooks};
use crate::clusters::Clusters;
use crate::error::ClusterError;
use crate::live::{LiveObjects, is_terminating};
use crate::monitoring::wakeup::Wakeup;
use crate::object_api::ApiKind;
use crate::readiness::readiness;
use crate::scheduling::condition;
use chain_model::object::{list, text};
use chain_model::state::ObjectId;

/// How long a running member must stay unready before the rollout restarts it ahead of the other members.
const GRACE: Duration = Duration::from_secs(30);

/// Watches the members of one group.
#[derive(Default)]
pub(super) struct DownMembers {
    /// The members that are not ready but may still be working. Each entry holds the time when the member was first seen unready.
    unready_since: BTreeMap<ObjectId, Instant>,
    /// The clusters for which a watch on the workloads was already added to `wakeup`.
    watched: BTreeSet<String>,
    wakeup: Wakeup,
}

impl DownMembers {
    /// Sleeps until the result of [`read`](Self::read) may have changed.
    pub async fn changed(&mut self) {
        self.wakeup.changed().await;
    }

    /// Returns the members that are down now. Each has a reason, which comes from the status of its workload.
    pub async fn read<H: Hooks>(
        &mut self,
        applier: &Applier<'_, H>,
        members: &BTreeSet<ObjectId>,
    ) -> Result<BTreeMap<ObjectId, String>, ClusterError> {
        let plan = applier.plan;
        let others = plan.clusters.into_iter().flat_map(Clusters::all);
        let others = others.filter(|(name, _)| *name != plan.cluster);
        let (mut down, mut unready_since) = (BTreeMap::new(), BTreeMap::new());
        for (cluster, connection) in
            std::iter::once((plan.cluster, applier.connection)).chain(others)
        {
            let here = || members.iter().filter(|id| id.cluster == cluster);
            let listing = async {
                let mut wanted = BTreeSet::new();
                for id in here() {
                    wanted.insert((connection.kind_of_id(id).await?, id.namespace.clone()));
                    wanted
                        .extend(ApiKind::known("", "Pod").map(|kind| (kind, id.namespace.clone())));
                }
                if self.watched.insert(cluster.to_owned()) {
                    // Watch the workloads, because a member counts as running again only when the status of its workload has changed.
                    for (kind, namespace) in wanted.iter().filter(|(kind, _)| kind.kind != "Pod") {
                        self.wakeup
                            .watch_chain(connection, kind, namespace, plan.chain);
                    }
                }
                LiveObjects::list(connection, cluster, plan.chain, &wanted).await
            };
            let live = match listing.await {
                Err(error) if cluster != plan.cluster => return Err(error.of_cluster(cluster)),
                live => live?,
            };
            for id in here() {
                let Some(reason) = why_down(&live, id) else {
                    continue;
                };
                down.insert(id.clone(), reason);
                if live.pod_of(id).is_some_and(may_still_work) {
                    let since = self.unready_since.get(id).copied();
                    unready_since.insert(id.clone(), since.unwrap_or_else(Instant::now));
                }
            }
        }
        self.unready_since = unready_since;
        Ok(down)
    }

    /// Returns whether an unready member is still in its grace period. During that period, the member may only have a slow readiness probe.
    /// The grace period is always shorter than `timeout`, the rollout's time limit.
    pub(crate) fn is_in_grace(&self, id: &ObjectId, timeout: Duration) -> bool {
        let since = self.unready_since.get(id);
        since.is_some_and(|since| since.elapsed() < GRACE.min(timeout / 2))
    }
}

fn why_down(live: &LiveObjects, id: &ObjectId) -> Option<String> {
    let Some(workload) = live.get(id) else {
        return Some("the workload is missing".to_owned());
    };
    let state = readiness(workload);
    if !state.ready {
        return Some(format!(
            "{} of {} pods are ready",
            state.available, state.wanted
        ));
    }
    let is_stopping = live.pod_of(id).is_some_and(is_terminating);
    is_stopping.then(|| "its pod is terminating".to_owned())
}

/// Whether all containers of a pod run, and the pod has been ready since they started.
fn may_still_work(pod: &Value) -> bool {
    let is_ready = condition(pod, "Ready", "status") == "True";
    // API timestamps are in UTC and have a fixed length, so they can be compared as text.
    let changed = condition(pod, "Ready", "lastTransitionTime");
    let containers = list(pod, &["status", "containerStatuses"]);
    !is_terminating(pod)
        && !containers.is_empty()
        && containers.iter().all(|container| {
            let started = text(container, &["state", "running", "startedAt"]);
            !started.is_empty() && (is_ready || started < changed)
        })
}

#[cfg(test)]
mod tests {
    use crate::object_api::test_id;
    use serde_json::json;

    use super::*;

    fn pod(ready: &str, changed: &str, state: Value) -> Value {
        json!({"status": {
            "conditions": [{"type": "Ready", "status": ready, "lastTransitionTime": changed}],
            "containerStatuses": [{"state": state}],
        }})
    }

    #[test]
    fn only_a_running_pod_that_was_ready_may_still_work() {
        let running = || json!({"running": {"startedAt": "2026-01-01T10:00:00Z"}});
        let crashed = json!({"waiting": {"reason": "CrashLoopBackOff"}});
        let (before, after) = ("2026-01-01T09:59:58Z", "2026-01-01T11:00:00Z");
        assert!(
            may_still_work(&pod("False", after, running())),
            "a probe failed"
        );
        assert!(
            may_still_work(&pod("True", after, running())),
            "the workload lags"
        );
        assert!(
            !may_still_work(&pod("False", before, running())),
            "it was never ready"
        );
        assert!(!may_still_work(&pod("False", after, crashed)));
        assert!(!may_still_work(&json!({"status": {"phase": "Pending"}})));
    }

    #[test]
    fn the_grace_period_ends_before_the_rollout_times_out() {
        let id = test_id("apps", "StatefulSet", "n", "a");
        let mut members = DownMembers::default();
        assert!(!members.is_in_grace(&id, Duration::from_mins(5)));
        let since = Instant::now().checked_sub(Duration::from_secs(6)).unwrap();
        members.unready_since.insert(id.clone(), since);
        assert!(members.is_in_grace(&id, Duration::from_mins(5)));
        assert!(!members.is_in_grace(&id, Duration::from_secs(10)));
    }
}
