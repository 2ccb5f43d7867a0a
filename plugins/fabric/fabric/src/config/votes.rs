//! Records which orderers of the spec are not consenters of a channel.
//!
//! The `quorum` hook needs this record. It has no private key, so it cannot read a channel's configuration.
//! It cannot use the metrics of BFT orderers either, because they update their consenter count only at startup.
//! Every operation that changes the consenters therefore records the result.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::Diagnostics;
use serde::{Deserialize, Serialize};

use crate::client::context::{Channel, OperationContext};
use crate::config::parties::Parties;
use crate::config::revoked::remember;
use crate::config::waits::Waits;

/// The stored state of a channel.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Votes {
    /// Ids of the orderers that were removed from the consenters, or whose addition waits for signatures.
    pub non_voters: BTreeSet<String>,
    /// The IDs of the organizations that `bring-up` has not added to the channel yet.
    /// Their peers receive no blocks, so the health check after a restart must not wait for blocks.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub joining: BTreeSet<String>,
    /// The IDs of the orderers that `orderer-remove` has started to remove, and that were not added again since.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub leaving: BTreeSet<String>,
    /// The steps that this party is waiting for other parties to perform.
    #[serde(skip_serializing_if = "Waits::is_empty")]
    pub waits: Waits,
    /// Maps a chaincode ID to a chaincode version. The next deployment of that version may commit its definition through the Gateway.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub gateway_commits: BTreeMap<String, String>,
    /// The other parties in the channel, as of the last time that an operation read the channel's configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parties: Option<Parties>,
    /// Set once this party has submitted its own removal from the channel.
    /// Holds the version of the `Application` config group just before that removal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_after: Option<u64>,
}

/// Whether an orderer is recorded as not being a consenter of a channel.
pub fn is_non_voter(context: &OperationContext, channel: &Channel, orderer: &str) -> bool {
    let by_channel = context.votes.borrow();
    let votes = by_channel.get(&channel.id);
    votes.is_some_and(|votes| votes.non_voters.contains(orderer))
}

/// Whether `orderer-remove` has begun to remove an orderer from a channel.
pub fn is_leaving(context: &OperationContext, channel: &Channel, orderer: &str) -> bool {
    let by_channel = context.votes.borrow();
    by_channel
        .get(&channel.id)
        .is_some_and(|votes| votes.leaving.contains(orderer))
}

/// Records whether an orderer is a consenter of a channel. Call it only for an orderer that is not being removed.
/// Writes nothing if the record is up to date.
pub async fn record(
    context: &OperationContext,
    channel: &Channel,
    orderer: &str,
    is_consenter: bool,
) -> Result<(), Diagnostics> {
    update(context, channel, |votes| {
        votes.leaving.remove(orderer);
        if is_consenter {
            votes.non_voters.remove(orderer);
        } else {
            votes.non_voters.insert(orderer.to_owned());
        }
    })
    .await
}

/// Edits the stored state of a channel. Writes only if that changes the state.
pub async fn update(
    context: &OperationContext,
    channel: &Channel,
    edit: impl FnOnce(&mut Votes),
) -> Result<(), Diagnostics> {
    let changed = {
        let mut by_channel = context.votes.borrow_mut();
        let votes = by_channel.entry(channel.id.clone()).or_default();
        let before = votes.clone();
        edit(votes);
        (*votes != before).then(|| votes.clone())
    };
    match changed {
        Some(votes) => remember(context.runner()?, &channel.id, &votes).await,
        None => Ok(()),
    }
}
