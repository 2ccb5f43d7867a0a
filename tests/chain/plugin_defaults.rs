//! Tests which default values change when a plugin or the binary is upgraded.

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::addon_features::{install_cache, with_cache};
use super::*;
use crate::support::operator::Operator;

/// Version 2 of the add-on has a new image, new defaults, and another name for one option.
pub const VERSION_2: [(&str, &str); 4] = [
    ("0.1.0", "0.2.0"),
    ("cache:1", "cache:2"),
    ("default: 10", "default: 20"),
    ("title: {", "heading: {"),
];

pub fn stored_addon(user: &Operator) -> Value {
    serde_json::from_str::<Value>(&user.run("get demo -o json")).unwrap()["spec"]["addons"][0]
        .take()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_an_upgrade_takes_new_defaults_also_after_an_export_and_a_rollback() {
    let user = with_cache("defaults-upgrade", "").await;
    user.write_file("chain.yaml", &user.run("get demo -o yaml"));
    user.run("apply -f chain.yaml");
    install_cache(&user, &VERSION_2);
    for _ in 0..2 {
        let (_, _, plan) = user.output("apply demo --accept-plugin cache");
        plan.assert_contains(
            "plan: use the default of cache.image: example/cache:1 -> example/cache:2",
        );
        assert_eq!(
            stored_addon(&user)["options"],
            json!({"heading": "first", "rate": 20, "shards": 10, "replicas": 1})
        );
        user.run("rollback demo");
        assert_eq!(stored_addon(&user)["image"], "example/cache:1");
    }
    user.write_file(
        "chain.yaml",
        "spec: {stack: quorum, nodes: 1, addons: [cache]}",
    );
    user.run("apply demo -f chain.yaml --accept-plugin cache");
    user.run("apply demo -f chain.yaml")
        .assert_lines_end_with(" unchanged");
    assert_eq!(stored_addon(&user)["options"]["shards"], 10);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_keeps_what_the_user_has_set_until_it_is_unset() {
    let user = with_cache("defaults-set", "--addon-option cache.title=mine").await;
    user.run("apply demo --addon-option cache.rate=10");
    user.run("set image demo cache=example/own:1");
    install_cache(&user, &VERSION_2);
    user.fails("apply demo --accept-plugin cache")
        .assert_contains("--unset cache.title");
    install_cache(
        &user,
        &[
            &VERSION_2[..],
            &[("heading: {", "heading: {x-chain-aliases: [title], ")],
        ]
        .concat(),
    );
    user.output("apply demo --accept-plugin cache")
        .2
        .assert_contains("plan: keep cache.image example/own:1");
    assert_eq!(
        stored_addon(&user)["options"],
        json!({"heading": "mine", "rate": 10, "shards": 10, "replicas": 1})
    );
    user.run(
        "apply demo --unset cache.image --unset cache.rate --addon-option cache.title=old-name",
    );
    let addon = stored_addon(&user);
    assert_eq!(
        json!([
            addon["image"],
            addon["options"]["rate"],
            addon["options"]["heading"]
        ]),
        json!(["example/cache:2", 20, "old-name"])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_warns_about_a_vulnerable_image_until_its_hint_is_followed() {
    let user = Operator::new(plane(), "vulnerable-image").await;
    user.run("create demo --stack evm --nodes 1 --client-image mirror.example/besu:26.8.0 --wait");
    let report = user.run("doctor demo --no-probe");
    report.assert_contains("besu:26.8.0 has known vulnerabilities: GHSA-p4h2-gvh4-pv6j");
    let command = &report[report
        .find("set image demo client=mirror.example/besu:")
        .unwrap()..];
    user.run(&format!(
        "{} --allow-quorum-loss --wait",
        command.split(" -").next().unwrap()
    ));
    user.run("doctor demo --no-probe")
        .assert_lacks("vulnerabilities");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_new_binary_keeps_the_image_of_a_node_until_the_user_accepts_the_new_one() {
    use chain_model::state::Store as _;
    use chain_model::state::revision::Setting;

    const OLD: &str = "quorumengineering/quorum:23.4.0";
    for has_settings in [true, false] {
        let user = Operator::new(plane(), "defaults-binary").await;
        user.write_file(
            "chain.yaml",
            "metadata: {name: demo}\nspec: {stack: quorum, nodes: 1}",
        );
        user.run(&format!("create -f chain.yaml --client-image {OLD} --wait"));
        user.run("doctor demo --no-probe")
            .assert_lacks("default image");
        // Rewrite the stored revision, so that it looks as if an older binary with the old default value had written it.
        let store =
            chain_cluster::ClusterStore::new(&user.admin, "demo", "", &user.admin.namespace);
        let mut revision = store.read_revision(1).await.unwrap();
        *revision
            .settings
            .as_mut()
            .unwrap()
            .get_mut("client:goquorum/image")
            .unwrap() = Setting::Default(json!(OLD));
        revision.settings.take_if(|_| !has_settings);
        user.kubectl(&["delete", "configmap"], "chain.demo.v1.0");
        #[allow(clippy::disallowed_methods, reason = "the test plays another binary")]
        store.write_revision(&revision).await.unwrap();

        user.run("apply -f chain.yaml")
            .assert_lines_end_with(" unchanged");
        user.run("doctor demo --no-probe")
            .assert_contains("apply demo --accept-plugin goquorum");
        user.run("apply demo --accept-plugin goquorum --allow-quorum-loss");
        json!(user.of_chain("apps", "StatefulSet").await)
            .to_string()
            .assert_lacks(OLD);
        user.run("rollback demo --allow-quorum-loss --wait");
        user.run("doctor demo --no-probe")
            .assert_contains("default image");
        user.run(&format!("set image demo client={OLD}"));
        user.run("doctor demo --no-probe")
            .assert_lacks("default image");
    }
}
