//! Decides whether a change keeps the quorum. Pod readiness is the only information that this check uses about the health of the nodes.

use std::collections::BTreeSet;

use chain_plugin_sdk::quorum::{Group, Liveness};
use chain_verdict::{Change, View, judge};

use super::NodeChanges;

/// This party's nodes before the change.
#[derive(Debug, Default)]
pub struct Running<'a> {
    /// The IDs of all nodes of this party.
    pub own: BTreeSet<&'a str>,
    /// The IDs of the nodes that are ready.
    pub up: BTreeSet<&'a str>,
}

/// Describes a change that leaves too few voters.
#[derive(Debug, PartialEq, Eq)]
pub struct Shortfall<'a> {
    /// The voters after the change.
    pub voters: Vec<&'a str>,
    /// The voters that keep running.
    pub left: Vec<&'a str>,
    /// This party's nodes that remain in the chain but are already down.
    pub down: Vec<&'a str>,
    /// The nodes that are removed but still count as voters.
    pub removed: Vec<&'a str>,
}

impl Running<'_> {
    fn state(&self, id: &str) -> Option<Liveness> {
        self.own.contains(id).then(|| {
            if self.up.contains(id) {
                Liveness::Alive
            } else {
                Liveness::Down
            }
        })
    }
}

/// Returns the shortfall if a change reduces the running voters and leaves too few for quorum.
pub fn shortfall<'a>(
    quorum: &'a Group,
    changes: &NodeChanges,
    running: &Running<'_>,
) -> Option<Shortfall<'a>> {
    let mut change = changes.effect_on(quorum);
    change.joining.clear();
    change
        .leaving
        .retain(|id| running.own.contains(id.as_str()));
    let view = View {
        quorums: std::slice::from_ref(quorum),
        requirements: &[],
        state: &|id| running.state(id),
    };
    let shortage = judge(&view, &change).refusal()?;
    let voters = |keep: &dyn Fn(&String) -> bool| -> Vec<&'a str> {
        let voters = quorum.voters.iter();
        let voters = voters.filter(|id| !change.leaving.contains(*id) && keep(id));
        voters.map(String::as_str).collect()
    };
    Some(Shortfall {
        voters: voters(&|_| true),
        left: voters(&|id| shortage.left.contains(id)),
        down: voters(&|id| shortage.absent.contains(id) && running.own.contains(id.as_str())),
        removed: voters(&|id| change.removing.contains(id)),
    })
}

/// Checks whether the change adds too many voters at once. If so, returns the maximum number that is safe to add. New nodes count as voters
/// before they run, so adding too many would halt the chain.
pub fn max_new_nodes(
    quorum: &Group,
    changes: &NodeChanges,
    running: &Running<'_>,
) -> Option<usize> {
    let mut added = Vec::from_iter(changes.effect_on(quorum).joining);
    added.retain(|id| !quorum.voters.contains(id));
    // Sort the new nodes by voting weight, highest first. This is the worst case, because the user may add the nodes in any order.
    added.sort_by_key(|id| std::cmp::Reverse(quorum.weight([id])));
    let is_new = |id: &str| added.iter().any(|new| new == id);
    let view = View {
        quorums: std::slice::from_ref(quorum),
        requirements: &[],
        state: &|id| is_new(id).then_some(Liveness::Down).or(running.state(id)),
    };
    let mut change = Change::default();
    added.iter().position(|id| {
        change.joining.insert(id.clone());
        judge(&view, &change).refusal().is_some()
    })
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::quorum::Rule;

    use super::*;
    use chain_runtime::contract::Subject;

    fn ids(numbers: &[u8]) -> Vec<String> {
        numbers
            .iter()
            .map(|number| format!("node/{number}"))
            .collect()
    }

    fn quorum(needed: Rule, voters: u8) -> Group {
        Group {
            voters: ids(&(0..voters).collect::<Vec<_>>()),
            needed,
            ..Group::default()
        }
    }

    fn subject(id: &str) -> Subject {
        Subject {
            id: id.to_owned(),
            kind: "node".to_owned(),
            name: id.to_owned(),
            parent: None,
            ordinal: 0,
            born_ms: 0,
            foreign: false,
            cluster: String::new(),
            namespace: String::new(),
            workload: None,
            endpoints: Vec::new(),
            folder: String::new(),
            extra: "{}".to_owned(),
        }
    }

    /// Tests a change against a quorum. Returns the number of running voters after the change if that number is too low, and otherwise
    /// `None`. `own` is the number of local nodes. `down` lists the nodes that are already down.
    fn left(
        quorum: &Group,
        own: u8,
        down: &[u8],
        removed: &[u8],
        stopping: &[u8],
    ) -> Option<usize> {
        let all = ids(&(0..own).collect::<Vec<_>>());
        let down = ids(down);
        let running = Running {
            own: all.iter().map(String::as_str).collect(),
            up: all
                .iter()
                .filter(|id| !down.contains(id))
                .map(String::as_str)
                .collect(),
        };
        let changes = NodeChanges {
            removed: ids(removed).iter().map(|id| subject(id)).collect(),
            stopping: ids(stopping).into_iter().collect(),
            ..NodeChanges::default()
        };
        shortfall(quorum, &changes, &running).map(|found| found.left.len())
    }

    #[test]
    fn what_takes_a_living_chain_below_its_quorum_is_refused() {
        let four = quorum(Rule::TwoThirds, 4);
        assert_eq!(left(&four, 4, &[], &[2, 3], &[]), Some(2));
        assert_eq!(left(&four, 4, &[], &[3], &[]), None);
        assert_eq!(left(&four, 4, &[], &[], &[0]), None);
        assert_eq!(left(&four, 4, &[], &[], &[0, 1]), Some(2));
        assert_eq!(
            left(&four, 4, &[1], &[], &[0]),
            Some(2),
            "one is down already"
        );
        assert_eq!(left(&four, 4, &[1], &[1], &[]), None, "it was down before");
        // Stop one validator in chains with one, two and three validators.
        for (voters, one) in [(1, Some(0)), (2, Some(1)), (3, None)] {
            let quorum = quorum(Rule::TwoThirds, voters);
            assert_eq!(left(&quorum, voters, &[], &[], &[0]), one, "{voters}");
        }
        // Non-voting nodes may be removed or stopped.
        assert_eq!(left(&four, 6, &[], &[4], &[5]), None);
    }

    #[test]
    fn more_than_two_thirds_needs_all_of_three_and_five_of_six() {
        let three = quorum(Rule::MoreThanTwoThirds, 3);
        assert_eq!(left(&three, 3, &[], &[], &[0]), Some(2));
        let six = quorum(Rule::MoreThanTwoThirds, 6);
        assert_eq!(left(&six, 6, &[], &[], &[0]), None);
        assert_eq!(left(&six, 6, &[], &[], &[0, 1]), Some(4));
    }

    #[test]
    fn weights_decide_which_voters_may_stop() {
        // The total weight is 10, and 7 must run.
        let mut four = quorum(Rule::MoreThanTwoThirds, 4);
        four.weights.insert("node/0".to_owned(), 7);
        assert_eq!(left(&four, 4, &[], &[], &[0]), Some(3));
        assert_eq!(left(&four, 4, &[], &[0], &[]), Some(3));
        assert_eq!(left(&four, 4, &[1], &[2], &[3]), None);
        let text = crate::quorum::requirement(&four, &four.voters);
        assert_eq!(text, "voters with weight 7 of 10");
    }

    #[test]
    fn a_heavy_new_voter_is_added_alone() {
        let mut three = quorum(Rule::Majority, 3);
        three.follows = true;
        three.weights.insert("node/4".to_owned(), 2);
        let changes = NodeChanges {
            added: ids(&[3, 4]).into_iter().collect(),
            ..NodeChanges::default()
        };
        let most = max_new_nodes(&three, &changes, &Running::default());
        assert_eq!(most, Some(1));
    }

    #[test]
    fn a_chain_that_has_lost_its_quorum_may_be_repaired_and_not_buried() {
        let four = quorum(Rule::TwoThirds, 4);
        assert_eq!(
            left(&four, 4, &[2, 3], &[], &[3]),
            None,
            "it is down anyway"
        );
        assert_eq!(
            left(&four, 4, &[2, 3], &[3], &[]),
            None,
            "three are left to come back"
        );
        assert_eq!(
            left(&four, 4, &[2, 3], &[2, 3], &[]),
            Some(2),
            "they cannot come back"
        );
        assert_eq!(
            left(&four, 4, &[2, 3], &[], &[0]),
            None,
            "it stands still anyway"
        );
        assert_eq!(left(&four, 4, &[2, 3], &[], &[]), None);
    }

    #[test]
    fn votes_that_end_with_their_nodes_are_not_missed() {
        let raft = |voters| Group {
            follows: true,
            ..quorum(Rule::Majority, voters)
        };
        assert_eq!(left(&raft(5), 5, &[], &[1, 2, 3, 4], &[]), None);
        assert_eq!(
            left(&raft(3), 3, &[1], &[2], &[]),
            Some(1),
            "of two that are left one is down"
        );
        assert_eq!(left(&raft(3), 3, &[1], &[1], &[]), None);
        assert_eq!(left(&raft(3), 3, &[], &[], &[0, 1]), Some(1));
        assert_eq!(
            left(&raft(5), 2, &[], &[2, 3, 4], &[]),
            Some(2),
            "another party's votes stay"
        );
        assert_eq!(
            left(&quorum(Rule::Majority, 5), 5, &[], &[2, 3, 4], &[]),
            Some(2)
        );
    }

    #[test]
    fn voters_of_others_run_unless_they_are_known_to_be_away() {
        let mut six = quorum(Rule::TwoThirds, 6);
        assert_eq!(
            left(&six, 3, &[], &[], &[0, 1]),
            None,
            "four of six are left"
        );
        six.away = ids(&[5]);
        assert_eq!(left(&six, 3, &[], &[], &[0]), None);
        assert_eq!(left(&six, 3, &[], &[], &[0, 1]), Some(3));
        // Simulate the removal of the other party, whose three voters then become unreachable.
        six.away.clear();
        assert_eq!(left(&six, 3, &[], &[3, 4, 5], &[]), Some(3));
    }

    #[test]
    fn votes_without_nodes_must_not_outweigh_the_others() {
        let most = |voters: u8, down: &[u8], new: u8| {
            let raft = Group {
                follows: true,
                ..quorum(Rule::Majority, voters)
            };
            let all = ids(&(0..voters).collect::<Vec<_>>());
            let down = ids(down);
            let running = Running {
                own: all.iter().map(String::as_str).collect(),
                up: all
                    .iter()
                    .filter(|id| !down.contains(id))
                    .map(String::as_str)
                    .collect(),
            };
            let changes = NodeChanges {
                added: ids(&(voters..voters + new).collect::<Vec<_>>())
                    .into_iter()
                    .collect(),
                ..NodeChanges::default()
            };
            max_new_nodes(&raft, &changes, &running)
        };
        assert_eq!(most(3, &[], 2), None);
        assert_eq!(most(3, &[], 3), Some(2));
        assert_eq!(most(1, &[], 1), None, "there is no other way");
        assert_eq!(most(1, &[], 2), Some(1));
        assert_eq!(most(3, &[2], 1), Some(0), "first the one that is down");
        assert_eq!(most(3, &[1, 2], 1), None, "it stands still already");
    }
}
