//! The [`Store`] trait, which reads and writes a chain's state record, key Secrets and revisions in any backend.
//!
//! Every store guarantees the following:
//!
//! - `create_head` and `create_vault` never overwrite.
//! - `put_head` is a compare-and-swap.
//! - Key Secrets, revisions and public data are immutable. Only an erased key Secret is replaced.
//! - A listed key Secret that is unreadable or has the wrong digest causes an error. It is never treated as absent.
//! - A state record from a newer host is never overwritten.
//!
//! Only `chain_transaction` calls the methods that write. `clippy.toml` lists them, so `make lint` rejects any other caller.
#![allow(
    clippy::disallowed_methods,
    reason = "the functions that write call each other"
)]

mod error;

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::Arc;

use chain_diagnostic::Diagnostic;
use futures::{FutureExt as _, StreamExt as _, stream};
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::head::{ClusterNamespace, Head, SCHEMA, VaultRef};
use super::home_reference::HomeReference;
use super::revision::{PublicData, Revision};
use super::vault::Vault;

pub use error::StoreError;

/// The number of revisions to keep.
pub const KEPT_REVISIONS: u32 = 10;

/// The maximum number of key Secrets to write concurrently.
const MAX_CONCURRENT: usize = 64;

/// A key Secret to create.
pub struct NewVault<'a> {
    /// The cluster and namespace of the Secret.
    pub location: ClusterNamespace<'a>,
    /// The name of the Secret.
    pub name: String,
    /// The contents of the Secret.
    pub vault: &'a Vault,
}

/// Identifies one version of the state record, for compare-and-swap. It also records whether this release of the program is new enough to
/// overwrite the record. Every overwrite needs this value, so no caller can skip that check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeadVersion {
    /// Identifies this version in its store, such as a `resourceVersion`.
    pub token: String,
    newer_host: Option<(String, String)>,
    /// The state `ConfigMap` as it was read from the cluster. Set only if a GitOps tool manages the `ConfigMap`. In that case, this program
    /// may write only part of the object.
    pub from_git: Option<Arc<Value>>,
}

impl HeadVersion {
    /// Builds a `HeadVersion` for a state record that was just read or written. `token` is the store's version ID, such as a
    /// `resourceVersion`.
    pub fn of(token: impl Into<String>, head: &Head) -> Self {
        Self {
            token: token.into(),
            newer_host: newer_host(head.schema, &head.minimum_host)
                .map(|why| (head.chain.clone(), why)),
            from_git: None,
        }
    }

    /// Builds the `HeadVersion` after the state record was overwritten with `head`. `token` is the store's new version ID.
    #[must_use]
    pub fn next(&self, token: impl Into<String>, head: &Head) -> Self {
        Self {
            from_git: self.from_git.clone(),
            ..Self::of(token, head)
        }
    }

    /// Returns whether a tool such as Argo CD or Flux applies the state record from Git, and would revert direct changes.
    pub fn is_from_git(&self) -> bool {
        self.from_git.is_some()
    }

    /// Fails with [`StoreError::Newer`] if this release of the program is too old to overwrite the state record.
    pub fn check(&self) -> Result<(), StoreError> {
        match &self.newer_host {
            None => Ok(()),
            Some((chain, why)) => Err(StoreError::Newer {
                chain: chain.clone(),
                why: why.clone(),
                this: THIS_HOST,
            }),
        }
    }
}

/// A state record and the version at which it was read.
#[derive(Debug, Clone, PartialEq)]
pub struct StoredHead {
    /// The state record.
    pub head: Head,
    /// The version to pass to `put_head`.
    pub version: HeadVersion,
}

/// The result of creating a state record.
#[derive(Debug, Clone, PartialEq)]
#[must_use]
pub enum HeadCreation {
    /// The record was created, so this run owns the chain's name.
    Created(HeadVersion),
    /// A record already exists. It belongs to another command, an earlier run or a deleted chain.
    Exists(Box<StoredHead>),
}

/// The result of replacing a state record.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub enum HeadPut {
    /// The record was written and has this new version.
    Written(HeadVersion),
    /// The record was changed or deleted since it was read. The caller must load it again.
    Conflict,
}

/// The result of creating a key Secret.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub enum VaultCreation {
    /// The Secret was created.
    Created,
    /// A Secret with this name already exists. Holds the contents of that Secret. The caller compares digests, and adopts the existing
    /// Secret if it has the same chain UID.
    Exists(Box<Vault>),
}

/// Another chain that has already reserved a resource that this chain needs, such as a node port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CurrentHolder {
    /// The resource that both chains want, such as `nodeport/c1/30004`.
    pub claim: String,
    /// The other chain's name.
    pub chain: String,
    /// The other chain's primary namespace.
    pub namespace: String,
}

/// The storage for one chain, in either a namespace of a cluster or a folder.
pub trait Store: Send + Sync {
    /// Returns the chain's name.
    fn chain(&self) -> &str;

    /// Returns the time that all users of this store share, in milliseconds since 1970. Lock expiry is based on this time.
    fn now_ms(&self) -> u64 {
        chain_process::clock::now_ms()
    }

    /// Reads the state record, or returns `None` if the chain does not exist here. Records from newer hosts are readable.
    fn load_head(&self) -> impl Future<Output = Result<Option<StoredHead>, StoreError>> + Send;

    /// Creates the state record, which reserves the chain's name. Exactly one of several concurrent callers gets `Created`.
    fn create_head(
        &self,
        head: &Head,
    ) -> impl Future<Output = Result<HeadCreation, StoreError>> + Send;

    /// Replaces the state record if it is still at `version`.
    fn put_head(
        &self,
        head: &Head,
        version: &HeadVersion,
    ) -> impl Future<Output = Result<HeadPut, StoreError>> + Send;

    /// Deletes the state record, as the last step of `delete --purge`. Does nothing if the record is missing. Returns a conflict if the
    /// record is no longer at `version`.
    fn delete_head(
        &self,
        version: &HeadVersion,
    ) -> impl Future<Output = Result<HeadPut, StoreError>> + Send;

    /// Writes a [`HomeReference`] to each of the chain's secondary namespaces. Each reference lists the Kubernetes kinds that the chain has
    /// in that namespace. Skips references that are known to be up to date. A store without namespaces, such as a folder, does nothing.
    fn write_home_references(
        &self,
        head: &Head,
        kinds_by_namespace: &BTreeMap<ClusterNamespace<'_>, BTreeSet<String>>,
    ) -> impl Future<Output = Result<(), StoreError>> + Send {
        let _ = (head, kinds_by_namespace);
        async { Ok(()) }
    }

    /// Finds another chain that has reserved one of these resources (`claims`), such as a node port. The caller must store its own
    /// reservations first. Then, if two chains reserve the same resource concurrently, at least one of them detects the conflict. A folder
    /// store holds only one chain, so it always returns `None`.
    fn find_claim_holder(
        &self,
        head: &Head,
        claims: &BTreeSet<String>,
    ) -> impl Future<Output = Result<Option<CurrentHolder>, StoreError>> + Send {
        let _ = (head, claims);
        async { Ok(None) }
    }

    /// Reads a key Secret that the state record lists for `subject`, and verifies its subject and digest.
    fn read_vault(
        &self,
        location: ClusterNamespace<'_>,
        subject: &str,
        vault: &VaultRef,
    ) -> impl Future<Output = Result<Vault, StoreError>> + Send;

    /// Looks for a key Secret that an interrupted run may have written but not yet listed in the state record.
    fn find_vault(
        &self,
        location: ClusterNamespace<'_>,
        name: &str,
    ) -> impl Future<Output = Result<Option<Vault>, StoreError>> + Send;

    /// Creates a key Secret. Never overwrites an existing Secret.
    fn create_vault(
        &self,
        location: ClusterNamespace<'_>,
        name: &str,
        vault: &Vault,
    ) -> impl Future<Output = Result<VaultCreation, StoreError>> + Send;

    /// Like [`Store::create_vault`], but creates several Secrets. The results are in the same order as `vaults`.
    fn create_vaults(
        &self,
        vaults: &[NewVault<'_>],
    ) -> impl Future<Output = Result<Vec<VaultCreation>, StoreError>> + Send {
        let writes: Vec<_> = vaults
            .iter()
            .map(|new| self.create_vault(new.location, &new.name, new.vault))
            .collect();
        let results = stream::iter(writes).buffered(MAX_CONCURRENT);
        results.collect::<Vec<_>>().map(Result::from_iter)
    }

    /// Overwrites a key Secret in order to erase its private keys. The state record must already list the Secret as erased. This is
    /// idempotent.
    fn replace_vault(
        &self,
        new: &NewVault<'_>,
    ) -> impl Future<Output = Result<(), StoreError>> + Send {
        let (what, why) = (
            new.name.clone(),
            "this store cannot replace a key Secret".to_owned(),
        );
        async { Err(StoreError::CannotStore { what, why }) }
    }

    /// Reads public data by its digest (64 hex digits), and verifies the digest.
    fn read_public(
        &self,
        digest: &str,
    ) -> impl Future<Output = Result<PublicData, StoreError>> + Send;

    /// Writes public data under its digest, and returns the digest. This is idempotent.
    fn write_public(
        &self,
        public: &PublicData,
    ) -> impl Future<Output = Result<String, StoreError>> + Send;

    /// Reads the archive of a packed folder by its SHA-256 digest, and verifies it.
    fn read_folder(&self, digest: &str)
    -> impl Future<Output = Result<Vec<u8>, StoreError>> + Send;

    /// Writes the archive of a packed folder under its digest. This is idempotent.
    fn write_folder(&self, archive: &[u8]) -> impl Future<Output = Result<(), StoreError>> + Send;

    /// Reads one revision.
    fn read_revision(
        &self,
        number: u32,
    ) -> impl Future<Output = Result<Revision, StoreError>> + Send;

    /// Writes a revision. Call this before updating the state record to point to the revision. If an interrupted run left a revision with
    /// the same number, replaces it. Never replaces the current revision or an older one.
    fn write_revision(
        &self,
        revision: &Revision,
    ) -> impl Future<Output = Result<(), StoreError>> + Send;

    /// Returns the numbers of the stored revisions in ascending order.
    fn list_revisions(&self) -> impl Future<Output = Result<BTreeSet<u32>, StoreError>> + Send;

    /// Deletes the [obsolete](super::revision::obsolete) revisions, up to revision `current`. Also deletes the public data and folder
    /// archives that are no longer used by any revision.
    fn collect_revisions(
        &self,
        current: u32,
    ) -> impl Future<Output = Result<(), StoreError>> + Send;
}

/// Applies `change` to the current state record, retries on conflicts, and returns the written record. Fails if the record is missing
/// or from a newer host, or if `change` fails. Too many conflicts result in [`StoreError::Busy`].
pub async fn update_head<S, E, F>(store: &S, mut change: F) -> Result<StoredHead, E>
where
    S: Store,
    E: From<StoreError>,
    F: FnMut(&mut Head) -> Result<(), E> + Send,
{
    const ATTEMPTS: u32 = 8;
    for _ in 0..ATTEMPTS {
        let Some(StoredHead { mut head, version }) = store.load_head().await? else {
            return Err(StoreError::Missing {
                what: "the state record".to_owned(),
                chain: store.chain().to_owned(),
            }
            .into());
        };
        let before = head.clone();
        change(&mut head)?;
        if head == before {
            return Ok(StoredHead { head, version });
        }
        match store.put_head(&head, &version).await? {
            HeadPut::Written(version) => return Ok(StoredHead { head, version }),
            HeadPut::Conflict => {}
        }
    }
    Err(StoreError::Busy {
        chain: store.chain().to_owned(),
        attempts: ATTEMPTS,
    }
    .into())
}

/// Returns the SHA-256 digest of the public data's JSON, as 64 hex digits. The data is stored under this digest. Fails if the data cannot
/// be serialized, for example because a map has non-string keys.
pub fn public_digest(public: &PublicData) -> Result<String, StoreError> {
    Ok(digest_of(&to_json("the public data", public)?))
}

/// This host's version.
const THIS_HOST: &str = env!("CARGO_PKG_VERSION");

impl Head {
    /// Raises the chain's minimum required program version to the current version. Older versions then refuse to change the chain. Call
    /// this if an older version would undo what this version has written.
    pub fn require_this_host(&mut self) {
        if semver(&self.minimum_host) < semver(THIS_HOST) {
            THIS_HOST.clone_into(&mut self.minimum_host);
        }
    }
}

/// Fails if this release of the program is too old to overwrite the stored reference `ConfigMap` (`there`).
pub fn check_home_reference(there: &HomeReference) -> Result<(), StoreError> {
    match newer_host(there.schema, &there.minimum_host) {
        None => Ok(()),
        Some(why) => Err(StoreError::Newer {
            chain: there.chain.clone(),
            why,
            this: THIS_HOST,
        }),
    }
}

/// Checks whether this release of the program is too old to overwrite a record. If so, returns the reason. The arguments are the record's
/// schema version and its minimum required program version.
fn newer_host(schema: u32, minimum_host: &str) -> Option<String> {
    if schema > SCHEMA {
        Some(format!("schema {schema} > {SCHEMA}"))
    } else if semver(minimum_host) > semver(THIS_HOST) {
        Some(format!("requires {minimum_host} or later"))
    } else {
        None
    }
}

/// Parses a version into its three numbers and a flag that is false for prereleases. An invalid version counts as the newest, because
/// refusing to write is safer.
fn semver(text: &str) -> (u64, u64, u64, bool) {
    let text = text.trim_start_matches('v');
    if text.is_empty() {
        return (0, 0, 0, false);
    }
    let core = text.split('+').next().unwrap_or_default();
    let (core, release) = match core.split_once('-') {
        Some((core, _)) => (core, false),
        None => (core, true),
    };
    let mut numbers = core.split('.').map(|n| n.parse().unwrap_or(u64::MAX));
    let mut next = || numbers.next().unwrap_or(0);
    (next(), next(), next(), release)
}

/// Serializes a record. `what` names it in the error.
pub fn to_json<T: serde::Serialize>(what: &str, value: &T) -> Result<Vec<u8>, StoreError> {
    serde_json::to_vec(value).map_err(|error| StoreError::CannotStore {
        what: what.to_owned(),
        why: error.to_string(),
    })
}

/// Parses a record. `what` names it in the error.
pub fn from_json<T: serde::de::DeserializeOwned>(
    what: &str,
    bytes: &[u8],
) -> Result<T, StoreError> {
    serde_json::from_slice(bytes).map_err(|error| StoreError::Damaged {
        what: what.to_owned(),
        why: error.to_string(),
    })
}

/// The SHA-256 digest of a record.
pub fn digest_of(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

/// Returns `bytes` after verifying that their SHA-256 digest equals `digest`. `what` describes the record in the error message.
pub fn verified(what: &str, digest: &str, bytes: Vec<u8>) -> Result<Vec<u8>, StoreError> {
    if digest_of(&bytes) == digest {
        Ok(bytes)
    } else {
        Err(StoreError::Damaged {
            what: what.to_owned(),
            why: "digest mismatch".to_owned(),
        })
    }
}

/// Verifies that a key Secret matches its entry in the state record.
pub fn check_vault(
    vault: &Vault,
    subject: &str,
    listed: &VaultRef,
    place: &str,
) -> Result<(), StoreError> {
    let differs = |why: String| StoreError::VaultDiffers {
        subject: subject.to_owned(),
        name: listed.name.clone(),
        place: place.to_owned(),
        why,
    };
    if vault.subject != subject {
        return Err(differs(format!("it belongs to {:?}", vault.subject)));
    }
    let digest = vault.digest();
    if digest != listed.digest && vault.items.is_empty() {
        return Err(StoreError::VaultUnreadable {
            subject: subject.to_owned(),
            name: listed.name.clone(),
            place: place.to_owned(),
            source: Diagnostic::from(
                "its key was erased, but the chain's state does not record that yet",
            )
            .hint("commit and apply the folder that `rotate --erase-copy` has changed")
            .into(),
        });
    }
    if digest != listed.digest {
        return Err(differs(format!(
            "its digest is {digest}, expected {}",
            listed.digest
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_by_number() {
        assert!(semver("0.10.0") > semver("0.9.9"));
        assert!(semver("1.0.0-rc1") < semver("1.0.0"));
        assert!(semver("what") > semver("999.0.0"));
        assert!(semver("") < semver("0.0.1"));
    }

    #[test]
    fn equal_public_parts_have_one_address() {
        let public = PublicData::default();
        assert_eq!(public_digest(&public).unwrap().len(), 64);
        assert_eq!(
            public_digest(&public).unwrap(),
            public_digest(&PublicData::default()).unwrap()
        );
    }
}
