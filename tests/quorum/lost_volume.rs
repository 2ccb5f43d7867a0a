//! Tests two rules. A node that lost its volume is reported as broken until `repair` has run. And no command counts a terminating pod as a
//! voter.

use super::Operator;
use super::plane::{plane, wait_until_gone};
use chain_rehearsal::TextAssertions as _;

/// Deletes the PVCs and the pod of a node.
async fn lose_volumes(operator: &Operator, workload: &str) {
    let claims = operator.of_chain("", "PersistentVolumeClaim").await;
    for claim in claims.keys().filter(|name| name.starts_with(workload)) {
        operator.kubectl(&["delete", "pvc", "--wait=false"], claim);
    }
    // Do not wait for the deletion: the StatefulSet recreates the pod under the same name, so kubectl could wait forever. Kubernetes
    // deletes the PVCs only after the old pod has terminated.
    operator.kubectl(&["delete", "pod", "--wait=false"], &format!("{workload}-0"));
    for claim in claims.keys().filter(|name| name.starts_with(workload)) {
        operator.kubectl(&["delete", "pvc", "--ignore-not-found"], claim);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_lost_private_state_is_reported_until_the_user_accepts_the_loss() {
    let one = Operator::new(plane(), "lost").await;
    one.run("create p --stack quorum --consensus qbft --nodes 2 --privacy tessera --wait");
    lose_volumes(&one, "p-node1").await;
    let repair = format!(
        "kubectl chain repair node1 --chain p -n {}",
        one.admin.namespace
    );
    let reports_repair = |line: &str| {
        let (code, stdout, stderr) = one.output(line);
        assert_eq!(code, Some(1), "{line}\n{stdout}{stderr}");
        assert!(
            format!("{stdout}{stderr}").contains(&repair),
            "{line}\n{stdout}{stderr}"
        );
    };
    reports_repair("status p");

    // Count the PVCs, to check that nothing changes until the user has seen and accepted the data loss.
    let claims = one.of_chain("", "PersistentVolumeClaim").await.len();
    let plan = one.run("repair node1 --dry-run");
    plan.assert_starts_with("node1: cannot be recovered: ");
    plan.assert_contains("private");
    one.fails("repair node1")
        .assert_contains(&format!("{repair} -y"));
    assert_eq!(
        one.of_chain("", "PersistentVolumeClaim").await.len(),
        claims
    );

    // The pod becomes ready on an empty volume, which must not look healthy.
    for line in ["apply p --wait", "status p", "doctor p"] {
        reports_repair(line);
    }
    one.run("repair node1 -y")
        .assert_ends_with("node1 repaired\n");
    one.run("status p");
    assert_eq!(one.run("repair p node1"), "node1 needs no repair\n");
    one.fails("repair node7")
        .assert_contains("`node7` not found in the chain");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_terminating_pod_is_no_running_voter() {
    let one = Operator::new(plane(), "dying").await;
    one.run("create t --stack quorum --consensus qbft --nodes 4 --wait");
    let finalizers = |list: &str| {
        let patch = format!(r#"{{"metadata": {{"finalizers": {list}}}}}"#);
        one.kubectl(&["patch", "pod", "t-node3-0", "--type=merge", "-p"], &patch);
    };
    finalizers(r#"["chain.dev/test"]"#);
    one.run("stop node3");
    // Mark the terminating pod as ready, as a real kubelet does until the pod's containers have exited.
    let ready =
        r#"{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}"#;
    one.kubectl(
        &[
            "patch",
            "pod",
            "t-node3-0",
            "--subresource=status",
            "--type=merge",
            "-p",
        ],
        ready,
    );
    let stderr = one.fails("stop node0");
    stderr.assert_contains("node3 is already down");
    finalizers("null");
    wait_until_gone(&one.admin, "t-node3-0").await;

    // Without a quorum, the health checks fail although every pod that should run is ready.
    one.run("stop node0 --allow-quorum-loss");
    let (code, stdout, _) = one.output("doctor t");
    assert_eq!(code, Some(1), "{stdout}");
    stdout.assert_contains("no quorum: 3 of 4 validators must run; stopped: node0, node3");
    one.fails("doctor t --no-probe");
    one.run("stop t --all");
    let (code, stdout, _) = one.output("status t --probe");
    assert_eq!(code, Some(1), "{stdout}");
    stdout.assert_contains("the chain is stopped");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_votes_is_not_removed() {
    let one = Operator::new(plane(), "voter").await;
    one.run("create f --stack quorum --consensus qbft --nodes 5");
    let stderr = one.fails("apply f --nodes 4");
    stderr.assert_contains("node4 is one of 5 validators");
    stderr.assert_contains("remove-validator");
    assert_eq!(one.of_chain("apps", "StatefulSet").await.len(), 5);
    one.run("apply f --nodes 4 --allow-quorum-loss");
}
