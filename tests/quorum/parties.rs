//! Tests two parties with separate clusters, home directories and kubeconfigs. They exchange only one file in each direction.

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::Operator;
use super::plane::{plane, second_plane};

/// Returns the `NodePort` that the API server assigned to a node's port in its external Service.
pub(super) async fn node_port(of: &Operator, node: &str, port: &str) -> u64 {
    let services = of.of_chain("", "Service").await;
    let ports = |service: &Value| service["spec"]["ports"].as_array().cloned().unwrap();
    services
        .iter()
        .filter(|(name, service)| name.contains(node) && service["spec"]["type"] == "NodePort")
        .flat_map(|(_, service)| ports(service))
        .find(|entry| entry["name"] == port)
        .and_then(|entry| entry["nodePort"].as_u64())
        .unwrap_or_else(|| panic!("{node} has no NodePort {port}"))
}

fn fingerprint(said: &str) -> String {
    said.lines()
        .find_map(|line| line.trim().strip_prefix("fingerprint: "))
        .unwrap_or_else(|| panic!("no fingerprint in\n{said}"))
        .to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_parties_join_each_other_by_one_file_each_way() {
    let second = second_plane();
    let (alpha, beta) = (
        Operator::new(plane(), "alpha").await,
        Operator::new(second, "beta").await,
    );
    let flags = "--stack quorum --consensus istanbul --privacy tessera --expose-type NodePort";
    alpha.run(&format!("create demo {flags} --nodes 3"));
    let pods = alpha.of_chain("apps", "StatefulSet").await;
    let from_alpha = alpha.run("export demo --party alpha --host alpha.example");
    from_alpha.assert_lacks("PRIVATE");

    // The second party's chain has the first party's genesis, but its own keys.
    beta.write_file("alpha.yaml", &from_alpha);
    beta.run(&format!("join -f alpha.yaml {flags} --nodes 2"));
    let genesis = alpha.file("genesis.json").await;
    assert_eq!(beta.file("genesis.json").await, genesis);
    let from_beta = beta.run("export demo --party beta --host beta.example");
    assert_eq!(fingerprint(&from_alpha), fingerprint(&from_beta));
    let list = beta.file("permissioned-nodes.json").await;
    for node in ["node0", "node1", "node2"] {
        let port = node_port(&alpha, node, "p2p").await;
        list.assert_contains(&format!("@alpha.example:{port}?"));
    }

    // The first party imports the second party's nodes. Its own pods do not change.
    alpha.write_file("beta.yaml", &from_beta);
    let before = alpha.file("permissioned-nodes.json").await;
    for dry in ["client", "server"] {
        alpha.run(&format!("join -f beta.yaml --dry-run={dry}"));
        assert_eq!(alpha.file("permissioned-nodes.json").await, before, "{dry}");
    }
    alpha.run("join -f beta.yaml");
    let list = alpha.file("permissioned-nodes.json").await;
    for node in ["node0", "node1"] {
        let port = node_port(&beta, node, "p2p").await;
        list.assert_contains(&format!("@beta.example:{port}?"));
    }
    assert_eq!(alpha.file("genesis.json").await, genesis);
    let after = alpha.of_chain("apps", "StatefulSet").await;
    for (name, set) in &pods {
        assert_eq!(set["spec"]["template"], after[name]["spec"]["template"]);
    }
    let again = alpha.run("join -f beta.yaml");
    again.assert_lines_end_with(" unchanged");

    // A third party needs only the second party's file.
    let gamma = Operator::new(plane(), "gamma").await;
    gamma.write_file("beta.yaml", &from_beta);
    gamma.run(&format!("join -f beta.yaml {flags} --nodes 1"));
    assert_eq!(gamma.file("genesis.json").await, genesis);

    // Check the errors for three invalid files. For an edited file, the error names the path of the changed field. For another chain's
    // file, it shows that chain's fingerprint. For this chain's own export, it says so.
    let port = node_port(&beta, "node0", "p2p").await;
    let edited = from_beta.replacen(&format!(":{port}"), ":30000", 1);
    assert_ne!(edited, from_beta);
    alpha.write_file("edited.yaml", &edited);
    let said = alpha.fails("join -f edited.yaml");
    said.assert_contains("/spec/subjects/0/endpoints/");
    said.assert_contains("/address");
    alpha.write_file("own.yaml", &from_alpha);
    alpha
        .fails("join -f own.yaml")
        .assert_contains("was exported from this chain");
    let other = Operator::new(second, "other").await;
    other.run(&format!("create demo {flags} --nodes 3"));
    let from_other = other.run("export demo --party other --host other.example");
    alpha.write_file("other.yaml", &from_other);
    let said = alpha.fails("join -f other.yaml");
    said.assert_contains("/spec/fingerprint");
}

#[tokio::test(flavor = "multi_thread")]
async fn addresses_are_those_that_balancers_gave() {
    let (one, two) = (
        Operator::new(plane(), "balanced").await,
        Operator::new(plane(), "beside").await,
    );
    let flags = "--stack quorum --consensus istanbul --privacy tessera --nodes 2";
    one.run(&format!(
        "create scale {flags} --expose-type LoadBalancer --publish-rpc --publish-privacy"
    ));
    // The load balancer has no address yet. Node ports exist, but the user did not ask to use them.
    let said = one.fails("export scale --party one");
    said.assert_contains("port p2p of node/node0");
    said.assert_contains("balancer");
    let pending = one.run("run endpoints --chain scale");
    pending.assert_starts_with("NODE ");
    pending.assert_contains("   -\n");
    let services = one.of_chain("", "Service").await;
    let outside: Vec<&String> = services
        .keys()
        .filter(|name| name.ends_with("-outside"))
        .collect();
    assert_eq!(outside.len(), 2, "{services:?}");
    for (name, address) in outside.iter().zip([
        json!({"ip": "203.0.113.7"}),
        json!({"hostname": "lb.example"}),
    ]) {
        one.set_load_balancer(&format!("service/{name}"), &address);
    }
    let told = one.run("export scale --party one");
    for address in [
        "203.0.113.7:30303",
        "203.0.113.7:9001",
        "lb.example:30303",
        "lb.example:9001",
    ] {
        assert!(told.contains(address), "{address}\n{told}");
    }
    let shown = one.run("run endpoints --chain scale");
    let shown = shown.split_whitespace().collect::<Vec<_>>().join(" ");
    shown.assert_contains(&format!(
        "node0 ws scale-node0.{}.svc:8546 203.0.113.7:8546",
        one.admin.namespace
    ));
    two.write_file("one.yaml", &told);
    two.run(&format!("join -f one.yaml {flags} --expose-type NodePort"));
    let list = two.file("permissioned-nodes.json").await;
    list.assert_contains("@203.0.113.7:30303?");
    list.assert_contains("@lb.example:30303?");
    let config = two.file("tessera-config.json").await;
    config.assert_contains("http://203.0.113.7:9001");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ingress_gives_addresses_with_and_without_tls() {
    let (one, two) = (
        Operator::new(plane(), "front").await,
        Operator::new(plane(), "back").await,
    );
    one.kubectl(
        &[
            "create",
            "secret",
            "generic",
            "front",
            "--from-literal=tls.key=k",
        ],
        "--from-literal=tls.crt=c",
    );
    let chain = |nodes: &str, expose: &str| {
        let text = json!({
            "apiVersion": "chain.dev/v1alpha1", "kind": "Chain", "metadata": {"name": "front"},
            "spec": {
                "stack": "quorum",
                "options": {"ingress": "one-to-one", "ingressHost": "chain.example",
                    "ingressTlsSecret": "front", "ingressPrivacy": true, "publishRpc": true},
                "services": {"consensus": {"plugin": "qbft"}, "privacy": {"plugin": "tessera"}},
                "nodes": serde_json::from_str::<Value>(nodes).unwrap(),
                "expose": {"type": expose},
            },
        });
        one.write_file("chain.yaml", &text.to_string());
    };
    chain(
        r#"[{"name": "node0", "host": "plain.example"}, {"name": "node1", "host": "fd00::1"}]"#,
        "ClusterIP",
    );
    one.run("create -f chain.yaml");
    let ingresses = one.of_chain("networking.k8s.io", "Ingress").await;
    assert_eq!(ingresses.len(), 2);
    // If a node has only an external host and no port, the exported address uses the node's internal port number.
    let told = one.run("export front --party one");
    for address in [
        "plain.example:30303",
        "[fd00::1]:30303",
        "plain.example:9001",
    ] {
        assert!(told.contains(address), "{address}\n{told}");
    }
    let plain = r#"[{"name": "node0"}, {"name": "node1"}]"#;
    chain(plain, "NodePort");
    one.run("apply -f chain.yaml");
    let shown = one.run("run endpoints --chain front");
    let name_port = node_port(&one, "node0", "rpc").await;
    assert!(
        shown.contains(&format!(":{name_port}")),
        "a node port comes first: {shown}"
    );
    let told = one.run("export front --party one --host nodes.example");
    let p2p = node_port(&one, "node1", "p2p").await;
    told.assert_contains(&format!("nodes.example:{p2p}"));

    // Without external Services, the Ingresses are the only external endpoints.
    chain(plain, "ClusterIP");
    one.run("apply -f chain.yaml");
    let shown = one.run("run endpoints --chain front");
    for address in [
        "https://node0.chain.example/quorum-rpc",
        "wss://node1.chain.example/quorum-ws",
        "node0-tm.chain.example:80",
    ] {
        assert!(shown.contains(address), "{address}\n{shown}");
    }
    let said = one.fails("export front --party one --host nodes.example");
    said.assert_contains("port p2p of node/node0");
    said.assert_lacks("port tm");

    // Other nodes connect through a Service that the user created. They reach the privacy manager through the Ingress, which terminates
    // TLS.
    for node in ["node0", "node1"] {
        let service = one.of_chain("", "Service").await[&format!("front-{node}")].clone();
        let beside = json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": {"name": format!("beside-{node}"), "labels": {"chain.dev/chain": "front"}},
            "spec": {"type": "NodePort", "selector": service["spec"]["selector"],
                "ports": [{"name": "p2p", "port": 30303}]},
        });
        one.write_file("beside.json", &beside.to_string());
        one.kubectl(
            &["create", "-f"],
            one.home.path().join("beside.json").to_str().unwrap(),
        );
    }
    let tls = json!({"spec": {"tls": [{"hosts": ["*.chain.example"], "secretName": "front"}]}});
    for name in ingresses.keys() {
        one.kubectl(
            &["patch", "ingress", name, "--type=merge", "-p"],
            &tls.to_string(),
        );
    }
    let told = one.run("export front --party one --host nodes.example");
    told.assert_contains("https://node0-tm.chain.example:443");
    let p2p = node_port(&one, "node1", "p2p").await;
    two.write_file("one.yaml", &told);
    two.run("join -f one.yaml --consensus qbft --privacy tessera --expose-type NodePort --nodes 1");
    let list = two.file("permissioned-nodes.json").await;
    list.assert_contains(&format!("@nodes.example:{p2p}?"));
    let config = two.file("tessera-config.json").await;
    config.assert_contains("\"https://node1-tm.chain.example:443\"");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_that_leaves_is_no_longer_named_as_a_peer() {
    let (one, two) = (
        Operator::new(plane(), "stay").await,
        Operator::new(plane(), "leave").await,
    );
    let flags = "--stack quorum --consensus qbft --privacy tessera";
    one.run(&format!("create parting {flags} --nodes 2"));
    let alone = one.file("permissioned-nodes.json").await;
    let (genesis, pods) = (
        one.file("genesis.json").await,
        one.of_chain("apps", "StatefulSet").await,
    );
    let export = "--reach cluster";
    two.write_file(
        "one.yaml",
        &one.run(&format!("export parting --party one {export}")),
    );
    two.run(&format!("join -f one.yaml {flags} --nodes 1"));
    let told = two.run(&format!("export parting --party two {export}"));
    one.write_file("two.yaml", &told);
    one.run("join -f two.yaml");
    let together = one.file("permissioned-nodes.json").await;
    assert_ne!(together, alone);

    let said = one.fails("join --remove tow --chain parting");
    said.assert_contains("no party `tow`");
    said.assert_contains("known parties: two");
    one.run("join --remove two --chain parting --dry-run=server");
    assert_eq!(one.file("permissioned-nodes.json").await, together);
    let said = one.fails("join --remove two --chain parting --dry-run=client");
    said.assert_contains("--dry-run=server");
    one.run("join --remove two --chain parting");
    assert_eq!(one.file("permissioned-nodes.json").await, alone);
    assert_eq!(one.file("genesis.json").await, genesis);
    let tessera = one.file("tessera-config.json").await;
    tessera.assert_lacks(&two.admin.namespace);
    let after = one.of_chain("apps", "StatefulSet").await;
    for (name, set) in &pods {
        assert_eq!(set["spec"]["template"], after[name]["spec"]["template"]);
    }
    one.run("export parting --party one --reach cluster")
        .assert_lacks(&two.admin.namespace);
    let again = one.fails("join --remove two --chain parting");
    again.assert_contains("this chain has no other parties");
    // A removed party can join again.
    one.run("join -f two.yaml");
    assert_eq!(one.file("permissioned-nodes.json").await, together);
    let usage = one.output("join --remove two");
    assert_eq!(usage.0, Some(2), "{}", usage.2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chain_in_another_namespace_is_reached_inside_the_cluster() {
    let (one, two) = (
        Operator::new(plane(), "one").await,
        Operator::new(plane(), "two").await,
    );
    one.run("create near --stack quorum --nodes 3");
    let said = one.fails("export near --party one");
    said.assert_contains("--reach cluster");
    two.write_file(
        "one.yaml",
        &one.run("export near --party one --reach cluster"),
    );
    two.run("join -f one.yaml --nodes 1");
    let list = two.file("permissioned-nodes.json").await;
    list.assert_contains(&format!(".{}.svc:30303?", one.admin.namespace));
}

/// Returns the file of a chain whose three nodes share one external host.
fn hosted(consensus: &str, host: &str, more: &str) -> String {
    let node = |index| format!("  - {{name: node{index}, host: {host}}}\n");
    let nodes: String = (0..3).map(node).collect();
    format!(
        "metadata: {{name: demo}}\nspec:\n  stack: quorum\n  services: {{consensus: {consensus}, privacy: tessera}}\n{more}  nodes:\n{nodes}"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_parties_of_qbft_join_and_endpoints_tell_what_the_server_assigned() {
    let second = second_plane();
    let (alpha, beta) = (
        Operator::new(plane(), "qalpha").await,
        Operator::new(second, "qbeta").await,
    );
    let file = hosted("qbft", "alpha.example", "  expose: {type: NodePort}\n");
    alpha.write_file("chain.yaml", &file);
    alpha.run("create -f chain.yaml --publish-rpc");
    let told = alpha.run("run endpoints");
    for port in ["rpc", "ws", "p2p", "tm"] {
        let number = node_port(&alpha, "node1", port).await;
        let line = told
            .lines()
            .find(|line| line.split_whitespace().take(2).eq(["node1", port]));
        let line = line.unwrap_or_else(|| panic!("{port}: {told}"));
        line.assert_ends_with(&format!(" alpha.example:{number}"));
    }
    let from_alpha = alpha.run("export demo --party alpha");
    beta.write_file("alpha.yaml", &from_alpha);
    let flags = "--stack quorum --consensus qbft --privacy tessera --expose-type NodePort";
    beta.run(&format!("join -f alpha.yaml {flags} --nodes 2"));
    let genesis = alpha.file("genesis.json").await;
    assert_eq!(beta.file("genesis.json").await, genesis);
    let from_beta = beta.run("export demo --party beta --host beta.example");
    assert_eq!(fingerprint(&from_alpha), fingerprint(&from_beta));
    alpha.write_file("beta.yaml", &from_beta);
    alpha.run("join -f beta.yaml");
    for (of, at) in [(&alpha, "beta.example"), (&beta, "alpha.example")] {
        let list = of.file("permissioned-nodes.json").await;
        let (other, node) = if at == "beta.example" {
            (&beta, "node1")
        } else {
            (&alpha, "node2")
        };
        let port = node_port(other, node, "p2p").await;
        list.assert_contains(&format!("@{at}:{port}?"));
    }
    assert_eq!(alpha.file("genesis.json").await, genesis);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_of_raft_waits_for_its_number_and_knows_the_founders_by_their_addresses_outside() {
    let second = second_plane();
    let (alpha, beta) = (
        Operator::new(plane(), "ralpha").await,
        Operator::new(second, "rbeta").await,
    );
    let more = "  options: {peersOutside: true}\n  expose: {type: NodePort, port: 30040}\n";
    alpha.write_file("chain.yaml", &hosted("raft", "alpha.example", more));
    alpha.run("create -f chain.yaml");
    let founders = alpha.file("static-nodes.json").await;
    for port in [30042, 30050, 30058] {
        let raft = port + 1;
        let place = format!("@alpha.example:{port}?discport=0&raftport={raft}");
        founders.assert_contains(&place);
    }
    let from_alpha = alpha.run("export demo --party alpha");
    beta.write_file("alpha.yaml", &from_alpha);
    let flags = "--stack quorum --consensus raft --privacy tessera --expose-type NodePort";
    beta.run(&format!("join -f alpha.yaml {flags} --nodes 1"));
    assert_eq!(beta.file("static-nodes.json").await, founders);
    assert_eq!(
        beta.file("genesis.json").await,
        alpha.file("genesis.json").await
    );
    let pod = async || {
        let sets = beta.of_chain("apps", "StatefulSet").await;
        sets["demo-node0"]["spec"]["template"].to_string()
    };
    assert!(pod().await.contains("\"pending\""));

    alpha.write_file(
        "beta.yaml",
        &beta.run("export demo --party beta --host beta.example"),
    );
    alpha.run("join -f beta.yaml");
    assert_eq!(alpha.file("static-nodes.json").await, founders);
    let list = alpha.file("permissioned-nodes.json").await;
    let port = node_port(&beta, "node0", "raft").await;
    list.assert_contains("@beta.example:");
    list.assert_contains(&format!("raftport={port}"));

    // Set the Raft ID that `raft-add` returned on alpha's side.
    beta.run("run raft-number member=node0 number=4");
    let pod = pod().await;
    pod.assert_contains("\"--raftjoinexisting\",\"4\"");
    pod.assert_lacks("\"pending\"");
}
