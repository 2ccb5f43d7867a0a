//! Failure injection tests, called sweeps. At each request in turn, a sweep drops a message or kills the process. The operation must
//! still reach the same final state.

use std::sync::atomic::{AtomicUsize, Ordering};

use chain_rehearsal::Diagnostics;
use serde_json::Value;

use crate::driver::{Fault, Faults, Log, run};
use crate::ledger::Ledger;
use crate::network::Network;

/// Returns the failures that could lead to different outcomes, each with the index of its request.
///
/// Call this after an undisturbed run on a [watched](Ledger::watch) ledger. Equivalent failures are listed only once:
///
/// - Losing the response to a request that changed nothing is equivalent to losing the request.
/// - Two kills are equivalent if neither the network nor the operation's saved state changed between them, because nothing else
///   survives a kill.
pub fn distinct_faults(log: &Log, ledger: &mut Ledger) -> Vec<(usize, Fault)> {
    let changing = ledger.watched();
    let mut all = Vec::new();
    for at in 0..log.requests.len() {
        if at == 0 || log.acted.contains(&at) {
            all.push((at, Fault::KilledBefore));
        }
        all.push((at, Fault::LostBefore));
        if changing
            .as_ref()
            .is_none_or(|indexes| indexes.contains(&at))
        {
            all.extend([Fault::LostAfter, Fault::KilledAfter].map(|fault| (at, fault)));
        }
    }
    all
}

/// The number of cases that a sweep tries, except in `make test-all`.
const SAMPLE_SIZE: usize = 12;

/// Runs a sample of the cases in parallel, each on a copy of the initial state, and returns all failures.
pub fn sweep<S: Clone + Send, C: Sync>(
    start: &S,
    cases: &[C],
    try_case: impl Fn(S, &C) -> Vec<String> + Sync,
) -> Vec<String> {
    let cases = &chain_rehearsal::sample(cases, SAMPLE_SIZE);
    let next = AtomicUsize::new(0);
    let (next, try_case) = (&next, &try_case);
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads)
            .map(|_| {
                let start = start.clone();
                scope.spawn(move || {
                    let mut failed = Vec::new();
                    while let Some(case) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
                        failed.extend(try_case(start.clone(), case));
                    }
                    failed
                })
            })
            .collect();
        let ended = workers.into_iter().map(|worker| {
            worker
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });
        ended.flatten().collect()
    })
}

/// Checks that an operation survives failures. Runs the operation once without failures. Then runs it from the same initial state once for
/// each of its [`distinct_faults`].
///
/// Each run must end successfully, and a rerun must leave the same state as the run without failures. Returns a description of each
/// violation. Fails if the run without failures fails.
pub fn stands(
    network: &mut Network,
    ledger: &mut Ledger,
    operation: &str,
    subject: &str,
    args: &Value,
) -> Result<Vec<String>, Diagnostics> {
    let start = (network.clone(), ledger.clone());
    let none = Faults::none();
    ledger.watch();
    run(network, ledger, operation, subject, args, &[], &none)?;
    let mut cases = Vec::new();
    for (at, fault) in distinct_faults(&network.log, ledger) {
        cases.push(Faults::one(at, fault));
    }
    let requests = &network.log.requests;
    let end = |network: &Network, ledger: &Ledger| {
        let remembered = network.log.remembered.clone();
        (ledger.summary(), ledger.blocks(), remembered)
    };
    let wanted = end(network, ledger);
    let try_case = |(mut network, mut ledger): (Network, Ledger), faults: &Faults| {
        let mut failed = Vec::new();
        let request = faults.0.keys().next().and_then(|at| requests.get(*at));
        let told = format!("{operation}, {faults:?}, {request:?}");
        for faults in [faults, &none] {
            let (network, ledger) = (&mut network, &mut ledger);
            let ended = run(network, ledger, operation, subject, args, &[], faults);
            if let Err(why) = ended {
                failed.push(format!("{told}: {why:?}"));
            }
            // Skip the rerun if the state already matches. The case without injected failures already tests a rerun from that state.
            if !faults.0.is_empty() && end(network, ledger) == wanted {
                break;
            }
        }
        if ledger.summary() != wanted.0 {
            failed.push(format!("{told}: another end"));
        }
        failed.extend(ledger.audit.fault().map(|why| format!("{told}: {why}")));
        failed
    };
    let mut failed = sweep(&start, &cases, try_case);
    failed.extend(try_case(start, &none));
    Ok(failed)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use fabric_service::Release;

    use super::*;

    #[test]
    fn what_comes_to_the_same_is_left_out() {
        let log = Log {
            requests: vec![<(String, String, String)>::default(); 3],
            acted: [2].into(),
            ..Log::default()
        };
        let count = |ledger: &mut Ledger| {
            let mut of: BTreeMap<String, usize> = BTreeMap::new();
            for (_, fault) in distinct_faults(&log, ledger) {
                *of.entry(format!("{fault:?}")).or_default() += 1;
            }
            let names = ["KilledBefore", "LostBefore", "LostAfter", "KilledAfter"];
            names.map(|name| of.get(name).copied().unwrap_or_default())
        };
        let mut ledger = Ledger::empty(Release::V2_5, 0);
        // Until `ledger.watch()` is called, every request is assumed to change the network, so more failures count as distinct.
        assert_eq!(count(&mut ledger), [2, 3, 3, 3]);
        ledger.watch();
        assert_eq!(count(&mut ledger), [2, 3, 0, 0]);
    }

    #[test]
    fn every_case_is_tried_once_from_the_start() {
        let cases: Vec<usize> = (0..SAMPLE_SIZE).collect();
        let mut found = sweep(&7, &cases, |start, case| vec![format!("{start} {case:02}")]);
        found.sort();
        let wanted: Vec<String> = cases.iter().map(|case| format!("7 {case:02}")).collect();
        assert_eq!(found, wanted);
    }
}
