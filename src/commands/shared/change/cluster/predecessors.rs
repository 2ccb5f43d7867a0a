//! Keeps a node from running beside the workload of another tool in whose place it steps: both have one key and one volume.

use anyhow::bail;

use super::ClusterRun;
use chain_cluster::predecessor::{Predecessor, Running};
use chain_process::suggestion::suggest;

impl ClusterRun<'_> {
    /// Refuses to start such a node before its predecessor has stopped. `take-over` does both.
    pub(super) async fn check_predecessors(&self) -> anyhow::Result<()> {
        // Whoever stops nodes is never kept from it.
        for part in self.parts.iter().filter(|_| !self.change.stops) {
            for object in &part.objects {
                let is_to_run = Running::of(Some(object)) != Running::No;
                let Some(before) = Predecessor::of(object).filter(|_| is_to_run) else {
                    continue;
                };
                let running = match before.running(&part.connection).await {
                    Err(fault) if fault.is_forbidden() => continue,
                    running => running?,
                };
                if running != Running::No {
                    bail!(
                        "{before} is still running, and a node of the chain uses the same key and volume\nhint: to stop that \
                         workload and start the node, run: {}",
                        suggest!("take-over", self.request.resolved.chain)
                    );
                }
            }
        }
        Ok(())
    }
}
