//! Tracks private keys that are stored outside the chain's Secrets, such as in a hardware token. A plugin lists these external keys in its
//! public output (facts), under the name [`FACT`].

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::head::name_of_id;
use super::{Head, PublicData, Store, StoreError, Vault, VaultRef};

/// The field in a plugin's public output (facts) that lists external private keys. It maps the name of each key to its location.
pub const FACT: &str = "externalKeys";
/// The name of an entry in a subject's stored state. The entry lists the private keys that exist only externally, with no copy in a
/// Kubernetes Secret.
const ONLY_EXTERNAL: &str = "chain.dev/external-keys";
/// The name of an entry in a subject's stored state. During a key rotation, the entry holds the [`NextKey`].
const NEXT_KEY: &str = "chain.dev/next-key";

/// A private key that is stored in an external secret store or a hardware token.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ExternalKey {
    /// The ID of the subject that has the key.
    #[serde(skip)]
    pub subject: String,
    /// The service that uses the key.
    #[serde(skip)]
    pub service: String,
    /// The name that selects this key in `rotate --key`.
    #[serde(skip)]
    pub name: String,
    /// A description of where the key is stored. It is shown in messages.
    pub location: String,
    /// The plugin options that identify this key in its store. Changing these options selects a different key.
    pub options: Vec<String>,
}

impl fmt::Display for ExternalKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", name_of_id(&self.subject), self.location)
    }
}

/// Parses the list of external private keys from one plugin's public output (`facts`). Returns the keys by name.
pub fn in_facts(facts: &Value) -> BTreeMap<String, ExternalKey> {
    let keys = facts
        .get(FACT)
        .and_then(|keys| Deserialize::deserialize(keys).ok());
    keys.unwrap_or_default()
}

/// Returns all externally stored private keys that the plugins reported in a revision.
pub fn list(public: &PublicData) -> Vec<ExternalKey> {
    let mut keys = Vec::new();
    for (subject, services) in &public.facts {
        for (service, facts) in services {
            keys.extend(in_facts(facts).into_iter().map(|(name, key)| ExternalKey {
                subject: subject.clone(),
                service: service.clone(),
                name,
                ..key
            }));
        }
    }
    keys
}

/// Returns one external key of a subject.
pub fn find(public: &PublicData, subject: &str, name: &str) -> Option<ExternalKey> {
    list(public)
        .into_iter()
        .find(|key| key.subject == subject && key.name == name)
}

/// The external private key that a rotation will switch to. It is stored as the plugin option values that select the key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextKey {
    /// The service whose options must change.
    pub service: String,
    /// The new option values, by option name. A null value removes the option.
    pub options: Map<String, Value>,
}

impl NextKey {
    /// Updates a service's `options` so that they select the new key.
    pub fn apply_to(&self, options: &mut Map<String, Value>) {
        options.extend(self.options.clone());
        options.retain(|name, _| self.options.get(name) != Some(&Value::Null));
    }
}

impl Head {
    /// Returns the names of a subject's private keys that exist only externally. They must stay external, because no Kubernetes Secret has
    /// a copy.
    pub fn only_external_keys(&self, subject: &str) -> BTreeSet<String> {
        self.parsed_mark(subject, ONLY_EXTERNAL).unwrap_or_default()
    }

    /// Records that a private key exists only externally. Also prevents earlier releases from changing the chain, because they would ignore
    /// this record.
    pub fn mark_only_external(&mut self, key: &ExternalKey) {
        let mut names = self.only_external_keys(&key.subject);
        names.insert(key.name.clone());
        self.set_mark(&key.subject, ONLY_EXTERNAL, Some(json!(names)));
        self.require_this_host();
    }

    /// Returns the external key to which a subject's rotation switches.
    pub fn next_key(&self, subject: &str) -> Option<NextKey> {
        self.parsed_mark(subject, NEXT_KEY)
    }

    /// Stores the external key that a subject's rotation will switch to. `None` removes the stored value.
    pub fn set_next_key(&mut self, subject: &str, next: Option<&NextKey>) {
        self.set_mark(subject, NEXT_KEY, next.map(|next| json!(next)));
        if next.is_some() {
            self.require_this_host();
        }
    }

    /// Returns an empty replacement for a key Secret, for erasing its private keys. The Secret is emptied instead of deleted, so that a
    /// lost state record can still be recovered. Recovery reads the Secrets in version order and stops at the first missing version.
    pub fn without_items(&self, subject: &str, listed: &VaultRef) -> Vault {
        let version = listed
            .name
            .rsplit('-')
            .next()
            .and_then(|number| number.parse().ok());
        Vault {
            chain_uid: self.uid.clone(),
            subject: subject.to_owned(),
            version: version.unwrap_or_default(),
            items: BTreeMap::new(),
        }
    }

    /// Returns an empty `Vault` if the state record says that this key Secret was erased. After an interrupted command, the actual Secret
    /// may still contain the keys.
    pub fn erased_vault(&self, subject: &str, listed: &VaultRef) -> Option<Vault> {
        self.only_external_keys(subject).first()?;
        Some(self.without_items(subject, listed)).filter(|vault| vault.digest() == listed.digest)
    }

    /// Reads a key Secret from the store. If the Secret was [erased](Self::erased_vault), returns an empty `Vault` without reading it.
    pub async fn read_vault<S: Store>(
        &self,
        store: &S,
        subject: &str,
        listed: &VaultRef,
    ) -> Result<Vault, StoreError> {
        if let Some(vault) = self.erased_vault(subject, listed) {
            return Ok(vault);
        }
        let record = self.subjects.get(subject).cloned().unwrap_or_default();
        store.read_vault(record.location(), subject, listed).await
    }
}
