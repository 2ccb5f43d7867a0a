//! The options that Istanbul, QBFT and IBFT 2 share, and the facts derived from them.

use std::collections::BTreeMap;

use chain_plugin_sdk::schema::{JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{CallContext, Configured, Diagnostics};
use quorum_formats::address::Address;
use quorum_formats::genesis::ISTANBUL_MIX_HASH;
use quorum_formats::genesis::consensus::EPOCH;
use serde::{Deserialize, Serialize};

use crate::facts::{self, ClientSupport, ConsensusFacts, Identity, ProposerPolicy};
use crate::member::{self, MILLIS_PER_SECOND};
use crate::{CLIENT, Nodes};

/// The usual default of the option `blockPeriod`, and GoQuorum's own default, in seconds.
pub const BLOCK_PERIOD: u64 = 5;

const BY_TRANSITION: &str = "to change a running chain, add {block: FUTURE_BLOCK, {option}: {value}} to the client's option `transitions`; \
    Besu with Shanghai or later needs `time: UNIX_TIME` instead of `block`";

/// The options of a BFT consensus.
#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// seconds between blocks
    #[default(BLOCK_PERIOD)]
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

/// The block periods of QBFT, whose defaults depend on the client. They replace the fields of [`Options`] in the schema.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct QbftPeriods {
    /// seconds between blocks (default: 1 with Besu 26.5 or later, otherwise 5)
    #[schemars(range(min = 1, max = 86400), extend("x-chain-fixed" = true, "x-chain-decided" = true))]
    #[schemars(extend("x-chain-change-hint" = BY_TRANSITION, "x-chain-previous-default" = BLOCK_PERIOD))]
    block_period: Option<u64>,
    /// seconds before an empty block is produced (default: 5 unless you set the block period)
    #[schemars(range(min = 1, max = 86400), extend("x-chain-fixed" = true, "x-chain-decided" = true))]
    #[schemars(extend("x-chain-change-hint" = BY_TRANSITION))]
    empty_block_period: Option<u64>,
}

/// The facts of QBFT. The host stores the values in `decided` in the chain's spec.
#[derive(Serialize)]
struct WithDecided {
    #[serde(flatten)]
    facts: ConsensusFacts,
    decided: QbftPeriods,
}

/// Returns whether the user leaves the block period open, and the clients of all initial validators allow short blocks.
fn defaults_to_short_blocks(nodes: &Nodes, at: &CallContext<'_>) -> Result<bool, Diagnostics> {
    let founders = member::founders(nodes);
    let mut clients = founders
        .iter()
        .map(|node| facts::known::<ClientSupport>(at.host, &node.id, CLIENT));
    Ok(at.options::<QbftPeriods>()?.block_period.is_none()
        && !founders.is_empty()
        && clients.all(|client| client.is_some_and(|client| client.short_blocks)))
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
    let mut options: Options = at.options()?;
    let is_qbft = kind == "qbft";
    if is_qbft && defaults_to_short_blocks(nodes, at)? {
        // An idle chain grows as fast as with the usual period, and the health checks wait no longer for its blocks.
        options.block_period = 1;
        options.empty_block_period.get_or_insert(BLOCK_PERIOD);
    }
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
    let mut configured = member::configured(&facts, remarks);
    if is_qbft {
        let seconds = |millis: u64| millis / MILLIS_PER_SECOND;
        let decided = QbftPeriods {
            block_period: Some(seconds(facts.block_period_ms)),
            empty_block_period: facts.empty_block_period_ms.map(seconds),
        };
        configured.facts = facts::text(&WithDecided { facts, decided });
    }
    Ok(configured)
}
