//! Waits until a Raft channel has a leader, and all of this party's orderers follow it.
//!
//! Fabric 1.4 orderers report only whether they are the leader. Later releases also report the number of active orderers.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::join_all;
use fabric_service::port;
use fabric_transaction::failure::Verdict;
use fabric_transaction::metrics;

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::metrics::fetch_metrics;
use crate::client::retry::NodeRetry;

/// Waits until a channel has a leader and all `orderers` are active in it. Returns immediately if `orderers` is empty.
pub async fn wait_for_leader(
    context: &OperationContext,
    channel: &Channel,
    orderers: &[&Node],
) -> Result<(), Diagnostics> {
    if orderers.is_empty() {
        return Ok(());
    }
    let runner = context.runner()?;
    let mut retry = NodeRetry::new(context);
    loop {
        let asked = orderers.iter().map(|orderer| async move {
            let metrics = fetch_metrics(runner, &orderer.id, port::ORDERER_OPS).await;
            metrics.ok()?.channels.remove(&channel.name)
        });
        let seen = join_all(asked.collect::<Vec<_>>()).await;
        let Some(why) = not_together(&seen) else {
            return Ok(());
        };
        let err = NodeError::new(&channel.name, why, Verdict::TryAgain);
        retry.wait_or_fail(&channel.id, err).await?;
    }
}

/// Checks the metrics of each orderer in a channel. Returns the reason why the orderers are not ready, or `None` if they are ready.
fn not_together(seen: &[Option<metrics::Channel>]) -> Option<String> {
    let silent = seen.iter().filter(|report| report.is_none()).count();
    if silent > 0 {
        return Some(format!(
            "{silent} of its orderers do not serve the channel yet"
        ));
    }
    let known = || seen.iter().flatten();
    if !known().any(|report| report.is_leader == Some(true)) {
        return Some("no leader is elected yet".to_owned());
    }
    let active = known()
        .filter_map(|report| report.raft_active_nodes)
        .min()?;
    usize::try_from(active)
        .is_ok_and(|count| count < seen.len())
        .then(|| format!("{active} of its {} orderers are active", seen.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[allow(clippy::unnecessary_wraps)] // As the answers come.
    fn orderer(leads: bool, active: Option<u64>) -> Option<metrics::Channel> {
        Some(metrics::Channel {
            is_leader: Some(leads),
            raft_active_nodes: active,
            ..metrics::Channel::default()
        })
    }

    #[test]
    fn a_leader_whom_all_follow_is_waited_for() {
        let why = |seen: &[Option<metrics::Channel>]| not_together(seen).unwrap_or_default();
        // Fabric 1.4 orderers do not report the number of active nodes.
        assert_eq!(why(&[orderer(true, None), orderer(false, None)]), "");
        assert_eq!(why(&[orderer(true, Some(2)), orderer(false, Some(2))]), "");
        for (seen, word) in [
            (vec![orderer(true, None), None], "1 of its orderers do not"),
            (vec![orderer(false, Some(0)); 2], "no leader"),
            (
                vec![orderer(true, Some(2)), orderer(false, Some(1))],
                "1 of its 2 orderers",
            ),
        ] {
            assert!(why(&seen).contains(word), "{word}: {}", why(&seen));
        }
    }
}
