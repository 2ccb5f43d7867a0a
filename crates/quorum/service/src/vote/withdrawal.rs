//! Withdraws the votes of an operation that has failed or was interrupted. A pending vote counts as soon as blocks resume, without another
//! check of the quorum.

use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use chain_plugin_sdk::{Diagnostics, Report};
use serde_json::json;

use super::{MAX_DISCARD_ATTEMPTS, Vote};
use crate::fault::refuse_with;
use crate::operation::step;
use crate::probe::NodeState;
use crate::rpc;

impl Vote {
    /// Discards this party's votes on the target. Keeps a vote that waits for other parties, and records a vote that has passed meanwhile.
    pub(super) async fn withdraw(&self, runner: &StepRunner) -> Result<Report, Diagnostics> {
        let address = self.lowercase_target();
        let mut states = self.probe.states(runner, self.probe.own_ids()).await;
        states.retain(NodeState::lists_voters);
        if let Some(top) = states
            .first()
            .filter(|top| top.validators.contains(&address) == self.join)
        {
            let mut report = self.finish(runner, &top.validators).await?;
            report.text = format!("the vote has passed, so {}", report.text);
            return Ok(report);
        }
        if self
            .stored
            .open_votes
            .get(&address)
            .is_some_and(|open| open.join == self.join)
        {
            return Ok(Report::from_text(
                "your votes stay, because they wait for other parties",
            ));
        }
        let pending = self.discard(runner).await;
        if !pending.is_empty() {
            let message = format!(
                "cannot withdraw the vote on {} from {}, so it can still pass",
                self.target,
                pending.join(", ")
            );
            let hint = format!(
                "when these nodes respond, run: {} --fix",
                self.probe.nodes.chain_command("doctor")
            );
            return Err(refuse_with("vote", "", message, hint));
        }
        let was_cast = states
            .iter()
            .flat_map(|state| &state.proposals)
            .any(|(target, _)| *target == address);
        Ok(Report::from_text(if was_cast {
            "your votes are withdrawn"
        } else {
            ""
        }))
    }

    /// Discards the pending votes on the target. Returns the names of the nodes that may still have one.
    pub(super) async fn discard(&self, runner: &StepRunner) -> Vec<String> {
        let request = &rpc::request(
            &self.probe.client(runner).port,
            &self.methods.discard,
            &json!([self.target.to_string()]),
        );
        let discards = self.probe.own_ids().map(|id| async move {
            for _ in 0..MAX_DISCARD_ATTEMPTS {
                let outcome = runner
                    .act(step(
                        id,
                        "discarding pending votes",
                        rpc::REQUEST_TIMEOUT_MS,
                        request.clone(),
                    ))
                    .await;
                // Votes exist only in memory, so a node without a pod has none.
                let is_stopped = outcome
                    .answer
                    .as_ref()
                    .is_err_and(|failure| failure.kind == "not-found");
                if is_stopped || rpc::result(Some(&outcome)).is_ok() {
                    return None;
                }
            }
            Some(self.probe.nodes.name(id).to_owned())
        });
        join_all(discards).await.into_iter().flatten().collect()
    }
}
