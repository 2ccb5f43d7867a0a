//! The operation `orderer-add`, for Raft and BFT.
//!
//! The orderer starts and joins each channel as a follower. An update of the channel then makes it a consenter. Each step is
//! skipped if it is already done. Orderers are added one at a time, because two at once can break quorum.

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::{Diagnostics, Report};
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::refuse_with;
use fabric_service::{extra, kind};
use fabric_transaction::failure::Verdict;
use fabric_transaction::participation::Relation;
use serde_json::{Value, json};

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::{blocks, hint};
use crate::config::change::{self, ChangeOutcome, change_report};
use crate::config::consenters::{
    BFT, RAFT, add_consenter, add_vote, is_founding_consenter, listed_as, remove_listed,
};
use crate::config::roster::Roster;
use crate::config::{parties, votes};
use crate::input::{self, Several};
use crate::operations::amend::{IN_FILE, amend};
use crate::operations::channels::channel::create_and_join;
use crate::operations::{ordering::orderer_join, ordering::shared_ordering, spec};
use crate::report::report;

/// Returns the argument schema of `orderer-add`.
pub fn args() -> Value {
    json!({
        "type": "object",
        "additionalProperties": false,
        "properties": {
            "org": {"type": "string", "minLength": 1, "description": "name of the organization (default: the only ordering organization); if this party has none, it is created"},
            "name": {
                "type": "string", "pattern": "^[a-z][a-z0-9-]*$",
                "description": "name of the orderer (default: the next free number)",
            },
        },
    })
}

/// The outcome of making this party's orderers consenters of a channel.
#[derive(Debug, Default)]
pub struct ConsenterOutcome {
    /// The names of the orderers that became consenters in this run.
    pub added: Vec<String>,
    /// The change that other parties must sign before the next orderer can become a consenter.
    pub pending: Option<Report>,
}

/// Makes all of this party's orderers consenters of a channel, one at a time.
pub async fn make_consenters(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
) -> Result<ConsenterOutcome, Diagnostics> {
    let mut outcome = ConsenterOutcome::default();
    let kind = context.ordering.kind.as_str();
    if ![RAFT, BFT].contains(&kind) || context.network.release.system_channel() {
        return Ok(outcome);
    }
    for (org, orderer) in context.orderers(channel) {
        let vote = if parties::is_newcomer(context, channel, org) {
            Box::pin(shared_ordering::request_vote(
                context,
                roster,
                channel,
                (org, orderer),
            ))
            .await?
        } else {
            if kind == RAFT {
                add_vote_first(context, roster, channel, orderer).await?;
            }
            ChangeOutcome::Unchanged
        };
        let changed = match vote {
            ChangeOutcome::Pending(_) => vote,
            _ => match make_consenter(context, roster, channel, orderer).await? {
                ChangeOutcome::Unchanged => vote,
                changed => changed,
            },
        };
        match changed {
            ChangeOutcome::Unchanged => {}
            ChangeOutcome::Applied(_) => outcome.added.push(orderer.name.clone()),
            open @ ChangeOutcome::Pending(_) => {
                let resume = hint::add_orderer(&context.network, &orderer.name);
                outcome.pending = Some(pending_report(channel, open, &resume));
                break;
            }
        }
    }
    Ok(outcome)
}

/// Makes an orderer a Raft consenter, but does not publish its endpoint yet. A second update publishes the endpoint.
///
/// The delay is needed because an orderer rejects transactions until it has received the block that adds it.
/// With Raft, a Gateway does not retry rejected transactions.
/// If other parties must sign, this function does nothing, and they get one update with both changes.
async fn add_vote_first(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
    orderer: &Node,
) -> Result<(), Diagnostics> {
    let consenter = roster.consenter(&orderer.id)?;
    let vote = |group: &mut ConfigGroup| add_vote(RAFT, group, consenter).map(drop);
    if parties::is_shared(context, channel) {
        let block = blocks::configuration(context, channel).await?;
        let mut wanted = block.group.clone();
        vote(&mut wanted)?;
        if wanted == block.group || !change::can_sign(context, channel, &block, &wanted)? {
            return Ok(());
        }
    }
    if let ChangeOutcome::Applied(_) = change::apply(context, channel, vote).await? {
        wait_until_active(context, channel, orderer).await?;
    }
    Ok(())
}

/// Returns the report for an update that other parties must sign. `resume` is the command that the user runs after they have signed.
pub fn pending_report(channel: &Channel, pending: ChangeOutcome, resume: &str) -> Report {
    let report = change_report(channel, pending);
    Report {
        text: format!(
            "{}\nwhen the update is submitted, continue here:\n  {resume}",
            report.text
        ),
        ..report
    }
}

/// Makes an orderer a consenter of a channel that it has already joined. Waits until the orderer takes part in the consensus.
pub async fn make_consenter(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
    orderer: &Node,
) -> Result<ChangeOutcome, Diagnostics> {
    let (kind, consenter) = (&context.ordering.kind, roster.consenter(&orderer.id)?);
    // An earlier orderer with the same address may still be listed. Remove it in a separate update.
    // In a single update, Raft would give the earlier orderer's ID to the new orderer, which does not have the earlier orderer's log.
    let edit = |group: &mut ConfigGroup| match listed_as(group, consenter) {
        Some(entry) if !entry.has_key_of(&orderer.tls_certificate) => {
            remove_listed(kind, group, &entry)
        }
        _ => add_consenter(kind, group, consenter),
    };
    let outcome = change::apply(context, channel, edit).await?;
    let is_consenter = !matches!(outcome, ChangeOutcome::Pending(_));
    votes::record(context, channel, &orderer.id, is_consenter).await?;
    if matches!(outcome, ChangeOutcome::Applied(_)) {
        wait_until_active(context, channel, orderer).await?;
    }
    Ok(outcome)
}

/// Like [`make_consenters`], but returns early if all orderers have been consenters since block 0.
/// In that case it does not read the channel's configuration, because a new channel may have no leader yet.
pub async fn add_missing_consenters(
    context: &OperationContext,
    roster: &Roster,
    channel: &Channel,
) -> Result<ConsenterOutcome, Diagnostics> {
    if context.network.release.system_channel() {
        return Ok(ConsenterOutcome::default());
    }
    let founders = context.orderers(channel).map(|(_, orderer)| async move {
        let joined = orderer_join::state(context, channel, orderer).await?;
        let is_follower = joined.is_none_or(|joined| joined.relation == Relation::Follower);
        let is_recorded = votes::is_non_voter(context, channel, &orderer.id);
        Ok(is_founding_consenter(channel, orderer) && !is_follower && !is_recorded)
    });
    let founders: Result<Vec<bool>, Diagnostics> = join_all(founders).await.into_iter().collect();
    if founders?.contains(&false) {
        return make_consenters(context, roster, channel).await;
    }
    Ok(ConsenterOutcome::default())
}

/// Waits until an orderer takes part in the consensus.
pub async fn wait_until_active(
    context: &OperationContext,
    channel: &Channel,
    orderer: &Node,
) -> Result<(), Diagnostics> {
    let check = async || {
        let state = match context.orderer_channel(orderer, &channel.name).await? {
            Some(joined) if joined.is_active_consenter() => return Ok(()),
            Some(joined) => format!("{:?}, {:?}", joined.relation, joined.status).to_lowercase(),
            None => "not joined".to_owned(),
        };
        let message = format!(
            "the orderer is a consenter of channel {}, but is not active yet: {state}",
            channel.name
        );
        Err(NodeError::new(&orderer.name, message, Verdict::TryAgain))
    };
    context.retry(&orderer.id, check).await
}

/// Fails if the consensus type does not allow adding or removing orderers in a running network.
pub fn check_consensus_type(context: &OperationContext) -> Result<(), Diagnostics> {
    let kind = context.ordering.kind.as_str();
    let why = match kind {
        RAFT if context.network.release.system_channel() => {
            "Fabric 1.4 lists consenters in the system channel as well as in every application channel, and no operation can update them there"
        }
        RAFT | BFT => return Ok(()),
        _ => {
            "orderers of this type are not consenters; change their number in chain.yaml, then run: kubectl chain apply -f chain.yaml"
        }
    };
    Err(refuse_with(
        "orderer",
        "",
        format!("orderers of type {kind} cannot be added or removed by this operation"),
        why,
    ))
}

/// Returns the organization for the new orderer: the named organization, or this party's only ordering organization.
fn org_of(context: &OperationContext, args: &Value) -> Result<String, Diagnostics> {
    let mut names = Vec::new();
    for org in context
        .network
        .of_kind(kind::ORG)
        .filter(|org| !org.foreign)
    {
        if extra::of::<extra::Org>(org)?.ordering {
            names.push(org.name.clone());
        }
    }
    match (args.get("org").and_then(Value::as_str), names.as_slice()) {
        (Some(name), _) if names.iter().any(|known| known == name) => Ok(name.to_owned()),
        (None, [only]) => Ok(only.clone()),
        (Some(name), [])
            if context
                .orgs
                .iter()
                .all(|org| org.id.rsplit('/').next() != Some(name))
                && parties::has_foreign_orderers(&context.network) =>
        {
            Ok(name.to_owned())
        }
        (_, []) => {
            let hint = if parties::has_foreign_orderers(&context.network) {
                format!(
                    "to create it, choose a name that no party uses, and run: {}",
                    hint::add_orderer(&context.network, "orderer0.NAME")
                )
            } else {
                "add an organization with `ordering: true` to chain.yaml, then apply the file"
                    .to_owned()
            };
            Err(refuse_with(
                "org",
                "/org",
                "this party has no ordering organization",
                hint,
            ))
        }
        (said, _) => {
            let message = said.map_or("an organization is required".to_owned(), |name| {
                format!("{name} is not an ordering organization of this party")
            });
            let hint = format!("pass `org=NAME` with one of: {}", names.join(", "));
            Err(refuse_with("org", "/org", message, hint))
        }
    }
}

/// Returns the first free name `ordererN`, starting with N equal to the number of orderers.
fn next_name(nodes: &[input::Node]) -> String {
    let taken = |name: &String| nodes.iter().any(|node| node.name == *name);
    // The range has one more candidate than there are nodes, so at least one name is free.
    let least = nodes.len();
    (least..=least.saturating_mul(2))
        .map(|n| format!("{}{n}", kind::ORDERER))
        .find(|name| !taken(name))
        .unwrap_or_default()
}

/// Adds an orderer, or completes an interrupted addition.
pub async fn add(
    context: &OperationContext,
    roster: &Roster,
    args: &Value,
) -> Result<Report, Diagnostics> {
    check_consensus_type(context)?;
    let org = org_of(context, args)?;
    let named = args.get("name").and_then(Value::as_str);
    let id = |name: &str| format!("{}/{name}.{org}", kind::ORDERER);
    let exists = named.is_some_and(|name| context.network.subject(&id(name)).is_ok());
    // If the user gave no name, first finish adding the orderer of an interrupted run, instead of adding another orderer.
    let mut lines = Vec::new();
    let mut notes = Diagnostics::new();
    let mut files = Vec::new();
    for channel in &context.channels {
        create_and_join(context, channel).await?;
        let outcome = make_consenters(context, roster, channel).await?;
        for name in outcome.added {
            lines.push(format!("{name} is a consenter of channel {}", channel.name));
        }
        if let Some(open) = outcome.pending {
            lines.push(open.text);
            notes.extend(open.notes);
            files.extend(open.files);
        }
    }
    if exists || !lines.is_empty() {
        if lines.is_empty() {
            lines.push("the orderer is already a consenter of all channels".to_owned());
        }
        let table = json!({"org": org, "done": lines});
        return Ok(Report {
            files,
            notes,
            ..report(lines.join("\n"), &table)
        });
    }
    let mut orgs = spec::orgs(&context.network)?;
    if orgs.iter().all(|entry| entry.name != org) {
        orgs.push(shared_ordering::new_org(context, &orgs, &org)?);
    }
    let entry = spec::org(&mut orgs, &org)?;
    let mut all = spec::node_list(entry.orderers.as_ref(), kind::ORDERER);
    let name = named.map_or_else(|| next_name(&all), ToOwned::to_owned);
    all.push(input::Node {
        name: name.clone(),
        ..input::Node::default()
    });
    entry.orderers = Some(Several::List(all));
    let says = format!("starting orderer {name} of {org}");
    amend(context, &says, &spec::orgs_patch(&orgs)).await?;
    if parties::has_foreign_orderers(&context.network) {
        let resume = hint::add_orderer(&context.network, &format!("{name}.{org}"));
        let text = format!(
            "orderer {name} of {org} is running; to create the updates that other parties must sign, run:\n  {resume}{IN_FILE}"
        );
        return Ok(report(text, &json!({"org": org, "orderer": name})));
    }
    let text = format!(
        "orderer {name} of {org} is running and is a consenter of the channels that this party can update alone; to \
         see where it is only a follower, run `kubectl chain run channel-list`; to create the update files for those \
         channels, run `kubectl chain run orderer-add name={name} org={org}`{IN_FILE}"
    );
    Ok(report(text, &json!({"org": org, "orderer": name})))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_name_is_a_free_one() {
        let node = |name: &str| input::Node {
            name: name.to_owned(),
            ..input::Node::default()
        };
        assert_eq!(next_name(&[]), "orderer0");
        assert_eq!(next_name(&[node("orderer0"), node("orderer2")]), "orderer3");
        assert_eq!(next_name(&[node("east"), node("west")]), "orderer2");
    }
}
