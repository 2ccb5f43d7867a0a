//! Runs operations against the model, and sweeps them with faults. Every step except a sleep counts as a request.

use std::collections::BTreeMap;
use std::ops::Range;

use chain_rehearsal::Turn;
use chain_rehearsal::driver::{self, Faults};
use serde_json::Value;

use crate::network::Network;

pub use chain_rehearsal::driver::{FAULTS, Fault};

/// Largest distance between two faults of one run, in requests.
const MAX_FAULT_DISTANCE: usize = 3;

/// An operation with its subject and arguments, as a user runs it.
#[derive(Debug, Clone)]
pub struct OperationCall {
    /// Its name.
    pub operation: &'static str,
    /// The subject that it is about.
    pub subject: String,
    /// Its arguments.
    pub args: Value,
}

impl OperationCall {
    /// An operation about a subject.
    pub fn new(operation: &'static str, subject: &str, args: Value) -> Self {
        Self {
            operation,
            subject: subject.to_owned(),
            args,
        }
    }
}

/// The end of an operation, and the number of requests.
#[derive(Debug)]
pub struct RunResult {
    /// The last turn: done or failed.
    pub turn: Turn,
    /// Number of requests, in all processes together.
    pub sent: usize,
}

/// Runs an operation to its end, and starts it again when its process is killed.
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

/// Runs an operation once for each fault at each request, and with `pairs` also for each second fault shortly after it. An
/// operation that failed by a fault is run again without faults. Then `snapshot` must give the same as after a run without faults.
/// Except in `make test-all`, only a sample runs. Returns the number of possible runs.
///
/// # Errors
/// The faults after which the result differs.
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
