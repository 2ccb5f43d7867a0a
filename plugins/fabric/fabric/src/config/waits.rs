//! Records the actions that this party is waiting for other parties to take, so that `status` can show them.
//! The ledger shows when an action is done.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::quorum::Wait;
use fabric_channel::update::review;
use fabric_proto::Message as _;
use fabric_proto::configuration::ConfigUpdate;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::client::context::{Channel, OperationContext};
use crate::config::change::PendingChange;
use crate::config::current::Source;
use crate::config::{pinned, votes};
use crate::files::update::command;
use crate::names::comma_separated;
use crate::operations::chaincodes::chaincode::spec_definition;
use crate::operations::chaincodes::invoke::committed_definition;

/// After this time, an update that no party submitted counts as abandoned.
const UPDATE_LIFETIME_MS: u64 = 14 * 24 * 3_600_000;

/// The actions of other parties that this party is waiting for in one channel. If the user repeats a command, the new entry replaces the
/// earlier entry.
pub type Waits = BTreeMap<String, Entry>;

/// A stored record of one action that this party is waiting for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    wait: Wait,
    until: Until,
}

/// The event after which this party stops waiting for other parties.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Until {
    /// The wait ends when this party's organizations are members of the channel.
    Member,
    /// The wait ends when all policies count the new members, which means that no policy is pinned to the earlier members.
    Admitted,
    /// The wait ends when the chaincode with this ID is committed with the definition in the spec.
    Committed(String),
    /// The wait ends when this base64-encoded config update is applied or becomes outdated. It ends at the given time at the latest.
    Updated(String, u64),
}

/// Records that this party is waiting for an action of another party. Removes the record if `wait` is `None`.
pub async fn set(
    context: &OperationContext,
    channel: &Channel,
    until: Until,
    wait: Option<Wait>,
) -> Result<(), Diagnostics> {
    let key = match &until {
        Until::Member => "member".to_owned(),
        Until::Admitted => "admission".to_owned(),
        Until::Committed(id) => id.clone(),
        Until::Updated(update, _) => STANDARD.encode(Sha256::digest(update)),
    };
    votes::update(context, channel, |state| {
        state.waits.remove(&key);
        state
            .waits
            .extend(wait.map(|wait| (key, Entry { wait, until })));
    })
    .await
}

/// Records that an update is waiting for other parties, if the user receives the update as a file.
pub async fn record(
    context: &OperationContext,
    channel: &Channel,
    pending: &PendingChange,
    update: &ConfigUpdate,
) -> Result<(), Diagnostics> {
    let Some(missing) = pending.missing.as_ref().filter(|_| context.writes_files) else {
        return Ok(());
    };
    let (party, verb) = if missing.is_empty() {
        ("a party with an orderer".to_owned(), "submit")
    } else {
        (comma_separated(missing), "sign")
    };
    let (name, file) = (&channel.name, &pending.file.name);
    let wait = Wait::new(
        party,
        format!("{verb} the update {file} of channel {name}"),
        command(verb, name, file),
    );
    let until = Until::Updated(
        STANDARD.encode(update.encode_to_vec()),
        context.now_ms().saturating_add(UPDATE_LIFETIME_MS),
    );
    prune(context, channel).await?;
    set(context, channel, until, Some(wait)).await
}

/// Deletes the records of the actions that this party no longer waits for.
pub async fn prune(context: &OperationContext, channel: &Channel) -> Result<(), Diagnostics> {
    let waits = unfinished(context, channel).await;
    votes::update(context, channel, |state| state.waits = waits).await
}

/// Returns the actions of other parties that this party is waiting for, in all channels.
/// If the administrators' private keys are available, queries the nodes and omits the actions that are already done.
pub async fn list(context: &OperationContext) -> Vec<Wait> {
    let mut waits = Vec::new();
    for channel in &context.channels {
        waits.extend(
            unfinished(context, channel)
                .await
                .into_values()
                .map(|entry| entry.wait),
        );
    }
    waits
}

async fn unfinished(context: &OperationContext, channel: &Channel) -> Waits {
    let stored = context
        .votes
        .borrow()
        .get(&channel.id)
        .map(|state| state.waits.clone());
    let mut waits = Waits::new();
    for (key, entry) in stored.unwrap_or_default() {
        if is_over(context, channel, &entry.until).await != Some(true) {
            waits.insert(key, entry);
        }
    }
    waits
}

/// Returns whether this party can stop waiting, because the event in `until` has happened. Returns `None` if no node can be queried.
async fn is_over(context: &OperationContext, channel: &Channel, until: &Until) -> Option<bool> {
    let config = async || Source::find(context, channel).await?.config().await;
    Some(match until {
        Until::Member => {
            let members = pinned::members(&config().await?.group);
            context
                .members(channel)
                .all(|(org, _)| members.contains(&org.msp_id))
        }
        Until::Admitted => pinned::names(&config().await?.group).is_empty(),
        Until::Updated(_, expiry_ms) if context.now_ms() > *expiry_ms => true,
        Until::Updated(update, _) => {
            let update = ConfigUpdate::decode(STANDARD.decode(update).ok()?.as_slice()).ok()?;
            review(&config().await?.config, &update).is_err()
        }
        Until::Committed(id) => {
            let Ok(wanted) = context.chaincode(id).and_then(spec_definition) else {
                return Some(true);
            };
            let peer = Source::peer(context, channel).await?;
            let (committed, _) =
                committed_definition(context, channel, &wanted.name, (peer.node, peer.admin))
                    .await
                    .ok()??;
            wanted.differences_of_content(&committed).is_empty()
        }
    })
}
