//! Sample chains for the completion tests.

use std::collections::BTreeSet;

use serde_json::json;

use super::chains::Chains;
use chain_model::state::Head;

/// Builds the state of a chain. Each subject is given as its ID, its parent's ID, and whether it has a pod.
pub(super) fn head(chain: &str, stack: &str, subjects: &[(&str, &str, bool)]) -> Head {
    let mut head: Head = serde_json::from_value(json!({
        "schema": 1, "minimumHost": "0.1.0", "uid": chain, "chain": chain, "stack": stack, "release": "r",
        "phase": "formed", "subjects": {}, "next": {}, "bornMs": 1, "revision": 1
    }))
    .unwrap();
    for (id, parent, pod) in subjects {
        let subject = json!({
            "kind": id.split('/').next(), "ordinal": 0, "bornMs": 1, "namespace": "n", "pod": pod,
            "parent": (!parent.is_empty()).then_some(parent),
        });
        let subject = serde_json::from_value(subject).unwrap();
        head.subjects.insert((*id).to_owned(), subject);
    }
    head
}

/// Returns a namespace with a single chain.
pub(super) fn alone(head: Head) -> Chains {
    Chains {
        names: BTreeSet::from([head.chain.clone()]),
        heads: vec![head],
    }
}

/// Returns a Fabric network with two organizations and one channel.
pub(super) fn network() -> Chains {
    let subjects = [
        ("chain", "", false),
        ("channel/trade", "chain", false),
        ("orderer/orderer0.ord", "org/ord", true),
        ("org/ord", "chain", false),
        ("org/org1", "chain", false),
        ("peer/peer0.org1", "org/org1", true),
        ("user/Admin@org1", "org/org1", false),
    ];
    alone(head("net", "fabric", &subjects))
}
