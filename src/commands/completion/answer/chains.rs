//! The chains of a namespace, as far as words of a command line name them and what is in them.

use std::collections::BTreeSet;

use super::candidates::Candidates;
use chain_model::state::{Head, SubjectRecord};

/// What a cluster has told.
#[derive(Debug, Default)]
pub(super) struct Chains {
    /// The names of all chains of the namespace.
    pub(super) names: BTreeSet<String>,
    /// The heads of the chains that the command line may mean, without deleted ones.
    pub(super) heads: Vec<Head>,
}

impl Chains {
    /// The names of the chains.
    pub(super) fn names(&self) -> Candidates {
        let mut candidates = Candidates::default();
        for name in &self.names {
            candidates.add(name, "chain");
        }
        candidates
    }

    /// The names of the subjects of a kind.
    pub(super) fn subjects(&self, kind: &str) -> Candidates {
        let mut candidates = Candidates::default();
        for (_, id, _) in self.all().filter(|(_, _, it)| it.kind == kind) {
            candidates.add(name_of(id), kind);
        }
        candidates
    }

    /// The names of the nodes, and the ids of what nodes belong to, such as `org/org1`.
    pub(super) fn nodes(&self) -> Candidates {
        let mut candidates = Candidates::default();
        for (head, id, subject) in self.all().filter(|(_, _, it)| it.pod) {
            candidates.add(name_of(id), format!("{} of {}", subject.kind, head.chain));
            let parent = subject.parent.as_deref();
            let above = parent.and_then(|id| Some((id, head.subjects.get(id)?)));
            if let Some((id, above)) = above.filter(|(_, it)| it.kind != "chain") {
                candidates.add(id, format!("{} of {}", above.kind, head.chain));
            }
        }
        candidates
    }

    /// The stacks of the chains.
    pub(super) fn stacks(&self) -> BTreeSet<&str> {
        self.heads.iter().map(|head| head.stack.as_str()).collect()
    }

    fn all(&self) -> impl Iterator<Item = (&Head, &str, &SubjectRecord)> {
        let heads = self.heads.iter();
        let all = heads.flat_map(|head| head.subjects.iter().map(move |(id, it)| (head, id, it)));
        all.filter(|(_, _, it)| !it.retired)
            .map(|(head, id, it)| (head, id.as_str(), it))
    }
}

/// The name in an id such as `node/node0`.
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
    fn nodes_of_a_chain_without_organisations_are_alone() {
        let nodes = [("chain", "", false), ("node/node0", "chain", true)];
        let chains = alone(head("a", "quorum", &nodes));
        assert_eq!(chains.names().values(), ["a"]);
        assert_eq!(chains.nodes().answer(""), "node0\tnode of a\n:4\n");
        assert_eq!(chains.stacks(), BTreeSet::from(["quorum"]));
    }
}
