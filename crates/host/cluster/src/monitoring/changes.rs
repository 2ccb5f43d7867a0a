//! Watches a namespace, for callers that monitor its chains continuously.
//!
//! There are always two watches, regardless of the number of nodes. The first watches pod metadata, and reports only that some pod has
//! changed. The second watches events.

use futures::future::ready;
use futures::stream::{self, BoxStream, StreamExt as _};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::Api;
use kube::core::PartialObjectMeta;
use kube::runtime::WatchStreamExt as _;
use kube::runtime::watcher::{self, Event as Watched};
use serde_json::Value;

use crate::connect::Connection;
use crate::events::occurrences;
use crate::labels::{CHAIN, meta};

/// A change in the watched namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// A pod of a chain was created, deleted or modified.
    Pods,
    /// An event was recorded or has recurred.
    Event(RecordedEvent),
}

/// A Kubernetes event, reduced to the fields that are displayed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordedEvent {
    /// The name of the Event object. A recurring event keeps its name.
    pub record: String,
    /// The time of the last occurrence, in milliseconds since the Unix epoch.
    pub time_ms: i64,
    /// Whether the event's type is `Warning`.
    pub warning: bool,
    /// The one-word reason, such as `BackOff`.
    pub reason: String,
    /// The event's message.
    pub message: String,
    /// The kind of the involved object.
    pub kind: String,
    /// The name of the involved object.
    pub name: String,
    /// The number of occurrences.
    pub count: u64,
}

/// Watches the connection's namespace until the stream is dropped. Skips kinds that the user may not watch.
pub fn watch_changes(connection: &Connection) -> BoxStream<'static, Change> {
    let (client, namespace) = (&connection.client, &connection.namespace);
    let pods: Api<PartialObjectMeta<Pod>> = Api::namespaced(client.clone(), namespace);
    let pods = watcher::watcher(pods, watcher::Config::default().labels(CHAIN));
    let pods = pods.default_backoff().filter_map(|seen| {
        let is_change = matches!(
            seen,
            Ok(Watched::Apply(_) | Watched::Delete(_) | Watched::InitDone)
        );
        ready(is_change.then_some(Change::Pods))
    });
    let events: Api<Event> = Api::namespaced(client.clone(), namespace);
    let events = watcher::watcher(events, watcher::Config::default());
    let events = events.default_backoff().filter_map(|seen| {
        ready(match seen {
            Ok(Watched::Apply(event) | Watched::InitApply(event)) => serde_json::to_value(&event)
                .ok()
                .map(|event| Change::Event(read(&event))),
            _ => None,
        })
    });
    stream::select(pods, events).boxed()
}

/// Parses an Event object.
fn read(event: &Value) -> RecordedEvent {
    let text = |pointer: &str| {
        let text = event.pointer(pointer).and_then(Value::as_str);
        text.unwrap_or_default()
    };
    let (time, count) = occurrences(event);
    RecordedEvent {
        record: meta(event, "name").to_owned(),
        time_ms: time.map_or(0, Timestamp::as_millisecond),
        warning: text("/type") == "Warning",
        reason: text("/reason").to_owned(),
        message: text("/message").to_owned(),
        kind: text("/involvedObject/kind").to_owned(),
        name: text("/involvedObject/name").to_owned(),
        count,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn both_generations_of_events_have_a_time_and_a_count() {
        let old = json!({
            "metadata": {"name": "c-0-0.1"}, "type": "Warning", "reason": "BackOff", "message": "m", "count": 7,
            "involvedObject": {"kind": "Pod", "name": "c-0-0"}, "eventTime": null,
            "firstTimestamp": "2026-01-01T00:00:00Z", "lastTimestamp": "2026-01-01T00:00:02Z",
        });
        let seen = read(&old);
        assert_eq!((seen.time_ms, seen.count), (1_767_225_602_000, 7));
        assert!(seen.warning && seen.name == "c-0-0");
        let new = json!({
            "metadata": {"name": "c-0-0.2"}, "type": "Normal", "reason": "Scheduled",
            "eventTime": "2026-01-01T00:00:01.500000Z",
            "series": {"count": 3, "lastObservedTime": "2026-01-01T00:00:03.000000Z"},
        });
        assert_eq!(
            (read(&new).time_ms, read(&new).count),
            (1_767_225_603_000, 3)
        );
        assert_eq!(read(&json!({})).count, 1);
    }
}
