//! Checks that certificates contain the names by which nodes are dialed, and that all nodes share one peer list.

use super::*;
use chain_plugin_sdk::serde_json::{Value, from_str, json};
use chain_plugin_sdk::{
    Act, Call, Content, Endpoint, Operate, Outcome, Report, Request, Response, Severity, TestHost,
    Turn,
};
use cita_cloud_service::fixture;
use fabric_identity::Certificate;

fn network(nodes: usize) -> Network {
    let ids: Vec<String> = (0..nodes)
        .map(|index| format!("node/node{index}"))
        .collect();
    let mut all = vec![("chain", "chain")];
    all.extend(ids.iter().map(|id| ("node", id.as_str())));
    let mut topology = TestHost::topology(&all);
    for (number, node) in topology.subjects.iter_mut().skip(1).enumerate() {
        node.endpoints.push(Endpoint {
            port: P2P.to_owned(),
            service: format!("test-chain-{number}"),
            number: P2P_PORT,
            outside: None,
        });
    }
    Network::open(topology).unwrap()
}

/// Runs the `provision` phase for the chain and its nodes. Returns a test host that stores the generated certificates and keys, and the
/// result of each call.
fn host(network: &Network, nodes: usize) -> (TestHost, Vec<Provisioned>) {
    let facts = json!({"chainId": format!("0x{}", "63".repeat(32)), "blockInterval": 3, "genesisHash": "0x0"});
    let mut host = TestHost::new().fact(CHAIN, "controller", &facts);
    let mut all = Vec::new();
    let nodes = (0..nodes).map(|index| format!("node/node{index}"));
    for id in [CHAIN.to_owned()].into_iter().chain(nodes) {
        let call = TestHost::call(&id, "network", &json!({}), &[]);
        let given = network.provision(&host.at(&call)).unwrap();
        host = host.kept(&id, "network", &given.keep);
        all.push(given);
    }
    (host, all)
}

fn kept(given: &Provisioned, name: &str) -> String {
    let item = given
        .keep
        .iter()
        .find(|stored| stored.name == name)
        .unwrap();
    String::from_utf8(item.bytes.clone()).unwrap()
}

#[test]
fn the_certificate_of_a_node_is_the_chains_and_bears_its_names() {
    let (_, given) = host(&network(2), 2);
    let ca = Certificate::parse_pem(&kept(&given[0], tls::CA_CERTIFICATE)).unwrap();
    assert_eq!(ca.subject().common_name(), Some("CA"));
    let lines: toml::Table = kept(&given[2], tls::TLS).parse().unwrap();
    let certificate = Certificate::parse_pem(lines["cert"].as_str().unwrap()).unwrap();
    certificate.verify_issued_by(&ca).unwrap();
    assert!(certificate.covers("test-chain-1") && certificate.covers("test-chain-1.default"));
    assert!(!certificate.covers("test-chain-0"));
    let key = lines["priv_key"].as_str().unwrap();
    assert!(key.starts_with("-----BEGIN PRIVATE KEY-----\n"));
    let key = fabric_identity::PrivateKey::parse_pem(key).unwrap();
    assert!(certificate.is_of(key.public()));
}

#[test]
fn the_key_of_the_authority_may_come_with_a_later_node() {
    let (_, given) = host(&network(0), 0);
    let ca = kept(&given[0], tls::CA_CERTIFICATE);
    let host = TestHost::new().kept(CHAIN, "network", &given[0].keep[..1]);
    let born = |options: Value| {
        let call = TestHost::call("node/node0", "network", &options, &[]);
        network(1).provision(&host.at(&call))
    };
    assert!(born(json!({"authorityCertificate": ca})).is_err());
    let key = kept(&given[0], tls::CA_KEY);
    let node = born(json!({"authorityCertificate": ca, "authorityKey": key})).unwrap();
    let lines: toml::Table = kept(&node, tls::TLS).parse().unwrap();
    let certificate = Certificate::parse_pem(lines["cert"].as_str().unwrap()).unwrap();
    certificate
        .verify_issued_by(&Certificate::parse_pem(&ca).unwrap())
        .unwrap();
}

#[test]
fn identities_are_born_once() {
    let network = network(1);
    let (host, given) = host(&network, 1);
    for (id, before) in [CHAIN, "node/node0"].into_iter().zip(&given) {
        let call = TestHost::call(id, "network", &json!({}), &[]);
        let again = network.provision(&host.at(&call)).unwrap();
        assert_eq!((again.keep.len(), &again.facts), (0, &before.facts));
    }
}

#[test]
fn all_nodes_have_one_list_of_peers_and_each_leaves_itself_out() {
    let network = network(3);
    let (host, _) = host(&network, 3);
    let call = TestHost::call(CHAIN, "network", &json!({}), &[]);
    let rendered = network.render(&host.at(&call)).unwrap();
    let Content::Bytes(bytes) = &rendered.files[0].content else {
        panic!("no bytes")
    };
    let text = std::str::from_utf8(bytes).unwrap();
    let read: toml::Table = text.parse().unwrap();
    assert_eq!(read["chain_id"].as_str().unwrap(), "63".repeat(32));
    let peers = read["peers"].as_array().unwrap();
    assert_eq!(peers.len(), 3);
    assert_eq!(peers[2]["domain"].as_str(), Some("test-chain-2"));

    let call = TestHost::call("node/node1", "network", &json!({}), &[("network", "n:1")]);
    let rendered = network.render(&host.at(&call)).unwrap();
    let pod: Value = from_str(&rendered.fragments[0].body).unwrap();
    let words = pod["spec"]["containers"][0]["command"].as_array().unwrap();
    let at = words.iter().position(|word| word == "--without").unwrap();
    let own = words[at + 1].as_str().unwrap();
    assert_eq!(text.lines().filter(|line| *line == own).count(), 1);
    assert!(own.contains("\"test-chain-1\""));
}

#[test]
fn a_node_that_nobody_could_verify_is_refused() {
    let network = network(2);
    let (host, _) = host(&network, 1);
    let call = TestHost::call(CHAIN, "network", &json!({}), &[]);
    let refused = network.render(&host.at(&call)).unwrap_err();
    assert!(
        refused[0]
            .message
            .starts_with("peers connect to node/node1 as test-chain-1")
    );
}

#[test]
fn an_authority_and_certificates_that_are_there_already_are_taken_over() {
    let network = network(2);
    let (_, before) = host(&network, 2);
    let authority = json!({
        "authorityCertificate": kept(&before[0], tls::CA_CERTIFICATE),
        "authorityKey": kept(&before[0], tls::CA_KEY),
    });
    let call = TestHost::call(CHAIN, "network", &authority, &[]);
    let taken = network.provision(&TestHost::new().at(&call)).unwrap();
    assert_eq!(
        kept(&taken, tls::CA_CERTIFICATE),
        kept(&before[0], tls::CA_CERTIFICATE)
    );
    let lines: toml::Table = kept(&before[1], tls::TLS).parse().unwrap();
    let config = format!("[network_zenoh]\n{}", kept(&before[1], tls::TLS));
    let files = json!({"certificate": lines["cert"].as_str(), "certificateKey": lines["priv_key"].as_str()});
    let given = |id: &str, options: &Value| {
        let host = TestHost::new().kept(CHAIN, "network", &taken.keep);
        let call = TestHost::call(id, "network", options, &[]);
        // Create a new plugin instance for each call, because an instance reads the CA once and then caches it.
        self::network(2).provision(&host.at(&call))
    };
    for options in [&files, &json!({"config": config})] {
        let node = given("node/node0", options).unwrap();
        assert_eq!(kept(&node, tls::TLS), kept(&before[1], tls::TLS));
    }
    let refused = given("node/node1", &files).unwrap_err().remove(0);
    assert_eq!(refused.path, "/certificate");
    assert!(
        refused
            .message
            .contains("connect to this node as test-chain-1"),
        "{}",
        refused.message
    );
}

/// The time of [`TestHost::call`], in seconds.
const NOW: i64 = 1_618_560_000;

/// Returns a host whose nodes have imported certificates that expire after these numbers of days.
fn host_with_lifetimes(days: &[i64]) -> TestHost {
    use fabric_identity::issue::Issuer;
    use fabric_identity::validity::Validity;

    let (mut host, given) = host(&network(days.len()), days.len());
    let ca = Certificate::parse_pem(&kept(&given[0], tls::CA_CERTIFICATE)).unwrap();
    let key = fabric_identity::PrivateKey::parse_pem(&kept(&given[0], tls::CA_KEY)).unwrap();
    let serial =
        fabric_identity::issue::draw_serial(&mut |length| vec![1; length as usize]).unwrap();
    for (index, days) in days.iter().enumerate() {
        let lines: toml::Table = kept(&given[index + 1], tls::TLS).parse().unwrap();
        let old = Certificate::parse_pem(lines["cert"].as_str().unwrap()).unwrap();
        let validity = Validity {
            not_before: 0,
            not_after: NOW + days * 86_400,
        };
        let issuer = Issuer::new(&ca, &key).unwrap();
        let certificate = issuer.renew(&old, validity, &serial).unwrap();
        let item = Item {
            name: tls::TLS.to_owned(),
            bytes: config_toml::entry("cert", &json!(certificate.to_pem())).into_bytes(),
            secret: true,
            media: String::new(),
        };
        host = host.kept(&format!("node/node{index}"), "network", &[item]);
    }
    host
}

/// Runs an operation on three nodes. A `renew` step provisions the node again, as the host does. Returns the report, the renewed
/// nodes in order, and the host afterward.
fn operate(name: &str, args: &Value, mut host: TestHost) -> (Report, Vec<String>, TestHost) {
    let network = network(3);
    let request = Request {
        now_ms: NOW.unsigned_abs() * 1000,
        ..fixture::request(name, CHAIN, "network", args)
    };
    let topology = network.nodes.topology.clone();
    let mut run = expiry::Operation::start(topology, request, &host).unwrap();
    let (mut outcomes, mut renewed) = (Vec::new(), Vec::new());
    loop {
        let step = match run.next(outcomes, &host) {
            Turn::Done(report) => return (report, renewed, host),
            Turn::Steps(mut steps) => steps.remove(0),
            Turn::Failed(faults) => panic!("{faults:?}"),
        };
        let Act::Renew(renew) = step.act else {
            panic!("{step:?}")
        };
        // Simulate the options of a node that once imported its certificate. The stored options still contain the certificate, but not its
        // private key.
        let options = json!({"certificate": "the expired certificate"});
        let call = Call {
            renew,
            ..TestHost::call(&step.on, "network", &options, &[])
        };
        let given = network.provision(&host.at(&call)).unwrap();
        host = host.kept(&step.on, "network", &given.keep);
        renewed.push(step.on);
        let answer = Ok(Response {
            code: 0,
            body: Vec::new(),
            more: "{}".to_owned(),
        });
        outcomes = vec![Outcome { at_ms: 0, answer }];
    }
}

#[test]
fn an_expired_certificate_is_a_permanent_error_and_one_that_expires_soon_is_a_warning() {
    let (report, ..) = operate(
        expiry::CHECK,
        &json!({}),
        host_with_lifetimes(&[400, -1, 5]),
    );
    let [expired, expiring] = report.notes.as_slice() else {
        panic!("{report:?}")
    };
    assert_eq!(
        (expired.severity, &*expired.code),
        (Severity::Error, "permanent")
    );
    assert_eq!(
        expired.hint.as_deref(),
        Some("kubectl chain run cert-renew only=node1 --chain test-chain -n default")
    );
    assert_eq!(expiring.severity, Severity::Warning);
    assert!(expiring.message.contains("node2 expire within 30 days"));
}

#[test]
fn without_access_to_secrets_the_check_is_skipped_with_a_warning() {
    let (report, ..) = operate(expiry::CHECK, &json!({}), TestHost::new());
    let severities: Vec<Severity> = report.notes.iter().map(|note| note.severity).collect();
    assert_eq!(severities, [Severity::Warning]);
}

#[test]
fn renewal_within_days_skips_certificates_that_are_not_due() {
    let host = host_with_lifetimes(&[400, 5, -1]);
    let (_, renewed, _) = operate(expiry::RENEW, &json!({"withinDays": 30}), host);
    assert_eq!(renewed, ["node/node2", "node/node1"]);
}

#[test]
fn renewal_starts_with_expired_certificates_and_makes_all_valid() {
    let host = host_with_lifetimes(&[400, 5, -1]);
    let (_, renewed, host) = operate(expiry::RENEW, &json!({"only": ["node0"]}), host);
    assert_eq!(renewed, ["node/node0"]);
    let (_, renewed, host) = operate(expiry::RENEW, &json!({}), host);
    assert_eq!(renewed, ["node/node2", "node/node1", "node/node0"]);
    assert!(operate(expiry::CHECK, &json!({}), host).0.notes.is_empty());
}
