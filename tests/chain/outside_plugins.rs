//! Tests a chain with installed plugins: its file can recreate it, and a user who lacks a plugin gets a clear error.

use super::guests::SampleNames;
use super::*;
use chain_rehearsal::TextAssertions as _;

#[tokio::test(flavor = "multi_thread")]
async fn what_get_prints_of_a_chain_with_installed_plugins_is_applied() {
    let admin = plane().namespace("stones").await;
    let tool = Tool::new(&admin.namespace);
    for name in ["pebble", "pebble_talker", "pebble_chorus"] {
        let file = SampleNames::Pebble.plugin(name);
        tool.run(&format!("plugin install {} -y", file.display()));
    }
    tool.run("create stones --stack pebble --circles 1 --nodes 2");
    let file = tool.run("get stones -o yaml");
    file.assert_contains("plugins:");
    let path = tool.path("chain.yaml");
    std::fs::write(&path, file).unwrap();
    let said = tool.run(&format!("apply --locked -f {}", path.display()));
    said.assert_lines_end_with(" unchanged");
    tool.run("run --chain stones").assert_contains("invite");

    let other = Tool::new(&admin.namespace);
    other.run("get").assert_contains("stones");
    for line in ["apply stones --nodes 3", "run --chain stones"] {
        let said = other.fails(line, 1);
        assert!(
            said.contains("which you have not accepted\n"),
            "{line}: {said}"
        );
    }
    let refused = other.fails("stop stones --all", 1);
    other.run(&format!(
        "stop stones --all {}",
        refused.rsplit_once("add: ").unwrap().1
    ));
    other.run("apply stones");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_the_names_of_a_stack_win_over_those_of_the_host() {
    // This stack uses names that the host also uses: the spec field `addons`, the kind `addon`, and the roles `addon` and `platform`.
    let user = crate::support::operator::Operator::new(plane(), "shoal").await;
    for name in ["pebble", "pebble_talker", "pebble_chorus"] {
        user.run(&format!(
            "plugin install {} -y",
            SampleNames::Colliding.plugin(name).display()
        ));
    }
    super::addon_features::install_cache(&user, &[]);
    user.write_file(
        "chain.yaml",
        "spec: {stack: shoal, nodes: 2, addons: [inner, outer]}",
    );
    user.run("create demo -f chain.yaml --platform shoal_platform --addon shoal_addon");
    user.run("apply demo --chain.addon cache --chain.platform kubernetes --wait");
    user.run("status demo")
        .assert_contains("2/2 nodes ready, 2/2 add-on pods ready");
    let file = user.run("get demo -o json");
    let spec = &serde_json::from_str::<Value>(&file).unwrap()["spec"];
    assert_eq!(spec["addons"], serde_json::json!(["inner", "outer"]));
    assert_eq!(spec["chain.dev/addons"][0]["name"], "cache");
    assert_eq!(spec["services"]["addon"]["plugin"], "shoal_addon");
    user.write_file("chain.yaml", &file);
    user.run("apply -f chain.yaml")
        .assert_lines_end_with(" unchanged");
    user.run("stop demo --all");
    user.run("delete demo addon/inner --purge -y")
        .assert_contains("unchanged");

    // With any other stack, `--platform` and `--addon` keep the meaning that the host gives them.
    let other = user.run("create other --platform openshift --addon cache --nodes 2 -o spec");
    for part in ["platform: openshift", "plugin: cache", "nodes: 2"] {
        other.assert_contains(part);
    }
}
