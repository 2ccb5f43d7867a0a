//! Simulates private data, and peers that wait for it or skip it. A key of the form `COLLECTION$KEY` belongs to a collection.

use std::ops::Range;

use chain_rehearsal::{Exec, Response};
use fabric_proto::Message as _;
use fabric_proto::common::{Block, Envelope};
use fabric_proto::peer::{ChaincodeAction, ProposalResponsePayload};
use fabric_proto::rwset::{
    BlockAndPrivateData, CollectionHashedReadWriteSet, CollectionPvtReadWriteSet, KvRead, KvRwSet,
    KvWrite, NsPvtReadWriteSet, NsReadWriteSet, PrivateDeliverResponse, TxPvtReadWriteSet,
    TxReadWriteSet, Version,
};
use fabric_service::lifecycle::SKIPPED_PRIVATE_DATA;
use fabric_transaction::open;

use super::Ledger;
use super::chain::ReadWriteSet;

impl ReadWriteSet {
    /// Encodes the keys and the written collections in Fabric's format, and appends an extra entry for the simulator. The name field of
    /// that entry holds the whole read-write set as JSON.
    pub(super) fn encode(&self) -> Vec<u8> {
        let entry = |namespace: String| NsReadWriteSet {
            namespace,
            ..NsReadWriteSet::default()
        };
        let writes = self.writes.iter().map(|((namespace, key), _)| {
            let mut set = entry(namespace.clone());
            match key.split_once('$') {
                Some((collection, _)) => {
                    set.collection_hashed_rwset
                        .push(CollectionHashedReadWriteSet {
                            collection_name: collection.to_owned(),
                            hashed_rwset: None,
                            pvt_rwset_hash: vec![1],
                        });
                }
                None => {
                    set.rwset = Some(KvRwSet {
                        writes: vec![KvWrite {
                            key: key.clone(),
                            ..KvWrite::default()
                        }],
                        ..KvRwSet::default()
                    });
                }
            }
            set
        });
        let reads = self.reads.iter().map(|((namespace, key), block)| {
            let read = KvRead {
                key: key.clone(),
                version: block.map(|block_num| Version {
                    block_num,
                    tx_num: 0,
                }),
            };
            NsReadWriteSet {
                rwset: Some(KvRwSet {
                    reads: vec![read],
                    ..KvRwSet::default()
                }),
                ..entry(namespace.clone())
            }
        });
        TxReadWriteSet {
            ns_rwset: writes
                .chain(reads)
                .chain(serde_json::to_string(self).map(entry))
                .collect(),
        }
        .encode_to_vec()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        serde_json::from_str(
            &TxReadWriteSet::decode(bytes)
                .ok()?
                .ns_rwset
                .pop()?
                .namespace,
        )
        .ok()
    }
}

fn private_writes(block: &Block) -> Option<TxPvtReadWriteSet> {
    let envelope = Envelope::decode(block.data.as_ref()?.data.first()?.as_slice()).ok()?;
    let response = open::transaction(&envelope).ok()?.1.pop()?;
    let payload = ProposalResponsePayload::decode(response.payload.as_slice()).ok()?;
    let writes = ReadWriteSet::decode(
        &ChaincodeAction::decode(payload.extension.as_slice())
            .ok()?
            .results,
    )?
    .writes;
    let private = writes.into_iter().filter_map(|((namespace, key), _)| {
        let collection_name = key.split_once('$')?.0.to_owned();
        Some(NsPvtReadWriteSet {
            namespace,
            collection_pvt_rwset: vec![CollectionPvtReadWriteSet { collection_name }],
        })
    });
    Some(TxPvtReadWriteSet {
        ns_pvt_rwset: private.collect(),
    })
}

impl Ledger {
    /// Resets a peer to `height` and makes it take `block_ms` per block to catch up. Only its metrics are affected.
    pub fn slow_down(&mut self, peer: &str, height: u64, block_ms: u64) {
        self.damage
            .slow
            .insert(peer.to_owned(), (height, self.clock_ms, block_ms));
    }

    pub(super) fn height_limit(&self, node: &str) -> u64 {
        let slow = self.damage.slow.get(node);
        slow.map_or(u64::MAX, |(height, since_ms, block_ms)| {
            height + (self.clock_ms - since_ms) / block_ms
        })
    }

    /// Lets a peer catch up without the private data of some blocks, as its start script does after a restore.
    pub fn skip_private_data(&mut self, peer: &str, channel: &str, blocks: Range<u64>) {
        self.damage.slow.remove(peer);
        self.damage
            .skipped
            .insert(peer.to_owned(), (channel.to_owned(), blocks));
    }

    /// Answers a command that prints a peer's record of skipped private data.
    pub(super) fn read_skipped(&self, peer: &str, exec: &Exec) -> Option<Response> {
        let (channel, blocks) = self
            .damage
            .skipped
            .get(peer)
            .filter(|_| exec.command == ["cat", SKIPPED_PRIVATE_DATA])?;
        Some(Response {
            code: 0,
            body: format!("{channel} {}\n", blocks.start).into_bytes(),
            more: "{}".to_owned(),
        })
    }

    pub(super) fn with_private_data(
        &self,
        peer: &str,
        channel: &str,
        number: u64,
    ) -> Option<PrivateDeliverResponse> {
        let block = self
            .chain_on(peer, channel)
            .ok()?
            .blocks
            .get(usize::try_from(number).ok()?)?;
        let is_skipped = self
            .damage
            .skipped
            .get(peer)
            .is_some_and(|(name, blocks)| name == channel && blocks.contains(&number));
        let private_data_map = (0..)
            .zip(private_writes(block).filter(|_| !is_skipped))
            .collect();
        Some(PrivateDeliverResponse {
            block_and_private_data: Some(BlockAndPrivateData {
                block: Some(block.clone()),
                private_data_map,
            }),
        })
    }
}
