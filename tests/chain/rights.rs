//! Tests namespace-level RBAC roles: `edit` can create, change and delete chains, and `view` can inspect them.

use super::*;
use chain_rehearsal::TextAssertions as _;

#[tokio::test(flavor = "multi_thread")]
async fn edit_is_enough_to_create_change_and_delete_and_view_to_look() {
    let admin = plane().namespace("rights").await;
    plane().user(&admin, "alice", "edit").await;
    plane().user(&admin, "bob", "view").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create rights --nodes 1 --expose-type ClusterIP --wait --as alice");
    tool.run("apply rights --nodes 2 --expose-type ClusterIP --wait --as alice");
    tool.run("get --as bob").assert_contains("rights");
    tool.run("status --as bob")
        .assert_contains("2/2 nodes ready");
    tool.run("logs node0 --as bob")
        .assert_contains("controller");
    let said = tool.fails("create mine --nodes 1 --expose-type ClusterIP --as bob", 1);
    said.assert_contains("Role");
    said.assert_contains("create");
    let error = tool.fails(
        "create net --stack fabric --orgs far,away --orderer-org remote --as alice",
        1,
    );
    error.assert_contains("add --namespaces one");
    error.assert_contains("the same Role in far, remote");
    assert_eq!(error.matches("kind: Role").count(), 1, "{error}");
    let said = tool.fails("get --as stranger", 1);
    assert!(
        said.contains("forbidden") || said.contains("not allowed to"),
        "{said}"
    );
    tool.run("delete rights -y --purge --as alice");
}

/// Creates the Role that a permission error suggests, and binds it to `user`.
async fn grant(admin: &Connection, user: &str, said: &str) {
    let role = said.split_once("apiVersion: rbac").expect("a Role").1;
    let role: Value = serde_yaml::from_str(&format!("apiVersion: rbac{role}")).unwrap();
    let name = role["metadata"]["name"].clone();
    let binding = serde_json::json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
        "metadata": {"name": name, "namespace": admin.namespace},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": name},
        "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": user}],
    });
    for (kind, object) in [("Role", &role), ("RoleBinding", &binding)] {
        let kind = ApiKind::known("rbac.authorization.k8s.io", kind).unwrap();
        let made = admin.create(&kind, &admin.namespace, object).await;
        made.unwrap();
    }
    // Wait until the role binding takes effect. The API server's authorizer sees a new binding only after a short delay.
    let flags = chain_cluster::ConnectFlags {
        as_user: Some(user.to_owned()),
        ..plane().flags(&admin.namespace)
    };
    let own = Connection::open(&flags).await.unwrap();
    let list = chain_cluster::rights::Right::each("", "pods", &["list"]);
    for _ in 0..100 {
        let rights = own.rights(&admin.namespace).await.unwrap();
        if rights.missing(&list).is_empty() {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    panic!("{user} has no rights by the Role");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_role_that_is_printed_is_enough_for_all_that_the_command_does() {
    operations::living_nodes_answer();
    let admin = plane().namespace("role").await;
    let tool = Tool::new(&admin.namespace);
    // The following steps add a node. That runs a plugin hook in the pod of an existing node.
    let create = operations::pebble("create", "brook");
    let said = tool.fails(&format!("{create} --nodes 1 --as carol"), 1);
    grant(&admin, "carol", &said).await;
    tool.run(&format!("{create} --nodes 1 --wait --as carol"));
    let apply = operations::pebble("apply", "brook");
    let made = tool.output(&format!("{apply} --nodes 2 --wait --as carol"));
    let said = text(&made.stderr);
    assert!(made.status.success(), "{said}");
    said.assert_contains("before-add: ");
    said.assert_lacks("warning");
}
