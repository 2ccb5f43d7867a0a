//! Checks that the restored nodes can reach their external keys. These private keys are in a secret store or a hardware token, so a backup
//! does not contain them.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use chain_cluster::volume_pod::check_keys;
use chain_diagnostic::{Diagnose, diagnostic, indented};
use chain_model::finding::Code;
use chain_model::state::external_keys::{self, ExternalKey};
use futures::{StreamExt as _, TryStreamExt as _, stream};

use crate::backup::volumes;
use chain_engine::event::change::ChangeEvent;
use chain_engine::stored::ChainContext;
use chain_engine::{Engine, Progress};

/// The maximum number of temporary pods that check keys at the same time. Each pod requests as much CPU and memory as the node that it
/// checks.
const MAX_CONCURRENT: usize = 4;

/// Nodes cannot reach their keys.
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("the restored nodes cannot reach these keys:{}", indented(.0))]
#[hint(
    "no data was restored yet; give the namespace access to the keys, and run the command \
     again"
)]
#[hint("to restore the chain with these nodes stopped, add -y")]
pub struct UnreachableKeys(Vec<String>);

/// Warns if the chain has private keys that exist only in an external store. Backups do not contain these keys.
pub(crate) fn report_unsaved(chain: &ChainContext, progress: &Progress) {
    let mut keys = external_keys::list(&chain.public);
    keys.retain(|key| {
        chain
            .head
            .only_external_keys(&key.subject)
            .contains(&key.name)
    });
    if !keys.is_empty() {
        let message = diagnostic!(
            "the backup lacks these external keys:{}",
            indented(keys.iter().map(ToString::to_string))
        );
        let hint =
            "back them up with the tools of their store; a restored node needs access to its key"
                .to_owned();
        progress.emit(ChangeEvent::PreflightWarning(
            &Code::ExternalKeys.warning(message).hint(hint),
        ));
    }
}

/// Returns the IDs of the `nodes` that cannot reach their external keys. If there are such nodes, fails unless the user has chosen to
/// continue anyway.
pub(super) async fn check(
    engine: &Engine,
    chain: &ChainContext,
    nodes: &BTreeSet<String>,
    timeout: Duration,
    progress: &Progress,
) -> Result<BTreeSet<String>> {
    report_unsaved(chain, progress);
    let problem = async |key: ExternalKey| -> Result<Option<(ExternalKey, String)>> {
        let node = chain
            .nodes()
            .find(|node| node.id == key.subject && nodes.contains(&node.id));
        let Some((node, service)) = node.zip(
            chain
                .services
                .iter()
                .find(|service| service.key() == key.service),
        ) else {
            return Ok(None);
        };
        let (connection, workload) = volumes::workload(chain, node).await?;
        let problem = Box::pin(check_keys(
            &connection,
            (&workload, &chain.head.uid),
            &service.plugin.descriptor.container,
            timeout,
        ))
        .await?;
        Ok(problem.map(|problem| (key, problem)))
    };
    let checks = stream::iter(external_keys::list(&chain.public)).map(problem);
    let found: Vec<_> = checks.buffered(MAX_CONCURRENT).try_collect().await?;
    let (ids, lines): (BTreeSet<String>, Vec<String>) = found
        .into_iter()
        .flatten()
        .map(|(key, problem)| (key.subject.clone(), format!("{key}: {problem}")))
        .unzip();
    if !lines.is_empty() {
        if !engine.consent.yes {
            return Err(UnreachableKeys(lines).into());
        }
        let message = diagnostic!("these nodes stay stopped:{}", indented(&lines));
        progress.emit(ChangeEvent::PreflightWarning(
            &Code::ExternalKeys.warning(message),
        ));
    }
    Ok(ids)
}
