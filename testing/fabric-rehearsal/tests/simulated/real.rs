//! Tests the stack's operations against real nodes, configured with the files that the plugins render.
//!
//! Needs the programs, see [`fabric_loopback::VARIABLE`].

use std::time::Instant;

use crate::stage::RunningNetwork;
use fabric_loopback::Programs;
use fabric_rehearsal::driver::{Fault, Faults};
use fabric_rehearsal::network::{Orderers, Spec, kinds};
use fabric_service::Release;
use serde_json::{Value, json};

const CHANNEL: &str = "channel/mychannel";
const BASIC: &str = "chaincode/basic";

fn raft() -> Spec {
    Spec::new(Release::V2_5, Orderers::Raft, &kinds(3, 2))
}

/// Returns the smallest network that exercises every step. Injecting a failure at each of its requests then takes only minutes.
fn small() -> Spec {
    Spec::new(Release::V2_5, Orderers::Raft, &kinds(1, 1))
}

fn bft() -> Spec {
    let kinds = json!({
        "orgs": 2, "peers": 2,
        "channels": [{"name": "mychannel"}],
        "chaincodes": [{"name": "basic", "image": "registry.example/basic:1.0"}],
    });
    Spec::new(Release::V3_1, Orderers::Bft, &kinds)
}

fn solo() -> Spec {
    let kinds = json!({"orgs": 2, "peers": 2, "channels": [{"name": "mychannel"}]});
    Spec::new(Release::V1_4, Orderers::Solo, &kinds)
}

fn programs(release: &str) -> Programs {
    Programs::from_env(&[release]).unwrap()
}

fn started(programs: &Programs, spec: Spec) -> RunningNetwork {
    let begun = Instant::now();
    let stage = RunningNetwork::start(programs, spec);
    println!("ready after {:.2} s", begun.elapsed().as_secs_f32());
    stage
}

/// Checks that a transaction commits, a query returns its value, and rerunning the setup changes nothing.
fn works(stage: &mut RunningNetwork) {
    let call = |words: &[&str]| json!({"call": json!(words).to_string()});
    let put = call(&["put", "key", "value"]);
    let done = stage.run("chaincode-invoke", BASIC, &put);
    println!("{}", done.text);
    let got = stage.run("chaincode-query", BASIC, &call(&["get", "key"]));
    assert_eq!(got.text, "value");
    unchanged(stage);
}

fn unchanged(stage: &mut RunningNetwork) {
    let before = stage.settled();
    let again = stage.run("after-ready", "chain", &json!({}));
    println!("{}", again.text);
    let told = stage.network.log.says.clone();
    assert_eq!(stage.settled(), before);
    assert!(told.is_empty(), "{told:?}");
}

fn whole_life(stage: &mut RunningNetwork, nodes: usize) {
    let first = stage.run("after-ready", "chain", &json!({}));
    println!("{}", first.text);
    assert_eq!(first.notes, []);
    let heights = stage.settled();
    assert_eq!(heights.len(), nodes, "{heights:?}");
    unchanged(stage);
    let text = stage.run("channel-list", "chain", &json!({})).text;
    println!("{text}");
    asked_for_nothing_else(stage);
    works(stage);
    stage.run("channel-join", CHANNEL, &json!({}));
    let deployed = stage.run("chaincode-deploy", BASIC, &json!({}));
    let table: Value = serde_json::from_str(&deployed.table).unwrap();
    assert_eq!(table["sequence"], 1, "{table}");
    assert_eq!(stage.unexpected_files(), [""; 0]);
}

/// Asserts that the host refused none of the operations' requests.
fn asked_for_nothing_else(stage: &RunningNetwork) {
    let refused = &stage.network.warnings;
    assert!(refused.is_empty(), "{refused:#?}");
}

#[test]
#[ignore = "needs the programs of Fabric 2.5: make test-real-programs"]
fn raft_comes_up_and_works() {
    let programs = programs("2.5");
    whole_life(&mut started(&programs, raft()), 7);
}

/// No organization can resolve the Service names of another.
#[test]
#[ignore = "needs the programs of Fabric 2.5: make test-real-programs"]
fn organizations_in_clusters_of_their_own_work_together() {
    let programs = programs("2.5");
    let node = |name: &str, of: &str| json!({"name": name, "host": format!("{name}.{of}.example")});
    let orderers = ["orderer0", "orderer1", "orderer2"].map(|name| node(name, "order"));
    let orgs = ["org1", "org2"].map(|org| json!({"name": org, "peers": [node("peer0", org)]}));
    let kinds = json!({
        "orderers": orderers, "orgs": orgs,
        "channels": [{"name": "mychannel"}],
        "chaincodes": [{"name": "basic", "image": "registry.example/basic:1.0"}],
    });
    let spec = Spec::new(Release::V2_5, Orderers::Raft, &kinds);
    whole_life(&mut started(&programs, spec), 5);
}

#[test]
#[ignore = "needs the programs of Fabric 3.1: make test-real-programs"]
fn bft_comes_up_and_works() {
    let programs = programs("3.1");
    whole_life(&mut started(&programs, bft()), 8);
}

#[test]
#[ignore = "needs the programs of Fabric 1.4: make test-real-programs"]
fn channels_come_out_of_a_system_channel_in_1_4() {
    let programs = programs("1.4");
    let mut stage = started(&programs, solo());
    let first = stage.run("after-ready", "chain", &json!({}));
    println!("{}", first.text);
    let heights = stage.settled();
    println!("{heights:?}");
    unchanged(&mut stage);
    asked_for_nothing_else(&stage);
    stage.run("channel-join", CHANNEL, &json!({}));
    assert_eq!(stage.unexpected_files(), [""; 0]);
}

fn shaped(kinds: &Value, options: &Value) -> Spec {
    let mut spec = Spec::new(Release::V2_5, Orderers::Raft, kinds);
    let role = fabric_service::role::STACK.to_owned();
    spec.options.insert(role, options.clone());
    spec
}

#[test]
#[ignore = "needs the programs of Fabric 2.5: make test-real-programs"]
fn networks_of_other_shapes_work_too() {
    let programs = programs("2.5");
    let channels = json!([{"name": "mychannel"}]);
    let basic = json!([{"name": "basic", "image": "registry.example/basic:1.0"}]);
    let one = json!({
        "orderers": 1, "orgs": 2, "peers": 1, "channels": channels, "chaincodes": basic,
    });
    let old = json!({
        "orgs": [
            {"name": "orderer", "ordering": true, "orderers": 1, "nodeOus": false},
            {"name": "org1", "peers": 2, "nodeOus": false},
            {"name": "org2", "peers": 1},
        ],
        "channels": channels, "chaincodes": basic,
    });
    let all_order = json!({
        "orgs": [
            {"name": "org1", "ordering": true, "orderers": 1, "peers": 1, "mspId": "Bank", "domain": "bank.example"},
            {"name": "org2", "ordering": true, "orderers": 2, "peers": 1, "namespace": "elsewhere"},
        ],
        "channels": channels,
        "chaincodes": [{
            "name": "basic", "image": "registry.example/basic:1.0", "version": "2.1",
            "policy": "OR('Bank.peer','Org2MSP.peer')",
        }],
    });
    for (name, spec, nodes) in [
        (
            "one namespace",
            shaped(&one, &json!({"namespaces": "one"})),
            3,
        ),
        ("no NodeOUs", shaped(&old, &json!({})), 4),
        ("all order", shaped(&all_order, &json!({})), 5),
    ] {
        println!("== {name}");
        whole_life(&mut started(&programs, spec), nodes);
    }
}

#[test]
#[ignore = "needs the programs of Fabric 1.4: make test-real-programs"]
fn raft_makes_channels_out_of_a_system_channel_in_1_4() {
    let programs = programs("1.4");
    let kinds = json!({
        "orderers": 3, "orgs": 2, "peers": 1,
        "channels": [{"name": "mychannel"}, {"name": "second", "orgs": ["org2"]}],
    });
    let spec = Spec::new(Release::V1_4, Orderers::Raft, &kinds);
    let mut stage = started(&programs, spec);
    let first = stage.run("after-ready", "chain", &json!({}));
    println!("{}", first.text);
    let heights = stage.settled();
    assert_eq!(heights.len(), 9, "{heights:?}");
    unchanged(&mut stage);
    asked_for_nothing_else(&stage);
    assert_eq!(stage.unexpected_files(), [""; 0]);
}

/// Kills one node of each kind in turn, and checks that the network keeps working.
fn bears_the_loss_of_one(mut stage: RunningNetwork) {
    let call = |words: &[&str]| json!({"call": json!(words).to_string()});
    stage.run("after-ready", "chain", &json!({}));
    stage.settled();
    for orderer in ["orderer0.orderer", "orderer1.orderer"] {
        stage.kill(orderer);
        stage.run("chaincode-invoke", BASIC, &call(&["put", "key", orderer]));
        let got = stage.run("chaincode-query", BASIC, &call(&["get", "key"]));
        assert_eq!(got.text, orderer);
        let told = stage.run("channel-list", "chain", &json!({}));
        assert_eq!(told.notes.len(), 1, "{:?}", told.notes);
        println!("{:?}", told.notes);
        stage.restart(orderer);
        stage.settled();
        unchanged(&mut stage);
    }
    stage.kill("basic.org1");
    stage.restart("basic.org1");
    stage.run("chaincode-invoke", BASIC, &call(&["put", "key", "server"]));
    stage.kill("peer0.org1");
    let got = stage.run("chaincode-query", BASIC, &call(&["get", "key"]));
    assert_eq!(got.text, "server");
    stage.run("chaincode-invoke", BASIC, &call(&["put", "key", "peer"]));
    stage.restart("peer0.org1");
    stage.settled();
    let got = stage.run("chaincode-query", BASIC, &call(&["get", "key"]));
    assert_eq!(got.text, "peer");
    unchanged(&mut stage);
}

#[test]
#[ignore = "needs the programs of Fabric 2.5: make test-real-programs"]
fn raft_bears_the_loss_of_one() {
    let programs = programs("2.5");
    bears_the_loss_of_one(started(&programs, raft()));
}

#[test]
#[ignore = "needs the programs of Fabric 3.1: make test-real-programs"]
fn bft_bears_the_loss_of_one() {
    let programs = programs("3.1");
    bears_the_loss_of_one(started(&programs, bft()));
}

/// Injects each kind of failure at each of the first requests, on a fresh network each time, and then runs `check`.
fn survives(programs: &Programs, spec: fn() -> Spec, usual: usize, check: fn(&mut RunningNetwork)) {
    let numbers = |name: &str, usual: usize| {
        let said = std::env::var(name).ok();
        said.map_or(usual, |text| text.parse().unwrap())
    };
    let (from, to) = (
        numbers("CHAIN_TEST_FROM", 0),
        numbers("CHAIN_TEST_TO", usual),
    );
    let mut failed = Vec::new();
    'all: for at in from..to {
        for fault in [Fault::LostBefore, Fault::LostAfter, Fault::KilledAfter] {
            println!("== {fault:?} at request {at}");
            let mut stage = started(programs, spec());
            let faults = Faults::one(at, fault);
            match stage.try_run("after-ready", "chain", &json!({}), &faults) {
                Ok(report) => {
                    println!("{}", report.text);
                    if stage.network.log.requests.len() <= at {
                        println!("it never came to that");
                        break 'all;
                    }
                    check(&mut stage);
                }
                Err(diagnostics) => {
                    println!("FAILED {diagnostics:#?}");
                    failed.push(format!("{fault:?} at {at}: {diagnostics:?}"));
                }
            }
        }
    }
    assert!(failed.is_empty(), "{failed:#?}");
}

#[test]
#[ignore = "some minutes: 36 networks"]
fn raft_comes_up_through_faults() {
    let programs = programs("2.5");
    survives(&programs, raft, 12, works);
}

#[test]
#[ignore = "some minutes: a hundred networks"]
fn each_request_may_be_lost() {
    let programs = programs("2.5");
    survives(&programs, small, 60, works);
}

#[test]
#[ignore = "some minutes: 36 networks"]
fn bft_comes_up_through_faults() {
    let programs = programs("3.1");
    survives(&programs, bft, 12, works);
}

#[test]
#[ignore = "some minutes: 36 networks"]
fn channels_come_out_of_a_system_channel_through_faults() {
    let programs = programs("1.4");
    survives(&programs, solo, 40, unchanged);
}
