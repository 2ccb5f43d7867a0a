//! Tests the upgrade from Fabric 1.4 to 2.5. Raft replaces Kafka, orderers leave the system channel, and legacy chaincodes keep running
//! until they get a definition.

use chain_rehearsal::Blob;
use chain_rehearsal::TextAssertions as _;
use fabric_channel::model::{Consensus, Orderer};
use fabric_channel::read::{capability_names, channel_model};
use fabric_transaction::package;

use super::upgrades::replaced;
use super::*;

fn old(orderers: Orderers, more: &Value) -> Spec {
    let mut kinds = json!({
        "orderers": 3, "orgs": 2, "peers": 1, "channels": [{"name": "mychannel"}],
    });
    for (key, value) in more.as_object().unwrap() {
        kinds[key] = value.clone();
    }
    Spec::new(Release::V1_4, orderers, &kinds)
}

fn fails(network: &mut Network, ledger: &mut Ledger, operation: &str, args: &Value) -> String {
    let ended = attempt(network, ledger, operation, "chain", args);
    format!("{:?}", ended.unwrap_err())
}

fn ordering(ledger: &Ledger, channel: &str) -> Orderer {
    let root = ledger.chain(channel).unwrap().root();
    channel_model(channel, root).unwrap().orderer.unwrap()
}

#[test]
fn kafka_gives_way_to_raft_in_all_channels_and_the_brokers_go() {
    let brokers = json!({"kafkas": 1, "zookeepers": 1});
    let (mut network, mut ledger) = brought_up(old(Orderers::Kafka, &brokers));
    let (name, none) = ("consensus-migrate", json!({}));
    let why = fails(
        &mut network,
        &mut ledger,
        "upgrade",
        &json!({"release": "2.5"}),
    );
    why.assert_contains("Kafka orderers");
    why.assert_contains(name);
    assert!(network.log.amended.is_empty());

    let pause = json!({"pause": true});
    run_operation(&mut network, &mut ledger, name, "chain", &pause);
    let channels = ["syschannel", "mychannel"];
    for channel in channels {
        let now = ordering(&ledger, channel);
        assert!(now.maintenance, "{channel}");
        assert!(matches!(now.consensus, Consensus::Kafka { .. }));
    }
    let report = run_operation(&mut network, &mut ledger, name, "chain", &none);
    for channel in channels {
        let now = ordering(&ledger, channel);
        assert!(!now.maintenance, "{channel}: {}", report.text);
        let Consensus::Etcdraft { consenters, .. } = now.consensus else {
            panic!("{channel} has no Raft")
        };
        assert_eq!(consenters.len(), 3);
    }
    let amended = &network.log.amended;
    assert_eq!(amended.len(), 2);
    assert_eq!(amended[0]["services"]["orderer"]["plugin"], "orderer_raft");
    assert_eq!(
        amended[1],
        json!({"services": {"kafka": null}, "kafkas": null, "zookeepers": null})
    );
    let blocks = ledger.blocks();
    run_operation(&mut network, &mut ledger, name, "chain", &none);
    assert_eq!(ledger.blocks(), blocks);
    is_clean(&ledger, "Raft");
}

#[test]
fn a_single_orderer_without_consensus_stays_where_it_is() {
    let (mut network, mut ledger) = brought_up(solo());
    let blocks = ledger.blocks();
    let why = fails(
        &mut network,
        &mut ledger,
        "upgrade",
        &json!({"release": "2.5"}),
    );
    why.assert_contains("cannot upgrade an orderer of type solo to 2.5");
    assert!(network.log.amended.is_empty());
    assert_eq!(ledger.blocks(), blocks);
}

#[test]
fn orderers_leave_the_system_channel_and_channels_learn_the_new_lifecycle() {
    let (mut network, mut ledger) = brought_up(old(Orderers::Raft, &json!({})));
    let args = json!({"release": "2.5"});
    let why = fails(&mut network, &mut ledger, "upgrade", &args);
    why.assert_contains("peer0.org1 runs 1.4.12");
    assert_eq!(network.log.amended, std::slice::from_ref(&args));

    replaced(&mut network, &mut ledger, Release::V2_5);
    // The upgrade to 2.5 must finish before the next upgrade can start.
    let why = fails(
        &mut network,
        &mut ledger,
        "upgrade",
        &json!({"release": "3.1"}),
    );
    why.assert_contains("run upgrade 2.5");
    let report = run_operation(&mut network, &mut ledger, "upgrade", "chain", &args);
    assert!(network.log.amended.is_empty(), "nothing is left to replace");
    report.text.assert_contains("left the system channel");
    for orderer in ledger.orderers.values() {
        assert_eq!(orderer.system, None);
        assert!(orderer.channels.contains_key("mychannel"));
    }
    let root = ledger.chain("mychannel").unwrap().root();
    assert_eq!(capability_names(root), ["V2_0"]);
    assert!(!root.values.contains_key("OrdererAddresses"));
    let application = &root.groups["Application"];
    assert_eq!(capability_names(application), ["V2_5"]);
    assert!(application.policies.contains_key("LifecycleEndorsement"));
    assert!(
        application.groups["Org1MSP"]
            .policies
            .contains_key("Endorsement")
    );

    let (blocks, summary) = (ledger.blocks(), ledger.summary());
    for (operation, args) in [("upgrade", &args), ("bring-up", &json!({}))] {
        run_operation(&mut network, &mut ledger, operation, "chain", args);
        assert_eq!(ledger.blocks(), blocks, "{operation}");
        assert_eq!(ledger.summary(), summary, "{operation}");
    }
    is_clean(&ledger, "2.5");
    let why = fails(
        &mut network,
        &mut ledger,
        "upgrade",
        &json!({"release": "3.1"}),
    );
    why.assert_contains("not all nodes run 3.1");
}

#[test]
fn an_upgrade_that_is_cut_off_anywhere_is_finished_by_the_next() {
    let (mut network, mut ledger) = brought_up(old(Orderers::Raft, &json!({})));
    replaced(&mut network, &mut ledger, Release::V2_5);
    let args = json!({"release": "2.5"});
    stands_every_fault(&mut network, &mut ledger, "upgrade", "chain", &args);
}

#[test]
fn a_chaincode_of_1_4_can_be_called_in_2_5_and_keeps_the_chain_from_3_1() {
    let chaincodes = json!({"chaincodes": [{"name": "basic"}]});
    let (mut network, mut ledger) = brought_up(old(Orderers::Raft, &chaincodes));
    let source = b"package main\n\nfunc main() {}\n".to_vec();
    let files = [Blob {
        name: "basic.tar.gz".to_owned(),
        bytes: package::archive(&[("src/basic/main.go".to_owned(), source)].into()).unwrap(),
    }];
    let (deploy, path) = ("chaincode-deploy", json!({"path": "basic"}));
    let none = Faults::none();
    run(
        &mut network,
        &mut ledger,
        deploy,
        BASIC,
        &path,
        &files,
        &none,
    )
    .unwrap();

    replaced(&mut network, &mut ledger, Release::V2_5);
    let call = json!({"call": "add n 2"});
    run_operation(&mut network, &mut ledger, "chaincode-invoke", BASIC, &call);
    let args = json!({"release": "2.5"});
    let report = run_operation(&mut network, &mut ledger, "upgrade", "chain", &args);
    let told = format!("{:?}", report.notes);
    told.assert_contains("the 1.4 lifecycle is still used by basic");
    run_operation(&mut network, &mut ledger, "chaincode-invoke", BASIC, &call);
    let get = json!({"call": "get n"});
    let report = run_operation(&mut network, &mut ledger, "chaincode-query", BASIC, &get);
    assert_eq!(report.text, "4");

    let why = fails(
        &mut network,
        &mut ledger,
        "upgrade",
        &json!({"release": "3.1"}),
    );
    why.assert_contains("the 1.4 lifecycle is still used by basic");
    assert!(network.log.amended.is_empty());
}

/// Orderers keep reporting metrics for a channel that they have left.
#[test]
fn the_system_channel_is_shown_in_1_4_alone() {
    let (mut network, mut ledger) = brought_up(old(Orderers::Raft, &json!({})));
    let first = "orderer/orderer0.orderer";
    for (release, is_shown) in [(Release::V1_4, true), (Release::V2_5, false)] {
        replaced(&mut network, &mut ledger, release);
        for (hook, subject, args) in [
            ("orderer-status", first, json!({})),
            ("observe", "chain", json!({"ready": [first]})),
        ] {
            let table = run_operation(&mut network, &mut ledger, hook, subject, &args).table;
            table.assert_contains("mychannel");
            assert_eq!(table.contains("syschannel"), is_shown, "{table}");
        }
    }
}
