//! Adds this party's organizations to channels that were created without them.

use chain_plugin_sdk::Diagnostics;
use fabric_channel::block::{ConfigBlock, decode_config_block};
use fabric_channel::tree::{APPLICATION, ORDERER};
use fabric_proto::configuration::ConfigGroup;
use fabric_transaction::failure::Verdict;

use crate::client::context::{Channel, OperationContext};
use crate::client::error::NodeError;
use crate::client::{blocks, external};
use crate::config::change::ChangeOutcome;
use crate::config::current::Source;
use crate::config::org_definition::OrgDefinition;
use crate::config::roster::Roster;
use crate::config::{parties, pinned};
use crate::first_block;
use crate::operations::channels::inherited::is_inherited;
use crate::operations::channels::members::has_org;
use crate::operations::{channels::admission, ordering::shared_ordering};

/// This party's organizations that were added after a channel was created.
#[derive(Debug, Default)]
pub struct LateOrganizations {
    /// The IDs of the organizations that are now members. Their peers may not have the block that adds them yet.
    pub inside: Vec<String>,
    /// The IDs of the organizations that are not members yet, because other parties must sign the change.
    pub outside: Vec<String>,
    /// Whether some channel policies may still be restricted (pinned) to the members from before an organization was added.
    pub may_be_pinned: bool,
    /// The number of the config block in which this run last added an organization.
    added_in: u64,
}

impl LateOrganizations {
    /// Treats all organizations of a channel as new members.
    pub fn all(channel: &Channel) -> Self {
        Self {
            inside: channel.about.orgs.clone(),
            ..Self::default()
        }
    }
}

/// Returns whether all of this party's organizations are channel members, by testing whether the
/// other parties' orderers deliver blocks to them.
/// This party's peers would show the membership only later, after they have reconnected and fetched all earlier blocks.
pub async fn is_admitted(context: &OperationContext, channel: &Channel) -> bool {
    let Ok(first) = decode_config_block(&channel.first) else {
        return false;
    };
    // Ask the orderers from the other parties' bundles as well as those in the first block.
    // Only the bundles list orderers that were added or moved later.
    let mut others = parties::Parties::stored(&context.network, &channel.about, None);
    others
        .orderers
        .extend(parties::Parties::of(context, channel, &first.group).orderers);
    'orgs: for (org, _) in context.members(channel) {
        for (address, peer) in others.orderers.keys().zip(org.peers.iter().cycle()) {
            let answer =
                external::newest_header(context, (channel, &first.group), peer, address, true);
            if matches!(answer.await, external::OrdererAnswer::Header(_)) {
                continue 'orgs;
            }
        }
        return false;
    }
    true
}

/// Adds the organizations that are in the spec but not yet in the channel.
/// If all organizations have been members from the start, this function succeeds even when the channel has no leader.
pub async fn add_late_organizations(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
) -> Result<LateOrganizations, Diagnostics> {
    let mut late = LateOrganizations::default();
    let first = decode_config_block(&channel.first).ok();
    // In Fabric 1.4, `first` holds a creation transaction instead of a block.
    let is_old = context.network.release.system_channel();
    let is_pinned = |block: &ConfigBlock| !pinned::names(&block.group).is_empty();
    if channel.is_external() {
        let current = external::config_block(context, channel).await?;
        parties::record(context, channel, &current.group).await?;
        late.may_be_pinned = is_pinned(&current);
        return Ok(late);
    }
    let current = match Source::find(context, channel).await {
        Some(source) if source.height > 1 => source.config().await,
        _ => None,
    };
    late.may_be_pinned = current.as_ref().is_some_and(is_pinned);
    if let Some(current) = &current {
        parties::record(context, channel, &current.group).await?;
    }
    let known: Vec<&ConfigBlock> = first.iter().chain(&current).collect();
    if known.is_empty() && (is_old || !is_inherited(channel)) {
        return Ok(late);
    }
    if let Some(current) = current.as_ref().filter(|_| !is_old) {
        add_ordering_organizations(context, roster, channel, &current.group).await?;
    }
    let release = first_block::channel_release(context.network.release);
    for (org, _) in context.members(channel) {
        if !known.is_empty()
            && known
                .iter()
                .all(|block| has_org(&block.group, APPLICATION, &org.msp_id))
        {
            continue;
        }
        let definition = OrgDefinition::new(roster.member(&org.id)?, release, false)?;
        let changed = admission::add(context, channel, &definition).await?;
        late.may_be_pinned = true;
        if matches!(changed, ChangeOutcome::Applied(_)) {
            late.added_in =
                blocks::number_of(&blocks::configuration(context, channel).await?.block);
        }
        match changed {
            ChangeOutcome::Pending(_) => late.outside.push(org.id.clone()),
            ChangeOutcome::Unchanged | ChangeOutcome::Applied(_) => {
                late.inside.push(org.id.clone());
            }
        }
    }
    Ok(late)
}

/// Adds this party's new ordering organizations to a channel.
/// Does nothing unless this party already has an ordering organization in the channel, which submits the update.
async fn add_ordering_organizations(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
    current: &ConfigGroup,
) -> Result<(), Diagnostics> {
    let own = context
        .orgs
        .iter()
        .filter(|org| !org.orderers.is_empty() && channel.about.ordering.contains(&org.id));
    let (members, new): (Vec<_>, Vec<_>) =
        own.partition(|org| has_org(current, ORDERER, &org.msp_id));
    for org in new.iter().filter(|_| !members.is_empty()) {
        let mut channel = channel.clone();
        channel.about.ordering = members.iter().map(|org| org.id.clone()).collect();
        shared_ordering::add_org(context, roster, &channel, org).await?;
    }
    Ok(())
}

/// Waits until the peers of new members have the block that adds them to the channel. Until then, the peers reject their own admins.
pub async fn wait_for_membership(
    context: &OperationContext,
    channel: &Channel,
    late: &LateOrganizations,
) -> Result<(), Diagnostics> {
    let members = context
        .members(channel)
        .filter(|(org, _)| late.inside.contains(&org.id));
    for (org, admin) in members {
        for peer in &org.peers {
            let check = async || match context.height(channel, peer, admin).await {
                // A response is not enough, so also check the block height.
                // If an organization was removed and added again, its peer also responds while it has not
                // even reached the block with the removal.
                Ok(height) if height > late.added_in => Ok(()),
                Err(error) if !error.message.contains("access denied") => Err(NodeError {
                    verdict: Verdict::TryAgain,
                    ..error
                }),
                _ => {
                    let message = format!(
                        "waiting for the block that adds {} to channel {}",
                        org.name(),
                        channel.name
                    );
                    Err(
                        NodeError::new(&peer.name, message, Verdict::TryAgain).with_hint(Some(
                            "run the same command again when the peer has caught up",
                        )),
                    )
                }
            };
            // Reset the timeout whenever the peer receives blocks.
            let mut previous = None;
            while let Err(errors) = context.retry(&peer.id, &check).await {
                let height = context.ledger_height(peer, &channel.name).await;
                if height <= previous {
                    return Err(errors);
                }
                previous = height;
            }
        }
    }
    Ok(())
}
