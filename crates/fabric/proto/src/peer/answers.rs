//! The signed responses that endorsers return for proposals.
//!
//! From `peer/proposal_response.proto`.

use super::proposals::ChaincodeId;
use crate::common::Timestamp;

/// The response of `Endorser/ProcessProposal`. The `interest` field, added in Fabric 2.4, is not needed and not decoded.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ProposalResponse {
    /// The protocol version, which is 1 in an endorsed response.
    #[prost(int32, tag = "1")]
    pub version: i32,
    /// A timestamp that peers do not set.
    #[prost(message, optional, tag = "2")]
    pub timestamp: Option<Timestamp>,
    /// The result from the chaincode, or an error from the peer.
    #[prost(message, optional, tag = "4")]
    pub response: Option<Response>,
    /// The encoded [`ProposalResponsePayload`] that the endorsement covers.
    #[prost(bytes = "vec", tag = "5")]
    pub payload: Vec<u8>,
    /// The endorsement. Absent if the call failed or named no channel.
    #[prost(message, optional, tag = "6")]
    pub endorsement: Option<Endorsement>,
}

/// The response of a chaincode.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Response {
    /// The status code. 200 means success. Peers do not endorse a status of 400 or higher.
    #[prost(int32, tag = "1")]
    pub status: i32,
    /// The error message.
    #[prost(string, tag = "2")]
    pub message: String,
    /// The data that the chaincode returned.
    #[prost(bytes = "vec", tag = "3")]
    pub payload: Vec<u8>,
}

/// The data that an endorsement covers. Each endorser appends its own identity to this payload, and signs the result.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ProposalResponsePayload {
    /// The SHA-256 hash of the channel header, the signature header, and the proposal payload without its transient map.
    #[prost(bytes = "vec", tag = "1")]
    pub proposal_hash: Vec<u8>,
    /// Encoded [`ChaincodeAction`].
    #[prost(bytes = "vec", tag = "2")]
    pub extension: Vec<u8>,
}

/// The result of simulating a proposal.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeAction {
    /// The encoded read and write sets.
    #[prost(bytes = "vec", tag = "1")]
    pub results: Vec<u8>,
    /// The encoded chaincode event, or empty.
    #[prost(bytes = "vec", tag = "2")]
    pub events: Vec<u8>,
    /// The chaincode's response.
    #[prost(message, optional, tag = "3")]
    pub response: Option<Response>,
    /// The name and version of the chaincode that ran.
    #[prost(message, optional, tag = "4")]
    pub chaincode_id: Option<ChaincodeId>,
}

/// An event that a chaincode emits, from `peer/chaincode_event.proto`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeEvent {
    /// The name of the chaincode.
    #[prost(string, tag = "1")]
    pub chaincode_id: String,
    /// The ID of the transaction.
    #[prost(string, tag = "2")]
    pub tx_id: String,
    /// The name of the event.
    #[prost(string, tag = "3")]
    pub event_name: String,
    /// The data of the event.
    #[prost(bytes = "vec", tag = "4")]
    pub payload: Vec<u8>,
}

/// One peer's signature over a simulation result.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Endorsement {
    /// Encoded [`SerializedIdentity`](crate::msp::SerializedIdentity) of the peer.
    #[prost(bytes = "vec", tag = "1")]
    pub endorser: Vec<u8>,
    /// Signature over [`ProposalResponse::payload`] followed by `endorser`.
    #[prost(bytes = "vec", tag = "2")]
    pub signature: Vec<u8>,
}
