//! Wakes a waiting loop as soon as watched objects change.
//!
//! The loop then reads the objects itself. It therefore never acts on stale data, even if a watch is late or broken. Without the `watch`
//! permission, the loop polls.

use std::sync::Arc;
use std::time::Duration;

use futures::stream::{BoxStream, StreamExt as _};
use kube::api::{Api, DynamicObject};
use kube::runtime::WatchStreamExt as _;
use kube::runtime::watcher::{self, Event};
use tokio::sync::Notify;
use tokio::task::JoinSet;

use crate::connect::Connection;
use crate::object_api::ApiKind;
use crate::request::ListQuery;

/// The longest sleep. It bounds the delay if a watch fails, and lets the loop check its timeout.
const RESYNC: Duration = Duration::from_secs(1);
/// The shortest sleep, which limits the request rate of the loop during a burst of changes.
const DEBOUNCE: Duration = Duration::from_millis(50);

/// The events of a watch. The first request is sent when the stream is first polled.
pub(crate) type Events = BoxStream<'static, watcher::Result<Event<DynamicObject>>>;

/// Watches the objects that match the selectors in `query`. After an error, retries with a backoff.
pub(crate) fn events(
    connection: &Connection,
    kind: &ApiKind,
    namespace: &str,
    query: ListQuery<'_>,
) -> Events {
    let api = Api::namespaced_with(connection.client.clone(), namespace, &kind.resource());
    let config = watcher::Config::default()
        .labels(query.labels)
        .fields(query.fields);
    watcher::watcher(api, config).default_backoff().boxed()
}

/// A set of watches. They start when the loop first has to wait, and end when the set is dropped.
#[derive(Default)]
pub(crate) struct Wakeup {
    changed: Arc<Notify>,
    not_started: Vec<Events>,
    watches: JoinSet<()>,
}

impl Wakeup {
    /// Watches one object.
    pub(crate) fn for_object(
        connection: &Connection,
        kind: &ApiKind,
        namespace: &str,
        name: &str,
    ) -> Self {
        let query = ListQuery {
            fields: &format!("metadata.name={name}"),
            ..ListQuery::default()
        };
        let mut wakeup = Self::default();
        wakeup.watch(connection, kind, namespace, query);
        wakeup
    }

    /// Also watches the objects of a chain that have this kind and namespace.
    pub(crate) fn watch_chain(
        &mut self,
        connection: &Connection,
        kind: &ApiKind,
        namespace: &str,
        chain: &str,
    ) {
        let query = ListQuery {
            labels: &format!("{}={chain}", crate::labels::CHAIN),
            ..ListQuery::default()
        };
        self.watch(connection, kind, namespace, query);
    }

    /// Adds a watch for the objects that match the selectors in `query`.
    pub fn watch(
        &mut self,
        connection: &Connection,
        kind: &ApiKind,
        namespace: &str,
        query: ListQuery<'_>,
    ) {
        self.not_started
            .push(events(connection, kind, namespace, query));
    }

    /// Sleeps until an object has changed since the last call, but no longer than [`RESYNC`].
    pub async fn changed(&mut self) {
        for mut events in self.not_started.drain(..) {
            let changed = Arc::clone(&self.changed);
            self.watches.spawn(async move {
                while let Some(event) = events.next().await {
                    // Also wake up on `InitDone`, because an object may have changed between the loop's last read and the start of the
                    // watch.
                    if let Ok(Event::InitDone | Event::Apply(_) | Event::Delete(_)) = event {
                        changed.notify_one();
                    }
                }
            });
        }
        tokio::time::sleep(DEBOUNCE).await;
        let _ = tokio::time::timeout(RESYNC, self.changed.notified()).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    async fn time_until_woken(wakeup: &mut Wakeup) -> Duration {
        let start = Instant::now();
        wakeup.changed().await;
        start.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn events_wake_the_loop_once_and_a_failing_watch_falls_back_to_polling() {
        let (sender, events) = futures::channel::mpsc::unbounded();
        let mut wakeup = Wakeup::default();
        wakeup.not_started.push(events.boxed());

        for _ in 0..3 {
            sender.unbounded_send(Ok(Event::InitDone)).unwrap();
        }
        assert_eq!(time_until_woken(&mut wakeup).await, DEBOUNCE);
        assert_eq!(time_until_woken(&mut wakeup).await, DEBOUNCE + RESYNC);

        sender
            .unbounded_send(Err(watcher::Error::NoResourceVersion))
            .unwrap();
        assert_eq!(time_until_woken(&mut wakeup).await, DEBOUNCE + RESYNC);
    }
}
