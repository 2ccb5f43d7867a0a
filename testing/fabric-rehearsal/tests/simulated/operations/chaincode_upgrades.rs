//! Checks that a chaincode stays available at every step of an upgrade, and that only up-to-date peers are trusted.

use chain_rehearsal::TextAssertions as _;
use chain_rehearsal::{Failure, Http, Response};
use fabric_rehearsal::driver::Responder;
use fabric_service::kind;

use super::*;

fn with_version(peers: u32, version: &str) -> Value {
    let mut kinds = kinds(1, peers);
    kinds["chaincodes"][0]["version"] = json!(version);
    kinds["chaincodes"][0]["image"] = json!(format!("registry.example/basic:{version}"));
    kinds
}

/// Applies a spec as the host does before the hook `after-ready`, and checks that the chaincode still answers.
fn apply(network: &mut Network, ledger: &mut Ledger, kinds: &Value) {
    network.change(kinds).unwrap();
    ledger.start_servers(network).unwrap();
    invoke(network, ledger);
}

fn invoke(network: &mut Network, ledger: &mut Ledger) {
    let call = json!({"call": "add n 1"});
    run_operation(network, ledger, "chaincode-invoke", BASIC, &call);
}

/// Runs the `after-ready` hook, and removes the chaincode servers that the hook has reported as no longer needed.
fn finish(network: &mut Network, ledger: &mut Ledger) {
    run_operation(network, ledger, "after-ready", "chain", &json!({}));
    assert_eq!(network.log.amended, [] as [Value; 0]);
    let kinds = network.kinds();
    apply(network, ledger, &kinds);
}

fn servers(network: &Network) -> Vec<&str> {
    let names = network
        .of_kind(kind::SERVER)
        .map(|server| server.name.as_str());
    names
        .filter_map(|name| name.strip_suffix(".org1"))
        .collect()
}

fn sequences(ledger: &Ledger) -> Vec<i64> {
    ledger.audit.raised.keys().map(|key| key.2).collect()
}

#[test]
fn the_old_server_runs_until_the_commit_and_a_rollback_is_an_upgrade_too() {
    let (mut network, mut ledger) = brought_up(alone());
    apply(&mut network, &mut ledger, &with_version(1, "2.0"));
    assert_eq!(servers(&network), ["basic--b", "basic"]);
    for step in ["chaincode-install", "chaincode-approve"] {
        run_operation(&mut network, &mut ledger, step, BASIC, &json!({}));
        apply(&mut network, &mut ledger, &with_version(1, "2.0"));
    }
    finish(&mut network, &mut ledger);
    assert_eq!(servers(&network), ["basic--b"]);

    apply(&mut network, &mut ledger, &with_version(1, "1.0"));
    finish(&mut network, &mut ledger);
    assert_eq!(servers(&network), ["basic"]);
    assert_eq!(sequences(&ledger), [1, 2, 3]);
    assert_eq!(ledger.peers["peer/peer0.org1"].installed.len(), 2);
    is_clean(&ledger, "rolled back");
}

#[test]
fn versions_that_were_never_committed_leave_the_committed_server_alone() {
    let (mut network, mut ledger) = brought_up(alone());
    for version in ["2.0", "3.0", "1.0"] {
        apply(&mut network, &mut ledger, &with_version(1, version));
    }
    assert_eq!(servers(&network), ["basic", "basic--b", "basic--c"]);
    finish(&mut network, &mut ledger);
    assert_eq!(servers(&network), ["basic"]);
    assert_eq!(sequences(&ledger), [1]);
}

#[test]
fn new_indexes_are_a_new_package_with_its_own_server() {
    let (mut network, mut ledger) = brought_up(alone());
    let mut indexed = kinds(1, 1);
    let index = json!({"index": {"fields": ["owner"]}, "ddoc": "a", "name": "a", "type": "json"});
    indexed["chaincodes"][0]["indexes"] = json!({"a": index});
    apply(&mut network, &mut ledger, &indexed);
    run_operation(&mut network, &mut ledger, "bring-up", "chain", &json!({}));
    assert_eq!(network.log.amended, [json!({})]);
    apply(&mut network, &mut ledger, &indexed);
    assert_eq!(servers(&network), ["basic--b"]);
    assert_eq!(sequences(&ledger), [1]);
}

#[test]
fn the_old_server_stays_until_another_party_has_approved() {
    let (mut network, mut ledger) = brought_up(alone());
    let upgraded = with_version(1, "2.0");
    apply(&mut network, &mut ledger, &upgraded);
    for subject in &mut network.topology.subjects {
        subject.foreign = subject.id == "org/org2" || subject.parent.as_deref() == Some("org/org2");
        for endpoint in subject.endpoints.iter_mut().filter(|_| subject.foreign) {
            endpoint.outside = Some(format!("{}.example:{}", endpoint.service, endpoint.number));
        }
    }
    let none = json!({});
    let report = run_operation(&mut network, &mut ledger, "chaincode-deploy", BASIC, &none);
    let warning = &report.notes[1].message;
    warning.assert_ends_with("committed: basic.org1");

    // Apply the spec again. Afterward, both organizations belong to this party again.
    apply(&mut network, &mut ledger, &upgraded);
    assert_eq!(servers(&network), ["basic--b", "basic"]);
    finish(&mut network, &mut ledger);
    assert_eq!(servers(&network), ["basic--b"]);
}

/// A network in which one peer responds from an outdated state until a given time.
struct CatchingUp {
    current: Ledger,
    earlier: Ledger,
    peer: &'static str,
    until_ms: u64,
}

impl Responder for CatchingUp {
    fn http(&mut self, node: &str, port: &str, http: &Http) -> Result<Response, Failure> {
        if node == self.peer && self.current.clock_ms() < self.until_ms {
            self.earlier.is_now(self.current.clock_ms());
            return self.earlier.http(node, port, http);
        }
        self.current.http(node, port, http)
    }

    fn sleep(&mut self, ms: u32) {
        self.current.sleep(ms);
    }

    fn now_ms(&mut self) -> Option<u64> {
        Some(self.current.clock_ms())
    }
}

/// Returns a network whose chaincode definition is at sequence number 2. The given peer lags behind, and has only the genesis block.
fn upgraded_with_lagging(peers: u32, peer: &'static str, lag_ms: u64) -> (Network, CatchingUp) {
    let spec = Spec::new(Release::V2_5, Orderers::Raft, &kinds(1, peers));
    let mut network = Network::new(spec).unwrap();
    let mut ledger = Ledger::new(&network).unwrap();
    let none = json!({});
    run_operation(&mut network, &mut ledger, "channel-join", CHANNEL, &none);
    let earlier = ledger.clone();
    run_operation(&mut network, &mut ledger, "bring-up", "chain", &none);
    network.change(&with_version(peers, "2.0")).unwrap();
    run_operation(&mut network, &mut ledger, "chaincode-install", BASIC, &none);
    run_operation(&mut network, &mut ledger, "chaincode-approve", BASIC, &none);
    run_operation(&mut network, &mut ledger, "chaincode-commit", BASIC, &none);
    let nodes = CatchingUp {
        until_ms: ledger.clock_ms() + lag_ms,
        current: ledger,
        earlier,
        peer,
    };
    (network, nodes)
}

fn bring_up(network: &mut Network, nodes: &mut CatchingUp) -> Result<Report, Diagnostics> {
    let (args, faults) = (json!({}), Faults::none());
    run(network, nodes, "bring-up", "chain", &args, &[], &faults)
}

#[test]
fn a_peer_that_is_catching_up_is_not_asked_for_the_sequence() {
    // Test an organization with two peers and with one peer. With two peers, the up-to-date peer answers. With one peer, the operation
    // waits until that peer has caught up.
    for (peers, lag_ms) in [(2, 1_000_000), (1, 20_000)] {
        let (mut network, mut nodes) = upgraded_with_lagging(peers, "peer/peer0.org1", lag_ms);
        network.amend(&json!({})).unwrap();
        let blocks = nodes.current.blocks();
        let report = bring_up(&mut network, &mut nodes).unwrap();
        report.text.assert_contains("sequence 2");
        assert_eq!(nodes.current.blocks(), blocks, "{peers} peers");
    }
}

#[test]
fn the_old_server_stays_while_a_peer_lacks_the_commit() {
    let (mut network, mut nodes) = upgraded_with_lagging(2, "peer/peer1.org1", 1_000_000);
    let errors = bring_up(&mut network, &mut nodes).unwrap_err();
    let expected = "peer1.org1: still catching up on channel mychannel";
    assert!(errors[0].message.contains(expected), "{errors:?}");
    assert_eq!(network.log.remembered, []);
}
