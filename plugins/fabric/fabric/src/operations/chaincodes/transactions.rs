//! Submits endorsed and signed transactions from files.

use chain_plugin_sdk::{Blob, Diagnostics, Report};
use fabric_channel::block::open_envelope;
use fabric_channel::policy::MemberSet;
use fabric_proto::Message as _;
use fabric_proto::common::{Block, Envelope};
use fabric_service::fault::{refuse, refuse_with};
use fabric_transaction::deliver::Seek;
use fabric_transaction::failure::Verdict;
use serde_json::json;

use crate::client::blocks::{self, BlockSelector, reader_identity};
use crate::client::context::{Channel, OperationContext};
use crate::client::error::NodeError;
use crate::config::membership::Membership;
use crate::files::invocation::TransactionKind;
use crate::files::missing_endorsements::Rule;
use crate::files::proposed::{Proposed, read_transaction};
use crate::names::comma_separated;
use crate::operations::chaincodes::endorse::{
    ProposalState, peer_query, proposal_state, result, submit_transaction,
};
use crate::report::report;

/// Submits the transactions in several files, one at a time.
pub async fn submit(
    context: &OperationContext,
    channel: &Channel,
    files: &[Blob],
) -> Result<Report, Diagnostics> {
    // Parse all files before sending any transaction.
    let mut all = Vec::new();
    for file in files {
        all.push((file.name.as_str(), read_transaction(channel, file)?));
    }
    if !context.can_submit(channel).await {
        let message = format!("this party has no orderer in channel {}", channel.name);
        let hint = "send the file to a party that has an orderer";
        return Err(refuse_with("channel", "", message, hint));
    }
    let mut lines = Vec::new();
    let mut rows = Vec::new();
    for (name, proposed) in &all {
        let text = submit_one(context, channel, name, proposed).await?;
        let does = proposed.description();
        let result = result(proposed);
        lines.push(format!("{does}\n{text}"));
        lines.extend(result.clone());
        rows.push(json!({
            "channel": channel.name, "transaction": proposed.prepared.tx_id, "does": does, "done": true,
            "result": result,
        }));
    }
    let table = match rows.as_slice() {
        [only] => only.clone(),
        all => json!(all),
    };
    Ok(report(lines.join("\n"), &table))
}

async fn submit_one(
    context: &OperationContext,
    channel: &Channel,
    name: &str,
    proposed: &Proposed,
) -> Result<String, Diagnostics> {
    let Some(envelope) = &proposed.envelope else {
        return Err(refuse(
            "file",
            "",
            format!("{name}: the transaction is not signed"),
        ));
    };
    let root = blocks::configuration(context, channel).await?.group;
    let membership = Membership::of(&root, context.now_ms());
    let checked = proposed.check(&membership, name)?;
    let creator = &checked.creator.msp_id;
    let peer_query = peer_query(context, channel).await;
    // Without a peer, this party cannot see what is committed. Only other parties' peers can tell whether the transaction is valid.
    let (rule, others) = match (peer_query, &proposed.kind) {
        (Some(peer_query), _) => {
            match proposal_state(context, channel, proposed, creator, peer_query).await? {
                ProposalState::Done(text) => return Ok(text),
                ProposalState::Open { rule, others } => (rule, others),
            }
        }
        (None, TransactionKind::Commit(_)) => (Rule::of_commit(), MemberSet::new()),
        (None, TransactionKind::Approve(_)) => (Rule::Own(creator.clone()), MemberSet::new()),
        (None, TransactionKind::Call(_)) => (Rule::Unknown, MemberSet::new()),
    };
    if !rule.is_met(&root, &checked.by) {
        let left = rule
            .missing(&root, &checked.by, &others)
            .map_or_else(String::new, |orgs| {
                format!(", but not by {}", comma_separated(&orgs))
            });
        let message = format!(
            "{name}: the transaction that {} is endorsed by {}{left}; peers would mark it invalid",
            proposed.description(),
            comma_separated(&checked.by)
        );
        let hint = "it was signed before all endorsements were collected; its creator must create it again";
        return Err(refuse_with("endorsements", "", message, hint));
    }
    match peer_query {
        Some(peer_query) => {
            submit_transaction(context, channel, proposed, envelope, peer_query).await
        }
        None => submit_without_peer(context, channel, proposed, envelope).await,
    }
}

/// Submits a transaction when this party has no peer, and waits until an orderer has it in a block.
async fn submit_without_peer(
    context: &OperationContext,
    channel: &Channel,
    proposed: &Proposed,
    envelope: &Envelope,
) -> Result<String, Diagnostics> {
    let tx_id = &proposed.prepared.tx_id;
    let newest = blocks::fetch(context, channel, BlockSelector::Newest).await?;
    let mut number = newest.header.map_or(0, |header| header.number) + 1;
    let order = async || order_and_find(context, channel, envelope, tx_id, &mut number).await;
    context.retry(&channel.id, order).await?;
    Ok(format!(
        "transaction {tx_id} is in block {number} of channel {}; its validity is unknown, because this party has no peer in the channel",
        channel.name
    ))
}

async fn order_and_find(
    context: &OperationContext,
    channel: &Channel,
    envelope: &Envelope,
    tx_id: &str,
    number: &mut u64,
) -> Result<(), NodeError> {
    context.send_to_orderers(channel, envelope).await?;
    let give_up = |_| {
        NodeError::new(
            &channel.name,
            "this party has no identity that can read the channel",
            Verdict::GiveUp,
        )
    };
    let signer = reader_identity(context, channel).map_err(give_up)?;
    let mut last = NodeError::new(
        &channel.name,
        "this party has no orderer in the channel",
        Verdict::GiveUp,
    );
    'orderers: for (_, orderer) in context.orderers(channel) {
        loop {
            let seek = Seek::Number(*number);
            match context
                .fetch_block(orderer, &channel.name, seek, signer)
                .await
            {
                Ok(block) if contains_transaction(&block, tx_id) => return Ok(()),
                Ok(_) => *number += 1,
                Err(err) => {
                    last = err;
                    continue 'orderers;
                }
            }
        }
    }
    Err(last)
}

fn contains_transaction(block: &Block, tx_id: &str) -> bool {
    let data = block.data.iter().flat_map(|body| &body.data);
    data.filter_map(|bytes| Envelope::decode(bytes.as_slice()).ok())
        .filter_map(|envelope| open_envelope(&envelope).ok())
        .any(|payload| payload.channel_header.tx_id == tx_id)
}
