//! Decides whether a chain commits transactions while some of its nodes are down.

use crate::resolve::ResolvedService;
use chain_operate::chain_hook::call;
use chain_operate::operate::{OperateError, OperationScope, QUORUM, StepExecutor};
use chain_plugin_sdk::quorum::{Group, Liveness, Requirement};
use chain_runtime::Runtime;
use chain_verdict::{Change, Outcome, View, judge};
use serde::{Deserialize, Serialize};

/// The conditions for committing a transaction, as reported by a plugin's `quorum` hook.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Needs {
    /// The voters of each consensus group.
    pub quorums: Vec<Group>,
    /// The non-voting nodes that must also be running, such as endorsers.
    pub requirements: Vec<Requirement>,
}

/// One condition for a transaction to commit.
#[derive(Debug, Clone, Copy)]
pub enum Need<'a> {
    /// Enough voters run.
    Quorum(&'a Group),
    /// Enough non-voting nodes run, such as endorsers.
    Requirement(&'a Requirement),
}

impl<'a> Need<'a> {
    /// Returns whether the condition is met. `is_down` returns whether the node with a given ID is down.
    pub fn holds(self, is_down: &dyn Fn(&str) -> bool) -> bool {
        let (quorums, requirements) = match self {
            Self::Quorum(quorum) => (std::slice::from_ref(quorum), &[][..]),
            Self::Requirement(requirement) => (&[][..], std::slice::from_ref(requirement)),
        };
        let view = View {
            quorums,
            requirements,
            state: &|id| is_down(id).then_some(Liveness::Down),
        };
        judge(&view, &Change::default()).outcome() == Outcome::Safe
    }

    /// Returns whether the condition depends on the node with this ID.
    pub fn involves(self, id: &str) -> bool {
        self.judged().involves(id)
    }

    /// Returns a noun phrase, such as `the quorum of 3 of 4 validators`.
    pub fn name(self) -> String {
        self.judged().name()
    }

    fn judged(self) -> chain_verdict::Need<'a> {
        match self {
            Self::Quorum(quorum) => chain_verdict::Need::Quorum(quorum),
            Self::Requirement(requirement) => chain_verdict::Need::Requirement(requirement),
        }
    }
}

impl Needs {
    /// Calls the `quorum` hook of every plugin, and merges the results. `ready` lists the nodes that the hooks may query. If the list is
    /// empty, the hooks use the stored state. Fails if a plugin fails.
    pub async fn ask<A: StepExecutor>(
        services: &[ResolvedService],
        scope: &OperationScope<'_>,
        ready: &[String],
        runtime: &Runtime,
        executor: &A,
    ) -> Result<Self, OperateError> {
        let (mut needs, args) = (Self::default(), serde_json::json!({"ready": ready}));
        for answer in call::<Self, A>(QUORUM, &args, services, scope, runtime, executor).await? {
            needs.quorums.extend(answer.table.quorums);
            needs.requirements.extend(answer.table.requirements);
        }
        Ok(needs)
    }

    /// Returns all conditions.
    pub fn all(&self) -> impl Iterator<Item = Need<'_>> {
        self.quorums
            .iter()
            .map(Need::Quorum)
            .chain(self.requirements.iter().map(Need::Requirement))
    }

    /// Returns how many more voters can fail without breaking quorum, in the worst case.
    pub fn spare_voters(&self, is_down: &dyn Fn(&str) -> bool) -> usize {
        chain_verdict::spare_voters(&View {
            quorums: &self.quorums,
            requirements: &[],
            state: &|id| is_down(id).then_some(Liveness::Down),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn spare_voters_assume_that_the_heaviest_fail() {
        for (more, down, spare) in [
            (json!({}), "", 2),
            (json!({}), "a", 1),
            (json!({}), "abc", 0),
            (json!({"away": ["e"]}), "a", 0),
            (json!({"weights": {"a": 3}}), "", 1),
            (json!({"weights": {"a": 4}}), "", 0),
            (json!({"needed": "two-thirds"}), "", 1),
        ] {
            let mut quorum = more.clone();
            quorum["voters"] = json!(["a", "b", "c", "d", "e"]);
            let needs = Needs::deserialize(json!({"quorums": [quorum]})).unwrap();
            assert_eq!(
                needs.spare_voters(&|id| down.contains(id)),
                spare,
                "{more} {down}"
            );
        }
    }
}
