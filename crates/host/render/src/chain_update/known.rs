//! Reads a run's inputs from the store: the last revision, the secrets that new subjects need, and any key Secrets left by an
//! interrupted run.

use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::diagnostic;
use futures::stream::{self, StreamExt as _};

use super::{ChainUpdateError, MAX_CONCURRENT};
use crate::manifest::names::vault_name;
use crate::resolve::Resolved;
use crate::run::Renewal;
use chain_model::state::{
    Head, Inventory, PublicData, Revision, Store, StoreError, SubjectRecord, Vault,
};
use chain_operate::secrets::Secrets;
use chain_runtime::contract::Subject;

/// Loads the last revision and its public data. Both are empty if the chain has no revision yet.
pub(super) async fn load_last_revision<S: Store>(
    store: &S,
    head: &Head,
) -> Result<(Option<Revision>, PublicData), StoreError> {
    if head.revision == 0 {
        return Ok((None, PublicData::default()));
    }
    let revision = store.read_revision(head.revision).await?;
    let public = store.read_public(&revision.public).await?;
    Ok((Some(revision), public))
}

/// Lists the Kubernetes objects that earlier updates may have left in the cluster. These are the objects of the last revision, and of
/// any older revision that has not been pruned yet.
pub(super) async fn unpruned_objects<S: Store>(
    store: &S,
    head: &Head,
    last: Option<&Revision>,
) -> Result<Inventory, StoreError> {
    let mut all: Inventory = last.map(|last| last.inventory.clone()).unwrap_or_default();
    if head.applied < head.revision {
        for number in store.list_revisions().await? {
            if number >= head.applied && number < head.revision {
                all.extend(store.read_revision(number).await?.inventory);
            }
        }
    }
    Ok(all)
}

/// Loads the secrets that plugins need to generate or renew keys and certificates. For example, a plugin needs an organization's CA key
/// to sign the certificate of a new node. For each new or renewed subject, the function therefore loads the secrets of its ancestors.
/// If there is no such subject, it reads no Secret.
pub(super) async fn ancestor_secrets<S: Store>(
    store: &S,
    head: &Head,
    subjects: &[Subject],
    found: &[Vault],
    renew: &Renewal,
) -> Result<Secrets, ChainUpdateError> {
    let parents: BTreeMap<&str, Option<&str>> = subjects
        .iter()
        .map(|subject| (subject.id.as_str(), subject.parent.as_deref()))
        .collect();
    let mut wanted = BTreeSet::new();
    let concerned =
        |(id, record): &(&String, &SubjectRecord)| record.pending || renew.contains_key(*id);
    for (id, _) in head.subjects.iter().filter(concerned) {
        if renew.contains_key(id) {
            wanted.insert(id.as_str());
        }
        let above = |id: &&str| parents.get(*id).copied().flatten();
        wanted.extend(std::iter::successors(above(&id.as_str()), above).take(16));
    }
    let mut secrets = Secrets::default();
    for id in wanted {
        let Some(record) = head.subjects.get(id) else {
            continue;
        };
        for listed in &record.vaults {
            let vault = head.read_vault(store, id, listed).await?;
            secrets.add(&vault);
        }
    }
    for vault in found {
        secrets.add(vault);
    }
    Ok(secrets)
}

/// Finds the Secrets with private keys that an interrupted run has already written. Searches only for subjects that are marked as
/// `pending`.
pub(super) async fn find_vaults<S: Store>(
    store: &S,
    resolved: &Resolved,
    head: &Head,
    before: Option<&Head>,
) -> Result<Vec<Vault>, ChainUpdateError> {
    let Some(before) = before else {
        return Ok(Vec::new());
    };
    let pending = before.subjects.iter().filter(|(_, record)| record.pending);
    let work = pending.map(|(id, record)| async move {
        // Read every version of the subject's key Secret, not only the first. If the chain's state was lost, later versions may hold
        // renewed keys or certificates.
        let mut found = Vec::new();
        loop {
            let version = u32::try_from(record.vaults.len() + found.len())
                .unwrap_or(u32::MAX)
                .saturating_add(1);
            let name = vault_name(&resolved.chain, id, version);
            match store.find_vault(record.location(), &name).await? {
                Some(vault) if vault.chain_uid != head.uid || vault.subject != *id => {
                    return Err(ChainUpdateError::ForeignVault {
                        name,
                        subject: id.clone(),
                    });
                }
                Some(vault) => found.push(vault),
                None => return Ok(found),
            }
        }
    });
    let found: Vec<Result<Vec<Vault>, ChainUpdateError>> =
        stream::iter(work).buffered(MAX_CONCURRENT).collect().await;
    let mut all = Vec::new();
    for vaults in found {
        all.extend(vaults?);
    }
    Ok(all)
}

/// Fails if the chain's revisions are lost and a private key has been rotated. Rebuilding the revisions from the new key would produce
/// a different genesis block.
pub(super) fn check_original_keys(
    last: Option<&Revision>,
    found: &[Vault],
) -> Result<(), ChainUpdateError> {
    let is_replaced = |vault: &&Vault| {
        vault
            .items
            .keys()
            .any(|(_, _, name)| name.starts_with(chain_plugin_sdk::rotate::STAGED))
    };
    match found.iter().find(is_replaced) {
        Some(vault) if last.is_none() => Err(ChainUpdateError::Fixed(diagnostic!(
                "the chain's revisions are missing, and cannot be rebuilt because a key of {} was replaced",
                vault.subject
            ).hint("restore the chain from a backup"))),
        _ => Ok(()),
    }
}
