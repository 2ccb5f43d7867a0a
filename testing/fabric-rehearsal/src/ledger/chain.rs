//! A simulated channel: its blocks, configuration and world state.
//!
//! All nodes of a channel share a single copy of it.

use std::collections::BTreeMap;

use fabric_channel::block::{block_data_hash, open_config_block};
use fabric_channel::model::Consensus;
use fabric_channel::read::channel_model;
use fabric_identity::certificate::Certificate;
use fabric_identity::identity::Identity;
use fabric_proto::Message as _;
use fabric_proto::common::{Block, BlockData, BlockHeader, Envelope, HeaderType};
use fabric_proto::configuration::{Config, ConfigGroup};
use fabric_proto::peer::{CommitChaincodeDefinitionArgs, TxValidationCode as Code};
use fabric_service::Release;
use serde::{Deserialize, Serialize};

use super::member::{OrgMsp, VerifiedIdentity, verify_identity};
use super::message::{Audit, DecodedEnvelope, decode_envelope};
use super::policy::is_satisfied;
use super::seal::{config_envelope, hash, signed_metadata};

/// The system chaincode that stores chaincode definitions in Fabric 2.0 and later.
pub const LIFECYCLE: &str = "_lifecycle";
/// The system chaincode that manages chaincodes in Fabric 1.4.
pub const LSCC: &str = "lscc";

/// A world state key: the namespace (the chaincode name) and the key within it.
pub type StateKey = (String, String);

/// The keys that a transaction reads and writes (its read-write set). Endorsing peers sign this set. The simulator encodes it differently
/// than Fabric does, which is safe because no client reads it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadWriteSet {
    /// The keys read, each with the number of the block that last wrote it.
    pub reads: Vec<(StateKey, Option<u64>)>,
    /// The keys written, each with its new value.
    pub writes: Vec<(StateKey, Vec<u8>)>,
}

/// A transaction in a block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockTransaction {
    /// The transaction ID.
    pub id: String,
    /// The transaction type. See [`HeaderType`].
    pub kind: i32,
    /// The validation code.
    pub code: i32,
}

/// A simulated channel.
#[derive(Debug, Clone)]
pub struct Chain {
    /// The channel name.
    pub name: String,
    /// The Fabric release of the channel's nodes.
    pub release: Release,
    /// All blocks, oldest first.
    pub blocks: Vec<Block>,
    /// The transactions of each block.
    pub entries: Vec<Vec<BlockTransaction>>,
    /// The current configuration.
    pub config: Config,
    /// The number of the latest config block.
    pub configured: u64,
    /// The world state: each value, with the number of the block that wrote it.
    pub state: BTreeMap<StateKey, (Vec<u8>, u64)>,
    /// The MSPs of the channel's organizations.
    pub members: Vec<OrgMsp>,
    /// The consenter set.
    pub ordering: Ordering,
    /// The number of consenters that the channel had when its consensus type last changed. If the type has never changed, this is the
    /// number of consenters in block 0.
    pub founders: usize,
    root: ConfigGroup,
    seen: BTreeMap<String, Vec<u8>>,
}

/// The consenters of a channel.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ordering {
    /// The consenters' TLS certificates, or `None` if the consensus type does not list consenters.
    pub consenters: Option<Vec<Certificate>>,
    /// The number of consenters that must be running.
    pub quorum: usize,
    /// Whether the consensus type is BFT, whose orderers detect duplicate requests.
    pub bft: bool,
}

impl Ordering {
    fn of(name: &str, root: &ConfigGroup) -> Result<Self, String> {
        let model = channel_model(name, root).map_err(|error| error.to_string())?;
        let orderer = model.orderer.ok_or("no orderers")?;
        let (texts, bft): (Vec<String>, bool) = match orderer.consensus {
            Consensus::Etcdraft { consenters, .. } => {
                let all = consenters
                    .into_iter()
                    .map(|consenter| consenter.server_tls_cert);
                (all.collect(), false)
            }
            Consensus::Bft { consenters, .. } => {
                let all = consenters
                    .into_iter()
                    .map(|consenter| consenter.server_tls_cert);
                (all.collect(), true)
            }
            _ => return Ok(Self::default()),
        };
        let all = texts.iter().map(|pem| Certificate::parse_pem(pem));
        let all = all
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| error.to_string())?;
        let faulty = all.len().saturating_sub(1) / 3;
        Ok(Self {
            quorum: if bft {
                (all.len() + faulty + 1).div_ceil(2)
            } else {
                all.len() / 2 + 1
            },
            consenters: Some(all),
            bft,
        })
    }

    /// Returns whether the node with this TLS certificate is a consenter.
    pub fn has(&self, tls: &Certificate) -> bool {
        self.consenters.as_ref().is_none_or(|all| {
            all.iter().any(|consenter| {
                consenter.subject_public_key_info() == tls.subject_public_key_info()
            })
        })
    }
}

/// One execution of a chaincode against the world state, which records reads and writes.
#[derive(Debug)]
pub struct Simulation<'a> {
    chain: &'a Chain,
    reads: BTreeMap<StateKey, Option<u64>>,
    writes: BTreeMap<StateKey, Vec<u8>>,
}

impl<'a> Simulation<'a> {
    /// Starts a simulation with an empty read-write set.
    pub fn new(chain: &'a Chain) -> Self {
        Self {
            chain,
            reads: BTreeMap::new(),
            writes: BTreeMap::new(),
        }
    }

    /// Returns the committed value of a key and records the read.
    pub fn get(&mut self, namespace: &str, key: &str) -> Option<Vec<u8>> {
        let state_key = (namespace.to_owned(), key.to_owned());
        let found = self.chain.state.get(&state_key);
        self.reads.insert(state_key, found.map(|entry| entry.1));
        found.map(|entry| entry.0.clone())
    }

    /// Records a write without changing the world state.
    pub fn put(&mut self, namespace: &str, key: &str, value: Vec<u8>) {
        self.writes
            .insert((namespace.to_owned(), key.to_owned()), value);
    }

    /// Finishes the simulation and returns its read-write set.
    pub fn read_write_set(self) -> ReadWriteSet {
        ReadWriteSet {
            reads: self.reads.into_iter().collect(),
            writes: self.writes.into_iter().collect(),
        }
    }
}

impl Chain {
    /// Creates a channel from its genesis block.
    pub fn new(block: Block, release: Release) -> Result<Self, String> {
        let decoded = open_config_block(block.clone()).map_err(|error| error.to_string())?;
        let name = decoded.channel_id().to_owned();
        let ordering = Ordering::of(&name, &decoded.group)?;
        Ok(Self {
            members: OrgMsp::of_channel(&decoded.group)?,
            founders: ordering.consenters.as_ref().map_or(0, Vec::len),
            ordering,
            entries: vec![vec![BlockTransaction {
                id: decoded.envelope.channel_header.tx_id.clone(),
                kind: HeaderType::Config as i32,
                code: 0,
            }]],
            config: decoded.config,
            root: decoded.group,
            configured: 0,
            state: BTreeMap::new(),
            seen: BTreeMap::new(),
            blocks: vec![block],
            name,
            release,
        })
    }

    /// Returns the root group of the configuration.
    pub fn root(&self) -> &ConfigGroup {
        &self.root
    }

    /// Returns the number of blocks.
    pub fn height(&self) -> u64 {
        u64::try_from(self.blocks.len()).unwrap_or(u64::MAX)
    }

    /// Returns the hash of the genesis block.
    pub fn first_hash(&self) -> [u8; 32] {
        hash(self.blocks.first())
    }

    /// Returns the hashes of the newest block and of the previous block.
    pub fn hashes(&self) -> ([u8; 32], Vec<u8>) {
        let last = self.blocks.last();
        let before = last.and_then(|block| block.header.as_ref());
        (
            hash(last),
            before
                .map(|header| header.previous_hash.clone())
                .unwrap_or_default(),
        )
    }

    /// Verifies that a creator belongs to one of the channel's organizations.
    pub fn verify_identity(&self, creator: &[u8], now_ms: u64) -> Result<VerifiedIdentity, String> {
        verify_identity(&self.members, creator, now_ms)
    }

    /// Decodes an envelope, verifies its signature, and checks that the signer satisfies a policy of the channel.
    pub fn admit(
        &self,
        envelope: &Envelope,
        path: &str,
        now_ms: u64,
        audit: &mut Audit,
    ) -> Result<(DecodedEnvelope, VerifiedIdentity), String> {
        let decoded = decode_envelope(envelope)?;
        if decoded.channel.channel_id != self.name {
            return Err(format!(
                "envelope is of channel {:?}, not {:?}",
                decoded.channel.channel_id, self.name
            ));
        }
        let who = self.verify_identity(&decoded.signature.creator, now_ms)?;
        audit.verify_signature(&who, &envelope.payload, &envelope.signature)?;
        if is_satisfied(self.root(), path, std::slice::from_ref(&who)) {
            Ok((decoded, who))
        } else {
            Err(format!(
                "implicit policy evaluation failed: {path}: permission denied for {}",
                who.certificate.subject()
            ))
        }
    }

    /// Returns whether a block contains the transaction `id`.
    pub fn has(&self, id: &str) -> bool {
        self.seen.contains_key(id)
    }

    /// Returns whether a block contains exactly this envelope.
    pub fn has_envelope(&self, envelope: &Envelope) -> bool {
        let bytes = envelope.encode_to_vec();
        self.blocks
            .iter()
            .filter_map(|block| block.data.as_ref())
            .any(|data| data.data.contains(&bytes))
    }

    /// Returns whether this envelope produced the current configuration.
    pub fn was_applied(&self, envelope: &Envelope) -> bool {
        let block = usize::try_from(self.configured)
            .ok()
            .and_then(|index| self.blocks.get(index));
        block
            .and_then(|block| open_config_block(block.clone()).ok())
            .is_some_and(|decoded| decoded.config_envelope.last_update.as_ref() == Some(envelope))
    }

    fn append_block(&mut self, envelope: &Envelope, entry: BlockTransaction, orderer: &Identity) {
        let number = self.height();
        if entry.kind == HeaderType::Config as i32 {
            self.configured = number;
        }
        let data = BlockData {
            data: vec![envelope.encode_to_vec()],
        };
        let header = BlockHeader {
            number,
            previous_hash: match self.blocks.last() {
                Some(_) => hash(self.blocks.last()).to_vec(),
                None => Vec::new(),
            },
            data_hash: block_data_hash(&data).to_vec(),
        };
        let filter = vec![u8::try_from(entry.code).unwrap_or(255)];
        let metadata = signed_metadata(&header, self.configured, filter, orderer);
        self.blocks.push(Block {
            header: Some(header),
            data: Some(data),
            metadata: Some(metadata),
        });
        self.entries.push(vec![entry]);
    }

    /// Appends a config block.
    pub fn configure(
        &mut self,
        config: Config,
        last_update: &Envelope,
        orderer: &Identity,
        now_ms: u64,
    ) -> Result<(), String> {
        let envelope = config_envelope(&self.name, &config, last_update, orderer, now_ms);
        let entry = BlockTransaction {
            id: String::new(),
            kind: HeaderType::Config as i32,
            code: 0,
        };
        self.root = config.channel_group.clone().ok_or("no group")?;
        self.members = OrgMsp::of_channel(&self.root)?;
        let ordering = Ordering::of(&self.name, &self.root)?;
        if ordering.bft != self.ordering.bft {
            self.founders = ordering.consenters.as_ref().map_or(0, Vec::len);
        }
        self.ordering = ordering;
        self.config = config;
        self.append_block(&envelope, entry, orderer);
        Ok(())
    }

    /// Orders a transaction: appends a block with it, and applies its writes if it is valid.
    pub fn order(
        &mut self,
        envelope: &Envelope,
        orderer: &Identity,
        now_ms: u64,
        audit: &mut Audit,
    ) -> Result<(), String> {
        let decoded = decode_envelope(envelope)?;
        let id = decoded.channel.tx_id.clone();
        let bytes = envelope.encode_to_vec();
        let (code, read_write_set) = match self.seen.get(&id) {
            Some(before) => {
                if *before == bytes {
                    audit.duplicates += 1;
                } else {
                    audit
                        .invalid
                        .push((self.name.clone(), id.clone(), Code::DuplicateTxid as i32));
                }
                (Code::DuplicateTxid, ReadWriteSet::default())
            }
            None => match self.validate(&decoded, envelope, now_ms, audit) {
                Ok(read_write_set) => (Code::Valid, read_write_set),
                Err((code, why)) => {
                    audit.refusals.push(format!("{}: {id}: {why}", self.name));
                    audit
                        .invalid
                        .push((self.name.clone(), id.clone(), code as i32));
                    (code, ReadWriteSet::default())
                }
            },
        };
        let number = self.height();
        for (state_key, value) in read_write_set.writes {
            if state_key.0 == LIFECYCLE
                && let Some(chaincode) = state_key.1.strip_prefix("definition/")
                && let Ok(definition) = CommitChaincodeDefinitionArgs::decode(value.as_slice())
            {
                let raised = (self.name.clone(), chaincode.to_owned(), definition.sequence);
                *audit.raised.entry(raised).or_default() += 1;
            }
            if state_key.0 == LSCC {
                let raised = (self.name.clone(), state_key.1.clone(), 0);
                *audit.raised.entry(raised).or_default() += 1;
            }
            self.state.insert(state_key, (value, number));
        }
        self.seen.entry(id.clone()).or_insert(bytes);
        let entry = BlockTransaction {
            id,
            kind: HeaderType::EndorserTransaction as i32,
            code: code as i32,
        };
        self.append_block(envelope, entry, orderer);
        Ok(())
    }
}
