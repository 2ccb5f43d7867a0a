//! Adds a peer organization to a channel without halting its chaincodes.
//!
//! A majority policy may need a new member's endorsement immediately, but an organization can approve chaincode only after it is a
//! member. So the update that adds the organization also [pins](pinned) such policies to the existing members. A second update unpins
//! them once the new peers run the chaincodes. The second update is already signed by this party and attached to the first, so the new
//! member can submit it alone.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::{Retry, join_all};
use chain_plugin_sdk::quorum::Wait;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Report, warning};
use fabric_channel::block::{ConfigBlock, open_envelope};
use fabric_channel::policy::MemberSet;
use fabric_channel::read::{msp_of, organization_group};
use fabric_channel::tree::APPLICATION;
use fabric_channel::update::{compute_update, review, unsigned};
use fabric_proto::Message as _;
use fabric_proto::common::SignatureHeader;
use fabric_proto::configuration::{
    AnchorPeer, AnchorPeers, Config, ConfigGroup, ConfigUpdate, ConfigUpdateEnvelope,
};
use fabric_proto::peer::{CollectionConfigKind, DefinedChaincode, QueryChaincodeDefinitionsResult};
use fabric_proto::proposed::UpdateAttachment;
use fabric_service::fault::at as fault_at;
use fabric_transaction::definition::EndorsementPolicy;
use fabric_transaction::proposal::lifecycle;

use crate::client::context::{Chaincode, Channel, OperationContext};
use crate::client::dial::{Dialed, dial};
use crate::client::discovery::DiscoveredPeer;
use crate::client::{blocks, hint};
use crate::config::change::{self, ChangeOutcome, change_report};
use crate::config::current::Source;
use crate::config::membership::Membership;
use crate::config::org_definition::OrgDefinition;
use crate::config::pinned;
use crate::config::veto;
use crate::config::waits::{self, Until};
use crate::files::missing_endorsements::Rule;
use crate::names::comma_separated;
use crate::operations::chaincodes::current_peers::highest_peer;

/// How many addresses of a new member are tested.
const MAX_ANCHORS: usize = 3;
/// The time limit for new peers to discover the other members.
const DISCOVERY_TIMEOUT_MS: u64 = 120_000;
/// The time for the other peers to learn of the new endorsers. Peers publish their state every 4 seconds.
const GOSSIP_MS: u32 = 5_000;

/// The command that another party runs to finish joining the channel after its organization was added.
const COMMAND: &str = "kubectl chain run bring-up -n NAMESPACE";

/// A channel's committed chaincodes and running peers.
struct Endorsers {
    chaincodes: Vec<DefinedChaincode>,
    peers: Vec<DiscoveredPeer>,
}

impl Endorsers {
    /// Returns `None` if no peer of this party responds.
    async fn discover(
        context: &OperationContext,
        channel: &Channel,
        root: &ConfigGroup,
    ) -> Option<Self> {
        let members = pinned::members(root);
        let own = context
            .members(channel)
            .filter(|(org, _)| members.contains(&org.msp_id));
        let views = own.map(|(org, admin)| async move {
            let (peer, _) = highest_peer(context, channel, (org, admin)).await.ok()?;
            let defined: Option<QueryChaincodeDefinitionsResult> = context
                .find(peer, &lifecycle::definitions(&channel.name), admin)
                .await
                .ok()?;
            let peers = context.discover_peers(channel, (peer, admin)).await.ok()?;
            Some(Self {
                chaincodes: defined.unwrap_or_default().chaincode_definitions,
                peers,
            })
        });
        let mut views = join_all(views).await.into_iter().flatten();
        let mut view = views.next()?;
        // Without anchor peers, each organization discovers only itself.
        if root
            .groups
            .get(APPLICATION)?
            .groups
            .values()
            .all(|org| !org.values.contains_key("AnchorPeers"))
        {
            view.peers.extend(views.flat_map(|other| other.peers));
        }
        Some(view)
    }

    /// The organizations whose peers run a chaincode.
    fn of(&self, chaincode: &DefinedChaincode) -> MemberSet {
        let peers = self
            .peers
            .iter()
            .filter(|peer| peer.chaincodes.contains(&chaincode.name));
        peers.map(|peer| peer.msp_id.clone()).collect()
    }

    /// Returns the chaincodes that may no longer get enough endorsements after the configuration changes.
    fn endangered(&self, before: &ConfigGroup, after: &ConfigGroup) -> Vec<&DefinedChaincode> {
        let running: MemberSet = self.peers.iter().map(|peer| peer.msp_id.clone()).collect();
        let chaincodes = self.chaincodes.iter().filter(|chaincode| {
            let orgs = self.of(chaincode);
            // Ignore a chaincode that is no longer used.
            // That is assumed if the running peers could satisfy its policy, but too few of them have the chaincode.
            rules(chaincode).any(|rule| {
                !rule.is_met(after, &orgs)
                    && (rule.is_met(before, &orgs) || !rule.is_met(before, &running))
            })
        });
        chaincodes.collect()
    }
}

/// Returns the endorsement policies of a chaincode and of its collections. Includes only policies that refer to the channel.
fn rules(chaincode: &DefinedChaincode) -> impl Iterator<Item = Rule> {
    let collections = chaincode
        .collections
        .iter()
        .flat_map(|package| &package.config);
    let policies = collections.filter_map(|collection| {
        let CollectionConfigKind::StaticCollectionConfig(collection) =
            collection.payload.as_ref()?;
        Some(collection.endorsement_policy.as_ref()?.encode_to_vec())
    });
    policies
        .chain([chaincode.validation_parameter.clone()])
        .map(|bytes| Rule::of_call(&EndorsementPolicy::decode(&bytes)))
        .filter(|rule| matches!(rule, Rule::Channel(_)))
}

/// Adds an organization to a channel.
/// If a policy would immediately need the new organization's endorsement, temporarily restricts
/// (pins) that policy to the existing members.
pub async fn add(
    context: &OperationContext,
    channel: &Channel,
    org: &OrgDefinition,
) -> Result<ChangeOutcome, Diagnostics> {
    let is_member = |root: &ConfigGroup| organization_group(root, APPLICATION, &org.name).is_some();
    let before = blocks::configuration(context, channel).await?.group;
    if is_member(&before) {
        return Ok(ChangeOutcome::Unchanged);
    }
    let mut after = before.clone();
    org.add_to(&mut after, APPLICATION);
    let policies = policies_to_pin(context, channel, &before, &after).await;
    let edit = |root: &mut ConfigGroup| {
        if !is_member(root) {
            for name in &policies {
                pinned::pin(root, name);
            }
            org.add_to(root, APPLICATION);
        }
        Ok(())
    };
    let unreachable = if policies.is_empty() {
        None
    } else {
        check_route(context, channel, org).await
    };
    let outcome = change::apply_with(context, channel, edit, |config, update| match unreachable {
        None => with_second_update(context, config, update),
        Some(_) => Ok(unsigned(update)),
    });
    let mut outcome = outcome.await?;
    let veto =
        msp_of(&org.group).and_then(|msp| veto::of_new_member(context, channel, &after, &msp.name));
    let notes = unreachable.into_iter().chain(veto);
    match &mut outcome {
        ChangeOutcome::Applied(summary) => summary.notes.extend(notes),
        ChangeOutcome::Pending(pending) => pending.summary.notes.extend(notes),
        ChangeOutcome::Unchanged => {}
    }
    Ok(outcome)
}

/// Returns a warning if this party's peer cannot connect to any anchor peer of another party.
/// The other party cannot detect the problem itself, because gossip still works over its own outgoing connections.
async fn check_route(
    context: &OperationContext,
    channel: &Channel,
    org: &OrgDefinition,
) -> Option<Diagnostic> {
    if context
        .orgs
        .iter()
        .any(|own| own.msp_id == org.name && !own.peers.is_empty())
    {
        return None;
    }
    let anchors = AnchorPeers::decode(org.group.values.get("AnchorPeers")?.value.as_slice())
        .ok()?
        .anchor_peers;
    let from = Source::peer(context, channel).await?.node;
    for anchor in anchors.iter().take(MAX_ANCHORS) {
        let result = dial(context, &from.id, &anchor.host, anchor.port.try_into().ok()).await;
        if matches!(result, Dialed::Reached | Dialed::NotTried) {
            return None;
        }
    }
    let AnchorPeer { host, port } = anchors.first()?;
    let message = format!(
        "{} cannot connect to {host}:{port}, so {} needs your signature to complete its admission",
        from.name, org.name
    );
    Some(warning("host", "", message).hint("fix the DNS name or the firewall before you sign, because transactions then need that peer"))
}

async fn policies_to_pin(
    context: &OperationContext,
    channel: &Channel,
    before: &ConfigGroup,
    after: &ConfigGroup,
) -> BTreeSet<String> {
    if context.network.release.system_channel() {
        return BTreeSet::new();
    }
    // If no peer responds in two attempts, assume that all members run a chaincode with the default policy.
    let assumed = || Endorsers {
        chaincodes: vec![DefinedChaincode::default()],
        peers: Vec::new(),
    };
    let discover = || Endorsers::discover(context, channel, before);
    let endorsers = match discover().await {
        Some(endorsers) => endorsers,
        None => discover().await.unwrap_or_else(assumed),
    };
    let mut names = BTreeSet::new();
    for chaincode in &endorsers.chaincodes {
        for rule in rules(chaincode) {
            let orgs = Some(endorsers.of(chaincode)).filter(|orgs| rule.is_met(before, orgs));
            if !rule.is_met(after, &orgs.unwrap_or_else(|| pinned::members(before)))
                && let Rule::Channel(policy) = rule
                && policy.group == [APPLICATION]
            {
                names.insert(policy.name);
            }
        }
    }
    names
}

/// Attaches a second, signed update to the update that adds an organization.
/// The second update restores (unpins) the policies that the first update restricts to the existing members.
/// Attaches nothing if no policy is pinned.
fn with_second_update(
    context: &OperationContext,
    config: &Config,
    first: &ConfigUpdate,
) -> Result<ConfigUpdateEnvelope, Diagnostics> {
    let mut result = unsigned(first);
    let next = review(config, first)
        .map_err(fault_at("channel", ""))?
        .result;
    if let Some(root) = &next.channel_group
        && !pinned::names(root).is_empty()
    {
        let second = compute_update(&first.channel_id, root, &pinned::unpinned(root))
            .map_err(fault_at("channel", ""))?;
        let mut envelope = unsigned(&second);
        change::sign(context, &next, &second, &mut envelope)?;
        result.config_update.extend(
            UpdateAttachment {
                next_update: Some(envelope),
            }
            .encode_to_vec(),
        );
    }
    Ok(result)
}

/// Finds the signed update that restores the original policies. It is attached to the config update that added the new organization.
async fn find_second_update(
    context: &OperationContext,
    channel: &Channel,
    mut block: ConfigBlock,
) -> Option<ConfigUpdateEnvelope> {
    while !pinned::names(&block.group).is_empty() {
        let envelope = open_envelope(block.config_envelope.last_update.as_ref()?).ok()?;
        let envelope = ConfigUpdateEnvelope::decode(envelope.data.as_slice()).ok()?;
        if let Some(second) = UpdateAttachment::decode(envelope.config_update.as_slice())
            .ok()?
            .next_update
        {
            return Some(second);
        }
        block = Source::find(context, channel)
            .await?
            .config_before(blocks::number_of(&block.block))
            .await?;
    }
    None
}

/// Finishes adding an organization: restores (unpins) the channel's original policies, unless that would halt a chaincode.
/// Adds the outcome to the report.
pub async fn complete(
    context: &OperationContext,
    channel: &Channel,
    report: &mut Report,
) -> Result<(), Diagnostics> {
    let block = blocks::configuration(context, channel).await?;
    if pinned::names(&block.group).is_empty() {
        return Ok(());
    }
    if let Some(note) = wait_for_endorsers(context, channel, &block.group).await? {
        report.notes.push(note);
        let action = format!(
            "approve the chaincodes of channel {}, which does not require their endorsement until then",
            channel.name
        );
        let wait = Wait::new(
            comma_separated(&pinned::newcomers(&block.group)),
            action,
            COMMAND,
        );
        return waits::set(context, channel, Until::Admitted, Some(wait)).await;
    }
    let membership = Membership::of(&block.group, context.now_ms());
    let mut presigned = find_second_update(context, channel, block).await;
    if let Some(ConfigUpdateEnvelope {
        config_update,
        signatures,
    }) = &mut presigned
    {
        // Check the signatures again, because a signer's certificate may have been revoked after it signed.
        signatures.retain(|signed| {
            let (header, update) = (signed.signature_header.as_slice(), config_update.as_slice());
            SignatureHeader::decode(header).is_ok_and(|signer| {
                membership
                    .verify_signer(
                        &signer.creator,
                        &[header, update].concat(),
                        &signed.signature,
                    )
                    .is_ok()
            })
        });
    }
    let edit = |root: &mut ConfigGroup| {
        *root = pinned::unpinned(root);
        Ok(())
    };
    let outcome = change::apply_with(context, channel, edit, |_, update| {
        // Reuse only the signatures from the ledger, not the update itself.
        // This party must sign only an update that it has computed itself.
        let envelope = unsigned(update);
        Ok(presigned
            .clone()
            .filter(|signed| signed.config_update == envelope.config_update)
            .unwrap_or(envelope))
    });
    let mut outcome = change_report(channel, outcome.await?);
    // A script expects `CHANNEL-update.pb` to hold the update that it has requested.
    outcome
        .files
        .retain(|file| !file.name.starts_with(crate::files::update::OPTIONAL));
    report.text = format!("{}\n{}", report.text, outcome.text);
    report.notes.extend(outcome.notes);
    report.files.extend(outcome.files);
    Ok(())
}

/// Runs after this party has approved a chaincode.
/// If adding an organization to the channel was waiting for that approval, finishes the addition.
pub async fn after_approval(
    context: &OperationContext,
    chaincode: &Chaincode,
    report: &mut Report,
) -> Result<(), Diagnostics> {
    let channel = context.channel(&chaincode.about.channel)?;
    if context.has_other_parties(channel) {
        Box::pin(complete(context, channel, report)).await?;
    }
    Ok(())
}

/// Returns a warning if the new members cannot endorse yet. Waits only for the peers of this party.
async fn wait_for_endorsers(
    context: &OperationContext,
    channel: &Channel,
    root: &ConfigGroup,
) -> Result<Option<Diagnostic>, Diagnostics> {
    let (after, newcomers) = (pinned::unpinned(root), pinned::newcomers(root));
    let own = context
        .members(channel)
        .map(|(org, _)| org)
        .find(|org| newcomers.contains(&org.msp_id));
    let mut retry = Retry::new(context.runner()?, 1_000, DISCOVERY_TIMEOUT_MS);
    let mut says = "waiting for the peers of all members to discover each other";
    let needed = loop {
        let endorsers = Endorsers::discover(context, channel, root).await;
        let endangered = endorsers
            .as_ref()
            .map(|endorsers| endorsers.endangered(root, &after));
        if endangered.as_ref().is_some_and(Vec::is_empty) {
            // Warn the user that transactions in flight may fail when the policy changes. An intermediate policy would not prevent this,
            // because the Gateway collects only the endorsements that the current policy requires.
            let says = "completing the admission; clients must resubmit a transaction that is in flight when the policy changes";
            context.runner()?.sleep(&channel.id, says, GOSSIP_MS).await;
            return Ok(None);
        }
        let endangered = endangered.unwrap_or_default();
        let is_listed = |defined: &&DefinedChaincode| {
            let mut listed = context.chaincodes.iter().map(|chaincode| &chaincode.about);
            listed.any(|spec| {
                spec.channel == channel.id
                    && spec.name == defined.name
                    && spec.version == defined.version
            })
        };
        let can_wait = own.is_some() && (endangered.is_empty() || endangered.iter().any(is_listed));
        if !can_wait || !retry.wait(&channel.id, std::mem::take(&mut says)).await {
            break endangered
                .iter()
                .map(|chaincode| format!("{} {}", chaincode.name, chaincode.version))
                .collect::<Vec<_>>();
        }
    };
    let (who, command) = match own {
        Some(_) => (
            "this party".to_owned(),
            hint::command(&context.network, "run bring-up"),
        ),
        None => (
            comma_separated(&newcomers),
            format!(
                "{COMMAND}; if it uses version 0.2.0 or other tools, wait for its approval and run here: {}",
                hint::command(&context.network, "run bring-up")
            ),
        ),
    };
    let needed = if needed.is_empty() {
        "the chaincodes".to_owned()
    } else {
        format!("chaincode {}", needed.join(", "))
    };
    let message = format!(
        "channel {} does not require endorsements from {} until reachable peers run {needed}",
        channel.name,
        comma_separated(&newcomers)
    );
    Ok(Some(warning("admission", "", message).hint(format!(
        "{who} needs the same chaincode definitions in its spec, and runs: {command}"
    ))))
}
