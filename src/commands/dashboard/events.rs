//! Keeps the most recent events of a namespace, and matches each event to a chain and a node.

use std::collections::BTreeMap;

use serde::Serialize;

use chain_cluster::changes::RecordedEvent;
use chain_cluster::status::{ChainStatus, NodeStatus};

/// The maximum number of events to keep.
const REMEMBERED: usize = 400;

/// The maximum number of events to show per chain.
const SHOWN: usize = 40;

/// The most recent events, keyed by the name of the Event object.
#[derive(Debug, Default)]
pub struct Events(BTreeMap<String, RecordedEvent>);

/// An event, as the page shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ShownEvent {
    time_ms: i64,
    warning: bool,
    reason: String,
    message: String,
    /// The involved object in kubectl's notation, such as `pod/demo-0-0`.
    object: String,
    /// The node that the event concerns.
    node: Option<String>,
    count: u64,
}

impl Events {
    /// Adds or updates an event, and evicts the oldest event if there are too many.
    pub fn add(&mut self, event: RecordedEvent) {
        self.0.insert(event.record.clone(), event);
        if self.0.len() > REMEMBERED {
            let oldest = self.0.values().min_by_key(|event| event.time_ms);
            if let Some(record) = oldest.map(|event| event.record.clone()) {
                self.0.remove(&record);
            }
        }
    }

    /// Returns the most recent events of `chain`, newest first. `chains` lists the names of all chains. The predicate `is_local` must be
    /// true only for nodes in the watched namespace. It is needed because workloads in other namespaces and clusters can have the same
    /// names.
    pub fn of(
        &self,
        chain: &ChainStatus,
        chains: &[String],
        is_local: impl Fn(&NodeStatus) -> bool,
    ) -> Vec<ShownEvent> {
        let own = self.0.values().filter_map(|event| {
            let node = chain
                .nodes
                .iter()
                .find(|node| is_about(event, node) && is_local(node));
            (node.is_some() || chain_of(&event.name, chains) == Some(&chain.name))
                .then(|| shown(event, node))
        });
        let mut own: Vec<ShownEvent> = own.collect();
        own.sort_by_key(|event| std::cmp::Reverse(event.time_ms));
        own.truncate(SHOWN);
        own
    }
}

/// Returns whether an event concerns a node's workload or pod, or an object with the same name.
fn is_about(event: &RecordedEvent, node: &NodeStatus) -> bool {
    let rest = event.name.strip_prefix(&node.workload);
    !node.workload.is_empty() && rest.is_some_and(|rest| rest.is_empty() || rest == "-0")
        || node.pod.as_ref() == Some(&event.name)
}

/// Returns the chain whose name is a prefix of the object's name. Picks the longest match, because chains `a` and `a-b` may both exist.
fn chain_of<'a>(object: &str, chains: &'a [String]) -> Option<&'a String> {
    let begins = |chain: &&String| {
        let rest = object.strip_prefix(chain.as_str());
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
    };
    chains.iter().filter(begins).max_by_key(|chain| chain.len())
}

fn shown(event: &RecordedEvent, node: Option<&NodeStatus>) -> ShownEvent {
    ShownEvent {
        time_ms: event.time_ms,
        warning: event.warning,
        reason: event.reason.clone(),
        message: event.message.clone(),
        object: format!("{}/{}", event.kind.to_lowercase(), event.name),
        node: node.map(|node| node.name.clone()),
        count: event.count,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(name: &str, time_ms: i64) -> RecordedEvent {
        RecordedEvent {
            record: format!("{name}.{time_ms}"),
            time_ms,
            kind: "Pod".to_owned(),
            name: name.to_owned(),
            ..RecordedEvent::default()
        }
    }

    fn chain(name: &str, workloads: &[&str]) -> ChainStatus {
        let node = |workload: &&str| NodeStatus {
            name: format!("node of {workload}"),
            workload: (*workload).to_owned(),
            ..NodeStatus::default()
        };
        ChainStatus {
            name: name.to_owned(),
            nodes: workloads.iter().map(node).collect(),
            ..ChainStatus::default()
        }
    }

    #[test]
    fn events_go_to_their_chain_and_node() {
        let mut events = Events::default();
        for (name, time) in [
            ("a-1", 1),
            ("a-1-0", 2),
            ("a-10-0", 3),
            ("a-b-0-0", 4),
            ("other", 5),
        ] {
            events.add(event(name, time));
        }
        let chains = ["a".to_owned(), "a-b".to_owned()];
        let told = |chain: &ChainStatus| -> Vec<(String, Option<String>)> {
            let events = events.of(chain, &chains, |_| true).into_iter();
            events.map(|event| (event.object, event.node)).collect()
        };
        let of = |object: &str, node: Option<&str>| (object.to_owned(), node.map(str::to_owned));
        assert_eq!(
            told(&chain("a", &["a-1", "a-10"])),
            [
                of("pod/a-10-0", Some("node of a-10")),
                of("pod/a-1-0", Some("node of a-1")),
                of("pod/a-1", Some("node of a-1")),
            ]
        );
        assert_eq!(told(&chain("a-b", &[])), [of("pod/a-b-0-0", None)]);
    }

    #[test]
    fn a_workload_of_the_same_name_in_another_namespace_gets_no_event() {
        let (mut events, mut chain) = (Events::default(), chain("a", &["a-peer0", "a-peer0"]));
        events.add(event("a-peer0-0", 1));
        chain.nodes[1].name = "local".to_owned();
        let shown = events.of(&chain, &[], |node| node.name == "local");
        assert_eq!(shown[0].node.as_deref(), Some("local"));
    }

    #[test]
    fn an_event_that_happens_again_stands_once_and_old_ones_go() {
        let mut events = Events::default();
        for time in 0..500 {
            events.add(event("a-0", time));
            events.add(event("a-0", time));
        }
        assert_eq!(events.0.len(), REMEMBERED);
        let shown = events.of(&chain("a", &[]), &["a".to_owned()], |_| true);
        assert_eq!((shown.len(), shown[0].time_ms), (SHOWN, 499));
    }
}
