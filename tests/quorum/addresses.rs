//! Tests updated bundles from other parties, the removal of parties, and the settings of external Services.

use chain_model::state::bundle::Bundle;
use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::Operator;
use super::bundles::messages;
use super::plane::plane;

async fn arguments(user: &Operator) -> String {
    let sets = user.of_chain("apps", "StatefulSet").await;
    let set = sets.values().next().unwrap();
    set["spec"]["template"]["spec"]["containers"][0]["args"].to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_is_known_by_its_id_and_its_bundles_have_an_order() {
    let alpha = Operator::new(plane(), "order-a").await;
    let beta = Operator::new(plane(), "order-b").await;
    alpha.run("create order --stack evm --nodes 1 --expose-type NodePort --expose-peers-only");
    for host in ["https://alpha.example", "alpha.example:30303"] {
        alpha
            .fails(&format!("export --host {host}"))
            .assert_contains("expected a hostname");
    }
    let monday = alpha.run("export --party alpha --host 192.0.2.5");
    beta.write_file("monday.yaml", &monday);
    beta.write_file(
        "friday.yaml",
        &alpha.run("export --party mill --host 192.0.2.77"),
    );

    beta.fails("join -f monday.yaml --party Alpha_1")
        .assert_contains("invalid party name");
    beta.write_file("ours.yaml", "spec: {nodes: [{name: east}]}");
    beta.fails("create -f monday.yaml -f ours.yaml")
        .assert_contains("join -f monday.yaml -f ours.yaml");
    for _ in 0..2 {
        beta.run("join -f monday.yaml -f ours.yaml")
            .assert_contains("order-east");
    }
    beta.fails("join -f monday.yaml --storage-size 50Gi")
        .assert_contains("storage.size");
    beta.fails("join --remove alpha --chain order --nodes 2")
        .assert_contains("changes no setting");

    let plan = messages(&beta, "join -f friday.yaml");
    plan.assert_contains("knows `mill` as party `alpha`");
    plan.assert_contains("plan: party alpha: move node0 from 192.0.2.5:");
    beta.run("history order")
        .assert_contains("the nodes of another party");
    beta.fails("join -f monday.yaml")
        .assert_contains("is older than");
    let list = beta.file("nodes.json").await;
    assert_eq!(
        (
            list.matches("192.0.2.77").count(),
            list.contains("192.0.2.5")
        ),
        (1, false)
    );

    // A bundle from an earlier release has no timestamp.
    let mut old = serde_yaml::from_str::<Bundle>(&monday).unwrap().spec;
    old.subjects[0].facts.remove("chain.dev/time").unwrap();
    beta.write_file(
        "old.yaml",
        &json!(Bundle::new("order", "alpha", old)).to_string(),
    );
    messages(&beta, "join -f old.yaml").assert_contains("may be older");

    let wrapped: Vec<String> = monday.lines().map(|line| format!("> {line}")).collect();
    for damaged in [
        wrapped.join("\n"),
        format!("{monday}\n-- \nAnn: Mill: IT\n"),
    ] {
        beta.write_file("mail.txt", &damaged);
        beta.fails("join -f mail.txt")
            .assert_contains("ask the other party for a new copy");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_besu_refuses_a_removed_party_until_it_joins_again() {
    let alpha = Operator::new(plane(), "ban-a").await;
    let beta = Operator::new(plane(), "ban-b").await;
    alpha
        .run("create ban --stack evm --nodes 1 --expose-type NodePort --client-permissioned=false");
    beta.write_file(
        "alpha.yaml",
        &alpha.run("export --party alpha --host 192.0.2.1"),
    );
    beta.run("join -f alpha.yaml --nodes 1");
    let bundle = beta.run("export --party beta --reach cluster");
    alpha.write_file("beta.yaml", &bundle);
    alpha.run("join -f beta.yaml");

    // Export the chain for a second partner in the same cluster. The first partner still needs the external addresses, so a change that
    // removes them must still be refused.
    alpha.run("export --reach cluster");
    alpha
        .fails("apply ban --expose-type ClusterIP")
        .assert_contains("could not connect");

    // A partner who does not use `kubectl chain` gets the same genesis file, and the external address.
    let nodes: Value = alpha
        .run("export --host 192.0.2.1 -o static-nodes")
        .parse()
        .unwrap();
    nodes[0].as_str().unwrap().assert_contains("@192.0.2.1:3");
    assert_eq!(
        alpha.run("run genesis").trim(),
        alpha.file("genesis.json").await.trim()
    );

    let bundle: Bundle = serde_yaml::from_str(&bundle).unwrap();
    let key = bundle.spec.subjects[0].facts["client"]["nodeId"]
        .as_str()
        .unwrap();
    let removal = messages(&alpha, "join --remove beta --chain ban");
    removal.assert_contains("--client-permissioned=true");
    removal.assert_contains("; restart ");
    removal.assert_lacks("restart no nodes");
    arguments(&alpha)
        .await
        .assert_contains(&format!("--banned-node-ids={key}"));
    alpha.run("join -f beta.yaml");
    arguments(&alpha).await.assert_lacks("banned");

    alpha.run("apply ban --client-permissioned=true --allow-quorum-loss");
    let before = arguments(&alpha).await;
    before.assert_contains("--max-peers=0");
    messages(&alpha, "join --remove beta --chain ban").assert_contains("restart no nodes");
    assert_eq!(arguments(&alpha).await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn load_balancers_get_source_ranges_and_are_compared_with_their_hosts() {
    let user = Operator::new(plane(), "ranges").await;
    let expose = json!({
        "type": "LoadBalancer", "sourceRanges": ["192.0.2.0/24"], "annotations": {"a": "all", "b": "all"},
        "nodes": {"node1": {"sourceRanges": ["198.51.100.7/32"], "annotations": {"b": "own"}}, "nod2": {}},
    });
    let nodes = json!([{"host": "203.0.113.7"}, {}, {}]);
    let patch = json!({"target": {"kind": "Service", "name": "*-outside"}, "patch": {"spec": {"externalTrafficPolicy": "Local"}}});
    let spec = json!({"stack": "evm", "nodes": nodes, "expose": expose, "patches": [patch]});
    user.write_file("chain.yaml", &json!({"spec": spec}).to_string());
    messages(&user, "create ranges -f chain.yaml")
        .assert_contains("`expose.nodes.nod2` has no effect");
    let services = user.of_chain("", "Service").await;
    for (node, range, annotation) in [
        ("node1", "198.51.100.7/32", "own"),
        ("node2", "192.0.2.0/24", "all"),
    ] {
        let (inside, outside) = (
            &services[&format!("ranges-{node}")],
            &services[&format!("ranges-{node}-outside")],
        );
        assert_eq!(outside["spec"]["loadBalancerSourceRanges"], json!([range]));
        assert_eq!(outside["spec"]["externalTrafficPolicy"], "Local");
        let annotations = &outside["metadata"]["annotations"];
        assert_eq!(
            (&annotations["a"], &annotations["b"]),
            (&json!("all"), &json!(annotation))
        );
        assert_ne!(
            inside["spec"]["selector"], outside["spec"]["selector"],
            "AKS Automatic denies this"
        );
    }

    for node in 0..3 {
        let address = json!({"ip": format!("203.0.113.{}", 8 + node)});
        user.set_load_balancer(&format!("service/ranges-node{node}-outside"), &address);
    }
    let mismatch =
        "node0 has the `host` 203.0.113.7, but its load balancer has the address 203.0.113.8";
    for line in ["apply ranges", "export"] {
        messages(&user, line).assert_contains(mismatch);
    }
    let doctor = || user.output("doctor --no-probe -o json").1;
    doctor().assert_contains("address-mismatch");
    user.run("export --host 203.0.113.7");
    doctor().assert_lacks("address-mismatch");
}

#[tokio::test(flavor = "multi_thread")]
async fn join_keeps_the_settings_of_a_chain_in_a_folder() {
    let alpha = Operator::new(plane(), "folder-a").await;
    let beta = Operator::new(plane(), "folder-b").await;
    for chain in ["kept", "other"] {
        alpha.run(&format!(
            "create {chain} --stack evm --nodes 1 --expose-type NodePort --expose-peers-only"
        ));
        let bundle = alpha.run(&format!("export {chain} --party alpha --host 192.0.2.5"));
        beta.write_file(&format!("{chain}.yaml"), &bundle);
    }
    alpha
        .fails("export kept --host 0.0.0.0")
        .assert_contains("cannot connect to this address");
    messages(&alpha, "export kept --host 127.0.0.1").assert_contains("instead of 192.0.2.5");

    messages(
        &beta,
        "join -f kept.yaml --nodes 5 --storage-size 77Gi --client-chain-id 5 --output-dir out",
    )
    .assert_contains("the option `chainId` is 5");
    let settings = || beta.run("apply kept --output-dir out -o spec");
    let before = settings();
    before.assert_contains("77Gi");
    beta.run("join -f kept.yaml --output-dir out");
    assert_eq!(settings(), before);
    beta.fails("join -f other.yaml --chain kept --output-dir out")
        .assert_contains("fingerprint");
    beta.run("join --remove alpha --chain kept --output-dir out --allow-quorum-loss");
    assert_eq!(settings(), before);
    beta.fails("join --remove alpha --chain kept --output-dir out")
        .assert_contains("alpha");
}
