//! Checks that the key Secrets listed in a chain's state exist. Reads only their metadata, never the keys.
//!
//! Namespaces in which the user may not list Secrets are reported instead of causing an error.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use futures::future::try_join_all;
use serde_json::Value;

use crate::Clusters;
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{CHAIN, DIGEST, annotation, meta};
use crate::live::is_terminating;
use crate::object_api::ApiKind;
use crate::request::ListQuery;
use chain_diagnostic::{Suggestion, suggest};
use chain_model::state::{ClusterNamespace, Head, SubjectRecord, VaultRef};

/// A key Secret that is missing, or differs from the record in the chain's state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostVault {
    /// The subject whose keys the Secret holds.
    pub subject: String,
    /// Whether the subject has a pod, which may still have the keys.
    pub has_pod: bool,
    /// The Secret's name.
    pub name: String,
    /// The Secret's namespace, and its cluster unless that is the primary cluster.
    pub place: String,
    /// What is wrong with the Secret.
    pub state: VaultState,
    /// The command that deletes the Secret, if another Secret has taken its name.
    pub removal: Option<Suggestion>,
}

/// What is wrong with a key Secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VaultState {
    /// The Secret does not exist.
    Missing,
    /// A Secret with this name exists, but has different content.
    Replaced,
    /// The Secret is being deleted, and only a finalizer keeps it.
    Terminating,
}

impl fmt::Display for LostVault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            subject,
            name,
            place,
            state,
            ..
        } = self;
        let state = match state {
            VaultState::Missing => "is missing",
            VaultState::Replaced => "has been replaced",
            VaultState::Terminating => "is being deleted",
        };
        write!(
            f,
            "secret/{name} with the keys of {subject} {state} in {place}"
        )
    }
}

/// Returns the hint for lost key Secrets, as it is printed after `hint:`.
pub fn restore_hint(lost: &[LostVault]) -> String {
    restore_hint_in(lost, None)
}

/// Like [`restore_hint`], for a command that shows several chains.
pub(crate) fn restore_hint_in(lost: &[LostVault], chain: Option<&str>) -> String {
    let repair = lost.iter().filter(|vault| vault.has_pod).find_map(|vault| {
        let current = chain_model::state::head::key_repair(&vault.subject)?;
        Some(chain.map_or(current, |chain| {
            suggest!("repair", vault.subject, "--chain", chain)
        }))
    });
    let repair = repair.map(|repair| {
        format!("if the node's pod still runs, `{repair}` recovers them; otherwise ")
    });
    let removals = lost.iter().filter_map(|vault| vault.removal.as_ref());
    let removals: String = removals
        .map(|removal| format!("run `{removal}`, and "))
        .collect();
    format!(
        "lost keys cannot be regenerated; {}{removals}restore them from a backup, which changes no running node: {}",
        repair.unwrap_or_default(),
        suggest!("restore", "FILE", "-i", "KEY_FILE")
    )
}

/// The metadata of one namespace's Secrets, by name. `None` if the user may not list them.
pub type Secrets = Option<BTreeMap<String, Value>>;

/// Lists the metadata of one chain's Secrets, or of all chains' Secrets, in a namespace.
pub(crate) async fn list_secrets(
    connection: &Connection,
    namespace: &str,
    chain: Option<&str>,
) -> Result<Secrets, ClusterError> {
    let Some(kind) = ApiKind::known("", "Secret") else {
        return Ok(None);
    };
    let labels = chain.map_or_else(|| CHAIN.to_owned(), |chain| format!("{CHAIN}={chain}"));
    let query = ListQuery {
        labels: &labels,
        metadata_only: true,
        ..ListQuery::default()
    };
    let found = crate::scheduling::permitted(connection.list(&kind, namespace, query).await)?;
    let named = |secret: Value| (meta(&secret, "name").to_owned(), secret);
    Ok(found.map(|secrets| secrets.into_iter().map(named).collect()))
}

/// Returns the chain's key Secrets that are missing or differ from the chain's state. Ignores nodes and organizations that were removed
/// from the chain. The callback `secrets` returns the Secrets of a namespace, or `None` to skip that namespace.
pub fn lost<'a>(
    head: &Head,
    secrets: impl Fn(ClusterNamespace<'_>) -> Option<&'a BTreeMap<String, Value>>,
) -> Vec<LostVault> {
    let mut all = Vec::new();
    for (subject, remembered) in wanted(head) {
        let location = remembered.location();
        let Some(there) = secrets(location) else {
            continue;
        };
        let cluster = head.clusters.get(location.cluster);
        let context = cluster.map_or("", |record| record.context.as_str());
        let listed = remembered.vaults.iter();
        // Do not report a Secret whose keys were erased on purpose. With GitOps, the Secret changes before the chain's state records the
        // erasure.
        let is_erased = |vault: &VaultRef| {
            let found = there
                .get(&vault.name)
                .map(|secret| annotation(secret, DIGEST));
            head.erased_vault(subject, vault).is_some()
                || found.is_some_and(|digest| {
                    digest != vault.digest && digest == head.without_items(subject, vault).digest()
                })
        };
        for vault in listed.filter(|vault| !is_erased(vault)) {
            if let Some(state) = vault_state(there.get(&vault.name), vault) {
                all.push(LostVault {
                    subject: subject.clone(),
                    has_pod: remembered.pod,
                    name: vault.name.clone(),
                    place: location.to_string(),
                    state,
                    removal: (state == VaultState::Replaced).then(|| {
                        Suggestion::kubectl(["delete", "secret", &vault.name])
                            .in_namespace(location.namespace)
                            .in_context(context)
                    }),
                });
            }
        }
    }
    all
}

fn wanted(head: &Head) -> impl Iterator<Item = (&String, &SubjectRecord)> {
    let all = head.subjects.iter();
    all.filter(|(_, record)| !record.retired && !record.vaults.is_empty())
}

fn vault_state(there: Option<&Value>, vault: &VaultRef) -> Option<VaultState> {
    let Some(there) = there else {
        return Some(VaultState::Missing);
    };
    if annotation(there, DIGEST) != vault.digest {
        Some(VaultState::Replaced)
    } else if is_terminating(there) {
        Some(VaultState::Terminating)
    } else {
        None
    }
}

/// A chain's Secrets in all namespaces that hold its keys.
#[derive(Debug, Default)]
pub struct KnownSecrets {
    by_namespace: BTreeMap<(String, String), Secrets>,
}

impl KnownSecrets {
    /// Lists the Secrets of all namespaces concurrently. Fails if `clusters` lacks one of the chain's clusters.
    pub async fn list(clusters: &Clusters, head: &Head) -> Result<Self, ClusterError> {
        let locations: BTreeSet<ClusterNamespace<'_>> =
            wanted(head).map(|(_, record)| record.location()).collect();
        let lists = locations.into_iter().map(|location| async move {
            let connection = clusters.of(location.cluster)?;
            let secrets = list_secrets(connection, location.namespace, Some(&head.chain)).await;
            let place = (location.cluster.to_owned(), location.namespace.to_owned());
            let secrets = secrets.map_err(|error| error.of_cluster(location.cluster))?;
            Ok::<_, ClusterError>((place, secrets))
        });
        let by_namespace = try_join_all(lists).await?.into_iter().collect();
        Ok(Self { by_namespace })
    }

    /// Returns the chain's lost key Secrets. See [`lost`].
    pub fn lost(&self, head: &Head) -> Vec<LostVault> {
        lost(head, |location| {
            let place = (location.cluster.to_owned(), location.namespace.to_owned());
            self.by_namespace.get(&place)?.as_ref()
        })
    }

    /// Returns the namespaces in which the user may not list Secrets.
    pub fn forbidden_namespaces(&self) -> Vec<String> {
        let forbidden_namespaces = self
            .by_namespace
            .iter()
            .filter(|(_, secrets)| secrets.is_none());
        let shown = forbidden_namespaces
            .map(|((cluster, namespace), _)| ClusterNamespace { cluster, namespace }.to_string());
        shown.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_vault_is_lost_when_it_is_gone_or_another_has_its_name() {
        let subject = |name: &str, more: Value| {
            let mut subject = json!({"kind": "node", "ordinal": 0, "bornMs": 1, "namespace": "n",
                "vaults": [{"name": format!("c-vault-{name}-1"), "digest": "d"}]});
            if let (Value::Object(all), Value::Object(more)) = (&mut subject, more) {
                all.extend(more);
            }
            subject
        };
        let head: Head = serde_json::from_value(json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
            "phase": "formed", "next": {}, "bornMs": 1, "revision": 1, "subjects": {
                "chain": {"kind": "chain", "ordinal": 0, "bornMs": 1, "namespace": "n"},
                "node/a": subject("a", json!({})),
                "node/b": subject("b", json!({})),
                "node/c": subject("c", json!({})),
                "node/d": subject("d", json!({})),
                "node/erased": subject("erased", json!({})),
                "node/old": subject("old", json!({"retired": true})),
                "node/far": subject("far", json!({"namespace": "closed"})),
            }
        }))
        .unwrap();
        let secret = |digest: &str| json!({"metadata": {"annotations": {DIGEST: digest}}});
        let mut leaving = secret("d");
        leaving["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        // With GitOps, the state in the cluster still has the digest from before the erasure.
        let listed = &head.subjects["node/erased"].vaults[0];
        let erased = head.without_items("node/erased", listed);
        let error = chain_model::state::store::check_vault(&erased, "node/erased", listed, "n");
        assert!(
            chain_diagnostic::with_causes(&error.unwrap_err()).hints[0]
                .to_string()
                .starts_with("commit and apply the folder")
        );
        let there = BTreeMap::from([
            (listed.name.clone(), secret(&erased.digest())),
            ("c-vault-a-1".to_owned(), secret("d")),
            ("c-vault-b-1".to_owned(), secret("other")),
            ("c-vault-d-1".to_owned(), leaving),
        ]);
        let lost = lost(&head, |location| {
            (location.namespace == "n").then_some(&there)
        });
        let states: Vec<_> = lost
            .iter()
            .map(|vault| (vault.subject.as_str(), vault.state))
            .collect();
        assert_eq!(
            states,
            [
                ("node/b", VaultState::Replaced),
                ("node/c", VaultState::Missing),
                ("node/d", VaultState::Terminating)
            ]
        );
        assert_eq!(
            lost[1].to_string(),
            "secret/c-vault-c-1 with the keys of node/c is missing in namespace \"n\""
        );
    }
}
