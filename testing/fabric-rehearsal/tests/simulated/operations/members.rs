//! Tests adding and removing organizations, orderers and other parties.

use super::*;
use chain_rehearsal::TextAssertions as _;

/// Marks the organizations in `orgs`, and everything that belongs to them, as owned by another party. The public data (facts) that their
/// plugins have published remains available.
pub fn give_away(network: &mut Network, orgs: &[&str]) {
    let away: Vec<String> = network
        .topology
        .subjects
        .iter()
        .filter(|subject| {
            let org = subject.parent.as_deref().unwrap_or(&subject.id);
            orgs.contains(&org) || orgs.contains(&subject.id.as_str())
        })
        .map(|subject| subject.id.clone())
        .collect();
    for subject in &mut network.topology.subjects {
        subject.foreign = away.contains(&subject.id);
        if subject.foreign {
            for endpoint in &mut subject.endpoints {
                let outside = format!("{}.example:{}", endpoint.service, endpoint.number);
                endpoint.outside = Some(outside);
            }
        }
    }
}

#[test]
fn what_another_party_must_approve_is_told_by_name() {
    let mut network = Network::new(raft()).unwrap();
    let mut ledger = Ledger::new(&network).unwrap();
    give_away(&mut network, &["org/org2"]);
    let none = json!({});
    let report = run_operation(&mut network, &mut ledger, "bring-up", "chain", &none);
    let notes: Vec<String> = report
        .notes
        .iter()
        .map(|diagnostic| {
            format!(
                "{} | {}",
                diagnostic.message,
                diagnostic.hint.clone().unwrap_or_default()
            )
        })
        .collect();
    assert_eq!(notes.len(), 1, "{notes:?}");
    assert!(
        notes[0].contains("1 of 2 organizations have approved")
            && notes[0].contains("missing: Org2MSP"),
        "{notes:?}"
    );
    assert!(
        notes[0].contains("chaincode-upgrade basic version=1.0"),
        "{notes:?}"
    );
    assert!(ledger.audit.raised.is_empty());
    let blocks = ledger.blocks();
    run_operation(&mut network, &mut ledger, "bring-up", "chain", &none);
    assert_eq!(
        ledger.blocks(),
        blocks,
        "an approval that is there is not given again"
    );
    is_clean(&ledger, "one party");
}

#[test]
fn what_is_added_later_takes_part() {
    let (mut network, mut ledger) = brought_up(raft());
    let channel = json!({"name": "second", "orgs": ["org1"]});
    let none = json!({});
    for (operation, args) in [("channel-create", &channel), ("orderer-add", &none)] {
        run_operation(&mut network, &mut ledger, operation, "chain", args);
        assert_eq!(network.log.amended.len(), 1, "{operation}");
        amended(&mut network, &mut ledger);
    }
    for (name, members) in [("mychannel", 4), ("second", 2)] {
        let chain = ledger.chain(name).unwrap();
        let consenters = chain.ordering.consenters.as_ref().unwrap();
        assert_eq!(consenters.len(), 4, "{name}");
        let in_it = |all: &std::collections::BTreeMap<String, String>| all.contains_key(name);
        let orderers = ledger.orderers.values();
        assert_eq!(
            orderers.filter(|orderer| in_it(&orderer.channels)).count(),
            4
        );
        let peers = ledger.peers.values();
        assert_eq!(peers.filter(|peer| in_it(&peer.channels)).count(), members);
    }
    let (before, blocks) = (ledger.summary(), ledger.blocks());
    run_operation(&mut network, &mut ledger, "bring-up", "chain", &none);
    assert_eq!((ledger.summary(), ledger.blocks()), (before, blocks));
    is_clean(&ledger, "added");
}

#[test]
fn who_is_removed_is_out_of_everything() {
    let (mut network, mut ledger) = brought_up(raft());
    let (gone, none) = ("orderer/orderer2.orderer", json!({}));
    run_operation(&mut network, &mut ledger, "orderer-remove", gone, &none);
    let chain = ledger.chain("mychannel").unwrap();
    assert_eq!(chain.ordering.consenters.as_ref().unwrap().len(), 2);
    assert!(ledger.orderers[gone].channels.is_empty());
    amended(&mut network, &mut ledger);
    assert!(network.subject(gone).is_err());
    is_clean(&ledger, "an orderer");
    let org = json!({"org": "org2"});
    let report = run_operation(
        &mut network,
        &mut ledger,
        "channel-remove-org",
        CHANNEL,
        &org,
    );
    let chain = ledger.chain("mychannel").unwrap();
    let msps: Vec<&str> = chain
        .members
        .iter()
        .map(|member| member.msp_id.as_str())
        .collect();
    assert_eq!(msps, ["Org1MSP", "OrdererMSP"], "{}", report.text);
    is_clean(&ledger, "an organisation");
}

/// A new party without orderers joins another party's channel. The operation tells the new party which step is still missing. The operation
/// continues once the party is a channel member.
#[test]
fn a_party_without_orderers_waits_for_its_membership() {
    let one = json!({"orderers": 1, "orgs": 1, "peers": 1, "channels": [{"name": "mychannel"}]});
    // The peer's certificate includes the external name that other parties dial.
    let peers = json!([{"name": "peer0", "sans": ["peer0.example"]}]);
    let both = json!({"orgs": [{"name": "org1"}, {"name": "org2", "peers": peers}]});
    let none = json!({});
    let spec = || Spec::new(Release::V2_5, Orderers::Raft, &one);
    let (mut first, mut ledger) = brought_up(spec());
    let mut second = Network::new(spec()).unwrap();
    second.amend(&both).unwrap();
    give_away(&mut second, &["org/orderer", "org/org1"]);
    ledger.start(&second).unwrap();

    let report = run_operation(&mut second, &mut ledger, "after-ready", "chain", &none);
    let told = &report.notes[0];
    let text = format!("{} {}", told.message, told.hint.clone().unwrap_or_default());
    text.assert_contains("are not members yet");
    text.assert_contains("channel-add-org mychannel");

    first.amend(&both).unwrap();
    give_away(&mut first, &["org/org2"]);
    let org = json!({"org": "org2"});
    run_operation(&mut first, &mut ledger, "channel-add-org", CHANNEL, &org);
    let report = run_operation(&mut second, &mut ledger, "bring-up", "chain", &none);
    assert!(report.notes.is_empty(), "{:?}", report.notes);
    let chain = ledger.chain("mychannel").unwrap();
    assert!(
        chain
            .members
            .iter()
            .any(|member| member.msp_id == "Org2MSP")
    );
    let mut peers = ledger.peers.values();
    assert!(peers.all(|peer| peer.channels.contains_key("mychannel")));
}
