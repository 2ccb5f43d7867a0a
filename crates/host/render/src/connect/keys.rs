//! Loads the secrets that a `connect` hook tried to read.

use std::collections::BTreeSet;

use chain_plugin_sdk::connect::Arguments;

use super::{ConnectError, InvalidAnswer};
use crate::manifest::names::vault_name;
use crate::resolve::service_key;
use chain_model::state::{Head, ItemAddress, PublicData, Store, StoreError, Vault};
use chain_operate::operate::OperationScope;
use chain_operate::secrets::{Secrets, SecretsUser};

/// The maximum number of secrets that one hook may read.
const MAX_SECRETS: usize = 64;

/// Where the secrets of a chain are.
pub struct KeySource<'a, S> {
    /// The store of the chain.
    pub store: &'a S,
    /// The chain's state, which lists its key Secrets.
    pub head: &'a Head,
    /// Secrets with private keys that the chain's state does not list yet, such as the Secrets that this run has generated.
    pub unlisted: Vec<&'a Vault>,
}

impl<S: Store> KeySource<'_, S> {
    async fn read(
        &self,
        address: &ItemAddress,
        public: &PublicData,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let subject = &address.subject;
        let service = service_key(&address.role, &address.instance);
        let sealed = public.sealed.get(subject);
        let Some(name) = sealed.and_then(|all| all.get(&service)?.get(&address.name)) else {
            return Ok(None);
        };
        let bytes = |vault: &Vault| Some(vault.items.get(&address.key())?.bytes.clone());
        let is_named =
            |vault: &&&Vault| vault_name(&self.head.chain, &vault.subject, vault.version) == *name;
        if let Some(vault) = self.unlisted.iter().find(is_named) {
            return Ok(bytes(vault));
        }
        let Some(record) = self.head.subjects.get(subject) else {
            return Ok(None);
        };
        let Some(listed) = record.vaults.iter().find(|listed| listed.name == *name) else {
            return Ok(None);
        };
        let reading = self.store.read_vault(record.location(), subject, listed);
        Ok(bytes(&reading.await?))
    }
}

/// The secrets that were loaded for one hook.
#[derive(Default)]
pub(super) struct LoadedKeys {
    pub secrets: Secrets,
    tried: BTreeSet<ItemAddress>,
}

impl LoadedKeys {
    /// Loads the secrets that the plugin's `connect` hook failed to read in its last call. Skips secrets that the hook is not allowed
    /// to read. Returns false if there was nothing to load.
    pub(crate) async fn load_missed<S: Store>(
        &mut self,
        source: &KeySource<'_, S>,
        scope: &OperationScope<'_>,
        reader: &SecretsUser<'_>,
        arguments: &Arguments,
    ) -> Result<bool, ConnectError> {
        let plugin = || reader.service.plugin.name().to_owned();
        let before = self.tried.len();
        for address in self.secrets.take_missed() {
            let is_declared = reader.may_read(&address.role, &address.instance, &address.name);
            if !is_declared || !self.tried.insert(address.clone()) {
                continue;
            }
            if self.tried.len() > MAX_SECRETS {
                return Err(ConnectError::Invalid {
                    plugin: plugin(),
                    reason: InvalidAnswer::TooMany("secrets", MAX_SECRETS),
                });
            }
            let mut subjects = scope.topology.subjects.iter();
            let node = subjects
                .find(|subject| subject.id == address.subject && subject.workload.is_some());
            let node = node.filter(|subject| chain_runtime::addon::addon_of(subject).is_none());
            if let Some(node) = node.filter(|_| arguments.user.is_none()) {
                return Err(ConnectError::NodeKey {
                    plugin: plugin(),
                    item: address.name,
                    node: node.name.clone(),
                });
            }
            if let Some(bytes) = source.read(&address, scope.public).await? {
                self.secrets.insert(address, bytes);
            }
        }
        Ok(self.tried.len() > before)
    }
}
