//! Tests which peers endorse a chaincode call, and that each call runs exactly once.

use std::collections::BTreeSet;

use super::*;
use chain_rehearsal::TextAssertions as _;

#[test]
fn a_chaincode_is_called() {
    for spec in [raft(), bft()] {
        let (mut network, mut ledger) = brought_up(spec);
        let add = json!({"call": "[\"add\", \"n\", \"2\"]"});
        for sum in ["2", "4"] {
            let report = run_operation(&mut network, &mut ledger, "chaincode-invoke", BASIC, &add);
            let table: Value = serde_json::from_str(&report.table).unwrap();
            assert_eq!(table["result"], sum, "{}", report.text);
        }
        let get = json!({"call": "get n"});
        let report = run_operation(&mut network, &mut ledger, "chaincode-query", BASIC, &get);
        assert_eq!(report.text, "4");
        let wrong = json!({"call": "get nothing"});
        let refused = attempt(&mut network, &mut ledger, "chaincode-query", BASIC, &wrong);
        let text = format!("{:?}", refused.unwrap_err());
        text.assert_contains("key nothing does not exist");
        is_clean(&ledger, "called");
    }
}

/// If the chaincode's deployment has not started, the call fails without waiting. Whenever the call waits, it reports the reason.
#[test]
fn a_call_of_a_chaincode_that_is_not_defined_says_so_and_ends_soon() {
    for spec in [raft(), alone()] {
        let mut network = Network::new(spec).unwrap();
        let mut ledger = Ledger::new(&network).unwrap();
        let none = Faults::none();
        run_operation(
            &mut network,
            &mut ledger,
            "channel-join",
            CHANNEL,
            &json!({}),
        );
        let add = json!({"call": "add n 2"});
        let invoke = "chaincode-invoke";
        let ended = done(&mut network, &mut ledger, invoke, BASIC, &add, &none);
        let text = format!("{:?}", ended.unwrap_err());
        for part in [
            "basic is not defined on channel mychannel",
            "chaincode-deploy basic",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
        assert!(network.log.slept_ms < 10_000, "{}", network.log.slept_ms);
        let first = &network.log.says[0].1;
        first.assert_contains("is not defined on channel mychannel; waiting");
        assert_eq!(network.log.says.len(), 1, "{:?}", network.log.says);
        run_operation(
            &mut network,
            &mut ledger,
            "chaincode-deploy",
            BASIC,
            &json!({}),
        );
        run_operation(&mut network, &mut ledger, invoke, BASIC, &add);
    }
}

/// Only the peers that hold the private data get the proposal, because every recipient sees the transient data.
#[test]
fn the_user_says_whose_peers_are_asked() {
    let with = |policy: &str| {
        let mut kinds = kinds(1, 1);
        kinds["chaincodes"][0]["policy"] = json!(policy);
        brought_up(Spec::new(Release::V2_5, Orderers::Raft, &kinds))
    };
    let (mut network, mut ledger) = with("OR('Org1MSP.peer', 'Org2MSP.peer')");
    let asked = |network: &Network| -> BTreeSet<String> {
        let all = network.log.requests.iter().map(|(node, ..)| node.clone());
        all.filter(|node| node.contains("peer/")).collect()
    };
    let add = json!({"call": "add n 2", "orgs": "org2", "transient": "{\"secret\": \"NDI=\"}"});
    run_operation(&mut network, &mut ledger, "chaincode-invoke", BASIC, &add);
    assert_eq!(asked(&network), ["peer/peer0.org2".to_owned()].into());
    let get = json!({"call": "get n", "orgs": "org2"});
    let report = run_operation(&mut network, &mut ledger, "chaincode-query", BASIC, &get);
    assert_eq!(report.text, "2");
    assert_eq!(asked(&network), ["peer/peer0.org2".to_owned()].into());
    let none = Faults::none();
    let get = json!({"call": "get n", "orgs": "org2, org9"});
    let refused = done(
        &mut network,
        &mut ledger,
        "chaincode-query",
        BASIC,
        &get,
        &none,
    );
    let text = format!("{:?}", refused.unwrap_err());
    text.assert_contains("available organizations: org1, org2");
    is_clean(&ledger, "asked one");

    let (mut network, mut ledger) = with("AND('Org1MSP.peer', 'Org2MSP.peer')");
    let refused = done(
        &mut network,
        &mut ledger,
        "chaincode-invoke",
        BASIC,
        &add,
        &none,
    );
    let text = format!("{:?}", refused.unwrap_err());
    text.assert_contains("also requires org1");
    let both = json!({"call": "add n 2", "orgs": "org2,org1"});
    run_operation(&mut network, &mut ledger, "chaincode-invoke", BASIC, &both);
    is_clean(&ledger, "asked both");
}

/// A call that reports success has run exactly once, even after a lost response or a killed process.
/// After success was reported, the same command starts a new call.
#[test]
fn slow_a_call_is_made_once_whatever_is_lost_and_whoever_is_killed() {
    for spec in [raft, alone, bft] {
        let (mut network, mut ledger) = brought_up(spec());
        let add = json!({"call": "[\"add\", \"counter\", \"1\"]"});
        run_operation(&mut network, &mut ledger, "chaincode-invoke", BASIC, &add);
        let requests = network.log.requests.len();
        let mut sum = 1;
        for fault in FAULTS {
            for at in 0..requests {
                let faults = Faults::one(at, fault);
                let ended = done(
                    &mut network,
                    &mut ledger,
                    "chaincode-invoke",
                    BASIC,
                    &add,
                    &faults,
                );
                let report = ended.unwrap_or_else(|why| panic!("{fault:?} at {at}: {why:?}"));
                sum += 1;
                let table: Value = serde_json::from_str(&report.table).unwrap();
                let told = &network.log.requests[at];
                assert_eq!(
                    table["result"],
                    sum.to_string(),
                    "{fault:?} at {at}: {told:?}"
                );
                // The saved state never reveals the call's arguments, and is cleared afterward.
                let remembered = format!("{:?}", network.log.remembered);
                remembered.assert_lacks("counter");
                let left = network.state(BASIC, fabric_service::role::STACK).unwrap();
                assert_eq!(left["calls"], json!({}), "{fault:?} at {at}");
            }
        }
        is_clean(&ledger, "called");
    }
}
