//! The endorsement policy and private data collections of a chaincode.
//!
//! From `peer/policy.proto` and `peer/collection.proto`.

use crate::policies::SignaturePolicyEnvelope;

/// An endorsement policy, as stored in the `validation_parameter` of a chaincode definition.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ApplicationPolicy {
    /// The policy. Absent only in a malformed message.
    #[prost(oneof = "ApplicationPolicyKind", tags = "1, 2")]
    pub r#type: Option<ApplicationPolicyKind>,
}

/// The two ways to specify an endorsement policy.
#[derive(Clone, PartialEq, Eq, ::prost::Oneof)]
pub enum ApplicationPolicyKind {
    /// An inline signature policy.
    #[prost(message, tag = "1")]
    SignaturePolicy(SignaturePolicyEnvelope),
    /// The path of a channel policy, such as `/Channel/Application/Endorsement`.
    #[prost(string, tag = "2")]
    ChannelConfigPolicyReference(String),
}

/// All private data collections of a chaincode.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct CollectionConfigPackage {
    /// The collections. Their order matters when peers compare definitions.
    #[prost(message, repeated, tag = "1")]
    pub config: Vec<CollectionConfig>,
}

/// The config of one private data collection.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct CollectionConfig {
    /// The collection. Absent only in a malformed message.
    #[prost(oneof = "CollectionConfigKind", tags = "1")]
    pub payload: Option<CollectionConfigKind>,
}

/// The kinds of collections.
#[derive(Clone, PartialEq, Eq, ::prost::Oneof)]
pub enum CollectionConfigKind {
    /// A static collection, the only kind that Fabric defines.
    #[prost(message, tag = "1")]
    StaticCollectionConfig(StaticCollectionConfig),
}

/// A private data collection with a fixed set of members.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct StaticCollectionConfig {
    /// The name of the collection, unique within the chaincode.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The organizations that may store the data.
    #[prost(message, optional, tag = "2")]
    pub member_orgs_policy: Option<CollectionPolicyConfig>,
    /// The number of other peers that must receive the data before a peer endorses.
    #[prost(int32, tag = "3")]
    pub required_peer_count: i32,
    /// The maximum number of other peers that an endorser sends the data to.
    #[prost(int32, tag = "4")]
    pub maximum_peer_count: i32,
    /// The number of blocks after which the data is purged. 0 keeps the data forever.
    #[prost(uint64, tag = "5")]
    pub block_to_live: u64,
    /// Whether only clients of member organizations may read.
    #[prost(bool, tag = "6")]
    pub member_only_read: bool,
    /// Whether only clients of member organizations may write.
    #[prost(bool, tag = "7")]
    pub member_only_write: bool,
    /// The endorsement policy for writes to the collection. It overrides the chaincode's policy.
    #[prost(message, optional, tag = "8")]
    pub endorsement_policy: Option<ApplicationPolicy>,
}

/// The policy that lists the member organizations of a collection.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct CollectionPolicyConfig {
    /// The policy. Absent only in a malformed message.
    #[prost(oneof = "CollectionPolicyKind", tags = "1")]
    pub payload: Option<CollectionPolicyKind>,
}

/// The kinds of collection membership policies.
#[derive(Clone, PartialEq, Eq, ::prost::Oneof)]
pub enum CollectionPolicyKind {
    /// A signature policy that joins the members with `OR`.
    #[prost(message, tag = "1")]
    SignaturePolicy(SignaturePolicyEnvelope),
}
