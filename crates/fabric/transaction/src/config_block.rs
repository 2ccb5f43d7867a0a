//! Finds the latest config block of a channel.
//!
//! Fabric has no request for this block. Instead, fetch the newest block, read the config block's number from its metadata, and fetch the
//! block with that number. Block metadata is a list of slots. Since Fabric 1.4.1, orderers write the number in the slot that holds the
//! signatures. Earlier releases use the `LastConfig` slot.

use fabric_proto::Message;
use fabric_proto::common::{Block, BlockMetadataIndex, LastConfig, Metadata, OrdererBlockMetadata};
use thiserror::Error;

/// An error from reading the config block's number from block metadata.
#[derive(Debug, Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum ConfigBlockError {
    /// A metadata slot is missing.
    #[error("block {block} has no metadata in slot {slot}")]
    Missing { block: u64, slot: usize },
    /// A metadata slot cannot be decoded.
    #[error("cannot decode metadata slot {slot} of block {block}")]
    Decode {
        block: u64,
        slot: usize,
        #[source]
        source: fabric_proto::prost::DecodeError,
    },
    /// The block's metadata names a config block with a higher number than the block itself, which is impossible.
    #[error("block {block} refers to a later block ({index}) as its last config block")]
    Later {
        block: u64,
        /// The config block number in the metadata.
        index: u64,
    },
}

/// Reads the number of the latest config block from the metadata of `block`. If `block` is itself a config block, the result is its own
/// number.
///
/// Fails if the metadata is malformed or missing, as in a block that was copied without its metadata.
pub fn last_config(block: &Block) -> Result<u64, ConfigBlockError> {
    let number = block.header.as_ref().map_or(0, |header| header.number);
    let slot = BlockMetadataIndex::Signatures as usize;
    let signatures = metadata(block, number, slot)?;
    let index = if signatures.value.is_empty() {
        let slot = BlockMetadataIndex::LastConfig as usize;
        let last = metadata(block, number, slot)?;
        // Fail if the metadata slot is completely empty, which is valid only in block 0. In later blocks, the slot always has signatures.
        // This is true even if its value is empty, which encodes the config block number 0.
        if last.encoded_len() == 0 && number != 0 {
            return Err(ConfigBlockError::Missing {
                block: number,
                slot,
            });
        }
        decode::<LastConfig>(&last.value, number, slot)?.index
    } else {
        decode::<OrdererBlockMetadata>(&signatures.value, number, slot)?
            .last_config
            .unwrap_or_default()
            .index
    };
    if index > number {
        return Err(ConfigBlockError::Later {
            block: number,
            index,
        });
    }
    Ok(index)
}

fn metadata(block: &Block, number: u64, slot: usize) -> Result<Metadata, ConfigBlockError> {
    let bytes = block
        .metadata
        .as_ref()
        .and_then(|metadata| metadata.metadata.get(slot))
        .ok_or(ConfigBlockError::Missing {
            block: number,
            slot,
        })?;
    decode(bytes, number, slot)
}

fn decode<T: Message + Default>(
    bytes: &[u8],
    block: u64,
    slot: usize,
) -> Result<T, ConfigBlockError> {
    T::decode(bytes).map_err(|source| ConfigBlockError::Decode {
        block,
        slot,
        source,
    })
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use fabric_proto::common::{BlockHeader, BlockMetadata, MetadataSignature};

    use super::*;

    fn block(number: u64, metadata: &[&[u8]]) -> Block {
        Block {
            header: Some(BlockHeader {
                number,
                ..BlockHeader::default()
            }),
            data: None,
            metadata: Some(BlockMetadata {
                metadata: metadata.iter().map(|slot| slot.to_vec()).collect(),
            }),
        }
    }

    #[test]
    fn block_0_of_a_channel_of_1_4_configures_itself() {
        let json: serde_json::Value = serde_json::from_str(include_str!(
            "../../../../tests/fixtures/fabric/14-mychannel-block0.json"
        ))
        .unwrap();
        let slots: Vec<Vec<u8>> = json["metadata"]["metadata"]
            .as_array()
            .unwrap()
            .iter()
            .map(|slot| {
                base64::engine::general_purpose::STANDARD
                    .decode(slot.as_str().unwrap())
                    .unwrap()
            })
            .collect();
        assert_eq!(slots.len(), 5);
        let slots: Vec<&[u8]> = slots.iter().map(Vec::as_slice).collect();
        assert_eq!(last_config(&block(0, &slots)).unwrap(), 0);
        assert!(last_config(&block(1, &slots)).is_err());
    }

    #[test]
    fn a_genesis_block_of_2_5_says_so_in_the_slot_of_signatures() {
        let bytes =
            include_bytes!("../../../../tests/fixtures/fabric/25-etcdraft-app-genesis.block");
        let block = Block::decode(&bytes[..]).unwrap();
        assert!(!block.metadata.as_ref().unwrap().metadata[0].is_empty());
        assert_eq!(last_config(&block).unwrap(), 0);
    }

    #[test]
    fn later_blocks_point_back() {
        // These bytes encode the protobuf message `Metadata{value: OrdererBlockMetadata{last_config: {index: 5}}}`.
        let signatures: &[u8] = &[0x0a, 4, 0x0a, 2, 8, 5];
        assert_eq!(last_config(&block(9, &[signatures])).unwrap(), 5);
        assert!(matches!(
            last_config(&block(4, &[signatures])),
            Err(ConfigBlockError::Later { .. })
        ));
        // Test the block metadata format of Fabric 1.4. The signatures slot has no value, and slot 1 holds the config block number, 3.
        let signed = Metadata {
            value: Vec::new(),
            signatures: vec![MetadataSignature::default()],
        }
        .encode_to_vec();
        assert_eq!(
            last_config(&block(9, &[&signed, &[0x0a, 2, 8, 3]])).unwrap(),
            3
        );
        // Fabric 1.4, with block 0 as the latest config block.
        assert_eq!(last_config(&block(9, &[&signed, &signed])).unwrap(), 0);
    }

    #[test]
    fn broken_metadata_is_an_error() {
        for slots in [&[][..], &[&b"\x0a"[..]], &[b"\x0a\x01\x0a"], &[b""]] {
            assert!(last_config(&block(9, slots)).is_err(), "{slots:?}");
        }
        assert!(last_config(&Block::default()).is_err());
    }
}
