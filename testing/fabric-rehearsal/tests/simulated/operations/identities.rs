//! Tests revocation. Every channel of the organization rejects a revoked identity, including channels that are created later.

use chain_rehearsal::Blob;
use chain_rehearsal::TextAssertions as _;
use fabric_identity::certificate::Certificate;
use fabric_identity::revocation::RevocationList;
use fabric_proto::Message as _;
use fabric_proto::msp::SerializedIdentity;
use fabric_rehearsal::ledger::member::verify_identity;
use fabric_rehearsal::pod;
use fabric_service::role;

use super::*;

const REVOKE: &str = "identity-revoke";

fn certificate(network: &Network, subject: &str) -> String {
    let facts = network.facts(subject, role::MSP).unwrap();
    facts["certificate"].as_str().unwrap().to_owned()
}

/// Verifies a user of `org1` against the MSPs of a channel.
fn said(network: &Network, ledger: &Ledger, channel: &str, user: &str) -> Result<(), String> {
    let identity = SerializedIdentity {
        mspid: "Org1MSP".to_owned(),
        id_bytes: certificate(network, &format!("user/{user}@org1")).into_bytes(),
    };
    let members = &ledger.chain(channel).unwrap().members;
    verify_identity(members, &identity.encode_to_vec(), ledger.clock_ms()).map(drop)
}

#[test]
fn who_is_revoked_is_refused_in_every_channel_and_in_later_ones() {
    let (mut network, mut ledger) = brought_up(raft());
    let who = json!({"name": "User1@org1"});
    said(&network, &ledger, "mychannel", "User1").unwrap();
    let report = run_operation(&mut network, &mut ledger, REVOKE, "chain", &who);
    report.text.assert_starts_with("User1@org1 revoked: ");
    let why = said(&network, &ledger, "mychannel", "User1").unwrap_err();
    why.assert_contains("revoked");
    said(&network, &ledger, "mychannel", "Admin").unwrap();
    let blocks = ledger.blocks();
    run_operation(&mut network, &mut ledger, REVOKE, "chain", &who);
    assert_eq!(ledger.blocks(), blocks, "once is enough");
    let channel = json!({"name": "second", "orgs": ["org1"]});
    run_operation(
        &mut network,
        &mut ledger,
        "channel-create",
        "chain",
        &channel,
    );
    amended(&mut network, &mut ledger);
    assert!(said(&network, &ledger, "second", "User1").is_err());
    is_clean(&ledger, "revoked");
}

/// The revocation list must also be in the peer's local `msp` folder. A peer uses that folder to authorize requests that belong to no
/// channel.
#[test]
fn peers_have_the_list_in_their_own_folder_where_that_is_wanted() {
    let list = |network: &Network| {
        let containers = pod::containers(network, "peer/peer0.org1").unwrap();
        let path = "/etc/hyperledger/id/msp/crls/crl.pem";
        let found = containers["peer"].files.get(path).cloned();
        found.map(|bytes| String::from_utf8(bytes).unwrap())
    };
    let who = json!({"name": "User1@org1"});
    let mut spec = alone();
    let wanted = json!({"revocationLists": true});
    spec.options.insert(role::STACK.to_owned(), wanted);
    let (mut network, mut ledger) = brought_up(spec);
    assert_eq!(list(&network).as_deref(), Some(""));
    let report = run_operation(&mut network, &mut ledger, REVOKE, "chain", &who);
    report
        .text
        .assert_contains("kubectl chain restart peer0.org1");
    assert_eq!(network.log.amended, [json!({})]);
    network.amend(&json!({})).unwrap();
    let revoked = list(&network).unwrap();
    let revoked = RevocationList::parse_pem(&revoked).unwrap();
    let user = Certificate::parse_pem(&certificate(&network, "user/User1@org1")).unwrap();
    assert!(revoked.revokes(&user));
    let (mut network, mut ledger) = brought_up(alone());
    let report = run_operation(&mut network, &mut ledger, REVOKE, "chain", &who);
    report.text.assert_lacks("restart");
    network.amend(&json!({})).unwrap();
    assert_eq!(list(&network), None);
}

#[test]
fn a_certificate_that_the_chain_does_not_list_comes_as_a_file() {
    let (mut network, mut ledger) = brought_up(alone());
    let run_with = |network: &mut Network, ledger: &mut Ledger, org: &str, of: &str| {
        let files = [Blob {
            name: "who.pem".to_owned(),
            bytes: certificate(network, of).into_bytes(),
        }];
        let args = json!({"name": org});
        run(
            network,
            ledger,
            REVOKE,
            "chain",
            &args,
            &files,
            &Faults::none(),
        )
    };
    let fault = run_with(&mut network, &mut ledger, "org2", "user/User1@org1").unwrap_err();
    assert!(
        fault[0].message.contains("not issued by the CA of org2"),
        "{fault:?}"
    );
    run_with(&mut network, &mut ledger, "org1", "user/User1@org1").unwrap();
    assert!(said(&network, &ledger, "mychannel", "User1").is_err());
}

#[test]
fn nobody_is_revoked_without_whom_the_network_stands_still() {
    let (mut network, mut ledger) = brought_up(alone());
    let blocks = ledger.blocks();
    for (name, word) in [
        ("Admin@org1", "last administrator of org1"),
        ("orderer0.orderer", "peers would reject the blocks"),
        ("User1", "exists in several organizations"),
        ("Eve", "user or node Eve not found"),
    ] {
        let args = json!({"name": name});
        let ended = attempt(&mut network, &mut ledger, REVOKE, "chain", &args);
        let fault = ended.unwrap_err();
        assert!(fault[0].message.contains(word), "{name}: {fault:?}");
        assert!(fault[0].hint.is_some(), "{name}");
    }
    assert_eq!(ledger.blocks(), blocks);
}
