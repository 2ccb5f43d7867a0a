//! Groups of workloads of which only some may be down at once, and their `PodDisruptionBudget` objects.
//!
//! For voters the quorum decides: their budget has `minAvailable`, the number of pods that must run. With `maxUnavailable`
//! Kubernetes counts the replicas that controllers want, so a node that was stopped on purpose would count as running.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::Rollout;
use chain_plugin_sdk::quorum::{Group, Liveness};
use chain_verdict::{View, count_within, margin};

use crate::manifest::input::{Budget, DisruptionGroup, Limit};
use chain_runtime::contract::Subject;

/// The description of a budget that allows no eviction: what to do to drain a node.
const NO_EVICTION: &str = "all of these pods must run, since others of their group may be evicted elsewhere; to drain a node: kubectl chain stop NODE, and kubectl chain start NODE afterwards";

/// How many more voters may be down, besides those that are stopped on purpose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AllowedDown {
    /// So many can be down, and the quorum is kept.
    KeepsQuorum(usize),
    /// The next one loses the quorum, or it is lost already. One may be down at a time all the same: a chain of one or two nodes
    /// only pauses until the pod runs again. To forbid it would block every `kubectl drain` for ever.
    LosesQuorum,
}

impl AllowedDown {
    fn new(spare: Option<usize>, stopped: usize) -> Self {
        match spare {
            Some(spare) if spare > 0 && stopped <= spare => Self::KeepsQuorum(spare - stopped),
            _ => Self::LosesQuorum,
        }
    }

    /// The number for a quorum. `has_node` tells whether a voter is a node of this chain's own. Kubernetes may evict any of
    /// the pods, so with weights the number holds for the heaviest voters.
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

    /// The stricter of two. A quorum that can still be kept counts more than one that is lost.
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
    /// The part of `spare` that the stopped nodes leave.
    room: u128,
}

impl Margin {
    /// Returns `None` if the quorum needs all voters, or is already lost.
    pub fn of(
        quorum: &Group,
        has_node: impl Fn(&str) -> bool,
        stopped: &BTreeSet<String>,
    ) -> Option<Self> {
        // A budget cannot follow a node that runs without taking part, so every own node counts.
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

    /// Whether a voter can be down without a halt only after the stopped nodes are started.
    pub fn blocks(self, weight: u128) -> bool {
        self.room < weight && weight <= self.spare
    }

    /// Returns how many voters with these weights may be down at once, whichever they are.
    pub fn count(self, weights: Vec<u128>) -> usize {
        count_within(self.room, weights)
    }
}

/// The subjects of a group.
pub fn members<'a>(
    group: &'a Rollout,
    subjects: &'a [Subject],
) -> impl Iterator<Item = &'a Subject> {
    subjects.iter().filter(|subject| {
        !subject.foreign && subject.workload.is_some() && group.kinds.contains(&subject.kind)
    })
}

/// How many of `members` the stack allows to be down at once: at least 1.
pub fn max_unavailable(group: &Rollout, members: usize) -> usize {
    let spare = spare(group, members);
    spare
        .unwrap_or_else(|| group.max_unavailable.parse().unwrap_or(1))
        .max(1)
}

/// How many of `members` may be down by the fraction that the stack names; none where it names a number.
fn spare(group: &Rollout, members: usize) -> Option<usize> {
    match group.max_unavailable.as_str() {
        "minority" => Some(members.saturating_sub(1) / 2),
        "third" => Some(members.saturating_sub(1) / 3),
        _ => None,
    }
}

/// The groups that the stack declares, each with its members and its budgets.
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
            subjects: members.iter().map(|it| it.id.clone()).collect(),
            budgets: budgets(group, &members, quorums, stopped, is_shared),
        })
    };
    rollout.iter().filter_map(group).collect()
}

/// The pods of a group in one namespace.
#[derive(Debug, Default)]
struct NamespacePods {
    /// Pods that are not stopped.
    running: usize,
    /// Those of them that vote; all of them when the group has no voters.
    voting: usize,
}

/// If the group `is_shared`, other parties can change the voters at any time, and the stored `quorums` do not show that. So every
/// member counts as a voter, and only one may be down.
fn budgets(
    group: &Rollout,
    members: &[&Subject],
    quorums: &[Group],
    stopped: &BTreeSet<String>,
    is_shared: bool,
) -> Vec<Budget> {
    let is_member = |id: &str| members.iter().any(|it| it.id == id);
    let voting = quorums
        .iter()
        .filter(|it| it.voters.iter().any(|id| is_member(id)));
    let voting: Vec<&Group> = voting.collect();
    let voters: BTreeSet<&str> = voting
        .iter()
        .flat_map(|it| &it.voters)
        .map(String::as_str)
        .collect();
    let limits = voting
        .iter()
        .map(|it| AllowedDown::of(it, is_member, stopped));
    let off = members.iter().filter(|it| stopped.contains(&it.id)).count();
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
            // None of these pods votes, or the stack gives a number for the group.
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

/// Shares the allowed number out over the namespaces, one by one, those with most voters first: a budget only sees the pods of
/// its own namespace.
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
        budgets.into_iter().map(|it| it.limit).collect()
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
        // One at a time where none can be spared.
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
        // Of the weight 11, 3 may be down: the first voter and one more.
        assert_eq!(with_first(2, &[]), least(8));
        assert_eq!(with_first(2, &[1, 2]), least(8), "all that run");
        // The chain always pauses without the first voter, so pods are evicted one at a time.
        assert_eq!(with_first(20, &[]), least(9));
    }

    #[test]
    fn a_stopped_node_blocks_only_the_voters_that_no_longer_fit() {
        // Of the weight 11, 3 may be down.
        let mut five = quorum(Rule::MoreThanTwoThirds, 5);
        five.weights = (0..3).map(|at| (format!("node/{at}"), 3)).collect();
        let stopped = BTreeSet::from(["node/4".to_owned()]);
        let margin = Margin::of(&five, |_| true, &stopped).unwrap();
        assert_eq!([1, 3, 4].map(|it| margin.blocks(it)), [false, true, false]);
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
        // Where none can be spared, each may drain.
        let two = [quorum(Rule::TwoThirds, 2)];
        assert_eq!(
            limits("third", &["a", "b"], &two, &[]),
            [least(0), least(0)]
        );
        // One that only follows is nobody's reserve, and may go.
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
