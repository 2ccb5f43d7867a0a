//! Keeps scripts working that carry files between parties for transactions that the Gateway submits.
//!
//! Where version 0.2.0 wrote such a file, an operation writes a receipt with the same name. The next command of the script
//! accepts the receipt, and sends nothing.

use std::cell::RefCell;
use std::rc::Rc;

use chain_plugin_sdk::{Blob, Report};
use serde_json::json;

use crate::client::context::{Channel, OperationContext};
use crate::report::report;

/// The first line of a receipt. The stem of the file name and the chaincode's response follow.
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

fn content(stem: &str, result: &str) -> Vec<u8> {
    format!("{HEADER}{stem}\n{result}").into_bytes()
}

/// Adds a file that a party without orderers used to send to a party with orderers.
pub fn add_submitted(context: &OperationContext, channel: &Channel, name: &str, bytes: Vec<u8>) {
    if !channel.is_external() && context.orderers(channel).next().is_none() {
        add(context, name, bytes);
    }
}

/// Adds the receipt for a signed transaction.
pub fn add_ready(context: &OperationContext, channel: &Channel, stem: &str, result: &str) {
    add_submitted(
        context,
        channel,
        &format!("{stem}-ready.pb"),
        content(stem, result),
    );
}

/// Adds the receipts for this party's approvals.
pub fn add_approvals(
    context: &OperationContext,
    channel: &Channel,
    chaincode: &str,
    sequence: i64,
) {
    for (org, _) in context.members(channel) {
        add_ready(
            context,
            channel,
            &format!("{chaincode}-approve-{sequence}-{}", org.msp_id),
            "",
        );
    }
}

/// Adds the receipts for a committed definition.
pub fn add_commit(context: &OperationContext, channel: &Channel, chaincode: &str, sequence: i64) {
    if context.has_other_parties(channel) {
        let stem = format!("{chaincode}-commit-{sequence}");
        add(context, &format!("{stem}.pb"), content(&stem, ""));
        add_ready(context, channel, &stem, "");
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
            content(stem, ""),
        );
    }
    for org in orgs {
        add(context, &format!("{stem}-{org}.pb"), content(stem, ""));
    }
    add_ready(context, channel, stem, "");
}

fn parse(file: &Blob) -> Option<(&str, &str)> {
    let (stem, result) = std::str::from_utf8(&file.bytes)
        .ok()?
        .strip_prefix(HEADER)?
        .split_once('\n')?;
    // The stem comes from another party, and becomes part of a file name.
    stem.chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
        .then_some((stem, result))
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
    let (stem, result) = files.iter().map(parse).collect::<Option<Vec<_>>>()?.pop()?;
    let text =
        format!("nothing to submit: the sender reports that {stem} is already committed\n{result}");
    let table = json!({"channel": channel.name, "done": true, "result": (!result.is_empty()).then_some(result)});
    Some((stem, report(text, &table)))
}
