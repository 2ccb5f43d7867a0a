//! Tests node keys in a secret store. The simulated nodes run with the stored public key, unless a test replaces it.

use chain_rehearsal::TextAssertions as _;

use super::chains::Chain;
use super::world::World;
use crate::support::hints::suggested;

/// The public keys that belong to the test private keys with the values 2 and 3.
const KEYS: [&str; 2] = [
    "c6047f9441ed7d6d3045406e95c07cd85c778e4b8cef3ca7abac09b95c709ee51ae168fea63dc339a3c58419466ceaeef7f632653266d0e1236431a950cfe52a",
    "f9308a019258c31049344f85f89d5229b531c845836f99b08601f113bce036f9388f7b0f632de8140fe337e62a37f3566500a99934c2231b6cb9fd7584b8e672",
];

#[test]
fn slow_an_erased_key_is_in_no_secret_and_no_rollback_selects_it() {
    for chain in ["besu", "goquorum"] {
        let mut world = World::new(Chain::find(chain));
        world
            .run("rotate node1 --erase-copy -y")
            .output
            .assert_contains("has no external key");
        let output = world.expect("move-key 999 node1", &[0, 0]);
        output.assert_contains("older backups");
        world.succeed("status").unwrap();
        output.assert_contains("has no copy of key `node`");
        world
            .run("rollback 1")
            .output
            .assert_contains("the chain does not store key `node` of node1");
        world
            .expect("backup", &[0])
            .assert_contains("node1: file node1 of SecretProviderClass keys");
        world.expect("heal", &[]);
    }
}

#[test]
fn slow_the_erasure_survives_a_kill_at_each_write() {
    let points: Vec<usize> = (1..=24).collect();
    let mut world = World::new(Chain::find("goquorum"));
    for (number, point) in chain_rehearsal::sample(&points, 3).into_iter().enumerate() {
        if number > 0 && number % 4 == 0 {
            world = World::new(Chain::find("goquorum"));
        }
        world
            .step(&format!("move-key {point} node{}", number % 4))
            .unwrap();
    }
    world.expect("heal", &[]);
}

#[test]
fn slow_rotate_switches_to_the_external_key_that_the_user_names() {
    let mut world = World::new(Chain::find("besu"));
    let rotate = |key: &str, file: &str| {
        format!(
            "rotate node1 --option publicKey={key} --option keyFileName={file} --option secretProviderClass=keys"
        )
    };
    let revision = world.now.head["revision"].clone();
    world
        .run(&rotate("1234", "a"))
        .output
        .assert_contains("publicKey");
    world
        .run("rotate node1 --option logging=debug")
        .output
        .assert_contains("name no external key");
    assert_eq!(world.read().head["revision"], revision);
    for (key, file) in [(KEYS[0], "a"), (KEYS[1], "b")] {
        world
            .step(&format!("kill 12 {}", rotate(key, file)))
            .unwrap();
        world.step(&format!("try {}", rotate(key, file))).unwrap();
        world.expect("heal", &[]);
        assert_eq!(world.now.facts["node/node1"]["client"]["nodeId"], key);
        let pod = world.now.template("node1").to_string();
        pod.assert_contains(&format!(r#""value":"{file}""#));
        pod.assert_lacks("client.nodekey");
    }
    world
        .run("rotate node1")
        .output
        .assert_contains("--option publicKey=VALUE --option keyFileName=VALUE");
    world
        .run(&rotate(KEYS[1], "c"))
        .output
        .assert_contains("its current key");
}

#[test]
fn a_rollout_stops_at_a_node_with_a_wrong_key() {
    let mut world = World::new(Chain::find("besu"));
    let set_key = |world: &World, key: Option<&str>| {
        world.network().lock().unwrap().wrong_keys = key
            .map(|key| ("node2".to_owned(), key.to_owned()))
            .into_iter()
            .collect();
    };
    set_key(&world, Some(KEYS[0]));
    for line in ["status --probe", "doctor", "restart node2"] {
        let outcome = world.run(line);
        assert!(!outcome.succeeded(), "{line}");
        outcome
            .output
            .assert_contains("node2 runs with a wrong key");
    }
    let others = ["node0", "node1", "node3"];
    let pods = |world: &World| others.map(|node| world.read().pod_uid(node).cloned());
    let before = pods(&world);
    let refusal = world.run("restart --all");
    assert!(!refusal.succeeded() && pods(&world) == before);
    let doctor = world.run("doctor").output;
    set_key(&world, None);
    let restart = suggested(&doctor)
        .into_iter()
        .find(|line| line.starts_with("restart node2"));
    world.succeed(restart.unwrap()).unwrap();
    world.succeed("doctor").unwrap();
}
