//! Checks that adding a member never halts a channel. This must hold even if the majority policy then requires the new member's
//! endorsement.

use super::members::give_away;
use super::*;
use crate::homes::Parties;
use chain_rehearsal::{Exec, Failure, Http, Response, TextAssertions as _};
use fabric_rehearsal::driver::Responder;

const ALPHA: usize = 0;
const BETA: usize = 1;

fn founder() -> Spec {
    let mut kinds = kinds(1, 1);
    kinds["orgs"] = json!(1);
    Spec::new(Release::V2_5, Orderers::Raft, &kinds)
}

/// Returns the parties after they have exchanged bundles. `patch` changes beta's spec.
fn joined(patch: &Value) -> Parties {
    let both = json!({"orgs": [{"name": "org1"}, {"name": "org2", "peers": [{"name": "peer0", "sans": ["peer0.example"]}]}]});
    let (mut alpha, mut ledger) = brought_up(founder());
    let mut beta = Network::new(founder()).unwrap();
    beta.amend(&both).unwrap();
    beta.amend(patch).unwrap();
    give_away(&mut beta, &["org/orderer", "org/org1"]);
    ledger.start(&beta).unwrap();
    alpha.amend(&both).unwrap();
    give_away(&mut alpha, &["org/org2"]);
    let mut parties = Parties {
        homes: vec![alpha, beta],
        ledger,
    };
    bring_up(&mut parties, BETA);
    waits(&mut parties, BETA).assert_contains("channel-add-org mychannel org=org2");
    parties
}

fn added(patch: &Value) -> Parties {
    let mut parties = joined(patch);
    let report = parties
        .run_operation(
            ALPHA,
            "channel-add-org",
            CHANNEL,
            &json!({"org": "org2"}),
            &[],
        )
        .unwrap();
    format!("{:?}", report.notes).assert_contains("run bring-up -n NAMESPACE");
    assert!(report.files.is_empty() && commits_alone(&mut parties));
    waits(&mut parties, ALPHA).assert_contains("approve the chaincodes");
    parties
}

fn bring_up(parties: &mut Parties, party: usize) -> Report {
    parties
        .run_operation(party, "bring-up", "chain", &json!({}), &[])
        .unwrap()
}

fn waits(parties: &mut Parties, party: usize) -> String {
    let report = parties
        .run_operation(
            party,
            "orderer-quorum",
            "chain",
            &json!({"details": true}),
            &[],
        )
        .unwrap();
    serde_json::from_str::<Value>(&report.table).unwrap()["waits"].to_string()
}

fn commits_alone(parties: &mut Parties) -> bool {
    parties
        .run_operation(
            ALPHA,
            "chaincode-invoke",
            BASIC,
            &json!({"call": "add n 1"}),
            &[],
        )
        .unwrap()
        .files
        .is_empty()
}

#[test]
fn the_new_member_completes_its_admission_alone() {
    let mut parties = added(&json!({}));
    // An unrelated update does not invalidate alpha's signature.
    parties
        .run_operation(
            ALPHA,
            "channel-update",
            CHANNEL,
            &json!({"batchTimeout": "1s"}),
            &[],
        )
        .unwrap();
    stands_every_fault(
        &mut parties.homes[BETA],
        &mut parties.ledger,
        "bring-up",
        "chain",
        &json!({}),
    );
    assert!(!commits_alone(&mut parties));
    for party in [ALPHA, BETA] {
        waits(&mut parties, party).assert_lacks("party");
    }
}

#[test]
fn a_member_without_the_chaincode_is_not_required() {
    for chaincodes in [
        json!([]),
        json!([{"name": "basic", "image": "registry.example/basic:2", "version": "2"}]),
    ] {
        let mut parties = added(&json!({"chaincodes": chaincodes}));
        for party in [BETA, ALPHA] {
            format!("{:?}", bring_up(&mut parties, party).notes)
                .assert_contains("run chaincode basic 1.0");
        }
        assert!(commits_alone(&mut parties));
    }
}

#[test]
fn an_outdated_signature_is_replaced_through_a_file() {
    let mut parties = added(&json!({}));
    let update = parties
        .run_operation(
            ALPHA,
            "channel-update",
            CHANNEL,
            &json!({"policies": {"Audit": "ANY Readers"}}),
            &[],
        )
        .unwrap();
    waits(&mut parties, ALPHA).assert_contains(&update.files[1].name);
    parties
        .run_operation(BETA, "channel-submit", CHANNEL, &json!({}), &update.files)
        .unwrap();
    waits(&mut parties, ALPHA).assert_lacks(".tx");
    let files = bring_up(&mut parties, BETA).files;
    assert!(commits_alone(&mut parties));
    parties
        .run_operation(ALPHA, "channel-submit", CHANNEL, &json!({}), &files)
        .unwrap();
    assert!(!commits_alone(&mut parties));
}

#[test]
fn a_second_organization_of_the_same_party_is_admitted_in_one_command() {
    let (mut network, mut ledger) = brought_up(founder());
    network.amend(&json!({"orgs": 2})).unwrap();
    ledger.start(&network).unwrap();
    let report = run_operation(
        &mut network,
        &mut ledger,
        "after-ready",
        "chain",
        &json!({}),
    );
    report
        .text
        .assert_contains("from OR('Org1MSP.peer') to MAJORITY Endorsement");
}

#[test]
fn an_unreachable_member_cannot_complete_its_admission_alone() {
    let mut parties = joined(&json!({}));
    let mut pods = super::addresses::Routes(parties.ledger);
    let report = run(
        &mut parties.homes[ALPHA],
        &mut pods,
        "channel-add-org",
        CHANNEL,
        &json!({"org": "org2"}),
        &[],
        &Faults::none(),
    );
    parties.ledger = pods.0;
    format!("{:?}", report.unwrap().notes).assert_contains("peer0.org1 cannot connect to");
    bring_up(&mut parties, BETA)
        .text
        .assert_contains("missing signatures from Org1MSP");
    assert!(commits_alone(&mut parties));
}

/// A network whose peers answer from an outdated ledger. The peers catch up once the operation has queried an orderer and then slept.
struct Lagging {
    earlier: Option<Ledger>,
    current: Ledger,
    has_asked: bool,
}

impl Responder for Lagging {
    fn http(&mut self, node: &str, port: &str, http: &Http) -> Result<Response, Failure> {
        self.earlier
            .as_mut()
            .unwrap_or(&mut self.current)
            .http(node, port, http)
    }

    fn exec(&mut self, node: &str, exec: &Exec) -> Result<Response, Failure> {
        self.has_asked = true;
        self.current.exec(node, exec)
    }

    fn sleep(&mut self, ms: u32) {
        self.earlier.take_if(|_| self.has_asked);
        self.current.sleep(ms);
    }

    fn now_ms(&mut self) -> Option<u64> {
        Some(self.current.clock_ms())
    }
}

#[test]
fn the_new_member_waits_for_the_block_of_its_admission() {
    let none = json!({});
    let Parties { mut homes, ledger } = added(&none);
    let mut peers = Lagging {
        earlier: Some(joined(&none).ledger),
        current: ledger,
        has_asked: false,
    };
    let report = run(
        &mut homes[BETA],
        &mut peers,
        "bring-up",
        "chain",
        &none,
        &[],
        &Faults::none(),
    );
    report
        .unwrap()
        .text
        .assert_contains("to MAJORITY Endorsement");
}
