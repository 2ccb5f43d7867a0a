//! A new chain whose keys are there already: somebody restored its Secrets and not its record. It is formed again from
//! them, as a run that was interrupted before it wrote the record is finished by the next one.

use std::collections::BTreeSet;

use anyhow::bail;

use super::ClusterRun;
use crate::commands::shared::change::{DryRun, Goal};
use chain_cluster::ClusterError;
use chain_cluster::lost_record::{FoundVault, find};
use chain_model::state::{Head, HeadCreation, Phase, Store as _};
use chain_process::suggestion::Suggestion;
use chain_render::chain_update::ChainUpdateError;

/// The end of an attempt that has written the head of such a chain: the next one goes on from there.
#[derive(Debug, thiserror::Error)]
#[error("the chain's state ConfigMap was lost and is being recreated")]
pub(in crate::commands::shared::change) struct FormedAgain;

impl ClusterRun<'_> {
    /// The vaults of a chain of this name, where it has no record.
    pub(super) fn vaults_without_record(
        &self,
    ) -> impl Future<Output = Result<Vec<FoundVault>, ClusterError>> + use<> {
        let head = &self.prepared.head;
        let (clusters, chain) = (self.clusters.clone(), head.chain.clone());
        let places = head.subjects.values().map(|it| {
            let place = it.location();
            (place.cluster.to_owned(), place.namespace.to_owned())
        });
        let places: BTreeSet<(String, String)> =
            places.filter(|_| self.prepared.stored.is_none()).collect();
        async move { find(&clusters, &chain, &places).await }
    }

    /// Writes the head of the chain to which these vaults belong.
    ///
    /// # Errors
    /// Always, [`FormedAgain`] if it was written.
    pub(super) async fn form_again(&self, vaults: &[FoundVault]) -> anyhow::Result<()> {
        let chain = &self.prepared.head.chain;
        let conflict = || ChainUpdateError::HeadConflict {
            chain: chain.clone(),
        };
        if self.store.load_head().await?.is_some() {
            // Another run makes the chain just now, and has written keys.
            return Err(conflict().into());
        }
        let uids: BTreeSet<&str> = vaults.iter().map(|it| it.chain_uid.as_str()).collect();
        if uids.len() > 1 {
            bail!(
                "found key Secrets of {} different chains named `{chain}`, but no state ConfigMap\nhint: delete the \
                 Secrets that you do not need, or choose another name; to list them, run: {}",
                uids.len(),
                Suggestion::kubectl(["get", "secrets", "-L", "chain.dev/uid", "-l"])
                    .with([format!("chain.dev/chain={chain}")])
            );
        }
        let wanted = self.prepared.outcome.vaults.iter();
        let missing: Vec<&str> = wanted
            .map(|it| it.subject.as_str())
            .filter(|id| !vaults.iter().any(|it| it.subject == *id))
            .collect();
        if !missing.is_empty() {
            bail!(
                "found key Secrets of chain `{chain}` but no state ConfigMap, and the keys of {} are missing\nhint: restore \
                 those Secrets too, or specify only the nodes that the chain had when it was saved; you can add nodes afterward",
                missing.join(", ")
            );
        }
        if self.change.dry_run != DryRun::None || matches!(self.change.goal, Goal::Diff) {
            bail!(
                "found key Secrets of chain `{chain}` but no state ConfigMap\nhint: to recreate the chain with these keys, run \
                 the `create` or `apply` command without --dry-run"
            );
        }
        let head = formed_again(&self.prepared.head, vaults);
        if let HeadCreation::Exists(_) = self.store.create_head(&head).await? {
            return Err(conflict().into());
        }
        self.printer.note(&format!(
            "found key Secrets of chain {chain} but no state ConfigMap; recreating the chain with these keys"
        ));
        Err(FormedAgain.into())
    }
}

/// The head of a chain whose vaults were written and are not listed yet.
fn formed_again(new: &Head, vaults: &[FoundVault]) -> Head {
    let mut head = new.clone();
    head.phase = Phase::Forming;
    head.lock = None;
    let births = || vaults.iter().filter_map(|it| Some((it, it.birth?)));
    if let Some(first) = vaults.first() {
        head.uid.clone_from(&first.chain_uid);
    }
    if let Some((_, birth)) = births().next() {
        head.born_ms = birth.chain_ms;
    }
    for (id, record) in &mut head.subjects {
        record.pending = true;
        record.born_ms = head.born_ms;
        if let Some((_, birth)) = births().find(|(it, _)| it.subject == *id) {
            (record.born_ms, record.ordinal) = (birth.subject_ms, birth.ordinal);
        }
    }
    head
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_cluster::lost_record::Birth;

    #[test]
    fn who_has_keys_is_who_it_was() {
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
            subject: "node/a".to_owned(),
            chain_uid: "old".to_owned(),
            birth: Some(birth),
        };
        let head = formed_again(&new, &[vault]);
        let of = |id: &str| (head.subjects[id].born_ms, head.subjects[id].ordinal);
        assert_eq!((head.uid.as_str(), head.born_ms), ("old", 7));
        assert_eq!((of("chain"), of("node/a")), ((7, 0), (9, 3)));
        assert!(head.subjects.values().all(|it| it.pending));
    }
}
