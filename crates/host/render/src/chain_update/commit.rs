//! Writes the records of a chain: the head, the references to it in other namespaces, then vaults and revision, and the head
//! again. [`finish`] records afterwards that the objects were applied.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use futures::future::try_join3;

use super::lock::{LOCK_MS, acquire};
use super::{ChainUpdateError, Prepared};
use crate::exclusive::is_node_port;
use crate::expand::site_of;
use crate::holder::is_gone;
use crate::resolve::Resolved;
use crate::shape::vault_name;
use chain_model::state::home_reference::kinds_by_namespace;
use chain_model::state::lock::{self, LockRequest};
use chain_model::state::store::NewVault;
use chain_model::state::{
    ClusterNamespace, CurrentHolder, Head, HeadCreation, HeadPut, Lock, ObjectId, Phase, Revision,
    Store, StoreError, StoredHead, Vault, VaultCreation, VaultRef,
};

impl Prepared {
    /// Where each subject lives.
    pub fn locations(&self) -> HashMap<&str, ClusterNamespace<'_>> {
        let subjects = self.outcome.subjects.iter();
        subjects.map(|it| (it.id.as_str(), site_of(it))).collect()
    }

    /// Where the chain has anything, each with the kinds that its objects there have, had, or may have kept.
    pub fn kinds_by_namespace(&self) -> BTreeMap<ClusterNamespace<'_>, BTreeSet<String>> {
        let objects = self.revision.inventory.iter().chain(&self.previous);
        kinds_by_namespace(&self.head, objects)
    }

    /// Whether committing would write anything.
    pub fn writes(&self) -> bool {
        let same = self
            .stored
            .as_ref()
            .is_some_and(|stored| without_lock(&stored.head) == without_lock(&self.head));
        !same
            || self.changed
            || !self.outcome.vaults.is_empty()
            || self.head.phase == Phase::Forming
    }

    /// Fails when somebody else changed the head since [`prepare`](super::prepare) read it.
    pub async fn check_head_unchanged<S: Store>(&self, store: &S) -> Result<(), ChainUpdateError> {
        let now = store.load_head().await?;
        let heads = (self.stored.as_ref(), now.as_ref());
        let same = match heads {
            (Some(then), Some(now)) => without_lock(&then.head) == without_lock(&now.head),
            (None, None) => true,
            _ => false,
        };
        if same {
            Ok(())
        } else {
            Err(ChainUpdateError::HeadConflict {
                chain: self.head.chain.clone(),
            })
        }
    }

    /// Fails when this would change a chain that a tool applies from Git. What is only to be finished, such as hooks, may
    /// be.
    pub fn check_not_from_git(&self) -> Result<(), ChainUpdateError> {
        let is_from_git = |it: &StoredHead| it.version.is_from_git();
        if self.changed && self.stored.as_ref().is_some_and(is_from_git) {
            return Err(ChainUpdateError::FromGit {
                chain: self.head.chain.clone(),
            });
        }
        Ok(())
    }

    /// Takes the lock, and writes the head with all new subjects and claims, then the references to it in the chain's other
    /// namespaces: the first writes of [`commit`](Self::commit). The lock is held afterwards.
    pub async fn claim<S: Store>(
        &self,
        store: &S,
        resolved: &Resolved,
        request: &LockRequest,
    ) -> Result<StoredHead, ChainUpdateError> {
        let now_ms = self.revision.created_ms;
        let conflict = || ChainUpdateError::HeadConflict {
            chain: resolved.chain.clone(),
        };
        self.check_not_from_git()?;
        let (head, version) = match &self.stored {
            None => {
                let mut head = self.head_with_claims();
                head.lock = Some(request.lock(now_ms, LOCK_MS));
                match store.create_head(&head).await? {
                    HeadCreation::Created(version) => (head, version),
                    HeadCreation::Exists(_) => return Err(conflict()),
                }
            }
            Some(stored) => {
                let StoredHead {
                    head: there,
                    mut version,
                } = acquire(store, request, now_ms).await?;
                if without_lock(&there) != without_lock(&stored.head) {
                    lock::release(store, &request.holder).await?;
                    return Err(conflict());
                }
                let mut head = self.head_with_claims();
                head.lock = there.lock.clone();
                if head != there {
                    version = put(store, &head, &version).await?.ok_or_else(conflict)?;
                }
                (head, version)
            }
        };
        if let Err(error) = store
            .write_home_references(&head, &self.kinds_by_namespace())
            .await
        {
            lock::release(store, &request.holder).await.ok();
            return Err(error.into());
        }
        Ok(StoredHead { head, version })
    }

    /// The head with the exclusive claims of the last revision and of this one.
    fn head_with_claims(&self) -> Head {
        let mut head = self.head.clone();
        let mut claims: BTreeSet<String> = head.claims.into_iter().collect();
        claims.extend(self.claims.iter().cloned());
        head.claims = claims.into_iter().collect();
        head
    }

    /// Fails when another chain has a claim that is new here, or is just getting it. Node ports are left to the server, which
    /// gives each once.
    async fn check_claims<S: Store>(&self, store: &S) -> Result<(), ChainUpdateError> {
        let had = |claim: &String| self.head.revision > 0 && self.head.claims.contains(claim);
        let known = |claim: &String| had(claim) || is_node_port(claim);
        let new: BTreeSet<String> = self
            .claims
            .iter()
            .filter(|it| !known(it))
            .cloned()
            .collect();
        if new.is_empty() {
            return Ok(());
        }
        match store.find_claim_holder(&self.head, &new).await? {
            None => Ok(()),
            Some(CurrentHolder {
                claim,
                chain,
                namespace,
            }) => Err(ChainUpdateError::Claimed {
                claim,
                chain,
                namespace,
            }),
        }
    }

    /// Writes all records: what [`claim`](Self::claim) writes, vaults and revision, and then the head that names them. Returns
    /// that head; the lock is still held.
    pub async fn commit<S: Store>(
        &mut self,
        store: &S,
        resolved: &Resolved,
        request: &LockRequest,
    ) -> Result<StoredHead, ChainUpdateError> {
        let conflict = || ChainUpdateError::HeadConflict {
            chain: resolved.chain.clone(),
        };
        let StoredHead {
            mut head,
            mut version,
        } = self.claim(store, resolved, request).await?;
        // The head names neither before both are there.
        let records = async {
            if !self.changed {
                return Ok(());
            }
            for folder in resolved.folders.packed.values() {
                store.write_folder(&folder.archive).await?;
            }
            let public = store.write_public(&self.outcome.public);
            futures::future::try_join(public, store.write_revision(&self.revision)).await?;
            Ok::<(), ChainUpdateError>(())
        };
        let vaults = self.write_vaults(store, resolved);
        let written = try_join3(vaults, records, self.check_claims(store)).await;
        if let Err(ChainUpdateError::Claimed { .. }) = &written {
            // Give the new claims up and unlock, so that one of the two chains succeeds when it is tried again.
            head.claims.clone_from(&self.head.claims);
            head.lock = None;
            put(store, &head, &version).await?;
        }
        written?;
        for vault in &self.outcome.vaults {
            let name = vault_name(&resolved.chain, &vault.subject, vault.version);
            add_vault_ref(&mut head, vault, name);
        }
        for vault in &self.outcome.found {
            let name = vault_name(&resolved.chain, &vault.subject, vault.version);
            add_vault_ref(&mut head, vault, name);
        }
        for record in head.subjects.values_mut() {
            record.pending = false;
        }
        head.revision = self.revision.number;
        head.phase = self.phase;
        head.fingerprint.clone_from(&self.outcome.fingerprint);
        head.claims = self.claims.iter().cloned().collect();
        let kinds = self
            .revision
            .inventory
            .iter()
            .chain(&self.previous)
            .map(ObjectId::group_kind);
        head.group_kinds = kinds.collect();
        version = put(store, &head, &version).await?.ok_or_else(conflict)?;
        Ok(StoredHead { head, version })
    }

    async fn write_vaults<S: Store>(
        &self,
        store: &S,
        resolved: &Resolved,
    ) -> Result<(), ChainUpdateError> {
        let locations = self.locations();
        let vaults = self.outcome.vaults.iter().map(|vault| NewVault {
            location: locations
                .get(vault.subject.as_str())
                .copied()
                .unwrap_or(ClusterNamespace::home(&resolved.namespace)),
            name: vault_name(&resolved.chain, &vault.subject, vault.version),
            vault,
        });
        let vaults: Vec<NewVault<'_>> = vaults.collect();
        let results = store.create_vaults(&vaults).await?;
        for (NewVault { name, vault, .. }, result) in vaults.into_iter().zip(results) {
            match result {
                VaultCreation::Created => {}
                VaultCreation::Exists(there) if there.digest() == vault.digest() => {}
                VaultCreation::Exists(there) if there.chain_uid == vault.chain_uid => {
                    let chain = resolved.chain.clone();
                    return Err(ChainUpdateError::HeadConflict { chain });
                }
                VaultCreation::Exists(_) => {
                    let subject = vault.subject.clone();
                    return Err(ChainUpdateError::ForeignVault { name, subject });
                }
            }
        }
        Ok(())
    }
}

/// Records that the revision was applied and pruned, with the kinds of objects that are left, and releases the lock.
/// `known` is the head as this run wrote it; when somebody else has written it since, it is read again.
pub async fn finish<S: Store>(
    store: &S,
    revision: &Revision,
    holder: &str,
    known: Option<StoredHead>,
) -> Result<(), ChainUpdateError> {
    let kinds: BTreeSet<String> = revision
        .inventory
        .iter()
        .map(ObjectId::group_kind)
        .collect();
    let stored = match known {
        Some(known) => Some(known),
        None => store.load_head().await?,
    };
    let Some(StoredHead { head, version }) = stored else {
        return Ok(());
    };
    let after_apply = |head: &Head| {
        let mut head = head.clone();
        if head.revision == revision.number {
            head.applied = revision.number;
            head.group_kinds.clone_from(&kinds);
        }
        // A lock that had expired before this run began was left by a run that was killed.
        let is_left = |lock: &Lock| {
            lock.holder == holder || lock.expires_ms <= revision.created_ms || is_gone(&lock.holder)
        };
        if head.lock.as_ref().is_some_and(is_left) {
            head.lock = None;
        }
        head
    };
    let after = after_apply(&head);
    if after == head {
        return Ok(());
    }
    if head.lock.as_ref().is_some_and(|lock| lock.holder == holder) {
        // While the lock is ours nobody adds a revision. Of a first revision nothing older is left.
        if revision.number > 1 {
            store.collect_revisions(revision.number).await?;
        }
        if head.revision == revision.number {
            let kinds_by_namespace = kinds_by_namespace(&after, &revision.inventory);
            store
                .write_home_references(&after, &kinds_by_namespace)
                .await?;
        }
    }
    if put(store, &after, &version).await?.is_none() {
        // Somebody wrote in between; what they wrote stays.
        chain_model::state::store::update_head(store, |head: &mut Head| {
            *head = after_apply(head);
            Ok::<(), ChainUpdateError>(())
        })
        .await?;
    }
    Ok(())
}

async fn put<S: Store>(
    store: &S,
    head: &Head,
    version: &chain_model::state::HeadVersion,
) -> Result<Option<chain_model::state::HeadVersion>, StoreError> {
    match store.put_head(head, version).await? {
        HeadPut::Written(version) => Ok(Some(version)),
        HeadPut::Conflict => Ok(None),
    }
}

fn add_vault_ref(head: &mut Head, vault: &Vault, name: String) {
    if let Some(record) = head.subjects.get_mut(&vault.subject)
        && record.vaults.iter().all(|known| known.name != name)
    {
        record.vaults.push(VaultRef {
            name,
            digest: vault.digest(),
        });
    }
}

fn without_lock(head: &Head) -> Head {
    Head {
        lock: None,
        ..head.clone()
    }
}
