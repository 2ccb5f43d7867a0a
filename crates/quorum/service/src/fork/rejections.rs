//! Finds a fork between parties in GoQuorum's log.
//!
//! A node refuses a longer branch by closing the connection, often within milliseconds. So `admin_peers` rarely shows the other
//! branch, but both nodes log each attempt.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Act, Logs};

use crate::CLIENT;
use crate::network::NetworkView;
use crate::operation::step;
use crate::probe::{ChainProbe, NodeState};
use crate::rotation::GOQUORUM;

/// The time span of the log that is read. GoQuorum dials a peer every 35 s, so this time covers three attempts.
const LOG_WINDOW_MS: u64 = 120_000;
const MAX_LOG_BYTES: u32 = 1 << 20;
const TIMEOUT_MS: u32 = 10_000;

/// Which side refuses the blocks of the other side.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rejection {
    /// The peer's branch would replace final blocks of this party's node.
    ByOwnNode,
    /// The peer refuses this party's blocks. It sends no reason, so the cause may also be different rules.
    ByPeer,
}

/// Detects a fork between parties by reading the log of this party's node (`own`). Returns the ID of the other party's node, and which of
/// the two nodes rejects the other's blocks. The log is read only if some node of another party is disconnected or has more blocks.
pub async fn rejection<'a>(
    runner: &StepRunner,
    probe: &ChainProbe,
    view: &'a NetworkView,
    own: &NodeState,
) -> Option<(&'a str, Rejection)> {
    let is_besu = probe
        .nodes
        .extra
        .service(CLIENT)
        .is_some_and(|client| client.plugin == "besu");
    let is_behind = view.ahead_of(own.height).is_some();
    let suspects: Vec<(&str, String)> = view
        .others()
        .filter(|member| is_behind || !view.is_connected(&member.id))
        .filter_map(|member| Some((member.id.as_str(), probe.public_key(&member.id)?.log_name())))
        .collect();
    if is_besu || !probe.has_rounds() || suspects.is_empty() {
        return None;
    }
    let logs = Act::Logs(Logs {
        container: GOQUORUM.to_owned(),
        since_ms: runner.now_ms().saturating_sub(LOG_WINDOW_MS),
        limit: MAX_LOG_BYTES,
    });
    let response = runner
        .act(step(&own.id, "", TIMEOUT_MS, logs))
        .await
        .answer
        .ok()?;
    let log = String::from_utf8_lossy(&response.body);
    suspects
        .into_iter()
        .find_map(|(id, name)| Some((id, find_in(&log, &name)?)))
}

fn find_in(log: &str, peer: &str) -> Option<Rejection> {
    let lines = || log.lines().rev().filter(|line| line.contains(peer));
    if lines().any(|line| line.contains("retrieved ancestor is invalid")) {
        return Some(Rejection::ByOwnNode);
    }
    // Count how often the peer closed the connection. One occurrence does not prove a fork, because a timeout looks the same in the log.
    let refusals = lines()
        .filter(|line| line.contains("Removing p2p peer"))
        .take_while(|line| line.contains("req=true") && line.contains("useless peer"));
    (refusals.count() > 1).then_some(Rejection::ByPeer)
}

#[cfg(test)]
mod tests {
    use quorum_formats::enode::NodeId;

    use super::*;

    /// The log lines are from GoQuorum 24.4.1. The peer's private key is the number 1.
    #[test]
    fn only_a_refused_ancestor_or_repeated_refusals_count() {
        let key = "79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798\
                   483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8";
        let peer = key.parse::<NodeId>().unwrap().log_name();
        let ancestor = r#"Synchronisation failed, dropping peer    peer=c0a6c424ac7157ae408398df7e5f4552091a69125d5dfcb7b8c2659029395bdf err="retrieved ancestor is invalid""#;
        let refused = r#"Removing p2p peer   peercount=0 id=c0a6c424ac7157ae duration=86.728ms req=true err="useless peer""#;
        let stopped = refused.replace("useless peer", "client quitting");
        for (lines, expected) in [
            (&[ancestor][..], Some(Rejection::ByOwnNode)),
            (&[refused, refused], Some(Rejection::ByPeer)),
            (&[refused], None),
            (&[refused, refused, stopped.as_str()], None),
        ] {
            assert_eq!(find_in(&lines.join("\n"), &peer), expected, "{lines:?}");
            assert_eq!(find_in(&lines.join("\n"), "eedf1a9c68b3f4a8"), None);
        }
    }
}
