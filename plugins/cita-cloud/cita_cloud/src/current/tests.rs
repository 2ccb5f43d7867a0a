//! Tests release 6.7: one configuration file per node, no Syncthing, and the network access rules.

use std::collections::BTreeMap;

use chain_plugin_sdk::serde_json::{self, Value, json};
use chain_plugin_sdk::{Content, Place, Plugin, Rendered, Subject, TestHost, Topology};
use cita_cloud_service::v6::RELEASE;

use crate::CitaCloud;
use crate::expand::expand;
use crate::tests::{BORN, services, spec};

fn chain(nodes: usize) -> chain_plugin_sdk::spec::ExpandSpec {
    let mut spec = spec(nodes);
    spec.release = RELEASE.to_owned();
    spec.options = json!({"publishExecutor": true});
    spec.services.retain(|service| service.role != "kms");
    spec
}

fn subjects(nodes: usize, existing: &[Subject]) -> Vec<Subject> {
    expand(&chain(nodes), existing, &BTreeMap::new(), BORN).unwrap()
}

fn rendered(subject: &str) -> Rendered {
    rendered_of(subjects(2, &[]), subject)
}

fn topology(subjects: Vec<Subject>) -> Topology {
    let mut services = services();
    let ports = services.iter_mut().flat_map(|service| &mut service.ports);
    for port in ports.filter(|port| port.reach == "clients") {
        "rpc".clone_into(&mut port.purpose);
    }
    Topology {
        chain: "test-chain".to_owned(),
        stack: "cita-cloud".to_owned(),
        release: RELEASE.to_owned(),
        subjects,
        host_features: Vec::new(),
        extra: json!({"services": services[..5], "options": {"publishExecutor": true}}).to_string(),
    }
}

fn rendered_of(subjects: Vec<Subject>, subject: &str) -> Rendered {
    let stack = CitaCloud::open(topology(subjects)).unwrap();
    let mut host = TestHost::new();
    for role in ["network", "consensus", "executor", "storage", "controller"] {
        let config = json!({format!("{role}_x"): {"domain": "", "port": 1}});
        let facts = json!({"grpcPort": 1, "config": config});
        host = host.fact("node/node1", role, &facts);
    }
    let call = TestHost::call(subject, "stack", &json!({}), &[]);
    stack.render(&host.at(&call)).unwrap()
}

fn objects(rendered: &Rendered) -> BTreeMap<String, Value> {
    let objects = rendered
        .fragments
        .iter()
        .filter(|fragment| fragment.place != Place::Pod);
    objects
        .map(|fragment| serde_json::from_str::<Value>(&fragment.body).unwrap())
        .map(|object| {
            (
                object["metadata"]["name"].as_str().unwrap().to_owned(),
                object,
            )
        })
        .collect()
}

#[test]
fn a_node_has_one_configuration_with_the_sections_of_all_services() {
    let rendered = rendered("node/node1");
    let Content::Bytes(bytes) = &rendered.files[0].content else {
        panic!("no bytes")
    };
    let text = std::str::from_utf8(bytes).unwrap();
    assert_eq!(rendered.files[0].name, "config.toml");
    assert!(
        text.starts_with("[network_x]\ndomain = \"test-chain-1\"\nport = 1\n\n[consensus_x]\n")
    );
    assert_eq!(text.matches('[').count(), 5);
}

#[test]
fn the_service_of_a_node_is_that_of_cloud_config() {
    let objects = objects(&rendered("node/node1"));
    let service = &objects["test-chain-1"]["spec"];
    let ports: Vec<(&str, u64)> = service["ports"]
        .as_array()
        .unwrap()
        .iter()
        .map(|port| {
            (
                port["name"].as_str().unwrap(),
                port["port"].as_u64().unwrap(),
            )
        })
        .collect();
    assert_eq!(ports, [("network", 40000), ("rpc", 50004), ("call", 50002)]);
    let selector = &service["selector"];
    assert_eq!(selector["app.kubernetes.io/chain-node"], "test-chain-1");
    assert_eq!(selector["chain.dev/chain"], "test-chain");
}

#[test]
fn metrics_are_for_pods_of_the_cluster_and_what_services_say_to_each_other_for_nobody() {
    let objects = objects(&rendered("chain"));
    let rules = objects["test-chain-nodes"]["spec"]["ingress"]
        .as_array()
        .unwrap();
    let ports = |rule: &Value| -> Vec<u64> {
        let ports = rule["ports"].as_array().unwrap().iter();
        ports.map(|entry| entry["port"].as_u64().unwrap()).collect()
    };
    assert_eq!(ports(&rules[0]), [40000]);
    assert_eq!(ports(&rules[1]), [50004, 50002]);
    // The chain of these tests publishes both client ports.
    assert_eq!(rules[2], json!({"ports": rules[1]["ports"]}));
    assert_eq!(ports(&rules[3]), [60000, 60001, 60002, 60003, 60004]);
    assert_eq!(rules[3]["from"], json!([{"namespaceSelector": {}}]));
    assert_eq!(ports(&rules[4]), [15008, 4143]);
    assert_eq!(rules[4]["from"], rules[0]["from"]);
}

#[test]
fn connect_returns_services_of_all_ready_nodes() {
    let request = cita_cloud_service::fixture::request("connect", "chain", "stack", &json!({}));
    let report = crate::connect::describe(topology(subjects(2, &[])), &request, &TestHost::new());
    let answer: Value = serde_json::from_str(&report.unwrap().table).unwrap();
    let objects = objects(&rendered("chain"));
    for (index, port) in [(0, 50004), (1, 50002)] {
        let address = answer["endpoints"][index]["service"].as_str().unwrap();
        let service = &objects[address.split('.').next().unwrap()]["spec"];
        assert_eq!(service["ports"][0]["port"], port);
        assert_eq!(service["selector"], super::selector("test-chain", None));
        assert_eq!(service["publishNotReadyAddresses"], Value::Null);
    }
}

#[test]
fn any_node_can_be_removed_and_none_has_a_file_exchange() {
    let existing = subjects(3, &[]);
    let node = existing
        .iter()
        .find(|subject| subject.id == "node/node0")
        .unwrap();
    assert!(
        node.endpoints
            .iter()
            .all(|endpoint| endpoint.port != "sync")
    );
    let mut fewer = chain(2);
    for (entry, name) in fewer.nodes.iter_mut().zip(["node1", "node2"]) {
        entry.name = Some(name.to_owned());
    }
    let left = expand(&fewer, &existing, &BTreeMap::new(), BORN).unwrap();
    assert!(!left.iter().any(|subject| subject.id == "node/node0"));
}

#[test]
fn a_node_keeps_its_port_when_one_before_it_goes() {
    let port = |subjects: Vec<Subject>| {
        let objects = objects(&rendered_of(subjects, "node/node1"));
        objects["test-chain-1-executor"]["spec"]["ports"][0]["nodePort"].as_u64()
    };
    let mut left = subjects(2, &[]);
    left.retain(|subject| subject.id != "node/node0");
    assert_eq!(port(left), Some(30014));
    assert_eq!(port(subjects(2, &[])), Some(30014));
}

#[test]
fn addresses_that_a_cluster_assigns_are_refused_with_the_reason() {
    let mut two = chain(2);
    two.clusters = [("east".to_owned(), json!({"namespace": "n"}))].into();
    two.nodes[1].cluster = Some("east".to_owned());
    let refused = expand(&two, &[], &BTreeMap::new(), BORN).unwrap_err();
    assert_eq!(refused[0].path, "/clusters");
    assert!(refused[0].message.contains("certificate"));
}
