//! Provides compatibility with scripts that carry files from a party without orderers to a party with orderers.
//!
//! In version 0.2.0, a party without orderers wrote each transaction to a file. Now it submits the transaction through its Gateway.
//! So that old scripts keep working, each command still writes a file with the same name, called a receipt.
//! The receipt holds the committed transaction, and every version of `channel-submit` accepts it.

use std::cell::RefCell;
use std::rc::Rc;

use chain_plugin_sdk::{Blob, Diagnostics};
use fabric_proto::Message as _;
use fabric_proto::peer::ProcessedTransaction;
use fabric_transaction::commit;
use fabric_transaction::proposal::{PreparedProposal, system};
use serde::{Deserialize, Serialize};

use crate::client::context::{Channel, OperationContext};
use crate::config::votes;
use crate::files::invocation::TransactionKind;
use crate::files::proposed::{Proposed, msp_of};
use crate::operations::chaincodes::endorse::peer_query;

/// The file name prefix that marks an output file as optional. Only scripts need such files.
pub const OPTIONAL: &str = "optional/";

/// The files that are added to the report of an operation.
pub type Receipts = Rc<RefCell<Vec<Blob>>>;

/// The kind of a lifecycle transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Kind {
    /// An organization approves a definition.
    Approval,
    /// A member commits a definition.
    Commit,
}

/// A chaincode lifecycle transaction whose receipt file is not written yet.
/// A hook can submit a transaction but cannot write files, so a later command writes the receipt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unwritten {
    kind: Kind,
    chaincode: String,
    sequence: i64,
    stem: String,
    id: String,
}

/// Returns a file that only scripts need.
pub fn optional(name: &str, bytes: Vec<u8>) -> Blob {
    Blob {
        name: format!("{OPTIONAL}{name}"),
        bytes,
    }
}

fn uses_other_orderers(context: &OperationContext, channel: &Channel) -> bool {
    !channel.is_external() && context.orderers(channel).next().is_none()
}

/// Returns the list that collects this operation's receipts, which are files with committed transactions. Returns `None` if the operation
/// writes no receipts for this channel.
fn of<'a>(context: &'a OperationContext, channel: &Channel) -> Option<&'a Receipts> {
    context
        .receipts
        .as_ref()
        .filter(|_| uses_other_orderers(context, channel))
}

/// Adds a receipt file, which holds a submitted transaction, to the operation's output.
pub fn add_submitted(context: &OperationContext, channel: &Channel, name: &str, bytes: Vec<u8>) {
    if let Some(receipts) = of(context, channel) {
        receipts.borrow_mut().push(optional(name, bytes));
    }
}

/// Adds the receipt for the transaction with this ID, if the ledger has it and it is valid.
pub async fn add_transaction(context: &OperationContext, channel: &Channel, stem: &str, id: &str) {
    let envelope = async {
        of(context, channel)?;
        let (peer, admin) = peer_query(context, channel).await?;
        let call = system::transaction(&channel.name, id);
        let find = || context.find::<ProcessedTransaction>(peer, &call, admin);
        let found = context.retry(&peer.id, find).await.ok()??;
        commit::check(found.validation_code).ok()?;
        found.transaction_envelope
    };
    if let Some(envelope) = Box::pin(envelope).await {
        add_submitted(
            context,
            channel,
            &format!("{stem}-ready.pb"),
            envelope.encode_to_vec(),
        );
    }
}

/// Records a lifecycle transaction before it is submitted, so that an interruption does not lose its receipt.
pub async fn record(
    context: &OperationContext,
    channel: &Channel,
    prepared: &PreparedProposal,
) -> Result<(), Diagnostics> {
    let Some(Ok(proposed)) = uses_other_orderers(context, channel)
        .then(|| Proposed::new(prepared.clone(), Vec::new(), 0))
    else {
        return Ok(());
    };
    let stem = proposed.file_stem();
    let (kind, definition, stem) = match proposed.kind {
        TransactionKind::Approve(definition) => (
            Kind::Approval,
            definition,
            format!("{stem}-{}", msp_of(&proposed.creator)),
        ),
        TransactionKind::Commit(definition) => (Kind::Commit, definition, stem),
        TransactionKind::Call(_) => return Ok(()),
    };
    let new = Unwritten {
        kind,
        sequence: definition.sequence,
        chaincode: definition.name,
        stem,
        id: proposed.prepared.tx_id,
    };
    votes::update(context, channel, |state| {
        state
            .receipts
            .retain(|old| old.chaincode != new.chaincode || old.sequence == new.sequence);
        state.receipts.push(new);
    })
    .await
}

/// Returns the stored chaincode approvals or commits whose receipt files have not been written yet.
pub fn unwritten(
    context: &OperationContext,
    channel: &Channel,
    chaincode: &str,
    kind: Kind,
) -> Vec<Unwritten> {
    let states = context.votes.borrow();
    let recorded = states
        .get(&channel.id)
        .into_iter()
        .flat_map(|state| &state.receipts);
    recorded
        .filter(|entry| entry.chaincode == chaincode && entry.kind == kind)
        .cloned()
        .collect()
}

/// Adds receipt files for transactions that were recorded earlier. Handles only the first entry of `kinds` that has such transactions.
/// This matches version 0.2.0, in which a command wrote the files of only one lifecycle step.
pub async fn add_recorded(
    context: &OperationContext,
    channel: &Channel,
    chaincode: &str,
    kinds: &[Kind],
) -> Result<(), Diagnostics> {
    let mut steps = kinds
        .iter()
        .map(|kind| unwritten(context, channel, chaincode, *kind));
    let Some(entries) = steps.find(|entries| context.receipts.is_some() && !entries.is_empty())
    else {
        return Ok(());
    };
    for entry in &entries {
        add_transaction(context, channel, &entry.stem, &entry.id).await;
    }
    votes::update(context, channel, |state| {
        state.receipts.retain(|entry| !entries.contains(entry));
    })
    .await
}
