use serde::Deserialize as _;
use serde_json::json;

use std::collections::BTreeSet;

use super::layout::Freedom;
use super::*;

/// Builds a layout for a test. `hosts` lists the Kubernetes nodes. The first letter of each name is the zone, so `a1` and `a2` are in zone
/// `a`. `places` lists the Kubernetes node of each blockchain node, in order.
fn layout(hosts: &str, places: &str) -> Layout {
    let host = |name: &str| {
        (
            name.to_owned(),
            Host {
                zone: name[..1].to_owned(),
                object: json!({"metadata": {"name": name}}),
                ..Host::default()
            },
        )
    };
    let member = |(index, host): (usize, &str)| {
        let pod = json!({"metadata": {"name": format!("c-n{index}-0"), "namespace": "ns"}});
        (
            format!("node/n{index}"),
            Member {
                host: host.to_owned(),
                group: "node".to_owned(),
                votes: true,
                pod,
                volumes: Vec::new(),
            },
        )
    };
    Layout {
        hosts: hosts.split(' ').map(host).collect(),
        members: places.split(' ').enumerate().map(member).collect(),
        ..Layout::default()
    }
}

fn majority(count: usize) -> Needs {
    let voters: Vec<String> = (0..count).map(|index| format!("node/n{index}")).collect();
    Needs::deserialize(json!({"quorums": [{"voters": voters}]})).unwrap()
}

#[track_caller]
fn assert_advice(layout: &Layout, needs: &Needs, message: &str, hint: &str) {
    let findings = advice::placement(layout, needs, "c", "ns", false);
    assert_eq!(findings.len(), 1, "{findings:?}");
    assert!(
        findings[0].message.to_string().contains(message)
            && findings[0].hints[0].to_string().contains(hint),
        "{findings:?}"
    );
}

#[test]
fn the_advice_depends_on_what_the_cluster_allows() {
    for (hosts, places, message, hint) in [
        (
            "a1 b1 c1",
            "a1 a1 b1",
            "Kubernetes node a1 would",
            "--rebalance",
        ),
        ("a1 a2 b1 c1", "a1 a2 b1", "zone a would", "--rebalance"),
        ("a1 b1 c1", "a1 a1 b1 b1", "a1 or b1", "--rebalance"),
        (
            "a1 b1 c1",
            "a1 a1 b1 c1",
            "node a1 would",
            "schedulable Kubernetes nodes: 3",
        ),
        (
            "a1 a2 b1",
            "a1 a2 b1",
            "zone a would",
            "schedulable zones: 2",
        ),
        ("a1 b1 c1", "a1 b1", "a1 or b1", "nothing can replace n0"),
    ] {
        let layout = layout(hosts, places);
        assert_advice(&layout, &majority(layout.members.len()), message, hint);
    }
}

#[test]
fn one_kubernetes_node_or_zone_causes_no_warning() {
    for (hosts, places, survives) in [("a1", "a1 a1 a1", false), ("a1 a2 a3", "a1 a2 a3", true)] {
        let layout = layout(hosts, places);
        assert!(!advice::has_critical_domain(&layout, &majority(3)));
        let tolerance = layout.tolerance(&majority(3)).unwrap();
        assert_eq!(
            (tolerance.voters, tolerance.kubernetes_node.survives),
            (1, survives)
        );
        assert_eq!(tolerance.zone.unwrap().critical, ["a"]);
    }
}

#[test]
fn a_restart_cannot_move_a_local_volume() {
    let mut layout = layout("a1 b1 c1", "a1 a1 b1");
    for member in layout.members.values_mut() {
        let term = json!({"matchFields": [{"operator": "In", "values": [member.host]}]});
        member.volumes = vec![("data".to_owned(), json!({"nodeSelectorTerms": [term]}))];
    }
    assert_eq!(layout.next_move(Freedom::Restart, &BTreeSet::new()), None);
    assert_advice(
        &layout,
        &majority(3),
        "a1",
        "kubectl delete pvc/data pod/c-n1-0 -n ns",
    );
}

#[test]
fn an_even_group_can_have_uneven_voters() {
    let mut layout = layout("a1 b1 c1", "a1 a1 b1 c1");
    layout.members.get_mut("node/n3").unwrap().votes = false;
    assert_advice(&layout, &majority(3), "a1", "nodes without a vote");
}

#[test]
fn endorsement_counts_like_a_quorum() {
    let requirement =
        json!({"name": "endorsement of kv", "needs": {"atLeast": 1, "of": ["node/n0", "node/n1"]}});
    let needs = Needs::deserialize(json!({"requirements": [requirement]})).unwrap();
    let mut layout = layout("a1 b1", "a1 a1");
    assert_advice(
        &layout,
        &needs,
        "a1 would break endorsement of kv",
        "--rebalance",
    );

    layout.members.remove("node/n1");
    layout.down.insert("node/n1".to_owned());
    assert!(!advice::has_critical_domain(&layout, &needs));
    let warning = advice::stopped_nodes(&layout, &needs, &layout.down, "c", "ns").unwrap();
    assert_eq!(
        warning.message,
        "one more failure would break endorsement of kv; stopped: n1".into()
    );
}

#[test]
fn a_quorum_without_a_spare_voter_is_reported() {
    for (voters, has_shrunk, is_reported) in [
        (1, false, false),
        (1, true, true),
        (2, false, true),
        (3, true, false),
    ] {
        let finding =
            advice::too_few_voters(&majority(voters), has_shrunk, |_| String::new().into());
        assert_eq!(finding.is_some(), is_reported, "{voters}: {finding:?}");
    }
}

#[test]
fn the_missing_voters_follow_from_the_rule() {
    for (quorum, missing) in [
        (json!({"voters": ["a"]}), Some(2)),
        (json!({"voters": ["a", "b"], "needed": 2}), Some(2)),
        (
            json!({"voters": ["a", "b"], "needed": "two-thirds"}),
            Some(1),
        ),
        (
            json!({"voters": ["a"], "needed": "more-than-two-thirds"}),
            Some(3),
        ),
        (
            json!({"voters": ["a", "b", "c"], "weights": {"a": 5}}),
            None,
        ),
    ] {
        let group = serde_json::from_value(quorum.clone()).unwrap();
        assert_eq!(advice::missing_voters(&group), missing, "{quorum}");
    }
}
