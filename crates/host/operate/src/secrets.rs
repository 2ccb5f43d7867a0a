//! Reads the secrets that an operation may use from the vaults, before it starts.
//!
//! An operation's own secrets are those of its role that stand in its `secrets`; others' are those that its plugin takes
//! in the phase `operate`, by everybody's consent. They are of the subject of the operation, of its ancestors and of its
//! descendants, unless the operation says that it works for the whole chain. An operation that names none reads no vault.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, PoisonError};

use chain_plugin_sdk::descriptor::{Operation, Phase};

use super::run_state::{SecretReader, covers};
use crate::service::{ResolvedService, split_key};
use chain_model::state::{Head, ItemAddress, PublicData, Store, StoreError, Vault};
use chain_runtime::contract::Subject;

/// (maker role, taker role, item) on which both descriptors and the user agree.
pub type Consents = BTreeSet<(String, String, String)>;

/// The value of `secretsOf` for an operation that uses the secrets of every subject of the chain.
pub const WHOLE_CHAIN: &str = "chain";

/// The operation that is going to use secrets.
#[derive(Clone, Copy)]
pub struct SecretsUser<'a> {
    /// The service whose operation it is.
    pub service: &'a ResolvedService,
    /// The operation, as the descriptor has it.
    pub operation: &'a Operation,
    /// The subject that it is about.
    pub subject: &'a str,
    /// Secrets that a plugin may take from another.
    pub consents: &'a Consents,
}

impl SecretsUser<'_> {
    /// Whether the operation declares an item, and has consent for it if it belongs to another role.
    pub fn may_read(&self, role: &str, instance: &str, name: &str) -> bool {
        let (service, declared) = (self.service, &self.operation.secrets);
        if role == service.role && instance == service.instance {
            return declared.iter().any(|it| covers(it, name));
        }
        let mut takes = service.plugin.descriptor.takes.iter();
        let consent = (role.to_owned(), service.role.clone(), name.to_owned());
        declared.iter().any(|it| it == name)
            && takes
                .any(|it| it.role == role && it.item == name && it.phases.contains(&Phase::Operate))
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

    /// Returns the items that a plugin tried to read since the last call, but that were not loaded.
    pub fn take_missed(&self) -> BTreeSet<ItemAddress> {
        std::mem::take(&mut self.missed.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Adds all secret items of a vault.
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

    /// Reads what an operation may use.
    ///
    /// # Errors
    /// A vault is missing, may not be read, or is not the one that the head lists.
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
            && operation.args.get("x-chain-removed") == Some(&true.into())
        {
            head.subjects.keys().map(String::as_str).collect()
        } else if operation.secrets_of == WHOLE_CHAIN {
            subjects.iter().map(|it| it.id.as_str()).collect()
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
                .filter(|it| vaults.contains(it.name.as_str()))
            {
                match store.read_vault(record.location(), id, listed).await {
                    // The user may have deleted the namespace of a removed subject.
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

/// A subject, its ancestors and its descendants.
fn related_subjects<'a>(subjects: &'a [Subject], subject: &str) -> Vec<&'a str> {
    let parents: BTreeMap<&str, Option<&str>> = subjects
        .iter()
        .map(|it| (it.id.as_str(), it.parent.as_deref()))
        .collect();
    let line = |id: &'a str| {
        std::iter::successors(Some(id), |id| parents.get(id).copied().flatten()).take(16)
    };
    let own: BTreeSet<&str> = subjects
        .iter()
        .find(|it| it.id == subject)
        .map(|it| line(&it.id).collect())
        .unwrap_or_default();
    subjects
        .iter()
        .map(|it| it.id.as_str())
        .filter(|id| own.contains(id) || line(id).any(|above| above == subject))
        .collect()
}
