//! Decides which of this party's orderers take part in each channel. A ready pod proves nothing: an orderer that is cut off from
//! the others is ready too.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::quorum::{Liveness, Member, Quorum};
use fabric_service::port;
use fabric_transaction::metrics::{Channel, Metrics};
use plugin_pods::members::{NO_RESPONSE, ask_all, behind};

use crate::client::metrics::{fetch_metrics, height};

/// How many blocks a working orderer may lag.
const TOLERATED_LAG: u64 = 2;

/// The metrics of the orderers that have answered, by ID.
pub type Readings<'a> = BTreeMap<&'a str, Metrics>;

/// Reads the metrics of these orderers.
pub async fn read<'a>(runner: &StepRunner, ids: &'a [String]) -> Readings<'a> {
    let ask = |id: &'a String| async move {
        let metrics = fetch_metrics(runner, id, port::ORDERER_OPS).await.ok()?;
        Some((id.as_str(), metrics))
    };
    ask_all(ids, ask).await.into_iter().collect()
}

/// Returns the state of each orderer in `ready`. An orderer is alive if it takes part in at least one channel.
/// If an orderer does not take part in a channel, also adds it to the `away` list of that channel's quorum.
pub async fn classify(
    runner: &StepRunner,
    ready: &[String],
    first: &Readings<'_>,
    mut quorums: Vec<(&String, &mut Quorum)>,
) -> Vec<Member> {
    let problem_in = |channel: &str, metrics: &Metrics| {
        let all = first
            .values()
            .filter_map(|other| other.channels.get(channel));
        problem(
            channel,
            metrics.channels.get(channel)?,
            &all.collect::<Vec<_>>(),
        )
    };
    // Read the metrics again for the orderers that seem to have a problem.
    // Under traffic, an orderer may seem behind only because it answered first.
    let suspects = first.iter().filter(|(_, metrics)| {
        let mut channels = quorums.iter();
        channels.any(|(channel, _)| problem_in(channel, metrics).is_some())
    });
    let suspects: Vec<String> = suspects.map(|(id, _)| (*id).to_owned()).collect();
    let later = read(runner, &suspects).await;
    let mut members = Vec::new();
    for id in ready {
        let Some(metrics) = later.get(id.as_str()).or(first.get(id.as_str())) else {
            members.push(Member::new(id, Liveness::Unknown).because(NO_RESPONSE));
            continue;
        };
        let (mut member, mut takes_part) = (Member::new(id, Liveness::Alive), false);
        for (channel, quorum) in quorums
            .iter_mut()
            .filter(|(_, quorum)| quorum.voters.contains(id))
        {
            let is_away = quorum.away.contains(id);
            let idle = || (Liveness::Down, format!("not active in channel {channel}"));
            match problem_in(channel, metrics).or_else(|| is_away.then(idle)) {
                Some(found) => {
                    (member.state, member.reason) = found;
                    quorum.away.extend((!is_away).then(|| id.clone()));
                }
                None => takes_part = true,
            }
        }
        if takes_part {
            member.state = Liveness::Alive;
        }
        let heights = metrics.channels.iter();
        member.heights = heights
            .filter_map(|(name, ledger)| Some((name.clone(), height(ledger)?)))
            .collect();
        members.push(member);
    }
    members
}

/// Returns an orderer's problem in a channel, if it has one.
/// Compares the orderer's metrics (`own`) with the metrics of every orderer (`all`).
fn problem(channel: &str, own: &Channel, all: &[&Channel]) -> Option<(Liveness, String)> {
    // Report an orderer that sees no leader only if another orderer sees one.
    // During an election, no orderer sees a leader, and the election needs all of them.
    let leader = |ledger: &Channel| ledger.raft_active_nodes.or(ledger.bft_leader);
    if leader(own) == Some(0) && all.iter().any(|other| leader(other) > Some(0)) {
        return Some((
            Liveness::Down,
            format!("sees no leader in channel {channel}"),
        ));
    }
    let newest = all.iter().filter_map(|other| height(other)).max()?;
    let current = height(own).filter(|height| newest.saturating_sub(*height) > TOLERATED_LAG)?;
    let reason = format!("{} in channel {channel}", behind(current, newest));
    Some((Liveness::CatchingUp, reason))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_orderer_without_a_leader_or_without_the_newest_blocks_takes_no_part() {
        let ledger = |(height, active): (u64, u64)| {
            let text = format!(
                "ledger_blockchain_height{{channel=\"a\"}} {height}\nconsensus_etcdraft_active_nodes{{channel=\"a\"}} {active}\n"
            );
            let mut metrics = fabric_transaction::metrics::read(&text).unwrap();
            metrics.channels.remove("a").unwrap()
        };
        for (own, other, expected) in [
            ((9, 3), (11, 3), None),
            ((9, 0), (9, 0), None),
            ((9, 0), (9, 2), Some(Liveness::Down)),
            ((9, 3), (12, 3), Some(Liveness::CatchingUp)),
        ] {
            let found = problem("a", &ledger(own), &[&ledger(own), &ledger(other)]);
            assert_eq!(found.map(|(state, _)| state), expected, "{own:?} {other:?}");
        }
    }
}
