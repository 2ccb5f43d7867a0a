//! Endorsed transactions and their validation codes.
//!
//! From `peer/transaction.proto`.

use super::answers::Endorsement;
use crate::common::Envelope;

/// The [`Payload::data`](crate::common::Payload::data) of an endorsed transaction.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Transaction {
    /// The actions. Peers accept exactly one.
    #[prost(message, repeated, tag = "1")]
    pub actions: Vec<TransactionAction>,
}

/// One action of a transaction.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct TransactionAction {
    /// Encoded [`SignatureHeader`](crate::common::SignatureHeader) of the proposal.
    #[prost(bytes = "vec", tag = "1")]
    pub header: Vec<u8>,
    /// Encoded [`ChaincodeActionPayload`].
    #[prost(bytes = "vec", tag = "2")]
    pub payload: Vec<u8>,
}

/// A proposal and its endorsed result.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeActionPayload {
    /// Encoded [`ChaincodeProposalPayload`](super::ChaincodeProposalPayload) without its transient map.
    #[prost(bytes = "vec", tag = "1")]
    pub chaincode_proposal_payload: Vec<u8>,
    /// The simulation result and its endorsements.
    #[prost(message, optional, tag = "2")]
    pub action: Option<ChaincodeEndorsedAction>,
}

/// A simulation result and its endorsements.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeEndorsedAction {
    /// The encoded [`ProposalResponsePayload`](super::ProposalResponsePayload). All endorsers must return the same bytes.
    #[prost(bytes = "vec", tag = "1")]
    pub proposal_response_payload: Vec<u8>,
    /// One endorsement from each endorser.
    #[prost(message, repeated, tag = "2")]
    pub endorsements: Vec<Endorsement>,
}

/// A committed transaction and its validation code, as returned by qscc `GetTransactionByID`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ProcessedTransaction {
    /// The transaction's envelope.
    #[prost(message, optional, tag = "1")]
    pub transaction_envelope: Option<Envelope>,
    /// A [`TxValidationCode`].
    #[prost(int32, tag = "2")]
    pub validation_code: i32,
}

/// The result of a peer's validation of a transaction. It is stored as one byte in the block metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum TxValidationCode {
    /// The transaction is valid, and its writes were applied.
    Valid = 0,
    /// The envelope is empty.
    NilEnvelope = 1,
    /// The payload cannot be decoded.
    BadPayload = 2,
    /// A header is malformed or invalid.
    BadCommonHeader = 3,
    /// The creator's signature is invalid, or the creator is unknown.
    BadCreatorSignature = 4,
    /// The endorser transaction cannot be decoded.
    InvalidEndorserTransaction = 5,
    /// The config cannot be applied.
    InvalidConfigTransaction = 6,
    /// Peers do not process this payload type.
    UnsupportedTxPayload = 7,
    /// The transaction ID is not the hash of the nonce and creator.
    BadProposalTxid = 8,
    /// The transaction ID was already used.
    DuplicateTxid = 9,
    /// The endorsements do not satisfy the endorsement policy.
    EndorsementPolicyFailure = 10,
    /// A key that the transaction read has changed since the simulation.
    MvccReadConflict = 11,
    /// The result of a range query has changed since the simulation.
    PhantomReadConflict = 12,
    /// The transaction type is unknown.
    UnknownTxType = 13,
    /// The channel does not exist.
    TargetChainNotFound = 14,
    /// The transaction cannot be re-encoded.
    MarshalTxError = 15,
    /// The transaction has no action.
    NilTxaction = 16,
    /// The chaincode was upgraded after the simulation (Fabric 1.x).
    ExpiredChaincode = 17,
    /// The channel defines a different version of the chaincode (Fabric 1.x).
    ChaincodeVersionConflict = 18,
    /// The header does not name a chaincode.
    BadHeaderExtension = 19,
    /// The channel header is invalid.
    BadChannelHeader = 20,
    /// The proposal response payload cannot be decoded.
    BadResponsePayload = 21,
    /// The read and write sets cannot be decoded.
    BadRwset = 22,
    /// The transaction writes to a namespace that it may not change.
    IllegalWriteset = 23,
    /// The write set is malformed.
    InvalidWriteset = 24,
    /// The chaincode is not defined.
    InvalidChaincode = 25,
    /// The transaction has not been validated yet.
    NotValidated = 254,
    /// The transaction is invalid for another reason.
    InvalidOtherReason = 255,
}

impl TxValidationCode {
    /// Returns the name from the `.proto` file, which Fabric's tools print.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Valid => "VALID",
            Self::NilEnvelope => "NIL_ENVELOPE",
            Self::BadPayload => "BAD_PAYLOAD",
            Self::BadCommonHeader => "BAD_COMMON_HEADER",
            Self::BadCreatorSignature => "BAD_CREATOR_SIGNATURE",
            Self::InvalidEndorserTransaction => "INVALID_ENDORSER_TRANSACTION",
            Self::InvalidConfigTransaction => "INVALID_CONFIG_TRANSACTION",
            Self::UnsupportedTxPayload => "UNSUPPORTED_TX_PAYLOAD",
            Self::BadProposalTxid => "BAD_PROPOSAL_TXID",
            Self::DuplicateTxid => "DUPLICATE_TXID",
            Self::EndorsementPolicyFailure => "ENDORSEMENT_POLICY_FAILURE",
            Self::MvccReadConflict => "MVCC_READ_CONFLICT",
            Self::PhantomReadConflict => "PHANTOM_READ_CONFLICT",
            Self::UnknownTxType => "UNKNOWN_TX_TYPE",
            Self::TargetChainNotFound => "TARGET_CHAIN_NOT_FOUND",
            Self::MarshalTxError => "MARSHAL_TX_ERROR",
            Self::NilTxaction => "NIL_TXACTION",
            Self::ExpiredChaincode => "EXPIRED_CHAINCODE",
            Self::ChaincodeVersionConflict => "CHAINCODE_VERSION_CONFLICT",
            Self::BadHeaderExtension => "BAD_HEADER_EXTENSION",
            Self::BadChannelHeader => "BAD_CHANNEL_HEADER",
            Self::BadResponsePayload => "BAD_RESPONSE_PAYLOAD",
            Self::BadRwset => "BAD_RWSET",
            Self::IllegalWriteset => "ILLEGAL_WRITESET",
            Self::InvalidWriteset => "INVALID_WRITESET",
            Self::InvalidChaincode => "INVALID_CHAINCODE",
            Self::NotValidated => "NOT_VALIDATED",
            Self::InvalidOtherReason => "INVALID_OTHER_REASON",
        }
    }
}
