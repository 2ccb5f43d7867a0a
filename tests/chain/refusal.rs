//! Tests invalid input that only a cluster can detect. The command prints one clear error, exits with 1, and applies nothing.

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::*;

async fn put(connection: &Connection, object: Value) {
    let text = |key: &str| object[key].as_str().unwrap();
    let kind = connection.kind_of(text("apiVersion"), text("kind")).await;
    let kind = kind.unwrap();
    connection
        .create(&kind, &connection.namespace, &object)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_of_somebody_else_is_refused_and_adopted_when_asked() {
    let admin = plane().namespace("foreign").await;
    let tool = Tool::new(&admin.namespace);
    let object = json!({"apiVersion": "v1", "kind": "ServiceAccount",
        "metadata": {"name": "mine-0", "namespace": admin.namespace}});
    put(&admin, object).await;
    let said = tool.fails("create mine --nodes 1 --expose-type ClusterIP", 1);
    said.assert_contains("mine-0");
    said.assert_contains("--adopt");
    tool.run("create mine --nodes 1 --expose-type ClusterIP --adopt --wait");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_that_enforces_restricted_takes_the_chain() {
    let labels = json!({"pod-security.kubernetes.io/enforce": "restricted"});
    let admin = plane().namespace_with("restricted", labels).await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create tight --nodes 1 --expose-type ClusterIP --wait");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_quota_is_told_before_the_first_write() {
    let admin = plane().namespace("quota").await;
    let tool = Tool::new(&admin.namespace);
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota",
        "metadata": {"name": "small", "namespace": admin.namespace},
        "spec": {"hard": {"persistentvolumeclaims": "1"}}});
    put(&admin, quota).await;
    wait_for_quota(&admin, "small").await;
    let said = tool.fails("create big --nodes 3 --expose-type ClusterIP", 1);
    said.assert_contains("quota");
    said.assert_contains("persistentvolumeclaims");
    assert!(
        crash::vaults(&admin).await.is_empty(),
        "keys were written although nothing can be applied"
    );
    tool.run("create big --nodes 1 --expose-type ClusterIP --wait");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_on_what_containers_do_not_say_is_told_before_the_first_write() {
    let admin = plane().namespace("limits").await;
    let tool = Tool::new(&admin.namespace);
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota",
        "metadata": {"name": "bounded", "namespace": admin.namespace},
        "spec": {"hard": {"limits.memory": "3Gi"}}});
    put(&admin, quota).await;
    wait_for_quota(&admin, "bounded").await;
    let create = "create big --expose-type ClusterIP --nodes";
    let said = tool.fails(&format!("{create} 1"), 1);
    said.assert_contains("would reject its pods");
    said.assert_contains("failed quota: bounded: must specify limits.memory");
    said.assert_contains("hint: set the missing resources in the chain file");
    assert!(crash::vaults(&admin).await.is_empty());

    // `LimitRange` defaults count toward the quota: a node's seven containers need 1792 Mi.
    let range = json!({"apiVersion": "v1", "kind": "LimitRange",
        "metadata": {"name": "given", "namespace": admin.namespace},
        "spec": {"limits": [{"type": "Container", "default": {"memory": "256Mi"}}]}});
    put(&admin, range).await;
    let said = tool.fails(&format!("{create} 2"), 1);
    said.assert_contains("quota \"bounded\" limits limits.memory to 3221225472");
    said.assert_contains("needs 3758096384 more");
    tool.run(&format!("{create} 1 --wait"));
}

/// Waits until the quota controller has set the status of a quota.
async fn wait_for_quota(admin: &Connection, name: &str) {
    let kind = ApiKind::known("", "ResourceQuota").unwrap();
    for _ in 0..100 {
        let live = admin.get(&kind, &admin.namespace, name).await.unwrap();
        if live.is_some_and(|quota| quota.pointer("/status/hard").is_some()) {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    panic!("quota {name} is not counted");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_port_that_is_taken_is_told_before_the_first_write() {
    let admin = plane().namespace("ports").await;
    let tool = Tool::new(&admin.namespace);
    let service = json!({"apiVersion": "v1", "kind": "Service",
        "metadata": {"name": "other", "namespace": admin.namespace},
        "spec": {"type": "NodePort", "selector": {"a": "b"}, "ports": [{"port": 80}]}});
    put(&admin, service).await;
    let kind = ApiKind::known("", "Service").unwrap();
    let live = admin.get(&kind, &admin.namespace, "other").await.unwrap();
    let port = live.unwrap()["spec"]["ports"][0]["nodePort"].to_string();
    let said = tool.fails(
        &format!("create taken --nodes 1 --expose-type NodePort --expose-port {port}"),
        1,
    );
    said.assert_contains(&port);
    let said = tool.fails(
        "create taken --nodes 1 --expose-type NodePort --expose-port 32768",
        1,
    );
    said.assert_contains(", outside the cluster's node port range 30000-32767");
    said.assert_contains("--expose-port 3");
    assert!(crash::vaults(&admin).await.is_empty());
}

#[test]
fn no_cluster_and_no_context_are_told() {
    let tool = Tool::new("default");
    let mut command = tool.command("get");
    let output = command
        .env("KUBECONFIG", tool.path("none"))
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    text(&output.stderr).assert_starts_with("error: ");
    let said = tool.fails("get --context nowhere", 1);
    said.assert_contains("nowhere");
    said.assert_contains("chain-test");
    let said = tool.fails("get --server https://127.0.0.1:1", 1);
    said.assert_contains("127.0.0.1:1");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_privileged_patch_needs_its_grant_until_the_live_objects_have_the_field() {
    let user = crate::support::operator::Operator::new(plane(), "patch-grant").await;
    let write = |pod: &str| {
        let patch = format!(
            "{{target: {{kind: StatefulSet}}, patch: {{spec: {{template: {{spec: {pod}}}}}}}}}"
        );
        let spec = format!("{{stack: quorum, nodes: 1, stopped: true, patches: [{patch}]}}");
        user.write_file(
            "chain.yaml",
            &format!("{{metadata: {{name: g}}, spec: {spec}}}"),
        );
    };
    let needs_grant = |command: &str| {
        user.fails(command)
            .assert_contains("--grant patches=hostPID");
        user.run(&format!("{command} --grant patches=hostPID"));
    };
    write("{hostPID: true}");
    needs_grant("create -f chain.yaml");
    for command in [
        "start g --all",
        "stop g --all",
        "apply -f chain.yaml",
        "diff g",
    ] {
        user.run(command);
    }
    user.write_file("words", "a long passphrase for the test");
    user.run("backup g -o g.age --passphrase-file words --volumes none");

    write("{hostPID: true, hostname: other}");
    needs_grant("apply -f chain.yaml");
    write("{hostname: other}");
    user.run("apply -f chain.yaml");
    needs_grant("rollback g");
    let remove = r#"{"spec": {"template": {"spec": {"hostPID": null}}}}"#;
    user.kubectl(&["patch", "statefulset", "g-node0", "-p"], remove);
    needs_grant("apply g");
    user.run("delete g --purge -y");
    needs_grant("restore g.age --passphrase-file words");
}
