//! Groups of workloads of which only some may be down at once, and their `PodDisruptionBudget` objects.
//!
//! For voters the quorum decides: their budget has `minAvailable`, the number of pods that must run. With `maxUnavailable`
//! Kubernetes counts the replicas that controllers want, so a node that was stopped on purpose would count as running.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::Rollout;
use chain_plugin_sdk::quorum::Quorum;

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

    /// The number for a quorum. `has_node` tells whether a voter is a node of this chain's own.
    pub fn of(
        quorum: &Quorum,
        has_node: impl Fn(&str) -> bool,
        stopped: &BTreeSet<String>,
    ) -> Self {
        let exists = |id: &&String| has_node(id) || !quorum.away.contains(*id);
        let exist = quorum.voters.iter().filter(exists).count();
        let off = quorum.voters.iter().filter(|id| stopped.contains(*id));
        let needed = quorum.needed.of(quorum.voters.len());
        Self::new(exist.checked_sub(needed), off.count())
    }

    /// The stricter of two. A quorum that can still be kept counts more than one that is lost.
    fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::KeepsQuorum(one), Self::KeepsQuorum(other)) => Self::KeepsQuorum(one.min(other)),
            (Self::LosesQuorum, allowed) | (allowed, Self::LosesQuorum) => allowed,
        }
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
    quorums: &[Quorum],
    stopped: &BTreeSet<String>,
) -> Vec<DisruptionGroup> {
    let group = |group: &Rollout| {
        let members: Vec<&Subject> = members(group, subjects).collect();
        (!members.is_empty()).then(|| DisruptionGroup {
            name: group.name.clone(),
            subjects: members.iter().map(|it| it.id.clone()).collect(),
            budgets: budgets(group, &members, quorums, stopped),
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

fn budgets(
    group: &Rollout,
    members: &[&Subject],
    quorums: &[Quorum],
    stopped: &BTreeSet<String>,
) -> Vec<Budget> {
    let is_member = |id: &str| members.iter().any(|it| it.id == id);
    let voting = quorums
        .iter()
        .filter(|it| it.voters.iter().any(|id| is_member(id)));
    let voting: Vec<&Quorum> = voting.collect();
    let voters: BTreeSet<&str> = voting
        .iter()
        .flat_map(|it| &it.voters)
        .map(String::as_str)
        .collect();
    let limits = voting
        .iter()
        .map(|it| AllowedDown::of(it, is_member, stopped));
    let allowed = limits.reduce(AllowedDown::and).or_else(|| {
        let off = members.iter().filter(|it| stopped.contains(&it.id)).count();
        spare(group, members.len()).map(|spare| AllowedDown::new(Some(spare), off))
    });
    let mut namespaces: BTreeMap<(&str, &str), NamespacePods> = BTreeMap::new();
    for member in members {
        let pods = namespaces
            .entry((&member.cluster, &member.namespace))
            .or_default();
        if !stopped.contains(&member.id) {
            pods.running += 1;
            pods.voting += usize::from(voters.is_empty() || voters.contains(member.id.as_str()));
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
    use chain_plugin_sdk::quorum::Needed;

    use super::*;

    fn subjects(namespaces: &[&str]) -> Vec<Subject> {
        let subject = |(at, namespace): (usize, &&str)| Subject {
            id: format!("node/{at}"),
            kind: "node".to_owned(),
            name: at.to_string(),
            parent: None,
            ordinal: 0,
            born_ms: 0,
            foreign: false,
            cluster: String::new(),
            namespace: (*namespace).to_owned(),
            workload: Some(format!("statefulset/c-{at}")),
            endpoints: Vec::new(),
            folder: String::new(),
            extra: "{}".to_owned(),
        };
        namespaces.iter().enumerate().map(subject).collect()
    }

    fn quorum(needed: Needed, voters: usize) -> Quorum {
        Quorum {
            voters: (0..voters).map(|at| format!("node/{at}")).collect(),
            needed,
            ..Quorum::default()
        }
    }

    fn limits(
        rollout: &str,
        namespaces: &[&str],
        quorums: &[Quorum],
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

    fn least(needed: Needed, nodes: usize, stopped: &[usize]) -> usize {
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
        assert_eq!(all(Needed::TwoThirds), [0, 1, 2, 3, 5]);
        assert_eq!(all(Needed::Majority), [0, 1, 2, 3, 4]);
    }

    #[test]
    fn who_is_stopped_counts_as_down() {
        assert_eq!(least(Needed::TwoThirds, 4, &[1]), 3, "all that run");
        assert_eq!(least(Needed::TwoThirds, 7, &[1]), 5);
        assert_eq!(
            least(Needed::TwoThirds, 4, &[1, 2]),
            1,
            "it stands still: one at a time"
        );
        assert_eq!(least(Needed::TwoThirds, 2, &[1]), 0);
    }

    #[test]
    fn who_has_no_vote_is_no_reserve() {
        let found = limits("third", &["n"; 7], &[quorum(Needed::TwoThirds, 4)], &[]);
        assert_eq!(found, [Limit::MinAvailable(6)]);
    }

    #[test]
    fn a_voter_without_a_node_is_missed() {
        let mut five = quorum(Needed::Majority, 6);
        five.away = vec!["node/5".to_owned()];
        let found = limits("1", &["n"; 5], &[five], &[]);
        assert_eq!(found, [Limit::MinAvailable(4)]);
    }

    #[test]
    fn parts_in_several_namespaces_keep_the_quorum_together() {
        let four = [quorum(Needed::TwoThirds, 4)];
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
        let seven = [quorum(Needed::TwoThirds, 7)];
        let places = ["a", "a", "a", "b", "b", "c", "c"];
        assert_eq!(
            limits("third", &places, &seven, &[]),
            [least(2), least(1), least(2)]
        );
        // Where none can be spared, each may drain.
        let two = [quorum(Needed::TwoThirds, 2)];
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
