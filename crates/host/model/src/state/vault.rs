//! A [`Vault`] holds the keys and other items that a subject keeps permanently. Each version of a subject's vault is stored in one
//! immutable key Secret.

use std::collections::BTreeMap;
use std::fmt;

use sha2::{Digest, Sha256};

/// A private key, certificate or password that is stored permanently for a subject. `Debug` never shows the bytes.
#[derive(Clone, PartialEq, Eq)]
pub struct KeptItem {
    /// The item's contents, as the plugin generated them.
    pub bytes: Vec<u8>,
    /// Whether the item is visible only to the plugin that created it and to plugins that it is shared with.
    pub secret: bool,
    /// The media type, such as `application/x-pem-file`. This is informational only.
    pub media: String,
}

impl fmt::Debug for KeptItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "KeptItem({} bytes, secret: {})",
            self.bytes.len(),
            self.secret
        )
    }
}

/// Identifies an item within a subject by role, instance and name.
pub type ItemKey = (String, String, String);

/// Identifies one output of a plugin within a chain: a permanent item such as a key, a file from `configure`, or a rendered file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ItemAddress {
    /// The subject's ID.
    pub subject: String,
    /// The role of the plugin that created the item.
    pub role: String,
    /// The instance of the plugin that created the item.
    pub instance: String,
    /// The name that the plugin gave the item.
    pub name: String,
}

impl ItemAddress {
    /// Creates the address of the item `name` that `instance` of `role` created for `subject`.
    pub fn new(subject: &str, role: &str, instance: &str, name: &str) -> Self {
        Self {
            subject: subject.to_owned(),
            role: role.to_owned(),
            instance: instance.to_owned(),
            name: name.to_owned(),
        }
    }

    /// Returns the role, instance and name, which together identify the item within its subject.
    pub fn key(&self) -> ItemKey {
        (self.role.clone(), self.instance.clone(), self.name.clone())
    }
}

/// One version of a subject's permanent items, such as its keys and certificates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Vault {
    /// The UID of the chain that the subject belongs to.
    pub chain_uid: String,
    /// The subject's ID.
    pub subject: String,
    /// The version, starting at 1. Later versions add or renew items.
    pub version: u32,
    /// The items, by role, instance and name.
    pub items: BTreeMap<ItemKey, KeptItem>,
}

impl Vault {
    /// Registers the private items for redaction, so that no later message shows them.
    #[must_use]
    pub fn redacted_from_now(self) -> Self {
        for item in self.items.values().filter(|item| item.secret) {
            crate::redact::known::remember(&item.bytes);
        }
        self
    }

    /// Returns the SHA-256 digest of the chain UID, subject, version and length-prefixed items, as 64 hex digits.
    pub fn digest(&self) -> String {
        let mut hash = Sha256::new();
        let mut put = |bytes: &[u8]| {
            hash.update((bytes.len() as u64).to_be_bytes());
            hash.update(bytes);
        };
        put(self.chain_uid.as_bytes());
        put(self.subject.as_bytes());
        put(&self.version.to_be_bytes());
        for ((role, instance, name), item) in &self.items {
            for part in [role, instance, name, &item.media] {
                put(part.as_bytes());
            }
            put(&[u8::from(item.secret)]);
            put(&item.bytes);
        }
        hex::encode(hash.finalize())
    }

    /// Returns the name under which an item is stored in a Secret's `data`. The name is `role.name`, or `role..instance.name` if the
    /// instance differs from the role. Characters that Kubernetes does not allow are replaced with `-`. In that case, a short hash is
    /// appended to prevent collisions.
    pub fn data_key((role, instance, name): &ItemKey) -> String {
        let plain = if instance == role {
            format!("{role}.{name}")
        } else {
            format!("{role}..{instance}.{name}")
        };
        let clean: String = plain
            .chars()
            .map(|c| {
                if c.is_ascii_alphanumeric() || "._-".contains(c) {
                    c
                } else {
                    '-'
                }
            })
            .collect();
        if clean == plain && clean.len() <= 253 {
            return clean;
        }
        let hash = hex::encode(Sha256::digest(plain.as_bytes()));
        let head: String = clean.chars().take(200).collect();
        format!("{head}-{}", hash.get(..8).unwrap_or_default())
    }
}
