//! Requests to a peer's Gateway service, from `gateway/gateway.proto`.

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
