//! What Istanbul, QBFT and IBFT 2 share: options, and the facts that follow from them.

use std::collections::BTreeMap;

use chain_plugin_sdk::{CallContext, Configured, Diagnostics};
use quorum_formats::address::Address;
use quorum_formats::genesis::ISTANBUL_MIX_HASH;
use quorum_formats::genesis::consensus::EPOCH;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::Nodes;
use crate::facts::{ConsensusFacts, Identity, ProposerPolicy};
use crate::member::{self, MILLIS_PER_SECOND};

/// The options.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// Seconds between two blocks.
    pub block_period: u64,
    /// Seconds between two blocks of which the second is empty.
    pub empty_block_period: Option<u64>,
    /// Seconds until a round without a block times out.
    pub request_timeout: u64,
    /// Blocks after which pending votes are dropped.
    pub epoch_length: u64,
    /// Who proposes.
    pub proposer_policy: ProposerPolicy,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            block_period: 5,
            empty_block_period: None,
            request_timeout: 10,
            epoch_length: EPOCH,
            proposer_policy: ProposerPolicy::RoundRobin,
        }
    }
}

/// The schema of the options.
pub fn schema() -> Value {
    json!({
        "type": "object", "additionalProperties": false,
        "properties": {
            "blockPeriod": member::seconds_schema(5, 1, "seconds between blocks"),
            "emptyBlockPeriod": {
                "type": "integer", "minimum": 1, "maximum": 86400, "x-chain-fixed": true,
                "description": "seconds before an empty block is produced (default: the block period)",
            },
            "requestTimeout": member::seconds_schema(10, 1, "seconds before a consensus round times out"),
            "epochLength": member::epoch_schema(),
            "proposerPolicy": {
                "type": "string", "enum": ["round-robin", "sticky"], "default": "round-robin", "x-chain-fixed": true,
                "description": "how the proposer is chosen: round-robin rotates with each block, sticky keeps the proposer until it fails",
            },
        },
    })
}

/// The facts about the chain. `extra_data` encodes the validators for the genesis block.
pub fn configured(
    nodes: &Nodes,
    at: &CallContext<'_>,
    kind: &str,
    extra_data: impl Fn(Vec<Address>) -> Vec<u8>,
) -> Result<Configured, Diagnostics> {
    configured_with_transition(nodes, at, kind, None, extra_data)
}

/// As [`configured`], for a chain that changes to QBFT at a block.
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
    let remarks = member::fault_tolerance_warning(members.len())
        .into_iter()
        .collect();
    let facts = ConsensusFacts {
        kind: kind.to_owned(),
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
    Ok(member::configured(&facts, remarks))
}
