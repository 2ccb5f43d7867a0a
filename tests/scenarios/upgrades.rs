//! Tests image changes that a node cannot roll back.

use chain_rehearsal::TextAssertions as _;

use super::chains::{Chain, OLD_BESU, Stack, created};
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
    // Switch to `latest`, a tag that is not a version number. The rollback must still detect the earlier upgrade and refuse.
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
fn slow_a_failed_besu_upgrade_is_rolled_back_only_if_it_has_not_started() {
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
    // A later rollback never selects the failed upgrade.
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

const LEGACY_FLAG: &str = "--Xbft-legacy-protocol-encoding";

#[test]
fn slow_an_upgrade_across_the_bft_encoding_keeps_the_quorum_and_removes_its_flag() {
    let mut world = World::new(&OLD_BESU);
    let set = |tag| format!("set image client=hyperledger/besu:{tag}");
    let revision = world.now.head["revision"].clone();
    let preview = world.succeed(&set("26.8.0 --dry-run")).unwrap().output;
    preview.assert_contains("use the legacy BFT encoding");
    let preview = world.expect(&format!("try {}", set("26.5.0 --dry-run")), &[1]);
    preview.assert_contains("without --dry-run, this command would fail");
    world
        .run(&set("latest"))
        .output
        .assert_contains("--client-version VERSION");
    let refusal = world.run(&set("26.5.0")).output;
    refusal.assert_contains("can halt the chain");
    assert_eq!(world.read().head["revision"], revision);

    world.step(suggested(&refusal)[0]).unwrap();
    world.settle();
    for pod in world.now.pods.values() {
        assert!(has_image(pod, "besu:26.11.2"));
        pod["spec"].to_string().assert_lacks(LEGACY_FLAG);
    }
    world.now.revision["spec"]
        .to_string()
        .assert_lacks("bftEncoding");
}

#[test]
fn slow_a_validator_with_another_encoding_is_no_spare_voter() {
    let mut world = World::new(&OLD_BESU);
    let nodes = "[{services: {client: {image: 'hyperledger/besu:26.5.0'}}}, {}, {}, {}]";
    let file = format!(
        "metadata: {{name: {}}}\nspec: {{stack: evm, nodes: {nodes}, services: {{client: {{image: 'hyperledger/besu:24.12.1'}}}}}}",
        world.name
    );
    world.user.write_file("mixed.yaml", &file);
    world.run("apply -f mixed.yaml --allow-quorum-loss");
    world.settle();
    let status = world.run("status").output;
    status.assert_contains("26.5.0");
    status.assert_lacks("fault tolerance: 1");
    status.assert_lacks("kubectl chain rollback");
    world
        .run("doctor")
        .output
        .assert_contains("cannot exchange consensus messages");
    world
        .run("stop node1")
        .output
        .assert_contains("--allow-quorum-loss");
    assert!(world.read().pods.contains_key("node1"));
}

#[test]
fn no_hint_offers_a_downgrade_that_bonsai_cannot_make() {
    static BONSAI: Chain = created(
        "bonsai",
        Stack::Qbft,
        "node0",
        "stack: evm, nodes: 1, services: {client: {options: {storageFormat: bonsai}}}",
    );
    let mut world = World::new(&BONSAI);
    let refusal = world.run("set image client=hyperledger/besu:26.8.0").output;
    refusal.assert_contains("besu storage revert-code-format");
    refusal.assert_lacks("--version-compatibility-protection");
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
