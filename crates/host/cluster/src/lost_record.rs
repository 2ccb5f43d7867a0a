//! Vaults of a chain that has no record any more, as they are when only Secrets were restored from a backup. They are
//! found by their metadata, which also says when each subject was born: so the chain can be formed again as it was.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use serde_json::Value;

use super::Clusters;
use super::error::ClusterError;
use super::labels::{BORN, RECORD, SUBJECT, UID, annotation, label};
use super::vaults::list_secrets;
use chain_model::state::Head;

/// A vault of a subject.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundVault {
    /// The subject whose keys it holds.
    pub subject: String,
    /// UID of the chain that it belongs to.
    pub chain_uid: String,
    /// When the subject was born; none in vaults of older hosts.
    pub birth: Option<Birth>,
}

/// When a subject was born.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Birth {
    /// Birth of the chain, in milliseconds since 1970.
    pub chain_ms: u64,
    /// Birth of the subject, in the same way.
    pub subject_ms: u64,
    /// Its ordinal.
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

/// What the vaults of a chain say of its subjects, by subject.
pub(super) fn births(head: &Head) -> BTreeMap<String, String> {
    let subjects = head.subjects.iter();
    let text = subjects.map(|(id, it)| {
        let text = format!("{} {} {}", head.born_ms, it.born_ms, it.ordinal);
        (id.clone(), text)
    });
    text.collect()
}

/// The vaults that carry the name of a chain, in these places, each a cluster and a namespace. Where Secrets may not be
/// listed there are none.
///
/// # Errors
/// A server does not answer.
pub async fn find(
    clusters: &Clusters,
    chain: &str,
    places: &BTreeSet<(String, String)>,
) -> Result<Vec<FoundVault>, ClusterError> {
    let lists = places.iter().map(|(cluster, namespace)| async move {
        let connection = clusters.of(cluster)?;
        match list_secrets(connection, namespace, Some(chain)).await {
            // A namespace that does not exist has none.
            Err(fault) if fault.is_not_found() => Ok(None),
            found => found.map_err(|fault| fault.of_cluster(cluster)),
        }
    });
    let found = try_join_all(lists).await?;
    let secrets = found.into_iter().flatten().flatten();
    let vaults = secrets.filter(|(_, it)| label(it, RECORD) == "vault");
    Ok(vaults.map(|(_, it)| vault(&it)).collect())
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
