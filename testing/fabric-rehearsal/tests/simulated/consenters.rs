//! Adds and removes consenters of a running channel, with Raft and with BFT.

use chain_rehearsal::Report;
use chain_rehearsal::TextAssertions as _;
use fabric_channel::tree::bft_quorum;
use fabric_proto::Message as _;
use fabric_proto::configuration::Orderers as Mapping;
use fabric_proto::policies::{SignaturePolicyEnvelope, SignatureRule};
use fabric_rehearsal::driver::Faults;
use fabric_rehearsal::ledger::Ledger;
use fabric_rehearsal::network::{Network, Orderers, Spec};
use fabric_service::Release;
use serde_json::{Value, json};

use crate::operations::{self, amended, done, stands_every_fault};

/// The release, the orderer plugin and the initial number of orderers.
type Kind = (Release, Orderers, u32);

const RAFT: Kind = (Release::V2_5, Orderers::Raft, 3);
const BFT: Kind = (Release::V3_1, Orderers::Bft, 4);

fn kinds(orderers: u32) -> Value {
    json!({"orderers": orderers, "orgs": 1, "peers": 1, "channels": [{"name": "mychannel"}]})
}

fn run_operation(network: &mut Network, ledger: &mut Ledger, name: &str, subject: &str) -> Report {
    operations::run_operation(network, ledger, name, subject, &json!({}))
}

fn brought_up((release, kind, first): Kind) -> (Network, Ledger) {
    operations::brought_up(Spec::new(release, kind, &kinds(first)))
}

fn consenters(ledger: &Ledger) -> usize {
    let chain = ledger.chain("mychannel").unwrap();
    chain.ordering.consenters.as_ref().unwrap().len()
}

fn audit_faults(ledger: &Ledger) -> Option<String> {
    let audit = &ledger.audit;
    // Ignore config updates that were rejected as outdated. Such a rejection is expected when an update is resent after a lost response.
    let mut refused = audit
        .refusals
        .iter()
        .filter(|refusal| !refusal.contains("error applying config update to existing channel"));
    let clean = audit.invalid.is_empty() && refused.next().is_none() && audit.verified > 0;
    (!clean).then(|| format!("{audit:#?}"))
}

#[test]
fn an_orderer_comes_and_another_goes() {
    for kind in [RAFT, BFT] {
        let first = usize::try_from(kind.2).unwrap();
        let (mut network, mut ledger) = brought_up(kind);
        run_operation(&mut network, &mut ledger, "orderer-add", "chain");
        amended(&mut network, &mut ledger);
        assert_eq!(consenters(&ledger), first + 1, "{kind:?}");
        // Check that `bring-up` adds no block, because the new orderer has already fully joined the channel.
        let blocks = ledger.blocks();
        run_operation(&mut network, &mut ledger, "bring-up", "chain");
        assert_eq!(ledger.blocks(), blocks, "{kind:?}");
        let gone = "orderer/orderer0.orderer";
        run_operation(&mut network, &mut ledger, "orderer-remove", gone);
        assert_eq!(consenters(&ledger), first, "{kind:?}");
        assert!(ledger.orderers[gone].channels.is_empty(), "{kind:?}");
        amended(&mut network, &mut ledger);
        assert!(network.subject(gone).is_err());
        run_operation(&mut network, &mut ledger, "bring-up", "chain");
        assert_eq!(audit_faults(&ledger), None);
    }
}

/// With BFT, the `BlockValidation` policy requires a quorum of the current consenters.
#[test]
fn the_policy_over_blocks_names_the_consenters_of_now() {
    let (mut network, mut ledger) = brought_up(BFT);
    run_operation(&mut network, &mut ledger, "orderer-add", "chain");
    amended(&mut network, &mut ledger);
    run_operation(&mut network, &mut ledger, "orderer-add", "chain");
    amended(&mut network, &mut ledger);
    for (gone, left) in [
        ("orderer/orderer1.orderer", 5),
        ("orderer/orderer4.orderer", 4),
    ] {
        run_operation(&mut network, &mut ledger, "orderer-remove", gone);
        amended(&mut network, &mut ledger);
        let root = ledger.chain("mychannel").unwrap().root().clone();
        let group = &root.groups["Orderer"];
        let mapping = Mapping::decode(group.values["Orderers"].value.as_slice()).unwrap();
        let mapping = mapping.consenter_mapping;
        assert_eq!(mapping.len(), left);
        let policy = group.policies["BlockValidation"].policy.clone().unwrap();
        let rule = SignaturePolicyEnvelope::decode(policy.value.as_slice()).unwrap();
        assert_eq!(rule.identities.len(), left);
        for (principal, consenter) in rule.identities.iter().zip(&mapping) {
            let text = String::from_utf8_lossy(&principal.principal).into_owned();
            let identity = String::from_utf8_lossy(&consenter.identity).into_owned();
            assert!(text.contains(&identity));
        }
        let Some(SignatureRule::NOutOf(gate)) = rule.rule.unwrap().r#type else {
            panic!("no quorum")
        };
        assert_eq!(usize::try_from(gate.n).unwrap(), bft_quorum(left));
        let numbers: std::collections::BTreeSet<u32> =
            mapping.iter().map(|consenter| consenter.id).collect();
        assert_eq!(numbers.len(), left);
    }
    // Check that an orderer cannot be removed here, because BFT needs at least four consenters.
    let before = (ledger.summary(), ledger.blocks());
    let last = "orderer/orderer0.orderer";
    let none = Faults::none();
    let fault = done(
        &mut network,
        &mut ledger,
        "orderer-remove",
        last,
        &json!({}),
        &none,
    );
    let text = format!("{:?}", fault.unwrap_err());
    text.assert_contains("would have 3 consenters");
    assert!(network.log.amended.is_empty());
    assert_eq!((ledger.summary(), ledger.blocks()), before);
    assert_eq!(audit_faults(&ledger), None);
}

fn comes_and_goes(kind: Kind) {
    let (mut network, mut ledger) = brought_up(kind);
    let first = usize::try_from(kind.2).unwrap();
    network.change(&kinds(kind.2 + 1)).unwrap();
    ledger.start(&network).unwrap();
    stands_every_fault(
        &mut network,
        &mut ledger,
        "after-ready",
        "chain",
        &json!({}),
    );
    assert_eq!(consenters(&ledger), first + 1);
    let gone = "orderer/orderer1.orderer";
    stands_every_fault(
        &mut network,
        &mut ledger,
        "orderer-remove",
        gone,
        &json!({}),
    );
    assert_eq!(consenters(&ledger), first);
}

#[test]
fn coming_and_going_stand_every_fault_with_raft() {
    comes_and_goes(RAFT);
}

#[test]
fn coming_and_going_stand_every_fault_with_bft() {
    comes_and_goes(BFT);
}
