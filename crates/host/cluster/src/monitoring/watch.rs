//! Waits until a chain's workloads are ready, and reports why a workload is not ready.
//!
//! Each namespace has one label-selected watch per kind (`StatefulSet`, Deployment and pod), regardless of the number of nodes. Events
//! are listed periodically, and only while a workload is not ready.

mod failed_container;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::try_join_all;
use futures::stream::{self, BoxStream, StreamExt as _};
use kube::api::DynamicObject;
use kube::runtime::watcher::{self, Event};
use serde_json::Value;
use tokio::time::Instant;

pub use self::failed_container::FailedContainer;
use crate::connect::Connection;
use crate::crash_logs::quote_failed_inits;
use crate::error::{ClusterError, Denial};
use crate::labels::{CHAIN, meta};
use crate::object_api::{ApiKind, show_object};
use crate::readiness::{Readiness, may_wait_for_volume, not_ready_reason, owner, readiness};
use crate::reasons::{Reason, group_by_reason};
use crate::request::ListQuery;
use chain_model::object::text;
use chain_model::state::ObjectId;

/// The readiness of one workload, for printing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Progress {
    /// The workload's ID.
    pub id: ObjectId,
    /// Whether the workload is ready.
    pub ready: bool,
    /// The number of ready pods.
    pub available: i64,
    /// The number of desired pods.
    pub wanted: i64,
    /// A one-line reason why the workload is not ready.
    pub why: Option<Reason>,
}

/// How often events are read. Progress is reported at least as often, even if nothing changes.
const EVENT_INTERVAL: Duration = Duration::from_secs(2);

/// Changes within this time are reported together.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);

/// The chain's objects, as last seen by the watches.
#[derive(Default)]
struct WatchedObjects {
    workloads: BTreeMap<ObjectId, Value>,
    pods: BTreeMap<(String, String), Value>,
    /// Warnings by namespace, and by the name of the object that they are about.
    events: BTreeMap<String, BTreeMap<String, Vec<Value>>>,
    /// The workloads of interest, by kind, namespace and name.
    expected: BTreeMap<[String; 3], ObjectId>,
    /// The workloads whose progress may have changed.
    changed: BTreeSet<ObjectId>,
    /// The watches that have completed their initial list.
    complete: BTreeSet<usize>,
    /// The workloads that were deleted during the wait.
    deleted: BTreeSet<ObjectId>,
    /// For each restarted watch, the object names that it has received so far in its new initial list.
    relisted: BTreeMap<usize, BTreeSet<String>>,
}

/// Waits until all `expected` workloads (`StatefulSet`s and Deployments of one cluster) are ready. Calls `progress` with each batch of
/// changed workloads, and periodically with an empty slice while nothing changes.
///
/// Fails with [`ClusterError::ManyNotReady`] after `timeout`, and with [`ClusterError::DeletedWhileWaiting`] if a workload is deleted.
/// Fails immediately with [`ClusterError::ContainerFailed`] if a container fails and its pod lists it in the annotation
/// `chain.dev/fail-fast`.
pub async fn wait_ready(
    connection: &Connection,
    chain: &str,
    expected: &[ObjectId],
    timeout: Duration,
    mut progress: impl FnMut(&[Progress]) + Send,
) -> Result<(), ClusterError> {
    if expected.is_empty() {
        return Ok(());
    }
    let namespaces: BTreeSet<&str> = expected.iter().map(|id| id.namespace.as_str()).collect();
    let kinds: BTreeSet<(&str, &str)> = expected
        .iter()
        .map(|id| (id.group.as_str(), id.kind.as_str()))
        .chain([("", "Pod")])
        .collect();
    let mut watches = Vec::new();
    for namespace in &namespaces {
        for (group, kind) in &kinds {
            if let Some(kind) = ApiKind::known(group, kind) {
                let number = watches.len();
                watches.push(watch(connection, chain, kind, namespace, number));
            }
        }
    }
    let wanted_watches = watches.len();
    let mut changes = stream::select_all(watches);
    let mut seen = WatchedObjects::new(expected);
    let mut reported: BTreeMap<ObjectId, Progress> = BTreeMap::new();
    let deadline = Instant::now() + timeout;
    let mut next_events = Instant::now() + EVENT_INTERVAL;
    let mut next_report = Instant::now();
    let mut has_unreported = true;
    loop {
        let wake = next_events.min(deadline);
        let wake = if has_unreported {
            wake.min(next_report)
        } else {
            wake
        };
        let change = tokio::select! {
            change = changes.next() => change,
            () = tokio::time::sleep_until(wake) => None,
        };
        has_unreported |= change.is_some();
        let mut failure = None;
        if let Some(change) = change {
            failure = seen.handle_change(change).err();
        }
        if let Some(source) = failure {
            // The watcher retries by itself. Only an authentication or authorization error is final.
            if let Some(error) = refusal(connection, &source) {
                return Err(error);
            }
        }
        let late = Instant::now() >= deadline;
        if Instant::now() >= next_events || late {
            next_events = Instant::now() + EVENT_INTERVAL;
            for namespace in &namespaces {
                let events = list_events(connection, namespace, seen.pods.values()).await;
                seen.set_events(namespace, events);
            }
            if late {
                Box::pin(quote_failed_inits(connection, seen.pods.values_mut())).await;
            }
            seen.changed.extend(expected.iter().cloned());
        }
        // Changes come in bursts, so workloads are checked a few times per second and not on each change.
        if (seen.complete.len() < wanted_watches || Instant::now() < next_report) && !late {
            continue;
        }
        has_unreported = false;
        next_report = Instant::now() + REPORT_INTERVAL;
        let mut progressed = Vec::new();
        for id in &std::mem::take(&mut seen.changed) {
            if seen.deleted.contains(id) {
                return Err(ClusterError::DeletedWhileWaiting {
                    chain: chain.to_owned(),
                    what: show_object(id),
                });
            }
            let now = seen.progress(id);
            if !now.ready {
                seen.check_containers(connection, chain, id).await?;
            }
            if reported.get(id) != Some(&now) {
                reported.insert(id.clone(), now.clone());
                progressed.push(now);
            }
        }
        progress(&progressed);
        if reported.values().all(|workload| workload.ready) {
            return Ok(());
        }
        if late {
            let unknown = Reason::from("no reason reported");
            let states = expected.iter().filter_map(|id| reported.get(id));
            let unready: Vec<_> = states
                .filter(|state| !state.ready)
                .map(|state| {
                    (
                        show_object(&state.id),
                        state.why.as_ref().unwrap_or(&unknown),
                    )
                })
                .collect();
            return Err(ClusterError::ManyNotReady {
                count: unready.len(),
                unready: group_by_reason(unready.iter().map(|(name, why)| (name.as_str(), *why))),
                total: expected.len(),
                after: timeout,
            });
        }
    }
}

/// Returns the current readiness of workloads. Sends one list request each for workloads, pods and events. Use this to explain a delay if
/// the caller does its own polling.
pub async fn current_progress(
    connection: &Connection,
    chain: &str,
    expected: &[ObjectId],
) -> Result<Vec<Progress>, ClusterError> {
    let mut seen = WatchedObjects::new(expected);
    let labels = format!("{CHAIN}={chain}");
    let places: BTreeSet<(&str, &str, &str)> = expected
        .iter()
        .flat_map(|id| {
            let namespace = id.namespace.as_str();
            [
                (id.group.as_str(), id.kind.as_str(), namespace),
                ("", "Pod", namespace),
            ]
        })
        .collect();
    let lists = places.iter().map(|(group, kind, namespace)| async {
        let Some(kind) = ApiKind::known(group, kind) else {
            return Ok(None);
        };
        let query = ListQuery {
            labels: &labels,
            ..ListQuery::default()
        };
        let objects = connection.list(&kind, namespace, query).await?;
        Ok::<_, ClusterError>(Some((kind, objects)))
    });
    let namespaces: BTreeSet<&str> = places.iter().map(|(_, _, namespace)| *namespace).collect();
    for (kind, objects) in try_join_all(lists).await?.into_iter().flatten() {
        for object in objects {
            seen.put(&kind, object);
        }
    }
    for namespace in namespaces {
        let events = list_events(connection, namespace, seen.pods.values()).await;
        seen.set_events(namespace, events);
    }
    Ok(expected.iter().map(|id| seen.progress(id)).collect())
}

/// Lists the events of a namespace that can explain why `pods` are not ready. Ignores read errors, because events only add detail.
pub(crate) async fn list_events<'a>(
    connection: &Connection,
    namespace: &str,
    pods: impl IntoIterator<Item = &'a Value>,
) -> Vec<Value> {
    let Some(kind) = ApiKind::known("", "Event") else {
        return Vec::new();
    };
    // Also list the normal events about volume provisioning. If the provisioner is not running, there is no warning event.
    let of_volumes = pods.into_iter().any(may_wait_for_volume);
    let of_volumes = of_volumes.then_some("reason=ExternalProvisioning");
    let mut events = Vec::new();
    for fields in [Some("type=Warning"), of_volumes].into_iter().flatten() {
        let query = ListQuery {
            fields,
            ..ListQuery::default()
        };
        let listed = connection.list(&kind, namespace, query).await;
        events.extend(listed.unwrap_or_default());
    }
    events
}

/// An event from one of the watches.
struct Change {
    watch: usize,
    kind: ApiKind,
    namespace: String,
    event: Result<Event<DynamicObject>, watcher::Error>,
}

fn watch(
    connection: &Connection,
    chain: &str,
    kind: ApiKind,
    namespace: &str,
    number: usize,
) -> BoxStream<'static, Change> {
    let query = ListQuery {
        labels: &format!("{CHAIN}={chain}"),
        ..ListQuery::default()
    };
    let namespace = namespace.to_owned();
    crate::monitoring::wakeup::events(connection, &kind, &namespace, query)
        .map(move |event| Change {
            watch: number,
            kind: kind.clone(),
            namespace: namespace.clone(),
            event,
        })
        .boxed()
}

/// Converts a watch error that retries cannot fix. Returns `None` for other errors.
fn refusal(connection: &Connection, error: &watcher::Error) -> Option<ClusterError> {
    let status = match error {
        watcher::Error::InitialListFailed(kube::Error::Api(status))
        | watcher::Error::WatchStartFailed(kube::Error::Api(status))
        | watcher::Error::WatchError(status) => status,
        _ => return None,
    };
    match status.code {
        401 => Some(ClusterError::Unauthorized {
            server: connection.server.clone(),
            context: connection.context_name.clone(),
        }),
        403 => Some(Denial::from_message(&status.message).map_or_else(
            || ClusterError::Refused {
                what: "watch".to_owned(),
                code: 403,
                message: status.message.clone(),
            },
            |denial| ClusterError::Forbidden(Box::new(denial)),
        )),
        _ => None,
    }
}

impl WatchedObjects {
    fn new(expected: &[ObjectId]) -> Self {
        let entry = |id: &ObjectId| {
            (
                [&id.kind, &id.namespace, &id.name].map(String::clone),
                id.clone(),
            )
        };
        Self {
            expected: expected.iter().map(entry).collect(),
            changed: expected.iter().cloned().collect(),
            ..Self::default()
        }
    }

    /// Finds the awaited workload that `object` belongs to, marks that workload as changed, and returns its ID. `object` may be the
    /// workload itself.
    fn mark_changed(&mut self, kind: &ApiKind, object: &Value) -> Option<ObjectId> {
        let (kind, name) = match kind.kind.as_str() {
            "Pod" => owner(object)?,
            kind => (kind, meta(object, "name")),
        };
        let id = self
            .expected
            .get(&[kind, meta(object, "namespace"), name].map(str::to_owned))?;
        self.changed.insert(id.clone());
        Some(id.clone())
    }

    fn set_events(&mut self, namespace: &str, events: Vec<Value>) {
        let mut by_name: BTreeMap<String, Vec<Value>> = BTreeMap::new();
        for event in events {
            let name = text(&event, &["involvedObject", "name"]).to_owned();
            by_name.entry(name).or_default().push(event);
        }
        self.events.insert(namespace.to_owned(), by_name);
    }

    fn handle_change(&mut self, change: Change) -> Result<(), watcher::Error> {
        let value_of = |object: &DynamicObject| serde_json::to_value(object).unwrap_or_default();
        match change.event? {
            Event::Init => {
                self.relisted.insert(change.watch, BTreeSet::new());
            }
            Event::InitApply(object) => {
                let value = value_of(&object);
                if let Some(names) = self.relisted.get_mut(&change.watch) {
                    names.insert(meta(&value, "name").to_owned());
                }
                self.put(&change.kind, value);
            }
            Event::InitDone => {
                self.complete.insert(change.watch);
                // Remove the objects that are missing from the new list. They were deleted while the watch was broken, so no delete event
                // arrives for them.
                let names = self.relisted.remove(&change.watch).unwrap_or_default();
                self.keep_only(&change.kind, &change.namespace, &names);
            }
            Event::Apply(object) => self.put(&change.kind, value_of(&object)),
            Event::Delete(object) => {
                let value = value_of(&object);
                let workload = self.mark_changed(&change.kind, &value);
                if change.kind.kind == "Pod" {
                    let name = meta(&value, "name").to_owned();
                    self.pods.remove(&(change.namespace, name));
                } else if let Some(id) = workload {
                    self.workloads.remove(&id);
                    self.deleted.insert(id);
                }
            }
        }
        Ok(())
    }

    fn keep_only(&mut self, kind: &ApiKind, namespace: &str, names: &BTreeSet<String>) {
        if kind.kind == "Pod" {
            self.pods
                .retain(|(n, name), _| n != namespace || names.contains(name));
            return;
        }
        let gone: Vec<ObjectId> = self
            .workloads
            .keys()
            .filter(|id| {
                id.kind == kind.kind && id.namespace == namespace && !names.contains(&id.name)
            })
            .cloned()
            .collect();
        for id in gone {
            self.workloads.remove(&id);
            self.changed.insert(id.clone());
            self.deleted.insert(id);
        }
    }

    fn put(&mut self, kind: &ApiKind, mut value: Value) {
        let workload = self.mark_changed(kind, &value);
        if let Value::Object(object) = &mut value {
            object.insert("kind".to_owned(), kind.kind.as_str().into());
        }
        if kind.kind == "Pod" {
            let place = (
                meta(&value, "namespace").to_owned(),
                meta(&value, "name").to_owned(),
            );
            self.pods.insert(place, value);
        } else if let Some(id) = workload {
            self.deleted.remove(&id);
            self.workloads.insert(id, value);
        }
    }

    /// Returns the pods whose names start with the workload's name. This narrows the search, because a chain may have thousands of pods.
    fn pods_named_after(&self, id: &ObjectId) -> Vec<&Value> {
        let from = (id.namespace.clone(), id.name.clone());
        self.pods
            .range(from..)
            .take_while(|((namespace, name), _)| {
                *namespace == id.namespace && name.starts_with(&id.name)
            })
            .map(|(_, pod)| pod)
            .collect()
    }

    /// Returns an error if a container of the workload has failed and is listed in the annotation `chain.dev/fail-fast`.
    async fn check_containers(
        &self,
        connection: &Connection,
        chain: &str,
        id: &ObjectId,
    ) -> Result<(), ClusterError> {
        let (Some(workload), Some(kind)) = (self.workloads.get(id), ApiKind::known("", "Pod"))
        else {
            return Ok(());
        };
        if failed_container::find(workload, self.pods_named_after(id)).is_none() {
            return Ok(());
        }
        // List the pods again to confirm the failure. The pod watch may lag behind the workload watch, so the failed pod may already have
        // been replaced.
        let query = ListQuery {
            labels: &format!("{CHAIN}={chain}"),
            ..ListQuery::default()
        };
        let pods = connection.list(&kind, &id.namespace, query).await?;
        failed_container::find(workload, &pods).map_or(Ok(()), |failed| {
            Err(ClusterError::ContainerFailed(Box::new(failed)))
        })
    }

    fn progress(&self, id: &ObjectId) -> Progress {
        let Some(workload) = self.workloads.get(id) else {
            return Progress {
                id: id.clone(),
                ready: false,
                available: 0,
                wanted: 1,
                why: Some(Reason::from("the workload is missing")),
            };
        };
        let Readiness {
            ready,
            available,
            wanted,
            ..
        } = readiness(workload);
        let why = if ready {
            None
        } else {
            let pods = self.pods_named_after(id);
            let names = pods
                .iter()
                .flat_map(|pod| crate::scheduling::claims(pod).chain([meta(pod, "name")]))
                .chain([id.name.as_str()]);
            let events = names.filter_map(|name| self.events.get(&id.namespace)?.get(name));
            let events: Vec<Value> = events.flatten().cloned().collect();
            let mut own = vec![id.name.as_str()];
            own.extend(
                pods.iter()
                    .filter_map(|pod| pod.pointer("/status/podIP")?.as_str()),
            );
            not_ready_reason(workload, pods.iter().copied(), &events)
                .map(|why| Reason::new(why, &own))
        };
        Progress {
            id: id.clone(),
            ready,
            available,
            wanted,
            why,
        }
    }
}
