//! Tests which revision `rollback` selects, and the advice that commands give after a failed change.

use super::*;
use chain_rehearsal::TextAssertions as _;

fn history(tool: &Tool) -> Vec<Value> {
    let history: Value = serde_json::from_str(&tool.run("history -o json")).unwrap();
    history["items"].as_array().unwrap().clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_stop_start_and_a_grown_volume_do_not_get_in_the_way() {
    let admin = plane().namespace("undo").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create undo --nodes 1 --expose-type ClusterIP --storage-size 1Gi --wait");
    tool.run("stop undo --all");
    let error = tool.fails("rollback undo", 1);
    error.assert_contains("no earlier configuration");

    tool.run("apply undo --kms-image kms:second --storage-size 2Gi");
    for _ in 0..6 {
        tool.run("start undo --all");
        tool.run("stop undo --all");
    }
    let revisions = history(&tool);
    assert_eq!(revisions.len(), 12, "two changes, and ten other revisions");
    assert_eq!(revisions[0]["revision"], 1);

    tool.run("rollback undo");
    let file = tool.run("get undo -o yaml");
    file.assert_lacks("kms:second");
    file.assert_contains("size: 2Gi");
    assert_eq!(history(&tool).last().unwrap()["command"], "rollback to 1");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_image_is_marked_and_rolled_back() {
    let admin = plane().namespace("bad").await;
    let tool = Tool::new(&admin.namespace);
    tool.run(
        "create bad --nodes 3 --expose-type ClusterIP --wait --as ann --as-group system:masters",
    );
    assert_eq!(history(&tool)[0]["user"], "ann");
    tool.run("history").assert_contains(" ann ");

    let rollback = format!("kubectl chain rollback bad 1 -n {}\n", admin.namespace);
    for line in [
        "apply bad --kms-image nosuch:1 --timeout 5s",
        "status",
        "get",
        "history",
        "doctor --no-probe",
    ] {
        let output = tool.output(line);
        let printed = text(&[output.stdout, output.stderr].concat());
        assert!(printed.contains(&rollback), "{line}\n{printed}");
        assert!(
            !printed.contains("kubectl chain apply"),
            "{line}\n{printed}"
        );
    }
    tool.run("history").assert_contains("apply (failed)");
    tool.run("rollback bad 1 --wait");
    let error = tool.fails("rollback bad", 1);
    error.assert_contains("no earlier configuration");

    let error = tool.fails(
        "apply bad --kms-image nosuch:2 --timeout 20s --rollback-on-failure",
        1,
    );
    error.assert_contains("was rolled back to revision 3");
    let failed: Vec<Value> = history(&tool)
        .iter()
        .map(|row| row["failed"].clone())
        .collect();
    assert_eq!(failed, [false, true, false, true, false]);
    tool.run("get bad -o yaml").assert_lacks("nosuch");
    tool.run("status");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_names_the_port_that_it_publishes() {
    let admin = plane().namespace("rollback-publishes").await;
    let tool = Tool::new(&admin.namespace);
    tool.run(
        "create demo --stack evm --nodes 1 --expose-type NodePort --publish-rpc --rpc-auth=false",
    );
    let bundle = text(
        &tool
            .output("export demo --party alpha --host 192.0.2.1")
            .stdout,
    );
    assert!(bundle.contains("node0") && !bundle.contains("rpc-client"));
    tool.run("apply demo --publish-rpc=false");
    let output = tool.output("rollback demo");
    tool.run("delete demo --purge -y");
    text(&output.stderr).assert_contains("opening: spec.options.publishRpc is true");
}
