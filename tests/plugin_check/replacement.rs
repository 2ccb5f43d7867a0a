//! Replaces the plugin of a service on an existing chain.

use super::installed::User;
use super::*;

const SAMPLE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/sample-plugins/storage_json_logs"
);
const APPLY: &str = "apply demo --output-dir out";

fn with_chain(flags: &str) -> User {
    let user = User::new();
    user.run(&format!("create demo --output-dir out {flags}"));
    user
}

/// Writes the plugin `./mine` for CITA-Cloud 6.7.
fn write_plugin(user: &User, fields: &str) {
    let manifest = format!(
        "name: mine\nstack: cita-cloud\nrole: storage\nseries: ['6.7']\nimages: {{storage: 'example/mine:1'}}\n\
         facts: {{node: {{grpcPort: 50003, config: {{}}}}}}\n{fields}"
    );
    let pod =
        "kind: Pod\nspec:\n  containers:\n    - name: storage\n      image: {{ images.storage }}\n";
    guests::put(&user.path("mine/plugin.yaml"), manifest.as_bytes());
    guests::put(&user.path("mine/templates/pod.yaml"), pod.as_bytes());
}

fn objects(user: &User) -> String {
    std::fs::read_to_string(user.path("out/demo.yaml")).unwrap()
}

/// Applies the flags, and returns the warnings.
fn apply(user: &User, flags: &str) -> String {
    user.fails(&format!("{APPLY} {flags}"), 0)
}

#[test]
fn a_new_plugin_starts_from_its_own_defaults() {
    let user = with_chain("--release 6.7 --nodes 1");
    write_plugin(&user, "dataFormat: storage_opendal");
    let text = apply(&user, "--storage ./mine");
    text.assert_lacks("removing");
    text.assert_lacks("data format");
    let text = objects(&user);
    text.assert_contains("image: example/mine:1");
    text.assert_lacks("/storage_opendal:v");
    apply(&user, "--storage storage_opendal").assert_lacks("data format");
    let text = objects(&user);
    text.assert_contains("/storage_opendal:v");
    text.assert_lacks("image: example/mine:1");
}

#[test]
fn only_the_options_that_both_plugins_have_remain() {
    let user = with_chain("--nodes 1 --storage-log-level trace --storage-image example/old:1");
    std::os::unix::fs::symlink(SAMPLE, user.path("sample")).unwrap();
    user.run("plugin check ./sample").assert_lacks("warning");
    apply(&user, "--storage ./sample").assert_contains("removing storage.image");
    let file = std::fs::read_to_string(user.path("out/cita-cloud/demo/node0/storage-log4rs.yaml"));
    let text = file.unwrap();
    text.assert_contains("trace");
    text.assert_contains("json");
    objects(&user).assert_lacks("image: example/old:1");
    apply(
        &user,
        "--storage storage_sqlite --storage-image example/new:1",
    );
    objects(&user).assert_contains("image: example/new:1");
}

#[test]
fn another_data_format_is_refused_before_any_change() {
    for (chain, change, message) in [
        (
            "--release v5.0.0 --nodes 1",
            "--storage storage_rocksdb",
            "storage_rocksdb cannot replace storage_sqlite",
        ),
        (
            "--nodes 1",
            "--kms kms_eth",
            "kms_eth cannot replace kms_sm",
        ),
        (
            "--stack fabric",
            "--state-db couchdb",
            "couchdb cannot replace goleveldb",
        ),
        (
            "--stack fabric --release 3.1",
            "--orderer orderer_bft",
            "orderer_bft cannot replace orderer_raft",
        ),
        (
            "--release 6.7 --nodes 1",
            "--storage ./mine",
            "mine cannot replace storage_opendal",
        ),
    ] {
        let user = with_chain(chain);
        write_plugin(&user, "dataFormat: mine");
        let before = objects(&user);
        user.fails(&format!("{APPLY} {change}"), 1)
            .assert_contains(message);
        assert_eq!(objects(&user), before);
    }
}

#[test]
fn only_a_new_node_can_have_another_data_format_without_confirmation() {
    let user = with_chain("--release v5.0.0 --nodes 1");
    let write = |nodes: &str| {
        user.write(
            "chain.yaml",
            format!("spec: {{release: v5.0.0, nodes: [{nodes}]}}").as_bytes(),
        );
    };
    let rocksdb = "{services: {storage: storage_rocksdb}}";
    write(&format!("node0, {rocksdb}"));
    apply(&user, "-f chain.yaml");
    write(&format!("{rocksdb}, {rocksdb}"));
    user.fails(&format!("{APPLY} -f chain.yaml"), 1)
        .assert_contains("--accept-plugin storage_rocksdb");
    apply(&user, "-f chain.yaml --accept-plugin storage_rocksdb");
    objects(&user).assert_lacks("image: citacloud/storage_sqlite");
}

#[test]
fn a_plugin_on_one_node_is_no_consent_for_the_data_of_other_nodes() {
    let user = with_chain("--release 6.7 --nodes 1");
    write_plugin(&user, "dataFormat: mine");
    let file = "spec: {release: '6.7', nodes: [node0, {services: {storage: ./mine}}]}";
    user.write("chain.yaml", file.as_bytes());
    apply(&user, "-f chain.yaml");
    let before = objects(&user);
    user.fails(&format!("{APPLY} --storage ./mine"), 1)
        .assert_contains("its data and keys have another format");
    assert_eq!(objects(&user), before);
    // A node that is removed and added again reuses its volume, so its plugin still cannot be replaced.
    let nodes = |nodes: &str| {
        let file = format!("spec: {{release: '6.7', nodes: {nodes}}}");
        user.write("chain.yaml", file.as_bytes());
    };
    nodes("[node0]");
    apply(&user, "-f chain.yaml");
    nodes("2");
    user.fails(&format!("{APPLY} -f chain.yaml"), 1)
        .assert_contains("cannot replace mine");
    apply(&user, "--storage ./mine --accept-plugin mine");
    objects(&user).assert_lacks("image: citacloud/storage");
}

#[test]
fn an_entry_without_a_name_keeps_the_data_format_of_its_node() {
    let user = User::new();
    let write = |nodes: &str| {
        let file = format!("spec: {{release: v5.0.0, nodes: [{nodes}]}}");
        user.write("chain.yaml", file.as_bytes());
    };
    write("alpha, {name: beta, services: {storage: storage_rocksdb}}");
    user.run("create demo --output-dir out -f chain.yaml");
    write("{}, alpha");
    user.fails(&format!("{APPLY} -f chain.yaml"), 1)
        .assert_contains("storage_sqlite cannot replace storage_rocksdb");
    write("{services: {storage: storage_rocksdb}}, alpha");
    apply(&user, "-f chain.yaml");
}

#[test]
fn an_undeclared_data_format_causes_a_warning() {
    let user = with_chain("--release 6.7 --nodes 1");
    write_plugin(&user, "");
    for plugin in ["./mine", "storage_opendal"] {
        apply(&user, &format!("--storage {plugin}"))
            .assert_contains("mine does not declare its data format");
    }
}

#[test]
fn a_plugin_that_would_replace_a_key_is_refused() {
    let user = User::new();
    write_plugin(&user, "dataFormat: mine\nkeys: {first: {type: password}}");
    user.run("create demo --output-dir out --release 6.7 --nodes 1 --storage ./mine");
    let manifest = std::fs::read_to_string(user.path("mine/plugin.yaml"))
        .unwrap()
        .replace("name: mine", "name: other");
    user.write(
        "mine/plugin.yaml",
        manifest.replace("first", "second").as_bytes(),
    );
    user.fails(&format!("{APPLY} --storage ./mine"), 1)
        .assert_contains("ignores the key `first` of node0, and generates the key `second`");
    user.write("mine/plugin.yaml", manifest.as_bytes());
    apply(&user, "--storage ./mine").assert_lacks("ignores the key");
}

#[test]
fn a_genesis_path_that_the_first_release_stored_for_a_node_is_not_read() {
    let user = with_chain("--stack quorum --nodes 1");
    let path = user.path("out/state/demo/revisions/1.json");
    let mut revision: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    revision["spec"]["nodes"] =
        serde_json::json!([{"services": {"client": {"options": {"genesis": "missing.json"}}}}]);
    std::fs::write(&path, revision.to_string()).unwrap();
    apply(&user, "").assert_lacks("missing.json");
}
