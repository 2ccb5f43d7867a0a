//! Tests commands without a file: they use the stored configuration, recreate a deleted chain unchanged, and never create a chain
//! because of a typo.

use std::collections::BTreeSet;

use super::*;
use chain_rehearsal::TextAssertions as _;

/// The arguments for a small chain with non-default settings.
const SHOP: &str = "shop --stack quorum --nodes 2 --expose-type ClusterIP";

fn said(tool: &Tool, line: &str) -> (String, String) {
    let output = tool.output(line);
    let (out, said) = (text(&output.stdout), text(&output.stderr));
    assert!(output.status.success(), "{line}\n{out}\n{said}");
    (out, said)
}

fn every_line_ends(out: &str, end: &str) {
    assert!(!out.is_empty());
    assert!(out.lines().all(|line| line.ends_with(end)), "{out}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_chain_comes_back_as_it_was_or_not_at_all() {
    let admin = plane().namespace("revived").await;
    let tool = Tool::new(&admin.namespace);
    tool.run(&format!("create {SHOP}"));
    let vaults = uids(&admin, "", "Secret").await;
    let (_, told) = said(&tool, "delete shop -y");
    told.assert_contains("run: kubectl chain create shop -n ");

    for (line, differs) in [
        (
            "create shop --stack cita-cloud",
            "stack is quorum, not cita-cloud",
        ),
        ("create shop --nodes 3", "nodes is 2, not 3"),
        (
            "create shop --stack quorum --nodes 2 --expose-type NodePort",
            "expose.type is ClusterIP, not NodePort",
        ),
        ("apply shop --nodes 3", "chain `shop` was deleted"),
    ] {
        let told = tool.fails(line, 1);
        for part in [
            differs,
            "but its keys and volumes",
            "kubectl chain create shop",
            "another name",
        ] {
            assert!(told.contains(part), "{line}: {part}\n{told}");
        }
        assert!(!told.contains("--purge"), "{line}: {told}");
    }
    tool.run("get").assert_contains("tombstone");

    let (out, told) = said(&tool, "create shop");
    told.assert_contains("recreating deleted chain shop (quorum");
    out.assert_contains("statefulset.apps/shop-node1 created");
    out.assert_lacks("shop-node2");
    assert_eq!(uids(&admin, "", "Secret").await, vaults);
    // Repeating `create`, as after an interrupted run, changes nothing. Neither does `create` with the matching flags.
    every_line_ends(&tool.run("create shop"), " unchanged");
    every_line_ends(&tool.run(&format!("create {SHOP}")), " unchanged");
    let told = tool.fails("create shop --nodes 3", 1);
    told.assert_contains("`kubectl chain apply shop -n ");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slip_of_the_hand_founds_no_chain() {
    let admin = plane().namespace("slip").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create shop --nodes 1 --expose-type ClusterIP");
    for (line, new) in [
        ("apply", "create NAME"),
        ("apply --nodes 5", "create NAME"),
        ("apply shpo --nodes 5", "create shpo"),
        ("apply shop1", "create shop1"),
        ("apply sho --dry-run=client", "create sho"),
    ] {
        let told = tool.fails(line, 1);
        for way in ["kubectl chain apply shop", new] {
            assert!(told.contains(way), "{line}: {told}");
        }
    }
    assert_eq!(tool.run("get -o name"), "chain/shop\n");
    // An explicit `--stack` or a file does create a chain with a similar name.
    tool.run("apply shop1 --stack cita-cloud --nodes 1 --expose-type ClusterIP");
    std::fs::write(
        tool.path("chain.yaml"),
        "metadata: {name: shop2}\nspec: {nodes: 1, expose: {type: ClusterIP}}\n",
    )
    .unwrap();
    tool.run(&format!("apply -f {}", tool.path("chain.yaml").display()));
    tool.run("apply store --nodes 1 --expose-type ClusterIP");
    assert_eq!(tool.run("get -o name").lines().count(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_labels_stay_and_an_old_file_stops_and_starts_nobody() {
    let admin = plane().namespace("labels").await;
    let tool = Tool::new(&admin.namespace);
    let file = tool.path("chain.yaml");
    let apply = format!("apply -f {}", file.display());
    let chain = |more: &str| {
        format!(
            "metadata: {{name: shop, labels: {{team: blue}}, annotations: {{example.com/on-call: ann}}}}\nspec: {{nodes: 3, expose: {{type: ClusterIP}}{more}}}\n"
        )
    };
    std::fs::write(&file, chain("")).unwrap();
    tool.run(&apply);
    let replicas = async |node: u8| {
        let sets = of_chain(&admin, "apps", "StatefulSet").await;
        let set = &sets[&format!("shop-{node}")];
        assert_eq!(set["metadata"]["labels"]["team"], "blue");
        assert_eq!(set["metadata"]["annotations"]["example.com/on-call"], "ann");
        set["spec"]["replicas"].as_u64().unwrap()
    };
    tool.run("stop node0");
    assert_eq!((replicas(0).await, replicas(1).await), (0, 1));
    // Export the file while node0 is stopped, and apply it while node1 is stopped.
    let export = tool.run("get shop -o yaml");
    export.assert_contains("team: blue");
    export.assert_lacks("stopped");
    tool.run("start node0");
    tool.run("stop node1");
    std::fs::write(&file, &export).unwrap();
    every_line_ends(&tool.run(&apply), " unchanged");
    tool.run("apply shop --controller-log-level debug --allow-quorum-loss");
    assert_eq!((replicas(0).await, replicas(1).await), (1, 0));
    // An explicit `stopped` list in the file takes effect.
    std::fs::write(&file, chain(", stopped: [node0]")).unwrap();
    let said = tool.fails(&apply, 1);
    said.assert_contains("first run `kubectl chain start node1");
    tool.run("start node1");
    // This apply needs `--allow-quorum-loss`. The file omits the log level, which resets that setting and restarts the other nodes too.
    tool.run(&format!("{apply} --allow-quorum-loss"));
    assert_eq!((replicas(0).await, replicas(1).await), (0, 1));
}

/// Runs a command first as a dry run and then for real. Returns the output lines of both runs, without the dry-run suffix.
fn planned_and_done(tool: &Tool, line: &str, dry_run: &str) -> [BTreeSet<String>; 2] {
    let end = match dry_run {
        "client" => " (dry run)",
        _ => " (server dry run)",
    };
    let planned = tool.run(&format!("{line} --dry-run={dry_run}"));
    every_line_ends(&planned, end);
    let lines = |out: &str| out.lines().map(|line| line.replace(end, "")).collect();
    [lines(&planned), lines(&tool.run(line))]
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_planned_is_what_happens() {
    let admin = plane().namespace("planned").await;
    let tool = Tool::new(&admin.namespace);
    tool.run(&format!("create {SHOP}"));
    for dry_run in ["server", "client"] {
        for nodes in [2, 3, 2] {
            let line = format!("apply shop --nodes {nodes}");
            let [planned, done] = planned_and_done(&tool, &line, dry_run);
            assert_eq!(planned, done, "{line} --dry-run={dry_run}");
        }
    }
    let done = tool.run("apply shop --nodes 1 --allow-quorum-loss");
    let kept = "persistentvolumeclaim/shop-node1-data kept";
    done.assert_contains(kept);
    // A dry run of an existing chain uses its existing keys, so it lists no key Secrets.
    let names = tool.run("apply shop --dry-run=client -o name");
    names.assert_contains("statefulset.apps/shop-node0");
    names.assert_lacks("vault");
}
