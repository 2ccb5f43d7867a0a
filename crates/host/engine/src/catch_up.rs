//! Extends the wait for a pod whose node imports blocks. Some nodes become ready only when they have nearly all blocks.

use std::collections::BTreeMap;
use std::time::Duration;

use chain_plugin_sdk::quorum::Pace;
use tokio::time::Instant;

use crate::Progress;
use crate::network_view::{Liveness, Member, NetworkView};
use crate::status::StatusEvent;

/// The time between two observations.
const INTERVAL: Duration = Duration::from_secs(15);
/// How long the nodes may go without a new block.
const PATIENCE: Duration = Duration::from_mins(2);

fn height(member: &Member) -> u64 {
    member
        .heights
        .values()
        .fold(0, |sum, it| sum.saturating_add(*it))
}

/// Waits while some of the nodes that `is_awaited` selects by ID catch up. Returns whether they have caught up during this call.
pub(crate) async fn follow(
    observe: impl AsyncFn() -> Option<NetworkView>,
    is_awaited: impl Fn(&str) -> bool,
    progress: &Progress,
) -> bool {
    let mut paces: BTreeMap<String, Pace> = BTreeMap::new();
    let (start, mut advanced_at) = (Instant::now(), Instant::now());
    while advanced_at.elapsed() < PATIENCE {
        let view = observe().await.unwrap_or_default();
        let all = view.own.values().chain(&view.parties.members);
        let target = all.map(height).max().unwrap_or_default();
        let behind = view
            .own
            .values()
            .filter(|it| is_awaited(&it.id) && it.state == Liveness::CatchingUp);
        let now_ms = u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX);
        for member in behind {
            let (pace, own) = (paces.entry(member.id.clone()).or_default(), height(member));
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
        let is_alive = |id: &String| !view.is_blind && view.state(id) == Some(Liveness::Alive);
        if paces.keys().all(is_alive) {
            return !paces.is_empty();
        }
        tokio::time::sleep(INTERVAL).await;
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Follows a node with this height after a number of seconds. Returns the result, and the minutes until then.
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

    #[tokio::test(start_paused = true)]
    async fn a_node_that_is_unready_for_another_reason_gets_no_more_time() {
        assert_eq!(followed(|_| Some(1000)).await, (false, 0));
        assert_eq!(followed(|_| None).await, (false, 0));
    }
}
