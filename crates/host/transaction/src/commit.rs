//! Writes a revision in an order that is safe if the process is killed: first the state record with the new subjects, then the reference
//! `ConfigMaps` in other namespaces, then the key Secrets and the revision. The last write updates the state record to refer to those key
//! Secrets and that revision.

use std::collections::BTreeSet;

use chain_diagnostic::Diagnose;
use futures::future::{try_join, try_join3};

use crate::{Transaction, WhenBusy};
use chain_model::state::home_reference::kinds_by_namespace;
use chain_model::state::lock::{LockError, LockRequest};
use chain_model::state::store::NewVault;
use chain_model::state::{
    CurrentHolder, Head, Inventory, ObjectId, Phase, PublicData, Revision, Store, StoreError,
    VaultCreation, VaultRef,
};

/// Everything that must be written to store a new revision of a chain.
pub struct Commit<'a> {
    /// The state record that was read before the revision was rendered. `None` for a new chain.
    pub base: Option<&'a Head>,
    /// The updated state record, which includes the new subjects.
    pub head: &'a Head,
    /// The revision. It is written only if its number is new.
    pub revision: &'a Revision,
    /// The public data of the revision.
    pub public: &'a PublicData,
    /// The archives of the folders that the revision uses.
    pub folders: Vec<&'a [u8]>,
    /// The key Secrets to create.
    pub vaults: Vec<NewVault<'a>>,
    /// The key Secrets from an interrupted command. They already exist, but the state record does not list them yet.
    pub found: Vec<NewVault<'a>>,
    /// The resources that this chain reserves, such as node ports. No other chain may use them.
    pub claims: &'a BTreeSet<String>,
    /// The reserved resources that must be checked for conflicts with other chains.
    pub contested: BTreeSet<String>,
    /// The objects of earlier revisions that may still exist.
    pub previous: &'a Inventory,
    /// The chain's life cycle phase after the commit.
    pub phase: Phase,
    /// The chain's fingerprint.
    pub fingerprint: Option<&'a str>,
}

/// Why a revision was not stored.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum CommitError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Lock(#[from] LockError),
    #[error("chain `{0}` has changed since it was read")]
    Conflict(String),
    #[error("{:?} is claimed by chain `{}`", .0.claim, .0.chain)]
    Claimed(CurrentHolder),
    #[error("key Secret `{name}` of {subject} belongs to another chain")]
    ForeignVault { name: String, subject: String },
}

impl Commit<'_> {
    /// Returns the state record for the first write of the commit. It lists the subjects and the reserved resources of both the previous
    /// revision and the new revision.
    pub fn first_head(&self) -> Head {
        let mut head = self.head.clone();
        let claims: BTreeSet<&String> = self.head.claims.iter().chain(self.claims).collect();
        head.claims = claims.into_iter().cloned().collect();
        if let Some(base) = self.base {
            self.copy_retirement(base, &mut head);
        }
        head
    }

    /// Copies two fields from one state record to another: `retired`, and the hooks that are `due`. Copies them only for the subjects that
    /// this revision removes.
    fn copy_retirement(&self, from: &Head, to: &mut Head) {
        for (id, _) in self
            .head
            .subjects
            .iter()
            .filter(|(_, record)| record.retired)
        {
            if let (Some(from), Some(to)) = (from.subjects.get(id), to.subjects.get_mut(id)) {
                to.retired = from.retired;
                to.due.clone_from(&from.due);
            }
        }
    }

    /// Locks the chain, or creates its state record. Nothing renews this lock, so use it only for a short write.
    pub async fn begin<S: Store>(
        &self,
        store: &S,
        request: LockRequest,
    ) -> Result<Transaction, CommitError> {
        if self.base.is_some() {
            return Ok(Transaction::begin(store, request, WhenBusy::Fail).await?);
        }
        Transaction::create(store, request, self.first_head())
            .await?
            .ok_or_else(|| self.conflict())
    }

    /// Stores the revision and immediately marks it as applied. Acquires and releases the lock itself. Use this for a chain that is not in
    /// a cluster, such as a chain in an output folder.
    pub async fn store<S: Store>(
        &self,
        store: &S,
        request: LockRequest,
    ) -> Result<(), CommitError> {
        let transaction = self.begin(store, request).await?;
        let storing = async {
            transaction.commit(store, self).await?;
            Ok(transaction.mark_applied(store, self.revision).await?)
        };
        transaction.end_after(store, storing).await
    }

    fn conflict(&self) -> CommitError {
        CommitError::Conflict(self.head.chain.clone())
    }

    fn objects(&self) -> impl Iterator<Item = &ObjectId> {
        self.revision.inventory.iter().chain(self.previous)
    }

    /// Makes the final changes to the state record. Adds the new key Secrets, sets the current revision, and marks the removed subjects as
    /// `retired`.
    fn complete(&self, head: &mut Head) {
        self.copy_retirement(self.head, head);
        for NewVault { name, vault, .. } in self.found.iter().chain(&self.vaults) {
            if let Some(record) = head.subjects.get_mut(&vault.subject)
                && record.vaults.iter().all(|known| known.name != *name)
            {
                let (name, digest) = (name.clone(), vault.digest());
                record.vaults.push(VaultRef { name, digest });
            }
        }
        for record in head.subjects.values_mut() {
            record.pending = false;
        }
        head.revision = self.revision.number;
        head.phase = self.phase;
        head.fingerprint = self.fingerprint.map(str::to_owned);
        head.claims = self.claims.iter().cloned().collect();
        head.group_kinds = self.objects().map(ObjectId::group_kind).collect();
    }
}

impl Transaction {
    /// Performs the first writes of [`commit`](Self::commit). Adds the new subjects and reserved resources to the state record. Then writes
    /// a reference `ConfigMap` to each of the chain's secondary namespaces.
    pub async fn claim<S: Store>(&self, store: &S, commit: &Commit<'_>) -> Result<(), CommitError> {
        let first = commit.first_head();
        if let Some(base) = commit.base {
            let claiming = self.update(store, |head| {
                if !has_same_records(head, base) && !has_same_records(head, &first) {
                    return Err(commit.conflict());
                }
                *head = rebase(first.clone(), base, head);
                Ok(())
            });
            claiming.await?;
        }
        let kinds = kinds_by_namespace(&first, commit.objects());
        Ok(store.write_home_references(&first, &kinds).await?)
    }

    /// Stores a revision and its keys. Fails if the state has changed since the revision was rendered.
    pub async fn commit<S: Store>(
        &self,
        store: &S,
        commit: &Commit<'_>,
    ) -> Result<(), CommitError> {
        self.claim(store, commit).await?;
        let records = async {
            if commit.revision.number > commit.head.revision {
                self.add_records(store, &commit.folders, &[commit.public], &[commit.revision])
                    .await?;
            }
            Ok(())
        };
        let claims = async {
            if commit.contested.is_empty() {
                return Ok(());
            }
            let holder = store
                .find_claim_holder(commit.head, &commit.contested)
                .await?;
            holder.map_or(Ok(()), |holder| Err(CommitError::Claimed(holder)))
        };
        let written = try_join3(self.add_vaults(store, &commit.vaults), records, claims).await;
        if let Err(CommitError::Claimed(_)) = &written {
            // Release the resources that this commit has just reserved. If two chains compete for the same resource, such as a node port,
            // one of them can then succeed in its next attempt.
            self.edit(store, |head| head.claims.clone_from(&commit.head.claims))
                .await?;
        }
        written?;
        Ok(self.edit(store, |head| commit.complete(head)).await?)
    }

    /// Writes folder archives, public data and revisions. These records have no effect until the state record refers to them.
    pub async fn add_records<S: Store>(
        &self,
        store: &S,
        folders: &[&[u8]],
        public: &[&PublicData],
        revisions: &[&Revision],
    ) -> Result<(), LockError> {
        let data = async {
            for archive in folders {
                self.check(store).await?;
                store.write_folder(archive).await?;
            }
            for data in public {
                self.check(store).await?;
                store.write_public(data).await?;
            }
            Ok(())
        };
        let revisions = async {
            for revision in revisions {
                self.check(store).await?;
                store.write_revision(revision).await?;
            }
            Ok(())
        };
        try_join(data, revisions).await.map(drop)
    }

    /// Creates key Secrets. Fails if a Secret with the same name already exists with different content.
    pub async fn add_vaults<S: Store>(
        &self,
        store: &S,
        vaults: &[NewVault<'_>],
    ) -> Result<(), CommitError> {
        self.check(store).await?;
        for (NewVault { name, vault, .. }, result) in
            vaults.iter().zip(store.create_vaults(vaults).await?)
        {
            if let VaultCreation::Exists(existing) = result
                && existing.digest() != vault.digest()
            {
                let (name, subject) = (name.clone(), vault.subject.clone());
                return Err(CommitError::ForeignVault { name, subject });
            }
        }
        Ok(())
    }

    /// Overwrites a key Secret in order to erase its private keys. The state record must already list the Secret as erased.
    pub async fn replace_vault<S: Store>(
        &self,
        store: &S,
        new: &NewVault<'_>,
    ) -> Result<(), LockError> {
        self.check(store).await?;
        Ok(store.replace_vault(new).await?)
    }

    /// Records that the objects of a revision are applied and pruned, and deletes obsolete revisions.
    pub async fn mark_applied<S: Store>(
        &self,
        store: &S,
        revision: &Revision,
    ) -> Result<(), LockError> {
        let head = self.read(store).await?.head;
        let kinds: BTreeSet<String> = revision
            .inventory
            .iter()
            .map(ObjectId::group_kind)
            .collect();
        if head.revision != revision.number
            || (head.applied == revision.number && head.group_kinds == kinds)
        {
            return Ok(());
        }
        self.trim_history(store, revision.number).await?;
        store
            .write_home_references(&head, &kinds_by_namespace(&head, &revision.inventory))
            .await?;
        let marking = self.edit(store, |head| {
            head.applied = revision.number;
            head.group_kinds.clone_from(&kinds);
        });
        marking.await
    }

    /// Deletes the old revisions that are no longer needed. `applied` is the number of the revision that was just applied.
    pub async fn trim_history<S: Store>(&self, store: &S, applied: u32) -> Result<(), LockError> {
        if applied > 1 {
            self.check(store).await?;
            store.collect_revisions(applied).await?;
        }
        Ok(())
    }
}

/// Returns whether two state records are equal, apart from the fields that may change concurrently. These fields are the lock and each
/// subject's `state` map.
pub fn has_same_records(one: &Head, other: &Head) -> bool {
    let records = |head: &Head| {
        let mut head = head.clone();
        head.lock = None;
        head.subjects
            .values_mut()
            .for_each(|record| record.state.clear());
        head
    };
    records(one) == records(other)
}

/// Merges concurrent changes into the state record that is about to be written (`wanted`). Takes the lock from `latest`. Also takes each
/// entry of a subject's `state` map that differs between `base` and `latest`.
fn rebase(mut wanted: Head, base: &Head, latest: &Head) -> Head {
    wanted.lock.clone_from(&latest.lock);
    for (id, before) in &base.subjects {
        let Some(now) = latest.subjects.get(id) else {
            continue;
        };
        for key in before.state.keys().chain(now.state.keys()) {
            if before.state.get(key) != now.state.get(key) {
                wanted.set_mark(id, key, now.state.get(key).cloned());
            }
        }
    }
    wanted
}
