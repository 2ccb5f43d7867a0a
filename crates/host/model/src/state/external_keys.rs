//! Keys that a chain uses but does not store. A plugin reports them in the fact [`FACT`].

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::head::name_of_id;
use super::{Head, PublicData, Store, StoreError, Vault, VaultRef};

/// The fact that maps the name of each external key to its location.
pub const FACT: &str = "externalKeys";
/// The key of the state entry that lists a subject's external-only keys. No key Secret contains these cryptographic keys.
const ONLY_EXTERNAL: &str = "chain.dev/external-keys";
/// The key of the state entry (mark) that holds a subject's [`NextKey`].
const NEXT_KEY: &str = "chain.dev/next-key";

/// A key in a secret store or a token.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ExternalKey {
    /// The ID of the subject that has the key.
    #[serde(skip)]
    pub subject: String,
    /// The service that uses the key.
    #[serde(skip)]
    pub service: String,
    /// The key's name, as `rotate` takes it.
    #[serde(skip)]
    pub name: String,
    /// Where the key is, for messages.
    pub location: String,
    /// The names of the options that select a different key in the same store.
    pub options: Vec<String>,
}

impl fmt::Display for ExternalKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", name_of_id(&self.subject), self.location)
    }
}

/// Returns the external keys, by name, that one service has reported in its facts about a subject.
pub fn in_facts(facts: &Value) -> BTreeMap<String, ExternalKey> {
    let keys = facts
        .get(FACT)
        .and_then(|keys| Deserialize::deserialize(keys).ok());
    keys.unwrap_or_default()
}

/// Returns the external keys of a revision.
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

/// The new external key of an unfinished rotation, described by the service options that select the key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextKey {
    /// The service that has the options.
    pub service: String,
    /// The new values. Null removes an option.
    pub options: Map<String, Value>,
}

impl NextKey {
    /// Changes the options of the service.
    pub fn apply_to(&self, options: &mut Map<String, Value>) {
        options.extend(self.options.clone());
        options.retain(|name, _| self.options.get(name) != Some(&Value::Null));
    }
}

#[doc(hidden)]
impl Head {
    /// Returns the names of a subject's keys that must stay external, because no key Secret has them.
    pub fn only_external_keys(&self, subject: &str) -> BTreeSet<String> {
        self.parsed_mark(subject, ONLY_EXTERNAL).unwrap_or_default()
    }

    /// Adds to [`Self::only_external_keys`]. Earlier releases do not know this rule.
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

    /// Sets or clears [`Self::next_key`].
    pub fn set_next_key(&mut self, subject: &str, next: Option<&NextKey>) {
        self.set_mark(subject, NEXT_KEY, next.map(|next| json!(next)));
        if next.is_some() {
            self.require_this_host();
        }
    }

    /// Returns an empty version of a key Secret that the state record lists. An erased Secret is emptied instead of deleted, because the
    /// recovery of a lost state record reads the Secrets in version order and stops at the first gap.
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

    /// Returns the content of a key Secret that counts as erased. An interrupted command may not have replaced the Secret yet.
    pub fn erased_vault(&self, subject: &str, listed: &VaultRef) -> Option<Vault> {
        self.only_external_keys(subject).first()?;
        Some(self.without_items(subject, listed)).filter(|vault| vault.digest() == listed.digest)
    }

    /// Reads a listed key Secret, unless it is [erased](Self::erased_vault).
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
