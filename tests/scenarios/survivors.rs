//! Tests a chain whose nodes survive the loss of its records.

use chain_rehearsal::TextAssertions as _;

use super::chains::{Chain, FABRIC_APART};
use super::world::World;

#[test]
fn slow_restore_and_create_bring_back_the_records_of_running_nodes() {
    let mut world = World::new(&FABRIC_APART);
    for step in [
        "namespace 999 restore",
        "state 999 create",
        "key 999 backup",
        "namespace 999 create",
    ] {
        world.step(&format!("lose-records {step}")).unwrap();
    }
}

#[test]
fn slow_no_command_silently_reverts_what_is_newer_than_the_backup() {
    let mut world = World::new(&FABRIC_APART);
    world.expect("backup", &[0]);
    world.expect("set image peer=example/newer:test", &[0]);
    world.expect("run identity-issue name=guest1 org=org1", &[0]);
    let current = world.user.run(&format!("get {} -o yaml", world.name));
    world.user.write_file("current.yaml", &current);
    let before = world.now.clone();
    world.delete_records("namespace");

    let restored = world.succeed("restore").unwrap().output;
    restored.assert_contains("differ from the restored spec");
    restored.assert_contains("peer0");
    restored.assert_contains("user/guest1@org1 has keys, but is not in the spec");
    for line in ["apply", "scale --peers 3", "apply -f chain.yaml"] {
        let refusal = world.run(line);
        assert_eq!(refusal.code, Some(1), "{line}\n{}", refusal.output);
    }
    world.succeed("apply -f current.yaml").unwrap();
    world.settle();
    for node in before.nodes() {
        assert_eq!(world.now.pod_uid(node), before.pod_uid(node), "{node}");
    }
    world.succeed("scale --peers 3").unwrap();
}

#[test]
fn create_gives_no_new_keys_to_surviving_nodes() {
    let mut world = World::new(Chain::find("besu"));
    world.expect("backup", &[0]);
    let selector = format!("chain.dev/chain={}", world.name);
    world.user.kubectl(&["delete", "secrets", "-l"], &selector);
    world.delete_records("state");
    for line in ["create -f chain.yaml", "create -f chain.yaml --adopt"] {
        world
            .run(line)
            .output
            .assert_contains("its state and keys are missing");
    }
    let before = world.now.clone();
    world.succeed("restore").unwrap();
    world.settle();
    assert_eq!(world.now.pod_uid("node0"), before.pod_uid("node0"));
    world.succeed("test --timeout 60s").unwrap();
}

#[test]
fn slow_status_fails_without_the_state_and_restore_keeps_a_node_with_a_repaired_key() {
    let mut world = World::new(Chain::find("besu"));
    for step in ["backup", "scale --nodes 5"] {
        world.expect(step, &[0]);
    }
    world.expect("lose-key 999 node4", &[0, 0]);
    let selector = format!("chain.dev/chain={},chain.dev/record", world.name);
    world
        .user
        .kubectl(&["delete", "configmaps", "-l"], &selector);
    let status = world.run("status");
    assert_eq!(status.code, Some(1));
    status.output.assert_contains("kubectl chain restore FILE");

    // The original file lacks node4, so `create` stops, and leaves the way to `restore` open.
    assert_eq!(world.run("create -f chain.yaml").code, Some(1));
    world.run("status").output.assert_lacks("--purge");
    world
        .run("restore")
        .output
        .assert_contains("kubectl delete configmap chain-");
    world.delete_records("state");
    world
        .succeed("restore")
        .unwrap()
        .output
        .assert_contains("node4 in ");
    world
        .succeed("apply --nodes 5")
        .unwrap()
        .output
        .assert_lacks("was removed earlier");
    assert_eq!(world.read().pod_uid("node4"), world.now.pod_uid("node4"));
}

#[test]
fn slow_a_channel_that_is_newer_than_the_backup_is_named_and_never_created_again() {
    let mut world = World::new(&FABRIC_APART);
    for line in [
        "backup --volumes none",
        "run channel-create name=later",
        "run channel-fetch later block=oldest",
    ] {
        world.succeed(line).unwrap();
    }
    let current = world.user.run(&format!("get {} -o yaml", world.name));
    world.delete_records("namespace");
    world
        .succeed("restore")
        .unwrap()
        .output
        .assert_contains("the nodes have the ledger later");

    world.user.write_file("current.yaml", &current);
    world
        .run("apply -f current.yaml")
        .output
        .assert_contains("set `block: later.block`");
    let imported = current.replace("- name: later", "- block: later-0.block\n    name: later");
    world.user.write_file("current.yaml", &imported);
    // An imported channel changes the settings of the surviving peers, which needs a confirmation.
    world.succeed("apply -f current.yaml --wait -y").unwrap();
    world
        .succeed("test")
        .unwrap()
        .output
        .assert_contains("later");
}
