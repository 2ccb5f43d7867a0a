//! The `chaincode-endorse` operation. It endorses another party's proposal, or submits this party's proposal when it comes back with
//! endorsements.
//!
//! The operation shows what the proposal does, adds this party's required endorsements, and writes the proposal back to a file.
//! When the proposal has all endorsements, the party that created it signs and submits it.
//! An outdated proposal is rejected before any peer is asked to endorse it.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Blob, Diagnostics, Report};
use fabric_channel::policy::MemberSet;
use fabric_identity::identity::Identity;
use fabric_proto::common::Envelope;
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_transaction::commit;
use fabric_transaction::definition::Definition;
use fabric_transaction::endorsement::{Endorsed, combine_endorsements};
use fabric_transaction::failure::Verdict;
use fabric_transaction::transaction::assemble;
use serde_json::json;

use crate::client::blocks;
use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::retry::NodeRetry;
use crate::client::submit::{endorsement_failure, is_signature_valid};
use crate::config::membership::Membership;
use crate::files::invocation::TransactionKind;
use crate::files::missing_endorsements::{self, Rule, choose_endorsers};
use crate::files::pending::{MAX_PROPOSAL_MINUTES, Pending, Wanted, limits_proposal_age};
use crate::files::proposed::{self, Checked, Proposed};
use crate::names::comma_separated;
use crate::operations::chaincodes::chaincode::approvals;
use crate::operations::chaincodes::invoke::{committed_definition, payload_text, responsive_peer};
use crate::report::report;

/// A peer to query, and the identity that signs the queries.
pub type PeerQuery<'a> = (&'a Node, &'a Identity);

/// Selects a responsive peer of this party in a channel, or the first peer if none responds.
pub async fn peer_query<'a>(
    context: &'a OperationContext,
    channel: &'a Channel,
) -> Option<PeerQuery<'a>> {
    let (org, admin) = context.members(channel).next()?;
    let peer = responsive_peer(context, channel, (org, admin)).await?;
    Some((peer, admin))
}

/// The status of a proposal, given the current state of the channel.
#[derive(Debug)]
pub enum ProposalState {
    /// The proposal is already committed, or its change is already in effect. Holds a message for the user.
    Done(String),
    /// The proposal can still be committed.
    Open {
        /// The rule that the endorsements must satisfy.
        rule: Rule,
        /// The organizations that could endorse the proposal.
        others: MemberSet,
    },
}

/// Checks a proposal against the current state of the channel. Fails if the proposal is outdated.
pub async fn proposal_state(
    context: &OperationContext,
    channel: &Channel,
    proposed: &Proposed,
    creator: &str,
    peer_query: PeerQuery<'_>,
) -> Result<ProposalState, Diagnostics> {
    let tx_id = &proposed.prepared.tx_id;
    let code = context
        .retry(&channel.id, || {
            context.validation_code_of(channel, tx_id, peer_query)
        })
        .await?;
    if let Some(code) = code {
        check_validation_code(channel, proposed, code)?;
        let text = format!("transaction {tx_id} is already in channel {}", channel.name);
        return Ok(ProposalState::Done(text));
    }
    uncommitted_state(context, channel, proposed, creator, peer_query).await
}

/// Like [`proposal_state`], for a proposal that is not in any block.
async fn uncommitted_state(
    context: &OperationContext,
    channel: &Channel,
    proposed: &Proposed,
    creator: &str,
    peer_query: PeerQuery<'_>,
) -> Result<ProposalState, Diagnostics> {
    let name = proposed.kind.chaincode();
    let mut retry = NodeRetry::new(context);
    loop {
        let found = async {
            let there = committed_definition(context, channel, name, peer_query).await?;
            let sequence = there.as_ref().map_or(0, |(current, _)| current.sequence);
            let approvals = match &proposed.kind {
                TransactionKind::Commit(definition) if definition.sequence == sequence + 1 => {
                    approvals(context, channel, definition, peer_query.0, peer_query.1).await?
                }
                _ => BTreeMap::new(),
            };
            Ok::<_, NodeError>((there, approvals))
        };
        match found.await {
            Ok((there, approvals)) => {
                let approved = missing_endorsements::approved(&approvals);
                return compare_with_committed(channel, proposed, creator, there, approved);
            }
            Err(mut err) => {
                // Try again if a concurrent run made a commit between two of this run's queries.
                if err.verdict == Verdict::Done {
                    err.verdict = Verdict::TryAgain;
                }
                retry.wait_or_fail(&channel.id, err).await?;
            }
        }
    }
}

fn outdated(channel: &Channel, proposed: &Proposed, why: &str) -> Diagnostics {
    let name = proposed.kind.chaincode();
    let message = format!(
        "the transaction that {} is no longer valid for channel {}: {why}",
        proposed.description(),
        channel.name
    );
    let hint = match &proposed.kind {
        TransactionKind::Call(_) => {
            format!(
                "its creator must create it again: kubectl chain run chaincode-invoke {name} call=... -n NAMESPACE"
            )
        }
        _ => format!(
            "its creator must create it again: kubectl chain run chaincode-deploy {name} -n NAMESPACE"
        ),
    };
    refuse_with("chaincode", "", message, hint)
}

fn compare_with_committed(
    channel: &Channel,
    proposed: &Proposed,
    creator: &str,
    there: Option<(Definition, MemberSet)>,
    approved: MemberSet,
) -> Result<ProposalState, Diagnostics> {
    let last = there.as_ref().map_or(0, |(current, _)| current.sequence);
    let stale = |why: String| Err(outdated(channel, proposed, &why));
    let (rule, others) = match (&proposed.kind, there) {
        (TransactionKind::Commit(definition), Some((now, _)))
            if definition.sequence == last
                && definition.differences_of_content(&now).is_empty() =>
        {
            let text = format!(
                "chaincode {} {} is already committed on channel {} with sequence {last}",
                definition.name, definition.version, channel.name
            );
            return Ok(ProposalState::Done(text));
        }
        (TransactionKind::Commit(definition), _) if definition.sequence != last + 1 => {
            return stale(format!("the committed sequence is {last}"));
        }
        (TransactionKind::Approve(definition), _)
            if definition.sequence < last || definition.sequence > last + 1 =>
        {
            return stale(format!("the committed sequence is {last}"));
        }
        (TransactionKind::Commit(_), _) => (Rule::of_commit(), approved),
        (TransactionKind::Approve(_), _) => {
            let own = creator.to_owned();
            (Rule::Own(own.clone()), MemberSet::from([own]))
        }
        (TransactionKind::Call(call), None) => {
            let message = format!(
                "chaincode {} is not committed on channel {}",
                call.chaincode, channel.name
            );
            let hint = format!(
                "to deploy it, run: kubectl chain run chaincode-deploy {}",
                call.chaincode
            );
            return Err(refuse_with("chaincode", "", message, hint));
        }
        (TransactionKind::Call(_), Some(_)) if ![0, last].contains(&proposed.sequence) => {
            return stale(format!(
                "it was created for chaincode sequence {}, but the committed sequence is {last}",
                proposed.sequence
            ));
        }
        (TransactionKind::Call(_), Some((now, members))) => {
            (Rule::of_call(&now.endorsement), members)
        }
    };
    Ok(ProposalState::Open { rule, others })
}

/// Fails if the validation code shows that the transaction was committed as invalid.
pub fn check_validation_code(
    channel: &Channel,
    proposed: &Proposed,
    code: i32,
) -> Result<(), Diagnostics> {
    commit::check(code).map_err(|fault| outdated(channel, proposed, &fault.to_string()))
}

/// Shows and endorses a proposal. Also submits it if this party created it and it has all required endorsements.
pub async fn endorse(
    context: &OperationContext,
    id: &str,
    files: &[Blob],
) -> Result<Report, Diagnostics> {
    let channel = context.channel(id)?;
    let mut proposed = proposed::read(channel, files)?;
    let root = blocks::configuration(context, channel).await?.group;
    let membership = Membership::of(&root, context.now_ms());
    let names: Vec<&str> = files.iter().map(|file| file.name.as_str()).collect();
    let checked = proposed.check(&membership, &names.join(", "))?;
    let Some(peer_query) = peer_query(context, channel).await else {
        let message = format!("this party has no peer in channel {}", channel.name);
        return Err(refuse("channel", "", message));
    };
    let creator = &checked.creator.msp_id;
    let (rule, others) =
        match proposal_state(context, channel, &proposed, creator, peer_query).await? {
            ProposalState::Done(text) => return Ok(done_report(channel, &proposed, &text)),
            ProposalState::Open { rule, others } => (rule, others),
        };
    let chosen = choose_orgs(
        context,
        channel,
        &proposed,
        &checked,
        (&rule, &root, &others),
    )?;
    if !chosen.is_empty() {
        collect_endorsements(context, channel, &mut proposed, &chosen).await?;
    }
    let checked = proposed.check(&membership, &names.join(", "))?;
    let missing = rule.missing(&root, &checked.by, &others);
    let own = context.orgs.iter().filter_map(|org| org.admin.as_ref());
    let signer = own
        .into_iter()
        .find(|admin| admin.creator() == proposed.creator);
    match (missing, signer, checked.endorsed) {
        (Some(missing), Some(signer), Some(endorsed)) if missing.is_empty() => {
            finish(context, channel, &proposed, &endorsed, (signer, peer_query)).await
        }
        (Some(missing), Some(_), _) => {
            let wanted = Wanted {
                by: checked.by,
                missing,
                sequence: proposed.sequence,
            };
            Ok(Pending::for_endorsers(context, channel, &proposed, &wanted).report())
        }
        (missing, _, _) => {
            let creator = (&checked.creator.msp_id, &checked.creator.name);
            Ok(endorsed_report(
                channel,
                &proposed,
                creator,
                (&chosen, &checked.by, missing),
            ))
        }
    }
}

/// Selects this party's organizations whose endorsements are needed.
fn choose_orgs(
    context: &OperationContext,
    channel: &Channel,
    proposed: &Proposed,
    checked: &Checked,
    (rule, root, others): (&Rule, &ConfigGroup, &MemberSet),
) -> Result<MemberSet, Diagnostics> {
    let available: MemberSet = context
        .members(channel)
        .map(|(org, _)| org.msp_id.clone())
        .collect();
    match &proposed.kind {
        TransactionKind::Approve(_) => {
            let message = "the transaction is an approval, which only a peer of the approving organization can endorse";
            Err(refuse("file", "", message))
        }
        TransactionKind::Commit(definition) => {
            let able: MemberSet = available.intersection(others).cloned().collect();
            let is_met = rule.is_met(root, &checked.by);
            if able.is_empty() && !is_met {
                let message = format!(
                    "{} has not approved the definition in this transaction: {}",
                    comma_separated(&available),
                    proposed.description()
                );
                let hint = format!(
                    "to approve it, run: kubectl chain run chaincode-approve {}",
                    definition.name
                );
                return Err(refuse_with("approvals", "", message, hint));
            }
            Ok(choose_endorsers(rule, root, &checked.by, &able, others))
        }
        TransactionKind::Call(_) => Ok(choose_endorsers(
            rule,
            root,
            &checked.by,
            &available,
            others,
        )),
    }
}

/// Collects an endorsement from one peer of each chosen organization. Retries until the results match the earlier endorsements.
async fn collect_endorsements(
    context: &OperationContext,
    channel: &Channel,
    proposed: &mut Proposed,
    chosen: &MemberSet,
) -> Result<(), Diagnostics> {
    check_age(context, proposed)?;
    let mut peers = Vec::new();
    for (org, admin) in context.members(channel) {
        if chosen.contains(&org.msp_id) {
            peers.extend(responsive_peer(context, channel, (org, admin)).await);
        }
    }
    let says = format!("endorsing the transaction that {}", proposed.description());
    let mut retry = NodeRetry::new(context);
    loop {
        let asked = async {
            let mut replies = proposed.replies.clone();
            let fresh = context
                .propose_to_all(&proposed.prepared, &peers, retry.says(&says))
                .await?;
            replies.extend(fresh);
            combine_endorsements(&proposed.prepared, &replies, is_signature_valid).map_err(|fault| {
                let err = endorsement_failure(channel, &fault);
                match fault.verdict() {
                    Verdict::TryAgain => err.with_hint(Some(
                        "the data that the transaction reads has changed, or the peers run different code; its creator must create it again",
                    )),
                    _ => err,
                }
            })?;
            Ok::<_, NodeError>(replies)
        };
        match asked.await {
            Ok(replies) => {
                proposed.replies = replies;
                return Ok(());
            }
            Err(err) => retry.wait_or_fail(&channel.id, err).await?,
        }
    }
}

/// Fails if a proposal is too old for peers to endorse.
fn check_age(context: &OperationContext, proposed: &Proposed) -> Result<(), Diagnostics> {
    if !limits_proposal_age(context.network.release) {
        return Ok(());
    }
    let made = proposed.prepared.time().map_err(fault_at("file", ""))?;
    let made = u64::try_from(made.seconds).unwrap_or(0);
    let minutes = (context.now_ms() / 1000).abs_diff(made) / 60;
    if minutes < MAX_PROPOSAL_MINUTES {
        return Ok(());
    }
    let message = format!(
        "the proposal that {} is {minutes} minutes old, but Fabric 3.1 peers endorse a proposal for only {MAX_PROPOSAL_MINUTES} minutes",
        proposed.description()
    );
    let hint = "its creator must create it again and send it immediately";
    Err(refuse_with("file", "", message, hint))
}

/// Signs and submits a proposal that has all endorsements.
async fn finish(
    context: &OperationContext,
    channel: &Channel,
    proposed: &Proposed,
    endorsed: &Endorsed,
    (signer, peer_query): (&Identity, PeerQuery<'_>),
) -> Result<Report, Diagnostics> {
    let envelope =
        assemble(&proposed.prepared, endorsed, signer).map_err(fault_at("transaction", ""))?;
    let text = submit_transaction(context, channel, proposed, &envelope, peer_query).await?;
    Ok(done_report(channel, proposed, &text))
}

/// Submits a transaction, and returns a message that names its block. Fails if the transaction is not committed as valid.
pub async fn submit_transaction(
    context: &OperationContext,
    channel: &Channel,
    proposed: &Proposed,
    envelope: &Envelope,
    peer_query: PeerQuery<'_>,
) -> Result<String, Diagnostics> {
    let tx_id = &proposed.prepared.tx_id;
    let (code, block) = context
        .submit_envelope(channel, envelope, tx_id, peer_query)
        .await?;
    if commit::check(code).is_err() && matches!(proposed.kind, TransactionKind::Commit(_)) {
        // A concurrent run may have committed the same definition first.
        let now = uncommitted_state(context, channel, proposed, "", peer_query).await;
        if let Ok(ProposalState::Done(text)) = now {
            return Ok(text);
        }
    }
    check_validation_code(channel, proposed, code)?;
    let place = block.map_or_else(
        || format!("channel {}", channel.name),
        |number| format!("block {number} of channel {}", channel.name),
    );
    Ok(format!("transaction {tx_id} is committed in {place}"))
}

/// Returns the chaincode's response as text, or `None` if it is empty.
pub fn result(proposed: &Proposed) -> Option<String> {
    let answer = proposed.replies.first()?.answer.response.as_ref()?;
    Some(payload_text(&answer.payload)).filter(|text| !text.is_empty())
}

fn done_report(channel: &Channel, proposed: &Proposed, text: &str) -> Report {
    let does = proposed.description();
    let result = result(proposed);
    let last = result
        .as_ref()
        .map(|output| format!("\n{output}"))
        .unwrap_or_default();
    report(
        format!("{does}\n{text}{last}"),
        &json!({
            "channel": channel.name, "transaction": proposed.prepared.tx_id, "does": does, "done": true,
            "result": result,
        }),
    )
}

/// Builds the report for a party that has endorsed. Its file must be sent back to the proposal's creator.
fn endorsed_report(
    channel: &Channel,
    proposed: &Proposed,
    (creator, admin): (&String, &String),
    (now, by, missing): (&MemberSet, &MemberSet, Option<MemberSet>),
) -> Report {
    let does = proposed.description();
    let left = match &missing {
        None => "no set of endorsements can satisfy the policy".to_owned(),
        Some(missing) if missing.is_empty() => "all required endorsements are present".to_owned(),
        Some(missing) => format!("still missing: {}", comma_separated(missing)),
    };
    let what = format!(
        "transaction on channel {}: {does}\ncreated by {admin} of {creator}",
        channel.name
    );
    let table = json!({
        "channel": channel.name, "transaction": proposed.prepared.tx_id, "does": does, "done": false,
        "endorsed": by, "endorsedNow": now, "missing": missing,
    });
    if now.is_empty() {
        let text = format!("{what}\nno endorsement from this party is needed; {left}");
        return report(text, &table);
    }
    let whose: Vec<&str> = now.iter().map(String::as_str).collect();
    let name = format!("{}-{}.pb", proposed.file_stem(), whose.join("-"));
    let text = format!(
        "{what}\nendorsed by {}; {left}\nsend {name} back to {creator}, which runs:\n  kubectl chain run \
         chaincode-endorse {} --file {name} -n NAMESPACE",
        comma_separated(now),
        channel.name
    );
    Report {
        files: vec![proposed.file(&name)],
        ..report(text, &table)
    }
}
