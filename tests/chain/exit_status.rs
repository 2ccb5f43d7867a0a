//! Tests that a command fails if the chain cannot do what the command promises.

use chain_rehearsal::TextAssertions as _;

use super::*;
use crate::support::operator::Operator;

#[tokio::test(flavor = "multi_thread")]
async fn every_wait_fails_if_no_node_responds_and_the_revision_has_not_failed() {
    let user = Operator::new(plane(), "silent").await;
    user.run("create e --stack evm --nodes 1 --wait");
    for line in ["apply e --wait", "start e --all --wait", "wait e"] {
        let mut command = user.command(&format!("{line} --timeout 2s"));
        let result = command.env_remove("CHAIN_TEST_EMPTY_PODS").assert().code(1);
        let output = result.get_output();
        let printed = text(&output.stdout) + &text(&output.stderr);
        printed.assert_contains("no node responds");
        printed.assert_lacks("is ready");
    }
    user.run("wait e --for=condition=NodesReady");
    user.run("history e").to_lowercase().assert_lacks("failed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_halt_by_stopped_nodes_fails_status_and_wait() {
    let user = Operator::new(plane(), "halts").await;
    user.run("create e --stack evm --nodes 4 --wait");
    user.run("stop e node2 node3 --allow-quorum-loss");
    for line in ["apply e --wait", "wait e", "status e"] {
        let (code, out, messages) = user.output(line);
        assert_eq!(code, Some(1), "{line}");
        (out + &messages).assert_contains("kubectl chain start node2 node3");
    }
    user.run("history e").to_lowercase().assert_lacks("failed");
    user.run("stop e --all");
    user.fails("status e");
    user.run("start e --all --wait");
    user.run("status e");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_fails_like_the_real_command() {
    let user = Operator::new(plane(), "dry").await;
    user.run("create e --stack evm --nodes 4 --wait");
    for mode in ["", "--dry-run=client", "--dry-run=server"] {
        user.fails(&format!("apply e --nodes 1 {mode}"))
            .assert_contains("quorum");
    }
    user.run("apply e --nodes 5 --dry-run=client");
}
