//! Assembles a proposal and its endorsements into a transaction envelope for the orderers.

#[cfg(test)]
mod tests;

use fabric_proto::common::{Envelope, Payload, SignatureHeader};
use fabric_proto::peer::{
    ChaincodeActionPayload, ChaincodeEndorsedAction, Transaction, TransactionAction,
};
use fabric_proto::{Message, Signer};
use thiserror::Error;

use crate::endorsement::Endorsed;
use crate::proposal::PreparedProposal;

/// An error from assembling a transaction.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum TransactionError {
    /// The signer is not the proposal's creator, so peers would reject the transaction.
    #[error("transaction {0} and its proposal have different signers")]
    Signer(String),
    /// The proposal names no channel, so it cannot be ordered.
    #[error("proposal {0} has no channel, so its result cannot be submitted as a transaction")]
    NoChannel(String),
}

/// Builds the signed envelope of a transaction, without the transient data.
///
/// Fails if the signer is not the proposal's creator, or if the proposal names no channel.
pub fn assemble(
    prepared: &PreparedProposal,
    endorsed: &Endorsed,
    signer: &dyn Signer,
) -> Result<Envelope, TransactionError> {
    if prepared.channel.is_empty() {
        return Err(TransactionError::NoChannel(prepared.tx_id.clone()));
    }
    let header = SignatureHeader::decode(prepared.header.signature_header.as_slice());
    if header.map(|header| header.creator) != Ok(signer.creator()) {
        return Err(TransactionError::Signer(prepared.tx_id.clone()));
    }
    let action = ChaincodeActionPayload {
        chaincode_proposal_payload: prepared.public_payload(),
        action: Some(ChaincodeEndorsedAction {
            proposal_response_payload: endorsed.payload.clone(),
            endorsements: endorsed.endorsements.clone(),
        }),
    };
    let transaction = Transaction {
        actions: vec![TransactionAction {
            header: prepared.header.signature_header.clone(),
            payload: action.encode_to_vec(),
        }],
    };
    let payload = Payload {
        header: Some(prepared.header.clone()),
        data: transaction.encode_to_vec(),
    }
    .encode_to_vec();
    let signature = signer.sign(&payload);
    Ok(Envelope { payload, signature })
}
