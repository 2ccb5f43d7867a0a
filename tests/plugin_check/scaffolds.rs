//! New service plugins: what they inherit from their base, and the mistakes that `plugin check` finds in them.

use super::installed::User;
use super::*;

/// Returns a user who has just generated the plugin project `./mine`.
fn project(flags: &str) -> User {
    let user = User::new();
    user.run(&format!("plugin new mine --language template {flags}"));
    user
}

fn edit(user: &User, file: &str, old: &str, new: &str) {
    let path = format!("mine/{file}");
    let text = std::fs::read_to_string(user.path(&path)).unwrap();
    text.assert_contains(old);
    user.write(&path, text.replace(old, new).as_bytes());
}

fn failed_check(user: &User) -> String {
    let output = user.command("plugin check ./mine").output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn an_installed_project_changes_only_what_it_declares() {
    let user = project("--stack cita-cloud --role storage");
    edit(
        &user,
        "templates/pod.yaml",
        r#"# command: ["--", "storage""#,
        r#"command: ["--", {{ options.program }}"#,
    );
    let additions =
        "options: {program: {type: string, default: a}}\nexports: [storage-log4rs.yaml]\nimages:";
    edit(&user, "plugin.yaml", "images:", additions);
    guests::put(&user.path("mine/files/storage-log4rs.yaml"), b"own: file");
    user.run("plugin build mine");
    user.run("plugin install mine.wasm -y");
    let objects = user.run("create --nodes 7 --storage mine --storage-program b --storage-log-level warn --dry-run=client -o json");
    let objects = serde_json::from_str::<Value>(&objects).unwrap().to_string();
    for expected in [
        r#""--folder","logs","--","b","run""#,
        "registry.example/mine:0.1.0",
        r#"\"own\": \"file\""#,
    ] {
        assert_eq!(objects.matches(expected).count(), 7, "{expected}");
    }
    objects.assert_lacks("storage_sqlite");
    let info = user.run("plugin info mine");
    info.assert_contains("base:        storage_sqlite");
    info.assert_lacks("citacloud/");
}

#[test]
fn a_base_must_fit_and_grants_nothing() {
    let user = project("--stack cita-cloud --role controller --release 6.7");
    let create = "create --release 6.7 --controller ./mine --dry-run=client";
    user.fails(create, 1)
        .assert_contains("take:crypto/private_key");
    user.run(&format!("{create} --grant mine=take:crypto/private_key"));
    edit(&user, "plugin.yaml", "controller_hsm", "controller_poc");
    user.fails(create, 1)
        .assert_contains("supports only these releases: v4.0.0, v5.0.0");
    edit(&user, "plugin.yaml", "controller_poc", "kms_sm");
    user.fails(create, 1)
        .assert_contains("not a built-in plugin for the role `controller`");
    edit(&user, "plugin.yaml", "role: controller", "role: stack");
    user.fails(create, 1).assert_contains("a stack has no base");
}

#[test]
fn constant_validators_fail_the_check() {
    let user = project("--stack cita-cloud --role consensus --release 6.7");
    let facts = format!(
        "facts: {{node: {{validatorAddress: '{}{{{{ subject.ordinal }}}}'}}}}\nimages:",
        "a".repeat(39)
    );
    edit(&user, "plugin.yaml", "images:", &facts);
    failed_check(&user).assert_contains("`validatorAddress` is the same");
}

#[test]
fn a_client_has_any_node_count_and_needs_its_volume() {
    let user = project("--stack evm --role client");
    user.fails(
        "plugin new other --stack evm --role client --release 26.8.0",
        1,
    )
    .assert_contains("known releases: v1");
    user.run("create --stack evm --nodes 9 --client ./mine --dry-run=client");
    edit(
        &user,
        "templates/pod.yaml",
        "- {path: /data, volume: data}",
        "",
    );
    failed_check(&user).assert_contains("mounts no persistent volume");
    edit(&user, "plugin.yaml", "images:", "dataFormat: none\nimages:");
    user.run("plugin check ./mine");
}

#[test]
fn info_lists_what_a_role_must_provide() {
    let info = User::new().run("plugin info consensus_raft");
    for expected in [
        "validatorAddress",
        "validator_address for each node",
        "run.sh",
        "volume data at /data",
    ] {
        info.assert_contains(expected);
    }
    info.assert_lacks("storage");
}
