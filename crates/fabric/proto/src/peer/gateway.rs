//! Requests to a peer's Gateway service, from `gateway/gateway.proto`.

use super::SignedProposal;
use crate::common::Envelope;

/// Asks the peer to send an envelope to the orderers of a channel.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct SubmitRequest {
    /// The name of the channel.
    #[prost(string, tag = "2")]
    pub channel_id: String,
    /// The signed transaction or config update.
    #[prost(message, optional, tag = "3")]
    pub prepared_transaction: Option<Envelope>,
}

/// Asks the peer to collect the endorsements that a proposal needs.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct EndorseRequest {
    /// The signed proposal to endorse.
    #[prost(message, optional, tag = "3")]
    pub proposed_transaction: Option<SignedProposal>,
    /// The MSP IDs of the endorsers. If empty, the Gateway follows the endorsement policy.
    #[prost(string, repeated, tag = "4")]
    pub endorsing_organizations: Vec<String>,
}

/// The response to an [`EndorseRequest`].
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct EndorseResponse {
    /// The endorsed transaction, without the client's signature.
    #[prost(message, optional, tag = "1")]
    pub prepared_transaction: Option<Envelope>,
}

/// The `google.rpc.Status` of a failed call.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct GatewayStatus {
    /// The errors of the nodes that the Gateway called.
    #[prost(message, repeated, tag = "3")]
    pub details: Vec<AnyErrorDetail>,
}

/// A `google.protobuf.Any` that holds an [`ErrorDetail`].
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct AnyErrorDetail {
    /// The error detail that this `Any` message wraps.
    #[prost(message, optional, tag = "2")]
    pub value: Option<ErrorDetail>,
}

/// The error of one peer or orderer.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ErrorDetail {
    /// The address of the node.
    #[prost(string, tag = "1")]
    pub address: String,
    /// The error text.
    #[prost(string, tag = "3")]
    pub message: String,
}
