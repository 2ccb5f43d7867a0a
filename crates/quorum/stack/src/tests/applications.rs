//! Tests for the features that applications use: the RPC proxy, the Service `<chain>-rpc`, and the `connect` hook.

use chain_plugin_sdk::connect::Answer;
use quorum_service::container::item;
use quorum_service::{fixture, funded_account, rpc_proxy};

use super::*;

fn proxied() -> ExpandSpec {
    let mut spec = spec(2);
    spec.services[0].ports.push(rpc_proxy::port());
    spec
}

fn topology(mut spec: ExpandSpec, options: &Value, expose: &Value) -> Topology {
    (spec.options, spec.expose) = (options.clone(), expose.clone());
    Topology {
        subjects: expand(&spec, &[]).unwrap(),
        extra: json!({"services": spec.services, "options": options, "expose": expose}).to_string(),
        ..fixture::topology(0, 0)
    }
}

fn answer(topology: Topology, host: &TestHost, args: &Value) -> Result<Answer, Diagnostics> {
    let request = fixture::request(STACK_ROLE, connect::NAME, CHAIN, args);
    Ok(from_str(&connect::describe(topology, &request, host)?.table).unwrap())
}

fn variables(answer: &Answer) -> Vec<String> {
    let variables = answer.variables.iter();
    let lines = variables.map(|variable| format!("{}={}", variable.name, variable.value));
    lines.collect()
}

#[test]
fn published_json_rpc_leads_to_the_proxy() {
    for (is_enabled, has_keys, name, target, ws) in [
        (true, true, "rpc-auth", 8565, 8566),
        (true, false, "rpc-proxy", 8555, 8546),
        (false, false, "", 8545, 8546),
    ] {
        let options = json!({"rpcProxy": is_enabled, "rpcAuth": has_keys, "publishRpc": true, "ingress": "one-to-one", "ingressHost": "a.example"});
        let expose = json!({"type": "LoadBalancer"});
        let objects = rendered(&proxied(), &options, &expose, "node/node1");
        let services = of_kind(&objects, "Service");
        assert_eq!(services[0]["spec"]["ports"][0]["targetPort"], 8545);
        let outside = services[1]["spec"]["ports"].as_array().unwrap();
        let targets: Vec<&Value> = outside.iter().map(|port| &port["targetPort"]).collect();
        assert_eq!(json!(targets), json!([target, ws, 30303]));
        let route = &of_kind(&objects, "Ingress")[0]["spec"]["rules"][0]["http"]["paths"][0];
        let port = if is_enabled {
            json!({"name": name})
        } else {
            json!({"number": target})
        };
        assert_eq!(route["backend"]["service"]["port"], port);
    }
}

#[test]
fn one_service_leads_to_the_proxies_of_ready_nodes() {
    let of_chain = |spec: &ExpandSpec, is_enabled: bool| {
        rendered(spec, &json!({"rpcProxy": is_enabled}), &json!({}), CHAIN)
    };
    let objects = of_chain(&proxied(), true);
    let service = of_kind(&objects, "Service")[0];
    assert_eq!(service["metadata"]["name"], "demo-rpc");
    assert_eq!(service["spec"]["ports"][0]["targetPort"], "rpc-proxy");
    assert_eq!(service["spec"]["publishNotReadyAddresses"], Value::Null);
    let open = &of_kind(&objects, "NetworkPolicy")[0]["spec"]["ingress"][1]["ports"];
    assert_eq!(open[2]["port"], 8555);

    assert_eq!(of_chain(&proxied(), false), of_chain(&spec(2), true));
    let mut conflicting = proxied();
    conflicting.nodes[1].name = Some("rpc".to_owned());
    assert!(of_kind(&of_chain(&conflicting, true), "Service").is_empty());
}

#[test]
fn ingresses_publish_the_service_of_all_nodes_unless_nodes_have_private_state() {
    let mut private = proxied();
    private.services.push(service(PRIVACY, json!([])));
    for (ingress, host, index, path) in [
        ("one-to-one", "rpc.a.example", 0, "/quorum-rpc"),
        ("one-to-many", "a.example", 4, "/rpc/quorum-rpc"),
    ] {
        let options = json!({"rpcProxy": true, "ingress": ingress, "ingressHost": "a.example"});
        let published = |spec: ExpandSpec| {
            let found = answer(
                topology(spec, &options, &json!({})),
                &TestHost::new(),
                &json!({}),
            );
            found.unwrap().endpoints.remove(0).outside
        };
        let objects = rendered(&proxied(), &options, &json!({}), CHAIN);
        let rule = &of_kind(&objects, "Ingress")[0]["spec"]["rules"][0];
        let backend = json!({"service": {"name": "demo-rpc", "port": {"number": 8565}}});
        assert_eq!(rule["host"], host);
        assert_eq!(rule["http"]["paths"][index]["path"], path);
        assert_eq!(rule["http"]["paths"][index]["backend"], backend);
        assert_eq!(published(proxied()), format!("http://{host}{path}"));

        let objects = rendered(&private, &options, &json!({}), CHAIN);
        assert!(
            !json!(of_kind(&objects, "Ingress"))
                .to_string()
                .contains("demo-rpc")
        );
        assert!(published(private.clone()).contains("node0"));
    }
}

#[test]
fn connect_returns_the_address_that_an_ingress_controller_assigned() {
    let options = json!({"rpcProxy": true, "ingress": "one-to-many"});
    let mut topology = topology(proxied(), &options, &json!({}));
    topology.subjects[1].endpoints[0].outside = Some("http://192.0.2.1/node0/quorum-rpc".into());
    let found = answer(topology, &TestHost::new(), &json!({})).unwrap();
    assert_eq!(
        found.endpoints[0].outside,
        "http://192.0.2.1/rpc/quorum-rpc"
    );
}

#[test]
fn nodes_that_only_serve_applications_have_their_own_spread_group() {
    let mut spec = proxied();
    spec.nodes[1].options = json!({"validator": false});
    let network = Network::open(topology(spec, &json!({}), &json!({}))).unwrap();
    for (node, group) in [("node/node0", None), ("node/node1", Some("non-validator"))] {
        let call = TestHost::call(node, STACK_ROLE, &json!({}), &[]);
        let rendered = network.render(&TestHost::new().at(&call)).unwrap();
        let pod: Value = from_str(&rendered.fragments[0].body).unwrap();
        assert_eq!(pod["metadata"]["labels"][SPREAD_GROUP].as_str(), group);
    }
}

#[test]
fn connect_returns_the_urls_and_the_funded_account() {
    let facts = json!({"chainId": 7, "networkId": 7, "genesisHash": "0x00", "fork": "osaka"});
    let key = format!("0x{:064}", 1);
    let account = [
        item(funded_account::ADDRESS, "0xA", false),
        item(funded_account::KEY, &key, true),
    ];
    let host = TestHost::new()
        .fact(CHAIN, CLIENT, &facts)
        .kept(CHAIN, CLIENT, &account);
    let options = json!({"rpcProxy": true, "ingress": "one-to-many", "ingressHost": "a.example", "ingressTlsSecret": "tls"});
    let ask = |args: Value| answer(topology(proxied(), &options, &json!({})), &host, &args);
    let full = ask(json!({"credentials": true})).unwrap();
    let expected = [
        "ETH_RPC_URL=http://demo-rpc.ns.svc:8545",
        "ETH_WS_URL=ws://demo-rpc.ns.svc:8546",
        "FOUNDRY_ETH_RPC_URL=http://demo-rpc.ns.svc:8545",
        "HARDHAT_NETWORK=demo",
        "ETH_CHAIN_ID=7",
        "ETH_FROM=0xA",
    ];
    let found = variables(&full);
    assert_eq!(found[..6], expected);
    assert_eq!(found[6], format!("PRIVATE_KEY={key}"));
    // The expected private key was computed with `cast keccak`. The input was the text "kubectl chain test", followed by the first private
    // key and the byte 1.
    let second = "0x86637c80a9f07af20a55f64a9180fccb3647414353e084af542280f1a1e76fbb";
    assert!(found[7].starts_with(&format!("PRIVATE_KEYS={key},{second},")));
    assert!(full.variables[6].private && full.variables[7].private);
    assert_eq!(full.endpoints[1].outside, "wss://a.example/rpc/quorum-ws");
    assert!(full.snippets[1].text.ends_with("\"$PRIVATE_KEY\""));
    assert_eq!(variables(&ask(json!({})).unwrap()), expected);
    let id = "rpc-client/app-0";
    let host = TestHost::new().kept(id, CLIENT, &[item("api-key", "K", true)]);
    let args = json!({"credentials": true, "user": "app"});
    let client = answer(topology(proxied(), &options, &json!({})), &host, &args).unwrap();
    let published = [
        "ETH_RPC_URL=https://a.example/rpc/quorum-rpc?key=K",
        "ETH_WS_URL=wss://a.example/rpc/quorum-ws?key=K",
        "FOUNDRY_ETH_RPC_URL=https://a.example/rpc/quorum-rpc?key=K",
        "HARDHAT_NETWORK=demo",
        "RPC_API_KEY=K",
    ];
    assert_eq!(variables(&client), published);
    let unknown = ask(json!({"user": "node0"})).unwrap_err();
    assert_eq!(
        unknown[0].message,
        "user node0 does not exist: the users are funded, app"
    );
}

#[test]
fn connect_stays_with_one_node_if_the_chain_has_private_state() {
    let mut private = proxied();
    let ports = json!([{"name": "tm-third-party", "number": 9080, "reach": "clients", "purpose": "third-party"}]);
    private.services.push(service(PRIVACY, ports));
    let host = TestHost::new()
        .fact("node/node0", PRIVACY, &json!({"publicKey": "A="}))
        .fact("node/node1", PRIVACY, &json!({"publicKey": "B="}));
    let topology = topology(private, &json!({"rpcProxy": true}), &json!({}));
    let found = answer(topology, &host, &json!({"credentials": true})).unwrap();
    let expected = [
        "ETH_RPC_URL=http://demo-node0.ns.svc:8545",
        "ETH_WS_URL=ws://demo-node0.ns.svc:8546",
        "TESSERA_URL=http://demo-node0.ns.svc:9080",
        "FOUNDRY_ETH_RPC_URL=http://demo-node0.ns.svc:8545",
        "HARDHAT_NETWORK=demo",
        "TESSERA_PUBLIC_KEY=A=",
        "TESSERA_PUBLIC_KEY_NODE0=A=",
        "TESSERA_PUBLIC_KEY_NODE1=B=",
    ];
    assert_eq!(variables(&found), expected);
    assert_eq!(found.endpoints[0].nodes, ["node/node0"]);
    assert!(
        found.snippets[1]
            .text
            .ends_with("--legacy --evm-version istanbul")
    );
}
