//! Tests what `transaction` and `channel-fetch` report about a transaction.

use chain_rehearsal::TextAssertions as _;
use chain_rehearsal::{Failure, Http, Response};
use fabric_rehearsal::driver::Responder;

use super::*;

/// A ledger that records the last request that submitted a transaction.
struct Recorder(Ledger, Option<(String, String, Http)>);

impl Responder for Recorder {
    fn http(&mut self, node: &str, port: &str, http: &Http) -> Result<Response, Failure> {
        if http.path.ends_with("Broadcast") {
            self.1 = Some((node.to_owned(), port.to_owned(), http.clone()));
        }
        self.0.http(node, port, http)
    }

    fn now_ms(&mut self) -> Option<u64> {
        self.0.now_ms()
    }
}

fn table(report: &Report) -> Value {
    serde_json::from_str(&report.table).unwrap()
}

/// Endorses a call without changing `ledger`. Returns the transaction's ID, and a function that submits the transaction.
fn endorse(
    network: &mut Network,
    ledger: &Ledger,
    args: &Value,
) -> (Value, impl Fn(&mut Ledger) + use<>) {
    let (mut copy, faults) = (Recorder(ledger.clone(), None), Faults::none());
    let report = run(
        network,
        &mut copy,
        "chaincode-invoke",
        BASIC,
        args,
        &[],
        &faults,
    );
    let (node, port, http) = copy.1.unwrap();
    let submit = move |ledger: &mut Ledger| drop(ledger.http(&node, &port, &http).unwrap());
    (table(&report.unwrap())["transaction"].take(), submit)
}

fn explain(network: &mut Network, ledger: &mut Ledger, id: &Value) -> Report {
    run_operation(network, ledger, "transaction", "chain", &json!({"id": id}))
}

#[test]
fn a_read_conflict_names_the_key_and_the_transaction_that_won() {
    let (mut network, mut ledger) = brought_up(alone());
    let add = json!({"call": "add n 1"});
    let (loser, submit) = endorse(&mut network, &ledger, &add);
    assert_eq!(
        table(&explain(&mut network, &mut ledger, &loser))["status"],
        "unknown"
    );
    let mut invoke = |args| {
        table(&run_operation(
            &mut network,
            &mut ledger,
            "chaincode-invoke",
            BASIC,
            args,
        ))
    };
    let (winner, other) = (invoke(&add), json!({"call": "put m 1"}));
    invoke(&other);
    submit(&mut ledger);
    let (id, block) = (&winner["transaction"], winner["block"].as_u64().unwrap());
    let result = table(&explain(&mut network, &mut ledger, id));
    assert_eq!(
        (&result["status"], &result["block"]),
        (&json!("committed"), &json!(block))
    );
    assert_eq!(
        table(&explain(&mut network, &mut ledger, &loser))["conflict"],
        json!({"chaincode": "basic", "collection": null, "key": "n", "transaction": id, "block": block})
    );

    let args = json!({"block": "newest", "json": true});
    let fetched = run_operation(&mut network, &mut ledger, "channel-fetch", CHANNEL, &args);
    assert_eq!(table(&fetched)["codes"], json!(["MVCC_READ_CONFLICT"]));
    let line = format!("\n{}: MVCC_READ_CONFLICT", loser.as_str().unwrap());
    fetched.text.assert_contains(&line);
    let block: Value = serde_json::from_slice(&fetched.files[0].bytes).unwrap();
    let payload = &block["data"]["data"][0]["payload"]["data"]["actions"][0]["payload"];
    let spec = &payload["chaincode_proposal_payload"]["input"]["chaincode_spec"];
    assert_eq!(spec["input"]["args"], json!(["YWRk", "bg==", "MQ=="]));
    let results = &payload["action"]["proposal_response_payload"]["extension"]["results"];
    assert_eq!(results["ns_rwset"][0]["rwset"]["writes"][0]["key"], "n");
}

#[test]
fn a_policy_failure_names_the_endorsers_and_the_missing_organization() {
    let with = |operator: &str| {
        let mut kinds = kinds(1, 1);
        kinds["chaincodes"][0]["policy"] =
            json!(format!("{operator}('Org1MSP.peer', 'Org2MSP.peer')"));
        kinds
    };
    let (mut network, mut ledger) =
        brought_up(Spec::new(Release::V2_5, Orderers::Raft, &with("OR")));
    let (id, submit) = endorse(
        &mut network,
        &ledger,
        &json!({"call": "put n 1", "orgs": "org2"}),
    );
    network.change(&with("AND")).unwrap();
    run_operation(
        &mut network,
        &mut ledger,
        "chaincode-deploy",
        BASIC,
        &json!({}),
    );
    submit(&mut ledger);
    let report = explain(&mut network, &mut ledger, &id);
    assert_eq!(table(&report)["code"], "ENDORSEMENT_POLICY_FAILURE");
    report
        .text
        .assert_contains("endorsed by: Org2MSP (peer0.org2");
    report.text.assert_contains(
        "policy of chaincode basic: AND('Org1MSP.peer', 'Org2MSP.peer'); missing: Org1MSP\n",
    );
}
