//! Drains, failed Kubernetes nodes, full volumes and admission policies.

use std::collections::BTreeSet;

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::chains::{Chain, Stack, created, kubectl};
use super::process::Process;
use super::snapshot::{path_of, text};
use super::world::World;
use super::{PLANE, RUNTIME, plane_folder, wait_until, write_program};
use crate::support::hints::suggested;

static LOCAL: Chain = created(
    "local",
    Stack::Qbft,
    "node0 node1 node2 node3",
    concat!(
        "stack: evm, nodes: 4, storage: {class: local, size: 1Gi}, patches: [{target: {kind: StatefulSet}, ",
        "patch: {spec: {template: {metadata: {labels: {team: ledger}, annotations: {example.com/evict: 'no'}}}}}}]"
    ),
);

impl World {
    /// Runs the command that `doctor` prints for a finding, and returns the finding's message.
    #[track_caller]
    fn follow(&mut self, code: &str) -> String {
        let diagnosis: Value = serde_json::from_str(&self.run("doctor -o json").output).unwrap();
        let finding = &diagnosis["findings"][0];
        assert_eq!(finding["code"], code);
        self.succeed(suggested(text(&finding["remedy"]))[0])
            .unwrap();
        self.settle();
        text(&finding["message"]).to_owned()
    }

    fn host_count(&self) -> usize {
        self.now
            .pods
            .keys()
            .map(|node| self.host_of(node))
            .collect::<BTreeSet<_>>()
            .len()
    }
}

#[test]
fn slow_rebalancing_restores_the_fault_tolerance_after_a_drain() {
    let mut world = World::new(Chain::find("besu"));
    let safe = "fault tolerance: 1 voter\n  survives the loss of any Kubernetes node\n  survives the loss of any zone";
    world.expect("status", &[0]).assert_contains(safe);
    world.expect("drain node0", &[]);
    let (host, before) = (world.host_of("node0"), world.now.clone());
    world.expect("status", &[0]).assert_contains(&format!(
        "halts without Kubernetes node {host}\n  halts without zone zone-{host}"
    ));
    RUNTIME.block_on(PLANE.user(&world.user.admin, "alice", "view"));
    world
        .expect("status --as alice", &[0])
        .assert_contains(&format!("halts without Kubernetes node {host}\n"));

    assert_eq!(
        world.follow("placement"),
        format!("the loss of Kubernetes node {host} would break the quorum of 3 of 4 validators")
    );
    assert_eq!(
        before
            .nodes()
            .filter(|node| before.pod_uid(node) != world.now.pod_uid(node))
            .count(),
        1
    );
    world.expect("status", &[0]).assert_contains(safe);
    world
        .expect("restart --rebalance", &[0])
        .assert_contains("no pod can move");

    world.expect("stop node3", &[0]);
    world
        .follow("fault-tolerance")
        .assert_contains("stopped: node3");
}

#[test]
fn a_pod_is_replaced_only_when_its_kubernetes_node_is_known_to_be_off() {
    let mut world = World::new(Chain::find("besu"));
    RUNTIME.block_on(PLANE.user(&world.user.admin, "alice", "admin"));
    let host = world.host_of("node1");
    world.set_power(&host, false);
    world
        .run("status")
        .output
        .assert_contains("0/2     Unreachable");
    for line in [
        "status --as alice",
        "restart node1",
        "repair node1",
        "repair node1 --as alice",
    ] {
        let outcome = world.run(line);
        assert_eq!(outcome.code, Some(1), "{line}");
        outcome.output.assert_contains(&format!(
            "Kubernetes node {host}, which runs node1, is not ready"
        ));
    }
    world
        .succeed("repair node1 --original-is-gone --dry-run")
        .unwrap();
    assert_eq!(world.read().pod_uid("node1"), world.now.pod_uid("node1"));

    // With the effect `NoSchedule`, Kubernetes does not delete the pod itself.
    kubectl(
        &format!("taint node {host} node.kubernetes.io/out-of-service:NoSchedule"),
        String::new(),
    );
    world
        .expect("repair node1", &[0])
        .assert_contains("node1 repaired");
    assert_ne!(world.host_of("node1"), host);
}

#[test]
fn slow_the_hint_for_a_dead_kubernetes_node_also_replaces_the_pod_of_an_addon() {
    let mut world = World::new(Chain::find("goquorum"));
    let host = world.host_of("gateway");
    world.set_power(&host, false);
    let refused = world.run("repair gateway");
    assert_eq!(refused.code, Some(1));
    refused.output.assert_contains("--original-is-gone");
    let report = world.run("doctor").output;
    let (_, hint) = report
        .split_once("to replace the pods, run: kubectl chain ")
        .unwrap();
    let (command, _) = hint.split_once(" --chain").unwrap();
    command.assert_contains("gateway");
    world.expect(&format!("{command} --original-is-gone"), &[0]);
    assert_ne!(world.host_of("gateway"), host);
}

#[test]
fn slow_restore_spreads_local_volumes_and_repair_replaces_a_lost_one() {
    let mut world = World::new(&LOCAL);
    for claim in world.now.claims.keys() {
        crate::support::guests::put(&plane_folder("store").join(claim).join("blocks"), b"blocks");
    }
    let mut backup = Process::start(&world, "backup", &[("CHAIN_HOLD_AT", "1,after,POST,pod/")]);
    assert!(backup.reaches_hold_point());
    let (_, pod) = world.read().temporary_pods.pop_first().unwrap();
    assert_eq!(pod["metadata"]["labels"]["team"], "ledger");
    assert_eq!(pod["metadata"]["annotations"]["example.com/evict"], "no");
    assert!(world.finish(backup).succeeded());
    world.succeed("delete --purge").unwrap();
    wait_until("the PVCs are deleted", || world.read().claims.is_empty());
    // Put a heavy pod on three of the four Kubernetes nodes. The scheduler then prefers the remaining idle node for any pod without
    // placement constraints.
    for host in ["a", "b", "c"] {
        let container =
            json!({"name": "load", "image": "load", "resources": {"requests": {"cpu": "100"}}});
        let spec = json!({"nodeName": format!("{}-{host}", world.name), "containers": [container]});
        let pod =
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": host}, "spec": spec});
        kubectl(
            &format!(
                "create --validate=false -n {} -f -",
                world.user.admin.namespace
            ),
            pod.to_string(),
        );
    }
    let mut killed = Process::start(&world, "restore", &[("CHAIN_HOLD_AT", "2,after,POST,pod/")]);
    assert!(killed.reaches_hold_point(), "{}", killed.finish().output);
    drop(killed);
    world.succeed("restore").unwrap();
    world.settle();
    assert_eq!(world.host_count(), 4);

    let (host, before) = (world.host_of("node2"), world.now.claims.clone());
    let (name, namespace) = (world.name.clone(), world.user.admin.namespace.clone());
    kubectl(
        &format!("delete node/{host} pod/{name}-node2-0 --force -n {namespace}"),
        String::new(),
    );
    wait_until("the pod is unschedulable", || {
        world
            .run("status")
            .output
            .contains("node2 cannot be scheduled")
    });
    assert!(!world.run("repair node2").succeeded());
    assert_eq!(world.read().claims, before);
    world
        .follow("volume-unreachable")
        .assert_contains(&format!("PVC {name}-node2-data"));
    assert_eq!(
        world
            .now
            .claims
            .iter()
            .filter(|(name, claim)| before[*name] != **claim)
            .count(),
        1
    );
}

#[test]
fn slow_after_a_scale_down_the_hint_is_to_wait_and_no_pvc_is_deleted() {
    let mut world = World::new(&LOCAL);
    let before = world.now.claims.clone();
    let views = world.expect("scale-down", &[1, 1]);
    views.assert_contains("the data is probably intact; wait for a Kubernetes node");
    views.assert_contains(": 1 error, ");
    for noise in ["--delete-unreachable-volumes", "themselves hint: "] {
        views.assert_lacks(noise);
    }
    world
        .log
        .assert_contains("would destroy the last known copy");
    assert_eq!(world.now.claims, before);
    world.expect("heal", &[]);
}

#[test]
fn slow_doctor_leads_from_a_full_volume_to_an_expanded_one() {
    let mut world = World::new(&LOCAL);
    let df = plane_folder("pods")
        .join(path_of(&world.now.pods["node1"]))
        .join("bin/df");
    let fill = |used: u32| {
        write_program(
            &df,
            &format!(
                "#!/bin/sh\necho header\necho /dev/a 100 {used} {} {used}% /data",
                100 - used
            ),
        );
    };
    for (used, code, is_reported) in [(79, 0, false), (80, 0, true), (100, 1, true)] {
        fill(used);
        let outcome = world.run("status --probe");
        assert_eq!(outcome.code, Some(code));
        let status = outcome.output;
        status.assert_contains(&format!("  {used}%"));
        assert_eq!(
            status.contains(&format!("node1 is {used}% full")),
            is_reported
        );
    }
    fill(93);
    world.dashboard(|page| page["faults"].to_string().contains("node1 is 93% full"));
    fill(100);
    world.follow("volume-full");
    fill(50);
    world
        .expect("apply --wait --timeout 2s", &[1])
        .assert_contains("is pending");
    world.follow("volume-resize-pending");
    assert!(
        world
            .now
            .claims
            .values()
            .all(|claim| claim["status"]["capacity"]["storage"] == "2Gi")
    );
    world.expect("apply --wait", &[0]);
}
