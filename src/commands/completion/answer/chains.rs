//! Completion candidates from the chains in a namespace: chain names, nodes and other subjects.

use std::collections::BTreeSet;

use super::candidates::Candidates;
use chain_model::state::{Head, SubjectRecord};

/// The chains that were read from the cluster.
#[derive(Debug, Default)]
pub(super) struct Chains {
    /// The names of all chains in the namespace.
    pub(super) names: BTreeSet<String>,
    /// The state of each chain that the command line may refer to, excluding deleted chains.
    pub(super) heads: Vec<Head>,
}

impl Chains {
    pub(super) fn names(&self) -> Candidates {
        let mut candidates = Candidates::default();
        for name in &self.names {
            candidates.add(name, "chain");
        }
        candidates
    }

    /// Returns the names of the subjects of `kind`.
    pub(super) fn subjects(&self, kind: &str) -> Candidates {
        let mut candidates = Candidates::default();
        for (_, id, _) in self.all().filter(|(_, _, subject)| subject.kind == kind) {
            candidates.add(name_of(id), kind);
        }
        candidates
    }

    /// Returns the node names and the IDs of the nodes' parents, such as `org/org1`.
    pub(super) fn nodes(&self) -> Candidates {
        let mut candidates = Candidates::default();
        for (head, id, subject) in self.all().filter(|(_, _, subject)| subject.pod) {
            candidates.add(name_of(id), format!("{} of {}", subject.kind, head.chain));
            let parent = subject.parent.as_deref();
            let above = parent.and_then(|id| Some((id, head.subjects.get(id)?)));
            if let Some((id, above)) = above.filter(|(_, record)| record.kind != "chain") {
                candidates.add(id, format!("{} of {}", above.kind, head.chain));
            }
        }
        candidates
    }

    /// Returns the stacks that the chains use.
    pub(super) fn stacks(&self) -> BTreeSet<&str> {
        self.heads.iter().map(|head| head.stack.as_str()).collect()
    }

    fn all(&self) -> impl Iterator<Item = (&Head, &str, &SubjectRecord)> {
        let heads = self.heads.iter();
        let all = heads.flat_map(|head| {
            head.subjects
                .iter()
                .map(move |(id, subject)| (head, id, subject))
        });
        all.filter(|(_, _, subject)| !subject.retired)
            .map(|(head, id, subject)| (head, id.as_str(), subject))
    }
}

/// Returns the name part of an ID such as `node/node0`.
fn name_of(id: &str) -> &str {
    id.split_once('/').map_or(id, |(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::super::examples::{alone, head, network};
    use super::*;

    #[test]
    fn nodes_are_those_with_pods_and_what_they_belong_to() {
        let mut network = network();
        assert_eq!(
            network.nodes().values(),
            ["orderer0.ord", "org/ord", "org/org1", "peer0.org1"]
        );
        assert_eq!(network.subjects("channel").values(), ["trade"]);
        let subjects = &mut network.heads[0].subjects;
        subjects.get_mut("peer/peer0.org1").unwrap().retired = true;
        assert_eq!(network.nodes().values(), ["orderer0.ord", "org/ord"]);
    }

    #[test]
    fn nodes_of_a_chain_without_organizations_are_alone() {
        let nodes = [("chain", "", false), ("node/node0", "chain", true)];
        let chains = alone(head("a", "quorum", &nodes));
        assert_eq!(chains.names().values(), ["a"]);
        assert_eq!(chains.nodes().answer(""), "node0\tnode of a\n:4\n");
        assert_eq!(chains.stacks(), BTreeSet::from(["quorum"]));
    }
}
