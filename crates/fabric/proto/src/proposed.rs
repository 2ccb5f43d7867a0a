//! Messages that parties exchange, and that Fabric does not define.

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
    /// The sequence number of the chaincode's definition when the proposal was created, or 0 if no definition was needed.
    #[prost(int64, tag = "4")]
    pub sequence: i64,
}

/// An extension that is appended to an encoded `ConfigUpdate`. Fabric stores it in the block, and ignores it. The field `isolated_data`
/// cannot be used instead, because `configtxlator` cannot decode a block that uses it.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct UpdateAttachment {
    /// A signed update that another party submits later.
    #[prost(message, optional, tag = "1000")]
    pub next_update: Option<ConfigUpdateEnvelope>,
}
