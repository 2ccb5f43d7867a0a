//! One entry of `transitions`: rules that change at a later block (clients of 22.4 and later).
//!
//! A setting that an entry omits keeps its previous value. The client reads the list in ascending order and stops at the first entry
//! for a future block.

use serde::Serialize;

use crate::address::Address;
use crate::genesis::consensus::{SelectionMode, decimal};
use crate::quantity::Quantity;

/// The consensus that a transition switches to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Algorithm {
    /// Istanbul.
    Ibft,
    /// QBFT. A network cannot switch back to Istanbul.
    Qbft,
}

/// The recipient of the block reward in a transition. The serialized names differ from those in the `qbft` object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum TransitionBeneficiary {
    /// The block's proposer gets the reward.
    Validators,
    /// The account in `miningBeneficiary` gets the reward.
    Fixed,
}

/// Rules that change at a block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Default)]
pub struct Transition {
    /// The first block under the new rules.
    pub block: u64,
    /// The consensus to switch to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub algorithm: Option<Algorithm>,
    /// The number of blocks after which pending votes are dropped.
    #[serde(rename = "epochlength", skip_serializing_if = "Option::is_none")]
    pub epoch_length: Option<u64>,
    /// Seconds between two blocks.
    #[serde(rename = "blockperiodseconds", skip_serializing_if = "Option::is_none")]
    pub block_period: Option<u64>,
    /// Seconds before an empty block is produced.
    #[serde(
        rename = "emptyblockperiodseconds",
        skip_serializing_if = "Option::is_none"
    )]
    pub empty_block_period: Option<u64>,
    /// The round timeout in seconds.
    #[serde(
        rename = "requesttimeoutseconds",
        skip_serializing_if = "Option::is_none"
    )]
    pub request_timeout: Option<u64>,
    /// The contract size limit, from 24 to 128 KB. It cannot be combined with `maxCodeSizeConfig`.
    #[serde(rename = "contractsizelimit", skip_serializing_if = "Option::is_none")]
    pub contract_size_limit: Option<u64>,
    /// The contract that manages the validators. Requires the `contract` mode.
    #[serde(
        rename = "validatorcontractaddress",
        skip_serializing_if = "Option::is_none"
    )]
    pub validator_contract: Option<Address>,
    /// The validators for the `blockheader` mode.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub validators: Vec<Address>,
    /// The source of the validator set.
    #[serde(
        rename = "validatorselectionmode",
        skip_serializing_if = "Option::is_none"
    )]
    pub selection_mode: Option<SelectionMode>,
    /// Enables contract-based permissioning.
    #[serde(
        rename = "enhancedPermissioningEnabled",
        skip_serializing_if = "Option::is_none"
    )]
    pub permissions: Option<bool>,
    /// Enables privacy enhancements.
    #[serde(
        rename = "privacyEnhancementsEnabled",
        skip_serializing_if = "Option::is_none"
    )]
    pub privacy_enhancements: Option<bool>,
    /// Enables privacy marker transactions.
    #[serde(
        rename = "privacyPrecompileEnabled",
        skip_serializing_if = "Option::is_none"
    )]
    pub privacy_precompile: Option<bool>,
    /// Enables a nonzero gas price.
    #[serde(rename = "gasPriceEnabled", skip_serializing_if = "Option::is_none")]
    pub gas_price: Option<bool>,
    /// The minimum gas limit that a miner targets.
    #[serde(rename = "miner.gaslimit", skip_serializing_if = "Option::is_none")]
    pub miner_gas_limit: Option<u64>,
    /// Requires 2F + 1 confirmations instead of ceil(2N/3).
    #[serde(rename = "2FPlus1Enabled", skip_serializing_if = "Option::is_none")]
    pub two_f_plus_one: Option<bool>,
    /// The transaction size limit, from 32 to 128 KB.
    #[serde(
        rename = "transactionSizeLimit",
        skip_serializing_if = "Option::is_none"
    )]
    pub transaction_size_limit: Option<u64>,
    /// The reward per block, in wei.
    #[serde(
        rename = "blockReward",
        skip_serializing_if = "Option::is_none",
        serialize_with = "decimal"
    )]
    pub block_reward: Option<Quantity>,
    /// Selects the recipient of the block reward.
    #[serde(rename = "beneficiaryMode", skip_serializing_if = "Option::is_none")]
    pub beneficiary_mode: Option<TransitionBeneficiary>,
    /// The recipient of the block reward in the `fixed` mode.
    #[serde(rename = "miningBeneficiary", skip_serializing_if = "Option::is_none")]
    pub mining_beneficiary: Option<Address>,
    /// The upper limit of the round timeout, in seconds.
    #[serde(
        rename = "maxRequestTimeoutSeconds",
        skip_serializing_if = "Option::is_none"
    )]
    pub max_request_timeout: Option<u64>,
}
