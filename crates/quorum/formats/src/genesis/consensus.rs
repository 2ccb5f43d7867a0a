//! The consensus section of a genesis file.
//!
//! Istanbul has two forms. Every version reads the `istanbul` object. Version 22.4 added `ibft`, which moves the periods from the
//! command line into the file. QBFT uses `qbft` since 22.4, and `istanbul` with `testQBFTBlock` since 21.7. No release reads the
//! `qibftBlock` key that qubernetes writes.

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use crate::address::Address;
use crate::extra_data::RAFT;
use crate::extra_data::bft::{Bft, Dialect};
use crate::extra_data::clique::Clique;
use crate::extra_data::istanbul::Istanbul;
use crate::genesis::{ISTANBUL_MIX_HASH, RAFT_MIX_HASH};
use crate::quantity::Quantity;

/// The default epoch length: the number of blocks after which pending votes are dropped.
pub const EPOCH: u64 = 30_000;

/// The `istanbul` object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct IstanbulConfig {
    /// The key that qubernetes uses for a later switch to QBFT. If set, it is written first. No released client reads it.
    #[serde(rename = "qibftBlock", skip_serializing_if = "Option::is_none")]
    pub qibft_block: Option<u64>,
    /// The number of blocks after which pending votes are dropped.
    pub epoch: u64,
    /// The proposer policy: 0 for round robin, 1 for sticky.
    pub policy: u64,
    /// The first block at which the quorum is ceil(2N/3) validators instead of 2F + 1. With 2, 3 or 6 validators, 2F + 1 is not a majority,
    /// so both sides of a network partition can produce blocks. `None` means that the chain always uses 2F + 1. This meaning of `None`
    /// applies only to the `istanbul` object, not to `ibft` or `qbft`.
    #[serde(rename = "ceil2Nby3Block", skip_serializing_if = "Option::is_none")]
    pub ceil_2n_by_3_block: Option<u64>,
    /// The first block that uses QBFT (clients 21.7 and later). If it is 0, the genesis block has QBFT extra data.
    #[serde(rename = "testQBFTBlock", skip_serializing_if = "Option::is_none")]
    pub test_qbft_block: Option<u64>,
}

/// The settings that `ibft` and `qbft` share. All durations are in seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BftConfig {
    /// The number of blocks after which pending votes are dropped.
    #[serde(rename = "epochlength")]
    pub epoch_length: u64,
    /// The time between blocks.
    #[serde(rename = "blockperiodseconds")]
    pub block_period: u64,
    /// The time before an empty block is produced.
    #[serde(
        rename = "emptyblockperiodseconds",
        skip_serializing_if = "Option::is_none"
    )]
    pub empty_block_period: Option<u64>,
    /// The round timeout. If it is 0, the client uses its command-line flag, which defaults to 10 seconds.
    #[serde(rename = "requesttimeoutseconds")]
    pub request_timeout: u64,
    /// The proposer policy: 0 for round robin, 1 for sticky.
    pub policy: u64,
    /// The first block that needs ceil(2N/3) confirmations instead of 2F + 1.
    #[serde(rename = "ceil2Nby3Block", skip_serializing_if = "Option::is_none")]
    pub ceil_2n_by_3_block: Option<u64>,
    /// The contract that manages the validators. If set, the extra data lists no validators.
    #[serde(
        rename = "validatorcontractaddress",
        skip_serializing_if = "Option::is_none"
    )]
    pub validator_contract: Option<Address>,
}

/// The `qbft` object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Default)]
pub struct QbftConfig {
    /// The settings shared with `ibft`.
    #[serde(flatten)]
    pub bft: BftConfig,
    /// `blockheader` or `contract`.
    #[serde(
        rename = "validatorselectionmode",
        skip_serializing_if = "Option::is_none"
    )]
    pub selection_mode: Option<SelectionMode>,
    /// The validator addresses, as an alternative to listing them in `extraData`. Used if the validator selection mode is `blockheader`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub validators: Vec<Address>,
    /// The reward per block, in wei.
    #[serde(
        rename = "blockReward",
        skip_serializing_if = "Option::is_none",
        serialize_with = "decimal"
    )]
    pub block_reward: Option<Quantity>,
    /// Selects the recipient of the block reward.
    #[serde(rename = "beneficiaryMode", skip_serializing_if = "Option::is_none")]
    pub beneficiary_mode: Option<BeneficiaryMode>,
    /// The recipient of the block reward in the `fixed` mode.
    #[serde(rename = "miningBeneficiary", skip_serializing_if = "Option::is_none")]
    pub mining_beneficiary: Option<Address>,
    /// The upper limit of the round timeout, which grows after each failed round.
    #[serde(
        rename = "maxRequestTimeoutSeconds",
        skip_serializing_if = "Option::is_none"
    )]
    pub max_request_timeout: Option<u64>,
}

/// The source of the QBFT validator set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum SelectionMode {
    /// The validators are listed in the header of the last block, and votes change them.
    BlockHeader,
    /// A contract lists the validators.
    Contract,
}

/// The recipient of the block reward. The serialized names match client 24.4.1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum BeneficiaryMode {
    /// The validator that proposed the block gets the reward.
    Validator,
    /// The account in `miningBeneficiary` gets the reward.
    Fixed,
}

/// The `clique` object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CliqueConfig {
    /// Seconds between blocks. If it is 0, a block is produced only when there are transactions.
    pub period: u64,
    /// The number of blocks after which pending votes are dropped.
    pub epoch: u64,
    /// How many seconds a block's timestamp may be ahead of the local clock.
    #[serde(
        rename = "allowedFutureBlockTime",
        skip_serializing_if = "Option::is_none"
    )]
    pub allowed_future_block_time: Option<u64>,
}

/// A consensus and its settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Consensus {
    /// `istanbul`: IBFT in every client version, or QBFT if `testQBFTBlock` is set.
    Istanbul(IstanbulConfig),
    /// `ibft`, supported since 22.4.
    Ibft(BftConfig),
    /// `qbft`, supported since 22.4.
    Qbft(QbftConfig),
    /// `clique`.
    Clique(CliqueConfig),
    /// Raft, which has no genesis object. A command-line flag enables it.
    Raft,
}

impl Default for IstanbulConfig {
    /// Returns the values that qubernetes writes.
    fn default() -> Self {
        Self {
            qibft_block: None,
            epoch: EPOCH,
            policy: 0,
            ceil_2n_by_3_block: Some(0),
            test_qbft_block: None,
        }
    }
}

impl Default for BftConfig {
    /// Returns the client's defaults.
    fn default() -> Self {
        Self {
            epoch_length: EPOCH,
            block_period: 5,
            empty_block_period: None,
            request_timeout: 10,
            policy: 0,
            ceil_2n_by_3_block: None,
            validator_contract: None,
        }
    }
}

impl Default for CliqueConfig {
    /// Returns the values that qubernetes writes.
    fn default() -> Self {
        Self {
            period: 0,
            epoch: EPOCH,
            allowed_future_block_time: None,
        }
    }
}

impl Consensus {
    /// Encodes the extra data of a genesis block with these validators or Clique signers.
    #[must_use]
    pub fn extra_data(&self, members: &[Address]) -> Vec<u8> {
        let qbft = |members: &[Address]| Bft::genesis(Dialect::Qbft, members.to_vec()).encode();
        match self {
            Self::Istanbul(istanbul) if istanbul.test_qbft_block == Some(0) => qbft(members),
            Self::Istanbul(_) | Self::Ibft(_) => Istanbul::genesis(members.to_vec()).encode(),
            Self::Qbft(config) if config.bft.validator_contract.is_some() => qbft(&[]),
            Self::Qbft(_) => qbft(members),
            Self::Clique(_) => Clique::genesis(members.to_vec()).encode(),
            Self::Raft => RAFT.to_vec(),
        }
    }

    /// Decodes the validators or signers from the extra data of a genesis block. Returns `None` if the data belongs to another
    /// consensus.
    #[must_use]
    pub fn members(&self, extra_data: &[u8]) -> Option<Vec<Address>> {
        let qbft = || match Bft::decode(extra_data) {
            Ok(extra) if extra.dialect == Dialect::Qbft => Some(extra.validators),
            _ => None,
        };
        match self {
            Self::Istanbul(istanbul) if istanbul.test_qbft_block == Some(0) => qbft(),
            Self::Istanbul(_) | Self::Ibft(_) => {
                Istanbul::decode(extra_data).ok().map(|e| e.validators)
            }
            Self::Qbft(_) => qbft(),
            Self::Clique(_) => Clique::decode(extra_data).ok().map(|e| e.signers),
            Self::Raft => Some(Vec::new()),
        }
    }

    /// Returns the difficulty of the genesis block.
    #[must_use]
    pub const fn difficulty(&self) -> u64 {
        match self {
            Self::Raft => 0,
            _ => 1,
        }
    }

    /// Returns the mix hash of the genesis block.
    #[must_use]
    pub const fn mix_hash(&self) -> [u8; 32] {
        match self {
            Self::Raft => RAFT_MIX_HASH,
            _ => ISTANBUL_MIX_HASH,
        }
    }

    /// Writes the consensus object into `map`. Writes nothing for Raft.
    pub(crate) fn serialize_entry<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
        match self {
            Self::Istanbul(config) => map.serialize_entry("istanbul", config),
            Self::Ibft(config) => map.serialize_entry("ibft", config),
            Self::Qbft(config) => map.serialize_entry("qbft", config),
            Self::Clique(config) => map.serialize_entry("clique", config),
            Self::Raft => Ok(()),
        }
    }
}

// Serializes an optional number in decimal. The parameter is a reference because serde passes the field by reference.
#[allow(clippy::ref_option)]
pub(crate) fn decimal<S: Serializer>(
    value: &Option<Quantity>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    match value {
        Some(value) => serializer.collect_str(value),
        None => serializer.serialize_none(),
    }
}
