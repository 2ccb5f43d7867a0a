//! Tests how commands interpret their arguments on running chains.

use super::*;
use chain_rehearsal::TextAssertions as _;

/// Returns the desired replica count of each workload of a chain.
async fn wanted(admin: &Connection, chain: &str) -> BTreeMap<String, i64> {
    let sets = of_chain(admin, "apps", "StatefulSet").await;
    let of = |set: &Value| set["metadata"]["labels"]["chain.dev/chain"] == chain;
    let all = sets.into_iter().filter(|(_, set)| of(set));
    all.map(|(name, set)| (name, set["spec"]["replicas"].as_i64().unwrap()))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chains_name_before_nodes_leads_to_them_and_alone_stops_nobody() {
    let admin = plane().namespace("meant").await;
    let tool = Tool::new(&admin.namespace);
    for line in ["create k --nodes 2", "create other --nodes 1"] {
        tool.run(&format!("{line} --expose-type ClusterIP"));
    }
    let is =
        |zero: i64, one: i64| BTreeMap::from([("k-0".to_owned(), zero), ("k-1".to_owned(), one)]);
    // Both voters are ready, and the quorum needs both. So stopping one of them requires `--allow-quorum-loss`.
    tool.run("stop k node1 --allow-quorum-loss");
    assert_eq!(wanted(&admin, "k").await, is(1, 0));
    let said = tool.fails("stop k", 1);
    said.assert_contains("`k` is the whole chain: all its 2 pods would stop\nhint: to stop the whole chain, run: kubectl chain stop k --all");
    let said = tool.fails("stop k node0 --all", 1);
    said.assert_contains("--all selects the whole chain `k` and cannot be combined with node0");
    assert_eq!(wanted(&admin, "k").await, is(1, 0));
    tool.run("stop k --all");
    assert_eq!(wanted(&admin, "k").await, is(0, 0));
    tool.run("stop k")
        .assert_contains("chain/k unchanged (already stopped)");
    tool.run("start k node0");
    assert_eq!(wanted(&admin, "k").await, is(1, 0));
    tool.run("start k");
    assert_eq!(wanted(&admin, "k").await, is(1, 1));
    assert_eq!(wanted(&admin, "other").await.len(), 1);
    assert!(
        !wanted(&admin, "other")
            .await
            .values()
            .any(|pods| *pods == 0)
    );

    // Other commands parse these arguments in the same way, and ignore the nodes of other chains.
    let said = tool.fails("delete k node0 -y", 1);
    said.assert_contains("hint: to stop the node, run `kubectl chain stop k node0 -n ");
    let said = tool.fails("logs k nobody", 1);
    said.assert_contains("in chain \"k\"");
    let said = tool.fails("run k nothing", 1);
    said.assert_contains("chain `k` has no operation `nothing`");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_claim_that_was_never_bound_can_change_its_class() {
    let admin = plane().namespace("fixed").await;
    let tool = Tool::new(&admin.namespace);
    let create =
        "create disk --nodes 3 --expose-type ClusterIP --storage-class slow --storage-size 2Gi";
    let cause = "storage class `slow` does not exist";
    tool.fails(create, 1).assert_contains(cause);
    assert!(of_chain(&admin, "", "ConfigMap").await.is_empty());

    // This user cannot list StorageClasses, so the command cannot detect the error. It creates the PVCs, which stay unbound.
    plane().user(&admin, "alice", "edit").await;
    tool.run(&format!("{create} --as alice"));
    let diagnosis = text(&tool.output("doctor disk --no-probe").stdout);
    diagnosis.assert_contains(cause);
    diagnosis.assert_lacks("chain logs");
    tool.run("apply disk --storage-class standard --wait --as alice");

    let said = tool.fails("apply disk --storage-class fast", 1);
    said.assert_contains("volumes disk-0-data, disk-1-data, disk-2-data have storage class `standard`, which cannot be changed to `fast`\nhint: keep the class with --storage-class standard");
    said.assert_lacks("rejected");
    said.assert_lacks("Forbidden");
    let said = tool.fails("apply disk --storage-size 1Gi", 1);
    said.assert_contains("have size 2Gi and cannot shrink to 1Gi");
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_applies_the_folder_of_manifests() {
    let admin = plane().namespace("folder").await;
    let tool = Tool::new(&admin.namespace);
    let (folder, org) = (tool.path("out"), format!("{}-a", admin.namespace));
    let shown = folder.display();
    tool.run(&format!(
        "create files --stack fabric --orgs {org} --orderer-org {org}-b --peers 1 --orderers 1 --output-dir {shown}"
    ));
    let bin = std::process::Command::new("tests/controlplane/build")
        .output()
        .unwrap();
    let kubectl = PathBuf::from(text(&bin.stdout).trim()).join("kubectl");
    let output = std::process::Command::new(kubectl)
        .args(["apply", "-R", "-f"])
        .arg(folder.join("manifests"))
        .env("KUBECONFIG", &plane().kubeconfig)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    let there = admin.in_namespace(&org);
    assert_eq!(of_chain(&there, "apps", "StatefulSet").await.len(), 1);
}
