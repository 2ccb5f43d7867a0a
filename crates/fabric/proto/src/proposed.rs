//! Messages that the parties of a network exchange. This project defines them; they are not part of Fabric.

use crate::configuration::ConfigUpdateEnvelope;
use crate::peer::{ProposalResponse, SignedProposal};

/// A signed proposal and the endorsements collected so far. It contains no transient data and no private key.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ProposedTransaction {
    /// The ID that the resulting transaction will have.
    #[prost(string, tag = "1")]
    pub transaction_id: String,
    /// The proposal as its creator signed it.
    #[prost(message, optional, tag = "2")]
    pub proposal: Option<SignedProposal>,
    /// The peers' responses, each with an endorsement.
    #[prost(message, repeated, tag = "3")]
    pub responses: Vec<ProposalResponse>,
    /// The sequence number that the chaincode definition had when the proposal was created. It is 0 if the call did not need a chaincode
    /// definition.
    #[prost(int64, tag = "4")]
    pub sequence: i64,
}

/// Extra data that this project appends to an encoded `ConfigUpdate`. Fabric stores the data in the block, but does not interpret it. The
/// data cannot go in the `isolated_data` field of `ConfigUpdate`, because `configtxlator` cannot decode a block that uses that field.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct UpdateAttachment {
    /// A second config update, already signed, that another party of the network submits later.
    #[prost(message, optional, tag = "1000")]
    pub next_update: Option<ConfigUpdateEnvelope>,
}
