//! Tests previewing a change with `diff`, listing it with `history`, and undoing it with `rollback`.

use super::*;
use chain_rehearsal::TextAssertions as _;

/// Returns the rows of `history` with normalized whitespace.
fn rows(tool: &Tool, chain: &str) -> Vec<String> {
    let shown = tool.run(&format!("history {chain} --no-headers"));
    let lines = shown.lines();
    lines
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_change_is_seen_before_remembered_after_and_taken_back() {
    let admin = plane().namespace("back").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create back --nodes 2 --expose-type ClusterIP --wait");
    assert_eq!(tool.run("diff back"), "", "it is as it was applied");

    let output = tool.output("diff back --nodes 3");
    let (shown, plan) = (text(&output.stdout), text(&output.stderr));
    assert_eq!(output.status.code(), Some(1), "{plan}");
    let file = format!(
        "+++ MERGED/apps.v1.StatefulSet.{}.back-2\n",
        admin.namespace
    );
    shown.assert_contains(&file);
    for line in ["plan: add node/node2", "plan: configuration: nodes: 2 -> 3"] {
        plan.assert_contains(line);
    }
    assert!(
        !of_chain(&admin, "apps", "StatefulSet")
            .await
            .contains_key("back-2"),
        "nothing was written"
    );
    // `diff` exits with code 2 on an error, so that scripts can distinguish an error from a difference.
    tool.fails("diff back --release none", 2);
    tool.fails("diff elsewhere.yaml -f elsewhere.yaml", 2);

    let program = tool.path("shows-less");
    std::fs::write(&program, "#!/bin/sh\nls \"$2\"\nexit 1\n").unwrap();
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&program, mode).unwrap();
    let output = tool
        .command("diff back --nodes 3")
        .env("KUBECTL_EXTERNAL_DIFF", &program)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    let shown = text(&output.stdout);
    shown.assert_contains(&format!("v1.Service.{}.back-2\n", admin.namespace));

    tool.run("apply back --nodes 3 --wait");
    let history = rows(&tool, "back");
    assert!(history[0].starts_with("1 ") && history[0].ends_with("create created"));
    let last = history.last().unwrap();
    last.assert_contains(" apply nodes: 2 -> 3");
    tool.run("history back --revision 1")
        .assert_contains("nodes: 2\n");
    let unknown = tool.fails("history back --revision 99", 1);
    unknown.assert_contains("no revision 99");

    let vaults = uids(&admin, "", "Secret").await;
    let output = tool.output("diff back --revision 1");
    assert_eq!(output.status.code(), Some(1));
    text(&output.stderr).assert_contains("plan: remove node/node2");
    let output = tool.output("rollback back");
    let said = text(&output.stderr);
    assert!(output.status.success(), "{said}");
    said.assert_contains("plan: keep keys");
    let sets = of_chain(&admin, "apps", "StatefulSet").await;
    assert!(sets.keys().eq(["back-0", "back-1"]), "{:?}", sets.keys());
    assert_eq!(
        uids(&admin, "", "Secret").await,
        vaults,
        "keys never go back"
    );
    let history = rows(&tool, "back");
    let last = history.last().unwrap();
    last.assert_contains(" rollback to 1 nodes: 3 -> 2");

    let notes = || text(&tool.output("history back").stderr);
    notes().assert_lacks("not listed");
    for _ in 0..6 {
        tool.run("stop back --all");
        tool.run("start back --all");
    }
    notes().assert_contains("some revisions are not listed");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_restart_order_lists_a_group_with_one_node() {
    let admin = plane().namespace("alone").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create alone --stack evm --nodes 1");
    let output = tool.output("diff alone --image-pull-secret other");
    text(&output.stderr).assert_contains("plan: restart order: node0\n");
}
