//! How applications reach Besu and GoQuorum: the access policy, API keys and RPC nodes.

use std::collections::BTreeMap;

use serde::Deserialize as _;
use serde_json::json;

use super::*;

/// The objects of a new chain, and the messages of `create`.
struct Chain(Vec<Value>, String);

impl Chain {
    fn new(spec: &str, flags: &str) -> Self {
        let home = tempdir().unwrap();
        std::fs::write(home.path().join("chain.yaml"), format!("spec: {{{spec}}}")).unwrap();
        let line = format!("create demo -f chain.yaml {flags} --dry-run=client -o json");
        let (objects, messages) = run(&home, &line, 0);
        let objects: Value = serde_json::from_str(&objects).unwrap();
        Self(items(&objects["items"]).cloned().collect(), messages)
    }

    fn spec(&self, kind: &str, name: &str) -> &Value {
        let is_it = |object: &&Value| {
            object["kind"] == kind && object["metadata"]["name"] == format!("demo-{name}")
        };
        self.0
            .iter()
            .find(is_it)
            .map_or(&Value::Null, |object| &object["spec"])
    }

    fn pod(&self, node: &str) -> &Value {
        &self.spec("StatefulSet", node)["template"]["spec"]
    }

    fn proxy(&self, node: &str) -> BTreeMap<&str, &str> {
        let proxy = items(&self.pod(node)["initContainers"])
            .find(|container| container["name"] == "rpc-proxy");
        let variables = items(&proxy.unwrap()["env"]);
        variables
            .map(|entry| {
                (
                    entry["name"].as_str().unwrap(),
                    entry["value"].as_str().unwrap(),
                )
            })
            .collect()
    }

    fn flags(&self, node: &str, prefix: &str) -> Vec<&str> {
        let words = items(&self.pod(node)["containers"][0]["args"]).filter_map(Value::as_str);
        words.filter(|word| word.starts_with(prefix)).collect()
    }

    /// Returns the nodes to which each port of the Service `demo-rpc` leads.
    fn serving(&self, nodes: &[&'static str]) -> Vec<Vec<&'static str>> {
        let has = |node: &str, name: &Value| {
            items(&self.pod(node)["containers"][0]["ports"]).any(|port| port["name"] == *name)
        };
        let ports = items(&self.spec("Service", "rpc")["ports"]);
        ports
            .map(|port| {
                nodes
                    .iter()
                    .copied()
                    .filter(|node| has(node, &port["targetPort"]))
                    .collect()
            })
            .collect()
    }
}

#[test]
fn no_setting_widens_websocket_beyond_the_policy() {
    for client in [
        "options: {extraArgs: ['--rpc-ws-api=TRACE,UNKNOWN']}",
        "env: [{name: BESU_RPC_WS_API, valueFrom: {secretKeyRef: {name: apis, key: list}}}]",
    ] {
        let chain = Chain::new(
            &format!("stack: evm, services: {{client: {{{client}}}}}"),
            "",
        );
        assert_eq!(
            chain.flags("node0", "--rpc-ws-api"),
            ["--rpc-ws-api=ETH,NET,WEB3,TXPOOL"]
        );
        chain.1.assert_contains("WebSocket does not serve");
    }
    let open = Chain::new(
        "stack: evm",
        "--rpc-admin --client-extra-args=--rpc-ws-api=QBFT",
    );
    open.1
        .assert_contains("WebSocket serves QBFT on every address");
}

#[test]
fn a_node_serves_only_its_own_list_even_with_rpc_admin() {
    let nodes = "nodes: [{name: a}, {name: b, options: {rpcApis: [net, qbft]}}]";
    let chain = Chain::new(
        &format!("stack: evm, {nodes}"),
        "--rpc-admin --client-graphql",
    );
    assert_eq!(
        chain.flags("a", "--rpc-http-host"),
        ["--rpc-http-host=0.0.0.0"]
    );
    assert_eq!(
        chain.flags("b", "--rpc-http-host"),
        ["--rpc-http-host=127.0.0.1"]
    );
    assert_eq!(chain.flags("b", "--rpc-ws-api"), ["--rpc-ws-api=NET"]);
    assert_eq!(
        chain.flags("b", "--graphql-http-enabled"),
        ["--graphql-http-enabled=false"]
    );
    assert_eq!(
        ["RPC_APIS", "ONLY_RPC_APIS"].map(|name| chain.proxy("b")[name]),
        ["net,qbft", "true"]
    );
}

#[test]
fn rpc_nodes_get_all_applications() {
    let flags = "--nodes 1 --rpc-nodes 2 --ingress one-to-one --ingress-host a.example --expose-type NodePort --publish-rpc";
    for (stack, closed) in [
        ("evm", "--rpc-ws-enabled=false"),
        ("quorum", "--ws.addr=127.0.0.1"),
    ] {
        let chain = Chain::new(&format!("stack: {stack}"), flags);
        assert_eq!(
            chain.serving(&["node0", "rpc0", "rpc1"]),
            vec![["rpc0", "rpc1"]; 4]
        );
        assert_eq!(chain.flags("node0", closed), [closed]);
        assert_eq!(
            [
                chain.proxy("node0").get("RPC_APIS"),
                chain.proxy("node0").get("WEBSOCKET")
            ],
            [None, None]
        );
        let published = |node: &str| {
            let ports = items(&chain.spec("Service", &format!("{node}-outside"))["ports"]);
            json!([
                ports.map(|port| &port["targetPort"]).next(),
                chain.spec("Ingress", node).is_object()
            ])
        };
        assert_eq!(
            ["node0", "rpc0"].map(published),
            [json!([30303, false]), json!([8565, true])]
        );
    }
    let observer = Chain::new(
        "stack: evm, nodes: [{name: a}, {name: b, options: {validator: false}}]",
        "",
    );
    assert_eq!(observer.serving(&["a", "b"]), [["a", "b"], ["a", "b"]]);
}

#[test]
fn the_production_profile_adds_rpc_nodes_where_they_work() {
    for (flags, has_them) in [
        ("", true),
        ("--privacy tessera", false),
        ("--consensus raft", false),
    ] {
        let chain = Chain::new("stack: quorum", &format!("--profile production {flags}"));
        assert_eq!(chain.pod("rpc1").is_object(), has_them, "{flags}");
    }
}

#[test]
fn what_a_chain_cannot_enforce_is_refused() {
    for (flags, reason) in [
        (
            "--rpc-nodes 1 --privacy tessera",
            "without a privacy manager",
        ),
        ("--rpc-nodes 1 --consensus raft", "every node is a member"),
        ("--rpc-nodes 1 --rpc-proxy=false", "need the RPC proxy"),
        (
            "--ingress one-to-many --rpc-proxy=false",
            "--rpc-auth=false",
        ),
    ] {
        let line = format!("create demo --stack quorum {flags} --dry-run=client");
        run(&tempdir().unwrap(), &line, 1).1.assert_contains(reason);
    }
}

/// Applies flags to the chain in the folder `out`. Returns its workloads by name, and the digests of its API keys.
fn applied(home: &TempDir, flags: &str) -> (BTreeMap<String, Value>, Vec<String>) {
    run(home, &format!("apply demo {flags} --output-dir out"), 0);
    let read = |name: &str| std::fs::read_to_string(home.path().join("out").join(name)).unwrap();
    let (manifest, digests) = (read("demo.yaml"), read("evm/demo/rpc-proxy-digests"));
    let objects = serde_yaml::Deserializer::from_str(&manifest)
        .map(|object| Value::deserialize(object).unwrap());
    let workloads = objects.filter(|object| object["kind"] == "StatefulSet");
    let workloads = workloads.map(|set| {
        (
            set["metadata"]["name"].as_str().unwrap().to_owned(),
            set["spec"].clone(),
        )
    });
    (
        workloads.collect(),
        digests.lines().map(str::to_owned).collect(),
    )
}

#[test]
fn a_revoked_key_never_returns_and_no_node_restarts() {
    let home = tempdir().unwrap();
    let (pods, none) = applied(&home, "--stack evm --nodes 1");
    let both = applied(
        &home,
        "--expose-type NodePort --publish-rpc --rpc-clients a,b",
    );
    let revoked = applied(&home, "--rpc-clients a");
    let again = applied(&home, "--rpc-clients a,b");
    assert_eq!([none.len(), both.1.len(), again.1.len()], [0, 2, 2]);
    assert_eq!(revoked.1, both.1[..1]);
    assert_eq!(again.1[0], both.1[0]);
    assert_ne!(again.1[1], both.1[1]);
    let key = |name: &str| {
        std::fs::read(
            home.path()
                .join(format!("out/evm/demo/rpc-clients/{name}/api-key")),
        )
        .unwrap()
    };
    assert_ne!(key("a"), key("b"));
    assert!(
        [both.0, revoked.0, again.0]
            .iter()
            .all(|later| *later == pods)
    );
}

#[test]
fn a_new_validator_never_gets_the_identity_of_an_rpc_node() {
    let home = tempdir().unwrap();
    applied(&home, "--stack evm --nodes 4 --rpc-nodes 2");
    let (pods, _) = applied(&home, "--nodes 5 --rpc-nodes 1");
    assert_eq!(
        pods.keys().skip(4).collect::<Vec<_>>(),
        ["demo-node6", "demo-rpc0"]
    );
}

#[test]
fn closing_enforces_keys_only_if_no_application_needs_them_first() {
    let old =
        "stack: evm, expose: {type: NodePort}, options: {rpcAuth: false, exposePeersOnly: false}";
    for (flags, is_enforced) in [("", true), ("--publish-rpc", false)] {
        let home = unanswered(old);
        let (_, keys) = applied(&home, &format!("--old-defaults close {flags}"));
        assert_eq!(stored(&home)["options"]["rpcAuth"], is_enforced);
        assert_eq!(keys.len(), usize::from(!is_enforced));
    }
}

#[test]
fn an_rpc_node_of_clique_is_locked_and_serves_websocket() {
    let chain = Chain::new(
        "stack: quorum",
        "--consensus clique --nodes 1 --rpc-nodes 1",
    );
    assert_eq!(
        ["node0", "rpc0"].map(|node| chain.flags(node, "--unlock").len()),
        [1, 0]
    );
    assert_eq!(chain.proxy("rpc0")["WEBSOCKET"], "true");
}

#[test]
fn the_peer_list_of_besu_stays_open_unless_its_peers_are_observed() {
    let home = unanswered("stack: evm, services: {client: {options: {permissioned: false}}}");
    let messages = run(&home, "apply demo --old-defaults close --output-dir out", 0).1;
    messages.assert_contains("the peers cannot be observed");
    assert_eq!(
        stored(&home)["services"]["client"]["options"]["permissioned"],
        false
    );
}

#[test]
fn a_chain_from_a_take_over_gets_its_network_policy_with_its_peer_list() {
    for (flag, has_policy) in [("", false), ("--client-permissioned", true)] {
        let home = tempdir().unwrap();
        let run = |stopped: bool, line: &str| {
            let spec = format!(
                "metadata: {{name: demo}}\nspec: {{stack: evm, nodes: 1, stopped: {stopped}, options: {{networkPolicy: false}}, \
                 services: {{client: {{options: {{dataAtRoot: true, permissioned: false}}}}}}}}"
            );
            std::fs::write(home.path().join("chain.yaml"), spec).unwrap();
            applied(&home, &format!("-f chain.yaml {line}"));
        };
        run(true, "");
        run(false, &format!("--old-defaults close {flag}"));
        let objects = std::fs::read_to_string(home.path().join("out/demo.yaml")).unwrap();
        assert_eq!(objects.contains("kind: NetworkPolicy"), has_policy);
    }
}

#[test]
fn a_validator_that_runs_out_of_heap_can_warn_every_proxy() {
    let home = tempdir().unwrap();
    let proxies = |flags: &str| {
        applied(&home, flags);
        std::fs::read_to_string(home.path().join("out/evm/demo/proxies")).unwrap()
    };
    assert_eq!(
        proxies("--stack evm --nodes 2"),
        "demo-node0.default 8555\ndemo-node1.default 8555\n"
    );
    assert_eq!(proxies("--rpc-nodes 1"), "");
}
