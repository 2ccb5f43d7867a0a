//! Tests for the subjects, Services, Ingresses and network policy of a chain.

use super::*;
use chain_plugin_sdk::spec::{NodeSpec, ServiceSpec};
use chain_plugin_sdk::{Fragment, TestHost};
use quorum_service::{CLIENT, CONSENSUS, EXPLORER, PRIVACY, STACK_ROLE};
use serde_json::{Value, from_str};

mod applications;
mod status;

const BORN: u64 = 1_700_000_000_000;

fn service(role: &str, ports: Value) -> ServiceSpec {
    ServiceSpec {
        role: role.to_owned(),
        instance: role.to_owned(),
        plugin: role.to_owned(),
        version: String::new(),
        ports: serde_json::from_value(ports).unwrap(),
    }
}

fn spec(nodes: usize) -> ExpandSpec {
    ExpandSpec {
        chain: "demo".to_owned(),
        namespace: "ns".to_owned(),
        nodes: vec![NodeSpec::default(); nodes],
        services: vec![
            service(
                CLIENT,
                json!([
                    {"name": "rpc", "number": 8545, "reach": "clients", "purpose": "rpc"},
                    {"name": "ws", "number": 8546, "reach": "clients", "purpose": "ws"},
                    {"name": "p2p", "number": 30303, "reach": "peers", "purpose": "p2p"},
                    {"name": "metrics", "number": 6060, "reach": "peers", "purpose": "metrics"},
                    {"name": "inner", "number": 1, "reach": "pod"},
                ]),
            ),
            service(CONSENSUS, json!([])),
        ],
        ..ExpandSpec::default()
    }
}

fn expand(spec: &ExpandSpec, born: &[Subject]) -> Result<Vec<Subject>, Diagnostics> {
    let next = born.iter().filter(|subject| subject.kind == "node").count();
    let next = [("node".to_owned(), u32::try_from(next).unwrap())].into();
    Network::expand("quorum", spec, born, &next, BORN + born.len() as u64)
}

fn rendered(spec: &ExpandSpec, options: &Value, expose: &Value, subject: &str) -> Vec<Value> {
    let mut spec = spec.clone();
    (spec.options, spec.expose) = (options.clone(), expose.clone());
    let subjects = expand(&spec, &[]).unwrap();
    let session = Network::open(Topology {
        chain: "demo".to_owned(),
        stack: "quorum".to_owned(),
        release: "v24.4.1".to_owned(),
        subjects,
        host_features: Vec::new(),
        extra: json!({"services": spec.services, "options": options, "expose": expose}).to_string(),
    })
    .unwrap();
    let host = TestHost::new();
    let call = TestHost::call(subject, STACK_ROLE, &json!({}), &[]);
    let rendered = session.render(&host.at(&call)).unwrap();
    let body = |fragment: &Fragment| from_str(&fragment.body).unwrap();
    rendered.fragments.iter().map(body).collect()
}

fn of_kind<'a>(objects: &'a [Value], kind: &str) -> Vec<&'a Value> {
    objects
        .iter()
        .filter(|object| object["kind"] == kind)
        .collect()
}

#[test]
fn nodes_have_names_services_and_endpoints() {
    let subjects = expand(&spec(2), &[]).unwrap();
    let ids: Vec<&str> = subjects.iter().map(|subject| subject.id.as_str()).collect();
    assert_eq!(ids, ["chain", "node/node0", "node/node1"]);
    let node = &subjects[2];
    assert_eq!(node.workload.as_deref(), Some("statefulset/demo-node1"));
    let ports: Vec<(&str, u16)> = node
        .endpoints
        .iter()
        .map(|endpoint| (endpoint.port.as_str(), endpoint.number))
        .collect();
    assert_eq!(
        ports,
        [
            ("rpc", 8545),
            ("ws", 8546),
            ("p2p", 30303),
            ("metrics", 6060)
        ]
    );
}

#[test]
fn a_node_more_or_less_leaves_the_others_as_they_were() {
    let born = expand(&spec(3), &[]).unwrap();
    let grown = expand(&spec(4), &born).unwrap();
    assert_eq!(grown[..4], born[..]);
    assert_eq!((grown[4].ordinal, grown[4].born_ms), (3, BORN + 4));
    let mut two = spec(2);
    two.nodes[0].name = Some("node0".to_owned());
    two.nodes[1].name = Some("node2".to_owned());
    let less = expand(&two, &born).unwrap();
    let left: Vec<(&str, u32)> = less[1..]
        .iter()
        .map(|subject| (subject.name.as_str(), subject.ordinal))
        .collect();
    assert_eq!(left, [("node0", 0), ("node2", 2)]);
}

#[test]
fn explorer_and_monitor_have_pods_when_they_are_there() {
    let mut with = spec(1);
    let ports = json!([{"name": "explorer", "number": 8080, "reach": "clients"}]);
    with.services.push(service(EXPLORER, ports));
    let subjects = expand(&with, &[]).unwrap();
    let side = &subjects[2];
    assert_eq!(
        (side.id.as_str(), side.kind.as_str()),
        ("explorer/explorer", "explorer")
    );
    assert_eq!(side.workload.as_deref(), Some("statefulset/demo-explorer"));
    let objects = rendered(&with, &json!({}), &json!({}), "explorer/explorer");
    assert_eq!(
        of_kind(&objects, "Service")[0]["spec"]["ports"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
}

#[test]
fn more_nodes_than_fit_into_the_node_list_are_refused() {
    let fault = expand(&spec(10_000), &[]).unwrap_err().remove(0);
    assert_eq!(fault.path, "/nodes");
    assert!(fault.message.contains("node list"), "{}", fault.message);
}

#[test]
fn what_cannot_be_is_told_where_it_stands() {
    let refused = |change: &dyn Fn(&mut ExpandSpec)| {
        let mut spec = spec(2);
        change(&mut spec);
        let fault = expand(&spec, &[]).unwrap_err().remove(0);
        (fault.path, fault.message)
    };
    let named = |index: usize, name: &'static str| {
        move |spec: &mut ExpandSpec| spec.nodes[index].name = Some(name.to_owned())
    };
    for (name, said) in [
        ("B", "lowercase"),
        ("monitor", "another object"),
        ("node0-outside", "another object"),
    ] {
        let (path, message) = refused(&named(1, name));
        assert_eq!(path, "/nodes/1/name");
        assert!(message.contains(said), "{message}");
    }
    let (path, message) = refused(&|spec| {
        for node in &mut spec.nodes {
            node.name = Some("a".to_owned());
        }
    });
    assert_eq!(
        (path.as_str(), message.as_str()),
        ("/nodes/1/name", "two nodes are named a")
    );
    let (path, _) = refused(&|spec| spec.nodes[1].options = json!({"validater": true}));
    assert_eq!(path, "/nodes/1/options");
    let (path, _) = refused(&|spec| spec.nodes[1].cluster = Some("west".to_owned()));
    assert_eq!(path, "/nodes/1/cluster");
    let (path, _) = refused(&|spec| spec.options = json!({"ingress": "one-to-one"}));
    assert_eq!(path, "/options/ingressHost");
    let (path, _) = refused(&|spec| spec.expose = json!({"type": "NodePort", "port": 65530}));
    assert_eq!(path, "/expose/port");
    assert_eq!(refused(&|spec| spec.nodes.clear()).0, "/nodes");
}

#[test]
fn a_service_faces_outside_only_if_it_is_wanted_and_never_with_metrics() {
    let inside = rendered(&spec(2), &json!({}), &json!({}), "node/node1");
    let services = of_kind(&inside, "Service");
    assert_eq!(services.len(), 1);
    assert_eq!(services[0]["metadata"]["name"], "demo-node1");
    assert_eq!(services[0]["spec"]["type"], "ClusterIP");
    assert_eq!(
        services[0]["spec"]["publishNotReadyAddresses"], true,
        "peers dial a node before its JSON-RPC answers"
    );

    let expose = json!({"type": "NodePort", "port": 31000});
    let exposed = rendered(
        &spec(2),
        &json!({"publishRpc": true}),
        &expose,
        "node/node1",
    );
    let services = of_kind(&exposed, "Service");
    assert_eq!(
        services[0],
        of_kind(&inside, "Service")[0],
        "the one inside stays"
    );
    assert_eq!(services[1]["metadata"]["name"], "demo-node1-outside");
    let ports: Vec<(&str, u64)> = services[1]["spec"]["ports"]
        .as_array()
        .unwrap()
        .iter()
        .map(|port| {
            (
                port["name"].as_str().unwrap(),
                port["nodePort"].as_u64().unwrap(),
            )
        })
        .collect();
    assert_eq!(ports, [("rpc", 31008), ("ws", 31009), ("p2p", 31010)]);
}

#[test]
fn privacy_managers_of_others_come_by_a_host_of_their_own() {
    let mut spec = spec(2);
    let ports = json!([{"name": "tm", "number": 9001, "reach": "peers", "purpose": "p2p"}]);
    spec.services.push(service(PRIVACY, ports));
    let options =
        json!({"ingress": "one-to-one", "ingressHost": "chain.example", "ingressPrivacy": true});
    let objects = rendered(&spec, &options, &json!({}), "node/node1");
    let rules = &of_kind(&objects, "Ingress")[0]["spec"]["rules"];
    assert_eq!(
        rules[1],
        json!({"host": "node1-tm.chain.example", "http": {"paths": [{"path": "/", "pathType": "Prefix",
            "backend": {"service": {"name": "demo-node1", "port": {"number": 9001}}}}]}})
    );
    let refused = crate::options::Options::of(&json!({"ingressPrivacy": true})).unwrap_err();
    assert_eq!(refused[0].path, "/options/ingressPrivacy");
}

#[test]
fn an_ingress_for_each_node_or_one_in_one_piece() {
    let one = json!({"rpcAuth": false, "ingress": "one-to-one", "ingressHost": "chain.example", "ingressTlsSecret": "demo-tls"});
    let objects = rendered(&spec(2), &one, &json!({}), "node/node1");
    let ingress = of_kind(&objects, "Ingress")[0];
    assert_eq!(ingress["apiVersion"], "networking.k8s.io/v1");
    let rule = &ingress["spec"]["rules"][0];
    assert_eq!(rule["host"], "node1.chain.example");
    let paths: Vec<&str> = rule["http"]["paths"]
        .as_array()
        .unwrap()
        .iter()
        .map(|path| path["path"].as_str().unwrap())
        .collect();
    assert_eq!(paths, ["/quorum-rpc", "/quorum-ws"]);
    assert_eq!(
        ingress["spec"]["tls"],
        json!([{"hosts": ["node1.chain.example"], "secretName": "demo-tls"}])
    );
    assert!(of_kind(&rendered(&spec(2), &one, &json!({}), "chain"), "Ingress").is_empty());

    let many = json!({"rpcAuth": false, "ingress": "one-to-many", "ingressWs": false, "ingressClass": "nginx"});
    let objects = rendered(&spec(2), &many, &json!({}), "chain");
    let ingress = of_kind(&objects, "Ingress")[0];
    let paths = ingress["spec"]["rules"][0]["http"]["paths"]
        .as_array()
        .unwrap();
    assert_eq!(paths.len(), 2);
    assert_eq!(paths[1]["path"], "/node1/quorum-rpc");
    assert_eq!(
        paths[1]["backend"]["service"],
        json!({"name": "demo-node1", "port": {"number": 8545}})
    );
    assert_eq!(ingress["spec"]["ingressClassName"], "nginx");
    assert!(
        of_kind(
            &rendered(&spec(2), &many, &json!({}), "node/node1"),
            "Ingress"
        )
        .is_empty()
    );
}

#[test]
fn endpoints_are_told_with_what_the_cluster_has() {
    let spec = spec(2);
    let mut subjects = expand(&spec, &[]).unwrap();
    // Simulate the host, which fills in the `NodePort` that the API server assigned.
    subjects[1].endpoints[2].outside = Some("192.0.2.1:31234".to_owned());
    let topology = Topology {
        chain: "demo".to_owned(),
        stack: "quorum".to_owned(),
        release: "v24.4.1".to_owned(),
        subjects,
        host_features: Vec::new(),
        extra: json!({"services": spec.services, "options": {}}).to_string(),
    };
    let what = quorum_service::fixture::request(STACK_ROLE, "endpoints", "chain", &json!({}));
    let mut work = RunningOperation::start(topology, what, &TestHost::new()).unwrap();
    let text = match work.next(Vec::new(), &TestHost::new()) {
        Turn::Done(report) => report.text,
        other => panic!("{other:?}"),
    };
    assert!(text.contains("node0\tp2p\tdemo-node0.ns.svc:30303\t192.0.2.1:31234"));
    assert!(text.contains("node1\trpc\tdemo-node1.ns.svc:8545\t-"));
}

#[test]
fn the_policy_lets_dns_out_and_only_clients_ports_in_from_anywhere() {
    let objects = rendered(
        &spec(2),
        &json!({"clientsFrom": "anywhere"}),
        &json!({}),
        "chain",
    );
    let policy = of_kind(&objects, "NetworkPolicy")[0];
    let spec = &policy["spec"];
    assert_eq!(spec["policyTypes"], json!(["Ingress", "Egress"]));
    let ports = |rule: &Value| -> Vec<u64> {
        let ports = rule["ports"].as_array().unwrap();
        ports
            .iter()
            .map(|port| port["port"].as_u64().unwrap())
            .collect()
    };
    let open: Vec<&Value> = spec["ingress"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|rule| rule.get("from").is_none())
        .collect();
    assert_eq!(open.len(), 1);
    assert_eq!(ports(open[0]), [8545, 8546]);
    assert_eq!(ports(&spec["egress"][1]), [53, 53, 5353, 5353]);
    assert_eq!(ports(&spec["egress"][2]), [15012]);
    for among_nodes in [&spec["ingress"][0], &spec["egress"][0]] {
        assert!(ports(among_nodes).contains(&15008));
    }
    assert_eq!(spec["ingress"][2], plugin_pods::istio::probe_ingress());
    assert_eq!(ports(&spec["egress"][3]), [4143, 8080, 8086, 8090]);
    assert!(
        spec["egress"].as_array().unwrap().len() == 4,
        "nothing else leaves"
    );
    let off = json!({"networkPolicy": false});
    let objects = self::rendered(&self::spec(2), &off, &json!({}), "chain");
    assert!(of_kind(&objects, "NetworkPolicy").is_empty());
}

/// Returns the spec of a chain whose client serves JSON-RPC on only one path.
fn with_rpc_path(nodes: usize) -> ExpandSpec {
    let mut spec = spec(nodes);
    spec.services[0].ports[0].path = "/".to_owned();
    spec
}

#[test]
fn a_client_that_answers_at_one_path_has_a_host_name_for_each_node() {
    let one = json!({"ingress": "one-to-one", "ingressHost": "chain.example"});
    let objects = rendered(&with_rpc_path(2), &one, &json!({}), "node/node1");
    let rule = &of_kind(&objects, "Ingress")[0]["spec"]["rules"][0];
    assert_eq!(rule["host"], "node1.chain.example");
    let paths = &rule["http"]["paths"];
    assert_eq!(
        (&paths[0]["path"], &paths[0]["pathType"]),
        (&json!("/"), &json!("Exact"))
    );
    assert_eq!(paths[1]["path"], "/quorum-ws");

    let spec = with_rpc_path(2);
    let extra = json!({"services": spec.services, "options": {"ingress": "one-to-many"}});
    let topology = Topology {
        extra: extra.to_string(),
        ..quorum_service::fixture::topology(2, 0)
    };
    let host = TestHost::new();
    let call = TestHost::call("chain", STACK_ROLE, &json!({}), &[]);
    let fault = Network::open(topology)
        .unwrap()
        .render(&host.at(&call))
        .unwrap_err();
    assert_eq!(fault[0].path, "/options/ingress");
    assert!(
        fault[0].message.contains("only at /,"),
        "{}",
        fault[0].message
    );
}

#[test]
fn a_role_that_the_client_does_not_work_with_is_refused_with_what_is_possible() {
    let services = json!([
        {"role": CLIENT, "instance": CLIENT, "plugin": "besu"},
        {"role": CONSENSUS, "instance": CONSENSUS, "plugin": "qbft"},
        {"role": PRIVACY, "instance": PRIVACY, "plugin": "tessera"},
    ]);
    let check = |roles: Value| {
        let topology = Topology {
            extra: json!({"services": services}).to_string(),
            ..quorum_service::fixture::topology(2, 0)
        };
        let host = TestHost::new().fact("node/node0", CLIENT, &roles);
        let call = TestHost::call("chain", STACK_ROLE, &json!({}), &[]);
        Network::open(topology).unwrap().render(&host.at(&call))
    };
    assert!(check(json!({})).is_ok(), "who says nothing works with all");
    assert!(check(json!({"roles": ["privacy"]})).is_ok());
    let fault = check(json!({"roles": ["explorer", "monitor"]})).unwrap_err();
    let said = &fault[0].message;
    assert!(
        said.starts_with("client besu does not work with tessera"),
        "{said}"
    );
    assert!(
        said.ends_with("only these roles: explorer, monitor"),
        "{said}"
    );
}
