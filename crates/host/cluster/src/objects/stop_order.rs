//! The order in which workloads stop. Some workloads can shut down cleanly only while others are still running.
//!
//! For each group, a stack lists the kinds of nodes in the order in which they must stop. When several kinds stop together, each kind waits
//! until the pods of the earlier kinds are deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;

use crate::apply::{Applier, Hooks, Item};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{KIND, WORKLOAD, label, meta};
use crate::live::LiveObjects;
use crate::monitoring::wakeup::Wakeup;
use crate::object_api::{ApiKind, show_object};
use chain_model::state::ObjectId;

/// Maps each kind of node to its position in the order in which workloads stop. Kinds at position 0 stop first, and are not stored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StopOrder(BTreeMap<String, usize>);

impl StopOrder {
    /// Creates the order from groups, each of which lists its kinds in stop order.
    pub fn new<'a>(groups: impl IntoIterator<Item = &'a [String]>) -> Self {
        let places = groups
            .into_iter()
            .flat_map(|kinds| kinds.iter().enumerate());
        let later = places.filter(|(place, _)| *place > 0);
        Self(later.map(|(place, kind)| (kind.clone(), place)).collect())
    }

    fn place(&self, kind: &str) -> usize {
        self.0.get(kind).copied().unwrap_or(0)
    }

    /// Returns a pod's position in the stop order.
    pub(crate) fn of_pod(&self, pod: &Value) -> usize {
        self.place(label(pod, KIND))
    }

    /// Returns a workload's position, based on its pod template.
    fn of_workload(&self, workload: &Value) -> usize {
        let template = workload.pointer("/spec/template");
        self.of_pod(template.unwrap_or(workload))
    }

    /// Groups workloads by their position in the stop order.
    pub(crate) fn stages<'a>(
        &self,
        workloads: Vec<(&'a ObjectId, &'a Value)>,
    ) -> BTreeMap<usize, Vec<(&'a ObjectId, &'a Value)>> {
        let mut stages: BTreeMap<usize, Vec<_>> = BTreeMap::new();
        for workload in workloads {
            let place = self.of_workload(workload.1);
            stages.entry(place).or_default().push(workload);
        }
        stages
    }

    /// Splits the items into two sets. An item must wait if it stops a running workload that is not first in the stop order. All other
    /// items can be applied immediately.
    pub(crate) fn split<'i, 'a>(&self, items: Vec<&'i Item<'a>>) -> StopStages<'i, 'a> {
        let (mut at_once, mut later) = (Vec::new(), BTreeMap::new());
        for item in items {
            let runs = item.live.is_some_and(|live| !is_stopped(live));
            let place = self.of_workload(item.object);
            if place > 0 && runs && is_stopped(item.object) {
                later.entry(place).or_insert_with(Vec::new).push(item);
            } else {
                at_once.push(item);
            }
        }
        (at_once, later)
    }
}

/// A pair: the items to apply immediately, and the items that must wait. The waiting items are grouped by their position in the stop order.
pub(crate) type StopStages<'i, 'a> = (Vec<&'i Item<'a>>, BTreeMap<usize, Vec<&'i Item<'a>>>);

fn is_stopped(workload: &Value) -> bool {
    workload.pointer("/spec/replicas").and_then(Value::as_i64) == Some(0)
}

/// Waits until the workloads that stop earlier have no pods left. These are the stopped workloads whose position in the stop order is lower
/// than `place`.
pub(crate) async fn wait_for_earlier<H: Hooks>(
    applier: &Applier<'_, H>,
    place: usize,
) -> Result<(), ClusterError> {
    let plan = applier.plan;
    let order = &plan.options.stop_order;
    let home = &applier.connection.namespace;
    let namespace = |object: &Value| match meta(object, "namespace") {
        "" => home.clone(),
        given => given.to_owned(),
    };
    let earlier = plan
        .objects
        .iter()
        .filter(|object| is_stopped(object) && order.of_workload(object) < place);
    let stopped: BTreeSet<(String, &str)> = earlier
        .map(|workload| (namespace(workload), meta(workload, "name")))
        .collect();
    let leaving = LeavingPods {
        cluster: plan.cluster,
        chain: plan.chain,
        namespaces: &stopped
            .iter()
            .map(|(namespace, _)| namespace.clone())
            .collect(),
        timeout: plan.options.timeout,
    };
    leaving
        .wait(applier.connection, applier.hooks, |pod| {
            stopped.contains(&(namespace(pod), label(pod, WORKLOAD)))
        })
        .await
}

/// A chain's pods in one cluster that must terminate before the next step.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeavingPods<'a> {
    /// The cluster's name in the spec, or "" for the primary cluster.
    pub cluster: &'a str,
    /// The chain's name.
    pub chain: &'a str,
    /// The namespaces of the pods.
    pub namespaces: &'a BTreeSet<String>,
    /// How long to wait.
    pub timeout: Duration,
}

impl LeavingPods<'_> {
    /// Waits until no pod matches `is_awaited`.
    pub async fn wait<H: Hooks>(
        &self,
        connection: &Connection,
        hooks: &H,
        is_awaited: impl Fn(&Value) -> bool,
    ) -> Result<(), ClusterError> {
        let Some(pods) = ApiKind::known("", "Pod") else {
            return Ok(());
        };
        let namespaces = self.namespaces.iter();
        let kinds: BTreeSet<_> = namespaces
            .map(|namespace| (pods.clone(), namespace.clone()))
            .collect();
        let begun = Instant::now();
        let mut reported = BTreeSet::new();
        let mut wakeup = Wakeup::default();
        for namespace in self.namespaces {
            wakeup.watch_chain(connection, &pods, namespace, self.chain);
        }
        loop {
            // Pods may lack the chain's UID label, so match them by chain name and namespace.
            let live = LiveObjects::list(connection, self.cluster, self.chain, &kinds).await?;
            let awaited = live.iter().filter(|(_, pod)| is_awaited(pod));
            let left: Vec<&ObjectId> = awaited.map(|(id, _)| id).collect();
            let Some(first) = left.first() else {
                return Ok(());
            };
            if begun.elapsed() >= self.timeout {
                return Err(ClusterError::Terminating {
                    what: show_object(first),
                    namespace: first.namespace.clone(),
                    after: self.timeout,
                    finalizers: Vec::new(),
                });
            }
            for id in left {
                if reported.insert(id.clone()) {
                    hooks.waiting(id, "is terminating");
                }
            }
            wakeup.changed().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::object_api::test_id;
    use serde_json::json;

    use super::*;

    fn workload(kind: &str, replicas: u8) -> Value {
        let labels = json!({KIND: kind});
        json!({"spec": {"replicas": replicas, "template": {"metadata": {"labels": labels}}}})
    }

    fn id(name: &str) -> ObjectId {
        test_id("apps", "StatefulSet", "n", name)
    }

    #[test]
    fn kinds_of_a_group_stop_in_their_order() {
        let groups = [
            vec!["node".to_owned()],
            vec!["broker".to_owned(), "keeper".to_owned()],
        ];
        let order = StopOrder::new(groups.iter().map(Vec::as_slice));
        let all = [("a", "keeper"), ("b", "node"), ("c", "broker"), ("d", "")];
        let all = all.map(|(name, kind)| (id(name), workload(kind, 1)));
        let stages = order.stages(all.iter().map(|(id, object)| (id, object)).collect());
        let names = |place: usize| -> Vec<&str> {
            let stage = &stages[&place];
            stage.iter().map(|(id, _)| id.name.as_str()).collect()
        };
        assert_eq!((names(0), names(1)), (vec!["b", "c", "d"], vec!["a"]));
        assert_eq!(
            order.of_pod(&json!({"metadata": {"labels": {KIND: "keeper"}}})),
            1
        );
    }

    #[test]
    fn only_what_runs_and_stops_waits() {
        let order = StopOrder::new([["broker".to_owned(), "keeper".to_owned()].as_slice()]);
        let (runs, stopped) = (workload("keeper", 1), workload("keeper", 0));
        let broker = workload("broker", 0);
        let item = |name: &str, object, live| Item {
            is_unchanged: false,
            id: id(name),
            kind: ApiKind::known("apps", "StatefulSet").unwrap(),
            object,
            live,
        };
        let items = [
            item("stops", &stopped, Some(&runs)),
            item("starts", &runs, Some(&stopped)),
            item("stays", &stopped, Some(&stopped)),
            item("comes", &stopped, None),
            item("first", &broker, Some(&runs)),
        ];
        let (at_once, later) = order.split(items.iter().collect());
        assert_eq!(at_once.len(), 4);
        let names: Vec<&str> = later[&1].iter().map(|item| item.id.name.as_str()).collect();
        assert_eq!(names, ["stops"]);
    }
}
