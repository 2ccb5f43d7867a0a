//! Commits an approved chaincode definition.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::Retry;
use fabric_channel::policy::MemberSet;
use fabric_identity::identity::Identity;
use fabric_service::fault::{refuse, refuse_with};
use fabric_transaction::definition::Definition;
use fabric_transaction::proposal::{lifecycle, prepare};

use super::own_org;
use crate::client::blocks;
use crate::client::context::{Channel, Node, OperationContext};
use crate::client::retry::NodeRetry;
use crate::files::missing_endorsements::Rule;
use crate::files::pending::{self, Pending, Wanted};
use crate::names::comma_separated;
use crate::operations::chaincodes::current_peers::CurrentPeers;
use crate::operations::chaincodes::invoke::committed_definition;

/// Commits a chaincode definition. This party's organizations endorse the commit.
/// The channel's policy may also require other organizations.
///
/// By default, the other organizations receive the proposal as a file and send back their endorsements.
/// If `use_gateway` is set, the Gateway tries to collect the endorsements instead.
/// The file is the default for compatibility: version 0.2.0 returns no endorsement for a definition
/// that is already committed, which would break scripts.
pub async fn commit(
    context: &OperationContext,
    channel: &Channel,
    current_peers: &CurrentPeers<'_>,
    definition: &Definition,
    (endorsers, other_approvers): (&[String], &[String]),
    use_gateway: bool,
) -> Result<Option<Pending>, Diagnostics> {
    let mut peers = Vec::new();
    let mut signer = None;
    for msp_id in endorsers {
        let (org, admin) = own_org(context, msp_id)?;
        peers.extend(current_peers.of(org));
        signer = signer.or(Some(admin));
    }
    let Some(signer) = signer else {
        return Err(refuse(
            "chaincode",
            "",
            "this party has no administrator who can commit the chaincode",
        ));
    };
    let call = lifecycle::commit(&channel.name, &definition.commit_args());
    let says = format!(
        "committing chaincode {} {} (sequence {})",
        definition.name, definition.version, definition.sequence
    );
    if !other_approvers.is_empty() {
        let by: MemberSet = endorsers.iter().cloned().collect();
        let others = other_approvers.iter().cloned().collect();
        let root = blocks::configuration(context, channel).await?.group;
        let missing = Rule::of_commit().missing(&root, &by, &others);
        let Some(missing) = missing else {
            let message = format!(
                "chaincode {} is approved by {}, which does not satisfy the LifecycleEndorsement policy of channel {}",
                definition.name,
                comma_separated(by.union(&others)),
                channel.name
            );
            let hint = format!(
                "other organizations must also approve it by running: kubectl chain run chaincode-deploy {} -n NAMESPACE",
                context.qualified_name(channel, &definition.name)
            );
            return Err(refuse_with("approvals", "", message, hint));
        };
        if !missing.is_empty() {
            if use_gateway
                && commit_through_gateway(context, channel, definition, signer, &peers, &says)
                    .await?
            {
                return Ok(None);
            }
            let wanted = Wanted {
                by,
                missing,
                sequence: 0,
            };
            return pending::request_endorsements(
                context,
                channel,
                (&call, signer),
                &peers,
                &format!("endorsing the commit of chaincode {}", definition.name),
                &wanted,
            )
            .await;
        }
    }
    // Submit the commit and wait until the peers have it, because the next call may go to any of them.
    // Peers that did not endorse receive the commit through gossip.
    context
        .submit_and_wait(channel, &call, signer, &peers, &says)
        .await?;
    Ok(None)
}

/// Commits a definition with the endorsements of other parties' peers. Returns false if the Gateway cannot collect them.
async fn commit_through_gateway(
    context: &OperationContext,
    channel: &Channel,
    definition: &Definition,
    signer: &Identity,
    peers: &[&Node],
    says: &str,
) -> Result<bool, Diagnostics> {
    /// How long to retry. Other peers may lack the block with the last approval, or may not be discovered yet.
    const TIMEOUT_MS: u64 = 45_000;
    let Some(gateway) = peers.first().map(|peer| (*peer, signer)) else {
        return Ok(false);
    };
    let (runner, call) = (
        context.runner()?,
        lifecycle::commit(&channel.name, &definition.commit_args()),
    );
    runner.sleep(&channel.id, says, 0).await;
    let mut retry = Retry::new(runner, 2_000, TIMEOUT_MS).backoff(|ms| (ms * 2).min(16_000));
    loop {
        let prepared = prepare(&call, signer, &context.stamp());
        let result = match context
            .endorse_through_gateway(channel, prepared, gateway, &[])
            .await
        {
            Ok(endorsed) => {
                context
                    .commit_endorsed(
                        channel,
                        &endorsed,
                        signer,
                        peers,
                        &mut NodeRetry::new(context),
                    )
                    .await
            }
            Err(error) => Err(error),
        };
        let Err(error) = result else {
            return Ok(true);
        };
        // Check whether the definition is already committed. Another party may have committed it at the same time.
        if let Ok(Some((committed, _))) =
            committed_definition(context, channel, &definition.name, gateway).await
            && committed.differences(definition).is_empty()
        {
            return Ok(true);
        }
        if !retry.wait(&channel.id, "").await {
            let says = format!(
                "cannot commit through the Gateway of {}: {}",
                gateway.0.name, error.message
            );
            runner.sleep(&channel.id, &says, 0).await;
            return Ok(false);
        }
    }
}
