//! A channel's config tree, and updates to it.
//!
//! From `common/configtx.proto`. Submodules define the values in the tree. [`etcdraft`] and [`smartbft`] hold the consensus options.

use std::collections::BTreeMap;

use prost::bytes::{Buf, BufMut};
use prost::encoding::{self, DecodeContext, WireType};
use prost::{DecodeError, Message};

use crate::common::Envelope;
use crate::message_map::impl_message_with_maps;
use crate::policies::Policy;

pub mod etcdraft;
pub mod smartbft;
mod values;

pub use values::{
    Acls, AnchorPeer, AnchorPeers, ApiResource, BatchSize, BatchTimeout, BlockDataHashingStructure,
    Capabilities, Capability, ChannelRestrictions, ConsensusState, ConsensusType, Consenter,
    Consortium, HashingAlgorithm, KafkaBrokers, OrdererAddresses, Orderers,
};

/// The payload of a config block.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ConfigEnvelope {
    /// The complete channel config.
    #[prost(message, optional, tag = "1")]
    pub config: Option<Config>,
    /// The update that produced this config. Absent in a genesis block.
    #[prost(message, optional, tag = "2")]
    pub last_update: Option<Envelope>,
}

/// The complete config of a channel.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Config {
    /// The number of updates applied so far.
    #[prost(uint64, tag = "1")]
    pub sequence: u64,
    /// The root of the config tree.
    #[prost(message, optional, tag = "2")]
    pub channel_group: Option<ConfigGroup>,
}

/// A group, which is an inner node of the config tree.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigGroup {
    /// The version, which increases when the group gains or loses a child.
    pub version: u64,
    /// The child groups, by name.
    pub groups: BTreeMap<String, ConfigGroup>,
    /// The group's values, by name.
    pub values: BTreeMap<String, ConfigValue>,
    /// The group's policies, by name.
    pub policies: BTreeMap<String, ConfigPolicy>,
    /// The policy that must be satisfied to add or remove a child.
    pub mod_policy: String,
}

impl_message_with_maps!(ConfigGroup {
    uint64 version = 1,
    map groups = 2,
    map values = 3,
    map policies = 4,
    string mod_policy = 5,
});

/// A value in the config tree.
///
/// Equality ignores [`explicit`](Self::explicit), because that flag only affects the encoding.
#[derive(Clone, Debug, Default)]
pub struct ConfigValue {
    /// The version, which increases with each change to this value.
    pub version: u64,
    /// An encoded message whose type depends on the value's name.
    pub value: Vec<u8>,
    /// The policy that must be satisfied to change this value.
    pub mod_policy: String,
    /// Whether to write the `value` field to the protobuf encoding even if it is empty. Go omits an empty field, but other encoders may
    /// write it. The decoder sets this flag if the field was present, so that re-encoding produces the same bytes and hashes.
    pub explicit: bool,
}

impl PartialEq for ConfigValue {
    fn eq(&self, other: &Self) -> bool {
        self.version == other.version
            && self.value == other.value
            && self.mod_policy == other.mod_policy
    }
}

impl Eq for ConfigValue {}

impl ConfigValue {
    fn is_written(&self) -> bool {
        self.explicit || !self.value.is_empty()
    }
}

impl Message for ConfigValue {
    fn encode_raw(&self, buf: &mut impl BufMut) {
        if self.version != 0 {
            encoding::uint64::encode(1, &self.version, buf);
        }
        if self.is_written() {
            encoding::bytes::encode(2, &self.value, buf);
        }
        if !self.mod_policy.is_empty() {
            encoding::string::encode(3, &self.mod_policy, buf);
        }
    }

    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        buf: &mut impl Buf,
        ctx: DecodeContext,
    ) -> Result<(), DecodeError> {
        let (field, merged) = match tag {
            1 => (
                "version",
                encoding::uint64::merge(wire_type, &mut self.version, buf, ctx),
            ),
            2 => {
                self.explicit = true;
                (
                    "value",
                    encoding::bytes::merge(wire_type, &mut self.value, buf, ctx),
                )
            }
            3 => (
                "mod_policy",
                encoding::string::merge(wire_type, &mut self.mod_policy, buf, ctx),
            ),
            _ => return encoding::skip_field(wire_type, tag, buf, ctx),
        };
        merged.map_err(|mut error| {
            error.push("ConfigValue", field);
            error
        })
    }

    fn encoded_len(&self) -> usize {
        let mut len = 0;
        if self.version != 0 {
            len += encoding::uint64::encoded_len(1, &self.version);
        }
        if self.is_written() {
            len += encoding::bytes::encoded_len(2, &self.value);
        }
        if !self.mod_policy.is_empty() {
            len += encoding::string::encoded_len(3, &self.mod_policy);
        }
        len
    }

    fn clear(&mut self) {
        *self = Self::default();
    }
}

/// A policy in the config tree.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ConfigPolicy {
    /// The version, which increases with each change to this policy.
    #[prost(uint64, tag = "1")]
    pub version: u64,
    /// The policy definition.
    #[prost(message, optional, tag = "2")]
    pub policy: Option<Policy>,
    /// The policy that must be satisfied to change this policy.
    #[prost(string, tag = "3")]
    pub mod_policy: String,
}

/// A config update with the signatures that approve it.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ConfigUpdateEnvelope {
    /// Encoded [`ConfigUpdate`].
    #[prost(bytes = "vec", tag = "1")]
    pub config_update: Vec<u8>,
    /// The signatures, each over its signature header and `config_update`.
    #[prost(message, repeated, tag = "2")]
    pub signatures: Vec<ConfigSignature>,
}

/// An update to a channel's config.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ConfigUpdate {
    /// The name of the channel.
    #[prost(string, tag = "1")]
    pub channel_id: String,
    /// The names and versions of the elements that the update depends on.
    #[prost(message, optional, tag = "2")]
    pub read_set: Option<ConfigGroup>,
    /// The changed elements, each with its next version.
    #[prost(message, optional, tag = "3")]
    pub write_set: Option<ConfigGroup>,
    /// Additional data. Fabric's own tools always leave it empty.
    #[prost(btree_map = "string, bytes", tag = "5")]
    pub isolated_data: BTreeMap<String, Vec<u8>>,
}

/// One organization's signature on a config update.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ConfigSignature {
    /// Encoded [`SignatureHeader`](crate::common::SignatureHeader).
    #[prost(bytes = "vec", tag = "1")]
    pub signature_header: Vec<u8>,
    /// The signature over `signature_header` followed by the encoded [`ConfigUpdate`].
    #[prost(bytes = "vec", tag = "2")]
    pub signature: Vec<u8>,
}
