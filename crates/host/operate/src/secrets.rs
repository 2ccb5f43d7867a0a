//! Loads the secrets that an operation may use, before the operation starts.
//!
//! An operation lists the secrets that it uses under `secrets` in the plugin's descriptor. That is enough for the plugin's own secrets. To
//! read another role's secret, the plugin must also list it under `takes` for the `operate` phase. The owning plugin and the user must both
//! agree.
//!
//! By default, only the secrets of the operation's subject, its ancestors and its descendants are loaded. An operation can request the
//! secrets of the whole chain with `secretsOf`. An operation without `secrets` reads no key Secret.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, PoisonError};

use chain_plugin_sdk::descriptor::{Operation, Phase};
use chain_runtime::keywords::OperationKeywords;

use super::run_state::{SecretReader, covers};
use crate::service::{ResolvedService, split_key};
use chain_model::state::{Head, ItemAddress, PublicData, Store, StoreError, Vault};
use chain_runtime::contract::Subject;

/// The approved sharing of secrets between roles, as (owner role, reader role, item). The descriptors of both plugins and the user must
/// approve each entry.
pub type Consents = BTreeSet<(String, String, String)>;

/// The value of `secretsOf` for an operation that uses the secrets of every subject of the chain.
pub(crate) const WHOLE_CHAIN: &str = "chain";

/// The operation for which secrets are loaded.
#[derive(Clone, Copy)]
pub struct SecretsUser<'a> {
    /// The service that implements the operation.
    pub service: &'a ResolvedService,
    /// The operation's declaration in the descriptor.
    pub operation: &'a Operation,
    /// The ID of the operation's subject.
    pub subject: &'a str,
    /// The secrets that plugins may read from other roles.
    pub consents: &'a Consents,
}

impl SecretsUser<'_> {
    /// Returns whether the operation may read a secret. The operation must declare the secret in the descriptor. If another role owns the
    /// secret, sharing it must also be approved.
    pub fn may_read(&self, role: &str, instance: &str, name: &str) -> bool {
        let (service, declared) = (self.service, &self.operation.secrets);
        if role == service.role && instance == service.instance {
            return declared.iter().any(|pattern| covers(pattern, name));
        }
        let mut takes = service.plugin.descriptor.takes.iter();
        let consent = (role.to_owned(), service.role.clone(), name.to_owned());
        declared.iter().any(|listed| listed == name)
            && takes.any(|take| {
                take.role == role && take.item == name && take.phases.contains(&Phase::Operate)
            })
            && self.consents.contains(&consent)
    }
}

/// Secret items by address.
#[derive(Clone, Default)]
pub struct Secrets {
    items: HashMap<ItemAddress, Vec<u8>>,
    /// The items that a plugin tried to read, but that were not loaded. Clones share this set.
    missed: Arc<Mutex<BTreeSet<ItemAddress>>>,
}

impl std::fmt::Debug for Secrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Secrets({})", self.items.len())
    }
}

impl Secrets {
    /// Adds one secret.
    pub fn insert(&mut self, address: ItemAddress, bytes: Vec<u8>) {
        self.items.insert(address, bytes);
    }

    /// Returns the bytes of each secret.
    pub fn values(&self) -> impl Iterator<Item = &[u8]> {
        self.items.values().map(Vec::as_slice)
    }

    /// Returns and clears the list of secrets that a plugin tried to read but that were not loaded.
    pub fn take_missed(&self) -> BTreeSet<ItemAddress> {
        std::mem::take(&mut self.missed.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Adds all secret items of a key Secret.
    pub fn add(&mut self, vault: &Vault) {
        self.add_some(vault, |_, _, _| true);
    }

    fn add_some(&mut self, vault: &Vault, wanted: impl Fn(&str, &str, &str) -> bool) {
        for ((role, instance, name), item) in vault.items.iter().filter(|(_, item)| item.secret) {
            if !wanted(role, instance, name) {
                continue;
            }
            self.insert(
                ItemAddress::new(&vault.subject, role, instance, name),
                item.bytes.clone(),
            );
        }
    }

    /// Loads the secrets that an operation may use. Fails if a key Secret is missing or unreadable, or differs from the record in the
    /// chain's state.
    pub async fn of_operation<S: Store>(
        store: &S,
        head: &Head,
        public: &PublicData,
        subjects: &[Subject],
        user: &SecretsUser<'_>,
    ) -> Result<Self, StoreError> {
        let (operation, subject) = (user.operation, user.subject);
        let wanted = |role: &str, instance: &str, name: &str| user.may_read(role, instance, name);
        let mut secrets = Self::default();
        if operation.secrets.is_empty() {
            return Ok(secrets);
        }
        let ids = if operation.secrets_of == WHOLE_CHAIN
            && OperationKeywords::of(operation).sees_removed
        {
            head.subjects.keys().map(String::as_str).collect()
        } else if operation.secrets_of == WHOLE_CHAIN {
            subjects.iter().map(|member| member.id.as_str()).collect()
        } else {
            related_subjects(subjects, subject)
        };
        for id in ids {
            let (Some(sealed), Some(record)) = (public.sealed.get(id), head.subjects.get(id))
            else {
                continue;
            };
            let vaults: BTreeSet<&str> = sealed
                .iter()
                .flat_map(|(key, items)| {
                    let (role, instance) = split_key(key);
                    items
                        .iter()
                        .filter(move |(name, _)| wanted(role, instance, name))
                })
                .map(|(_, vault)| vault.as_str())
                .collect();
            for listed in record
                .vaults
                .iter()
                .filter(|vault| vaults.contains(vault.name.as_str()))
            {
                match store.read_vault(record.location(), id, listed).await {
                    // Ignore a missing or unreadable Secret if the subject was removed from the chain. The user may have deleted the
                    // subject's namespace.
                    Err(StoreError::VaultMissing { .. } | StoreError::VaultUnreadable { .. })
                        if record.retired => {}
                    vault => secrets.add_some(&vault?, wanted),
                }
            }
        }
        Ok(secrets)
    }
}

impl SecretReader for Secrets {
    fn read(&self, place: &ItemAddress) -> Result<Option<Vec<u8>>, String> {
        let bytes = self.items.get(place).cloned();
        if bytes.is_none() {
            let mut missed = self.missed.lock().unwrap_or_else(PoisonError::into_inner);
            missed.insert(place.clone());
        }
        Ok(bytes)
    }
}

/// Returns the IDs of a subject, its ancestors and its descendants.
fn related_subjects<'a>(subjects: &'a [Subject], subject: &str) -> Vec<&'a str> {
    let parents: BTreeMap<&str, Option<&str>> = subjects
        .iter()
        .map(|member| (member.id.as_str(), member.parent.as_deref()))
        .collect();
    let line = |id: &'a str| {
        std::iter::successors(Some(id), |id| parents.get(id).copied().flatten()).take(16)
    };
    let own: BTreeSet<&str> = subjects
        .iter()
        .find(|member| member.id == subject)
        .map(|member| line(&member.id).collect())
        .unwrap_or_default();
    subjects
        .iter()
        .map(|member| member.id.as_str())
        .filter(|id| own.contains(id) || line(id).any(|above| above == subject))
        .collect()
}
