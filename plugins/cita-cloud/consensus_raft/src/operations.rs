//! The plugin's operations, for all releases.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::{Diagnostics, Host, Operate, Outcome, Request, Topology, Turn, descriptor};
use cita_cloud_service::{RELEASE, raft, repair, v6};
use plugin_pods::descriptor::quorum;

use crate::voters;

/// Returns the operations for the plugin descriptor.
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
pub struct Operation(AsyncOperation);

impl Operate for Operation {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        Ok(Self(match request.operation.as_str() {
            repair::NAME => repair::start(topology, &request, host)?,
            raft::HEALTH => raft::check_logs(topology, &request, host)?,
            raft::LEADER => raft::restart_order(topology, &request, host),
            // Use a separate `quorum` hook for v4.0.0, because that release cannot change its validators.
            _ if topology.release == RELEASE => voters::start(topology, &request, host)?,
            _ => v6::voters::start(topology, &request, host, |_| Needed::Majority)?,
        }))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}
