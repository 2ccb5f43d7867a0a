//! Fixed sequences for bugs that have occurred. Each step also checks the invariants.

use chain_rehearsal::TextAssertions as _;
use fabric_service::Release;
use serde_json::json;

use super::chains::{Chain, Stack, created};
use super::process::{Outcome, Process};
use super::snapshot::{BAD_IMAGE, has_image};
use super::world::World;
use super::{plane_folder, wait_until};
use crate::fabric::front::now_ms;

/// Pauses a backup while it copies volumes. At this point, the backup has stopped its first node and has created the pod that does the
/// copying.
const COPYING_BACKUP: &str = "1,after,POST,pod/ backup";

fn start(chain: &str) -> World {
    World::new(Chain::find(chain))
}

impl World {
    /// Runs a step whose commands must end with these exit codes, and returns their output.
    #[track_caller]
    pub(super) fn expect(&mut self, step: &str, codes: &[i32]) -> String {
        let outcomes = self.step(step).unwrap();
        let found: Vec<i32> = outcomes.iter().filter_map(|outcome| outcome.code).collect();
        assert_eq!(found, codes, "{step}");
        outcomes.into_iter().map(|outcome| outcome.output).collect()
    }

    #[track_caller]
    fn assert_healthy(&mut self) {
        self.expect("heal", &[]);
    }
}

#[test]
fn slow_stop_and_backup_do_not_spread_a_bad_image() {
    let mut world = start("fabric");
    world.expect("set image peer=example/neverready:test", &[1]);
    assert!(has_image(&world.now.template("peer0.org1"), BAD_IMAGE));
    world.expect("stop peer0.org1", &[0]);
    world.step("backup").unwrap();
    let refusal = world.expect("run identity-issue name=guest org=org1", &[1]);
    refusal.assert_contains("kubectl chain diff");
    world.step("heal").unwrap();
}

#[test]
fn slow_a_rollback_removes_a_new_variable() {
    let mut world = start("raft");
    for (step, is_set) in [("set-env client 1", true), ("rollback", false)] {
        world.expect(step, &[0]);
        assert_eq!(
            world.now.template("node0").to_string().contains("TRIAL"),
            is_set
        );
    }
}

#[test]
fn slow_only_apply_rolls_out_the_output_of_a_new_binary() {
    let mut world = start("ev-3021653");
    for step in ["backup", "stop node3", "start node3", "restart node0"] {
        world.expect(step, &[0]);
    }
    assert!(world.user.home.path().join("backup.age").exists());
    let refusal = world.expect("scale --nodes 5", &[1]);
    refusal.assert_contains("kubectl chain diff");
    refusal.assert_contains("kubectl chain apply");
    world
        .expect("apply", &[0])
        .assert_contains("this version of kubectl-chain");
    world.assert_healthy();
}

#[test]
fn slow_an_operation_does_not_prune_the_peer_that_a_teammate_adds() {
    let mut world = start("fabric");
    let step = "hold input run identity-issue name=guest org=org1 / apply --peers 3";
    let outcomes = world.step(step).unwrap();
    assert!(outcomes[1].succeeded());
    assert_eq!(world.now.has_replica("peer2.org1"), outcomes[0].succeeded());
}

#[test]
fn slow_an_operation_that_amends_twice_keeps_both_changes() {
    static KAFKA: Chain = created(
        "kafka",
        Stack::Fabric(Release::V1_4),
        "",
        "stack: fabric, release: '1.4', orgs: 1, peers: 1, orderers: 1, kafkas: 1, zookeepers: 1, channels: [{name: ch}], \
         options: {namespaces: one}, services: {kafka: {plugin: kafka_zookeeper}, \
         orderer: {plugin: orderer_kafka, image: 'hyperledger/fabric-orderer:1.4.12'}}",
    );
    crate::fabric::brokers::furnish(&plane_folder("exec"));
    let mut world = World::new(&KAFKA);
    world.succeed("run consensus-migrate").unwrap();
    world.settle();
    // `doctor` must not mistake the image that the user set for an outdated default image of the new plugin.
    let diagnosis = world.succeed("doctor").unwrap().output;
    assert!(!diagnosis.contains("default image"), "{diagnosis}");
    assert_eq!(
        world.now.revision["spec"]["services"]["orderer"]["plugin"],
        "orderer_raft"
    );
    assert!(
        world
            .now
            .workloads
            .keys()
            .eq(["orderer0.orderer", "peer0.org1"])
    );
}

#[test]
fn a_rollout_keeps_its_lock_while_it_waits() {
    let mut world = start("raft");
    let line = "set image client=example/neverready:24.4.1 --timeout 5m";
    let _rollout = Process::start(
        &world,
        line,
        &[
            ("CHAIN_TEST_LOCK_MS", "8000"),
            ("CHAIN_TEST_CLOCK_AHEAD_MS", "3600000"),
        ],
    );
    wait_until("the rollout waits", || {
        world
            .read()
            .pods
            .values()
            .any(|pod| has_image(pod, BAD_IMAGE))
    });
    let expires_ms = world.read().head["lock"]["expiresMs"].as_u64().unwrap();
    assert!(
        expires_ms < now_ms() + 60_000,
        "the lock has the local time"
    );
    wait_until("the lock would have expired", || now_ms() > expires_ms);
    let mut run_ahead = |line| {
        let process = Process::start(&world, line, &[("CHAIN_TEST_CLOCK_AHEAD_MS", "70000")]);
        world.finish(process).output
    };
    run_ahead("doctor --no-probe").assert_lacks("interrupted");
    run_ahead("apply --timeout 1s").assert_contains("is being changed by");
}

#[test]
fn slow_other_commands_are_refused_during_a_backup() {
    let mut world = start("fabric");
    let line = "backup --as alice --as-group system:masters";
    let mut backup = Process::start(&world, line, &[("CHAIN_HOLD_AT", "1,after,POST,pod/")]);
    assert!(backup.reaches_hold_point());
    for line in [
        "backup -o second.age",
        "restart peer1.org1",
        "run cert-renew org1",
    ] {
        let Outcome { code, output, .. } = world.run(line);
        assert_eq!(code, Some(1), "{line}");
        for expected in ["is being changed by", "alice", "backup"] {
            output.assert_contains(expected);
        }
    }
    assert!(world.finish(backup).succeeded());
    world.settle();
    world.assert_healthy();
}

#[test]
fn slow_a_killed_backup_is_reported_and_cleaned_up() {
    let mut world = start("raft");
    for cleanup in ["doctor --fix", "restart node2"] {
        world.expect(&format!("kill {COPYING_BACKUP}"), &[]);
        assert_eq!(
            (world.now.pods.len(), world.now.temporary_pods.len()),
            (2, 1)
        );
        world
            .expect("status", &[1])
            .assert_contains("was interrupted");
        let remedy = format!("kubectl chain doctor {} --fix", world.name);
        world.expect("doctor", &[1]).assert_contains(&remedy);
        world.expect(cleanup, &[0]);
        world.assert_healthy();
    }
    assert_eq!(world.now.head["revision"], 1);
}

#[test]
fn slow_a_killed_backup_from_checkpoints_leaves_no_node_stopped() {
    let mut world = start("raft");
    world.expect("linked kill 1,after,PATCH,statefulset backup", &[]);
    assert_eq!(world.counts["signal"], 1);
    world.settle();
    assert_eq!(
        (world.now.pods.len(), world.now.temporary_pods.len()),
        (3, 0)
    );
    world.step("heal").unwrap();
    let output = world.expect("linked backup", &[0]);
    assert!(!output.contains("stays stopped"), "{output}");
    world.assert_healthy();
}

#[test]
fn slow_a_backup_cleans_up_after_sighup() {
    let mut world = start("raft");
    world.step(&format!("hangup {COPYING_BACKUP}")).unwrap();
    assert_eq!(world.counts["signal"], 1);
    world.assert_healthy();
}

#[test]
fn slow_the_error_of_a_restart_that_timed_out_can_be_cleared() {
    let mut world = start("raft");
    for remedy in ["heal", "apply", "doctor --fix"] {
        world.expect("stall node1", &[1]);
        world.expect(remedy, &[0]);
        world.assert_healthy();
    }
}

#[test]
fn an_upgrade_raises_the_minimum_version() {
    let mut world = start("qr-22a52ba");
    world.expect("apply", &[0]);
    assert_ne!(world.now.head["minimumHost"], "0.1.0");
    assert_eq!(world.now.head["minimumHost"], world.now.revision["tool"]);
}

#[test]
fn slow_unknown_state_fields_are_preserved() {
    let mut world = start("raft");
    let mut head = world.now.head.clone();
    head["future"] = json!({"kept": true});
    let patch = json!({"data": {"head.json": head.to_string()}}).to_string();
    world.user.kubectl(
        &["patch", "configmap", &format!("chain-{}", world.name), "-p"],
        &patch,
    );
    for step in ["stop node0", "start node0", "scale --nodes 4"] {
        world.expect(step, &[0]);
        assert_eq!(world.now.head["future"], head["future"], "{step}");
    }
}

#[test]
fn slow_a_takeover_cancels_the_former_holder() {
    let mut world = start("raft");
    world.expect(
        &format!("hold {COPYING_BACKUP} / apply --force-unlock"),
        &[1, 0],
    );
    assert!(!world.user.home.path().join("backup.age").exists());
    world.assert_healthy();
}

#[test]
fn slow_a_schedule_waits_for_a_backup() {
    let mut world = start("raft");
    world.expect(
        &format!("hold {COPYING_BACKUP} / run-schedule backup"),
        &[0, 0],
    );
    world.assert_healthy();
}

#[test]
fn slow_queries_need_no_lock() {
    let mut world = start("raft");
    for query in [
        "run status node1",
        "status",
        "doctor",
        "apply --dry-run=server",
    ] {
        world.expect(&format!("hold 1,after restart node0 / {query}"), &[0, 0]);
    }
}

/// Runs a sequence that the generator has found.
fn replay(chain: &str, steps: &str) {
    let mut world = start(chain);
    for step in steps.split("; ") {
        world.step(step).unwrap();
    }
}

#[test]
fn slow_a_node_that_a_killed_command_only_announced_can_be_dropped_and_added() {
    replay(
        "raft",
        "kill 2,after,PUT scale --nodes 4; heal; scale --nodes 4",
    );
}

#[test]
fn slow_doctor_advises_a_rollback_of_a_bad_image_that_reached_stopped_nodes() {
    replay(
        "raft",
        "stop --all; set image client=example/neverready:24.4.1; heal",
    );
}

#[test]
fn slow_doctor_names_the_stopped_voter_that_blocks_its_remedy() {
    replay("qr-22a52ba", "stop node0; apply; heal");
}

#[test]
fn a_node_on_an_empty_volume_does_not_count_toward_quorum() {
    let mut world = start("cita");
    world.expect("lose-volume node1", &[]);
    world.expect("apply", &[0]);
    world
        .expect("stop node2", &[1])
        .assert_contains("would lose quorum");
}

#[test]
fn a_former_holder_creates_no_temporary_pod() {
    replay(
        "raft",
        "stop node1; hold 1,after,DELETE,pod/ backup / doctor --fix --force-unlock",
    );
}

#[test]
fn slow_start_replaces_a_deleted_volume_and_names_the_repair() {
    let mut world = start("raft");
    world.expect("lose-volume node1", &[]);
    world.expect("stop node1", &[0]);
    world
        .expect("start node1", &[0])
        .assert_contains("kubectl chain repair node1");
    assert_eq!(world.now.claims.len(), 3);
}

#[test]
fn slow_a_removal_that_is_killed_before_its_revision_keeps_the_node() {
    replay(
        "cita",
        "scale --nodes 4; kill 2,after,PUT scale --nodes 3; heal; scale --nodes 3",
    );
}

#[test]
fn slow_a_stopped_chain_keeps_its_validators() {
    let mut world = start("besu");
    for step in [
        "scale --nodes 6",
        "run add-validator node4",
        "stop --all",
        "scale --nodes 5",
    ] {
        world.expect(step, &[0]);
    }
    let refusal = world.expect("scale --nodes 4", &[1]);
    refusal.assert_contains("kubectl chain start");
    refusal.assert_contains("remove-validator validator=node4");
    world
        .expect("scale --nodes 2", &[1])
        .assert_contains("would lose quorum");
}

#[test]
fn slow_an_upgrade_starts_a_repaired_raft_node_that_was_stopped() {
    let mut world = start("qr-22a52ba");
    world.expect("lose-volume node1", &[]);
    world.expect("stop node1", &[0]);
    // The first attempt stores a revision that includes the pending upgrade. The second attempt must not roll out that revision as part
    // of the repair.
    for _ in 0..2 {
        world
            .expect("repair node1", &[1])
            .assert_contains("kubectl chain apply");
    }
    world.expect("apply --timeout 1m", &[0]);
    world.expect("heal", &[0]);
}

#[test]
fn slow_doctor_names_the_stopped_peer_for_which_a_hook_waits() {
    let mut world = start("fabric");
    world.expect("stop peer1.org1", &[0]);
    world.expect("scale --peers 3 --timeout 3s", &[1]);
    world
        .expect("doctor", &[1])
        .assert_contains("kubectl chain start peer1.org1");
    world.expect("start peer1.org1", &[0]);
    world.step("heal").unwrap();
}

#[test]
fn slow_a_killed_consistent_backup_is_cleaned_up_and_a_complete_one_restores() {
    let mut world = start("cita");
    world
        .step("kill 1,after,POST,pod/ backup --consistent")
        .unwrap();
    assert!(world.now.nodes().all(|node| !world.now.has_replica(node)));
    world.expect("test", &[1]);
    world
        .expect("backup --consistent", &[0])
        .assert_contains("interrupts commits");
    assert!(world.now.nodes().all(|node| world.now.has_replica(node)));
    let result: serde_json::Value =
        serde_json::from_str(&world.expect("test -o json", &[0])).unwrap();
    assert!(
        result["passed"] == true && result["commits"][0]["block"].as_u64() > Some(0),
        "{result}"
    );
    world.succeed("delete --purge").unwrap();
    world
        .run("restore --wait")
        .output
        .assert_contains("test transaction committed");
}

#[test]
fn slow_a_peer_that_is_added_to_a_stopped_chain_joins_its_channel_at_the_start() {
    let mut world = start("fabric");
    for step in ["stop --all", "scale --peers 3", "start --all", "doctor"] {
        world.expect(step, &[0]);
    }
}

#[test]
fn slow_doctor_fails_while_stopped_peers_prevent_endorsement() {
    replay("fabric", "stop peer0.org1; stop peer1.org1; heal");
}

#[test]
fn slow_plans_say_when_they_interrupt_commits() {
    let mut world = start("fabric");
    assert!(!world.expect("stop peer1.org1", &[0]).contains("interrupts"));
    for step in [
        "stop peer0.org1 --dry-run=client",
        "restart peer0.org1",
        "set image peer=example/good1:test",
    ] {
        world.expect(step, &[0]).assert_contains(
            "the downtime of peer0.org1 interrupts commits (affected: endorsement on channel ch)",
        );
    }
}

#[test]
fn slow_a_rotation_resumes_after_a_kill_and_blocks_only_related_keys() {
    let mut world = start("fabric");
    world
        .expect("rotate org1", &[1])
        .assert_contains("ca, ca-certificates, tls-ca");
    // Kill the rotation twice. The first kill leaves a key Secret that the chain's state does not list. The second kill interrupts the
    // activation of the new key.
    for step in [
        "kill 1,after,POST,secret/ rotate User1@org1",
        "kill 2,after,POST,secret/ rotate User1@org1",
    ] {
        world.step(step).unwrap();
    }
    world
        .expect("doctor", &[1])
        .assert_contains("rotate User1@org1 --key identity");
    world
        .expect("rotate org1 --key ca", &[1])
        .assert_contains("a related rotation is unfinished");
    world.expect("rotate peer0.org1 --dry-run", &[0]);
    world
        .expect("rotate User1@org1", &[0])
        .assert_contains("generate and store a new key (done)");
    world.expect("doctor", &[0]).assert_lacks("revoked");
}

#[test]
fn the_key_of_an_addon_is_replaced_without_a_hook() {
    let mut world = start("goquorum");
    let old = world.now.template("gateway").clone();
    world
        .expect("rotate gateway", &[0])
        .assert_contains("rotated key `api-key`");
    assert_ne!(world.now.template("gateway").clone(), old);
    world
        .expect("rotate node0 --key account", &[1])
        .assert_contains("cannot be revoked");
    world
        .expect("rotate node0 --dry-run", &[0])
        .assert_contains("vote the old key out, which leaves 3 of 4 validators");
}

#[test]
fn slow_commands_work_on_objects_that_another_tool_recreated() {
    let mut world = start("raft");
    world.expect("restart node0", &[0]);
    let pod = world.now.pod_uid("node0").cloned();
    world.expect("migrate create", &[]);
    for step in ["diff", "stop node1", "start node1", "apply", "diff"] {
        world.expect(step, &[0]);
    }
    world.expect("migrate apply --server-side", &[]);
    world.expect("apply", &[0]).assert_lacks("restart");
    assert_eq!(world.now.pod_uid("node0"), pod.as_ref());
    world.expect("scale --nodes 4", &[0]);
    world.expect("migrate create", &[]);
    world.expect("scale --nodes 3", &[0]);
    world.assert_healthy();

    let (name, home) = (world.name.clone(), world.user.admin.namespace.clone());
    world.expect("stop node1", &[0]);
    super::chains::kubectl(
        &format!("scale sts {name}-node1 --replicas 1 -n {home}"),
        String::new(),
    );
    world.run("stop --all").output.assert_contains(&format!(
        "kubectl chain apply {name} --force-conflicts -n {home}"
    ));
}

#[test]
fn slow_a_minimal_backup_copies_a_node_that_agrees_with_the_voters() {
    let mut world = start("besu");
    world.expect("scale --nodes 5", &[0]);
    let network = world.network();
    network
        .lock()
        .unwrap()
        .ledger
        .forked
        .insert("node4".into(), 1);
    let output = world.expect("backup --minimal", &[0]);
    output.assert_contains("warning: node4 has forked");
    output.assert_contains("skipping node4");

    // Each validator is now on a different branch, so the backup must copy every node.
    network.lock().unwrap().ledger.forked = ["node0", "node1", "node2"]
        .map(|node| (node.into(), 1))
        .into();
    world
        .expect("backup --minimal", &[0])
        .assert_contains("copying every node");

    network.lock().unwrap().ledger.forked.clear();
    let shell = format!(
        "{}/{}-node4-volumes/bin/sh",
        world.user.admin.namespace, world.name
    );
    super::write_program(
        &plane_folder("pods").join(shell),
        "#!/bin/sh\necho I/O error >&2; exit 2",
    );
    let output = world.expect("backup --minimal", &[0]);
    output.assert_contains("another node instead of node4");
    output.assert_contains("skipping node4");
}

#[test]
fn slow_an_unfinished_rotation_first_starts_the_stopped_voter() {
    replay("raft", "stop node2; rotate node0; heal");
}
