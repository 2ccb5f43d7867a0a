//! Tests Fabric 1.4 chaincodes: installing from a file, instantiating once, and upgrading to a new version.

use chain_rehearsal::TextAssertions as _;
use chain_rehearsal::{Blob, Diagnostics, Report};
use fabric_proto::Message as _;
use fabric_proto::configuration::{KafkaBrokers, OrdererAddresses};
use fabric_proto::peer::ChaincodeData;
use fabric_rehearsal::driver::{Fault, Faults, run};
use fabric_rehearsal::ledger::Ledger;
use fabric_rehearsal::network::{Network, Orderers, Spec};
use fabric_service::Release;
use fabric_transaction::package;
use serde_json::{Value, json};

const BASIC: &str = "chaincode/basic";

fn network(version: &str) -> Network {
    let kinds = json!({
        "orgs": 2, "peers": 2, "channels": [{"name": "mychannel"}],
        "chaincodes": [{
            "name": "basic", "version": version, "policy": "AND('Org1MSP.peer', 'Org2MSP.peer')", "initArgs": ["init"],
        }],
    });
    Network::new(Spec::new(Release::V1_4, Orderers::Solo, &kinds)).unwrap()
}

fn sources() -> Vec<Blob> {
    let source = b"package main\n\nfunc main() {}\n".to_vec();
    vec![Blob {
        name: "basic.tar.gz".to_owned(),
        bytes: package::archive(&[("src/basic/main.go".to_owned(), source)].into()).unwrap(),
    }]
}

fn run_with_faults(
    network: &mut Network,
    ledger: &mut Ledger,
    (operation, subject, args): (&str, &str, &Value),
    files: &[Blob],
    faults: &Faults,
) -> Result<Report, Diagnostics> {
    run(network, ledger, operation, subject, args, files, faults)
}

fn deploys(
    network: &mut Network,
    ledger: &mut Ledger,
    faults: &Faults,
) -> Result<Report, Diagnostics> {
    let args = json!({"path": "basic"});
    let what = ("chaincode-deploy", BASIC, &args);
    run_with_faults(network, ledger, what, &sources(), faults)
}

fn joined() -> (Network, Ledger) {
    let mut network = network("1.0");
    let mut ledger = Ledger::new(&network).unwrap();
    let none = json!({});
    let what = ("bring-up", "chain", &none);
    let report = run_with_faults(&mut network, &mut ledger, what, &[], &Faults::none()).unwrap();
    let told = format!("{:?}", report.notes);
    for word in [
        "basic 1.0 is not installed on peer0.org1",
        "chaincode-deploy basic --file",
    ] {
        assert!(told.contains(word), "{word} in {told}");
    }
    (network, ledger)
}

fn instantiated(ledger: &Ledger) -> ChaincodeData {
    let chain = ledger.chain("mychannel").unwrap();
    let place = ("lscc".to_owned(), "basic".to_owned());
    ChaincodeData::decode(chain.state[&place].0.as_slice()).unwrap()
}

fn is_clean(ledger: &Ledger) {
    let audit = &ledger.audit;
    assert!(
        audit.invalid.is_empty() && audit.refusals.is_empty(),
        "{audit:#?}"
    );
}

#[test]
fn a_chaincode_of_1_4_is_deployed_called_and_upgraded() {
    let (mut network, mut ledger) = joined();
    let none = json!({});
    let call = json!({"call": "add n 2"});
    for version in ["1.0", "2.0"] {
        let mut fresh = self::network(version);
        fresh.runs = network.runs + 100;
        network = fresh;
        // Deploying fails until the source code is provided.
        let what = ("chaincode-deploy", BASIC, &none);
        let fault =
            run_with_faults(&mut network, &mut ledger, what, &[], &Faults::none()).unwrap_err();
        format!("{fault:?}").assert_contains("is not installed on");
        for _ in 0..2 {
            let report = deploys(&mut network, &mut ledger, &Faults::none()).unwrap();
            report
                .text
                .assert_contains(&format!("basic {version} is instantiated"));
        }
        let data = instantiated(&ledger);
        assert_eq!(data.version, version);
        assert!(data.policy.is_some());
        // Once the chaincode is installed, no file is needed. Neither the commands nor the hook change anything.
        let blocks = ledger.blocks();
        for what in [
            ("chaincode-deploy", BASIC, &none),
            ("chaincode-install", BASIC, &none),
            ("after-ready", "chain", &none),
        ] {
            let report =
                run_with_faults(&mut network, &mut ledger, what, &[], &Faults::none()).unwrap();
            assert!(report.notes.is_empty(), "{:?}", report.notes);
        }
        assert_eq!(ledger.blocks(), blocks);
        let what = ("chaincode-invoke", BASIC, &call);
        run_with_faults(&mut network, &mut ledger, what, &[], &Faults::none()).unwrap();
    }
    let get = json!({"call": "get n"});
    let what = ("chaincode-query", BASIC, &get);
    let report = run_with_faults(&mut network, &mut ledger, what, &[], &Faults::none()).unwrap();
    assert_eq!(report.text, "4");
    let what = ("chaincode-approve", BASIC, &none);
    let fault = run_with_faults(&mut network, &mut ledger, what, &[], &Faults::none()).unwrap_err();
    format!("{fault:?}").assert_contains("this chain runs 1.4");
    is_clean(&ledger);
}

#[test]
fn slow_a_deployment_stands_every_fault() {
    let (mut network, start) = joined();
    let mut end = start.clone();
    deploys(&mut network, &mut end, &Faults::none()).unwrap();
    let (wanted, requests) = (end.summary(), network.log.requests.len());
    assert!(requests > 8, "{requests}");
    for fault in [
        Fault::LostBefore,
        Fault::LostAfter,
        Fault::KilledBefore,
        Fault::KilledAfter,
    ] {
        for at in 0..requests {
            let mut ledger = start.clone();
            network.now_ms = ledger.clock_ms();
            for faults in [Faults::one(at, fault), Faults::none()] {
                let ended = deploys(&mut network, &mut ledger, &faults);
                ended.unwrap_or_else(|why| panic!("{fault:?} at {at}: {why:?}"));
            }
            assert_eq!(ledger.summary(), wanted, "{fault:?} at {at}");
            assert!(
                ledger.audit.raised.values().all(|count| *count == 1),
                "{fault:?} at {at}"
            );
            is_clean(&ledger);
        }
    }
}

#[test]
fn different_code_under_one_version_is_told() {
    let (mut network, mut ledger) = joined();
    deploys(&mut network, &mut ledger, &Faults::none()).unwrap();
    for (id, peer) in &mut ledger.peers {
        if id == "peer/peer1.org2" {
            let code = peer.legacy.values_mut().next().unwrap();
            let mut spec =
                fabric_proto::peer::ChaincodeDeploymentSpec::decode(code.as_slice()).unwrap();
            spec.code_package.push(0);
            *code = spec.encode_to_vec();
        }
    }
    let fault = deploys(&mut network, &mut ledger, &Faults::none()).unwrap_err();
    format!("{fault:?}").assert_contains("peers have different code");
}

fn upgrades(
    network: &mut Network,
    ledger: &mut Ledger,
    faults: &Faults,
) -> Result<Report, Diagnostics> {
    let args =
        json!({"version": "2.0", "policy": "OR('Org1MSP.peer', 'Org2MSP.peer')", "path": "basic"});
    let what = ("chaincode-upgrade", BASIC, &args);
    run_with_faults(network, ledger, what, &sources(), faults)
}

#[test]
fn an_upgrade_writes_the_version_and_moves_the_chaincode() {
    let (mut network, mut ledger) = joined();
    deploys(&mut network, &mut ledger, &Faults::none()).unwrap();
    let before = (ledger.summary(), instantiated(&ledger));
    for (args, files, word) in [
        // An upgrade requires the source code, and writes nothing without it.
        (
            json!({"version": "2.0"}),
            vec![],
            "chaincode-upgrade basic version=2.0 --file",
        ),
        (
            json!({"policy": "OR('Org1MSP.peer')"}),
            sources(),
            "requires a new version",
        ),
        (
            json!({"version": "1.0", "policy": "OR('Org1MSP.peer')"}),
            sources(),
            "a new policy requires",
        ),
        (
            json!({"version": "2.0", "image": "i:1"}),
            sources(),
            "`image` is not supported",
        ),
        (
            json!({"version": "2.0", "path": "x", "policy": "/Channel/Application/Writers"}),
            sources(),
            "requires a signature policy",
        ),
        (json!({"version": "a b"}), sources(), "chaincode basic"),
    ] {
        let what = ("chaincode-upgrade", BASIC, &args);
        let fault =
            run_with_faults(&mut network, &mut ledger, what, &files, &Faults::none()).unwrap_err();
        assert!(format!("{fault:?}").contains(word), "{word} in {fault:?}");
        assert!(network.log.amended.is_empty(), "{args}");
        assert_eq!(ledger.summary(), before.0, "{args}");
    }
    let report = upgrades(&mut network, &mut ledger, &Faults::none()).unwrap();
    report.text.assert_contains("basic 2.0 is instantiated");
    let amended = network.log.amended.clone();
    assert_eq!(amended.len(), 1);
    let text = amended[0].to_string();
    text.assert_contains("\"version\":\"2.0\"");
    text.assert_contains("OR('Org1MSP.peer'");
    let data = instantiated(&ledger);
    assert_eq!(data.version, "2.0");
    assert_ne!(data.policy, before.1.policy);
    let blocks = ledger.blocks();
    upgrades(&mut network, &mut ledger, &Faults::none()).unwrap();
    assert_eq!(ledger.blocks(), blocks);
    is_clean(&ledger);
}

#[test]
fn slow_an_upgrade_stands_what_is_lost_after_it_was_done() {
    let (mut network, mut start) = joined();
    deploys(&mut network, &mut start, &Faults::none()).unwrap();
    let mut end = start.clone();
    upgrades(&mut network, &mut end, &Faults::none()).unwrap();
    let (wanted, requests) = (end.summary(), network.log.requests.len());
    for fault in [Fault::LostAfter, Fault::KilledAfter] {
        for at in 0..requests {
            let mut ledger = start.clone();
            network.now_ms = ledger.clock_ms();
            for faults in [Faults::one(at, fault), Faults::none()] {
                let ended = upgrades(&mut network, &mut ledger, &faults);
                ended.unwrap_or_else(|why| panic!("{fault:?} at {at}: {why:?}"));
            }
            assert_eq!(ledger.summary(), wanted, "{fault:?} at {at}");
            is_clean(&ledger);
        }
    }
}

/// One party packages the code, and all parties install that file.
#[test]
fn code_goes_to_other_parties_as_a_file() {
    let (mut network, mut ledger) = joined();
    let args = json!({"path": "basic"});
    let what = ("chaincode-package", BASIC, &args);
    let packed =
        run_with_faults(&mut network, &mut ledger, what, &sources(), &Faults::none()).unwrap();
    assert_eq!(packed.files[0].name, "basic-1.0.cds");
    let none = json!({});
    let what = ("chaincode-deploy", BASIC, &none);
    run_with_faults(
        &mut network,
        &mut ledger,
        what,
        &packed.files,
        &Faults::none(),
    )
    .unwrap();
    assert_eq!(instantiated(&ledger).version, "1.0");
    // Deploying from the sources yields the same code as the package file.
    deploys(&mut network, &mut ledger, &Faults::none()).unwrap();
    let what = ("chaincode-package", BASIC, &none);
    let fault = run_with_faults(&mut network, &mut ledger, what, &[], &Faults::none()).unwrap_err();
    format!("{fault:?}").assert_contains("no code was given");
    is_clean(&ledger);
}

/// A starting orderer finds Kafka through the brokers in its channel configuration, so new brokers must be added there.
#[test]
fn channels_name_brokers_that_came_later() {
    let kinds = |brokers: u32, channels: &[&str]| {
        let channels: Vec<Value> = channels.iter().map(|name| json!({"name": name})).collect();
        json!({"orgs": 1, "peers": 1, "kafkas": brokers, "zookeepers": 1, "channels": channels})
    };
    let spec = Spec::new(Release::V1_4, Orderers::Kafka, &kinds(1, &["mychannel"]));
    let mut network = Network::new(spec).unwrap();
    let mut ledger = Ledger::new(&network).unwrap();
    let none = json!({});
    let what = ("after-ready", "chain", &none);
    let brokers = |ledger: &Ledger, channel: &str| {
        let orderer = &ledger.chain(channel).unwrap().root().groups["Orderer"];
        let value = orderer.values["KafkaBrokers"].value.as_slice();
        KafkaBrokers::decode(value).unwrap().brokers
    };
    run_with_faults(&mut network, &mut ledger, what, &[], &Faults::none()).unwrap();
    let first = ["demo-kafka0.home:9092"];
    assert_eq!(brokers(&ledger, "mychannel"), first);
    network.now_ms += 1;
    network.change(&kinds(4, &["mychannel", "later"])).unwrap();
    let sequence = |ledger: &Ledger, channel: &str| {
        let found = ledger.chain(channel);
        found.map_or(0, |chain| chain.config.sequence)
    };
    let before = ["syschannel", "mychannel"].map(|channel| sequence(&ledger, channel));
    let mut settled = None;
    for _ in 0..2 {
        run_with_faults(&mut network, &mut ledger, what, &[], &Faults::none()).unwrap();
        for channel in ["syschannel", "mychannel", "later"] {
            let named = brokers(&ledger, channel);
            assert_eq!(named.len(), 4, "{channel}: {named:?}");
            assert_eq!(named[3], "demo-kafka3.home:9092");
        }
        let now = ["syschannel", "mychannel", "later"].map(|channel| sequence(&ledger, channel));
        assert_eq!(now[..2], before.map(|number| number + 1), "one change each");
        assert_eq!(
            settled.replace(now).unwrap_or(now),
            now,
            "and no second one"
        );
    }
    is_clean(&ledger);
}

/// Peers fetch blocks from the orderers listed in their channel configuration.
#[test]
fn channels_name_orderers_that_came_later() {
    let kinds = |orderers: u32| {
        json!({
            "orgs": 1, "peers": 1, "orderers": orderers, "kafkas": 1, "zookeepers": 1,
            "channels": [{"name": "mychannel"}],
        })
    };
    let mut network = Network::new(Spec::new(Release::V1_4, Orderers::Kafka, &kinds(3))).unwrap();
    let mut ledger = Ledger::new(&network).unwrap();
    let none = json!({});
    let what = ("after-ready", "chain", &none);
    let addresses = |ledger: &Ledger, channel: &str| {
        let root = ledger.chain(channel).unwrap().root();
        let value = root.values["OrdererAddresses"].value.as_slice();
        OrdererAddresses::decode(value).unwrap().addresses
    };
    run_with_faults(&mut network, &mut ledger, what, &[], &Faults::none()).unwrap();
    assert_eq!(addresses(&ledger, "mychannel").len(), 3);
    network.now_ms += 1;
    network.change(&kinds(4)).unwrap();
    ledger.start(&network).unwrap();
    for _ in 0..2 {
        run_with_faults(&mut network, &mut ledger, what, &[], &Faults::none()).unwrap();
        for channel in ["syschannel", "mychannel"] {
            let named = addresses(&ledger, channel);
            assert_eq!(named.len(), 4, "{channel}: {named:?}");
            assert_eq!(named[3], "orderer3.orderer:7050");
        }
    }
    is_clean(&ledger);
}
