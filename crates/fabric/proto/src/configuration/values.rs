//! The message types of the values in a channel's config tree. Each type has the name under which the config stores the value, such as
//! `BatchSize`.
//!
//! From `common/configuration.proto`, `orderer/configuration.proto` and `peer/configuration.proto`.

use std::collections::BTreeMap;

use crate::message_map::impl_message_with_maps;

/// The `HashingAlgorithm` value of the root group.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct HashingAlgorithm {
    /// The algorithm name, which is always `SHA256`.
    #[prost(string, tag = "1")]
    pub name: String,
}

/// The `BlockDataHashingStructure` value of the root group.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct BlockDataHashingStructure {
    /// The width of the Merkle tree. It is always `u32::MAX`, which results in a flat hash.
    #[prost(uint32, tag = "1")]
    pub width: u32,
}

/// The `OrdererAddresses` value of the root group, or the `Endpoints` value of an orderer organization.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct OrdererAddresses {
    /// The orderer addresses, as `host:port`.
    #[prost(string, repeated, tag = "1")]
    pub addresses: Vec<String>,
}

/// The `Consortium` value of the root group. A consortium is the set of organizations that were allowed to create the channel.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Consortium {
    /// The name of the consortium in the system channel.
    #[prost(string, tag = "1")]
    pub name: String,
}

/// The `Capabilities` value of the root, `Orderer` or `Application` group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Capabilities {
    /// The required capabilities, by name. A node rejects the channel unless it supports all of them.
    pub capabilities: BTreeMap<String, Capability>,
}

impl_message_with_maps!(Capabilities { map capabilities = 1 });

/// An empty message that is the value in the capabilities map. Only the map key, which is the capability's name, carries information.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Capability {}

/// The `Orderers` value of the `Orderer` group. Only BFT uses it.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Orderers {
    /// The members of the BFT cluster.
    #[prost(message, repeated, tag = "1")]
    pub consenter_mapping: Vec<Consenter>,
}

/// An orderer in the BFT cluster.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Consenter {
    /// The consenter ID. IDs start at 1 and must never be reused.
    #[prost(uint32, tag = "1")]
    pub id: u32,
    /// The host name that other consenters connect to.
    #[prost(string, tag = "2")]
    pub host: String,
    /// The port that other consenters connect to.
    #[prost(uint32, tag = "3")]
    pub port: u32,
    /// The MSP ID of the orderer's organization.
    #[prost(string, tag = "4")]
    pub msp_id: String,
    /// The certificate for signing blocks, as PEM.
    #[prost(bytes = "vec", tag = "5")]
    pub identity: Vec<u8>,
    /// The TLS client certificate, as PEM.
    #[prost(bytes = "vec", tag = "6")]
    pub client_tls_cert: Vec<u8>,
    /// The TLS server certificate, as PEM.
    #[prost(bytes = "vec", tag = "7")]
    pub server_tls_cert: Vec<u8>,
}

/// Whether the ordering service accepts transactions for a channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum ConsensusState {
    /// Transactions are accepted.
    Normal = 0,
    /// Only config updates are accepted. This mode is used to change the consensus type.
    Maintenance = 1,
}

/// The `ConsensusType` value of the `Orderer` group.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ConsensusType {
    /// The consensus type: `solo`, `kafka`, `etcdraft` or `BFT`.
    #[prost(string, tag = "1")]
    pub r#type: String,
    /// The encoded options for the consensus type. Empty for `solo` and `kafka`.
    #[prost(bytes = "vec", tag = "2")]
    pub metadata: Vec<u8>,
    /// Whether the channel is in maintenance mode.
    #[prost(enumeration = "ConsensusState", tag = "3")]
    pub state: i32,
}

/// The `BatchSize` value of the `Orderer` group.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct BatchSize {
    /// The maximum number of transactions in a block.
    #[prost(uint32, tag = "1")]
    pub max_message_count: u32,
    /// The hard limit on the size of a block, in bytes.
    #[prost(uint32, tag = "2")]
    pub absolute_max_bytes: u32,
    /// The preferred maximum size of a block, in bytes. Only a block with a single large transaction exceeds it.
    #[prost(uint32, tag = "3")]
    pub preferred_max_bytes: u32,
}

/// The `BatchTimeout` value of the `Orderer` group.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct BatchTimeout {
    /// The maximum time to wait for a block to fill, as a Go duration such as `2s`.
    #[prost(string, tag = "1")]
    pub timeout: String,
}

/// The `KafkaBrokers` value of the `Orderer` group.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct KafkaBrokers {
    /// The broker addresses, as `host:port`.
    #[prost(string, repeated, tag = "1")]
    pub brokers: Vec<String>,
}

/// The `ChannelRestrictions` value of the `Orderer` group.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChannelRestrictions {
    /// The maximum number of channels, or 0 for no limit.
    #[prost(uint64, tag = "1")]
    pub max_count: u64,
}

/// The `AnchorPeers` value of an application organization.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct AnchorPeers {
    /// The peers that other organizations contact for gossip.
    #[prost(message, repeated, tag = "1")]
    pub anchor_peers: Vec<AnchorPeer>,
}

/// A peer that other organizations contact for gossip.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct AnchorPeer {
    /// The peer's host name.
    #[prost(string, tag = "1")]
    pub host: String,
    /// The peer's port.
    #[prost(int32, tag = "2")]
    pub port: i32,
}

/// An entry in [`Acls`].
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ApiResource {
    /// The path of a policy, either absolute or relative to `/Channel/Application`.
    #[prost(string, tag = "1")]
    pub policy_ref: String,
}

/// The `ACLs` value of the `Application` group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acls {
    /// The policy for each resource, keyed by a resource name such as `peer/Propose`.
    pub acls: BTreeMap<String, ApiResource>,
}

impl_message_with_maps!(Acls { map acls = 1 });
