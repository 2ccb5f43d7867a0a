//! Events about the objects of a chain, each with the workload that it is about.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde_json::Value;

use super::connect::Connection;
use super::error::ClusterError;
use super::labels::meta;
use super::object_api::ApiKind;
use super::request::ListQuery;
use chain_model::state::{Inventory, ObjectId};

/// An event of Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainEvent {
    /// Its UID and version: another version is another occurrence.
    pub version: (String, String),
    /// When it happened last.
    pub last_seen: Option<Timestamp>,
    /// `Normal` or `Warning`.
    pub kind: String,
    /// One word: `Scheduled`, `FailedCreate`.
    pub reason: String,
    /// What it is about, as kubectl writes it: `pod/demo-0-0`.
    pub object: String,
    /// The workload to which that belongs; none for an object of the whole chain.
    pub workload: Option<ObjectId>,
    /// What happened.
    pub message: String,
    /// How often.
    pub count: u64,
}

/// The events in one namespace that are about objects of a chain, the oldest first.
///
/// # Errors
/// Events may not be listed, or the server does not answer.
pub async fn list(
    connection: &Connection,
    cluster: &str,
    namespace: &str,
    inventory: &Inventory,
) -> Result<Vec<ChainEvent>, ClusterError> {
    let Some(kind) = ApiKind::known("", "Event") else {
        return Ok(Vec::new());
    };
    let listed = connection.list(&kind, namespace, ListQuery::default());
    let here = |id: &&ObjectId| id.cluster == cluster && id.namespace == namespace;
    let own: BTreeSet<&ObjectId> = inventory.iter().filter(here).collect();
    let events = listed.await?;
    let mut events: Vec<ChainEvent> = events.iter().filter_map(|it| read(it, &own)).collect();
    events.sort_by(|a, b| (a.last_seen, &a.object).cmp(&(b.last_seen, &b.object)));
    Ok(events)
}

/// Reads an event; none when it is about somebody else's object.
fn read(event: &Value, own: &BTreeSet<&ObjectId>) -> Option<ChainEvent> {
    let text = |pointer: &str| {
        let text = event.pointer(pointer).and_then(Value::as_str);
        text.filter(|it| !it.is_empty())
    };
    let (kind, name) = (text("/involvedObject/kind")?, text("/involvedObject/name")?);
    // Pods have the name of their workload at their beginning, and so has what a controller makes for them.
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

/// When an event happened last, and how often. There are two generations of fields for both.
pub(super) fn occurrences(event: &Value) -> (Option<Timestamp>, u64) {
    let times = [
        "/lastTimestamp",
        "/series/lastObservedTime",
        "/eventTime",
        "/metadata/creationTimestamp",
    ];
    let time = |at: &&str| event.pointer(at)?.as_str()?.parse::<Timestamp>().ok();
    let count = ["/count", "/series/count"];
    let count = count.iter().find_map(|it| event.pointer(it)?.as_u64());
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
            Some(event.workload.map(|it| it.name))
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
