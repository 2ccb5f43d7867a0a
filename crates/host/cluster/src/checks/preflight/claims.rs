//! Checks exclusive claims: values, such as node ports, that only one chain per cluster may hold.

use std::collections::{BTreeMap, BTreeSet};

use super::{ClaimChecks, Finding, Severity};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::state::heads::heads;
use chain_model::state::{CurrentHolder, Head, Phase};

/// Identifies the chain that is being checked for conflicts with other chains.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChainIdentity<'a> {
    /// The chain's name.
    pub chain: &'a str,
    /// The chain's UID, or "" if it has no UID yet.
    pub uid: &'a str,
    /// The chain's namespaces in this cluster.
    pub namespaces: &'a BTreeSet<String>,
}

/// Lists the state and namespace of every other chain. Searches the whole cluster if permitted, and otherwise the chain's own
/// namespaces.
pub(crate) async fn other_heads(
    connection: &Connection,
    own: ChainIdentity<'_>,
) -> Result<Vec<(String, Head)>, ClusterError> {
    let mut found = match heads(connection, None).await {
        Err(error) if error.is_forbidden() => {
            let mut found = Vec::new();
            for namespace in own.namespaces {
                match heads(connection, Some(namespace)).await {
                    Ok(all) => found.extend(all),
                    Err(error) if error.is_forbidden() || error.is_not_found() => {}
                    Err(error) => return Err(error),
                }
            }
            found
        }
        all => all?,
    };
    found.retain(|(namespace, head)| {
        let same = head.uid == own.uid && !own.uid.is_empty();
        let here = head.chain == own.chain && own.namespaces.contains(namespace);
        !same && !here
    });
    Ok(found)
}

/// Finds another chain that has already reserved one of the values in `claims`. Ignores deleted chains.
pub(crate) async fn find_claim_holder(
    connection: &Connection,
    own: ChainIdentity<'_>,
    claims: &BTreeSet<String>,
) -> Result<Option<CurrentHolder>, ClusterError> {
    let other_heads = other_heads(connection, own).await?.into_iter();
    let mut living = other_heads.filter(|(_, head)| head.phase != Phase::Tombstone);
    Ok(living.find_map(|(namespace, head)| {
        let claim = head
            .claims
            .into_iter()
            .find(|claim| claims.contains(claim))?;
        Some(CurrentHolder {
            claim,
            chain: head.chain,
            namespace,
        })
    }))
}

/// Reports each value, such as a node port, that this chain needs but another chain has already reserved.
pub(super) async fn check_claims(
    connection: &Connection,
    checks: &ClaimChecks<'_>,
) -> Result<Vec<Finding>, ClusterError> {
    if checks.claims.is_empty() {
        return Ok(Vec::new());
    }
    let own = ChainIdentity {
        chain: checks.chain,
        uid: checks.uid,
        namespaces: checks.namespaces,
    };
    let other_heads = other_heads(connection, own).await?;
    Ok(claim_findings(&other_heads, checks.claims))
}

/// Reports the values in `wanted` that other chains have already reserved. Returns one finding per chain and type of value.
fn claim_findings(other_heads: &[(String, Head)], wanted: &[String]) -> Vec<Finding> {
    let wanted: BTreeSet<&String> = wanted.iter().collect();
    let mut findings = Vec::new();
    for (namespace, head) in other_heads {
        let mut sorts: BTreeMap<&str, Vec<&String>> = BTreeMap::new();
        for claim in head.claims.iter().filter(|claim| wanted.contains(claim)) {
            let sort = claim.split('/').next().unwrap_or(claim);
            sorts.entry(sort).or_default().push(claim);
        }
        for claims in sorts.values() {
            let Some((first, more)) = claims.split_first() else {
                continue;
            };
            let deleted = head.phase == Phase::Tombstone;
            let message = format!(
                "{first:?} {} chain {:?} in namespace {namespace:?}{}{}",
                if deleted {
                    "is reserved for"
                } else {
                    "is already claimed by"
                },
                head.chain,
                if deleted {
                    ", which was deleted but can be recreated"
                } else {
                    ""
                },
                match more.len() {
                    0 => String::new(),
                    1 => " (and 1 more)".to_owned(),
                    more => format!(" (and {more} more)"),
                },
            );
            let mut finding = Finding::taken((*first).clone(), message);
            if deleted {
                finding.severity = Severity::Reserved;
            }
            findings.push(finding);
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn one_chain_is_told_once_and_a_deleted_one_only_to_who_can_choose() {
        let head = |chain: &str, phase: &str| -> Head {
            serde_json::from_value(json!({
                "schema": 1, "minimumHost": "0.1.0", "uid": chain, "chain": chain, "stack": "s", "release": "r",
                "phase": phase, "subjects": {}, "next": {}, "bornMs": 1, "revision": 1,
                "claims": ["door//1", "door//2", "number/7"],
            }))
            .unwrap()
        };
        let other_heads = [
            ("a".to_owned(), head("one", "formed")),
            ("b".to_owned(), head("two", "tombstone")),
        ];
        let found = claim_findings(
            &other_heads,
            &["door//1", "door//2", "door//3"].map(str::to_owned),
        );
        let messages: Vec<_> = found.iter().map(ToString::to_string).collect();
        let told: Vec<_> = found
            .iter()
            .zip(&messages)
            .map(|(finding, message)| {
                (finding.severity, finding.claim.as_deref(), message.as_str())
            })
            .collect();
        assert_eq!(
            told,
            [
                (
                    Severity::Error,
                    Some("door//1"),
                    "\"door//1\" is already claimed by chain \"one\" in namespace \"a\" (and 1 more)"
                ),
                (
                    Severity::Reserved,
                    Some("door//1"),
                    "\"door//1\" is reserved for chain \"two\" in namespace \"b\", which was deleted but can be recreated (and 1 more)"
                ),
            ]
        );
    }
}
