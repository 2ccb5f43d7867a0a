//! Tests how unfinished rotations and restores interact with other commands.

use chain_rehearsal::TextAssertions as _;

use super::chains::{Chain, kubectl_output};
use super::world::World;

/// The crash point just before a rotation stores the new key as the active key.
const ACTIVATION: &str = "2,before,POST,secret/";

#[test]
fn slow_a_rotation_protects_the_validator_set_and_its_budget() {
    let mut world = World::new(Chain::find("goquorum"));
    let old = world.network().lock().unwrap().identities["node1"].clone();
    world.expect("stop node1", &[0]);
    world.expect(&format!("kill {ACTIVATION} rotate node1"), &[]);
    for step in [
        "run add-validator node1",
        &format!("run add-validator {old}"),
        "scale --nodes 5",
    ] {
        world
            .expect(step, &[1])
            .assert_contains("rotate node1 --key node");
    }
    world.expect("run add-validator node2", &[0]);
    world.expect("rotate node1", &[0]);
    let line = format!(
        "get pdb -n {} -o jsonpath={{..minAvailable}}",
        world.user.admin.namespace
    );
    assert_eq!(kubectl_output(&line, String::new()), b"3");
    world.expect("start node1", &[0]);
    assert!(!world.network().lock().unwrap().has_orphaned_vote());
    world.expect("heal", &[]);
}

#[test]
fn slow_a_rotation_keeps_its_node_stopped_without_changing_the_spec() {
    for (chain, node) in [("raft", "node1"), ("fabric", "orderer1.orderer")] {
        let mut world = World::new(Chain::find(chain));
        world.expect(&format!("kill {ACTIVATION} rotate {node}"), &[]);
        for step in ["start --all", "apply"] {
            world.expect(step, &[0]);
            assert!(
                !world.now.has_replica(node) && !world.now.is_stopped(node),
                "{step}"
            );
        }
        world
            .expect(&format!("repair {node}"), &[1])
            .assert_contains(&format!("rotate {node} --key"));
        // Simulate a rotation by version 0.2.0, which marked the node as stopped in the spec.
        world.expect(&format!("stop {node}"), &[0]);
        // `doctor` advises `start`, and then `rotate`.
        world.expect("heal", &[0, 0]);
        assert!(world.now.has_replica(node));
    }
}
