//! Lists the events about a chain's objects, and maps each event to its workload.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde_json::Value;

use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::meta;
use crate::object_api::ApiKind;
use crate::request::ListQuery;
use chain_model::object::text;
use chain_model::state::{Inventory, ObjectId};

/// A Kubernetes event about an object of the chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainEvent {
    /// The event's UID and resource version. Each occurrence has a new version.
    pub version: (String, String),
    /// The time of the last occurrence.
    pub last_seen: Option<Timestamp>,
    /// The event type: `Normal` or `Warning`.
    pub kind: String,
    /// The one-word reason, such as `Scheduled` or `FailedCreate`.
    pub reason: String,
    /// The involved object in kubectl's format, such as `pod/demo-0-0`.
    pub object: String,
    /// The workload that the object belongs to. `None` for a chain-wide object.
    pub workload: Option<ObjectId>,
    /// The event's message.
    pub message: String,
    /// The number of occurrences.
    pub count: u64,
}

/// The events of one namespace, by the name of their object.
#[derive(Debug, Default)]
pub struct NamespaceEvents(BTreeMap<String, Vec<Value>>);

impl NamespaceEvents {
    /// Lists the events of a namespace.
    pub async fn list(connection: &Connection, namespace: &str) -> Result<Self, ClusterError> {
        let mut all = Self::default();
        if let Some(kind) = ApiKind::known("", "Event") {
            for event in connection
                .list(&kind, namespace, ListQuery::default())
                .await?
            {
                let name = text(&event, &["involvedObject", "name"]).to_owned();
                all.0.entry(name).or_default().push(event);
            }
        }
        Ok(all)
    }

    /// Returns the events about the objects of `inventory` in this cluster and namespace, and about their pods, oldest first.
    pub fn about(&self, cluster: &str, namespace: &str, inventory: &Inventory) -> Vec<ChainEvent> {
        let here = |id: &&ObjectId| id.cluster == cluster && id.namespace == namespace;
        let own: BTreeSet<&ObjectId> = inventory.iter().filter(here).collect();
        let candidates = own.iter().flat_map(|id| {
            self.0
                .range(id.name.clone()..)
                .take_while(|(name, _)| name.starts_with(&id.name))
        });
        let candidates: BTreeMap<_, _> = candidates.collect();
        let mut events: Vec<ChainEvent> = candidates
            .into_values()
            .flatten()
            .filter_map(|event| read(event, &own))
            .collect();
        events.sort_by(|a, b| (a.last_seen, &a.object).cmp(&(b.last_seen, &b.object)));
        events
    }
}

/// Parses an event. Returns `None` if the involved object does not belong to the chain.
fn read(event: &Value, own: &BTreeSet<&ObjectId>) -> Option<ChainEvent> {
    let text = |pointer: &str| {
        let text = event.pointer(pointer).and_then(Value::as_str);
        text.filter(|text| !text.is_empty())
    };
    let (kind, name) = (text("/involvedObject/kind")?, text("/involvedObject/name")?);
    // Match objects to a workload by name prefix. A controller starts the names of pods and other generated objects with the workload's
    // name.
    let belongs = |id: &&&ObjectId| {
        let rest = name.strip_prefix(id.name.as_str());
        id.group == "apps" && rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
    };
    let workload = own.iter().filter(belongs).max_by_key(|id| id.name.len());
    let is_own = || own.iter().any(|id| id.kind == kind && id.name == name);
    if workload.is_none() && !is_own() {
        return None;
    }
    let (last_seen, count) = occurrences(event);
    Some(ChainEvent {
        version: (
            meta(event, "uid").to_owned(),
            meta(event, "resourceVersion").to_owned(),
        ),
        last_seen,
        kind: text("/type").unwrap_or("Normal").to_owned(),
        reason: text("/reason").unwrap_or_default().to_owned(),
        object: format!("{}/{name}", kind.to_lowercase()),
        workload: workload.map(|id| (**id).clone()),
        message: text("/message").unwrap_or_default().trim().to_owned(),
        count,
    })
}

/// Returns the time of an event's last occurrence and the number of occurrences. Reads both the legacy and the current fields.
pub(crate) fn occurrences(event: &Value) -> (Option<Timestamp>, u64) {
    let times = [
        "/lastTimestamp",
        "/series/lastObservedTime",
        "/eventTime",
        "/metadata/creationTimestamp",
    ];
    let time = |at: &&str| event.pointer(at)?.as_str()?.parse::<Timestamp>().ok();
    let count = ["/count", "/series/count"];
    let count = count
        .iter()
        .find_map(|pointer| event.pointer(pointer)?.as_u64());
    (times.iter().find_map(time), count.unwrap_or(1))
}

#[cfg(test)]
mod tests {
    use crate::object_api::test_id;
    use serde_json::json;

    use super::*;

    #[test]
    fn an_event_is_of_the_node_whose_pod_it_is_about() {
        let id = |group: &str, kind: &str, name: &str| test_id(group, kind, "n", name);
        let inventory = [
            id("apps", "StatefulSet", "c-1"),
            id("apps", "StatefulSet", "c-1-x"),
            id("", "Service", "c"),
        ];
        let own: BTreeSet<&ObjectId> = inventory.iter().collect();
        let event = |kind: &str, name: &str| {
            let event = json!({
                "metadata": {"uid": "u", "resourceVersion": "7", "creationTimestamp": "2026-01-01T00:00:00Z"},
                "involvedObject": {"kind": kind, "name": name}, "type": "Warning", "reason": "BackOff",
                "message": "again\n", "series": {"count": 3}, "lastTimestamp": null,
            });
            read(&event, &own)
        };
        let workload = |kind: &str, name: &str| {
            let event = event(kind, name)?;
            Some(event.workload.map(|id| id.name))
        };
        let of = |name: &str| Some(Some(name.to_owned()));
        assert_eq!(workload("Pod", "c-1-0"), of("c-1"));
        assert_eq!(workload("Pod", "c-1-x-0"), of("c-1-x"));
        assert_eq!(workload("StatefulSet", "c-1"), of("c-1"));
        assert_eq!(workload("Service", "c"), Some(None));
        assert_eq!(workload("Pod", "c-10-0"), None);
        let one = event("Pod", "c-1-0").unwrap();
        assert_eq!((one.count, one.message.as_str()), (3, "again"));
        assert_eq!(one.last_seen, "2026-01-01T00:00:00Z".parse().ok());
    }
}
