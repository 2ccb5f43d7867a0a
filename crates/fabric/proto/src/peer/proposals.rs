//! Proposals, which ask a peer to run a chaincode.
//!
//! From `peer/proposal.proto` and `peer/chaincode.proto`.

use std::collections::BTreeMap;

/// The request of `Endorser/ProcessProposal`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct SignedProposal {
    /// Encoded [`Proposal`].
    #[prost(bytes = "vec", tag = "1")]
    pub proposal_bytes: Vec<u8>,
    /// The creator's signature over `proposal_bytes`.
    #[prost(bytes = "vec", tag = "2")]
    pub signature: Vec<u8>,
}

/// A request to run a chaincode.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Proposal {
    /// Encoded [`Header`](crate::common::Header).
    #[prost(bytes = "vec", tag = "1")]
    pub header: Vec<u8>,
    /// Encoded [`ChaincodeProposalPayload`].
    #[prost(bytes = "vec", tag = "2")]
    pub payload: Vec<u8>,
    /// An unused extension field.
    #[prost(bytes = "vec", tag = "3")]
    pub extension: Vec<u8>,
}

/// The [`ChannelHeader::extension`](crate::common::ChannelHeader::extension) of a proposal and of its transaction.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeHeaderExtension {
    /// The chaincode to call. Peers require its name.
    #[prost(message, optional, tag = "2")]
    pub chaincode_id: Option<ChaincodeId>,
}

/// The payload of a [`Proposal`].
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeProposalPayload {
    /// Encoded [`ChaincodeInvocationSpec`].
    #[prost(bytes = "vec", tag = "1")]
    pub input: Vec<u8>,
    /// Private input. It is never hashed, and never included in the transaction.
    #[prost(btree_map = "string, bytes", tag = "2")]
    pub transient_map: BTreeMap<String, Vec<u8>>,
}

/// A chaincode invocation.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeInvocationSpec {
    /// The chaincode to call, and its arguments.
    #[prost(message, optional, tag = "1")]
    pub chaincode_spec: Option<ChaincodeSpec>,
}

/// The chaincode languages that peers can build. Other languages need an external builder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum ChaincodeType {
    /// Not specified, which is typical for lifecycle calls.
    Undefined = 0,
    /// Chaincode written in Go.
    Golang = 1,
    /// Chaincode written in JavaScript or TypeScript.
    Node = 2,
    /// The obsolete chaincode archive (CAR) format.
    Car = 3,
    /// Chaincode written in Java.
    Java = 4,
}

/// A chaincode and its input.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeSpec {
    /// The language, which only matters when code is installed.
    #[prost(enumeration = "ChaincodeType", tag = "1")]
    pub r#type: i32,
    /// The chaincode to call or install.
    #[prost(message, optional, tag = "2")]
    pub chaincode_id: Option<ChaincodeId>,
    /// The arguments for the chaincode.
    #[prost(message, optional, tag = "3")]
    pub input: Option<ChaincodeInput>,
    /// An unused timeout.
    #[prost(int32, tag = "4")]
    pub timeout: i32,
}

/// The identifier of a chaincode.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeId {
    /// The source path. Set only in Fabric 1.x packages.
    #[prost(string, tag = "1")]
    pub path: String,
    /// The name of the chaincode.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The version. Empty in an invocation.
    #[prost(string, tag = "3")]
    pub version: String,
}

/// The input of a chaincode invocation.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeInput {
    /// The arguments, as arbitrary bytes. By convention, the first is the function name.
    #[prost(bytes = "vec", repeated, tag = "1")]
    pub args: Vec<Vec<u8>>,
    /// Extra data that the peer adds.
    #[prost(btree_map = "string, bytes", tag = "2")]
    pub decorations: BTreeMap<String, Vec<u8>>,
    /// Whether this call initializes a chaincode that has `init_required` set. Added in Fabric 2.0.
    #[prost(bool, tag = "3")]
    pub is_init: bool,
}
