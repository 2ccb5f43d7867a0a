//! Checks that the vaults that a head lists exist: by the metadata of their Secrets alone, so that no key is read.
//!
//! It works without the right to list Secrets: the namespaces without it are reported instead.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use futures::future::try_join_all;
use serde_json::Value;

use super::Clusters;
use super::connect::Connection;
use super::error::ClusterError;
use super::labels::{CHAIN, DIGEST, annotation, meta};
use super::live::is_terminating;
use super::object_api::ApiKind;
use super::request::ListQuery;
use chain_model::state::{ClusterNamespace, Head, SubjectRecord, VaultRef};
use chain_process::suggestion::Suggestion;

/// A vault that is missing, or differs from what the head has recorded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostVault {
    /// The subject whose keys it holds.
    pub subject: String,
    /// Name of the Secret.
    pub name: String,
    /// Namespace, and cluster where that is not the home.
    pub place: String,
    /// What is wrong with it.
    pub state: VaultState,
    /// The command that recreates the Secret from an extracted backup.
    pub restore: Suggestion,
}

/// What is wrong with a vault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VaultState {
    /// There is no Secret of its name.
    Missing,
    /// The Secret of its name has other content.
    Replaced,
    /// It is being deleted, and a finalizer still holds it.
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

/// Returns the hint for lost key Secrets, as it is printed after `hint:`. It has one command for each Secret.
pub fn restore_hint(lost: &[LostVault]) -> String {
    let commands: Vec<String> = lost.iter().map(|it| it.restore.to_string()).collect();
    format!(
        "lost keys cannot be regenerated; extract a backup with `age -d -i KEY_FILE BACKUP_FILE | tar x`, then run:\n  {}",
        commands.join("\n  ")
    )
}

/// Returns the command that recreates a Secret from its file in an extracted backup.
fn restore_command(name: &str, state: VaultState) -> Suggestion {
    let command = match state {
        VaultState::Missing | VaultState::Terminating => Suggestion::kubectl(["create"]),
        VaultState::Replaced => Suggestion::kubectl(["replace", "--force"]),
    };
    command.with(["-f".to_owned(), format!("vaults/{name}.json")])
}

/// The Secrets of one namespace by name, each with its metadata; none where they may not be listed.
pub type Secrets = Option<BTreeMap<String, Value>>;

/// The Secrets of a chain, or of all, in a namespace.
///
/// # Errors
/// The server does not answer.
pub async fn list_secrets(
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

/// The lost vaults of a head, without those of retired subjects. `secrets` returns the Secrets of a namespace; a
/// namespace for which it returns `None` is left out.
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
        let context = cluster.map_or("", |it| it.context.as_str());
        for vault in &remembered.vaults {
            if let Some(state) = vault_state(there.get(&vault.name), vault) {
                all.push(LostVault {
                    subject: subject.clone(),
                    name: vault.name.clone(),
                    place: location.to_string(),
                    state,
                    restore: restore_command(&vault.name, state)
                        .in_namespace(location.namespace)
                        .in_context(context),
                });
            }
        }
    }
    all
}

fn wanted(head: &Head) -> impl Iterator<Item = (&String, &SubjectRecord)> {
    let all = head.subjects.iter();
    all.filter(|(_, it)| !it.retired && !it.vaults.is_empty())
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

/// The Secrets of a chain in all namespaces in which it has vaults.
#[derive(Debug, Default)]
pub struct KnownSecrets {
    by_namespace: BTreeMap<(String, String), Secrets>,
}

impl KnownSecrets {
    /// Lists them, in all namespaces at once.
    ///
    /// # Errors
    /// A server does not answer, or there is no connection to a cluster of the head.
    pub async fn list(clusters: &Clusters, head: &Head) -> Result<Self, ClusterError> {
        let locations: BTreeSet<ClusterNamespace<'_>> =
            wanted(head).map(|(_, it)| it.location()).collect();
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

    /// The vaults of the head that are lost, see [`lost`].
    pub fn lost(&self, head: &Head) -> Vec<LostVault> {
        lost(head, |location| {
            let place = (location.cluster.to_owned(), location.namespace.to_owned());
            self.by_namespace.get(&place)?.as_ref()
        })
    }

    /// The namespaces in which the user may not list Secrets.
    pub fn forbidden_namespaces(&self) -> Vec<String> {
        let forbidden_namespaces = self.by_namespace.iter().filter(|(_, it)| it.is_none());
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
                "node/old": subject("old", json!({"retired": true})),
                "node/far": subject("far", json!({"namespace": "closed"})),
            }
        }))
        .unwrap();
        let secret = |digest: &str| json!({"metadata": {"annotations": {DIGEST: digest}}});
        let mut leaving = secret("d");
        leaving["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        let there = BTreeMap::from([
            ("c-vault-a-1".to_owned(), secret("d")),
            ("c-vault-b-1".to_owned(), secret("other")),
            ("c-vault-d-1".to_owned(), leaving),
        ]);
        let lost = lost(&head, |location| {
            (location.namespace == "n").then_some(&there)
        });
        let states: Vec<_> = lost
            .iter()
            .map(|it| (it.subject.as_str(), it.state))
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
