//! The Roles that the documentation publishes.

use chain_cluster::rights::Right;
use chain_cluster::{ConnectFlags, Connection};
use chain_rehearsal::TextAssertions as _;

use super::chains::{Chain, kubectl};
use super::world::World;
use super::{PLANE, RUNTIME, wait_until};

/// Creates a Role or ClusterRole, binds it, and waits until the user has the permission `VERB RESOURCE` of the core API group.
fn grant(world: &World, user: &str, manifest: &str, permission: &str) {
    let namespace = &world.user.admin.namespace;
    let role: serde_json::Value = serde_yaml::from_str(manifest).unwrap();
    let (kind, name) = (
        role["kind"].as_str().unwrap().to_lowercase(),
        role["metadata"]["name"].as_str().unwrap(),
    );
    kubectl(&format!("create -n {namespace} -f -"), role.to_string());
    kubectl(
        &format!("create {kind}binding {name} --{kind}={name} --user={user} -n {namespace}"),
        String::new(),
    );
    let flags = ConnectFlags {
        as_user: Some(user.to_owned()),
        ..PLANE.flags(namespace)
    };
    let connection = RUNTIME.block_on(Connection::open(&flags)).unwrap();
    let (verb, resource) = permission.split_once(' ').unwrap();
    wait_until("the binding takes effect", || {
        RUNTIME
            .block_on(connection.rights(namespace))
            .unwrap()
            .missing(&Right::each("", resource, &[verb]))
            .is_empty()
    });
}

fn published(name: &str) -> String {
    std::fs::read_to_string(format!("docs/reference/rbac/{name}.yaml")).unwrap()
}

/// Runs commands that must succeed without a complaint about permissions.
fn run_as(world: &mut World, user: &str, lines: &str) {
    for line in lines.split("; ") {
        let output = world
            .succeed(&format!("{line} --as {user}"))
            .unwrap()
            .output;
        // Allow the notes about Secrets, because the viewer role deliberately lacks the permission to list them.
        let output = output
            .replace("no permission to list: secrets\n", "")
            .replace("no permission to list Secrets", "")
            .replace("permissioned", "");
        for complaint in ["permission", "forbidden", "not allowed"] {
            output.assert_lacks(complaint);
        }
        world.settle();
    }
}

#[test]
fn slow_the_published_roles_cover_the_life_of_a_chain() {
    let mut world = World::new(Chain::find("besu"));
    grant(&world, "viewer", &published("viewer"), "list pods");
    run_as(
        &mut world,
        "viewer",
        "get; status; describe; history; events; logs node0; metrics; images",
    );
    world
        .expect("try wait --as viewer", &[1])
        .assert_contains("you lack the permission pods/portforward");
    world.expect("wait --for=condition=NodesReady --as viewer", &[0]);
    grant(&world, "viewer", &published("cluster"), "list nodes");
    world
        .run("status --as viewer")
        .output
        .assert_contains("any zone");

    grant(&world, "operator", &published("operator"), "list pods");
    run_as(
        &mut world,
        "operator",
        "doctor; diff; test; stop node3; start node3 --wait; restart node0; connect --secret app; rollback; repair node1; \
         backup --minimal; delete --purge; restore; delete; create",
    );
}

#[test]
fn backup_asks_for_its_permissions_before_it_stops_a_node() {
    let mut world = World::new(Chain::find("besu"));
    let role = "{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: start}, rules: [
        {apiGroups: [''], resources: [configmaps], verbs: [get, list, update]},
        {apiGroups: [''], resources: [pods], verbs: [list, create]},
        {apiGroups: ['', batch], resources: [secrets, persistentvolumeclaims, cronjobs], verbs: [get, list]},
        {apiGroups: [apps, policy], resources: ['*'], verbs: [get, list, patch]}]}";
    grant(&world, "saver", role, "list pods");
    let refusal = world.run("backup --as saver").output;
    refusal.assert_contains("no node was stopped");
    refusal.assert_contains("delete/get/watch pods");
    assert_eq!(world.read().workloads, world.now.workloads);

    grant(
        &world,
        "saver",
        &refusal[refusal.find("apiVersion").unwrap()..],
        "get pods",
    );
    run_as(&mut world, "saver", "backup --minimal");
}
