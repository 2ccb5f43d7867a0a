//! The default images of a stack with several releases, and changes between versions.

use serde_json::{Value, json};

use super::installed::User;
use super::*;

const APPLY: &str = "apply demo --output-dir out";
const PEER: &str = "hyperledger/fabric-peer";

fn with_release(release: &str) -> User {
    let user = User::new();
    let flags = "--stack fabric --orgs 1 --peers 1 --orderers 1";
    user.run(&format!(
        "create demo --output-dir out {flags} --release {release}"
    ));
    user
}

#[track_caller]
fn assert_runs(user: &User, tag: &str) {
    let objects = std::fs::read_to_string(user.path("out/demo.yaml")).unwrap();
    let images = objects
        .lines()
        .filter_map(|line| line.split_once(&format!("image: {PEER}:")));
    let tags: Vec<&str> = images.map(|(_, tag)| tag).collect();
    assert!(
        !tags.is_empty() && tags.iter().all(|own| *own == tag),
        "{tags:?}"
    );
}

fn write_spec(user: &User, peer: &Value) {
    let spec = json!({"stack": "fabric", "release": "3.1", "orgs": 1, "peers": 1, "orderers": 1, "services": {"peer": peer}});
    user.write("chain.yaml", json!({"spec": spec}).to_string().as_bytes());
}

#[test]
fn the_spec_shows_the_image_that_runs_and_refuses_an_older_line() {
    let user = with_release("3.1");
    let spec = user.run("create demo --stack fabric --release 3.1 --dry-run=client -o spec");
    spec.assert_contains(&format!("image: {PEER}:3.1.5"));
    spec.assert_lacks("2.5.16");
    for tag in ["2.5.16", "2.5.17"] {
        user.fails(&format!("{APPLY} --peer-image {PEER}:{tag}"), 1)
            .assert_contains("older release line than the chain's release 3.1");
    }
    assert_runs(&user, "3.1.5");
    user.run(&format!("{APPLY} --peer-image {PEER}:3.1.6"));
    assert_runs(&user, "3.1.6");
    user.run(&format!("{APPLY} --unset peer.image"));
    assert_runs(&user, "3.1.5");
}

#[test]
fn a_file_of_an_earlier_version_keeps_its_meaning() {
    let user = with_release("3.1");
    let entry = |main: &str, own: &str| json!({"image": format!("{PEER}:{main}"), "images": {"peer-3.1": format!("{PEER}:{own}")}});
    for (main, own, runs) in [
        ("2.5.16", "3.1.5", "3.1.5"),
        ("2.5.16", "3.1.4", "3.1.4"),
        ("3.1.7", "3.1.5", "3.1.7"),
    ] {
        write_spec(&user, &entry(main, own));
        user.run(&format!("{APPLY} -f chain.yaml"));
        assert_runs(&user, runs);
    }
    write_spec(&user, &entry("2.5.17", "3.1.5"));
    user.fails(&format!("{APPLY} -f chain.yaml"), 1)
        .assert_contains("older release line");
}

#[test]
fn a_default_image_follows_the_release_and_a_chosen_image_stays() {
    let user = with_release("1.4");
    assert_runs(&user, "1.4.12");
    user.run(&format!("{APPLY} --release 2.5"));
    assert_runs(&user, "2.5.16");

    let user = with_release("1.4");
    user.run(&format!("{APPLY} --peer-image {PEER}:2.5.16"));
    assert_runs(&user, "2.5.16");

    let user = with_release("2.5");
    user.run(&format!("{APPLY} --release 3.1"));
    assert_runs(&user, "3.1.5");
}

#[test]
fn a_folder_refuses_the_downgrade_of_a_single_node() {
    let user = User::new();
    user.run("create demo --output-dir out --stack evm --nodes 2");
    let file = "spec: {stack: evm, nodes: [node0, {services: {client: {image: 'hyperledger/besu:99.1.0'}}}]}";
    user.write("chain.yaml", file.as_bytes());
    user.fails(&format!("{APPLY} -f chain.yaml"), 0)
        .assert_contains("this upgrade cannot be undone");
    user.write("chain.yaml", b"spec: {stack: evm, nodes: 2}");
    let refusal = user.fails(&format!("{APPLY} -f chain.yaml"), 1);
    refusal.assert_contains("would not start on node1, because hyperledger/besu:99.1.0");
    refusal.assert_contains("nodes[].services.client.image");
}
