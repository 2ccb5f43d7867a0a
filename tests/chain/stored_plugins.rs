//! A chain and its backups contain their third-party plugins, and a second user accepts them.

use chain_model::state::Store as _;
use chain_plugin_toolchain::section;
use chain_rehearsal::TextAssertions as _;

use super::addon_features::{fail_job, install_cache, with_cache};
use super::plugin_defaults::{VERSION_2, stored_addon};
use super::*;
use crate::backup::{PUBLIC, write_keys};
use crate::support::operator::Operator;

/// Returns another user of the same namespace, with empty folders.
fn teammate(user: &Operator) -> Operator {
    let other = Operator {
        admin: user.admin.clone(),
        kubeconfig: user.kubeconfig.clone(),
        home: tempfile::tempdir().unwrap(),
    };
    write_keys(&other);
    other
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_teammate_operates_restores_and_upgrades_a_chain_with_an_addon() {
    let author = with_cache("stored-addon", "--wait").await;
    let user = teammate(&author);
    for line in [
        "stop demo --all",
        "start demo --all --wait",
        "restart demo cache-db",
        "connect demo -o json",
        "backup demo -o demo.age -R backup.pub --volumes none",
    ] {
        user.run(line);
    }
    author.run("diff demo");
    user.run("doctor demo --no-probe")
        .assert_contains("plugin `cache` is not accepted");
    let refused = user.fails("apply demo --accept-plugin cache@sha256:other");
    for part in [
        "signer:      none",
        "image:       example/cache:1",
        "requests:    kind:batch/Job",
        "--accept-plugin cache@sha256:",
    ] {
        refused.assert_contains(part);
    }
    user.run("apply demo --remove-addon cache");
    user.fails("rollback demo 1")
        .assert_contains("have not accepted");
    user.run("delete demo --purge -y");
    user.run("backup verify demo.age -i key.txt")
        .assert_contains("), included");
    user.fails("restore demo.age -i key.txt")
        .assert_contains("have not accepted");
    assert!(user.of_chain("", "ConfigMap").await.is_empty());
    user.run("restore demo.age -i key.txt --accept-plugin cache");
    user.run("diff demo");

    // This user has installed another build with the same name. `--accept-plugin NAME` then accepts the installed build, not the build that
    // is stored with the chain.
    let third = teammate(&author);
    install_cache(&third, &VERSION_2);
    third.run("apply demo --accept-plugin cache");
    third.run("plugin list --kept").assert_lacks("cache");
    assert_eq!(stored_addon(&third)["image"], "example/cache:2");
    third.run("delete demo --purge -y");
    third.run(&format!(
        "restore {} -i key.txt --accept-plugin cache",
        user.home.path().join("demo.age").display()
    ));
    assert_eq!(stored_addon(&third)["options"]["shards"], 10);
    author
        .fails("apply demo")
        .assert_contains("plugin `cache` 0.2.0");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_schedule_runs_only_approved_builds_and_does_not_block_the_role_edit() {
    let author = Operator::new(plane(), "stored-schedule").await;
    let schedule = format!(
        "{{cron: '0 0 29 2 *', image: 'chain:1', backup: {{url: 's3://backups', recipients: [{PUBLIC}]}}}}"
    );
    author.write_file(
        "chain.yaml",
        &format!("spec: {{stack: quorum, nodes: 1, schedules: {{task: {schedule}}}}}"),
    );
    author.run(&format!(
        "create demo -f chain.yaml --consensus qbft --client {} --wait",
        super::guests::first_release_client().display()
    ));
    plane().user(&author.admin, "eddie", "edit").await;
    let editor = teammate(&author);
    editor
        .fails("stop demo --all --as eddie")
        .assert_contains("have not accepted");
    editor.run("doctor demo --no-probe --as eddie --accept-plugin plain_client");

    author.kubectl(&["create", "job", "manual"], "--from=cronjob/demo-task");
    // The simulated Job succeeds. Kubernetes timestamps have a resolution of one second, so the failure must come at least a second
    // later.
    author.kubectl(
        &["wait", "--for=condition=Complete", "--timeout=2m"],
        "job/manual",
    );
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    fail_job(&author, "manual");
    editor
        .run("status demo --as eddie")
        .assert_contains("Failed");
    editor.run("stop demo --all --as eddie");

    // The chain is stopped, but this still tests the plugins: a scheduled run loads them before it checks whether the chain is stopped.
    let (pod, run) = (
        teammate(&author),
        "run-schedule task --chain demo --pod job",
    );
    let approval = author.kubectl(&["get", "cronjob/demo-task"], "-ojsonpath={..env[1].value}");
    text(
        &pod.command(run)
            .env("KUBECTL_CHAIN_APPROVAL", approval)
            .output()
            .unwrap()
            .stderr,
    )
    .assert_contains("is stopped");
    pod.fails(run).assert_contains("have not accepted");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_above_the_limit_needs_a_source() {
    let author = Operator::new(plane(), "stored-large").await;
    write_keys(&author);
    let mut component = std::fs::read(super::guests::first_release_client()).unwrap();
    section::append(&mut component, "padding", &vec![0; 16 << 20]);
    guests::put(&author.home.path().join("large.wasm"), &component);
    author
        .output("create demo --stack quorum --nodes 1 --consensus qbft --client ./large.wasm")
        .2
        .assert_contains("larger than 16 MiB");
    author.run("backup demo -o demo.age -R backup.pub --volumes none");
    let (user, verify) = (
        teammate(&author),
        format!(
            "backup verify {} -i key.txt",
            author.home.path().join("demo.age").display()
        ),
    );
    author.run(&verify).assert_contains("not included");
    user.fails(&verify)
        .assert_contains("cannot be restored without plugin plain_client");
    let mut file: Value = serde_json::from_str(&author.run("get demo -o json")).unwrap();
    file["spec"]["plugins"][0]["source"] = "oci://registry.example/large:1".into();
    author.write_file("chain.yaml", &file.to_string());
    author.run("apply -f chain.yaml");
    user.fails("stop demo --all")
        .assert_contains("plugin install oci://registry.example/large:1");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_preview_stores_no_grant_and_a_name_never_downgrades() {
    let author = Operator::new(plane(), "stored-older").await;
    install_cache(&author, &VERSION_2);
    author.run("create demo --stack quorum --nodes 1 --addon cache --wait");
    let user = teammate(&author);
    for preview in [
        "apply demo --dry-run=server",
        "apply demo -o spec",
        "diff demo",
        "stop demo --all --dry-run",
    ] {
        user.run(&format!("{preview} --accept-plugin cache"));
    }
    user.fails("apply demo")
        .assert_contains("have not accepted");
    let same_build = author.home.path().join("cache");
    user.fails(&format!(
        "apply demo --dry-run=server --addon {}",
        same_build.display()
    ))
    .assert_contains("kind:batch/Job");

    for operator in [&user, &author] {
        install_cache(operator, &[]);
        operator
            .fails("apply demo --accept-plugin cache")
            .assert_contains("--accept-plugin cache@0.1.0");
        operator.fails("apply demo --accept-plugin cache@0.0.9");
    }
    assert_eq!(stored_addon(&user)["image"], "example/cache:2");
    user.run("apply demo --accept-plugin cache@0.1.0");
    assert_eq!(stored_addon(&user)["image"], "example/cache:1");
}

#[tokio::test(flavor = "multi_thread")]
#[allow(
    clippy::disallowed_methods,
    reason = "the test writes a revision of the first release"
)]
async fn a_path_that_the_first_release_stored_for_a_node_blocks_no_backup() {
    let user = Operator::new(plane(), "stored-path").await;
    write_keys(&user);
    std::fs::create_dir(user.home.path().join("mine")).unwrap();
    user.write_file(
        "mine/plugin.yaml",
        "{name: mine, version: 1.0.0, stack: cita-cloud, role: storage, series: [v4.0.0], \
         base: storage_sqlite, options: {notes: {type: string, format: file}}}",
    );
    user.write_file("notes.txt", "local content");
    user.write_file(
        "chain.yaml",
        "spec: {nodes: [{services: {storage: {options: {notes: notes.txt}}}}]}",
    );
    user.run("plugin install ./mine -y");
    user.run("create demo -f chain.yaml --storage mine --expose-type ClusterIP");
    let open = |uid: &str| {
        chain_cluster::ClusterStore::new(&user.admin, "demo", uid, &user.admin.namespace)
    };
    let store = open(&open("").load_head().await.unwrap().unwrap().head.uid);
    let mut revision = store.read_revision(1).await.unwrap();
    revision.spec["nodes"][0]["services"]["storage"]["options"]["notes"] = "notes.txt".into();
    user.kubectl(&["delete", "configmap", "-l"], "chain.dev/record=revision");
    store.write_revision(&revision).await.unwrap();

    user.fails("apply demo")
        .assert_contains("comes from stored state");
    let warns = |line: &str| {
        let (code, _, messages) = user.output(line);
        assert_eq!(code, Some(0), "{messages}");
        messages.assert_contains("stores only the path");
    };
    warns("backup demo -o demo.age -R backup.pub --volumes none");
    user.run("delete demo --purge -y");
    warns("restore demo.age -i key.txt");
    user.run("get demo -o yaml").assert_lacks("local content");
}
