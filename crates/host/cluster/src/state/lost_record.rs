//! Finds the key Secrets, workloads and PVCs of a chain whose state `ConfigMap` is lost. The
//! metadata of the Secrets records when each node or organization was created, so the chain can be recreated identically.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use serde_json::Value;

use crate::error::ClusterError;
use crate::labels::{BORN, DIGEST, RECORD, SUBJECT, UID, annotation, label, meta};
use crate::live::{LiveObjects, is_terminating};
use crate::object_api::ApiKind;
use crate::vaults::list_secrets;
use crate::{Clusters, Connection};
use chain_model::state::{Head, ObjectId, SubjectRecord, VaultRef};

/// The metadata of a subject's key Secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundVault {
    /// The Secret's name and the digest of its content.
    pub secret: VaultRef,
    /// The Secret's cluster and namespace.
    pub place: (String, String),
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
        let secrets = match list_secrets(connection, namespace, Some(chain)).await {
            // A missing namespace has no Secrets.
            Err(fault) if fault.is_not_found() => None,
            found => found.map_err(|fault| fault.of_cluster(cluster))?,
        };
        let secrets = secrets.iter().flat_map(BTreeMap::values);
        let vaults = secrets.filter(|secret| label(secret, RECORD) == "vault");
        Ok::<Vec<_>, ClusterError>(vaults.map(|secret| vault(cluster, secret)).collect())
    });
    Ok(try_join_all(lists).await?.concat())
}

/// Returns the clusters and namespaces of a chain's subjects.
pub fn places_of(head: &Head) -> BTreeSet<(String, String)> {
    let records = head.subjects.values();
    records
        .map(|record| (record.cluster.clone(), record.namespace.clone()))
        .collect()
}

/// Finds the workloads and PVCs labeled with a chain's name. Omits those that are being deleted, unless a surviving workload may still use
/// them. Fails if a namespace cannot be read.
pub async fn find_objects(
    clusters: &Clusters,
    chain: &str,
    places: &BTreeSet<(String, String)>,
) -> Result<BTreeMap<ObjectId, Value>, ClusterError> {
    let mut found = BTreeMap::new();
    for (cluster, connection) in clusters.all() {
        let here = places.iter().filter(|(own, _)| own == cluster);
        let listing = objects_in(connection, cluster, chain, here.map(|(_, name)| name));
        found.extend(listing.await.map_err(|error| error.of_cluster(cluster))?);
    }
    Ok(found)
}

/// Like [`find_objects`], in some namespaces of one cluster.
pub async fn objects_in(
    connection: &Connection,
    cluster: &str,
    chain: &str,
    namespaces: impl Iterator<Item = &String>,
) -> Result<BTreeMap<ObjectId, Value>, ClusterError> {
    let kinds = [
        ("apps", "StatefulSet"),
        ("apps", "Deployment"),
        ("", "PersistentVolumeClaim"),
    ];
    let wanted = namespaces.flat_map(|namespace| {
        kinds.map(|(group, kind)| Some((ApiKind::known(group, kind)?, namespace.clone())))
    });
    let live = LiveObjects::list(connection, cluster, chain, &wanted.flatten().collect()).await?;
    let workloads = live
        .iter()
        .filter(|(id, object)| id.group == "apps" && !is_terminating(object));
    let used: BTreeSet<(&String, String)> = workloads
        .flat_map(|(id, workload)| {
            let claims = crate::volume_pod::claims(workload).into_iter();
            claims.map(|claim| (&id.namespace, claim))
        })
        .collect();
    let surviving = live.iter().filter(|(id, object)| {
        !is_terminating(object) || used.contains(&(&id.namespace, id.name.clone()))
    });
    Ok(surviving
        .map(|(id, object)| (id.clone(), object.clone()))
        .collect())
}

/// Makes an older state record aware of the key Secrets that exist. The next render lists them, and generates no key in their place. A
/// subject that the record lacks counts as removed, so it keeps its keys until a spec names it again.
pub fn adopt(head: &mut Head, vaults: &[FoundVault]) {
    let mut own: Vec<&FoundVault> = vaults
        .iter()
        .filter(|vault| vault.chain_uid == head.uid)
        .collect();
    // A Secret of an earlier release may not record its ordinal, and then gets the next free one.
    own.sort_by_key(|vault| vault.birth.is_none());
    for vault in own {
        let kind = vault.subject.split('/').next().unwrap_or_default();
        let free = head.next.get(kind).copied().unwrap_or_default();
        let record = head.subjects.entry(vault.subject.clone());
        let record = record.or_insert_with(|| SubjectRecord {
            kind: kind.to_owned(),
            ordinal: vault.birth.map_or(free, |birth| birth.ordinal),
            born_ms: vault.birth.map_or(head.born_ms, |birth| birth.subject_ms),
            cluster: vault.place.0.clone(),
            namespace: vault.place.1.clone(),
            retired: true,
            ..SubjectRecord::default()
        });
        let next = head.next.entry(record.kind.clone()).or_default();
        *next = (*next).max(record.ordinal.saturating_add(1));
        let mut listed = record.vaults.iter_mut();
        match listed.find(|listed| listed.name == vault.secret.name) {
            // The digest changes when a private key is erased.
            Some(listed) => listed.digest.clone_from(&vault.secret.digest),
            None => record.pending = true,
        }
    }
}

fn vault(cluster: &str, secret: &Value) -> FoundVault {
    FoundVault {
        secret: VaultRef {
            name: meta(secret, "name").to_owned(),
            digest: annotation(secret, DIGEST).to_owned(),
        },
        place: (cluster.to_owned(), meta(secret, "namespace").to_owned()),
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
