//! Refuses to change a chain whose key Secrets are missing, before anything is written.

use std::collections::BTreeSet;

use super::{ChainContext, StoredError};
use crate::Progress;
use crate::consent::Step;
use crate::event::stored::MissingKeys;
use crate::event::stored::StoredEvent;
use anyhow::Result;
use chain_cluster::labels::{NODE, label, meta};
use chain_cluster::vaults::{KnownSecrets, LostVault, restore_hint};
use chain_cluster::{Clusters, Connection, mounted_keys};
use chain_diagnostic::{Diagnose, Diagnostic, diagnostic, indented, suggest, text};
use chain_model::state::Head;
use chain_render::chain_update::Prepared;
use chain_render::manifest::Finished;
use serde_json::Value;

impl MissingKeys {
    /// Explains how to restore the Secrets from a backup.
    pub fn restore_hint(&self) -> String {
        restore_hint(&self.lost)
    }
}

impl Diagnose for MissingKeys {
    fn diagnose(&self) -> Diagnostic {
        diagnostic!(
            "keys of chain `{}` are missing:{}",
            self.chain,
            indented(self.lost.iter().map(LostVault::to_string))
        )
    }
}

/// Fails if one of the chain's key Secrets is missing. Does not read any private key.
///
/// In two cases, a missing Secret causes only a warning. The first is a change that only stops pods (`stops` is true). The second is a
/// chain that was restored from a backup that did not contain the Secret.
pub fn check(secrets: &KnownSecrets, head: &Head, stops: bool, progress: &Progress) -> Result<()> {
    let chain = &head.chain;
    for place in &secrets.forbidden_namespaces() {
        progress.emit(StoredEvent::KeysUnchecked { chain, place });
    }
    let (chain, lost) = (chain.clone(), secrets.lost(head));
    if lost.is_empty() {
        return Ok(());
    }
    let is_new = |lost: &LostVault| !head.unsaved_keys(&lost.subject).contains(&lost.name);
    let is_refused = !stops && lost.iter().any(is_new);
    let keys = MissingKeys { chain, lost };
    if is_refused {
        return Err(StoredError::KeysMissing { keys }.into());
    }
    progress.emit(StoredEvent::KeysMissing(&keys));
    Ok(())
}

/// Returns whether any of these nodes owns or mounts a lost key Secret.
pub(crate) fn are_needed(
    lost: &[LostVault],
    prepared: &Prepared,
    nodes: &BTreeSet<String>,
) -> bool {
    let subjects = prepared
        .outcome
        .subjects
        .iter()
        .filter(|subject| nodes.contains(&subject.id));
    let names: BTreeSet<&str> = subjects
        .filter_map(|subject| Some(subject.workload.as_ref()?.split_once('/')?.1))
        .collect();
    let workloads = prepared
        .objects
        .iter()
        .filter(|object| object.id().group == "apps" && names.contains(object.id().name.as_str()));
    let workloads: Vec<_> = workloads.map(Finished::object).collect();
    lost.iter().any(|lost| {
        nodes.contains(&lost.subject)
            || workloads
                .iter()
                .any(|workload| mounted_keys::uses(&workload.value, &lost.name))
    })
}

/// Returns the key Secrets that are missing now.
pub async fn lost(chain: &ChainContext) -> Result<Vec<LostVault>> {
    let secrets = KnownSecrets::list(&chain.clusters, &chain.head).await?;
    Ok(secrets.lost(&chain.head))
}

/// Finds the running pods that still have the files of a lost Secret mounted. Returns a connection to the Secret's namespace, and these
/// pods.
pub async fn holders(
    clusters: &Clusters,
    head: &Head,
    lost: &LostVault,
) -> Result<(Connection, Vec<Value>)> {
    let record = head
        .subjects
        .get(&lost.subject)
        .cloned()
        .unwrap_or_default();
    let place = record.location();
    let connection = clusters.of(place.cluster)?.in_namespace(place.namespace);
    let pods = mounted_keys::holders(&connection, &head.chain, &lost.name).await?;
    Ok((connection, pods))
}

/// Checks whether a change would destroy the last copy of some private keys. After a key Secret is lost, its keys exist only in the running
/// pods that mount it. If the change stops all of these pods, returns a step for the data-loss guard to approve.
///
/// The callback `stops` receives a pod's label `chain.dev/node`, and returns whether the change stops that pod.
pub async fn last_copies(
    (clusters, head): (&Clusters, &Head),
    lost: &[LostVault],
    stops: impl Fn(&str) -> bool,
) -> Result<Option<Step>> {
    let mut step = Step::deletion("stopping these pods", Vec::new());
    for lost in lost {
        let (_, pods) = holders(clusters, head, lost).await?;
        let Some(pod) = pods
            .first()
            .filter(|_| pods.iter().all(|pod| stops(label(pod, NODE))))
        else {
            continue;
        };
        step.effects.push(format!(
            "deletes pod {}, which still has the keys of the lost secret/{}",
            meta(pod, "name"),
            lost.name
        ));
        step.copies
            .add_last(format!("the keys of {}", lost.subject));
        let repair = suggest!("repair", label(pod, NODE), "--chain", head.chain);
        step.remedies.push(text!(
            "to recreate the Secret from the pod first, run: {repair}"
        ));
    }
    Ok((!step.effects.is_empty()).then_some(step))
}
