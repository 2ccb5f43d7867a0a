//! Checks the channel name, and the header and metadata of a genesis block.

use fabric_proto::Message;
use fabric_proto::common::{METADATA_SLOTS, Metadata, OrdererBlockMetadata};

use super::{Linter, Severity};
use crate::block::{ConfigBlock, block_data_hash, transaction_id};
use crate::genesis::{MetadataFormat, metadata};
use crate::model::Release;

/// The maximum length of a channel name.
const MAX_ID: usize = 249;

/// Checks a channel name, and returns the reason if it is invalid.
///
/// A name starts with a lowercase letter, contains only lowercase letters, digits, `.` and `-`, and has at most 249 characters.
pub fn check_channel_id(id: &str) -> Result<(), &'static str> {
    if id.is_empty() {
        return Err("the name is empty");
    }
    if id.len() > MAX_ID {
        return Err("the name is longer than 249 characters");
    }
    if !id.starts_with(|c: char| c.is_ascii_lowercase()) {
        return Err("the name must start with a lowercase letter");
    }
    let known = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '.' || c == '-';
    if id.chars().all(known) {
        Ok(())
    } else {
        Err("the name may contain only lowercase letters, digits, `.` and `-`")
    }
}

/// Returns whether the bytes (`slot`) are a valid encoding of the block metadata entry that holds the orderers' signatures.
fn is_signatures(slot: &[u8]) -> bool {
    Metadata::decode(slot)
        .is_ok_and(|one| OrdererBlockMetadata::decode(one.value.as_slice()).is_ok())
}

impl Linter<'_> {
    pub(super) fn channel_id(&mut self, id: &str) {
        if let Err(fault) = check_channel_id(id) {
            self.add(
                Severity::Refused,
                "channel-id",
                "block",
                format!("nodes reject channel name `{id}`: {fault}"),
                "use a name such as `my-channel1`",
            );
        }
    }

    pub(super) fn block(&mut self, block: &ConfigBlock) {
        let header = block.block.header.clone().unwrap_or_default();
        if header.number != 0 || !header.previous_hash.is_empty() {
            self.add(
                Severity::Refused,
                "block-number",
                "block",
                format!(
                    "not a genesis block: its number is {} and its previous hash has {} bytes",
                    header.number,
                    header.previous_hash.len()
                ),
                "use block 0; a later block requires the blocks before it",
            );
        }
        self.metadata(block);
        let data = block.block.data.clone().unwrap_or_default();
        if header.data_hash != block_data_hash(&data) {
            self.add(
                Severity::Warning,
                "data-hash-mismatch",
                "block",
                "the data hash does not match the data; Fabric 2.5 nodes do not check this in block 0",
                "regenerate the block; a copy with the correct hash is a different block",
            );
        }
        let signature_header = &block.envelope.signature_header;
        let channel_header = &block.envelope.channel_header;
        let expected = transaction_id(&signature_header.nonce, &signature_header.creator);
        // Check the transaction ID only if the config sequence is 0. This skips genesis blocks that were created through a system channel,
        // because they have no transaction ID.
        if channel_header.tx_id != expected && block.config.sequence == 0 {
            self.add(
                Severity::Warning,
                "tx-id-mismatch",
                "block",
                "the transaction ID is not the hash of the nonce; nodes do not check this",
                "regenerate the block",
            );
        }
    }

    fn metadata(&mut self, block: &ConfigBlock) {
        let found = block.block.metadata.clone().unwrap_or_default();
        let slots = found.metadata.len();
        if slots < METADATA_SLOTS {
            self.add(
                Severity::Refused,
                "metadata-slots",
                "block",
                format!(
                    "found {slots} metadata slots, expected {METADATA_SLOTS}: an orderer drops the connection, stores the block \
                     and then crashes on every start; a peer crashes immediately"
                ),
                "do not send this block; if an orderer already has it, delete that orderer's ledger for the channel",
            );
        } else if found
            .metadata
            .first()
            .is_some_and(|first| !is_signatures(first))
        {
            self.add(
                Severity::Refused,
                "metadata-undecodable",
                "block",
                "cannot decode the signatures metadata slot, so an orderer fails to start the channel",
                "regenerate the block",
            );
        } else if found == metadata(MetadataFormat::V1_4) && self.target.release > Release::V1_4 {
            self.add(
                Severity::Note,
                "metadata-form",
                "block",
                "all metadata slots are empty, as in Fabric 1.4; later releases accept this",
                "no action is needed",
            );
        }
    }
}
