//! Collects the records that a [`Transaction`] must store to save a new revision of the chain.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::{ChainUpdateError, Prepared};
use crate::exclusive::is_node_port;
use crate::expand::site_of;
use crate::manifest::names::vault_name;
use crate::resolve::Resolved;
use chain_model::state::home_reference::kinds_by_namespace;
use chain_model::state::store::NewVault;
use chain_model::state::{ClusterNamespace, Phase, Store, StoredHead, Vault};
use chain_transaction::{Commit, has_same_records};

impl Prepared {
    /// Returns the cluster and namespace of each subject.
    pub fn locations(&self) -> HashMap<&str, ClusterNamespace<'_>> {
        let subjects = self.outcome.subjects.iter();
        subjects
            .map(|subject| (subject.id.as_str(), site_of(subject)))
            .collect()
    }

    /// Maps each of the chain's namespaces to the object kinds in that namespace. Includes the kinds of old objects that may still need
    /// pruning.
    pub fn kinds_by_namespace(&self) -> BTreeMap<ClusterNamespace<'_>, BTreeSet<String>> {
        let objects = self.revision.inventory.iter().chain(&self.previous);
        kinds_by_namespace(&self.head, objects)
    }

    /// Returns whether a commit would write anything.
    pub fn writes(&self) -> bool {
        let same = self
            .stored
            .as_ref()
            .is_some_and(|stored| stored.head == self.head);
        !same
            || self.changed
            || !self.outcome.vaults.is_empty()
            || self.head.subjects.values().any(|record| record.pending)
            || self.head.phase == Phase::Forming
    }

    /// Fails if another command has changed the state record since [`prepare`](super::prepare) read it.
    pub async fn check_head_unchanged<S: Store>(&self, store: &S) -> Result<(), ChainUpdateError> {
        match (&self.stored, store.load_head().await?) {
            (Some(then), Some(now)) if has_same_records(&then.head, &now.head) => Ok(()),
            (None, None) => Ok(()),
            _ => Err(ChainUpdateError::HeadConflict {
                chain: self.head.chain.clone(),
            }),
        }
    }

    /// Fails if this update would change a chain that Argo CD or Flux manages. An update that only finishes pending work, such as
    /// plugin hooks, is allowed.
    pub fn check_not_from_git(&self) -> Result<(), ChainUpdateError> {
        let is_from_git = |stored: &StoredHead| stored.version.is_from_git();
        if self.changed && self.stored.as_ref().is_some_and(is_from_git) {
            return Err(ChainUpdateError::FromGit {
                chain: self.head.chain.clone(),
            });
        }
        Ok(())
    }

    /// Returns the records to store. Fails if the chain may be changed only through Git. Also fails if the chain has an add-on whose
    /// plugin is not installed.
    pub fn records<'a>(&'a self, resolved: &'a Resolved) -> Result<Commit<'a>, ChainUpdateError> {
        self.check_not_from_git()?;
        if let Some(build) = resolved.placeholders().next() {
            return Err(crate::resolve::outside::not_installed(build).into());
        }
        let (locations, home) = (
            self.locations(),
            ClusterNamespace::home(&resolved.namespace),
        );
        let placed = |vault: &'a Vault| NewVault {
            location: locations
                .get(vault.subject.as_str())
                .copied()
                .unwrap_or(home),
            name: vault_name(&resolved.chain, &vault.subject, vault.version),
            vault,
        };
        // Identify the unique values (claims) that need no further check for conflicts with other chains. These are the values that
        // this chain already holds, and all node ports. The API server itself assigns each node port only once.
        let is_settled = |claim: &String| {
            is_node_port(claim) || (self.head.revision > 0 && self.head.claims.contains(claim))
        };
        Ok(Commit {
            base: self.stored.as_ref().map(|stored| &stored.head),
            head: &self.head,
            revision: &self.revision,
            public: &self.outcome.public,
            folders: resolved
                .folders
                .packed
                .values()
                .map(|folder| &folder.archive[..])
                .chain(self.builds.iter().map(Vec::as_slice))
                .collect(),
            vaults: self.outcome.vaults.iter().map(placed).collect(),
            found: self.outcome.found.iter().map(placed).collect(),
            claims: &self.claims,
            contested: self
                .claims
                .iter()
                .filter(|claim| !is_settled(claim))
                .cloned()
                .collect(),
            previous: &self.previous,
            phase: self.phase,
            fingerprint: self.outcome.fingerprint.as_deref(),
        })
    }
}
