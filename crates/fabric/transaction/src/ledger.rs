//! Reads the transactions in a peer's block, and compares their read-write sets.

use fabric_proto::Message as _;
use fabric_proto::common::{Block, BlockMetadataIndex, ChannelHeader, Envelope, Payload};
use fabric_proto::peer::{Endorsement, TxValidationCode};
use fabric_proto::rwset::{KvMetadataEntry, NsReadWriteSet, Version};

use crate::open::{self, Invocation};
use crate::writes::{action, namespaces};

/// The name of the metadata entry that holds the endorsement policy of a key.
const KEY_POLICY: &str = "VALIDATION_PARAMETER";

/// A transaction in a block. Only the first three fields are set if it is not a well-formed endorser transaction.
#[derive(Clone, Debug, Default)]
pub struct Entry {
    /// The transaction ID.
    pub id: String,
    /// The block and the index in the block. This is also the version of the keys that the transaction writes.
    pub position: Version,
    /// The numeric [`TxValidationCode`].
    pub code: i32,
    /// The chaincode and its arguments.
    pub invocation: Option<Invocation>,
    /// The endorsements.
    pub endorsements: Vec<Endorsement>,
    /// The reads and writes in each chaincode.
    pub namespaces: Vec<NsReadWriteSet>,
}

/// A key in the state of a channel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key<'a> {
    /// The chaincode that owns the key.
    pub chaincode: &'a str,
    /// The private data collection, or `None` for the public state.
    pub collection: Option<&'a str>,
    /// The key. For private data, this is the SHA-256 hash of the key in hex.
    pub name: String,
}

/// Returns the validation code of each transaction. A block from an orderer has none.
pub fn validation_codes(block: &Block) -> &[u8] {
    let slots = block.metadata.as_ref().map(|metadata| &metadata.metadata);
    let codes = slots.and_then(|slots| slots.get(BlockMetadataIndex::TransactionsFilter as usize));
    codes.map_or(&[], Vec::as_slice)
}

/// Decodes the transactions of a block from a peer.
pub fn entries(block: &Block) -> Vec<Entry> {
    let block_num = block.header.as_ref().map_or(0, |header| header.number);
    let envelopes = block.data.iter().flat_map(|data| &data.data);
    let decode = |((tx_num, bytes), code): ((u64, &Vec<u8>), &u8)| {
        let envelope = Envelope::decode(bytes.as_slice()).ok()?;
        let header = Payload::decode(envelope.payload.as_slice()).ok()?.header?;
        let mut entry = Entry {
            id: ChannelHeader::decode(header.channel_header.as_slice())
                .ok()?
                .tx_id,
            position: Version { block_num, tx_num },
            code: (*code).into(),
            ..Entry::default()
        };
        if let Ok((proposal, responses)) = open::transaction(&envelope) {
            let result = responses.first().and_then(action);
            entry.invocation = proposal.invocation().ok();
            entry.namespaces = result.as_ref().and_then(namespaces).unwrap_or_default();
            entry.endorsements = responses
                .into_iter()
                .filter_map(|response| response.endorsement)
                .collect();
        }
        Some(entry)
    };
    (0..)
        .zip(envelopes)
        .zip(validation_codes(block))
        .filter_map(decode)
        .collect()
}

impl Entry {
    /// Returns the keys whose value or metadata the transaction writes, each with its new metadata.
    pub fn writes(&self) -> Vec<(Key<'_>, &[KvMetadataEntry])> {
        let mut writes = Vec::new();
        for namespace in &self.namespaces {
            let key = |collection, name| Key {
                chaincode: &namespace.namespace,
                collection,
                name,
            };
            if let Some(set) = &namespace.rwset {
                let values = set.writes.iter().map(|write| (&write.key, &[][..]));
                let metadata = set.metadata_writes.iter();
                let all = values.chain(metadata.map(|write| (&write.key, &*write.entries)));
                writes.extend(all.map(|(name, entries)| (key(None, name.clone()), entries)));
            }
            for collection in &namespace.collection_hashed_rwset {
                let hashed = |hash| key(Some(&*collection.collection_name), hex::encode(hash));
                if let Some(set) = &collection.hashed_rwset {
                    let values = set.hashed_writes.iter();
                    writes.extend(values.map(|write| (hashed(&write.key_hash), &[][..])));
                    let metadata = set.metadata_writes.iter();
                    writes.extend(metadata.map(|write| (hashed(&write.key_hash), &*write.entries)));
                }
            }
        }
        writes
    }

    /// Returns a key that `earlier` wrote, and that caused this transaction's read conflict.
    ///
    /// Pass the valid transactions from the newest to the oldest, and stop at the first result. A range query does not always record
    /// versions, but the newest write in its range must have come after the simulation.
    pub fn conflict<'a>(&self, earlier: &'a Self) -> Option<Key<'a>> {
        let is_stale = |version: Option<Version>| version < Some(earlier.position);
        let mut keys = earlier.writes().into_iter().map(|(key, _)| key);
        keys.find(|key| {
            let namespaces = self
                .namespaces
                .iter()
                .filter(|set| set.namespace == key.chaincode);
            let public = namespaces.clone().flat_map(|set| &set.rwset);
            match key.collection {
                None if self.code == TxValidationCode::PhantomReadConflict as i32 => {
                    public.flat_map(|set| &set.range_queries_info).any(|range| {
                        // If the chaincode stopped early, the end is the last key that it read.
                        let is_last = !range.itr_exhausted && key.name == range.end_key;
                        key.name >= range.start_key
                            && (range.end_key.is_empty() || key.name < range.end_key || is_last)
                    })
                }
                None => public
                    .flat_map(|set| &set.reads)
                    .any(|read| read.key == key.name && is_stale(read.version)),
                Some(name) => namespaces
                    .flat_map(|set| &set.collection_hashed_rwset)
                    .filter(|collection| collection.collection_name == name)
                    .flat_map(|collection| &collection.hashed_rwset)
                    .flat_map(|set| &set.hashed_reads)
                    .any(|read| hex::encode(&read.key_hash) == key.name && is_stale(read.version)),
            }
        })
    }

    /// Returns the keys for which the transaction sets an endorsement policy, each with its encoded signature policy.
    pub fn key_policies(&self) -> impl Iterator<Item = (Key<'_>, &[u8])> {
        self.writes().into_iter().filter_map(|(key, metadata)| {
            let entry = metadata.iter().find(|entry| entry.name == KEY_POLICY)?;
            Some((key, entry.value.as_slice()))
        })
    }
}

#[cfg(test)]
mod tests;
