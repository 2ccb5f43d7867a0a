//! Finds the key Secrets of a chain whose state `ConfigMap` is lost, for example because only Secrets were restored from a backup. The
//! metadata of these Secrets records when each node or organization was created, so the chain can be recreated identically.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use serde_json::Value;

use crate::Clusters;
use crate::error::ClusterError;
use crate::labels::{BORN, RECORD, SUBJECT, UID, annotation, label};
use crate::vaults::list_secrets;
use chain_model::state::Head;

/// The metadata of a subject's key Secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundVault {
    /// The subject whose keys the Secret holds.
    pub subject: String,
    /// The UID of the Secret's chain.
    pub chain_uid: String,
    /// When the subject was created. `None` for Secrets written by older versions.
    pub birth: Option<Birth>,
}

/// When a node or organization and its chain were created, and the ordinal number of the node or organization.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Birth {
    /// When the chain was created, in milliseconds since the Unix epoch.
    pub chain_ms: u64,
    /// When the subject was created, in milliseconds since the Unix epoch.
    pub subject_ms: u64,
    /// The subject's ordinal.
    pub ordinal: u32,
}

impl Birth {
    fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.split(' ').map(str::parse::<u64>);
        let mut next = || numbers.next()?.ok();
        Some(Self {
            chain_ms: next()?,
            subject_ms: next()?,
            ordinal: u32::try_from(next()?).ok()?,
        })
    }
}

/// Returns the creation data ([`Birth`]) of each node or organization, formatted as text for its key Secret.
pub(crate) fn births(head: &Head) -> BTreeMap<String, String> {
    let subjects = head.subjects.iter();
    let text = subjects.map(|(id, record)| {
        let text = format!("{} {} {}", head.born_ms, record.born_ms, record.ordinal);
        (id.clone(), text)
    });
    text.collect()
}

/// Finds the key Secrets labeled with a chain's name. `places` holds pairs of cluster and namespace. Skips namespaces in which the user
/// may not list Secrets.
pub async fn find(
    clusters: &Clusters,
    chain: &str,
    places: &BTreeSet<(String, String)>,
) -> Result<Vec<FoundVault>, ClusterError> {
    let lists = places.iter().map(|(cluster, namespace)| async move {
        let connection = clusters.of(cluster)?;
        match list_secrets(connection, namespace, Some(chain)).await {
            // A missing namespace has no Secrets.
            Err(fault) if fault.is_not_found() => Ok(None),
            found => found.map_err(|fault| fault.of_cluster(cluster)),
        }
    });
    let found = try_join_all(lists).await?;
    let secrets = found.into_iter().flatten().flatten();
    let vaults = secrets.filter(|(_, secret)| label(secret, RECORD) == "vault");
    Ok(vaults.map(|(_, secret)| vault(&secret)).collect())
}

fn vault(secret: &Value) -> FoundVault {
    FoundVault {
        subject: annotation(secret, SUBJECT).to_owned(),
        chain_uid: label(secret, UID).to_owned(),
        birth: Birth::parse(annotation(secret, BORN)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_birth_comes_back() {
        let head: Head = serde_json::from_value(serde_json::json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
            "phase": "formed", "next": {}, "bornMs": 7, "revision": 1,
            "subjects": {"node/a": {"kind": "node", "ordinal": 3, "bornMs": 9, "namespace": "n"}},
        }))
        .unwrap();
        let birth = Birth {
            chain_ms: 7,
            subject_ms: 9,
            ordinal: 3,
        };
        assert_eq!(Birth::parse(&births(&head)["node/a"]), Some(birth));
        assert_eq!(Birth::parse(""), None);
    }
}
