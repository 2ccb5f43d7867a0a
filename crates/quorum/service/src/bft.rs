//! The options that Istanbul, QBFT and IBFT 2 share, and the facts derived from them.

use std::collections::BTreeMap;

use chain_plugin_sdk::schema::{JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{CallContext, Configured, Diagnostics};
use quorum_formats::address::Address;
use quorum_formats::genesis::ISTANBUL_MIX_HASH;
use quorum_formats::genesis::consensus::EPOCH;
use serde::Deserialize;

use crate::Nodes;
use crate::facts::{ConsensusFacts, Identity, ProposerPolicy};
use crate::member::{self, MILLIS_PER_SECOND};

const BY_TRANSITION: &str = "to change a running chain, add {block: FUTURE_BLOCK, {option}: {value}} to the client's option `transitions`; \
    Besu with Shanghai or later needs `time: UNIX_TIME` instead of `block`";

/// The options of a BFT consensus.
#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// seconds between blocks
    #[default = 5]
    #[schemars(range(min = 1, max = 86400), extend("x-chain-fixed" = true))]
    #[schemars(extend("x-chain-change-hint" = BY_TRANSITION))]
    pub block_period: u64,
    /// seconds before an empty block is produced (default: the block period)
    #[schemars(range(min = 1, max = 86400), extend("x-chain-fixed" = true))]
    #[schemars(extend("x-chain-change-hint" = BY_TRANSITION))]
    pub empty_block_period: Option<u64>,
    /// seconds before a consensus round times out
    #[default = 10]
    #[schemars(range(min = 1, max = 86400), extend("x-chain-fixed" = true))]
    pub request_timeout: u64,
    /// number of blocks after which pending votes are discarded
    #[default(EPOCH)]
    #[schemars(range(min = 1, max = u32::MAX), extend("x-chain-fixed" = true))]
    pub epoch_length: u64,
    /// how the proposer is chosen: round-robin rotates with each block, sticky keeps the proposer until it fails
    #[default(ProposerPolicy::RoundRobin)]
    #[schemars(extend("x-chain-fixed" = true))]
    pub proposer_policy: ProposerPolicy,
}

/// Computes the consensus facts for the chain. `extra_data` encodes the validators for the genesis block.
pub fn configured(
    nodes: &Nodes,
    at: &CallContext<'_>,
    kind: &str,
    extra_data: impl Fn(Vec<Address>) -> Vec<u8>,
) -> Result<Configured, Diagnostics> {
    configured_with_transition(nodes, at, kind, None, extra_data)
}

/// Like [`configured`], for a chain that switches to QBFT at a later block.
pub fn configured_with_transition(
    nodes: &Nodes,
    at: &CallContext<'_>,
    kind: &str,
    qbft_from_block: Option<u64>,
    extra_data: impl Fn(Vec<Address>) -> Vec<u8>,
) -> Result<Configured, Diagnostics> {
    let options: Options = at.options()?;
    member::check_client(nodes, at, kind)?;
    let members = member::addresses(nodes, at, Identity::Node)?;
    let mut remarks: Diagnostics = member::fault_tolerance_warning(members.len())
        .filter(|_| !crate::bootnodes::joins_network(nodes, at.host))
        .into_iter()
        .collect();
    let mut facts = ConsensusFacts {
        kind: kind.to_owned(),
        quorum: None,
        block_period_ms: options.block_period.saturating_mul(MILLIS_PER_SECOND),
        empty_block_period_ms: options
            .empty_block_period
            .map(|seconds| seconds.saturating_mul(MILLIS_PER_SECOND)),
        request_timeout_ms: Some(options.request_timeout.saturating_mul(MILLIS_PER_SECOND)),
        epoch_length: Some(options.epoch_length),
        proposer_policy: Some(options.proposer_policy),
        qbft_from_block,
        identity: Identity::Node,
        members: members.iter().map(ToString::to_string).collect(),
        numbers: BTreeMap::new(),
        genesis: member::genesis_fields(1, &ISTANBUL_MIX_HASH, &extra_data(members)),
    };
    remarks.extend(crate::genesis_settings::adopt(nodes, at, &mut facts));
    Ok(member::configured(&facts, remarks))
}
