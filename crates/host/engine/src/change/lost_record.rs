//! Recreates a chain whose key Secrets were restored without its state ConfigMap. The new state record looks like the result of an
//! interrupted `create`, so the next attempt completes the chain.

use std::collections::BTreeSet;

use anyhow::Result;
use chain_cluster::ClusterError;
use chain_cluster::lost_record::{FoundVault, adopt, find, find_objects, places_of};
use chain_model::state::{Head, HeadVersion, Phase, Store as _, StoredHead};
use chain_render::chain_update::{ChainUpdateError, Verb};

use super::{ChangeError, Plan};
use crate::Progress;
use crate::event::change::ChangeEvent;

/// Searches for leftover key Secrets that belong to a chain with this name. Searches only if the chain has no state ConfigMap.
pub(super) fn find_keys_without_state(
    plan: &Plan,
) -> impl Future<Output = Result<Vec<FoundVault>, ClusterError>> + use<> {
    let head = &plan.prepared.head;
    let (clusters, chain) = (plan.chain.clusters.clone(), head.chain.clone());
    let places = plan.prepared.stored.is_none().then(|| places_of(head));
    async move { find(&clusters, &chain, &places.unwrap_or_default()).await }
}

/// Refuses to give new keys to the workloads or volumes of a chain with this name. `--adopt` may take a PVC, but no workload, because
/// its pod has the last copy of the keys.
pub(super) async fn check_objects_without_keys(plan: &Plan) -> Result<()> {
    let (head, options) = (&plan.prepared.head, &plan.request.options);
    if plan.prepared.stored.is_some() {
        return Ok(());
    }
    let found = match find_objects(&plan.chain.clusters, &head.chain, &places_of(head)).await {
        // The failed preflight checks list all missing permissions.
        Err(_) if !options.adopt => return Ok(()),
        found => found?,
    };
    let object = found
        .into_keys()
        .rfind(|id| id.group == "apps" || !options.adopt);
    // If the state exists now, another command is creating the chain.
    match object {
        Some(object) if plan.chain.store.load_head().await?.is_none() => {
            let chain = head.chain.clone();
            Err(ChangeError::KeysAndStateLost { chain, object }.into())
        }
        _ => Ok(()),
    }
}

/// Fails if the chain cannot be recreated from these key Secrets.
pub(super) async fn check_keys_without_state(plan: &Plan, keys: &[FoundVault]) -> Result<()> {
    let chain = plan.prepared.head.chain.clone();
    if plan.chain.store.load_head().await?.is_some() {
        // Report a conflict. The state exists now, so another command is creating the chain and has written these key Secrets.
        return Err(ChainUpdateError::HeadConflict { chain }.into());
    }
    let uids: BTreeSet<&str> = keys.iter().map(|key| key.chain_uid.as_str()).collect();
    let needed = plan.prepared.outcome.vaults.iter();
    let mut subjects: Vec<String> = needed
        .map(|vault| vault.subject.clone())
        .filter(|id| !keys.iter().any(|key| key.subject == *id))
        .collect();
    if uids.len() == 1 && subjects == ["chain"] && !Box::pin(needs_new_keys(plan, keys)).await? {
        subjects.clear();
    }
    let refusal = match uids.len() {
        count @ 2.. => ChangeError::KeysOfSeveralChains { chain, count },
        _ if !subjects.is_empty() => ChangeError::KeysIncomplete { chain, subjects },
        _ if plan.request.options.dry_run => ChangeError::StateLost(chain),
        _ => return Ok(()),
    };
    Err(refusal.into())
}

/// Returns whether the plugins would generate keys in addition to the existing `keys`. This can happen if a later plugin release
/// generates a chain-wide key only for new chains.
async fn needs_new_keys(plan: &Plan, keys: &[FoundVault]) -> Result<bool> {
    let head = recreated_head(&plan.prepared.head, keys);
    let store = plan.chain.store.clone().with_uid(&head.uid);
    let version = HeadVersion::of("", &head);
    let options = plan.request.prepare_options(&plan.chain.records);
    let stored = Some(StoredHead { head, version });
    let prepared = plan
        .request
        .prepare_from(stored, &store, Verb::Apply, &options);
    Ok(!prepared.await?.outcome.vaults.is_empty())
}

/// Writes the state record of the chain that these key Secrets belong to.
pub(super) async fn recreate_head(
    plan: &Plan,
    keys: &[FoundVault],
    progress: &Progress,
) -> Result<()> {
    let head = recreated_head(&plan.prepared.head, keys);
    let command = &plan.request.command;
    if !crate::transaction::create(
        &plan.chain.store,
        head.clone(),
        &command.name,
        command.user.clone(),
    )
    .await?
    {
        return Err(ChainUpdateError::HeadConflict { chain: head.chain }.into());
    }
    progress.emit(ChangeEvent::StateRecreated(&head.chain));
    Ok(())
}

/// Builds the state record for a chain whose key Secrets exist. The record does not list these Secrets yet.
fn recreated_head(new: &Head, vaults: &[FoundVault]) -> Head {
    let mut head = new.clone();
    head.phase = Phase::Forming;
    head.lock = None;
    let births = || {
        vaults
            .iter()
            .filter_map(|vault| Some((vault, vault.birth?)))
    };
    if let Some(first) = vaults.first() {
        head.uid.clone_from(&first.chain_uid);
    }
    if let Some((_, birth)) = births().next() {
        head.born_ms = birth.chain_ms;
    }
    for (id, record) in &mut head.subjects {
        record.pending = true;
        record.born_ms = head.born_ms;
        if let Some((_, birth)) = births().find(|(vault, _)| vault.subject == *id) {
            (record.born_ms, record.ordinal) = (birth.subject_ms, birth.ordinal);
        }
    }
    adopt(&mut head, vaults);
    head.mark_outdated_spec(true);
    head
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_cluster::lost_record::Birth;

    #[test]
    fn subjects_with_keys_keep_their_identity() {
        let new: Head = serde_json::from_value(serde_json::json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "new", "chain": "c", "stack": "s", "release": "r",
            "phase": "forming", "next": {}, "bornMs": 100, "revision": 0, "subjects": {
                "chain": {"kind": "chain", "ordinal": 0, "bornMs": 100, "namespace": "n"},
                "node/a": {"kind": "node", "ordinal": 0, "bornMs": 100, "namespace": "n"},
            },
        }))
        .unwrap();
        let birth = Birth {
            chain_ms: 7,
            subject_ms: 9,
            ordinal: 3,
        };
        let vault = FoundVault {
            secret: chain_model::state::VaultRef {
                name: "c-vault-a-1".to_owned(),
                digest: String::new(),
            },
            place: (String::new(), "n".to_owned()),
            subject: "node/a".to_owned(),
            chain_uid: "old".to_owned(),
            birth: Some(birth),
        };
        let head = recreated_head(&new, &[vault]);
        let of = |id: &str| (head.subjects[id].born_ms, head.subjects[id].ordinal);
        assert_eq!((head.uid.as_str(), head.born_ms), ("old", 7));
        assert_eq!((of("chain"), of("node/a")), ((7, 0), (9, 3)));
        assert!(head.subjects.values().all(|record| record.pending));
    }
}
