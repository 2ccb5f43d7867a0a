//! Checks the peer lists against golden files, and that a key is generated only once.

use super::*;
use chain_plugin_sdk::serde_json::{Value, from_str, json};
use chain_plugin_sdk::{Binding, Content, Endpoint, Source, Subject, Target, TestHost};
use cita_cloud_service::fixture;

const VECTORS: &str = include_str!("../../../../tests/fixtures/cita-cloud/vectors.json");

fn node(ordinal: u32) -> Subject {
    Subject {
        parent: Some("chain".to_owned()),
        ordinal,
        namespace: "default".to_owned(),
        workload: Some(format!("statefulset/test-chain-{ordinal}")),
        endpoints: vec![Endpoint {
            port: "network".to_owned(),
            service: format!("test-chain-{ordinal}"),
            number: 40000,
            outside: None,
        }],
        ..fixture::subject(
            &format!("node/node{ordinal}"),
            "node",
            &format!("node{ordinal}"),
        )
    }
}

fn network(nodes: u32) -> Network {
    Network::open(fixture::topology(
        "test-chain",
        "cita-cloud",
        "v4.0.0",
        (0..nodes).map(node).collect(),
    ))
    .unwrap()
}

fn rendered(nodes: u32, of: u32) -> Rendered {
    let host = TestHost::new();
    let call = TestHost::call(&format!("node/node{of}"), "network", &json!({}), &[]);
    network(nodes).render(&host.at(&call)).unwrap()
}

fn config(rendered: &Rendered) -> &str {
    let file = rendered
        .files
        .iter()
        .find(|file| file.name == "network-config.toml")
        .unwrap();
    let Content::Bytes(bytes) = &file.content else {
        panic!("no bytes")
    };
    std::str::from_utf8(bytes).unwrap()
}

fn bound<'a>(rendered: &'a Rendered, path: &str) -> &'a Binding {
    let target = Target::Path(path.to_owned());
    let mut all = rendered.bindings.iter();
    all.find(|binding| binding.target == target).unwrap()
}

#[test]
fn golden_peer_lists() {
    let vectors: Value = from_str(VECTORS).unwrap();
    let files = &vectors["golden_seed_runner_k8s"]["scenarios"]["local"]["files"];
    for of in 0..3 {
        let path = format!("cita-cloud/test-chain/node{of}/network-config.toml");
        assert_eq!(Some(config(&rendered(3, of))), files[path].as_str());
    }
}

#[test]
fn a_node_alone_says_that_it_has_no_peers() {
    assert_eq!(config(&rendered(1, 0)), "port = 40000\npeers = []\n");
}

#[test]
fn a_new_peer_restarts_nobody_and_is_read_by_a_container_that_starts_anew() {
    let rendered = rendered(2, 0);
    let binding = bound(&rendered, "/etc/cita-cloud/peers.toml");
    assert_eq!(
        (binding.delivery, binding.on_change),
        (Delivery::Live, Change::Wait)
    );
    assert!(rendered.fragments[0].body.contains(
        r#""--follow","/etc/cita-cloud/peers.toml:network-config.toml","--idle","blocks""#
    ));
}

#[test]
fn the_key_is_mounted_where_the_command_reads_it() {
    let rendered = rendered(1, 0);
    let binding = bound(&rendered, "/network/network-key");
    assert_eq!(binding.delivery, Delivery::Mounted);
    let Source::File(of) = &binding.source else {
        panic!("a volume")
    };
    assert_eq!(
        (of.role.as_str(), of.name.as_str()),
        ("network", "network-key")
    );
    assert!(
        rendered.fragments[0]
            .body
            .contains(r#""-k","/network/network-key""#)
    );
}

#[test]
fn a_key_is_born_once_and_known_by_its_public_half() {
    let call = TestHost::call("node/node0", "network", &json!({}), &[]);
    let host = TestHost::new();
    let born = network(1).provision(&host.at(&call)).unwrap();
    assert_eq!(
        (born.keep[0].name.as_str(), born.keep[0].secret),
        (KEY, true)
    );
    assert_eq!(born.keep[0].bytes.len(), 66);
    assert!(born.keep[0].bytes.starts_with(b"0x"));
    let host = TestHost::new().kept("node/node0", "network", &born.keep[1..]);
    let again = network(1).provision(&host.at(&call)).unwrap();
    assert_eq!((again.keep.len(), &again.facts), (0, &born.facts));
    let facts: NetworkFacts = from_str(&again.facts).unwrap();
    assert_eq!((facts.grpc_port, facts.p2p_port), (50000, 40000));
}

#[test]
fn a_key_that_is_there_already_is_taken_and_anything_else_refused() {
    let key = format!("0x{}", "ab".repeat(32));
    let given = |key: &str| {
        let call = TestHost::call("node/node0", "network", &json!({"key": key}), &[]);
        network(1).provision(&TestHost::new().at(&call))
    };
    assert_eq!(given(&key).unwrap().keep[0].bytes, key.as_bytes());
    let fault = given("ab").unwrap_err().remove(0);
    assert_eq!(fault.path, "/key");
}
