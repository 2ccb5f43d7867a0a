//! The `bring-up` operation, which joins all channels and deploys all chaincodes.

use chain_plugin_sdk::async_operation::{join, join_all};
use chain_plugin_sdk::quorum::Wait;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Report, Severity, warning};
use serde_json::json;

use crate::client::context::{Channel, OperationContext};
use crate::config::brokers;
use crate::config::roster::Roster;
use crate::config::waits::{self, Until};
use crate::config::{parties, votes};
use crate::docker;
use crate::operations::chaincodes::chaincode::{self, Deployed};
use crate::operations::chaincodes::legacy;
use crate::operations::chaincodes::old_servers;
use crate::operations::channels::addresses::preflight;
use crate::operations::channels::admission;
use crate::operations::channels::channel;
use crate::operations::channels::late_organizations::{
    LateOrganizations, add_late_organizations, is_admitted, wait_for_membership,
};
use crate::operations::ordering::orderers;
use crate::report::report;

/// The error that a peer returns to an organization that is not a channel member.
const ACCESS_DENIED: &str = "access denied";

/// Who runs the operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Caller {
    /// A user runs the operation by name.
    User,
    /// The host runs the operation as the `after-ready` hook. A hook cannot change the chain's spec.
    Hook,
}

/// Joins all channels concurrently, then deploys all chaincodes concurrently.
///
/// If organizations or orderers were added to the spec after a channel was created, also adds them to that channel.
/// Stops where an update needs the signatures of other parties.
pub async fn bring_up(
    mut context: OperationContext,
    roster: &Roster,
    caller: Caller,
) -> Result<Report, Diagnostics> {
    let mut done = Box::pin(join_and_deploy(&mut context, roster, caller)).await;
    // After a failure, test the nodes' addresses, because a node that cannot reach an orderer reports no error.
    // Do not test earlier, because a load balancer and its DNS name may be slow to appear.
    if let Err(faults) = &mut done {
        preflight::explain(&context, faults).await;
    }
    done
}

async fn join_and_deploy(
    context: &mut OperationContext,
    roster: &Roster,
    caller: Caller,
) -> Result<Report, Diagnostics> {
    let mut notes = Vec::new();
    let mut lines = Vec::new();
    let mut inside = Vec::new();
    let mut closed = Vec::new();
    for channel in &context.channels {
        let Some(late) = late_organizations(context, roster, channel, caller).await? else {
            notes.push(wait_for_admission(context, channel).await?);
            lines.push(format!(
                "channel {}: this party's peers will receive blocks after their organization becomes a member",
                channel.name
            ));
            closed.push(channel.id.clone());
            continue;
        };
        for org in &late.outside {
            let name = org.rsplit('/').next().unwrap_or(org);
            let message = format!(
                "{name} is not a member of channel {} yet; to create the update that other organizations must sign, run: \
                 kubectl chain run channel-add-org {} org={name}",
                channel.name, channel.name
            );
            notes.push(warning("org", "", message));
        }
        inside.push(late);
    }
    context
        .channels
        .retain(|channel| !closed.contains(&channel.id));
    context
        .chaincodes
        .retain(|chaincode| !closed.contains(&chaincode.about.channel));
    for (channel, late) in context.channels.iter_mut().zip(&inside) {
        let about = &mut channel.about;
        about.orgs.retain(|org| !late.outside.contains(org));
    }

    let joined = join_all(
        context
            .channels
            .iter()
            .map(|channel| channel::create_and_join(context, channel)),
    );
    let (joined, supplied) = join(joined, install_packages(context)).await;
    let mut incomplete = Vec::new();
    for (channel, joined) in context.channels.iter().zip(joined) {
        let joined = joined?;
        lines.push(joined.text(channel));
        let waiting = joined.waiting_peers(context, channel);
        if !waiting.is_empty() {
            lines.push(format!("channel {}: run bring-up again to update chaincodes and consenters when all peers can join", channel.name));
            incomplete.push(channel.id.clone());
        }
        notes.extend(waiting);
    }
    supplied?;
    context
        .chaincodes
        .retain(|chaincode| !incomplete.contains(&chaincode.about.channel));
    let context = &*context;
    let channels = context.channels.iter().zip(&inside);
    for (channel, late) in channels.filter(|(channel, _)| !incomplete.contains(&channel.id)) {
        wait_for_membership(context, channel, late).await?;
        votes::update(context, channel, |state| {
            state.joining.retain(|org| late.outside.contains(org));
        })
        .await?;
        let outcome = orderers::add_missing_consenters(context, roster, channel).await?;
        let fresh = outcome.added.iter();
        lines
            .extend(fresh.map(|name| format!("{name} is a consenter of channel {}", channel.name)));
        if outcome.pending.is_some() {
            let message = format!(
                "an orderer is not a consenter of channel {} yet; to create the update that other organizations must sign, run: \
                 kubectl chain run orderer-add",
                channel.name
            );
            notes.push(warning("orderer", "", message));
        }
    }
    if context.network.release.system_channel() {
        lines.extend(brokers::name_later_nodes(context, &mut notes).await?);
        legacy_chaincodes(context, &mut lines, &mut notes).await?;
    } else {
        chaincodes(context, caller, &mut lines, &mut notes).await?;
    }
    if lines.is_empty() {
        lines.push("the spec has no channel; add one with `--channel mychannel`".to_owned());
    }
    let mut done = Report {
        notes,
        ..report(lines.join("\n"), &json!({"done": lines}))
    };
    for (channel, late) in context.channels.iter().zip(&inside) {
        if late.may_be_pinned && !incomplete.contains(&channel.id) {
            admission::complete(context, channel, &mut done).await?;
        }
        waits::prune(context, channel).await?;
    }
    if caller == Caller::Hook && !done.files.is_empty() {
        (done.text, done.files) = (lines.join("\n"), Vec::new());
        done.notes.push(warning(
            "admission",
            "",
            "to create the update that completes the admission, run: kubectl chain run bring-up",
        ));
    }
    Ok(done)
}

/// Returns this party's organizations that were added after the channel was created.
/// Returns `None` if this party's peers deny access because their organization is not a member yet.
///
/// Reads the channel's configuration from an orderer.
/// If this party has no orderers, joins its peers to the channel and reads from a peer.
/// A peer answers only after it has received the block that adds its organization.
async fn late_organizations(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
    caller: Caller,
) -> Result<Option<LateOrganizations>, Diagnostics> {
    let first = add_late_organizations(context, roster, channel).await;
    if first.is_ok()
        || context
            .orderers(channel)
            .any(|(org, _)| !parties::is_newcomer(context, channel, org))
    {
        return first.map(Some);
    }
    channel::create_and_join(context, channel).await?;
    match add_late_organizations(context, roster, channel).await {
        Err(faults)
            if faults
                .iter()
                .any(|fault| fault.message.contains(ACCESS_DENIED)) =>
        {
            // In a hook, skip `is_admitted`. That check runs commands in pods, which a hook is not allowed to do.
            if caller == Caller::Hook || !Box::pin(is_admitted(context, channel)).await {
                return Ok(None);
            }
            wait_for_membership(context, channel, &LateOrganizations::all(channel)).await?;
            add_late_organizations(context, roster, channel)
                .await
                .map(Some)
        }
        again => again.map(Some),
    }
}

/// Records that this party is not a member of a channel yet, and returns the warning.
async fn wait_for_admission(
    context: &OperationContext,
    channel: &Channel,
) -> Result<Diagnostic, Diagnostics> {
    let name = &channel.name;
    let org = context
        .members(channel)
        .next()
        .map_or("NAME", |(org, _)| org.name());
    let add = format!("kubectl chain run channel-add-org {name} org={org} -n NAMESPACE");
    let wait = Wait::new(
        "a member",
        format!("join this party's bundle and add {org} to channel {name}"),
        &add,
    );
    waits::set(context, channel, Until::Member, Some(wait)).await?;
    let message = format!(
        "this party's peers have joined channel {name}, but their organizations are not members yet"
    );
    Ok(warning("org", "", message).hint(format!(
        "run `kubectl chain export` and send the file to a member, which runs `kubectl chain join -f FILE -n NAMESPACE` \
         and `{add}`; then run here: kubectl chain run bring-up"
    )))
}

/// Installs chaincode packages, which can happen while peers join their channels. Does nothing in Fabric 1.4, where the code comes from
/// the user's files.
async fn install_packages(context: &OperationContext) -> Result<(), Diagnostics> {
    if context.network.release.system_channel() {
        return Ok(());
    }
    let all = context.chaincodes.iter();
    let all = join_all(all.map(|entry| chaincode::install_before_joining(context, entry))).await;
    all.into_iter().collect()
}

async fn chaincodes(
    context: &OperationContext,
    caller: Caller,
    lines: &mut Vec<String>,
    notes: &mut Diagnostics,
) -> Result<(), Diagnostics> {
    let mut all = Vec::new();
    for chaincode in &context.chaincodes {
        match docker::check(&context.network, &chaincode.about.name) {
            Ok(()) => all.push(chaincode),
            Err(faults) => notes.extend(faults.into_iter().map(|fault| Diagnostic {
                severity: Severity::Warning,
                ..fault
            })),
        }
    }
    let deployed = all.iter().map(|entry| chaincode::deploy(context, entry));
    let deployed = join_all(deployed.collect::<Vec<_>>()).await;
    let mut has_drained = false;
    for (chaincode, deployed) in all.into_iter().zip(deployed) {
        let (name, deployed) = (chaincode.qualified_name(), deployed?);
        if matches!(deployed, Deployed::Committed(_)) {
            has_drained |= old_servers::mark_drained(context, chaincode).await?;
        } else {
            notes.extend(old_servers::still_running(context, chaincode));
        }
        match deployed {
            Deployed::Committed(sequence) => {
                lines.push(format!(
                    "chaincode {name}: committed with sequence {sequence}"
                ));
            }
            Deployed::Waiting(waiting) => {
                notes.push(chaincode::missing_approvals(chaincode, &waiting));
            }
            Deployed::Approved | Deployed::Pending(_) => {
                notes.push(chaincode::missing_commit(chaincode));
            }
        }
    }
    if has_drained && caller == Caller::User {
        old_servers::prune(context).await?;
    }
    Ok(())
}

/// Instantiates each Fabric 1.4 chaincode whose code is installed. Installing the code requires a file from the user.
async fn legacy_chaincodes(
    context: &OperationContext,
    lines: &mut Vec<String>,
    notes: &mut Diagnostics,
) -> Result<(), Diagnostics> {
    for chaincode in &context.chaincodes {
        let about = &chaincode.about;
        match legacy::deploy(context, chaincode).await? {
            legacy::Deployed::Done => {
                lines.push(format!(
                    "chaincode {}: {} is instantiated",
                    chaincode.qualified_name(),
                    about.version
                ));
            }
            legacy::Deployed::CodeMissing(peers) => {
                let (message, hint) =
                    legacy::missing_code_text(chaincode.qualified_name(), &about.version, &peers);
                notes.push(warning("chaincode", "", message).hint(hint));
            }
        }
    }
    Ok(())
}
