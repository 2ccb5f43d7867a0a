//! Tests the graph with two organizations of a made-up stack, and reports from their nodes.

use serde_json::json;

use super::*;

fn node(kind: &str, name: &str, status: &str, is_ready: bool) -> NodeStatus {
    NodeStatus {
        kind: kind.to_owned(),
        name: name.to_owned(),
        status: status.to_owned(),
        is_ready,
        ..NodeStatus::default()
    }
}

fn status(nodes: Vec<NodeStatus>) -> ChainStatus {
    ChainStatus {
        name: "tide".to_owned(),
        namespace: "sea".to_owned(),
        stack: Some("brook".to_owned()),
        release: Some("v1".to_owned()),
        nodes,
        ..ChainStatus::default()
    }
}

fn seen(nodes: serde_json::Value) -> Observations {
    let mut seen = Observations::default();
    let answer = json!({"called": "pool", "nodes": nodes});
    seen.add(serde_json::from_value(answer).unwrap(), 1000);
    seen
}

fn head(parents: &[(&str, &str)]) -> Head {
    let subjects: serde_json::Map<String, serde_json::Value> = parents
        .iter()
        .map(|(id, parent)| {
            let subject = json!({"kind": "k", "ordinal": 0, "bornMs": 1, "namespace": "sea", "parent": parent});
            ((*id).to_owned(), subject)
        })
        .collect();
    serde_json::from_value(json!({
        "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "tide", "stack": "brook", "release": "v1",
        "phase": "formed", "subjects": subjects, "next": {}, "bornMs": 1, "revision": 1
    }))
    .unwrap()
}

#[test]
fn nodes_stand_with_those_to_whom_they_belong() {
    let status = status(vec![
        node("stone", "a.north", "Running", true),
        node("stone", "b.south", "Running", true),
        node("stone", "c.north", "Running", true),
        node("bird", "bird", "Running", true),
    ]);
    let head = head(&[
        ("stone/a.north", "bank/north"),
        ("stone/b.south", "bank/south"),
        ("stone/c.north", "bank/north"),
        ("bird/bird", "chain"),
    ]);
    let graph = NetworkGraph::new(&status, Some(&head), &Observations::default());
    let names: Vec<&str> = graph.nodes.iter().map(|node| node.name.as_str()).collect();
    assert_eq!(names, ["a.north", "c.north", "b.south", "bird"]);
    let groups = graph
        .groups
        .iter()
        .map(|group| (group.name.as_str(), group.size));
    let groups: Vec<_> = groups.collect();
    assert_eq!(groups, [("north", 2), ("south", 1), ("bird", 1)]);
    let labels: Vec<&str> = graph.nodes.iter().map(|node| node.label.as_str()).collect();
    assert_eq!(labels, ["a", "c", "b", "bird"]);
    assert_eq!(graph.nodes[2].group, 1);
    assert_eq!(graph.stack, "brook v1");
}

#[test]
fn one_end_of_a_connection_is_enough_and_who_is_down_has_none() {
    let status = status(vec![
        node("stone", "a", "Running", true),
        node("stone", "b", "Running", true),
        node("stone", "c", "CrashLoopBackOff", false),
        node("stone", "d", "Running", true),
        node("stone", "e", "Pending", false),
    ]);
    let seen = seen(json!({
        "stone/a": {"peers": ["stone/b", "stone/c", "stranger"], "ledgers": {"x": {"height": 9, "leader": "stone/b"}}},
        "stone/b": {"peers": ["stone/a"], "ledgers": {"x": {"height": 7, "part": "heron"}}},
        "stone/c": {"peers": ["stone/a"], "ledgers": {"x": {"height": 7}}},
        "stone/d": {"fault": "nobody listens"},
    }));
    let graph = NetworkGraph::new(&status, None, &seen);
    assert_eq!(graph.links, BTreeSet::from([(0, 1)]));
    let health: Vec<Health> = graph.nodes.iter().map(|node| node.health).collect();
    assert_eq!(
        health,
        [
            Health::Ready,
            Health::Ready,
            Health::Failed,
            Health::Silent,
            Health::Starting
        ]
    );
    assert_eq!(graph.ready, 2, "d has a ready pod but does not respond");
    let leader = &graph.nodes[1];
    assert!(leader.leads() && !graph.nodes[0].leads());
    assert_eq!(
        (leader.ledgers[0].behind, leader.ledgers[0].part.as_str()),
        (2, "heron")
    );
    assert_eq!(graph.nodes[0].peers, Some(3));
    assert!(
        graph.nodes[2].ledgers.is_empty(),
        "said before it went down"
    );
    assert_eq!(graph.nodes[3].why.as_deref(), Some("nobody listens"));
    assert_eq!(graph.ledgers[0].leader.as_deref(), Some("b"));
    assert_eq!(graph.ledger_word, "pool");
}

#[test]
fn addons_come_last_and_leave_no_gap_in_the_ring() {
    let addon = |name: &str| NodeStatus {
        is_addon: true,
        ..node("addon", name, "Running", true)
    };
    let status = status(vec![
        addon("cache"),
        addon("db"),
        node("stone", "a", "Running", true),
    ]);
    let mut graph = NetworkGraph::new(&status, None, &Observations::default());
    graph.fill_ring_with(1);
    assert_eq!(graph.nodes[0].name, "a");
    assert_eq!(graph.nodes[0].place, layout::ring(&[1])[0]);
}
