//! The plugin's operations, for all releases.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::{Diagnostics, Host, Operate, Outcome, Request, Topology, Turn, descriptor};
use cita_cloud_service::v6::voters::Voters as ChangingVoters;
use cita_cloud_service::{RELEASE, raft, repair};
use plugin_pods::descriptor::quorum;

use crate::voters::{self, Voters as FixedVoters};

/// The entries of the descriptor.
pub fn descriptors() -> Vec<descriptor::Operation> {
    let voters = quorum(
        voters::NAME,
        "list the validators and the number required for quorum",
        &["node"],
    );
    let mut operations = vec![voters, repair::operation(true)];
    operations.extend(raft::operations());
    operations
}

/// A running operation.
#[derive(Debug)]
pub enum Operation {
    /// The hook `quorum` of v4.0.0, whose validators never change.
    FixedVoters(FixedVoters),
    /// The hook `quorum` of later releases.
    ChangingVoters(ChangingVoters),
    /// Any other hook.
    Other(AsyncOperation),
}

impl Operate for Operation {
    fn start(all: Topology, what: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        match what.operation.as_str() {
            repair::NAME => repair::start(all, &what, host).map(Self::Other),
            raft::HEALTH => raft::check_logs(all, &what, host).map(Self::Other),
            raft::LEADER => Ok(Self::Other(raft::restart_order(all, &what, host))),
            _ if all.release == RELEASE => {
                FixedVoters::start(all, what, host).map(Self::FixedVoters)
            }
            _ => ChangingVoters::start(all, &what, host, |_| Needed::Majority)
                .map(Self::ChangingVoters),
        }
    }

    fn next(&mut self, outcomes: Vec<Outcome>, host: &dyn Host) -> Turn {
        match self {
            Self::FixedVoters(run) => run.next(outcomes, host),
            Self::ChangingVoters(run) => run.next(&outcomes),
            Self::Other(run) => run.next(outcomes),
        }
    }
}
