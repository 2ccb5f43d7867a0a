//! Computes how many workloads of a group may be down at once, and the group's `PodDisruptionBudget` objects.
//!
//! A budget for voters follows from the quorum and uses `minAvailable`. With `maxUnavailable`, Kubernetes counts the replicas that
//! controllers want, so a deliberately stopped node would not count as down.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::Rollout;
use chain_plugin_sdk::quorum::{Group, Liveness};
use chain_verdict::{View, count_within, margin};

use crate::manifest::input::{Budget, DisruptionGroup, Limit};
use chain_runtime::contract::Subject;

/// The description for a `PodDisruptionBudget` that allows no eviction. It explains how to drain a Kubernetes node.
const NO_EVICTION: &str = "all of these pods must run, since others of their group may be evicted elsewhere; to drain a node: kubectl chain stop NODE, and kubectl chain start NODE afterwards";

/// The number of voters that may be down in addition to those that are deliberately stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AllowedDown {
    /// This many voters can be down without losing quorum.
    KeepsQuorum(usize),
    /// The chain has already lost quorum, or would lose it if one more voter went down. Evicting one voter at a time is still allowed,
    /// because a chain of one or two nodes only pauses until the pod is back. Forbidding the eviction would block `kubectl drain`
    /// forever.
    LosesQuorum,
}

impl AllowedDown {
    fn new(spare: Option<usize>, stopped: usize) -> Self {
        match spare {
            Some(spare) if spare > 0 && stopped <= spare => Self::KeepsQuorum(spare - stopped),
            _ => Self::LosesQuorum,
        }
    }

    /// Computes how many more voters may be down without losing quorum. `has_node` returns whether this party runs a given voter. With
    /// weighted votes, assumes the worst case: Kubernetes evicts the voters with the largest weights.
    pub fn of(quorum: &Group, has_node: impl Fn(&str) -> bool, stopped: &BTreeSet<String>) -> Self {
        let Some(margin) = Margin::of(quorum, &has_node, stopped) else {
            return Self::LosesQuorum;
        };
        let voters = quorum.voters.iter();
        let running = voters.filter(|id| has_node(id) && !stopped.contains(*id));
        let weights: Vec<u128> = running.map(|id| quorum.weight([id])).collect();
        if weights.iter().any(|weight| *weight > margin.spare) {
            return Self::LosesQuorum;
        }
        Self::KeepsQuorum(margin.count(weights))
    }

    /// Combines two limits. If both keep quorum, returns the lower limit. If only one keeps quorum, returns that limit.
    fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::KeepsQuorum(one), Self::KeepsQuorum(other)) => Self::KeepsQuorum(one.min(other)),
            (Self::LosesQuorum, allowed) | (allowed, Self::LosesQuorum) => allowed,
        }
    }
}

/// The voting weight that may be down while the quorum is kept.
#[derive(Debug, Clone, Copy)]
pub struct Margin {
    /// The weight that may be down if no node is stopped.
    spare: u128,
    /// The part of `spare` that remains after subtracting the stopped nodes.
    room: u128,
}

impl Margin {
    /// Computes how much voting weight may be down. Returns `None` if the quorum needs all voters, or is already lost.
    pub fn of(
        quorum: &Group,
        has_node: impl Fn(&str) -> bool,
        stopped: &BTreeSet<String>,
    ) -> Option<Self> {
        // Count all of this party's nodes as active, even nodes that run but do not take part in consensus. A `PodDisruptionBudget`
        // cannot detect that state.
        let mut quorum = quorum.clone();
        quorum.away.retain(|id| !has_node(id));
        let without = |down: &BTreeSet<String>| {
            let view = View {
                quorums: &[],
                requirements: &[],
                state: &|id| down.contains(id).then_some(Liveness::Down),
            };
            margin(&view, &quorum)
        };
        let (spare, room) = (without(&BTreeSet::new())?, without(stopped)?);
        (spare > 0).then_some(Self { spare, room })
    }

    /// Returns whether a voter with this `weight` must stay up only because other nodes are stopped. That is, losing the voter would
    /// halt the chain now, but would be safe if all nodes were running.
    pub fn blocks(self, weight: u128) -> bool {
        self.room < weight && weight <= self.spare
    }

    /// Returns how many voters with these weights may be down at once, in the worst case.
    pub fn count(self, weights: Vec<u128>) -> usize {
        count_within(self.room, weights)
    }
}

/// Returns the chain's own subjects that belong to `group` and have a workload.
pub fn members<'a>(
    group: &'a Rollout,
    subjects: &'a [Subject],
) -> impl Iterator<Item = &'a Subject> {
    subjects.iter().filter(|subject| {
        !subject.foreign && subject.workload.is_some() && group.kinds.contains(&subject.kind)
    })
}

/// Returns how many of `members` the stack allows to be down at once. The result is at least 1.
pub fn max_unavailable(group: &Rollout, members: usize) -> usize {
    let spare = spare(group, members);
    spare
        .unwrap_or_else(|| group.max_unavailable.parse().unwrap_or(1))
        .max(1)
}

/// Returns how many group members may be down, if the stack defines the limit as a fraction (`minority` or `third`). Returns `None` if the
/// stack defines a fixed number.
fn spare(group: &Rollout, members: usize) -> Option<usize> {
    match group.max_unavailable.as_str() {
        "minority" => Some(members.saturating_sub(1) / 2),
        "third" => Some(members.saturating_sub(1) / 3),
        _ => None,
    }
}

/// Builds the stack's disruption groups. A group is a set of pods, such as the validators, with a limit on how many may be down at
/// once.
pub fn groups(
    rollout: &[Rollout],
    subjects: &[Subject],
    quorums: &[Group],
    stopped: &BTreeSet<String>,
) -> Vec<DisruptionGroup> {
    let group = |group: &Rollout| {
        let members: Vec<&Subject> = members(group, subjects).collect();
        let is_shared = subjects.iter().any(|subject| {
            subject.foreign
                && group.kinds.contains(&subject.kind)
                && quorums
                    .iter()
                    .any(|quorum| quorum.voters.contains(&subject.id))
        });
        (!members.is_empty()).then(|| DisruptionGroup {
            name: group.name.clone(),
            subjects: members.iter().map(|member| member.id.clone()).collect(),
            budgets: budgets(group, &members, quorums, stopped, is_shared),
        })
    };
    rollout.iter().filter_map(group).collect()
}

/// The pods of a group in one namespace.
#[derive(Debug, Default)]
struct NamespacePods {
    /// The number of pods that are not stopped.
    running: usize,
    /// The number of running pods that vote. If the group has no voters, all running pods count.
    voting: usize,
}

/// Returns the disruption budgets of a group, one for each namespace.
///
/// If the group is shared with other parties (`is_shared`), those parties can change the voters at any time, so `quorums` may be outdated.
/// Every member then counts as a voter, and only one member may be down.
fn budgets(
    group: &Rollout,
    members: &[&Subject],
    quorums: &[Group],
    stopped: &BTreeSet<String>,
    is_shared: bool,
) -> Vec<Budget> {
    let is_member = |id: &str| members.iter().any(|member| member.id == id);
    let voting = quorums
        .iter()
        .filter(|quorum| quorum.voters.iter().any(|id| is_member(id)));
    let voting: Vec<&Group> = voting.collect();
    let voters: BTreeSet<&str> = voting
        .iter()
        .flat_map(|quorum| &quorum.voters)
        .map(String::as_str)
        .collect();
    let limits = voting
        .iter()
        .map(|quorum| AllowedDown::of(quorum, is_member, stopped));
    let off = members
        .iter()
        .filter(|member| stopped.contains(&member.id))
        .count();
    let allowed = if is_shared {
        Some(AllowedDown::KeepsQuorum(usize::from(off == 0)))
    } else {
        limits
            .reduce(AllowedDown::and)
            .or_else(|| spare(group, members.len()).map(|spare| AllowedDown::new(Some(spare), off)))
    };
    let mut namespaces: BTreeMap<(&str, &str), NamespacePods> = BTreeMap::new();
    for member in members {
        let pods = namespaces
            .entry((&member.cluster, &member.namespace))
            .or_default();
        if !stopped.contains(&member.id) {
            pods.running += 1;
            pods.voting +=
                usize::from(is_shared || voters.is_empty() || voters.contains(member.id.as_str()));
        }
    }
    let shares = match allowed {
        Some(AllowedDown::KeepsQuorum(allowed)) => shares(allowed, &namespaces),
        _ => namespaces.keys().map(|place| (*place, 1)).collect(),
    };
    let whole = namespaces.len() == 1;
    let budget = |(place, pods): (&(&str, &str), &NamespacePods)| {
        let share = shares.get(place).copied().unwrap_or(0);
        let (limit, says) = match allowed {
            Some(_) if pods.voting > 0 || whole => {
                let least = pods.running.saturating_sub(share);
                (
                    Limit::MinAvailable(least),
                    (share == 0 && !whole).then_some(NO_EVICTION),
                )
            }
            // Use `maxUnavailable` in the remaining cases: none of these pods votes, or the stack sets a fixed limit for the group.
            _ => (
                Limit::MaxUnavailable(max_unavailable(group, members.len())),
                None,
            ),
        };
        Budget {
            cluster: place.0.to_owned(),
            namespace: place.1.to_owned(),
            limit,
            description: says.map(ToOwned::to_owned),
        }
    };
    namespaces.iter().map(budget).collect()
}

/// Distributes the allowed disruptions round-robin over the namespaces, starting with the namespace that has the most voters. This is
/// needed because a budget covers only the pods in its own namespace.
fn shares<'a>(
    allowed: usize,
    namespaces: &BTreeMap<(&'a str, &'a str), NamespacePods>,
) -> BTreeMap<(&'a str, &'a str), usize> {
    let mut shares = BTreeMap::new();
    let mut order: Vec<(&(&str, &str), usize)> = namespaces
        .iter()
        .map(|(place, pods)| (place, pods.voting))
        .collect();
    order.sort_by_key(|(place, voting)| (std::cmp::Reverse(*voting), **place));
    let mut left = allowed;
    while left > 0 {
        let before = left;
        for (place, voting) in &order {
            let share: &mut usize = shares.entry(**place).or_default();
            if left > 0 && *share < *voting {
                *share += 1;
                left -= 1;
            }
        }
        if left == before {
            break;
        }
    }
    shares
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::quorum::Rule;

    use super::*;

    fn subjects(namespaces: &[&str]) -> Vec<Subject> {
        let subject = |(at, namespace): (usize, &&str)| Subject {
            id: format!("node/{at}"),
            kind: "node".to_owned(),
            name: at.to_string(),
            parent: None,
            ordinal: 0,
            born_ms: 0,
            foreign: *namespace == "foreign",
            cluster: String::new(),
            namespace: (*namespace).to_owned(),
            workload: Some(format!("statefulset/c-{at}")),
            endpoints: Vec::new(),
            folder: String::new(),
            extra: "{}".to_owned(),
        };
        namespaces.iter().enumerate().map(subject).collect()
    }

    fn quorum(needed: Rule, voters: usize) -> Group {
        Group {
            voters: (0..voters).map(|at| format!("node/{at}")).collect(),
            needed,
            ..Group::default()
        }
    }

    fn limits(
        rollout: &str,
        namespaces: &[&str],
        quorums: &[Group],
        stopped: &[usize],
    ) -> Vec<Limit> {
        let group = Rollout {
            name: "voters".to_owned(),
            kinds: vec!["node".to_owned()],
            max_unavailable: rollout.to_owned(),
        };
        let stopped = stopped.iter().map(|at| format!("node/{at}")).collect();
        let mut groups = groups(&[group], &subjects(namespaces), quorums, &stopped);
        let budgets = groups.pop().unwrap().budgets;
        for budget in &budgets {
            let nobody = budget.limit != Limit::MinAvailable(0) && budget.description.is_some();
            assert_eq!(nobody, budget.description.is_some());
        }
        budgets.into_iter().map(|budget| budget.limit).collect()
    }

    fn least(needed: Rule, nodes: usize, stopped: &[usize]) -> usize {
        let found = limits(
            "third",
            &vec!["n"; nodes],
            &[quorum(needed, nodes)],
            stopped,
        );
        match found.as_slice() {
            [Limit::MinAvailable(least)] => *least,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_budget_says_how_many_must_run() {
        let all = |needed| [1, 2, 3, 4, 7].map(|nodes| least(needed, nodes, &[]));
        // Even if the quorum needs every voter, the budget allows one voter at a time to be evicted.
        assert_eq!(all(Rule::TwoThirds), [0, 1, 2, 3, 5]);
        assert_eq!(all(Rule::Majority), [0, 1, 2, 3, 4]);
        assert_eq!(least(Rule::TwoThirds, 6, &[]), 4);
        assert_eq!(least(Rule::MoreThanTwoThirds, 6, &[]), 5);
    }

    #[test]
    fn a_budget_holds_if_the_heaviest_voters_are_evicted() {
        let with_first = |weight: u64, stopped: &[usize]| {
            let mut ten = quorum(Rule::MoreThanTwoThirds, 10);
            ten.weights.insert("node/0".to_owned(), weight);
            limits("third", &["n"; 10], &[ten], stopped)
        };
        let least = |pods| [Limit::MinAvailable(pods)];
        assert_eq!(with_first(1, &[]), least(7));
        // The total voting weight is 11, and the quorum can lose a weight of 3. So the first voter (weight 2) and one other voter may
        // be down.
        assert_eq!(with_first(2, &[]), least(8));
        assert_eq!(with_first(2, &[1, 2]), least(8), "all that run");
        // The chain always pauses without the first voter, so pods are evicted one at a time.
        assert_eq!(with_first(20, &[]), least(9));
    }

    #[test]
    fn a_stopped_node_blocks_only_the_voters_that_no_longer_fit() {
        // Set up five voters with a total weight of 11. The quorum can lose a weight of 3.
        let mut five = quorum(Rule::MoreThanTwoThirds, 5);
        five.weights = (0..3).map(|at| (format!("node/{at}"), 3)).collect();
        let stopped = BTreeSet::from(["node/4".to_owned()]);
        let margin = Margin::of(&five, |_| true, &stopped).unwrap();
        assert_eq!(
            [1, 3, 4].map(|weight| margin.blocks(weight)),
            [false, true, false]
        );
    }

    #[test]
    fn who_is_stopped_counts_as_down() {
        assert_eq!(least(Rule::TwoThirds, 4, &[1]), 3, "all that run");
        assert_eq!(least(Rule::TwoThirds, 7, &[1]), 5);
        assert_eq!(
            least(Rule::TwoThirds, 4, &[1, 2]),
            1,
            "it stands still: one at a time"
        );
        assert_eq!(least(Rule::TwoThirds, 2, &[1]), 0);
    }

    #[test]
    fn a_shared_budget_does_not_depend_on_the_stored_votes() {
        let places = [["foreign"; 4], ["n"; 4]].concat();
        for (nodes, voters) in [(6, 4), (6, 5), (6, 6), (8, 4), (8, 8)] {
            for stopped in [&[][..], &[5]] {
                let found = limits(
                    "third",
                    &places[..nodes],
                    &[quorum(Rule::TwoThirds, voters)],
                    stopped,
                );
                assert_eq!(
                    found,
                    [Limit::MinAvailable(nodes - 5)],
                    "{nodes} {voters} {stopped:?}"
                );
            }
        }
    }

    #[test]
    fn who_has_no_vote_is_no_reserve() {
        let found = limits("third", &["n"; 7], &[quorum(Rule::TwoThirds, 4)], &[]);
        assert_eq!(found, [Limit::MinAvailable(6)]);
    }

    #[test]
    fn a_voter_without_a_node_is_missed() {
        let mut five = quorum(Rule::Majority, 6);
        five.away = vec!["node/5".to_owned()];
        let found = limits("1", &["n"; 5], &[five], &[]);
        assert_eq!(found, [Limit::MinAvailable(4)]);
    }

    #[test]
    fn parts_in_several_namespaces_keep_the_quorum_together() {
        let four = [quorum(Rule::TwoThirds, 4)];
        let least = Limit::MinAvailable;
        assert_eq!(
            limits("third", &["a", "a", "b", "b"], &four, &[]),
            [least(1), least(2)]
        );
        assert_eq!(
            limits("third", &["a", "b", "b", "b"], &four, &[]),
            [least(1), least(2)]
        );
        assert_eq!(
            limits("third", &["a", "a", "b", "b"], &four, &[3]),
            [least(2), least(1)]
        );
        let seven = [quorum(Rule::TwoThirds, 7)];
        let places = ["a", "a", "a", "b", "b", "c", "c"];
        assert_eq!(
            limits("third", &places, &seven, &[]),
            [least(2), least(1), least(2)]
        );
        // Even if the quorum needs every voter, each namespace still allows an eviction, so that `kubectl drain` can finish.
        let two = [quorum(Rule::TwoThirds, 2)];
        assert_eq!(
            limits("third", &["a", "b"], &two, &[]),
            [least(0), least(0)]
        );
        // A non-voting node does not count toward quorum and may be evicted.
        let found = limits("third", &["a", "a", "a", "a", "b"], &four, &[]);
        assert_eq!(found, [least(3), Limit::MaxUnavailable(1)]);
    }

    #[test]
    fn without_a_plugin_that_tells_the_stack_says_how_many() {
        assert_eq!(
            limits("third", &["n"; 4], &[], &[]),
            [Limit::MinAvailable(3)]
        );
        assert_eq!(
            limits("minority", &["n"; 5], &[], &[0]),
            [Limit::MinAvailable(3)]
        );
        assert_eq!(
            limits("2", &["a", "b"], &[], &[]),
            [Limit::MaxUnavailable(2); 2]
        );
    }
}
