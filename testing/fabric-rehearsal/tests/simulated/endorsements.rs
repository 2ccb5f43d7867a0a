//! Tests multi-party chaincode operations. One party runs the orderers, each party reaches only its own peers, and the parties exchange
//! proposals and endorsements as files.

use chain_rehearsal::Blob;
use chain_rehearsal::TextAssertions as _;
use fabric_rehearsal::driver::Faults;
use fabric_service::Release;
use serde_json::json;

use crate::homes::{BASIC, CHANNEL, File, Parties};
use crate::steps::{BY_ONE, BY_TWO, ONE, TWO, audit_faults, both, run_steps};

/// Returns the value of the chaincode's counter, as each party reads it. The chaincode function `add` changes this counter.
fn sums(parties: &mut Parties) -> Vec<String> {
    let get = json!({"call": "get n"});
    let mut all = Vec::new();
    for party in [ONE, TWO] {
        let report = parties.run_operation(party, "chaincode-query", BASIC, &get, &[]);
        all.push(report.unwrap().text);
    }
    all
}

/// Returns the file with a signed transaction that is not submitted yet, as a party without a Gateway writes it.
fn signed_only(parties: &Parties, party: usize, endorsed: &[Blob]) -> Vec<Blob> {
    let mut copy = parties.clone();
    copy.run_operation(party, "chaincode-endorse", CHANNEL, &json!({}), endorsed)
        .unwrap();
    vec![Blob {
        name: "basic-commit-1-ready.pb".to_owned(),
        bytes: last_transaction(&copy),
    }]
}

fn last_transaction(parties: &Parties) -> Vec<u8> {
    let channel = parties.ledger.chains.values().next().unwrap();
    let block = channel.blocks.last().unwrap();
    block.data.as_ref().unwrap().data[0].clone()
}

#[test]
fn the_gateway_replaces_the_files_if_it_reaches_the_other_party() {
    let mut parties = both().parties();
    parties.all_join();
    let reports = run_steps(&mut parties, &BY_ONE[..2], &mut Vec::new());
    assert_eq!(reports[1].files[0].name, "basic-commit-1.pb");
    let hook = parties.run_operation(TWO, "bring-up", "chain", &json!({}), &[]);
    format!("{:?}", hook.unwrap().notes).assert_contains("chaincode-commit basic gateway=true");
    for is_isolated in [true, false] {
        parties.ledger.gateways_are_isolated = is_isolated;
        let report = parties.run_operation(
            TWO,
            "chaincode-commit",
            BASIC,
            &json!({"gateway": true}),
            &[],
        );
        assert_eq!(report.unwrap().files.len(), usize::from(is_isolated));
    }
    let call = json!({"call": "add n 1", "orgs": "org1,org2"});
    assert_eq!(
        parties
            .run_operation(TWO, "chaincode-invoke", BASIC, &call, &[])
            .unwrap()
            .files,
        []
    );
    assert_eq!(sums(&mut parties), ["1", "1"]);
    assert_eq!(audit_faults(&parties.ledger), None);
}

#[test]
fn two_parties_commit_a_chaincode_and_call_it() {
    for steps in [&BY_ONE[..], &BY_TWO] {
        let mut parties = both().parties();
        parties.all_join();
        let mut made = Vec::new();
        let reports = run_steps(&mut parties, steps, &mut made);
        let raised: Vec<_> = parties.ledger.audit.raised.clone().into_iter().collect();
        let first = ("mychannel".to_owned(), "basic".to_owned(), 1);
        assert_eq!(raised, [(first, 1)]);
        assert_eq!(sums(&mut parties), ["1", "1"]);
        let last = reports.last().unwrap();
        last.table.assert_contains(r#""result":"1""#);
        assert_eq!(audit_faults(&parties.ledger), None);
        for home in &parties.homes {
            assert!(home.warnings.is_empty(), "{:?}", home.warnings);
        }

        // Repeating the steps with the same files changes nothing. Skip chaincode calls, because each call is a new transaction.
        let (before, blocks) = (parties.ledger.summary(), parties.ledger.blocks());
        for step in steps.iter().filter(|step| step.call.is_empty()) {
            let again = step.run(&mut parties, &made, &Faults::none());
            let report = again.unwrap_or_else(|why| panic!("{}: {why:?}", step.operation));
            assert_eq!(report.files, [], "{}: {}", step.operation, report.text);
            assert_eq!(parties.ledger.blocks(), blocks, "{}", step.operation);
        }
        assert_eq!(parties.ledger.summary(), before);
    }
}

#[test]
fn each_file_says_what_it_does_and_what_is_typed() {
    let mut parties = both().parties();
    parties.all_join();
    let reports = run_steps(&mut parties, &BY_TWO, &mut Vec::new());
    let definition =
        "chaincode basic 1.0, sequence 1, with policy AND('Org1MSP.peer', 'Org2MSP.peer')";
    for (number, words) in [
        (0, vec!["is approved by this party"]),
        (
            2,
            vec![
                "commits",
                definition,
                "endorsements from Org1MSP",
                "chaincode-endorse mychannel --file basic-commit-1.pb",
            ],
        ),
        (
            3,
            vec![
                "commits",
                definition,
                "of Org2MSP",
                "endorsed by Org1MSP; all required endorsements are present",
                "basic-commit-1-Org1MSP.pb back to Org2MSP",
            ],
        ),
        (4, vec!["commits", definition, "is committed in block"]),
        (
            5,
            vec![
                "calls chaincode basic: add n 1",
                "endorsements from Org1MSP",
            ],
        ),
        (6, vec!["calls chaincode basic: add n 1"]),
        (
            7,
            vec![
                "calls chaincode basic: add n 1",
                "is committed in block",
                "\n1",
            ],
        ),
    ] {
        let text = &reports[number].text;
        for word in words {
            assert!(text.contains(word), "{number}: {word} in {text}");
        }
    }
    // No file contains a private key.
    for file in reports.iter().flat_map(|report| &report.files) {
        let text = String::from_utf8_lossy(&file.bytes);
        assert!(!text.contains("PRIVATE KEY"), "{}", file.name);
    }
}

/// A changed byte in a file is either detected before anything is sent, or has no effect.
#[test]
fn a_file_that_was_tampered_with_is_refused() {
    let mut parties = both().parties();
    parties.all_join();
    let mut made = Vec::new();
    let mut refused = 0;
    for number in 0..BY_TWO.len() {
        let step = BY_TWO[number];
        let (before, honest_files) = (parties.ledger.clone(), made.clone());
        run_steps(&mut parties, &BY_TWO[..=number], &mut made);
        let honest = made.last().unwrap().clone();
        let after = parties.ledger.clone();
        for used in step.files {
            let length = honest_files[*used][0].bytes.len();
            for at in (0..length).step_by(length / 60) {
                parties.ledger = before.clone();
                let mut files = honest_files.clone();
                files[*used][0].bytes[at] ^= 1;
                let told = format!("{number} {} at {at} of {length}", step.operation);
                if let Ok(report) = step.run(&mut parties, &files, &Faults::none()) {
                    let same =
                        |blobs: &Vec<Blob>| blobs.iter().map(|blob| blob.bytes.clone()).collect();
                    let (given, wanted): (Vec<_>, Vec<_>) = (same(&report.files), same(&honest));
                    assert_eq!(given, wanted, "{told}: {}", report.text);
                    assert_eq!(parties.ledger.summary(), after.summary(), "{told}");
                } else {
                    refused += 1;
                    assert_eq!(parties.ledger.summary(), before.summary(), "{told}");
                    assert_eq!(parties.ledger.blocks(), before.blocks(), "{told}");
                }
            }
        }
        parties.ledger = after;
    }
    assert!(refused > 300, "{refused}");
}

#[test]
fn files_of_another_kind_say_where_they_belong() {
    let mut parties = both().parties();
    parties.all_join();
    let mut made = Vec::new();
    run_steps(&mut parties, &BY_TWO[..4], &mut made);
    let ready = signed_only(&parties, TWO, &made[3]);
    run_steps(&mut parties, &BY_TWO[..5], &mut made);
    let wish = json!({"policies": {"Endorsement": "ANY Endorsement"}});
    let change = parties
        .run_operation(ONE, "channel-update", CHANNEL, &wish, &[])
        .unwrap();
    let none = json!({});
    let other = [&made[2][..1], &ready[..]].concat();
    for (operation, files, word) in [
        (
            "chaincode-endorse",
            &ready,
            "channel-submit mychannel --file basic-commit-1-ready.pb",
        ),
        (
            "channel-submit",
            &made[3],
            "chaincode-endorse mychannel --file basic-commit-1-Org1MSP.pb",
        ),
        (
            "chaincode-endorse",
            &change.files,
            "channel-sign mychannel --file optional/mychannel-update.pb",
        ),
        ("chaincode-endorse", &Vec::new(), "--file FILE"),
        ("chaincode-endorse", &other, "basic-commit-1-ready.pb"),
    ] {
        let fault = parties
            .run_operation(ONE, operation, CHANNEL, &none, files)
            .unwrap_err();
        let text = format!("{fault:?}");
        assert!(text.contains(word), "{word} in {text}");
    }
}

/// Two proposals have the same sequence number, and the first is committed. The second proposal then reports that the definition is already
/// committed. After a higher sequence number is committed, the second proposal is rejected.
#[test]
fn a_proposal_that_the_chaincode_left_behind_is_refused() {
    let mut parties = both().parties();
    parties.all_join();
    let none = json!({});
    let mut made = Vec::new();
    run_steps(&mut parties, &BY_ONE[..3], &mut made);
    let second = parties
        .run_operation(TWO, "chaincode-commit", BASIC, &none, &[])
        .unwrap();
    run_steps(&mut parties, &BY_ONE[..6], &mut made);
    let blocks = parties.ledger.blocks();
    for party in [ONE, TWO] {
        let late = parties.run_operation(party, "chaincode-endorse", CHANNEL, &none, &second.files);
        let late = late.unwrap();
        late.text
            .assert_contains("already committed on channel mychannel with sequence 1");
        assert_eq!(late.files, []);
    }
    let call = made[5].clone();
    let next = File {
        version: "2.0",
        ..both()
    };
    parties.homes = next.homes().into();
    for home in &mut parties.homes {
        home.runs = 50;
    }
    run_steps(&mut parties, &BY_ONE[..5], &mut Vec::new());
    let raised: Vec<i64> = parties
        .ledger
        .audit
        .raised
        .keys()
        .map(|key| key.2)
        .collect();
    assert_eq!(raised, [1, 2]);
    assert!(parties.ledger.blocks() > blocks);
    let before = (parties.ledger.summary(), parties.ledger.blocks());
    for (files, word) in [
        (&second.files, "the committed sequence is 2"),
        (&call, "created for chaincode sequence 1"),
    ] {
        for party in [ONE, TWO] {
            let late = parties.run_operation(party, "chaincode-endorse", CHANNEL, &none, files);
            let text = format!("{:?}", late.unwrap_err());
            assert!(text.contains(word), "{word} in {text}");
            let asked = &parties.homes[party].log.requests;
            assert!(
                asked
                    .iter()
                    .all(|request| !request.2.ends_with("/Broadcast")),
                "{asked:?}"
            );
        }
    }
    assert_eq!((parties.ledger.summary(), parties.ledger.blocks()), before);
    assert_eq!(audit_faults(&parties.ledger), None);
}

/// Two parties prepare the same commit concurrently. The second submission finds that the first is already committed.
#[test]
fn both_parties_commit_at_once_and_it_is_done_once() {
    let mut parties = both().parties();
    parties.all_join();
    let none = json!({});
    let mut made = Vec::new();
    run_steps(&mut parties, &BY_ONE[..2], &mut made);
    let wishes = [ONE, TWO].map(|party| {
        let wish = parties
            .run_operation(party, "chaincode-commit", BASIC, &none, &[])
            .unwrap();
        let other = 1 - party;
        let answer = parties.run_operation(other, "chaincode-endorse", CHANNEL, &none, &wish.files);
        answer.unwrap().files
    });
    let ready = signed_only(&parties, TWO, &wishes[TWO]);
    // The command that created the proposal also accepts the endorsement files.
    let first = parties
        .run_operation(ONE, "chaincode-commit", BASIC, &none, &wishes[ONE])
        .unwrap();
    first.text.assert_contains("is committed in block");
    let second = parties
        .run_operation(ONE, "channel-submit", CHANNEL, &none, &ready)
        .unwrap();
    second
        .text
        .assert_contains("already committed on channel mychannel with sequence 1");
    assert_eq!(audit_faults(&parties.ledger), None);
}

/// A party with orderers but no peer submits endorsed transactions, although it cannot check their validity.
#[test]
fn who_has_orderers_alone_hands_in_for_the_others() {
    let file = both();
    let homes = vec![
        file.home(&["org/org1", "org/org2"]),
        file.home(&["org/orderer", "org/org2"]),
        file.home(&["org/orderer", "org/org1"]),
    ];
    let mut parties = Parties::of(homes);
    parties.all_join();
    let none = json!({});
    let hand_in = |parties: &mut Parties, files: &[Blob]| {
        let report = parties.run_operation(0, "channel-submit", CHANNEL, &none, files);
        report.unwrap().text
    };
    for party in [1, 2] {
        parties
            .run_operation(party, "chaincode-deploy", BASIC, &none, &[])
            .unwrap();
    }
    let wish = parties
        .run_operation(1, "chaincode-deploy", BASIC, &none, &[])
        .unwrap();
    let early = parties.run_operation(0, "chaincode-endorse", CHANNEL, &none, &wish.files[..1]);
    let text = format!("{:?}", early.unwrap_err());
    text.assert_contains("no peer in channel mychannel");
    let answer = parties
        .run_operation(2, "chaincode-endorse", CHANNEL, &none, &wish.files[..1])
        .unwrap();
    let ready = signed_only(&parties, 1, &answer.files);
    for _ in 0..2 {
        hand_in(&mut parties, &ready).assert_contains("is in block");
    }
    for party in [1, 2] {
        let done = parties
            .run_operation(party, "chaincode-deploy", BASIC, &none, &[])
            .unwrap();
        done.text.assert_contains("is committed on mychannel");
    }
    assert_eq!(audit_faults(&parties.ledger), None);
}

/// Fabric 3.1 peers check a proposal's timestamp. Earlier releases do not.
#[test]
fn a_proposal_grows_old_where_peers_look_at_its_time() {
    for release in [Release::V2_5, Release::V3_1] {
        let file = File { release, ..both() };
        let mut parties = file.parties();
        parties.all_join();
        let mut made = Vec::new();
        let reports = run_steps(&mut parties, &BY_ONE[..3], &mut made);
        let ages = release == Release::V3_1;
        assert_eq!(reports[2].text.contains("for only 15 minutes"), ages);
        fabric_rehearsal::driver::Responder::sleep(&mut parties.ledger, 20 * 60 * 1000);
        let late = BY_ONE[3].run(&mut parties, &made, &Faults::none());
        if ages {
            let text = format!("{:?}", late.unwrap_err());
            text.assert_contains("is 20 minutes old");
            // Check that no node has rejected a request, because the operation refuses the expired proposal before it sends anything. Only
            // proposals expire. An endorsed transaction, such as an approval, stays valid for days.
            assert!(parties.ledger.audit.refusals.is_empty());
        } else {
            late.unwrap();
        }
    }
}

#[test]
fn private_input_goes_into_no_file() {
    let mut parties = both().parties();
    parties.all_join();
    run_steps(&mut parties, &BY_ONE[..5], &mut Vec::new());
    let call = json!({"call": "add n 1", "transient": "{\"k\": \"c2VjcmV0\"}"});
    let fault = parties.run_operation(ONE, "chaincode-invoke", BASIC, &call, &[]);
    let text = format!("{:?}", fault.unwrap_err());
    text.assert_contains("endorsements from Org2MSP");
    // If one organization's endorsement is enough, the call succeeds, and the transaction contains no transient data.
    let file = File {
        policy: "OR('Org1MSP.peer', 'Org2MSP.peer')",
        version: "2.0",
        ..File::default()
    };
    parties.homes = file.homes().into();
    for home in &mut parties.homes {
        home.runs = 50;
    }
    run_steps(&mut parties, &BY_ONE[..5], &mut Vec::new());
    for party in [ONE, TWO] {
        let done = parties
            .run_operation(party, "chaincode-invoke", BASIC, &call, &[])
            .unwrap();
        done.text.assert_contains("is committed in block");
        assert_eq!(done.files, []);
        let transaction = last_transaction(&parties);
        assert!(!transaction.windows(6).any(|window| window == b"secret"));
    }
}
