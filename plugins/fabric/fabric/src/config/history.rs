//! Records the orderer endpoints of all past configurations of each channel.
//!
//! A peer that catches up dials only the endpoints of the last config block that it has committed. The peer plugin turns this
//! record into `addressOverrides`.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::{Diagnostics, warning};
use fabric_channel::block::decode_config_block;
use fabric_channel::read::orderer_endpoints;
use fabric_service::facts::EndpointHistory;
use fabric_service::{CHAIN, kind, port};
use serde::{Deserialize, Serialize};

use super::current::Source;
use super::revoked::remember;
use crate::client::blocks::number_of;
use crate::client::context::{Channel, OperationContext};
use crate::client::hint;
use crate::operations::amend::amend;

/// The orderer endpoints that each channel has listed in the past. This record is stored with the chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    /// The history of each channel, by channel ID.
    pub channels: BTreeMap<String, EndpointHistory>,
}

/// Returns the orderer endpoints of each past configuration of a channel, or `None` if a block cannot be read.
/// Omits a configuration that only adds endpoints, compared with an older configuration or with the stored first block.
async fn read(source: &Source<'_>, channel: &Channel) -> Option<Vec<BTreeSet<String>>> {
    let (mut newest_first, mut number) = (Vec::new(), source.height);
    while number > 0 {
        let config = source.config_before(number).await?;
        number = number_of(&config.block);
        newest_first.push(orderer_endpoints(&channel.name, &config.group));
    }
    let stored = decode_config_block(&channel.first)
        .ok()
        .map(|block| orderer_endpoints(&channel.name, &block.group));
    let mut needed: Vec<BTreeSet<String>> = Vec::new();
    for endpoints in newest_first.into_iter().rev() {
        if !needed
            .iter()
            .chain(&stored)
            .any(|older| older.is_subset(&endpoints))
        {
            needed.push(endpoints);
        }
    }
    Some(needed)
}

/// Adds the endpoints from the ledgers to the stored history. Also returns a warning for each ledger that could not be read completely.
pub async fn collect(context: &OperationContext) -> (History, Diagnostics) {
    let (mut history, mut notes) = (context.history.clone(), Vec::new());
    // Skip Fabric 1.4 channels and imported channels. Their peers get no `addressOverrides`, so they need no endpoint history.
    for channel in context
        .channels
        .iter()
        .filter(|channel| !channel.is_external() && !context.network.release.system_channel())
    {
        let Some(source) = Source::find(context, channel)
            .await
            .filter(|source| source.height > 1)
        else {
            continue;
        };
        let Some(found) = read(&source, channel).await else {
            let message = format!(
                "cannot read the former orderer addresses of channel {} from {}",
                channel.name, source.node.name
            );
            notes.push(warning("channel", "", message).hint(format!(
                "if a new peer does not catch up, run: {}",
                hint::command(&context.network, "doctor")
            )));
            continue;
        };
        if !found.is_empty() {
            history
                .channels
                .entry(channel.id.clone())
                .or_default()
                .orderer_endpoints
                .extend(found);
        }
    }
    (history, notes)
}

/// Updates the stored history, and returns warnings.
pub async fn record(context: &OperationContext) -> Result<Diagnostics, Diagnostics> {
    let (history, notes) = collect(context).await;
    if history != context.history {
        remember(context.runner()?, CHAIN, &history).await?;
    }
    Ok(notes)
}

impl History {
    /// Redirects peers from former orderer addresses to current ones, if a repaired peer cannot catch up otherwise.
    /// To do so, stores the endpoint history and updates the peers' configuration.
    /// If `is_stuck` is true, does not assume that the peers already use the stored history, because a
    /// repair may have been interrupted between the two steps.
    pub async fn redirect_peers(
        &self,
        context: &OperationContext,
        is_stuck: bool,
    ) -> Result<(), Diagnostics> {
        let network = &context.network;
        let addresses = network.of_kind(kind::ORDERER).flat_map(|node| {
            [
                network.address(node, port::ORDERER),
                network.published(node, port::ORDERER),
            ]
        });
        let current: BTreeSet<String> = addresses
            .flatten()
            .map(|(host, port)| format!("{host}:{port}"))
            .collect();
        let unreachable = |history: &History| {
            history
                .channels
                .values()
                .flat_map(|channel| &channel.orderer_endpoints)
                .filter(|endpoints| endpoints.is_disjoint(&current))
                .count()
        };
        let redirected = if is_stuck {
            0
        } else {
            unreachable(&context.history)
        };
        if unreachable(self) > redirected {
            remember(context.runner()?, CHAIN, self).await?;
            amend(
                context,
                "redirecting the peers from former orderers to the current ones",
                &serde_json::json!({}),
            )
            .await?;
        }
        Ok(())
    }
}
