//! Prevents restored voters from forking a ledger to which other parties have added blocks since the backup.
//!
//! The restore marks every node that may vote as blocked in the chain's journal, so that no command can start the node. At first, the
//! restore starts only the non-voting nodes and one voter that cannot form a quorum alone. These nodes observe the other parties, and may
//! fetch their newer blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use chain_diagnostic::{Diagnose, Suggestion, suggest};
use chain_model::spec::Stopped;
use chain_operate::operate::{QUORUM, hooks, serves};
use chain_plugin_sdk::quorum::Group;
use chain_runtime::addon::addon_of;
use chain_verdict::{Change, Outcome, View, judge};
use tokio::time::Instant;

use super::starting::{ALONE, Stages, Starter};
use chain_engine::consent::Step;
use chain_engine::event::status::StatusEvent;
use chain_engine::network_view::{Liveness, Member, NetworkView, Nodes};
use chain_engine::operate::network_hooks::{Heights, NetworkHooks, lag, raise};
use chain_engine::stored::ChainContext;

/// The pause between two comparisons of this party's block heights with those of other parties.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of consecutive height comparisons that must succeed before the voters start. One is not enough, because a node that has just
/// started discovers the other nodes gradually.
const CONFIRMATIONS: u32 = 5;

/// The restored voters were not started, because other parties may have newer blocks.
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("the voters of chain `{chain}` stay stopped, because they could fork the ledger: {reason}")]
#[hint(
    "to compare the heights again when the other parties' nodes are reachable, run the same command again"
)]
#[hint("to restore a newer backup instead, first run: {purge}")]
#[hint(
    "to discard all blocks after this backup, agree on that with the other parties, let them back up and stop their nodes, \
     and run the same command with --allow-data-loss"
)]
pub struct ForkRisk {
    chain: String,
    reason: String,
    purge: Box<Suggestion>,
}

/// Why the voters may not start yet.
#[derive(Debug, PartialEq, Eq)]
enum Obstacle {
    Ahead(String),
    Unknown(String),
}

/// Returns the IDs of the nodes that could be voters. If no plugin has the hook `quorum`, every node could be a voter.
pub(super) fn possible_voters(chain: &ChainContext) -> Nodes {
    let quorum_hooks = || hooks(&chain.services, QUORUM);
    let may_vote = |kind: &str| {
        quorum_hooks().next().is_none()
            || quorum_hooks().any(|(_, operation)| serves(operation, kind))
    };
    let nodes = chain
        .nodes()
        .filter(|node| addon_of(node).is_none() && may_vote(&node.kind));
    nodes.map(|node| node.id.clone()).collect()
}

/// Returns the nodes that must stay stopped until their block heights have been compared with those of other parties. The result is empty
/// if the network has no other parties.
pub(super) async fn nodes_to_hold(chain: &ChainContext) -> Result<Nodes> {
    let is_shared = NetworkHooks::new(chain)?.view(&[]).await?.is_shared;
    Ok(if is_shared {
        possible_voters(chain)
    } else {
        Nodes::new()
    })
}

/// Returns whether these nodes can commit without any other node. If the quorum is unknown, assumes that they can.
pub(super) fn can_commit(quorums: &[Group], nodes: &Nodes) -> bool {
    let start = Change {
        returning: nodes.clone(),
        ..Change::default()
    };
    let commits = |quorum: &Group| {
        let view = View {
            quorums: std::slice::from_ref(quorum),
            requirements: &[],
            state: &|_| Some(Liveness::Down),
        };
        quorum.voters.iter().any(|id| nodes.contains(id))
            && judge(&view, &start).outcome() == Outcome::Safe
    };
    quorums.is_empty() || quorums.iter().any(commits)
}

/// Compares the block heights of the restored voters (`restored`) with those of the other parties. Returns the reason why the voters may
/// not start, or `None` if they may start.
///
/// `followed` lists the ledgers of this party's non-voting nodes. These nodes would see any other party that uses those ledgers. So it is
/// not a problem if no other party reports a height for such a ledger.
fn compare(view: &NetworkView, restored: &Heights, followed: &Heights) -> Option<Obstacle> {
    let members = &view.parties.members;
    for member in members {
        if let Some(lag) = lag(restored, &member.heights) {
            return Some(Obstacle::Ahead(format!(
                "{member} is ahead, and the restored voters are at {lag}"
            )));
        }
    }
    let is_seen = |member: &&Member| member.state == Liveness::Alive && !member.heights.is_empty();
    let seen: BTreeSet<&String> = members
        .iter()
        .filter(is_seen)
        .map(|member| &member.party)
        .collect();
    let reason = match members.iter().find(|member| !seen.contains(&member.party)) {
        Some(member) if member.state == Liveness::Alive => {
            format!("the height of {member} is unknown")
        }
        Some(member) => member.absence(member),
        None if members.is_empty() => "no node of another party was found".to_owned(),
        None if restored.is_empty() => "the height of the restored voters is unknown".to_owned(),
        None => {
            let is_compared = |ledger: &String| {
                followed.contains_key(ledger)
                    || members
                        .iter()
                        .any(|member| member.heights.contains_key(ledger))
            };
            format!(
                "the other parties' height in {} is unknown",
                restored.keys().find(|ledger| !is_compared(ledger))?
            )
        }
    };
    Some(Obstacle::Unknown(reason))
}

impl Starter<'_> {
    /// Returns whether the user accepts that the other parties' newer blocks are lost. If so, the restore skips the comparison of block
    /// heights.
    pub(super) async fn accepts_data_loss(&self) -> Result<bool> {
        let consent = &self.engine.consent;
        if consent.allow_data_loss {
            let effect = "replaces all blocks that the network has committed since the backup";
            let step = Step::deletion("starting the restored voters", vec![effect.to_owned()]);
            consent.guard(step, self.progress).await?;
        }
        Ok(consent.allow_data_loss)
    }

    /// Returns the consensus groups and their voters at the time of the backup. Uses the chain's stored list of voters only if the backup
    /// did not record them. That list may be outdated, because other parties can also change the voters.
    async fn saved_quorums(&self) -> Result<Vec<Group>> {
        match self.plan.saved_head.quorums_at_backup() {
            Some(quorums) => Ok(quorums),
            None => Ok(NetworkHooks::new(self.chain)?.quorums(&[]).await?),
        }
    }

    /// Waits until the block heights show that no other party has newer blocks than the restored voters. Then returns the consensus groups.
    /// Returns `None` if the restored voters cannot commit without other parties, and so cannot fork the ledger.
    ///
    /// `startable` lists the nodes that may be started. The node with the newest data is last.
    pub(super) async fn check_parties(&self, startable: &[&String]) -> Result<Option<Vec<Group>>> {
        let (chain, hooks) = (self.chain, NetworkHooks::new(self.chain)?);
        let (voters, saved) = (possible_voters(chain), self.saved_quorums().await?);
        let is_saved_quorum = can_commit(&saved, &voters);
        let has_details = hooks.view(&[]).await?.has_details();
        if !is_saved_quorum && (voters.len() == 1 || !has_details) {
            return Ok(None);
        }
        if !has_details {
            return Err(self.fork_risk(
                "the chain's plugins do not report the heights of other parties".to_owned(),
            ));
        }
        let observers = self.start_observers(startable, &voters, &saved).await?;
        if observers.is_empty() {
            return Err(self.fork_risk(
                "no node can observe the other parties without signing blocks".to_owned(),
            ));
        }
        let (mut since, mut reached) = (Instant::now(), Heights::new());
        let (mut confirmations, mut reported) = (0, String::new());
        loop {
            let view = hooks.detailed_view(&observers, true).await?;
            let heights = hooks.heights(observers.clone()).await?;
            let quorums = if is_saved_quorum {
                &saved
            } else {
                &view.needs.quorums
            };
            let has_answered = heights.keys().any(|id| voters.contains(id))
                || view
                    .parties
                    .members
                    .iter()
                    .any(|member| member.state != Liveness::Unknown);
            if has_answered && !can_commit(quorums, &voters) {
                return Ok(None);
            }
            // Use the heights of the voter with the newest data for the comparison. The voters start in stages, so the first quorum cannot
            // decide anything without that voter.
            let newest = if quorums.is_empty() {
                voters.clone()
            } else {
                Stages::new(quorums, startable).newest
            };
            let (restored, mut followed) = (self.heights_of(&newest, &heights), Heights::new());
            for (_, own) in heights.iter().filter(|(id, _)| !voters.contains(*id)) {
                raise(&mut followed, own);
            }
            let obstacle = compare(&view, &restored, &followed);
            let timeout = match obstacle {
                Some(Obstacle::Ahead(_)) if !observers.iter().any(|id| newest.contains(id)) => {
                    Duration::ZERO
                }
                Some(Obstacle::Ahead(_)) => self.plan.request.timeout.min(2 * ALONE),
                _ => self.plan.request.timeout,
            };
            // Restart the timeout whenever the restored voter has fetched more of the other parties' newer blocks.
            if matches!(obstacle, Some(Obstacle::Ahead(_))) && restored != reached {
                (since, reached) = (Instant::now(), restored);
            }
            if let Some(Obstacle::Ahead(reason) | Obstacle::Unknown(reason)) = obstacle {
                if since.elapsed() >= timeout {
                    return Err(self.fork_risk(reason));
                }
                if reason != reported {
                    self.progress.emit(StatusEvent::Waiting(&reason));
                }
                (confirmations, reported) = (0, reason);
            } else {
                confirmations += 1;
                if confirmations == CONFIRMATIONS {
                    return Ok(Some(quorums.clone()));
                }
            }
            self.interrupt.check()?;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Starts the nodes that can safely observe the other parties, and returns their IDs. These are all non-voting nodes, plus at most one
    /// voter. That voter must be unable to form a quorum alone, and the voter with the newest data is preferred.
    async fn start_observers(
        &self,
        startable: &[&String],
        voters: &Nodes,
        quorums: &[Group],
    ) -> Result<Vec<String>> {
        let released = voters - &self.chain.head.journal().unconfirmed;
        // Choose one voter to start. Skip this if an earlier, interrupted restore has already allowed a voter to start.
        let first = startable.iter().copied().filter(|id| {
            released.is_empty()
                && voters.contains(*id)
                && !can_commit(quorums, &[(*id).clone()].into())
        });
        let first = first.max_by_key(|id| quorums.iter().any(|quorum| quorum.voters.contains(*id)));
        let observers = startable
            .iter()
            .copied()
            .filter(|id| !voters.contains(*id) || released.contains(*id));
        let observers: Nodes = observers.chain(first).cloned().collect();
        self.release(&observers).await?;
        let waiting = self
            .chain
            .nodes()
            .map(|node| node.id.clone())
            .filter(|id| !observers.contains(id));
        self.apply(Stopped::Some(waiting.collect()), self.plan.options())
            .await?;
        Ok(Vec::from_iter(observers))
    }

    /// For each ledger, returns the greatest block height among these nodes. Considers both the heights that the nodes report now
    /// (`answers`) and the heights that the backup recorded.
    fn heights_of(&self, nodes: &Nodes, answers: &BTreeMap<String, Heights>) -> Heights {
        let (saved, mut greatest) = (&self.plan.saved, Heights::new());
        for id in nodes {
            let source = saved
                .replicas
                .iter()
                .find(|replica| replica.id == *id)
                .map_or(id, |replica| &replica.source);
            let recorded = saved
                .heights
                .as_ref()
                .and_then(|heights| heights.get(source));
            for heights in recorded.into_iter().chain(answers.get(id)) {
                raise(&mut greatest, heights);
            }
        }
        greatest
    }

    fn fork_risk(&self, reason: String) -> anyhow::Error {
        let chain = self.chain.head.chain.clone();
        let purge = suggest!("delete", chain, "--purge", "--allow-quorum-loss")
            .in_namespace(&self.chain.resolved.namespace);
        ForkRisk {
            chain,
            reason,
            purge: Box::new(purge),
        }
        .into()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use chain_operate::chain_hook::HookAnswer;

    fn view_of(table: Value) -> NetworkView {
        let subjects = ["beta", "gamma"].map(|party| chain_runtime::contract::Subject {
            id: format!("node/{party}/node0"),
            kind: "node".into(),
            name: format!("{party}-node0"),
            parent: None,
            ordinal: 0,
            born_ms: 0,
            foreign: true,
            cluster: String::new(),
            namespace: String::new(),
            workload: Some(String::new()),
            endpoints: Vec::new(),
            folder: String::new(),
            extra: "{}".into(),
        });
        let answer = HookAnswer {
            plugin: "p".into(),
            table: serde_json::from_value(table).unwrap(),
            notes: Vec::new(),
        };
        NetworkView::new(vec![answer], &subjects)
    }

    #[test]
    fn every_party_must_be_seen_and_none_may_be_ahead() {
        let obstacle = |state: &str, heights: Value, restored: Value| {
            let view = view_of(json!({"members": [
                {"id": "node/beta/node0", "state": "alive", "heights": {"trade": 200}},
                {"id": "node/gamma/node0", "state": state, "heights": heights},
            ]}));
            compare(
                &view,
                &serde_json::from_value(restored).unwrap(),
                &[("private".to_owned(), 3)].into(),
            )
        };
        let trade = |height: u64| json!({"trade": height});
        assert_eq!(
            obstacle("alive", trade(201), json!({"trade": 201, "private": 3})),
            None
        );
        let ahead = "gamma-node0 of party gamma is ahead, and the restored voters are at block 201 of 252 in trade";
        assert_eq!(
            obstacle("alive", trade(252), trade(201)),
            Some(Obstacle::Ahead(ahead.to_owned()))
        );
        for (state, heights, restored) in [
            ("down", trade(201), trade(201)),
            ("unknown", json!({}), trade(201)),
            ("alive", json!({}), trade(201)),
            ("alive", trade(201), json!({})),
            ("alive", trade(201), json!({"trade": 201, "unseen": 1})),
        ] {
            let found = obstacle(state, heights, restored);
            assert!(
                matches!(found, Some(Obstacle::Unknown(_))),
                "{state}: {found:?}"
            );
        }
    }

    #[test]
    fn one_quorum_or_an_unknown_consensus_is_enough_to_fork() {
        let quorums: Vec<Group> = serde_json::from_value(
            json!([{"voters": ["a", "x", "y"]}, {"voters": ["a", "b", "x"]}]),
        )
        .unwrap();
        let (one, both): (Nodes, Nodes) = (["a".into()].into(), ["a".into(), "b".into()].into());
        assert!(!can_commit(&quorums, &one) && can_commit(&quorums, &both));
        assert!(can_commit(&[], &one));
    }
}
