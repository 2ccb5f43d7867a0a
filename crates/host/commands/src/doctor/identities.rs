//! Detects node keys that are in use by two running pods. Two nodes with the same key sign conflicting messages, and the other nodes
//! then exclude them.

use std::collections::BTreeMap;

use chain_cluster::status::ChainStatus;
use chain_cluster::{ClusterError, Connection, heads};
use chain_diagnostic::{Suggestion, suggest, text};
use chain_model::finding::{Code, Finding};
use chain_model::state::{Head, Phase};

/// Returns findings about nodes with several pods, and about copies of the chain in other namespaces, such as restored backups. Copies
/// are found only if the user may list chains in all namespaces.
pub(super) async fn check(
    home: &Connection,
    head: &Head,
    chains: &[ChainStatus],
) -> Result<Vec<Finding>, ClusterError> {
    let all = match heads(home, None).await {
        Err(error) if error.is_forbidden() => Vec::new(),
        found => found?,
    };
    let mut findings = copies(&home.namespace, head, &all);
    findings.extend(chains.iter().flat_map(twins));
    Ok(findings)
}

fn copies(home: &str, head: &Head, all: &[(String, Head)]) -> Vec<Finding> {
    let runs = |phase: Phase| !matches!(phase, Phase::Stopped | Phase::Tombstone);
    let is_copy = |(namespace, other): &&(String, Head)| {
        let is_other = other.uid == head.uid && namespace != home;
        is_other && runs(other.phase) && runs(head.phase)
    };
    let copies = all.iter().filter(is_copy);
    let findings =
        copies.map(|(namespace, other)| {
            Code::DuplicateIdentity.error(format!(
                "chain {} in namespace {namespace} has the same keys, and both chains are running",
                other.chain
            )).hint(text!(
                "if that chain is the copy, stop it: {}",
                suggest!("stop", other.chain, "--all").in_namespace(namespace)
            ))
        });
    findings.collect()
}

/// Returns a finding for each node that runs in more than one pod.
fn twins(chain: &ChainStatus) -> Vec<Finding> {
    let mut pods: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
    for node in &chain.nodes {
        if let Some(pod) = &node.pod {
            let of_node = pods.entry((&node.kind, &node.name)).or_default();
            of_node.push(pod);
        }
    }
    let twice = pods.into_iter().filter(|(_, pods)| pods.len() > 1);
    let findings = twice.map(|((_, node), pods)| {
        Code::DuplicateIdentity
            .error(format!(
                "{node} is running in more than one pod: {}",
                pods.join(", ")
            ))
            .hint(text!(
                "delete the pod that no StatefulSet owns; to see the pods, run: {}",
                Suggestion::kubectl(["get", "pods"])
                    .with(pods.iter().copied())
                    .with(["-o", "wide"])
            ))
    });
    findings.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_copy_that_runs_is_an_error_and_one_that_is_stopped_is_none() {
        let head = |uid: &str, phase: &str| -> Head {
            serde_json::from_value(json!({
                "schema": 1, "minimumHost": "0.1.0", "uid": uid, "chain": "c", "stack": "s", "release": "r",
                "phase": phase, "subjects": {}, "next": {}, "bornMs": 1, "revision": 1
            }))
            .unwrap()
        };
        let all = [
            ("home".to_owned(), head("u", "formed")),
            ("copy".to_owned(), head("u", "formed")),
            ("still".to_owned(), head("u", "stopped")),
            ("other".to_owned(), head("v", "formed")),
        ];
        let found = copies("home", &head("u", "formed"), &all);
        assert_eq!(found.len(), 1);
        assert!(
            found[0].message.to_string().contains("namespace copy"),
            "{}",
            found[0]
        );
        assert!(copies("home", &head("u", "stopped"), &all).is_empty());
    }
}
