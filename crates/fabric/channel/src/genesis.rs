//! Builds a channel's genesis block (block 0), exactly as `configtxgen` does.
//!
//! All orderers and peers in a channel must receive identical bytes. The block contains a nonce and a timestamp, so the caller supplies
//! both to make the block reproducible.

use fabric_proto::Message;
use fabric_proto::common::{
    Block, BlockData, BlockHeader, BlockMetadata, ChannelHeader, Envelope, Header, HeaderType,
    LastConfig, METADATA_SLOTS, Metadata, OrdererBlockMetadata, Payload, SignatureHeader,
    Timestamp,
};
use fabric_proto::configuration::{Config, ConfigEnvelope, ConfigGroup};

use crate::block::{block_data_hash, transaction_id};
use crate::model::{Channel, Release};
use crate::tree::{TreeError, channel_group};

/// The conventional length of a nonce, in bytes.
pub const NONCE_LEN: usize = 24;

/// The nonce and timestamp of a genesis block. They make the block unique, even if another block has the same config.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seed {
    /// The nonce, which should never be reused. Nodes do not check for reuse.
    pub nonce: [u8; NONCE_LEN],
    /// The creation time, in Unix time. Nodes do not check it.
    pub timestamp: i64,
}

/// The format of the block metadata. All releases accept both formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetadataFormat {
    /// The format of Fabric 1.4. All five metadata slots are empty.
    V1_4,
    /// The format of Fabric 2.x and 3.x. The first metadata slot records that the latest config block is block 0.
    V2,
}

impl From<Release> for MetadataFormat {
    fn from(release: Release) -> Self {
        match release {
            Release::V1_4 => Self::V1_4,
            _ => Self::V2,
        }
    }
}

/// Builds the genesis block of a channel.
///
/// Fails if a policy is invalid, two organizations have the same name, or the channel has no orderer section. Use [`lint`](crate::lint)
/// to check whether the channel will work.
pub fn genesis_block(channel: &Channel, seed: &Seed) -> Result<Block, TreeError> {
    if channel.orderer.is_none() {
        return Err(TreeError::NoOrderer {
            channel: channel.id.clone(),
        });
    }
    let group = channel_group(channel)?;
    Ok(block_of(&channel.id, group, seed, channel.release.into()))
}

/// Builds a genesis block from an existing config tree.
pub fn block_of(channel_id: &str, group: ConfigGroup, seed: &Seed, form: MetadataFormat) -> Block {
    let envelope = ConfigEnvelope {
        config: Some(Config {
            sequence: 0,
            channel_group: Some(group),
        }),
        last_update: None,
    };
    let channel_header = ChannelHeader {
        r#type: HeaderType::Config as i32,
        version: 1,
        timestamp: Some(Timestamp {
            seconds: seed.timestamp,
            nanos: 0,
        }),
        channel_id: channel_id.to_owned(),
        tx_id: transaction_id(&seed.nonce, &[]),
        ..ChannelHeader::default()
    };
    let signature_header = SignatureHeader {
        creator: Vec::new(),
        nonce: seed.nonce.to_vec(),
    };
    let payload = Payload {
        header: Some(Header {
            channel_header: channel_header.encode_to_vec(),
            signature_header: signature_header.encode_to_vec(),
        }),
        data: envelope.encode_to_vec(),
    };
    let data = BlockData {
        data: vec![
            Envelope {
                payload: payload.encode_to_vec(),
                signature: Vec::new(),
            }
            .encode_to_vec(),
        ],
    };
    Block {
        header: Some(BlockHeader {
            number: 0,
            previous_hash: Vec::new(),
            data_hash: block_data_hash(&data).to_vec(),
        }),
        data: Some(data),
        metadata: Some(metadata(form)),
    }
}

/// Builds the metadata of a genesis block, with five slots. If a block has fewer slots, Fabric 2.x nodes crash, and they crash again on
/// every restart.
pub fn metadata(form: MetadataFormat) -> BlockMetadata {
    let mut metadata = vec![Vec::new(); METADATA_SLOTS];
    if let (MetadataFormat::V2, Some(first)) = (form, metadata.first_mut()) {
        let value = OrdererBlockMetadata {
            last_config: Some(LastConfig { index: 0 }),
            consenter_metadata: Vec::new(),
        };
        *first = Metadata {
            value: value.encode_to_vec(),
            signatures: Vec::new(),
        }
        .encode_to_vec();
    }
    BlockMetadata { metadata }
}

#[cfg(test)]
mod tests;
