//! Injects a failure at each request, and checks that operations still reach the desired state.

use super::*;

/// A sequence of operations, each with its subject and arguments.
type Steps<'a> = &'a [(&'a str, &'a str, Value)];

/// Runs the setup operations (`before`). Then injects a failure at each request of each operation in `steps`. A rerun must reach the same
/// state as a run without failures.
fn stands(spec: Spec, before: Steps<'_>, steps: Steps<'_>) {
    let mut network = Network::new(spec).unwrap();
    let mut ledger = Ledger::new(&network).unwrap();
    for (operation, subject, args) in before {
        run_operation(&mut network, &mut ledger, operation, subject, args);
    }
    for (operation, subject, args) in steps {
        stands_every_fault(&mut network, &mut ledger, operation, subject, args);
    }
}

fn bring_up() -> [(&'static str, &'static str, Value); 1] {
    [("bring-up", "chain", json!({}))]
}

#[test]
fn bring_up_stands_every_fault_with_one_orderer() {
    stands(alone(), &[], &bring_up());
}

#[test]
fn bring_up_stands_every_fault_with_three_orderers() {
    let spec = Spec::new(Release::V2_5, Orderers::Raft, &kinds(3, 1));
    stands(spec, &[], &bring_up());
}

#[test]
fn bring_up_stands_every_fault_with_bft() {
    stands(bft(), &[], &bring_up());
}

#[test]
fn bring_up_stands_every_fault_with_a_system_channel() {
    stands(solo(), &[], &bring_up());
}

#[test]
fn changes_of_a_channel_stand_every_fault() {
    let policies = json!({"policies": {"Endorsement": "ANY Endorsement"}});
    let anchors = json!({"org": "org1", "peers": ["elsewhere.example:7051"]});
    let steps = [
        ("channel-update", CHANNEL, json!({"batchTimeout": "1s"})),
        ("channel-update", CHANNEL, policies),
        ("anchor-set", CHANNEL, anchors),
    ];
    stands(alone(), &bring_up(), &steps);
}

#[test]
fn the_steps_of_a_chaincode_stand_every_fault() {
    let none = json!({});
    let before = [("channel-join", CHANNEL, none.clone())];
    let steps = [
        ("chaincode-install", BASIC, none.clone()),
        ("chaincode-approve", BASIC, none.clone()),
        ("chaincode-commit", BASIC, none),
    ];
    stands(alone(), &before, &steps);
}
