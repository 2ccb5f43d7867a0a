//! Extends the wait for a pod while its node is catching up with the chain. Some nodes become ready only after they have imported
//! nearly all blocks.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use chain_model::state::head::name_of_id;
use chain_plugin_sdk::quorum::Pace;
use tokio::time::Instant;

use crate::event::status::StatusEvent;
use crate::network_view::{Liveness, Member, NetworkView};
use crate::operate::network_hooks::Heights;
use crate::operate::network_hooks::NetworkHooks;
use crate::stored::ChainContext;
use crate::{Engine, Progress};

/// The interval between two queries of the nodes' block heights.
const INTERVAL: Duration = Duration::from_secs(15);
/// The wait ends if no lagging node imports a block for this long.
const PATIENCE: Duration = Duration::from_mins(2);
/// A node that lacks at most this many blocks has caught up.
const LEVEL: u64 = 20;

fn height(member: &Member) -> u64 {
    member
        .heights
        .values()
        .fold(0, |sum, height| sum.saturating_add(*height))
}

/// Returns the block height that a node must reach to catch up with the other nodes. If the node has several ledgers, returns the
/// sum over these ledgers.
fn target(view: &NetworkView, member: &Member) -> u64 {
    let highest = |ledger: &String| {
        let all = view.own.values().chain(&view.parties.members);
        all.filter_map(|other| other.heights.get(ledger).copied())
            .max()
    };
    let targets = member.heights.keys().filter_map(highest);
    targets.fold(0, u64::saturating_add)
}

/// Adds the block heights in `observed` to the network view. They come from the plugin hook `observe`. The view itself comes from
/// the plugin hook `quorum`, which may describe only the voters.
pub(crate) fn with_heights(
    mut view: NetworkView,
    observed: BTreeMap<String, Heights>,
) -> NetworkView {
    let mut added = Vec::new();
    for (id, heights) in observed {
        let member = view.own.entry(id.clone()).or_insert_with(|| Member {
            name: name_of_id(&id).to_owned(),
            id: id.clone(),
            ..Member::default()
        });
        if member.heights.is_empty() {
            member.heights = heights;
            added.push(member.clone());
        }
    }
    for mut member in added {
        let is_behind = target(&view, &member).saturating_sub(height(&member)) > LEVEL;
        member.state = if is_behind {
            Liveness::CatchingUp
        } else {
            Liveness::Alive
        };
        view.own.insert(member.id.clone(), member);
    }
    view
}

/// Waits as long as nodes are catching up with the network. `is_awaited` selects the nodes by ID. Returns whether the nodes have caught up
/// during this call.
pub(crate) async fn follow(
    observe: impl AsyncFn() -> Option<NetworkView>,
    is_awaited: impl Fn(&str) -> bool,
    progress: &Progress,
) -> bool {
    let mut paces: BTreeMap<String, Pace> = BTreeMap::new();
    let (start, mut advanced_at) = (Instant::now(), Instant::now());
    while advanced_at.elapsed() < PATIENCE {
        let view = observe().await.unwrap_or_default();
        let behind = view
            .own
            .values()
            .filter(|member| is_awaited(&member.id) && member.state == Liveness::CatchingUp);
        let now_ms = u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX);
        for member in behind {
            let (pace, own) = (paces.entry(member.id.clone()).or_default(), height(member));
            let target = target(&view, member);
            if pace.record(now_ms, own, target) {
                advanced_at = Instant::now();
            }
            let text = format!(
                "{} has {own} of {target} blocks{}",
                member.name,
                pace.suffix()
            );
            progress.emit(StatusEvent::Waiting(&text));
        }
        let is_alive = |id: &String| {
            view.own
                .get(id)
                .is_some_and(|member| member.state == Liveness::Alive)
        };
        if paces.keys().all(is_alive) {
            return !paces.is_empty();
        }
        tokio::time::sleep(INTERVAL).await;
    }
    false
}

impl Engine {
    /// Calls [`follow`] for the nodes of an existing chain. If the user has set an explicit timeout, returns false without waiting.
    pub async fn follow_catch_up(
        &self,
        chain: &ChainContext,
        is_awaited: impl Fn(&str) -> bool,
        progress: &Progress,
    ) -> Result<bool> {
        let (network, running) = (NetworkHooks::new(chain)?, Vec::from_iter(chain.running()?));
        let observe = async || {
            let observed = network.heights(running.clone()).await.unwrap_or_default();
            Some(with_heights(network.view(&running).await.ok()?, observed))
        };
        Ok(self.hook_timeout.is_none() && Box::pin(follow(observe, is_awaited, progress)).await)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs `follow` for a simulated node. `height_at` maps the elapsed seconds to the node's block height. Returns the result of
    /// `follow` and the elapsed minutes.
    async fn followed(height_at: impl Fn(u64) -> Option<u64>) -> (bool, u64) {
        let start = Instant::now();
        let seconds = || start.elapsed().as_secs();
        let member = |id: &str, height: u64| {
            let member = Member {
                id: id.to_owned(),
                state: if height < 1000 {
                    Liveness::CatchingUp
                } else {
                    Liveness::Alive
                },
                heights: [(String::new(), height)].into(),
                ..Member::default()
            };
            (id.to_owned(), member)
        };
        let observe = async || {
            Some(NetworkView {
                own: [
                    member("new", height_at(seconds())?),
                    member("old", 1000),
                    member("stuck", 1),
                ]
                .into(),
                ..NetworkView::default()
            })
        };
        (
            follow(observe, |id| id != "stuck", &Progress::default()).await,
            seconds() / 60,
        )
    }

    #[tokio::test(start_paused = true)]
    async fn the_wait_lasts_as_long_as_blocks_arrive() {
        assert_eq!(followed(|time| Some(time / 12)).await, (true, 200));
        assert_eq!(followed(|time| Some(time.min(900))).await, (false, 17));
        let with_gap = |time: u64| (time / 60 != 3).then_some(time * 10 / 6);
        assert_eq!(followed(with_gap).await, (true, 10));
        assert_eq!(
            followed(|time| (time < 180).then_some(time)).await,
            (false, 4)
        );
    }

    #[test]
    fn a_node_is_compared_only_in_its_own_ledgers() {
        let observed = [
            ("orderer/o", vec![("a", 900), ("b", 5000)]),
            ("peer/level", vec![("a", 895)]),
            ("peer/new", vec![("a", 180)]),
        ];
        let observed = observed.map(|(id, ledgers)| {
            let heights = ledgers
                .into_iter()
                .map(|(name, height)| (name.to_owned(), height));
            (id.to_owned(), heights.collect())
        });
        let view = with_heights(NetworkView::default(), observed.into());
        let states: Vec<_> = view.own.values().map(|member| member.state).collect();
        assert_eq!(
            states,
            [Liveness::Alive, Liveness::Alive, Liveness::CatchingUp]
        );
        assert_eq!(target(&view, &view.own["peer/new"]), 900);
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_is_unready_for_another_reason_gets_no_more_time() {
        assert_eq!(followed(|_| Some(1000)).await, (false, 0));
        assert_eq!(followed(|_| None).await, (false, 0));
    }
}
