//! The operation `orderer-remove`, for Raft and BFT. Each step is skipped if it is already done.

use chain_plugin_sdk::{Diagnostic, Diagnostics, Report, warning};
use fabric_channel::edit::PLACEHOLDER_ENDPOINT;
use fabric_channel::tree::ORDERER;
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::kind;
use fabric_transaction::participation::{ParticipationError, channel_path, read_removal};
use serde_json::{Value, json};

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::{blocks, hint};
use crate::config::change::{self, ChangeOutcome, indented};
use crate::config::consenters::{BFT, has_endpoint, remove_consenter};
use crate::config::parties::{self, Parties};
use crate::config::quorum::RemovalCheck;
use crate::config::roster::Roster;
use crate::config::votes;
use crate::input::Several;
use crate::operations::amend::{IN_FILE, amend};
use crate::operations::ordering::orderers::{check_consensus_type, pending_report};
use crate::operations::spec;
use crate::report::report;

/// The maximum number of requests that ask a removed orderer to leave a channel.
const LEAVE_ATTEMPTS: u32 = 8;
/// The pause between two requests to leave a channel, in milliseconds.
const LEAVE_PAUSE_MS: u32 = 1_000;

/// Removes an orderer from the configuration of its channels, makes it leave them, and deletes it from the spec.
pub async fn remove(
    mut context: OperationContext,
    roster: &Roster,
    id: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    check_consensus_type(&context)?;
    let quorum = RemovalCheck::new(&context, args).await?;
    let consenter = roster.consenter(id)?;
    let subject = context.network.subject(id)?;
    let org = context.network.parent(subject)?.name.clone();
    let full = subject.name.clone();
    let name = full
        .strip_suffix(&format!(".{org}"))
        .unwrap_or(&full)
        .to_owned();
    // A removed orderer is cut off from the others and serves a stale view of the channel, so never read from it.
    let leaving = context
        .remove_orderer(id)
        .ok_or_else(|| refuse("orderer", "", format!("{id} not found")))?;
    let context = &context;
    let kind = context.ordering.kind.as_str();
    let mut lines = Vec::new();
    let mut notes = Diagnostics::new();
    for channel in &context.channels {
        let left = context.orderers(channel).count();
        // Without an orderer, this party needs a peer to reach the orderers of the other parties.
        let others =
            if parties::has_foreign_orderers(&context.network) && context.has_gateway(channel) {
                Parties::of(
                    context,
                    channel,
                    &blocks::configuration(context, channel).await?.group,
                )
                .orderers
                .len()
            } else {
                0
            };
        if left + others == 0 {
            let message = format!(
                "{full} is this party's last orderer in channel {}",
                channel.name
            );
            return Err(refuse_with(
                "orderer",
                "",
                message,
                "add another orderer first: kubectl chain run orderer-add",
            ));
        }
        if left + others < 3 {
            let message = format!(
                "channel {} may halt if one of its remaining orderers fails",
                channel.name
            );
            notes.push(warning("orderer", "", message));
        }
        let edit = |group: &mut ConfigGroup| {
            let before = group.clone();
            remove_consenter(kind, group, consenter)?;
            quorum.check(context, channel, &before, group)?;
            // Remove the ordering organization from the channel if it has no orderers left.
            // If it stayed, the other parties would still need its signature to change their orderers.
            // Its placeholder endpoint would also count as a failed BFT orderer.
            if (left == 0 || has_endpoint(group, &consenter.organization, PLACEHOLDER_ENDPOINT))
                && !channel.is_external()
                && let Some(section) = group.groups.get_mut(ORDERER)
            {
                section.groups.remove(&consenter.organization);
            }
            Ok(())
        };
        votes::update(context, channel, |votes| {
            votes.leaving.insert(id.to_owned());
        })
        .await?;
        match change::apply(context, channel, edit).await? {
            open @ ChangeOutcome::Pending(_) => {
                // Tell the user how to resume the removal later. The orderer must stay in the channel until the config update is committed.
                let resume = hint::command(&context.network, &format!("run orderer-remove {full}"));
                let mut report = pending_report(channel, open, &resume);
                if kind != BFT && left + others > 1 && context.metrics(&leaving).await.is_some() {
                    report.notes.push(stop_advice(context, &full));
                }
                return Ok(report);
            }
            ChangeOutcome::Applied(summary) => {
                lines.push(format!(
                    "channel {}:{}",
                    channel.name,
                    indented(&summary.lines)
                ));
            }
            ChangeOutcome::Unchanged => {}
        }
        votes::update(context, channel, |votes| {
            votes.non_voters.insert(id.to_owned());
        })
        .await?;
        notes.extend(leave_channel(context, channel, &leaving).await?);
    }
    let mut orgs = spec::orgs(&context.network)?;
    let entry = spec::org(&mut orgs, &org)?;
    let mut all = spec::node_list(entry.orderers.as_ref(), kind::ORDERER);
    all.retain(|node| node.name != name);
    entry.orderers = Some(Several::List(all));
    let says = format!("stopping orderer {name} of {org}");
    amend(context, &says, &spec::orgs_patch(&orgs)).await?;
    if kind == BFT {
        let message = format!("until they restart, peers may count {full} as a failed orderer");
        let doctor = hint::command(&context.network, "doctor");
        let hint = format!("to find the peers that need a restart, run: {doctor}");
        notes.push(warning("orderer", "", message).hint(hint));
    }
    lines.push(format!(
        "removed orderer {full} from all channels and from the chain{IN_FILE}"
    ));
    Ok(Report {
        notes,
        ..report(lines.join("\n"), &json!({"orderer": full, "removed": true}))
    })
}

/// Advises the user to stop the removed orderer. A Gateway that missed the config update still sends transactions to that orderer.
/// If the Raft orderer is stopped, the Gateway tries another one.
/// If it is running and rejects the transaction, the Gateway does not retry.
fn stop_advice(context: &OperationContext, orderer: &str) -> Diagnostic {
    let message = format!("transactions can fail while {orderer} runs after its removal");
    let stop = hint::command(&context.network, &format!("stop {orderer}"));
    warning("orderer", "", message).hint(format!("before you send the file, run: {stop}"))
}

/// Makes an orderer leave a channel, with retries. Does not wait for it to become a follower: once cut off from the others, it keeps
/// reporting itself as a consenter for minutes.
///
/// An unresponsive orderer causes only a warning, because a permanently lost orderer must still be removable.
pub async fn leave_channel(
    context: &OperationContext,
    channel: &Channel,
    orderer: &Node,
) -> Result<Option<Diagnostic>, Diagnostics> {
    let path = channel_path(&channel.name).map_err(fault_at("channel", ""))?;
    let mut says = format!("leaving channel {}", channel.name);
    let mut why = String::new();
    for _ in 0..LEAVE_ATTEMPTS {
        let answer = context
            .participation(orderer, &says, "DELETE", path.clone(), None)
            .await;
        let err = match answer.map(|(status, body)| read_removal(status, &body)) {
            Ok(Ok(()) | Err(ParticipationError::NotFound(_))) => return Ok(None),
            Ok(Err(fault)) => NodeError::new(&orderer.name, &fault, fault.verdict()),
            Err(err) => err,
        };
        if !err.is_retryable() {
            return Err(err.into_diagnostics());
        }
        why = err.message;
        says.clear();
        context
            .runner()?
            .sleep(&orderer.id, "", LEAVE_PAUSE_MS)
            .await;
    }
    let message = format!(
        "{} did not leave channel {}, so its volume keeps the channel's blocks: {why}",
        orderer.name, channel.name
    );
    Ok(Some(warning("orderer", "", message)))
}
