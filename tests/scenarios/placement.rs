//! The production profile with volumes that cannot move.

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::chains::{Chain, Stack, created, kubectl};
use super::snapshot::{Snapshot, is_ready, text};
use super::world::World;
use super::world::hosts::{add_hosts, wait_for_host};
use super::{PLANE, RUNTIME, wait_until};
use crate::support::operator::Operator;

const PRODUCTION: &str =
    "stack: evm, options: {profile: production, rpcNodes: 0}, storage: {class: local, size: 1Gi}";

/// A chain with a placement constraint that version 0.2.0 rendered.
static CONSTRAINED: Chain = created(
    "constrained",
    Stack::Qbft,
    "node0 node1 node2 node3 node4",
    concat!(
        "stack: evm, nodes: 5, options: {profile: production, rpcNodes: 0}, storage: {class: local, size: 1Gi}, ",
        "patches: [{target: {kind: StatefulSet}, patch: {spec: {template: {spec: {topologySpreadConstraints: [{",
        "labelSelector: {matchLabels: {chain.dev/spread-group: node}}, maxSkew: 1, minDomains: 3, nodeTaintsPolicy: Honor, ",
        "topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}]}}}}}]"
    ),
);

#[test]
fn the_first_placement_spreads_and_a_pod_returns_during_a_zone_outage() {
    let user = RUNTIME.block_on(Operator::new(&PLANE, "zones"));
    let read = || RUNTIME.block_on(Snapshot::read(&user.admin, "zones"));
    let run = |line: &str| {
        kubectl(
            &format!("{line} -n {}", user.admin.namespace),
            String::new(),
        );
    };
    user.write_file("chain.yaml", &CONSTRAINED.file("zones", PRODUCTION));
    add_hosts(&user.admin, "zones", &[("unlabeled", None)]);
    let refusal = user.fails("create -f chain.yaml");
    refusal.assert_contains(
        "no schedulable Kubernetes node has the label topology.kubernetes.io/zone",
    );
    refusal.assert_contains("`placement.spread`");
    assert!(read().head.is_null());

    // Create zones of different sizes, and fill zone `c`. If spreading were only a scheduling preference, all volumes would end up in the
    // other zones.
    add_hosts(
        &user.admin,
        "zones",
        &["a1", "a2", "a3", "b1", "c1"].map(|name| (name, name.get(..1))),
    );
    let container =
        json!({"name": "load", "image": "load", "resources": {"requests": {"cpu": "100000"}}});
    run(&format!(
        "run load --image=load --overrides={}",
        json!({"spec": {"nodeName": "zones-c1", "containers": [container]}})
    ));
    let mut killed = user.start("create -f chain.yaml", &[]);
    wait_until("two volumes are bound", || {
        read()
            .claims
            .values()
            .filter(|claim| claim["status"]["phase"] == "Bound")
            .count()
            >= 2
    });
    killed.kill().unwrap();
    killed.wait().unwrap();
    assert!(read().workloads.is_empty());
    run("delete pod load --force");
    user.run("create -f chain.yaml");
    let is_running = |now: &Snapshot| now.pods.values().filter(|pod| is_ready(pod)).count() == 6;
    wait_until("the chain survives a zone", || {
        is_running(&read())
            && user
                .output("status")
                .1
                .contains("survives the loss of any zone")
    });
    let before = read();
    assert!(before.temporary_pods.is_empty());

    run("label node/zones-c1 chain.test/power=off");
    wait_for_host(&user.admin, "zones-c1", false);
    let (node, pod) = before
        .pods
        .iter()
        .find(|(_, pod)| pod["spec"]["nodeName"] == "zones-b1")
        .unwrap();
    run(&format!(
        "delete pod {} --wait=false",
        text(&pod["metadata"]["name"])
    ));
    wait_until("the pod returns", || {
        let now = read();
        is_running(&now) && now.pod_uid(node) != before.pod_uid(node)
    });
}

#[test]
fn slow_required_constraints_refuse_a_restart_until_apply_removes_them() {
    let mut world = World::new(&CONSTRAINED);
    let nodes = || world.now.pods.keys();
    let shares_host = |node: &&String| {
        nodes()
            .filter(|other| world.host_of(other) == world.host_of(node))
            .count()
            > 1
    };
    let node = nodes().find(shares_host).unwrap().clone();
    let (restart, host) = (format!("restart {node}"), world.host_of(&node));
    world
        .expect("doctor --no-probe", &[0])
        .assert_contains("can keep a new pod from its volumes");

    add_hosts(&world.user.admin, &world.name, &[("e", Some("a"))]);
    world
        .run(&restart)
        .output
        .assert_contains("constraints keep a new pod from its volumes");
    assert_eq!(world.read().pod_uid(&node), world.now.pod_uid(&node));
    world.user.kubectl(
        &["delete", "pod", "--wait=false"],
        &format!("{}-{node}-0", world.name),
    );
    wait_until("the pod is stranded", || {
        world.run("status").output.contains("topology spread")
    });
    let diagnosis = world.run("doctor --no-probe").output;
    assert!(
        crate::support::hints::suggested(&diagnosis)[0].starts_with("apply"),
        "{diagnosis}"
    );

    world
        .user
        .write_file("chain.yaml", &CONSTRAINED.file(&world.name, PRODUCTION));
    world.succeed("apply -f chain.yaml --wait").unwrap();
    world.settle();
    world.expect(&restart, &[0]);
    assert_eq!(world.host_of(&node), host);
}
