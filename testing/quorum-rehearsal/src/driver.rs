//! Runs operations against the model, and injects a failure at each request in turn. Every step except a sleep counts as a request.

use std::collections::BTreeMap;
use std::ops::Range;

use chain_rehearsal::Turn;
use chain_rehearsal::driver::{self, Faults};
use serde_json::Value;

use crate::network::Network;

pub use chain_rehearsal::driver::{FAULTS, Fault};

/// The maximum distance between two injected failures in one run, in requests.
const MAX_FAULT_DISTANCE: usize = 3;

/// An operation with its subject and arguments, as a user runs it.
#[derive(Debug, Clone)]
pub struct OperationCall {
    /// The name of the operation.
    pub operation: &'static str,
    /// The subject on which the operation runs.
    pub subject: String,
    /// The arguments of the operation.
    pub args: Value,
}

impl OperationCall {
    /// Creates a call of `operation` on `subject`.
    pub fn new(operation: &'static str, subject: &str, args: Value) -> Self {
        Self {
            operation,
            subject: subject.to_owned(),
            args,
        }
    }
}

/// The result of an operation, and the number of requests that it sent.
#[derive(Debug)]
pub struct RunResult {
    /// The final result of the operation, which is either success or failure.
    pub turn: Turn,
    /// The number of requests, including the requests of killed processes.
    pub sent: usize,
}

/// Runs an operation to completion, and restarts it if an injected failure kills its process.
pub fn run(
    network: &mut Network,
    call: &OperationCall,
    faults: &BTreeMap<usize, Fault>,
) -> RunResult {
    let (mut chain, faults) = (network.chain.clone(), Faults(faults.clone()));
    let end = driver::run(
        &mut chain,
        network,
        call.operation,
        &call.subject,
        &call.args,
        &[],
        &faults,
    );
    network.chain = chain;
    RunResult {
        turn: end.map_or_else(Turn::Failed, Turn::Done),
        sent: network.chain.log.requests.len(),
    }
}

/// Checks that an operation survives failures. Runs it once for each kind of failure at each request. If `pairs` is true, also runs it with
/// every combination of two failures that are close together.
///
/// If the operation fails, it is rerun without failures. `snapshot` must then return the same value as after a run without any failure.
/// Only `make test-all` runs every case; other runs use a sample.
///
/// Returns the number of possible runs, or an error that lists the failures after which the result differs.
pub fn sweep<S: PartialEq + std::fmt::Debug>(
    fresh: &Network,
    call: &OperationCall,
    pairs: bool,
    snapshot: impl Fn(&Network) -> S,
) -> Result<usize, String> {
    let mut network = fresh.clone();
    let RunResult { turn, sent } = run(&mut network, call, &BTreeMap::new());
    if !matches!(turn, Turn::Done(_)) {
        return Err(format!("it fails without any fault: {turn:?}"));
    }
    let wanted = snapshot(&network);
    let places = |range: Range<usize>| range.flat_map(|at| FAULTS.map(|fault| (at, fault)));
    let mut all: Vec<BTreeMap<usize, Fault>> = Vec::new();
    for first in places(0..sent) {
        all.push([first].into());
        if pairs {
            let later = places(first.0 + 1..first.0 + 1 + MAX_FAULT_DISTANCE);
            all.extend(later.map(|second| [first, second].into()));
        }
    }
    let count = all.len();
    for faults in chain_rehearsal::sample(&all, 40) {
        let mut network = fresh.clone();
        let mut end = run(&mut network, call, faults);
        if matches!(end.turn, Turn::Failed(_)) {
            end = run(&mut network, call, &BTreeMap::new());
        }
        let found = snapshot(&network);
        if !matches!(end.turn, Turn::Done(_)) || found != wanted {
            return Err(format!(
                "after {faults:?} it ends with {:?}\nfound  {found:?}\nwanted {wanted:?}",
                end.turn
            ));
        }
    }
    Ok(count)
}
