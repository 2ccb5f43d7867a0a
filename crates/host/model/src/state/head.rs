//! The state record ([`Head`]) is a chain's only mutable record. Every update uses compare-and-swap.
//!
//! The record contains no secrets, so a user with view access to the namespace can run `get`, `status` and `logs`.

use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::{Suggestion, suggest};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The schema version of the records that this host writes. A host refuses to overwrite a record with a newer schema.
pub const SCHEMA: u32 = 1;

/// The phase of a chain's life cycle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// The chain's name is reserved, and its key Secrets are being written. The next run resumes an interrupted creation.
    Forming,
    /// All key Secrets and a revision exist.
    Formed,
    /// The chain is created, and its workloads are intentionally scaled to zero.
    Stopped,
    /// The chain was deleted without `--purge`. Its volumes and key Secrets remain, and `create` revives it.
    Tombstone,
}

/// The name and expected digest of one of a subject's key Secrets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VaultRef {
    /// The name of the Secret. In a folder store, this is the file name without its extension.
    pub name: String,
    /// The SHA-256 digest of the items, as 64 hex digits. See [`crate::state::Vault::digest`].
    pub digest: String,
}

/// The stored record of one subject, including its immutable fields and its key Secrets.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", remote = "Self")]
pub struct SubjectRecord {
    /// The subject's kind, as declared by the stack.
    pub kind: String,
    /// The ID of the parent subject.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<String>,
    /// The subject's sequence number within its kind. Ordinals are never reused.
    pub ordinal: u32,
    /// The creation time in milliseconds since 1970.
    pub born_ms: u64,
    /// The cluster's name in the spec, or "" for the primary cluster.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster: String,
    /// The namespace of the subject's key Secrets and objects.
    pub namespace: String,
    /// Whether the subject has a pod.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pod: bool,
    /// Whether the list `vaults` may be incomplete. If so, the next run looks for key Secrets that an interrupted run has written, and adds
    /// them to the list.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pending: bool,
    /// Whether the subject was removed from the spec. Its key Secrets and volumes are kept, and are reused if it is added again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retired: bool,
    /// The hooks that are still due for this subject (`before-add`, `after-ready`, `before-remove`, `gate`). After an interruption, the
    /// next run calls them again.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub due: BTreeSet<String>,
    /// The subject's key Secrets, oldest first. If several Secrets contain the same item, such as a renewed certificate, the newest Secret
    /// wins.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vaults: Vec<VaultRef>,
    /// Data that plugin operations stored for this subject, keyed by `role` or `role/instance`. The host also stores its own entries here,
    /// under names that start with `chain.dev/`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub state: BTreeMap<String, Value>,
    /// In a multi-cluster chain, the `host:port` addresses that the cluster assigned, by port name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub observed: BTreeMap<String, String>,
    /// The stack plugin's own data about the subject. It is stored only if the plugin needs the data again in the next run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extra: Option<Value>,
}

impl SubjectRecord {
    /// Returns the cluster and namespace of the subject's key Secrets and objects.
    pub fn location(&self) -> ClusterNamespace<'_> {
        ClusterNamespace {
            cluster: &self.cluster,
            namespace: &self.namespace,
        }
    }
}

/// A namespace in one of the clusters of a chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterNamespace<'a> {
    /// The cluster's name in the spec, or "" for the primary cluster.
    pub cluster: &'a str,
    /// The name of the namespace.
    pub namespace: &'a str,
}

impl<'a> ClusterNamespace<'a> {
    /// Returns the given namespace in the primary cluster.
    pub fn home(namespace: &'a str) -> Self {
        Self {
            cluster: "",
            namespace,
        }
    }
}

impl std::fmt::Display for ClusterNamespace<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "namespace {:?}", self.namespace)?;
        if self.cluster.is_empty() {
            return Ok(());
        }
        write!(f, " of cluster {:?}", self.cluster)
    }
}

/// An additional cluster that a chain uses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterRecord {
    /// The cluster's kubeconfig context.
    pub context: String,
    /// The chain's namespace in this cluster.
    pub namespace: String,
    /// The UID of the namespace, which identifies the cluster. Empty if the user lacks permission to read it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub uid: String,
}

/// The lock of the command that is changing the chain. The lock expires, so a killed client does not block other commands for long.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Lock {
    /// A random ID with which a run recognizes its own lock.
    pub holder: String,
    /// The Kubernetes user and the local user: `alice from alice@laptop`.
    pub by: String,
    /// The command, such as `apply`.
    pub operation: String,
    /// The time at which the lock was acquired, in milliseconds since 1970.
    #[serde(default)]
    pub since_ms: u64,
    /// The time at which the lock expires, in milliseconds since 1970.
    pub expires_ms: u64,
}

/// Names the command and its user: `apply by alice`.
impl std::fmt::Display for Lock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} by {}", self.operation, self.by)
    }
}

/// The state record of a chain, stored in its primary namespace. Every other namespace that the chain uses, in any cluster, has a
/// [`HomeReference`](super::HomeReference).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", remote = "Self")]
pub struct Head {
    /// The [`SCHEMA`] of the host that wrote this record.
    pub schema: u32,
    /// The oldest host version that may write this record.
    pub minimum_host: String,
    /// A random UUID that identifies the chain in all of its namespaces and clusters.
    pub uid: String,
    /// The chain's name.
    pub chain: String,
    /// The stack's name, stored here so that `get` does not need to read a revision.
    pub stack: String,
    /// The stack's release.
    pub release: String,
    /// The chain's life cycle phase.
    pub phase: Phase,
    /// The subjects by ID. A removed subject is not listed, and `next` ensures that its ordinal is never reused.
    pub subjects: BTreeMap<String, SubjectRecord>,
    /// The next free ordinal for each kind.
    pub next: BTreeMap<String, u32>,
    /// The chain's creation time in milliseconds since 1970.
    pub born_ms: u64,
    /// The number of the current revision, or 0 if the chain has no revision yet.
    pub revision: u32,
    /// The last revision that was completely applied and pruned. This is lower than `revision` during an apply and after an interrupted
    /// apply.
    #[serde(default)]
    pub applied: u32,
    /// The chain's additional clusters, by their names in the spec.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub clusters: BTreeMap<String, ClusterRecord>,
    /// The fingerprint with which two parties verify that they share the same chain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
    /// The Kubernetes kinds that the chain's objects may have, in `ApplySet` notation (`StatefulSet.apps`). Before an apply, this is set to
    /// the union of the old and new kinds. Afterward, only the new kinds remain.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub group_kinds: BTreeSet<String>,
    /// The resources that this chain reserves, such as node ports (`nodeport/c1/30004`). No other chain may use them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<String>,
    /// The values that the host chose because another chain already uses the default value, such as a node port. Each map key is a JSON
    /// pointer into the spec, such as `/expose/port`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub chosen: BTreeMap<String, Value>,
    /// The lock of the command that is changing the chain, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lock: Option<Lock>,
}

impl Head {
    /// Returns the names of a subject's descendants that have pods. `name` is the subject's ID or name. The result is empty if the
    /// subject does not exist or has a pod itself.
    pub fn pods_below(&self, name: &str) -> Vec<&str> {
        let is_it = |id: &str| id == name || name_of_id(id) == name;
        let above = |id: &str| self.subjects.get(id)?.parent.as_deref();
        let belongs = |id: &str| {
            let ancestors = std::iter::successors(above(id), |id| above(id)).take(16);
            ancestors.into_iter().any(is_it)
        };
        let pods = || {
            self.subjects
                .iter()
                .filter(|(_, subject)| subject.pod && !subject.retired)
        };
        if pods().any(|(id, _)| is_it(id)) {
            return Vec::new();
        }
        pods()
            .filter(|(id, _)| belongs(id))
            .map(|(id, _)| name_of_id(id))
            .collect()
    }
}

/// Returns the name part of a subject ID: `peer0.org1` for `peer/peer0.org1`.
pub fn name_of_id(id: &str) -> &str {
    id.rsplit('/').next().unwrap_or(id)
}

/// Returns the `repair` command that recovers a subject's private keys from its pod. The command targets the current chain. Returns `None`
/// for the chain itself, which has no pod.
pub fn key_repair(subject: &str) -> Option<Suggestion> {
    subject
        .contains('/')
        .then(|| suggest!("repair", subject, "--chain").with_current_chain())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_belongs_to_an_organization_is_found_by_its_name() {
        let subjects = serde_json::json!({
            "chain": {"kind": "chain", "ordinal": 0, "bornMs": 1, "namespace": "n"},
            "org/org1": {"kind": "org", "ordinal": 0, "bornMs": 1, "namespace": "n", "parent": "chain"},
            "peer/peer0.org1": {"kind": "peer", "ordinal": 0, "bornMs": 1, "namespace": "n", "parent": "org/org1", "pod": true},
            "peer/peer1.org1": {"kind": "peer", "ordinal": 1, "bornMs": 1, "namespace": "n", "parent": "org/org1", "pod": true, "retired": true},
            "user/admin.org1": {"kind": "user", "ordinal": 0, "bornMs": 1, "namespace": "n", "parent": "org/org1"},
            "peer/peer0.org2": {"kind": "peer", "ordinal": 2, "bornMs": 1, "namespace": "n", "parent": "org/org2", "pod": true},
        });
        let head: Head = serde_json::from_value(serde_json::json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
            "phase": "formed", "subjects": subjects, "next": {}, "bornMs": 1, "revision": 1
        }))
        .unwrap();
        assert_eq!(head.pods_below("org1"), ["peer0.org1"]);
        assert_eq!(head.pods_below("org/org1"), ["peer0.org1"]);
        assert_eq!(head.pods_below("chain"), ["peer0.org1"], "org2 is unknown");
        assert_eq!(head.pods_below("peer0.org1"), [""; 0], "a node itself");
        assert_eq!(head.pods_below("org3"), [""; 0]);
    }
}
