//! Deletes the keys of removed subjects that must never get them back, such as revoked API keys.
//!
//! A chain that has lost its state finds its keys in the Secrets, which do not record that their subject was removed.

use anyhow::Result;
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::Preconditions;
use chain_model::state::{Head, SubjectRecord};
use serde::Deserialize;

use super::Plan;
use crate::transaction;

/// The part of a subject's `extra` that this module reads.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Extra {
    disposable_kinds: Vec<String>,
}

/// Deletes the key Secrets and the records of the removed subjects whose kind the stack lists in `disposableKinds`.
pub(super) async fn delete(plan: &Plan) -> Result<()> {
    let mut subjects = plan.prepared.outcome.subjects.iter();
    let chain = subjects.find(|subject| subject.kind == "chain");
    let extra = chain.and_then(|chain| serde_json::from_str::<Extra>(&chain.extra).ok());
    let kinds = extra.unwrap_or_default().disposable_kinds;
    let is_disposable =
        |record: &SubjectRecord| record.retired && !record.pod && kinds.contains(&record.kind);
    let records = plan.prepared.head.subjects.values();
    let records: Vec<_> = records.filter(|record| is_disposable(record)).collect();
    let (Some(kind), false) = (ApiKind::known("", "Secret"), records.is_empty()) else {
        return Ok(());
    };
    // The records go last, so that the next run completes an interrupted deletion.
    for record in records {
        let connection = plan.chain.clusters.of(&record.cluster)?;
        for secret in &record.vaults {
            let any = Preconditions::default();
            connection
                .delete(&kind, &record.namespace, &secret.name, &any)
                .await?;
        }
    }
    let forget = |head: &mut Head| head.subjects.retain(|_, record| !is_disposable(record));
    Ok(transaction::edit_head(&plan.chain.store, forget).await?)
}
