//! Tests a chain's lifecycle: create, inspect, change, delete, recreate and purge.

use super::*;
use chain_rehearsal::TextAssertions as _;

#[tokio::test(flavor = "multi_thread")]
async fn a_chain_is_created_watched_changed_deleted_revived_and_purged() {
    let admin = plane().namespace("life").await;
    let tool = Tool::new(&admin.namespace);
    let options = "--expose-type ClusterIP";

    let said = tool.run(&format!("create life --nodes 2 {options} --wait"));
    said.assert_contains("statefulset.apps/life-0 created");
    let status = tool.run("status life");
    status.assert_contains("2/2 nodes ready");
    assert!(
        status.lines().all(|line| line.len() <= 80),
        "a table that wraps:\n{status}"
    );
    tool.run("get").assert_contains("life");

    // Check that a second `apply` leaves the chain's stored state unchanged. The command only takes and releases the lock.
    let state = |config_maps: &BTreeMap<String, Value>| config_maps["chain-life"]["data"].clone();
    let before = state(&of_chain(&admin, "", "ConfigMap").await);
    let said = tool.run(&format!("apply life --nodes 2 {options}"));
    said.assert_lines_end_with(" unchanged");
    assert_eq!(before, state(&of_chain(&admin, "", "ConfigMap").await));

    // Adding a node does not restart the other pods or replace their key Secrets.
    let pods = uids(&admin, "", "Pod").await;
    let vaults = uids(&admin, "", "Secret").await;
    // Settings without a flag keep their values.
    tool.run("apply life --nodes 3 --wait");
    let said = tool.run(&format!("apply life --nodes 3 {options}"));
    said.assert_lines_end_with(" unchanged");
    let grown = uids(&admin, "", "Pod").await;
    assert!(pods.iter().all(|(name, uid)| grown.get(name) == Some(uid)));
    assert_eq!(grown.len(), 3);
    let all = uids(&admin, "", "Secret").await;
    assert!(vaults.iter().all(|(name, uid)| all.get(name) == Some(uid)));

    // Removing a node deletes its objects, but keeps its volume and key Secret. Adding it back restores the same node.
    let said = tool.run(&format!("apply life --nodes 2 {options}"));
    said.assert_contains("statefulset.apps/life-2 pruned");
    assert_eq!(uids(&admin, "", "Secret").await, all);
    assert!(
        of_chain(&admin, "", "PersistentVolumeClaim")
            .await
            .contains_key("life-2-data")
    );
    tool.run(&format!("apply life --nodes 3 {options} --wait"));
    assert_eq!(uids(&admin, "", "Secret").await, all);

    // Deleting the chain keeps its private keys and volumes. It also leaves a record of the deleted chain, from which only `create` can
    // bring the chain back.
    tool.fails("delete life", 1).assert_contains("pass -y");
    tool.run("delete life -y");
    assert!(of_chain(&admin, "apps", "StatefulSet").await.is_empty());
    assert_eq!(uids(&admin, "", "Secret").await, all);
    tool.run("get").assert_contains("tombstone");
    tool.fails(&format!("apply life --nodes 3 {options}"), 1)
        .assert_contains("kubectl chain create life");
    tool.run(&format!("create life --nodes 3 {options} --wait"));
    assert_eq!(uids(&admin, "", "Secret").await, all);

    tool.run("delete life -y --purge");
    for (group, kind) in [
        ("", "Secret"),
        ("", "ConfigMap"),
        ("", "PersistentVolumeClaim"),
        ("apps", "StatefulSet"),
    ] {
        let left = of_chain(&admin, group, kind).await;
        assert!(
            left.values()
                .all(|object| object["metadata"]["deletionTimestamp"].is_string()),
            "{kind}: {left:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_printed_is_accepted_by_kubectl_without_a_warning() {
    let admin = plane().namespace("strict").await;
    let tool = Tool::new(&admin.namespace);
    // Use `LoadBalancer` Services to avoid fixed NodePorts, because the chain of another test may be using any such port.
    let manifest =
        tool.run("create strict --nodes 4 --expose-type LoadBalancer --dry-run=client -o yaml");
    let bin = std::process::Command::new("tests/controlplane/build")
        .output()
        .unwrap();
    let kubectl = PathBuf::from(text(&bin.stdout).trim()).join("kubectl");
    let output = Command::new(kubectl)
        .args([
            "apply",
            "--dry-run=server",
            "--validate=strict",
            "--warnings-as-errors",
            "-f",
            "-",
            "-n",
            &admin.namespace,
        ])
        .env("KUBECONFIG", &plane().kubeconfig)
        .write_stdin(manifest)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    text(&output.stdout).assert_contains("statefulset.apps/strict-3 created (server dry run)");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_found_by_its_name_and_its_log_is_printed() {
    let admin = plane().namespace("logs").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create logs --nodes 1 --expose-type ClusterIP --wait");
    tool.run("logs node0").assert_contains("controller");
    tool.run("logs node0 -c consensus")
        .assert_contains("consensus");
    let said = tool.fails("logs node7", 1);
    said.assert_contains("node0");
    tool.run("create other --nodes 1 --expose-type ClusterIP --wait");
    tool.fails("logs node0", 1).assert_contains("--chain");
    tool.run("logs node0 --chain other")
        .assert_contains("controller");
}

#[tokio::test(flavor = "multi_thread")]
async fn of_a_large_chain_what_changes_is_named_and_the_rest_counted() {
    let admin = plane().namespace("large").await;
    let tool = Tool::new(&admin.namespace);
    let created = tool.run("create large --nodes 16 --expose-type ClusterIP");
    let before = created.lines().count();
    assert_eq!(
        tool.run("apply large"),
        format!("{before} objects unchanged\n")
    );

    let planned = tool.run("apply large --nodes 17 --dry-run=server");
    let done = tool.run("apply large --nodes 17");
    done.assert_contains("statefulset.apps/large-16 created\n");
    // Expect changes in two shared ConfigMaps: the list of peers and the list of Syncthing devices.
    let is_list =
        |line: &&str| line.starts_with("configmap/large-live-") && line.ends_with(" configured");
    assert_eq!(done.lines().filter(is_list).count(), 2, "{done}");
    let rest = format!(
        "{} objects unchanged",
        before - done.matches(" configured").count()
    );
    assert_eq!(done.lines().last(), Some(&*rest), "{done}");
    assert_eq!(done.matches("unchanged").count(), 1, "{done}");
    planned.assert_ends_with(&format!("{rest} (server dry run)\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purge_names_the_folders_that_stay_on_a_shared_pvc() {
    let user = crate::support::operator::Operator::new(plane(), "folders").await;
    let spec =
        r#"{"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}"#;
    user.write_file(
        "pvc.yaml",
        &format!(
            "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {{name: nfs}}\nspec: {spec}"
        ),
    );
    user.kubectl(
        &["create", "-f"],
        user.home.path().join("pvc.yaml").to_str().unwrap(),
    );
    user.run("create n --nodes 2 --storage-claim nfs --expose-type ClusterIP");
    user.run("apply n --nodes 1 --allow-quorum-loss");
    user.run("delete n -y");
    let (code, stdout, stderr) = user.output("delete n --purge -y");
    assert_eq!(code, Some(0), "{stderr}");
    stdout.assert_ends_with(
        "chain/n purged, except for cita-cloud/n/node0, the folder of node1 on PVC nfs\n",
    );

    let (_, removal) = stderr.trim_end().split_once("or run: ").unwrap();
    let removal = removal.replace(
        "--rm --attach",
        "--dry-run=server -o jsonpath={.spec.volumes}",
    );
    let mut shell = assert_cmd::Command::new("sh");
    let pod = shell
        .args(["-c", &removal])
        .env("KUBECONFIG", &plane().kubeconfig)
        .assert()
        .success();
    String::from_utf8_lossy(&pod.get_output().stdout).assert_contains(r#""claimName":"nfs""#);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_apply_that_stops_and_changes_a_node_does_not_wait_for_it() {
    let user = crate::support::operator::Operator::new(plane(), "stop-and-change").await;
    user.run("create demo --stack quorum --nodes 1 --expose-type ClusterIP --wait");
    let spec = "{stack: quorum, nodes: 1, expose: {type: ClusterIP}, stopped: true}";
    user.write_file("chain.yaml", &format!("spec: {spec}"));
    user.run("apply demo -f chain.yaml --client-verbosity 4 --timeout 30s");
    let sets = user.of_chain("apps", "StatefulSet").await;
    assert_eq!(sets["demo-node0"]["spec"]["replicas"], 0);
}
