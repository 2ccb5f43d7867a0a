//! Renews the certificates of a restored chain before its first node starts.

use anyhow::{Context as _, Result};
use chain_model::spec::schedule::RENEW_ARGUMENT;
use chain_render::schedules::is_renewal;
use futures::future::LocalBoxFuture;
use serde_json::json;

use chain_engine::change;
use chain_engine::change::Options;
use chain_engine::operate::cluster_executor::{Amend, Amendment};
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::operate::operations;
use chain_engine::status::certificates;
use chain_engine::stored::ChainContext;
use chain_engine::{Engine, Event, Progress};

/// If a certificate of a node or CA has expired, runs the plugin operations that renew certificates. Returns the chain's state after any
/// renewal.
pub(super) async fn renew_expired(
    engine: &Engine,
    chain: ChainContext,
    command: &str,
    progress: &Progress,
) -> Result<ChainContext> {
    if certificates::expired(&chain).is_empty() {
        return Ok(chain);
    }
    let hooks = NetworkHooks::new(&chain)?;
    let renewer = Renewer {
        command,
        engine,
        chain: &chain,
        progress,
    };
    for renewal in operations(&chain.services).filter(|(_, operation)| is_renewal(operation)) {
        // Also renew the certificates that expire within one day, so that none expires while the nodes are starting.
        let mut args = json!({RENEW_ARGUMENT: 1});
        if renewal
            .1
            .args
            .pointer("/properties/allowQuorumLoss")
            .is_some()
        {
            json_patch::merge(&mut args, &json!({"allowQuorumLoss": true}));
        }
        let secrets = hooks.secrets(renewal, "chain").await?;
        let executor = hooks.executor(progress, Some(&renewer));
        let renewing = hooks.call(renewal, "chain", args, secrets, &executor);
        let report = Box::pin(renewing)
            .await
            .context("cannot renew the expired certificates of the backup")?;
        for note in &report.notes {
            let plugin = renewal.0.plugin.name();
            progress.emit(Event::PluginNote {
                plugin,
                note: note.clone().into(),
            });
        }
    }
    chain.reload(engine).await
}

/// Applies a certificate renewal during a restore. The new revision is recorded under the name of the running command, so that other commands
/// still see the restore as unfinished.
struct Renewer<'a> {
    command: &'a str,
    engine: &'a Engine,
    chain: &'a ChainContext,
    progress: &'a Progress,
}

impl Amend for Renewer<'_> {
    fn amend(&self, amendment: Amendment) -> LocalBoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let options = Options {
                command: Some(self.command.to_owned()),
                postpone_hooks: true,
                allow_quorum_loss: true,
                ..Options::default()
            };
            let chain = self.chain.reload(self.engine).await?;
            change::apply_amendment_with(self.engine, &chain, &amendment, options, self.progress)
                .await
        })
    }
}
