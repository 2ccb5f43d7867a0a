//! Keeps the stops and restarts of several parties from breaking quorum together.
//!
//! Parties share no lock, and two commands that check at the same moment both see a complete network. So the parties take turns
//! by the clock: a party checks and stops a voter only at the start of its turn, and the next party then sees that stop.

use std::time::Duration;

use chain_process::clock;
use chain_render::quorum::NodeChanges;
use chain_runtime::contract::{Diagnostic, Severity, Subject};
use tokio::time::{Instant, sleep};

use super::OVERRIDE_FLAG;
use crate::change::disruption::workload;
use crate::change::{ChangeError, Plan, Updates};
use crate::network_view::{ASK_PARTY, Nodes, Risk};
use crate::operate::OperationEvent;
use crate::status::StatusEvent;
use crate::{Progress, Result};
use chain_model::state::{ObjectId, PublicData};

/// The length of a turn. A pod must stop, and other nodes must notice that, within this time.
const TURN_MS: u64 = 10_000;

/// Parties beyond this number share their turns, which limits the wait.
const MAX_TURNS: u64 = 6;

/// The pause between two checks of an absent voter.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the position of the chain with this UID among all parties. Parties with the same bundles agree on the order.
pub(crate) fn party_rank(uid: &str, public: &PublicData) -> u64 {
    public
        .parties
        .values()
        .filter(|party| party.uid.as_str() < uid)
        .count() as u64
}

/// Returns the time until the next turn of the party with this rank starts.
fn until_turn(rank: u64, parties: u64, turn_ms: u64, now_ms: u64) -> Duration {
    let cycle = (parties.min(MAX_TURNS) * turn_ms).max(1);
    Duration::from_millis((rank % MAX_TURNS * turn_ms + cycle - now_ms % cycle) % cycle)
}

impl Plan {
    /// Returns whether the network has other parties. Asks no node.
    pub(super) async fn is_shared(&self, progress: &Progress) -> Result<bool> {
        Ok(self
            .view(&NodeChanges::default(), &Nodes::new(), progress)
            .await?
            .is_shared)
    }

    /// Judges a stop of `nodes`. With `has_stopped`, the stop has already happened.
    pub(crate) async fn party_risk(
        &self,
        nodes: &Nodes,
        has_stopped: bool,
        progress: &Progress,
    ) -> Result<Risk> {
        self.worst_risk(std::slice::from_ref(nodes), has_stopped, progress)
            .await
    }

    async fn worst_risk(
        &self,
        batches: &[Nodes],
        has_stopped: bool,
        progress: &Progress,
    ) -> Result<Risk> {
        let stopping: Nodes = batches.iter().flatten().cloned().collect();
        let voters = || {
            self.own_subjects()
                .filter(|node| node.workload.is_some() && self.may_vote(node))
        };
        if stopping.is_empty()
            || !voters().any(|node| stopping.contains(&node.id))
            || !self.is_shared(progress).await?
        {
            return Ok(Risk::None);
        }
        let intact: Vec<Subject> = voters()
            .filter(|node| !self.needs_repair(&node.id))
            .cloned()
            .collect();
        let up = self.ready_nodes(&intact).await?;
        let view = self.view(&NodeChanges::default(), &up, progress).await?;
        let was_up = |id: &String| up.contains(id) || (has_stopped && stopping.contains(id));
        let down: Nodes = voters()
            .map(|node| node.id.clone())
            .filter(|id| !was_up(id))
            .collect();
        Ok(batches
            .iter()
            .map(|batch| view.risk(&down, batch))
            .max()
            .unwrap_or(Risk::None))
    }

    /// Checks the restarts that the plan predicts. The rollout checks each restart again.
    pub(in crate::change) async fn check_planned_restarts(
        &self,
        progress: &Progress,
    ) -> Result<()> {
        if self.prepared.previous.is_empty()
            || self.request.scaled.is_some()
            || !self.is_shared(progress).await?
        {
            return Ok(());
        }
        let updates = Updates::find(&self.prepared, &self.parts, &self.groups).unwrap_or_default();
        self.check_restarts(|id| updates.restarted.contains(id), progress)
            .await
    }

    /// Refuses to restart the selected workloads if absent voters of other parties leave no margin. A node that hangs observes
    /// nothing and needs its restart, so a network that cannot be observed at all causes only a warning.
    pub(in crate::change) async fn check_restarts(
        &self,
        restarts: impl Fn(&ObjectId) -> bool,
        progress: &Progress,
    ) -> Result<()> {
        // A schedule waits before each restart instead.
        if self.request.options.allow_quorum_loss || self.request.is_scheduled {
            return Ok(());
        }
        let restarted = self
            .own_subjects()
            .filter(|node| workload(node).is_some_and(|id| restarts(&id)));
        let batches: Vec<Nodes> = restarted.map(|node| [node.id.clone()].into()).collect();
        let message = match self.worst_risk(&batches, false, progress).await? {
            Risk::Halt(shortage) => return Err(self.halt_error(&shortage).into()),
            Risk::Indispensable(shortage) => format!("the restart pauses the network for all parties: {shortage}"),
            Risk::Unobserved => "the voters of other parties cannot be observed; if one is down, a restart may halt the network".to_owned(),
            Risk::None | Risk::Concurrent => return Ok(()),
        };
        progress.emit(OperationEvent::HealthWarning(Diagnostic {
            severity: Severity::Warning,
            code: "quorum".to_owned(),
            path: String::new(),
            message,
            hint: None,
        }));
        Ok(())
    }

    /// Waits until no absent voter of another party prevents a stop of `nodes`. Returns the remaining risk.
    pub(crate) async fn wait_for_parties(
        &self,
        nodes: &Nodes,
        deadline: Instant,
        progress: &Progress,
    ) -> Result<Risk> {
        let mut reported = String::new();
        loop {
            let risk = self.party_risk(nodes, false, progress).await?;
            let Risk::Halt(shortage) = risk else {
                return Ok(risk);
            };
            if Instant::now() >= deadline {
                return Err(self.halt_error(&shortage).into());
            }
            if shortage != reported {
                progress.emit(StatusEvent::Waiting(&format!(
                    "the next node cannot stop yet: {shortage}"
                )));
                reported = shortage;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns when `nodes` may stop, which the caller must do at once. Waits up to `timeout` for absent voters.
    pub(in crate::change) async fn wait_for_turn(
        &self,
        nodes: &Nodes,
        timeout: Duration,
        progress: &Progress,
    ) -> Result<()> {
        if self.request.options.allow_quorum_loss {
            return Ok(());
        }
        let (public, deadline) = (&self.prepared.outcome.public, Instant::now() + timeout);
        let (rank, parties) = (
            party_rank(&self.prepared.head.uid, public),
            public.parties.len() as u64 + 1,
        );
        let turn_ms = clock::test_override("CHAIN_TEST_TURN_MS").unwrap_or(TURN_MS);
        while self.wait_for_parties(nodes, deadline, progress).await? == Risk::Concurrent
            && parties > 1
        {
            let pause = until_turn(rank, parties, turn_ms, clock::cluster_ms());
            progress.emit(StatusEvent::Waiting(&format!(
                "this party's turn to stop a voter starts in {} s",
                pause.as_secs()
            )));
            sleep(pause).await;
            if !matches!(
                self.party_risk(nodes, false, progress).await?,
                Risk::Halt(_)
            ) {
                break;
            }
        }
        Ok(())
    }

    pub(crate) fn halt_error(&self, shortage: &str) -> ChangeError {
        ChangeError::QuorumLoss(format!(
            "chain `{}` would lose quorum: {shortage}\nhint: {ASK_PARTY}\nhint: to continue anyway and halt the chain, pass {OVERRIDE_FLAG}",
            self.prepared.head.chain
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parties_that_start_together_get_different_turns() {
        let waits = |now_ms| [0, 1, 2].map(|rank| until_turn(rank, 3, TURN_MS, now_ms).as_secs());
        assert_eq!(waits(60_000), [0, 10, 20]);
        assert_eq!(waits(71_000), [19, 29, 9]);
        assert_eq!(until_turn(41, 50, TURN_MS, 0).as_secs(), 50);
    }
}
