//! Computes block hashes, and decodes a block down to its channel config.
//!
//! Blocks come from files and nodes, so they are untrusted. Every decoding step is bounded, and its error names the invalid message.

use fabric_proto::Message;
use fabric_proto::common::{
    Block, BlockData, BlockHeader, ChannelHeader, Envelope, Header, HeaderType, Payload,
    SignatureHeader,
};
use fabric_proto::configuration::{Config, ConfigEnvelope, ConfigGroup, ConfigUpdateEnvelope};
use fabric_proto::prost::DecodeError;
use sha2::{Digest, Sha256};

/// The maximum size of a block to decode, in bytes. It matches Fabric's message size limit of 100 MiB.
pub const MAX_BLOCK: usize = 100 * 1024 * 1024;

/// An error from decoding a config block or a config update.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum BlockError {
    /// The input exceeds [`MAX_BLOCK`].
    #[error("block has {len} bytes, expected at most {MAX_BLOCK}")]
    TooLarge { len: usize },
    /// A nested message cannot be decoded.
    #[error("cannot decode {layer}")]
    Decode {
        /// The name of the message type.
        layer: &'static str,
        #[source]
        source: DecodeError,
    },
    /// A required part is missing.
    #[error("{layer} is missing")]
    Missing {
        /// The name of the missing part.
        layer: &'static str,
    },
    /// The block does not contain exactly one transaction.
    #[error("config block has {count} transactions, expected 1")]
    Transactions { count: usize },
    /// Envelopes are nested more deeply than in any valid block.
    #[error(
        "envelopes are nested too deeply: expected at most one config update inside a config envelope"
    )]
    Nested,
    /// The payload has an unexpected type.
    #[error("channel header has type {found}, expected {expected}")]
    Type {
        /// The actual type. See [`HeaderType`].
        found: i32,
        expected: i32,
    },
}

/// Decodes a nested message. `layer` names the message in the error.
pub(crate) fn layer<M: Message + Default>(
    layer: &'static str,
    bytes: &[u8],
) -> Result<M, BlockError> {
    M::decode(bytes).map_err(|source| BlockError::Decode { layer, source })
}

/// Computes `BlockHeader.data_hash`, which is the SHA-256 hash of the concatenated transactions.
pub fn block_data_hash(data: &BlockData) -> [u8; 32] {
    let mut hash = Sha256::new();
    for transaction in &data.data {
        hash.update(transaction);
    }
    hash.finalize().into()
}

/// Computes a block's hash, which is SHA-256 over the DER encoding of its number, previous hash and data hash.
///
/// The next block refers to this hash, and peers report it as `currentBlockHash`.
pub fn block_header_hash(header: &BlockHeader) -> [u8; 32] {
    let mut number = header.number.to_be_bytes().to_vec();
    while number.len() > 1 && number.first() == Some(&0) {
        number.remove(0);
    }
    // DER integers are signed, so add a zero byte if the highest bit is set.
    if number.first().is_some_and(|first| first & 0x80 != 0) {
        number.insert(0, 0);
    }
    let mut content = der(0x02, &number);
    content.extend(der(0x04, &header.previous_hash));
    content.extend(der(0x04, &header.data_hash));
    Sha256::digest(der(0x30, &content)).into()
}

/// Encodes one DER element.
fn der(tag: u8, content: &[u8]) -> Vec<u8> {
    let mut out = vec![tag];
    let len = content.len();
    match u8::try_from(len) {
        Ok(short) if short < 0x80 => out.push(short),
        _ => {
            let bytes: Vec<u8> = len
                .to_be_bytes()
                .into_iter()
                .skip_while(|byte| *byte == 0)
                .collect();
            out.push(0x80 | u8::try_from(bytes.len()).unwrap_or(u8::MAX));
            out.extend(bytes);
        }
    }
    out.extend_from_slice(content);
    out
}

/// Computes a transaction ID, which is the SHA-256 hash of the nonce and creator in lowercase hex.
pub fn transaction_id(nonce: &[u8], creator: &[u8]) -> String {
    let hash = Sha256::new()
        .chain_update(nonce)
        .chain_update(creator)
        .finalize();
    hex::encode(hash)
}

/// An envelope with its headers decoded.
#[derive(Clone, Debug, PartialEq)]
pub struct DecodedEnvelope {
    /// The header that identifies the payload's type and channel.
    pub channel_header: ChannelHeader,
    /// The creator and nonce. Has default values if the encoded header is empty.
    pub signature_header: SignatureHeader,
    /// The encoded message in the payload.
    pub data: Vec<u8>,
    /// The signature over the payload.
    pub signature: Vec<u8>,
}

impl DecodedEnvelope {
    fn expect(&self, expected: HeaderType) -> Result<(), BlockError> {
        if self.channel_header.r#type == expected as i32 {
            return Ok(());
        }
        Err(BlockError::Type {
            found: self.channel_header.r#type,
            expected: expected as i32,
        })
    }
}

/// Decodes the payload and headers of an envelope.
pub fn open_envelope(envelope: &Envelope) -> Result<DecodedEnvelope, BlockError> {
    let payload: Payload = layer("Payload", &envelope.payload)?;
    let header: Header = payload
        .header
        .ok_or(BlockError::Missing { layer: "Header" })?;
    Ok(DecodedEnvelope {
        channel_header: layer("ChannelHeader", &header.channel_header)?,
        signature_header: layer("SignatureHeader", &header.signature_header)?,
        data: payload.data,
        signature: envelope.signature.clone(),
    })
}

/// Decodes a block, but not its transactions. Fails if the header or the data is missing.
pub fn decode_block(bytes: &[u8]) -> Result<Block, BlockError> {
    if bytes.len() > MAX_BLOCK {
        return Err(BlockError::TooLarge { len: bytes.len() });
    }
    let block: Block = layer("Block", bytes)?;
    for (part, there) in [
        ("BlockHeader", block.header.is_some()),
        ("BlockData", block.data.is_some()),
    ] {
        if !there {
            return Err(BlockError::Missing { layer: part });
        }
    }
    Ok(block)
}

/// A config block with all its nested messages decoded.
#[derive(Clone, Debug, PartialEq)]
pub struct ConfigBlock {
    /// The original block.
    pub block: Block,
    /// The block's only envelope.
    pub envelope: DecodedEnvelope,
    /// The config, and the update that produced it.
    pub config_envelope: ConfigEnvelope,
    /// The channel config.
    pub config: Config,
    /// The root of the config tree.
    pub group: ConfigGroup,
}

impl ConfigBlock {
    /// Returns the name of the channel.
    pub fn channel_id(&self) -> &str {
        &self.envelope.channel_header.channel_id
    }

    /// Returns the block's hash. See [`block_header_hash`].
    pub fn hash(&self) -> [u8; 32] {
        block_header_hash(&self.block.header.clone().unwrap_or_default())
    }
}

/// Decodes a config block, including its config tree.
pub fn decode_config_block(bytes: &[u8]) -> Result<ConfigBlock, BlockError> {
    open_config_block(decode_block(bytes)?)
}

/// Like [`decode_config_block`], but starts from a decoded [`Block`].
pub fn open_config_block(block: Block) -> Result<ConfigBlock, BlockError> {
    let data = block
        .data
        .as_ref()
        .ok_or(BlockError::Missing { layer: "BlockData" })?;
    let [transaction] = data.data.as_slice() else {
        return Err(BlockError::Transactions {
            count: data.data.len(),
        });
    };
    let envelope = open_envelope(&layer("Envelope", transaction)?)?;
    envelope.expect(HeaderType::Config)?;
    let config_envelope: ConfigEnvelope = layer("ConfigEnvelope", &envelope.data)?;
    let config = config_envelope
        .config
        .clone()
        .ok_or(BlockError::Missing { layer: "Config" })?;
    let group = config.channel_group.clone().ok_or(BlockError::Missing {
        layer: "ConfigGroup of the channel",
    })?;
    Ok(ConfigBlock {
        block,
        envelope,
        config_envelope,
        config,
        group,
    })
}

/// Decodes a config update file, such as `channel.tx` or an update to be signed. The file is an envelope that contains a
/// [`ConfigUpdateEnvelope`].
pub fn decode_update_file(
    bytes: &[u8],
) -> Result<(DecodedEnvelope, ConfigUpdateEnvelope), BlockError> {
    if bytes.len() > MAX_BLOCK {
        return Err(BlockError::TooLarge { len: bytes.len() });
    }
    let opened = open_envelope(&layer("Envelope", bytes)?)?;
    opened.expect(HeaderType::ConfigUpdate)?;
    let update = layer("ConfigUpdateEnvelope", &opened.data)?;
    Ok((opened, update))
}

#[cfg(test)]
mod tests;
