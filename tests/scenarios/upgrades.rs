//! Changes of images that a node cannot follow back.

use chain_rehearsal::TextAssertions as _;

use super::chains::{Chain, Stack, created};
use super::snapshot::has_image;
use super::world::World;
use crate::support::hints::suggested;

static BESU: Chain = created(
    "older-besu",
    Stack::Qbft,
    "node0",
    "stack: evm, nodes: 1, services: {client: {image: 'hyperledger/besu:26.11.0', options: {extraArgs: ['--rpc-http-api=ETH,NET']}}}",
);

#[test]
fn a_besu_upgrade_warns_and_its_rollback_is_refused_with_a_remedy() {
    let mut world = World::new(&BESU);
    let upgrade = world.succeed("set image client=hyperledger/besu:26.11.2 --wait");
    upgrade
        .unwrap()
        .output
        .assert_contains("this upgrade cannot be undone");
    world.settle();
    // A tag that is no version does not hide the upgrade.
    world
        .succeed("set image client=hyperledger/besu:latest --wait")
        .unwrap();
    world.settle();
    let revision = world.now.head["revision"].clone();
    let refusal = world.run("rollback 1").output;
    refusal.assert_contains("hyperledger/besu:26.11.0 would not start on node0");
    assert_eq!(world.read().head["revision"], revision);

    world.succeed(suggested(&refusal)[1]).unwrap();
    world.settle();
    let pod = &world.now.pods["node0"];
    assert!(has_image(pod, "besu:26.11.0"));
    let arguments = pod["spec"]["containers"][0]["args"].to_string();
    arguments.assert_contains("--version-compatibility-protection=false");
    world.now.revision["spec"]
        .to_string()
        .assert_contains("--rpc-http-api=ETH,NET");
}

#[test]
fn a_failed_besu_upgrade_is_rolled_back_only_if_it_has_not_started() {
    let mut world = World::new(&BESU);
    let apply = |registry| {
        format!("apply --client-image {registry}/besu:26.11.2 --rollback-on-failure --timeout 10s")
    };
    world
        .run(&apply("nosuch"))
        .output
        .assert_contains("was rolled back");
    world.settle();

    let failure = world.run(&apply("crashloop")).output;
    failure.assert_contains("a rollback is not possible");
    assert!(has_image(&world.read().template("node0"), "crashloop"));
    for output in [
        &failure,
        &world.run("status").output,
        &world.run("doctor").output,
    ] {
        output.assert_lacks("kubectl chain rollback");
        output.assert_contains("--version-compatibility-protection=false");
    }
    let remedy = suggested(&failure)
        .into_iter()
        .find(|line| line.contains("protection=false"));
    world
        .succeed(&format!("{} --wait", remedy.unwrap()))
        .unwrap();
    // The failed upgrade is no target of a later rollback.
    world.run("rollback");
    assert!(!has_image(&world.read().template("node0"), "crashloop"));
}

#[test]
fn a_besu_image_counts_only_if_its_node_has_started() {
    let mut world = World::new(&BESU);
    let set = |tag| format!("set image client=hyperledger/besu:{tag}");
    for line in [
        "stop --all --wait",
        &set("62.11.0"),
        &set("26.11.0"),
        &set("26.11.2"),
        "start --all --wait",
        "stop --all --wait",
    ] {
        world.succeed(line).unwrap();
    }
    world
        .run(&set("26.11.0"))
        .output
        .assert_contains("besu:26.11.2 has opened the data");
}

#[test]
fn a_fabric_3_chain_of_an_earlier_version_shows_and_keeps_its_images() {
    let mut world = World::new(Chain::find("fb3-889bc2a"));
    let file = world.succeed("get -o yaml").unwrap().output;
    file.assert_contains("image: hyperledger/fabric-peer:3.1.5");
    file.assert_lacks("2.5.16");
    world.run("doctor").output.assert_lacks("2.5.16");
    let refusal = world.run("apply --peer-image hyperledger/fabric-peer:2.5.17 --dry-run=server");
    refusal.output.assert_contains("older release line");
    let plan = world.succeed("apply --dry-run=server").unwrap().output;
    plan.assert_lacks("2.5.16");
}
