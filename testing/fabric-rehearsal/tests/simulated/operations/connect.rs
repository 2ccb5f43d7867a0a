//! Tests which files the `connect` hook gives an application, and which keys it withholds.

use chain_plugin_sdk::connect::Answer;
use chain_rehearsal::TextAssertions as _;
use fabric_identity::certificate::Certificate;
use fabric_service::{item, role};

use super::*;

fn network(kinds: &Value) -> (Network, Ledger) {
    let network = Network::new(Spec::new(Release::V2_5, Orderers::Raft, kinds)).unwrap();
    let ledger = Ledger::new(&network).unwrap();
    (network, ledger)
}

fn connect((network, ledger): &mut (Network, Ledger), args: &Value) -> Answer {
    serde_json::from_str(&run_operation(network, ledger, "connect", "chain", args).table).unwrap()
}

fn variable<'a>(answer: &'a Answer, name: &str) -> &'a str {
    let found = answer
        .variables
        .iter()
        .find(|variable| variable.name == name);
    &found.unwrap_or_else(|| panic!("{name} is missing")).value
}

fn file<'a>(answer: &'a Answer, path: &str) -> &'a str {
    let found = answer.files.iter().find(|file| file.path == path);
    &found.unwrap_or_else(|| panic!("{path} is missing")).text
}

/// Returns the paths of the files that contain a key. Exactly those files must be private.
fn keys(answer: &Answer) -> Vec<&str> {
    for file in &answer.files {
        assert_eq!(file.private, file.text.contains("PRIVATE KEY"), "{file:?}");
    }
    let private = answer.files.iter().filter(|file| file.private);
    private.map(|file| file.path.as_str()).collect()
}

#[test]
fn the_default_identity_is_the_first_client() {
    let mut chain = network(&kinds(1, 2));
    let answer = connect(&mut chain, &json!({"credentials": true}));
    let key = "peerOrganizations/org1/users/User1@org1/msp/keystore/priv_sk";
    assert_eq!(keys(&answer), [key]);
    let stored = chain.0.item("user/User1@org1", role::MSP, item::KEY);
    assert_eq!(file(&answer, key).as_bytes(), stored.unwrap());
    for (name, value) in [
        ("CHANNEL_NAME", "mychannel"),
        ("CHAINCODE_NAME", "basic"),
        ("MSP_ID", "Org1MSP"),
        ("PEER_ENDPOINT", "demo-org1.org1.svc:7051"),
        ("CORE_PEER_ADDRESS", "peer0.org1.svc:7051"),
        ("PEER_HOST_ALIAS", "demo-org1.org1"),
        ("ORDERER_ADDRESS", "orderer0.orderer.svc:7050"),
    ] {
        assert_eq!(variable(&answer, name), value);
    }
    for path in answer.variables.iter().filter(|variable| variable.path) {
        let mut files = answer.files.iter();
        assert!(
            files.any(|file| file.path.starts_with(&path.value)),
            "{path:?}"
        );
    }
    let (network, ledger) = &mut chain;
    let profile = run_operation(
        network,
        ledger,
        "connection-profile",
        "org/org1",
        &json!({}),
    );
    let text = file(&answer, variable(&answer, "CONNECTION_PROFILE"));
    assert_eq!(text.as_bytes(), profile.files[0].bytes);
}

#[test]
fn administrators_must_be_named_and_nodes_are_refused() {
    let mut chain = network(&json!({"orgs": 1, "orderers": 1, "peers": 1, "users": 0}));
    assert!(keys(&connect(&mut chain, &json!({"credentials": true}))).is_empty());
    assert!(keys(&connect(&mut chain, &json!({"user": "Admin@org1"}))).is_empty());
    let admin = json!({"credentials": true, "user": "Admin@orderer"});
    assert_eq!(
        keys(&connect(&mut chain, &admin)),
        ["ordererOrganizations/orderer/users/Admin@orderer/msp/keystore/priv_sk"]
    );
    for user in ["peer0.org1", "peer/peer0.org1", "Admin@org1,", ""] {
        let args = json!({"credentials": true, "user": user});
        let errors = attempt(&mut chain.0, &mut chain.1, "connect", "chain", &args).unwrap_err();
        errors[0].message.assert_ends_with("not found");
        let hint = errors[0].hint.as_deref();
        assert_eq!(hint, Some("available users: Admin@orderer, Admin@org1"));
    }
}

#[test]
fn the_ca_and_the_files_have_the_names_that_samples_expect() {
    let org = |name: &str| json!({"name": name, "domain": format!("{name}.example.com")});
    let spec = Spec {
        options: [(role::CA.to_owned(), json!({}))].into(),
        ..Spec::new(
            Release::V2_5,
            Orderers::Raft,
            &json!({"orgs": [org("org1"), org("org2")]}),
        )
    };
    let network = Network::new(spec).unwrap();
    let ledger = Ledger::new(&network).unwrap();
    let answer = connect(&mut (network, ledger), &json!({"location": "local"}));
    let port = |name: &str| {
        answer
            .endpoints
            .iter()
            .find(|endpoint| endpoint.name == name)
            .unwrap()
            .local_port
    };
    assert_eq!(
        ["ca.org1", "ca.org2", "ca.orderer"].map(port),
        [7054, 8054, 9054]
    );
    let org1 = |path: &str| {
        file(
            &answer,
            &format!("peerOrganizations/org1.example.com/{path}"),
        )
    };
    let profile: Value = serde_json::from_str(org1("connection-org1.yaml")).unwrap();
    assert_eq!(
        profile["certificateAuthorities"]["ca.org1.example.com"]["url"],
        "https://127.0.0.1:7054"
    );
    org1("users/User1@org1.example.com/msp/signcerts/User1@org1.example.com-cert.pem")
        .assert_contains("CERTIFICATE");
}

#[test]
fn two_users_get_the_paths_and_ports_of_the_test_network() {
    let org = |name: &str| json!({"name": name, "domain": format!("{name}.example.com")});
    let orgs = [org("org1"), org("org2")];
    let mut chain = network(&json!({"orgs": orgs, "orderers": 1, "peers": 2}));
    let args = json!({
        "credentials": true, "user": "User1@org2,User1@org1", "location": "local",
        "localPorts": {"orderer0.orderer": 40000},
    });
    let answer = connect(&mut chain, &args);
    assert_eq!(keys(&answer).len(), 2);
    for domain in ["org1.example.com", "org2.example.com"] {
        for path in [
            format!("users/User1@{domain}/msp/signcerts/cert.pem"),
            format!("peers/peer0.{domain}/tls/ca.crt"),
        ] {
            file(&answer, &format!("peerOrganizations/{domain}/{path}"))
                .assert_contains("CERTIFICATE");
        }
    }
    assert_eq!(variable(&answer, "PEER_ENDPOINT"), "127.0.0.1:9051");
    assert_eq!(
        answer.endpoints[1].nodes,
        ["peer/peer0.org2", "peer/peer1.org2"]
    );
    for node in &answer.endpoints[1].nodes {
        let pem = chain.0.facts(node, role::MSP).unwrap()["tlsCertificate"].as_str();
        let certificate = Certificate::parse_pem(pem.unwrap()).unwrap();
        assert!(certificate.covers(variable(&answer, "PEER_HOST_ALIAS")));
    }
    let profile = file(&answer, variable(&answer, "CONNECTION_PROFILE"));
    let profile: Value = serde_json::from_str(profile).unwrap();
    assert_eq!(profile["peers"].as_object().unwrap().len(), 2);
    assert_eq!(
        profile["peers"]["peer0.org1"]["url"],
        "grpcs://127.0.0.1:7051"
    );
    assert_eq!(
        profile["orderers"]["orderer0.orderer"]["url"],
        "grpcs://127.0.0.1:40000"
    );
}
