//! How many members a consensus needs to make blocks.

use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::quorum::Needed;
use plugin_pods::descriptor::quorum;

/// How many members the consensus of this name needs. Istanbul, QBFT and IBFT 2 confirm a block by two thirds of the validators,
/// rounded up. In Clique more than half of the signers must take turns, since none may sign again too soon. Raft elects its
/// leader by more than half.
pub fn needed(kind: &str) -> Needed {
    match kind {
        "istanbul" | "qbft" | "ibft2" => Needed::TwoThirds,
        _ => Needed::Majority,
    }
}

/// The hook `quorum` for the descriptor: the operation that lists the members.
pub fn hook(name: &str, summary: &str) -> Operation {
    quorum(name, summary, &["node"])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_consensus_has_its_own() {
        let of = |kind: &str| [1, 2, 3, 4, 7].map(|members| needed(kind).of(members));
        for kind in ["istanbul", "qbft", "ibft2"] {
            assert_eq!(of(kind), [1, 2, 2, 3, 5]);
        }
        for kind in ["clique", "raft"] {
            assert_eq!(of(kind), [1, 2, 2, 3, 4]);
        }
    }
}
