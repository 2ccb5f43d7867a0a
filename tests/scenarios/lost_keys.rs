//! Tests a node that has lost its key Secret, in a chain that has no backup.

use chain_rehearsal::TextAssertions as _;

use super::chains::{Chain, TEMPLATE};
use super::world::World;

#[test]
fn slow_repair_recreates_the_key_secret_of_every_stack() {
    let chains = ["besu", "goquorum", "cita", "fabric", "qr-22a52ba"].map(Chain::find);
    let chains: Vec<_> = chains.into_iter().chain([&TEMPLATE]).collect();
    for &chain in chain_rehearsal::sample(&chains, 3) {
        let node = chain.nodes.split(' ').next().unwrap();
        let mut world = World::new(chain);
        let output = world.expect(&format!("lose-key 999 {node}"), &[0, 0]);
        output.assert_contains("recreate secret/");
        output.assert_contains("needs no repair");
    }
}

#[test]
fn slow_without_the_keys_the_rest_of_the_chain_is_saved_and_the_node_can_be_replaced() {
    let mut world = World::new(Chain::find("besu"));
    world.delete_keys("node3", false);
    for line in [
        "rotate node3",
        "restart node3",
        "stop node3",
        "delete",
        "doctor",
    ] {
        let refusal = world.run(line);
        assert!(!refusal.succeeded(), "{line}");
        refusal.output.assert_contains("kubectl chain repair");
        refusal.output.assert_lacks("--purge");
    }
    let refusal = world.run("repair node3").output;
    refusal.assert_contains("no running pod has its item nodekey");
    refusal.assert_contains("remove-validator");

    let pod = world.now.pod_uid("node3").cloned();
    let backup = world.run("backup");
    assert_eq!(backup.code, Some(1));
    backup.output.assert_contains("the keys of node/node3");
    assert_eq!(world.read().pod_uid("node3"), pod.as_ref());

    world.succeed("run remove-validator node3").unwrap();
    world.succeed("scale --nodes 3").unwrap();
}

#[test]
fn a_backup_without_a_key_secret_restores_the_other_nodes() {
    let mut world = World::new(Chain::find("besu"));
    world.delete_keys("node3", false);
    assert_eq!(world.run("backup").code, Some(1));
    let saved = crate::backup::incomplete_backup(&world.user);
    std::fs::rename(saved, world.user.home.path().join("backup.age")).unwrap();
    world.succeed("delete --purge --allow-data-loss").unwrap();
    let restore = world.run("restore");
    assert_eq!(restore.code, Some(1));
    restore.output.assert_contains("partly restored");
    world.settle();
    assert!(world.now.is_stopped("node3") && world.now.has_replica("node0"));
    world.succeed("test --timeout 60s").unwrap();
}
