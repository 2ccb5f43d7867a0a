//! Tests a network of two parties in separate clusters. They exchange files for the changes that one party cannot make alone.

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use crate::homes::{BASIC, CHANNEL, File};

#[test]
fn a_change_is_signed_in_one_home_and_submitted_from_another() {
    let mut parties = File::default().parties();
    parties.all_join();
    let before = parties.ledger.chain("mychannel").unwrap().config.sequence;
    let wish = json!({"policies": {"Endorsement": "ANY Endorsement"}});
    let open = parties.run_operation(0, "channel-update", CHANNEL, &wish, &[]);
    let open = open.unwrap();
    let name = &open.files[1].name;
    assert!(name.starts_with("mychannel-config-1-"), "{name}");
    open.text.assert_contains(&format!(
        "channel-submit mychannel --file {name} -n NAMESPACE"
    ));
    open.text.assert_contains("Org2MSP");
    // The first party's signature alone is not enough.
    let alone = parties.run_operation(0, "channel-submit", CHANNEL, &json!({}), &open.files);
    let text = format!("{:?}", alone.unwrap_err());
    text.assert_contains("Org2MSP");
    let signed = parties.run_operation(1, "channel-sign", CHANNEL, &json!({}), &open.files);
    let signed = signed.unwrap();
    signed.text.assert_contains("signed by Org2MSP");
    let files = [open.files.clone(), signed.files.clone()].concat();
    for party in [1, 0] {
        let done = parties.run_operation(party, "channel-submit", CHANNEL, &json!({}), &files);
        done.unwrap();
        let after = parties.ledger.chain("mychannel").unwrap().config.sequence;
        assert_eq!(after, before + 1);
    }
    let again = parties.run_operation(0, "channel-update", CHANNEL, &wish, &[]);
    assert!(again.unwrap().files.is_empty());
    let after = parties.ledger.chain("mychannel").unwrap().config.sequence;
    assert_eq!(after, before + 1);
    assert!(
        parties.ledger.audit.refusals.is_empty(),
        "{:#?}",
        parties.ledger.audit
    );
}

#[test]
fn a_file_that_was_tampered_with_is_refused_by_the_orderer() {
    let mut parties = File::default().parties();
    parties.all_join();
    let wish = json!({"policies": {"Endorsement": "ANY Endorsement"}});
    let open = parties.run_operation(0, "channel-update", CHANNEL, &wish, &[]);
    let open = open.unwrap();
    let signed = parties.run_operation(1, "channel-sign", CHANNEL, &json!({}), &open.files);
    let mut signed = signed.unwrap().files.split_off(1);
    // The file ends with a signature, so this corrupts the signature.
    *signed[0].bytes.last_mut().unwrap() ^= 1;
    let files = [open.files, signed].concat();
    let done = parties.run_operation(0, "channel-submit", CHANNEL, &json!({}), &files);
    assert!(done.is_err());
    assert_eq!(
        parties.ledger.chain("mychannel").unwrap().config.sequence,
        0
    );
}

/// Each party approves for its own organizations. The output names the organizations whose approval is missing.
#[test]
fn a_chaincode_waits_for_who_has_not_approved() {
    let mut parties = File::default().parties();
    parties.all_join();
    let first = parties.run_operation(0, "chaincode-deploy", BASIC, &json!({}), &[]);
    let first = first.unwrap();
    let note = &first.notes[0].message;
    note.assert_contains("missing: Org2MSP");
    let commit = parties.run_operation(0, "chaincode-commit", BASIC, &json!({}), &[]);
    let text = format!("{:?}", commit.unwrap_err());
    text.assert_contains("missing: Org2MSP");
    assert!(parties.ledger.audit.raised.is_empty());
    assert!(parties.ledger.audit.invalid.is_empty());
}

/// The exchanged files contain the external address of the first party's orderer.
/// Without that address, the second party's peer joins but stays at the genesis block.
#[test]
fn blocks_reach_another_cluster_through_the_address_outside() {
    for (hosts, height) in [(true, 2), (false, 1)] {
        let file = File {
            hosts,
            ..File::default()
        };
        let mut parties = file.apart();
        parties.all_join();
        let wish = json!({"batchTimeout": "3s"});
        let done = parties.run_operation(0, "channel-update", CHANNEL, &wish, &[]);
        assert!(done.unwrap().files.is_empty());
        let height_of = |peer: &str| parties.ledger.height_of(peer, "mychannel");
        assert_eq!(height_of("peer/peer0.org1"), Some(2));
        assert_eq!(height_of("peer/peer0.org2"), Some(height), "{hosts}");
    }
}

#[test]
fn a_peer_that_joins_before_the_orderers_start_gets_blocks() {
    let file = File {
        hosts: true,
        ..File::default()
    };
    let mut parties = file.apart();
    parties.ledger.orderers.clear();
    let joined = parties.run_operation(1, "channel-join", CHANNEL, &json!({}), &[]);
    joined.unwrap();
    parties.ledger.start(&parties.homes[0]).unwrap();
    parties.all_join();
    let update = json!({"batchTimeout": "3s"});
    let updated = parties.run_operation(0, "channel-update", CHANNEL, &update, &[]);
    updated.unwrap();
    let height = parties.ledger.height_of("peer/peer0.org2", "mychannel");
    assert_eq!(height, Some(2));
}
