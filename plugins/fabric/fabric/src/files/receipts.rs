//! Keeps scripts working that carry files between parties for transactions that the Gateway submits.
//!
//! Where version 0.2.0 wrote such a file, an operation writes a receipt with the same name. The next command of the script
//! accepts the receipt, and sends nothing. Where possible, the receipt is the transaction itself, which 0.2.0 also accepts.

use std::cell::RefCell;
use std::rc::Rc;

use chain_plugin_sdk::{Blob, Diagnostics, Report};
use fabric_proto::Message as _;
use fabric_proto::peer::ProcessedTransaction;
use fabric_transaction::proposal::system;
use serde_json::json;

use crate::client::context::{Channel, OperationContext, Org};
use crate::config::votes;
use crate::operations::endorse::peer_query;
use crate::report::report;

/// The first line of a receipt. The stem of the file name follows.
const HEADER: &str = "This transaction is already committed. You do not need to send this file.\n";

/// The files that are added to the report of an operation.
pub type Receipts = Rc<RefCell<Vec<Blob>>>;

/// Returns a file that the host skips if its name is taken.
pub fn optional(name: &str, bytes: Vec<u8>) -> Blob {
    Blob {
        name: format!("optional/{name}"),
        bytes,
    }
}

fn add(context: &OperationContext, name: &str, bytes: Vec<u8>) {
    if let Some(receipts) = &context.receipts {
        receipts.borrow_mut().push(optional(name, bytes));
    }
}

fn content(stem: &str) -> Vec<u8> {
    format!("{HEADER}{stem}\n").into_bytes()
}

/// Adds a file that a party without orderers used to send to a party with orderers.
pub fn add_submitted(context: &OperationContext, channel: &Channel, name: &str, bytes: Vec<u8>) {
    if uses_other_orderers(context, channel) {
        add(context, name, bytes);
    }
}

fn uses_other_orderers(context: &OperationContext, channel: &Channel) -> bool {
    !channel.is_external() && context.orderers(channel).next().is_none()
}

fn add_ready(context: &OperationContext, channel: &Channel, stem: &str) {
    add_submitted(context, channel, &format!("{stem}-ready.pb"), content(stem));
}

/// Adds the receipt for the committed transaction with this ID.
pub async fn add_transaction(
    context: &OperationContext,
    channel: &Channel,
    stem: &str,
    id: Option<&str>,
) {
    let envelope = async {
        let id =
            id.filter(|_| context.receipts.is_some() && uses_other_orderers(context, channel))?;
        let (peer, admin) = peer_query(context, channel).await?;
        let found: ProcessedTransaction = context
            .find(peer, &system::transaction(&channel.name, id), admin)
            .await
            .ok()??;
        found.transaction_envelope
    };
    let bytes = Box::pin(envelope)
        .await
        .map_or_else(|| content(stem), |envelope| envelope.encode_to_vec());
    add_submitted(context, channel, &format!("{stem}-ready.pb"), bytes);
}

/// Stores the transaction ID of an approval. A hook may submit the approval, and a later command writes its receipt.
pub async fn record_approval(
    context: &OperationContext,
    channel: &Channel,
    chaincode: &str,
    org: &Org,
    id: Option<String>,
) -> Result<(), Diagnostics> {
    let entry = id
        .filter(|_| uses_other_orderers(context, channel))
        .map(|id| (format!("{chaincode}/{}", org.msp_id), id));
    votes::update(context, channel, |state| state.approvals.extend(entry)).await
}

/// Adds the receipts for this party's approvals.
pub async fn add_approvals(
    context: &OperationContext,
    channel: &Channel,
    chaincode: &str,
    sequence: i64,
) {
    for (Org { msp_id, .. }, _) in context.members(channel) {
        let id = context.votes.borrow().get(&channel.id).and_then(|state| {
            state
                .approvals
                .get(&format!("{chaincode}/{msp_id}"))
                .cloned()
        });
        add_transaction(
            context,
            channel,
            &format!("{chaincode}-approve-{sequence}-{msp_id}"),
            id.as_deref(),
        )
        .await;
    }
}

/// Adds the receipts for a committed definition.
pub fn add_commit(context: &OperationContext, channel: &Channel, chaincode: &str, sequence: i64) {
    if context.has_other_parties(channel) {
        let stem = format!("{chaincode}-commit-{sequence}");
        add(context, &format!("{stem}.pb"), content(&stem));
        add_ready(context, channel, &stem);
    }
}

/// Adds the receipts that `chaincode-endorse` returns for a committed proposal.
pub fn add_endorsed(context: &OperationContext, channel: &Channel, stem: &str) {
    let mut orgs: Vec<&str> = context
        .members(channel)
        .map(|(org, _)| org.msp_id.as_str())
        .collect();
    orgs.sort_unstable();
    if orgs.len() > 1 {
        add(
            context,
            &format!("{stem}-{}.pb", orgs.join("-")),
            content(stem),
        );
    }
    for org in orgs {
        add(context, &format!("{stem}-{org}.pb"), content(stem));
    }
    add_ready(context, channel, stem);
}

fn parse(file: &Blob) -> Option<&str> {
    let stem = std::str::from_utf8(&file.bytes)
        .ok()?
        .strip_prefix(HEADER)?
        .trim_end();
    // The stem comes from another party, and becomes part of a file name.
    stem.chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
        .then_some(stem)
}

/// Returns the files that are not receipts.
pub fn without_receipts(files: &[Blob]) -> Vec<Blob> {
    files
        .iter()
        .filter(|file| parse(file).is_none())
        .cloned()
        .collect()
}

/// If all files are receipts, returns the stem of the last one and the operation's report.
pub fn accept<'a>(channel: &Channel, files: &'a [Blob]) -> Option<(&'a str, Report)> {
    let stem = files.iter().map(parse).collect::<Option<Vec<_>>>()?.pop()?;
    let text = format!("nothing to submit: the sender reports that {stem} is already committed");
    let table = json!({"channel": channel.name, "done": true, "result": null});
    Some((stem, report(text, &table)))
}
