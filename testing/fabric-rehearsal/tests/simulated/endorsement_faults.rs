//! Injects failures into multi-party chaincode operations. Each definition must be committed once, and each call must run once.

use chain_rehearsal::Blob;
use fabric_rehearsal::driver::Faults;
use fabric_rehearsal::sweep::{distinct_faults, sweep};

use crate::steps::{BY_ONE, BY_TWO, Step, audit_faults, both, run_steps};

/// Injects a failure at each request of each step, then reruns that step and runs the remaining steps. The result must be the same as
/// in an undisturbed run.
fn stands(steps: &[Step]) {
    let mut parties = both().parties();
    parties.all_join();
    let mut made: Vec<Vec<Blob>> = Vec::new();
    let mut sweeps = Vec::new();
    for (number, step) in steps.iter().enumerate() {
        let start = (parties.clone(), made.clone());
        parties.ledger.watch();
        run_steps(&mut parties, &steps[..=number], &mut made);
        let log = &parties.homes[step.party].log;
        sweeps.push((start, distinct_faults(log, &mut parties.ledger)));
    }
    let wanted = parties.ledger.summary();
    let mut failed = Vec::new();
    for (number, (start, faults)) in sweeps.iter().enumerate() {
        let found = sweep(start, faults, |start, (at, fault)| {
            let (mut parties, mut made) = start;
            let mut failed = Vec::new();
            let told = format!("{number} {}, {fault:?} at {at}", steps[number].operation);
            let first = steps[number].run(&mut parties, &made, &Faults::one(*at, *fault));
            failed.extend(first.err().map(|why| format!("{told}: {why:?}")));
            run_steps(&mut parties, steps, &mut made);
            if parties.ledger.summary() != wanted {
                failed.push(format!("{told}: another end"));
            }
            failed.extend(audit_faults(&parties.ledger).map(|why| format!("{told}: {why}")));
            failed
        });
        failed.extend(found);
    }
    assert!(failed.is_empty(), "{}: {failed:#?}", failed.len());
}

#[test]
fn all_steps_stand_every_fault_where_the_orderers_are() {
    stands(&BY_ONE);
}

#[test]
fn slow_all_steps_stand_every_fault_where_no_orderer_is() {
    stands(&BY_TWO);
}
