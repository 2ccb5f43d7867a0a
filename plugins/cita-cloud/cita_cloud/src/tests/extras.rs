//! Tests the optional features: monitoring, the debug container, and fixed port blocks.

use super::*;

#[test]
fn a_monitor_is_reached_at_the_ports_that_are_kept_for_it() {
    let mut chain = spec(2);
    chain.options = json!({"needMonitor": true, "publishExecutor": true});
    let rendered = render(&chain, "node/node1");
    let service = &objects(&rendered)["Service/test-chain-1-monitor"];
    let ports: Vec<u64> = service["spec"]["ports"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["nodePort"].as_u64().unwrap())
        .collect();
    assert_eq!(ports, [30010, 30011]);
    let containers = pods(&rendered);
    let is_monitor = |pod: &Value| pod["spec"]["containers"][0]["name"] == "monitor-process";
    assert!(containers.iter().any(is_monitor));
    let policy = objects(&render(&chain, "chain"));
    let policy = policy["NetworkPolicy/test-chain-nodes"].to_string();
    assert!(policy.contains("9349"), "{policy}");
}

#[test]
fn a_block_of_ports_is_known_before_any_cluster_gave_one() {
    let mut chain = spec(2);
    chain.options = json!({"portBlocks": "31000,31009", "publishExecutor": true});
    for node in &mut chain.nodes {
        node.host = Some("a.example".to_owned());
    }
    let subjects = expand(&chain, &[], &BTreeMap::new(), BORN).unwrap();
    let outside: Vec<Option<&str>> = subjects[3]
        .endpoints
        .iter()
        .map(|endpoint| endpoint.outside.as_deref())
        .collect();
    let expected = [31009, 31010, 31012, 31011].map(|port| format!("a.example:{port}"));
    assert_eq!(
        outside,
        expected.each_ref().map(|address| Some(address.as_str()))
    );
    let rendered = render(&chain, "node/node0");
    let service = &objects(&rendered)["Service/test-chain-0-all"]["spec"];
    assert_eq!(service["ports"][0]["nodePort"], 31000);
    assert_eq!(service["ports"][0]["port"], 40000);
    assert!(
        rendered
            .claims
            .iter()
            .any(|claim| claim == "nodeport//31002")
    );
    // With a load balancer, the Service ports must be the ports of the node's fixed external range.
    chain.expose = json!({"type": "LoadBalancer"});
    let rendered = render(&chain, "node/node0");
    let port = &objects(&rendered)["Service/test-chain-0-all"]["spec"]["ports"][0];
    assert_eq!(
        (&port["port"], &port["targetPort"]),
        (&json!(31000), &json!(40000))
    );
}

#[test]
fn a_node_with_a_port_block_has_one_load_balancer() {
    let mut chain = spec(1);
    chain.nodes[0].host = Some("a.example".to_owned());
    chain.expose = json!({"type": "LoadBalancer"});
    for (is_new, expected) in [(true, 1), (false, 3)] {
        chain.options =
            json!({"portBlocks": "31000", "needMonitor": true, "oneLoadBalancer": is_new});
        let all = ["chain", "node/node0"].map(|subject| objects(&render(&chain, subject)));
        let all = all.iter().flat_map(BTreeMap::values);
        let balancers = all.filter(|object| object["spec"]["type"] == "LoadBalancer");
        assert_eq!(balancers.count(), expected);
    }
}

#[test]
fn release_6_7_has_none_of_them() {
    let mut chain = spec(1);
    chain.release = "6.7".to_owned();
    chain.options = json!({"needDebug": true});
    let fault = expand(&chain, &[], &BTreeMap::new(), BORN).unwrap_err();
    assert_eq!(fault[0].path, "/options/needDebug");
}
