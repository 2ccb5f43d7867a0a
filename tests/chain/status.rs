//! Tests that `status` and `get` compare the stored state with the live cluster and report it correctly.

use chain_cluster::request::Preconditions;
use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::*;

/// Returns a command's exit code, stdout and stderr, even if it fails.
fn said(tool: &Tool, line: &str) -> (i32, String, String) {
    let output = tool.output(line);
    let code = output.status.code().unwrap();
    (code, text(&output.stdout), text(&output.stderr))
}

/// Extracts the command from the only `hint:` in `text`, in the form that [`Tool`] expects.
fn hinted(tool: &Tool, text: &str) -> String {
    let (_, hint) = text.split_once("hint: kubectl chain ").unwrap();
    let (command, rest) = hint.split_once('\n').unwrap();
    assert_eq!(rest, "", "one command mends it all");
    command.replace(&format!(" -n {}", tool.namespace), "")
}

async fn delete(connection: &Connection, group: &str, kind: &str, name: &str) {
    let kind = ApiKind::known(group, kind).unwrap();
    let namespace = &connection.namespace;
    connection
        .delete(&kind, namespace, name, &Preconditions::default())
        .await
        .unwrap();
    for _ in 0..200 {
        let there = connection.get(&kind, namespace, name).await.unwrap();
        if there.is_none() {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(25)).await;
    }
    panic!("{name} does not go");
}

/// Scales a StatefulSet like `kubectl scale`.
async fn scale(connection: &Connection, name: &str, replicas: i32) {
    let api: kube::Api<k8s_openapi::api::apps::v1::StatefulSet> =
        kube::Api::namespaced(connection.client.clone(), &connection.namespace);
    let patch = json!({"spec": {"replicas": replicas}});
    let params = kube::api::PatchParams {
        field_manager: Some("kubectl".to_owned()),
        ..Default::default()
    };
    api.patch_scale(name, &params, &kube::api::Patch::Merge(patch))
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_taken_away_by_hand_is_missed_and_the_hint_mends_it() {
    let admin = plane().namespace("truth").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create st --nodes 3 --expose-type ClusterIP --wait");
    let wide = tool.run("status st -o wide");
    let line = wide.lines().find(|line| line.starts_with("node0")).unwrap();
    assert!(line.contains("rpc=10."), "no endpoint is shown:\n{wide}");

    delete(&admin, "apps", "StatefulSet", "st-2").await;
    delete(&admin, "", "Service", "st-2").await;
    scale(&admin, "st-1", 0).await;
    let (code, shown, _) = said(&tool, "status st");
    assert_eq!(code, 1, "{shown}");
    let row = |name: &str| {
        let line = shown.lines().find(|line| line.starts_with(name)).unwrap();
        let words: Vec<&str> = line.split_whitespace().collect();
        words[2].to_owned()
    };
    shown.assert_contains("1/3 nodes ready");
    assert_eq!(
        (row("node1"), row("node2")),
        ("Scaled".into(), "Missing".into()),
        "{shown}"
    );
    shown.assert_contains("missing: service/st-2, statefulset.apps/st-2");
    let (_, document, _) = said(&tool, "status st -o json");
    let document: Value = serde_json::from_str(&document).unwrap();
    assert_eq!(document["ready"], 1);
    assert_eq!(document["nodes"][2]["status"], "Missing");
    assert_eq!(document["nodes"][1]["isStopped"], false);
    assert_eq!(document["missing"][0]["name"], "st-2");

    tool.run(&format!("{} --wait", hinted(&tool, &shown)));
    let shown = tool.run("status st");
    shown.assert_contains("3/3 nodes ready");
    shown.assert_lacks("hint");
    // Check that `status` shows a node as `Stopped` after the user has run the `stop` command.
    tool.run("stop node1 --chain st");
    wait_until_gone(&admin, "st-1-0").await;
    let shown = tool.run("status st");
    shown.assert_contains("Stopped");
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_that_are_gone_are_named_and_nobody_starts_without_them() {
    let admin = plane().namespace("keys").await;
    plane().user(&admin, "vera", "view").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create keys --nodes 1 --expose-type ClusterIP --wait");
    let vaults = of_chain(&admin, "", "Secret").await;
    let (name, vault) = vaults
        .into_iter()
        .find(|(name, _)| name.contains("node0"))
        .unwrap();
    delete(&admin, "", "Secret", &name).await;

    let (code, shown, _) = said(&tool, "status keys");
    assert_eq!(code, 1);
    let lost = format!("secret/{name} with the keys of node/node0 is missing");
    shown.assert_contains(&lost);
    shown.assert_contains("backup");
    // A user who may not list Secrets gets a note that the keys were not checked, and still sees the rest of the status.
    let (_, shown, notes) = said(&tool, "status keys --as vera");
    shown.assert_lacks(&name);
    notes.assert_contains("no permission to list");
    notes.assert_contains("secrets");

    let told = tool.fails("apply keys", 1);
    told.assert_contains(&lost);
    told.assert_contains("backup");
    tool.fails("stop node0 --chain keys", 1)
        .assert_contains("last known copy of the keys of node/node0");
    let output = tool.output("stop node0 --chain keys --allow-data-loss");
    assert!(
        output.status.success(),
        "a pod can be taken down all the same"
    );
    text(&output.stderr).assert_contains(&lost);
    let told = tool.fails("start node0 --chain keys", 1);
    told.assert_contains(&lost);

    let mut backup = vault;
    let metadata = backup["metadata"].as_object_mut().unwrap();
    metadata
        .retain(|key, _| ["name", "namespace", "labels", "annotations"].contains(&key.as_str()));
    let kind = ApiKind::known("", "Secret").unwrap();
    admin
        .create(&kind, &admin.namespace, &backup)
        .await
        .unwrap();
    tool.run("start node0 --chain keys");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_was_killed_is_seen_as_one_that_was() {
    let admin = plane().namespace("killed").await;
    let tool = Tool::new(&admin.namespace);
    let create = "create dead --nodes 2 --expose-type ClusterIP";
    let stopped = |line: &str, at: &str| {
        let output = tool.command(line).env("CHAIN_CRASH_AT", at).output();
        assert_eq!(output.unwrap().status.code(), Some(86));
    };
    stopped(create, "4");
    for line in ["status", "status dead"] {
        let (code, shown, _) = said(&tool, line);
        assert_eq!(code, 1, "{shown}");
        shown.assert_contains("forming, 0/2 nodes ready");
        shown.assert_contains("was interrupted");
    }
    let (_, listed, notes) = said(&tool, "get");
    listed.assert_contains("forming (create interrupted)");
    notes.assert_contains("hint: ");
    tool.run(&format!("{create} --wait"));
    tool.run("status dead");

    stopped("apply dead --nodes 3", "16");
    let (_, listed, notes) = said(&tool, "get");
    listed.assert_contains("(apply interrupted)");
    tool.run(&format!("{} --wait", hinted(&tool, &notes)));
    let (_, listed, notes) = said(&tool, "get");
    listed.assert_lacks("interrupted");
    assert_eq!(notes, "");
    tool.run("status dead").assert_contains("3/3 nodes ready");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_does_not_answer_fails_the_probe_in_few_words() {
    let admin = plane().namespace("silent").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create quiet --nodes 3 --expose-type ClusterIP --wait");
    let (code, shown, notes) = said(&tool, "status quiet --probe");
    assert_eq!(code, 1, "{shown}\n{notes}");
    shown.assert_contains("node0, node1, node2: ");
    assert_eq!(notes, "", "no progress where there is no terminal");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_an_image_that_is_not_there_is_named_while_it_is_waited_for() {
    let admin = plane().namespace("image").await;
    let tool = Tool::new(&admin.namespace);
    let file = tool.path("chain.yaml");
    let spec = |image: &str| {
        let text = json!({
            "apiVersion": "chain.dev/v1alpha1", "kind": "Chain", "metadata": {"name": "pull"},
            "spec": {"nodes": 2, "expose": {"type": "ClusterIP"},
                "services": {"executor": {"image": image}}},
        });
        std::fs::write(&file, text.to_string()).unwrap();
        format!("-f {} --wait", file.display())
    };
    tool.run(&format!("create {}", spec("x/good:1")));
    let told = tool.fails(&format!("apply {} --timeout 9s", spec("x/nosuch:1")), 1);
    told.assert_contains("ImagePullBackOff");
    let told = tool.fails(&format!("apply {} --timeout 9s", spec("x/nosuch:2")), 1);
    let (_, error) = told.split_once("error: ").unwrap();
    error.assert_lacks("of 1 pods are ready");
}
