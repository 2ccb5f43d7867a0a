//! The trait through which head, vaults and revisions are read and written, wherever they are stored.
//!
//! A store promises: `create_head` and `create_vault` never overwrite; `put_head` changes what was read or nothing
//! (compare-and-swap); vaults, revisions and public parts never change once written; a vault that is listed and cannot
//! be read, or whose digest differs, is an error and never "not there". A head of a newer host is never written over.
//!
//! Only `chain_transaction` calls the methods that write. They are deprecated so that the compiler rejects any other caller.
#![allow(deprecated, reason = "the deprecated functions call each other")]

mod error;

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::Arc;

use futures::{FutureExt as _, StreamExt as _, stream};
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::head::{ClusterNamespace, Head, SCHEMA, VaultRef};
use super::home_reference::HomeReference;
use super::revision::{PublicData, Revision};
use super::vault::Vault;

pub use error::StoreError;

/// How many revisions are kept.
pub const KEPT_REVISIONS: u32 = 10;

/// How many vaults are written at the same time.
const MAX_CONCURRENT: usize = 64;

/// A vault to create.
pub struct NewVault<'a> {
    /// Where it is stored.
    pub location: ClusterNamespace<'a>,
    /// Its name.
    pub name: String,
    /// Its content.
    pub vault: &'a Vault,
}

/// What identifies one state of the head: opaque, from the store that gave it. It remembers whether this host may write
/// over that state, so that no caller can forget to ask.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeadVersion {
    /// Identifies this version in its store, such as a `resourceVersion`.
    pub token: String,
    newer_host: Option<(String, String)>,
    /// The object as it was read, when a tool applies it from Git: then only a part of it is this host's to write.
    pub from_git: Option<Arc<Value>>,
}

impl HeadVersion {
    /// The version `token` of a head that was read or written.
    pub fn of(token: impl Into<String>, head: &Head) -> Self {
        Self {
            token: token.into(),
            newer_host: newer_host(head.schema, &head.minimum_host)
                .map(|why| (head.chain.clone(), why)),
            from_git: None,
        }
    }

    /// The version after this one: `head` was written over it, and got the version `token`.
    #[must_use]
    pub fn next(&self, token: impl Into<String>, head: &Head) -> Self {
        Self {
            from_git: self.from_git.clone(),
            ..Self::of(token, head)
        }
    }

    /// Whether a tool such as Argo CD or Flux applies this head from Git, and would put back what is changed here.
    pub fn is_from_git(&self) -> bool {
        self.from_git.is_some()
    }

    /// Whether this host may write over it.
    ///
    /// # Errors
    /// [`StoreError::Newer`].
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

/// A head with the version under which it was read.
#[derive(Debug, Clone, PartialEq)]
pub struct StoredHead {
    /// The head.
    pub head: Head,
    /// Give it back to `put_head`.
    pub version: HeadVersion,
}

/// The result of creating a head.
#[derive(Debug, Clone, PartialEq)]
#[must_use]
pub enum HeadCreation {
    /// It was created, so the name of the chain belongs to this run.
    Created(HeadVersion),
    /// A head was there before: somebody else's, an earlier run's, or a tombstone.
    Exists(Box<StoredHead>),
}

/// The result of replacing a head.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub enum HeadPut {
    /// Written, under this version.
    Written(HeadVersion),
    /// Somebody changed or deleted it since it was read: load it again.
    Conflict,
}

/// The result of creating a vault.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub enum VaultCreation {
    /// Written.
    Created,
    /// A vault of that name was there: this is what it holds. The caller compares digests and, if the chain's UID is
    /// its own, goes on with what is there.
    Exists(Box<Vault>),
}

/// Another chain that holds an exclusive claim already.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CurrentHolder {
    /// What both chains claim.
    pub claim: String,
    /// The other chain.
    pub chain: String,
    /// Its home.
    pub namespace: String,
}

/// The storage of one chain: one store is one chain in one (cluster, namespace) or folder.
pub trait Store: Send + Sync {
    /// The chain's name.
    fn chain(&self) -> &str;

    /// The time that all users of this store share, in milliseconds since 1970. Locks expire by it.
    fn now_ms(&self) -> u64 {
        chain_process::clock::now_ms()
    }

    /// Reads the head; `None` if the chain is not known here. A head of a newer host can be read.
    fn load_head(&self) -> impl Future<Output = Result<Option<StoredHead>, StoreError>> + Send;

    /// Claims the name. Exactly one of several callers gets `Created`.
    #[deprecated(note = "write through `chain_transaction::Transaction`")]
    fn create_head(
        &self,
        head: &Head,
    ) -> impl Future<Output = Result<HeadCreation, StoreError>> + Send;

    /// Replaces the head that was read under `version`.
    #[deprecated(note = "write through `chain_transaction::Transaction`")]
    fn put_head(
        &self,
        head: &Head,
        version: &HeadVersion,
    ) -> impl Future<Output = Result<HeadPut, StoreError>> + Send;

    /// Deletes the head: the last step of `delete --purge`. Does nothing if there is none; a conflict if it is not the
    /// one that was read.
    #[deprecated(note = "write through `chain_transaction::Transaction`")]
    fn delete_head(
        &self,
        version: &HeadVersion,
    ) -> impl Future<Output = Result<HeadPut, StoreError>> + Send;

    /// Writes a home reference into each of these namespaces but the home; each comes with the kinds of its objects
    /// there. Does nothing where this store knows that an equal one stands. A store without namespaces, such as a
    /// folder, needs none.
    #[deprecated(note = "write through `chain_transaction::Transaction`")]
    fn write_home_references(
        &self,
        head: &Head,
        kinds_by_namespace: &BTreeMap<ClusterNamespace<'_>, BTreeSet<String>>,
    ) -> impl Future<Output = Result<(), StoreError>> + Send {
        let _ = (head, kinds_by_namespace);
        async { Ok(()) }
    }

    /// Finds another chain that holds one of these claims. The caller must have written its own claims before: then of
    /// two chains that claim the same at the same moment, at least one finds the other. A folder has one chain, so
    /// there is none.
    fn find_claim_holder(
        &self,
        head: &Head,
        claims: &BTreeSet<String>,
    ) -> impl Future<Output = Result<Option<CurrentHolder>, StoreError>> + Send {
        let _ = (head, claims);
        async { Ok(None) }
    }

    /// Reads a vault that the head lists for `subject`, and checks that it is the subject's and has the digest.
    fn read_vault(
        &self,
        location: ClusterNamespace<'_>,
        subject: &str,
        vault: &VaultRef,
    ) -> impl Future<Output = Result<Vault, StoreError>> + Send;

    /// Looks for a vault that an interrupted run may have left under `name`, before the head lists it.
    fn find_vault(
        &self,
        location: ClusterNamespace<'_>,
        name: &str,
    ) -> impl Future<Output = Result<Option<Vault>, StoreError>> + Send;

    /// Writes a vault under a new name; never over another.
    #[deprecated(note = "write through `chain_transaction::Transaction`")]
    fn create_vault(
        &self,
        location: ClusterNamespace<'_>,
        name: &str,
        vault: &Vault,
    ) -> impl Future<Output = Result<VaultCreation, StoreError>> + Send;

    /// Like [`Store::create_vault`] for several vaults. The results are in the order of `vaults`.
    #[deprecated(note = "write through `chain_transaction::Transaction`")]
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

    /// Reads a public part by its digest (64 hex digits), and checks it.
    fn read_public(
        &self,
        digest: &str,
    ) -> impl Future<Output = Result<PublicData, StoreError>> + Send;

    /// Writes a public part under its own digest, which is returned. Writing it twice is no fault.
    #[deprecated(note = "write through `chain_transaction::Transaction`")]
    fn write_public(
        &self,
        public: &PublicData,
    ) -> impl Future<Output = Result<String, StoreError>> + Send;

    /// Reads the archive of a packed folder by its SHA-256 digest, and verifies it.
    fn read_folder(&self, digest: &str)
    -> impl Future<Output = Result<Vec<u8>, StoreError>> + Send;

    /// Writes the archive of a packed folder under its digest. This is idempotent.
    #[deprecated(note = "write through `chain_transaction::Transaction`")]
    fn write_folder(&self, archive: &[u8]) -> impl Future<Output = Result<(), StoreError>> + Send;

    /// Reads one revision.
    fn read_revision(
        &self,
        number: u32,
    ) -> impl Future<Output = Result<Revision, StoreError>> + Send;

    /// Writes a revision, before the head moves to it. What an interrupted run left under a number that the head does
    /// not know yet is replaced; a revision that the head knows never is.
    #[deprecated(note = "write through `chain_transaction::Transaction`")]
    fn write_revision(
        &self,
        revision: &Revision,
    ) -> impl Future<Output = Result<(), StoreError>> + Send;

    /// The numbers of the revisions that are there, in order.
    fn list_revisions(&self) -> impl Future<Output = Result<BTreeSet<u32>, StoreError>> + Send;

    /// Deletes the [obsolete](super::revision::obsolete) revisions up to `current`, and the public parts and folders
    /// that none of the rest names.
    #[deprecated(note = "write through `chain_transaction::Transaction`")]
    fn collect_revisions(
        &self,
        current: u32,
    ) -> impl Future<Output = Result<(), StoreError>> + Send;
}

/// Changes the head by `change` and retries when somebody else was first. `change` sees the head as it is now, and may
/// refuse. Returns the head as written.
///
/// # Errors
/// No head, a newer host's head, what `change` says, or [`StoreError::Busy`].
#[deprecated(note = "write through `chain_transaction::Transaction`")]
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

/// SHA-256 of the JSON of a public part, 64 hex digits: its address.
///
/// # Errors
/// A value cannot be written as JSON (a map with keys that are no strings).
pub fn public_digest(public: &PublicData) -> Result<String, StoreError> {
    Ok(digest_of(&to_json("the public data", public)?))
}

/// This host's version.
const THIS_HOST: &str = env!("CARGO_PKG_VERSION");

impl Head {
    /// Keeps earlier versions from changing the chain, because they would undo the output of this version.
    pub fn require_this_host(&mut self) {
        if semver(&self.minimum_host) < semver(THIS_HOST) {
            THIS_HOST.clone_into(&mut self.minimum_host);
        }
    }
}

/// Fails when this host may not write over a home reference.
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

/// Why this host may not write over a record of this schema and minimum host, if it may not.
fn newer_host(schema: u32, minimum_host: &str) -> Option<String> {
    if schema > SCHEMA {
        Some(format!("schema {schema} > {SCHEMA}"))
    } else if semver(minimum_host) > semver(THIS_HOST) {
        Some(format!("requires {minimum_host} or later"))
    } else {
        None
    }
}

/// The three numbers of a version. What is no version counts as the newest: it is safer not to write.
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

/// Returns `bytes` if they have this digest. `what` names the record in the error.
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

/// Checks that a vault which was read is the one that the head lists.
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
