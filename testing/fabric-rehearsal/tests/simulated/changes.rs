//! Tests operations that change a channel's members or a chain's nodes. After a lost response or a killed process, rerunning the
//! command must give the same result.

use crate::homes::{CHANNEL, File, Parties};
use chain_rehearsal::{Blob, Diagnostics, Report};
use fabric_rehearsal::driver::{Faults, run};
use fabric_rehearsal::ledger::Ledger;
use fabric_rehearsal::network::{Network, Orderers, Spec};
use fabric_rehearsal::sweep::{distinct_faults, sweep};
use fabric_service::Release;
use serde_json::{Value, json};

/// An operation's name, subject and arguments.
type Step = (&'static str, &'static str, Value);

fn network(members: &[&str]) -> Network {
    let kinds = json!({
        "orderers": 1, "orgs": 2, "peers": 1,
        "channels": [{"name": "mychannel", "orgs": members}],
        "chaincodes": [{
            "name": "basic", "image": "registry.example/basic:1.0", "policy": "OR('Org1MSP.peer', 'Org2MSP.peer')",
        }],
    });
    Network::new(Spec::new(Release::V2_5, Orderers::Raft, &kinds)).unwrap()
}

fn run_with_faults(
    network: &mut Network,
    ledger: &mut Ledger,
    (operation, subject, args): &Step,
    faults: &Faults,
) -> Result<Report, Diagnostics> {
    run(network, ledger, operation, subject, args, &[], faults)
}

fn run_operation(network: &mut Network, ledger: &mut Ledger, step: &Step) -> Report {
    let ended = run_with_faults(network, ledger, step, &Faults::none());
    ended.unwrap_or_else(|why| panic!("{step:?}: {why:?} {:#?}", ledger.audit.refusals))
}

fn brings_up() -> Step {
    ("bring-up", "chain", json!({}))
}

/// The point at which the simulated host exits while it applies a change to the spec.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Until {
    /// The operation has requested the spec change, but the host has not applied it.
    Wished,
    /// The spec is updated and the new nodes have started.
    Started,
    /// The spec is updated, the new nodes have started, and the `after-ready` hook has run.
    Ended,
}

/// Applies the spec changes that the last operation requested. The `until` argument selects how far the simulated host gets.
fn amended(network: &mut Network, ledger: &mut Ledger, until: Until) {
    if until == Until::Wished {
        return;
    }
    for patch in network.log.amended.clone() {
        network.amend(&patch).unwrap();
        ledger.start(network).unwrap();
        if until == Until::Ended {
            run_operation(network, ledger, &("after-ready", "chain", json!({})));
        }
    }
}

/// Runs a step and the hook that follows it, and returns the final state of the ledger and the spec.
fn ends(network: &mut Network, ledger: &mut Ledger, step: &Step) -> (Value, Value) {
    run_operation(network, ledger, step);
    amended(network, ledger, Until::Ended);
    run_operation(network, ledger, &brings_up());
    (ledger.summary(), network.kinds())
}

/// Checks that a step survives failures. Injects a failure at each request of the step. Also stops the process before and while it applies
/// the step's spec change. A rerun must reach the same state as a run without failures.
fn stands(start: &(Network, Ledger), step: &Step) {
    let (mut network, mut ledger) = start.clone();
    ledger.watch();
    run_operation(&mut network, &mut ledger, step);
    println!("{step:?}: {} requests", network.log.requests.len());
    let mut cases = vec![
        (Faults::none(), Until::Wished),
        (Faults::none(), Until::Started),
    ];
    for (at, fault) in distinct_faults(&network.log, &mut ledger) {
        cases.push((Faults::one(at, fault), Until::Wished));
    }
    let (mut network, mut ledger) = start.clone();
    let wanted = ends(&mut network, &mut ledger, step);
    let failed = sweep(start, &cases, |start, (faults, until)| {
        let (mut network, mut ledger) = start;
        let mut failed = Vec::new();
        let told = format!("{step:?}, {faults:?}, {until:?}");
        if let Err(why) = run_with_faults(&mut network, &mut ledger, step, faults) {
            failed.push(format!("{told}: {why:?}"));
        }
        amended(&mut network, &mut ledger, *until);
        if ends(&mut network, &mut ledger, step) != wanted {
            failed.push(format!("{told}: another end"));
        }
        failed.extend(ledger.audit.fault().map(|why| format!("{told}: {why}")));
        failed
    });
    assert!(failed.is_empty(), "{}: {failed:#?}", failed.len());
}

fn brought_up(members: &[&str]) -> (Network, Ledger) {
    let mut network = network(members);
    let mut ledger = Ledger::new(&network).unwrap();
    run_operation(&mut network, &mut ledger, &brings_up());
    (network, ledger)
}

#[test]
fn an_organization_comes_whatever_is_lost() {
    let step = ("channel-add-org", CHANNEL, json!({"org": "org2"}));
    stands(&brought_up(&["org1"]), &step);
}

#[test]
fn an_organization_goes_whatever_is_lost() {
    let step = ("channel-remove-org", CHANNEL, json!({"org": "org2"}));
    stands(&brought_up(&["org1", "org2"]), &step);
}

#[test]
fn a_channel_more_is_made_once() {
    let step = (
        "channel-create",
        "chain",
        json!({"name": "second", "orgs": ["org1"]}),
    );
    stands(&brought_up(&["org1", "org2"]), &step);
}

#[test]
fn an_upgrade_raises_the_sequence_once_whenever_the_process_ends() {
    let step = (
        "chaincode-upgrade",
        "chaincode/basic",
        json!({"version": "2.0"}),
    );
    stands(&brought_up(&["org1", "org2"]), &step);
}

#[test]
fn an_identity_is_issued_once() {
    let step = (
        "identity-issue",
        "chain",
        json!({"org": "org1", "name": "alice"}),
    );
    stands(&brought_up(&["org1"]), &step);
}

/// The update needs both parties: the first drafts it, the second signs it, and the first submits it.
#[test]
fn an_update_of_two_homes_is_made_once_whatever_is_lost() {
    let wish = json!({"policies": {"Endorsement": "ANY Endorsement"}});
    let none = json!({});
    let steps: [(usize, &str, &Value, &[usize]); 3] = [
        (0, "channel-update", &wish, &[]),
        (1, "channel-sign", &none, &[0]),
        (0, "channel-submit", &none, &[0, 1]),
    ];
    let take = |parties: &mut Parties, number: usize, made: &[Vec<Blob>], faults: &Faults| {
        let (party, operation, args, from) = steps[number];
        let files: Vec<Blob> = from.iter().flat_map(|index| made[*index].clone()).collect();
        parties.run_with_faults(party, operation, CHANNEL, args, &files, faults)
    };
    let mut parties = File::default().parties();
    parties.all_join();
    let start = parties.clone();
    let mut made: Vec<Vec<Blob>> = Vec::new();
    let mut cases = Vec::new();
    for (number, step) in steps.iter().enumerate() {
        parties.ledger.watch();
        let report = take(&mut parties, number, &made, &Faults::none()).unwrap();
        let log = &parties.homes[step.0].log;
        let faults = distinct_faults(log, &mut parties.ledger);
        cases.extend(faults.into_iter().map(|(at, fault)| (number, at, fault)));
        made.push(report.files);
    }
    let wanted = parties.ledger.summary();
    assert_eq!(
        parties.ledger.chain("mychannel").unwrap().config.sequence,
        1
    );
    let failed = sweep(&start, &cases, |mut parties, (number, at, fault)| {
        let mut failed = Vec::new();
        let told = format!("{}, {fault:?} at {at}", steps[*number].1);
        let mut made: Vec<Vec<Blob>> = Vec::new();
        for step in 0..steps.len() {
            if step == *number {
                let first = take(&mut parties, step, &made, &Faults::one(*at, *fault));
                failed.extend(first.err().map(|why| format!("{told}: {why:?}")));
            }
            let report = take(&mut parties, step, &made, &Faults::none());
            made.push(report.unwrap_or_else(|why| panic!("{told}: {why:?}")).files);
        }
        if parties.ledger.summary() != wanted {
            failed.push(format!("{told}: another end"));
        }
        let found = parties.ledger.audit.fault();
        failed.extend(found.map(|why| format!("{told}: {why}")));
        failed
    });
    assert!(failed.is_empty(), "{}: {failed:#?}", failed.len());
}
