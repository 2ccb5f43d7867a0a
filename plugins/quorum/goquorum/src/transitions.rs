//! Rules that change at a later block. GoQuorum loads them through `geth init`, with the same genesis block and a new list.
//!
//! `geth init` keeps the database and replaces its stored configuration, provided that no rule changes at a block that the node already
//! has. This module does nothing for a chain that never had the `transitions` option.

use chain_plugin_sdk::{CallContext, Diagnostics, RenderedBuilder};
use quorum_formats::address::Address;
use quorum_formats::genesis::consensus::SelectionMode;
use quorum_formats::genesis::summary::Summary;
use quorum_formats::genesis::transition::{Algorithm, Transition as Entry};
use quorum_formats::version::Version;
use quorum_service::facts::ConsensusFacts;
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::gas_limit::GOQUORUM_MINIMUM;
pub use quorum_service::transitions::FILE;
use quorum_service::transitions::{self, PATH, Transition, block_of, take_list};
use quorum_service::{CHAIN, CONSENSUS};
use serde_json::{Map, Value, json};

use crate::consensus_config::is_bft;
use crate::genesis;
use crate::options::Options;

/// The script that runs `geth init` if the list has changed, and then runs the normal start script.
pub const SCRIPT: &str = "transitions.sh";

/// The name of each transition setting, with the first client version that supports the setting.
const SINCE: [(&str, Version); 6] = [
    ("blockPeriod", Version::new(22, 4, 0)),
    ("consensus", Version::new(22, 4, 0)),
    ("contractSize", Version::new(22, 4, 1)),
    ("validatorContract", Version::new(22, 4, 2)),
    ("emptyBlockPeriod", Version::new(22, 7, 0)),
    ("gasLimit", Version::new(22, 7, 0)),
];

/// The client's default upper bound for the block gas limit. A higher limit needs a command-line flag.
const MOST_GAS_LIMIT: u64 = 800_000_000;

/// A block number that no chain reaches.
const NEVER: u64 = 9_007_199_254_740_991;

/// If the chain has transitions, adds two files that all nodes share: a genesis file with the transitions, and the script that loads it.
pub fn add_files(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
) -> Result<RenderedBuilder, Diagnostics> {
    let Some(all) = transitions::of(at)? else {
        return Ok(builder);
    };
    let consensus: ConsensusFacts = at.fact(CHAIN, CONSENSUS)?;
    check(&all, &consensus, &Options::of(at)?.version(at)?)?;
    let builder = builder.file(FILE, extended(at, &all)?);
    Ok(builder.file(SCRIPT, pod_script::include!("transitions.sh")))
}

/// Returns the genesis file with the transitions, if the chain has any.
pub fn genesis_file(at: &CallContext<'_>) -> Result<Option<String>, Diagnostics> {
    let all = transitions::of(at)?;
    all.map(|all| extended(at, &all)).transpose()
}

fn extended(at: &CallContext<'_>, all: &[Transition]) -> Result<String, Diagnostics> {
    let text = at
        .kept_text(genesis::FILE)
        .ok_or_else(|| refuse("genesis", PATH, "the chain has no genesis file"))?;
    let made = Summary::parse(&text).map_err(fault_at("genesis", PATH))?;
    transitions::with_config(&text, |config| extend(config, all, made.qbft_from))
}

/// Returns the transitions for a node's pod. Fails if the node's client version does not support them.
pub fn of_node(
    at: &CallContext<'_>,
    consensus: &ConsensusFacts,
    version: &Version,
) -> Result<Option<Vec<Transition>>, Diagnostics> {
    let all = transitions::of(at)?;
    check(all.as_deref().unwrap_or_default(), consensus, version)?;
    Ok(all)
}

/// Returns the flags that widen the client's gas limit bounds, if a transition's limit is outside the default bounds. The parameter
/// `initial` is the gas limit of block 0, if that limit must be enforced. The flags then prevent both full and empty blocks from moving the
/// limit.
pub fn arguments(all: &[Transition], initial: Option<u64>) -> Vec<String> {
    let limits = || {
        all.iter()
            .filter_map(|transition| transition.gas_limit)
            .chain(initial)
    };
    let least = limits()
        .min()
        .filter(|limit| initial.is_some() || *limit < GOQUORUM_MINIMUM);
    let most = limits()
        .max()
        .filter(|limit| initial.is_some() || *limit > MOST_GAS_LIMIT);
    let least = least.map(|limit| format!("--miner.gastarget={limit}"));
    let most = most.map(|limit| format!("--miner.gaslimit={limit}"));
    least.into_iter().chain(most).collect()
}

/// Rejects transitions that a client of this version would ignore or reject at startup.
fn check(
    all: &[Transition],
    consensus: &ConsensusFacts,
    version: &Version,
) -> Result<(), Diagnostics> {
    let refused = |block: u64, why: String, hint: String| {
        let message = format!("transition at block {block}: {why}");
        Err(refuse_with("transitions", PATH, message, hint))
    };
    let mut qbft_from = match consensus.kind.as_str() {
        "qbft" => Some(0),
        _ => consensus.qbft_from_block,
    };
    for transition in all {
        if let Some(time) = transition.time {
            let message = format!(
                "transition at time {time}: GoQuorum schedules transitions by block number"
            );
            return Err(refuse_with(
                "transitions",
                PATH,
                message,
                "replace `time` with `block`",
            ));
        }
        let block = transition.block;
        for (name, _) in transition.rules() {
            let since = SINCE.into_iter().find(|(key, _)| *key == name);
            if let Some((_, since)) = since.filter(|(_, since)| version < since) {
                return refused(
                    block,
                    format!("`{name}` requires GoQuorum {since} or later, found {version}"),
                    format!("set `--client-image` to version {since} or later"),
                );
            }
            if name != "contractSize" && !is_bft(&consensus.kind) {
                return refused(
                    block,
                    format!("`{name}` has no effect with {}", consensus.kind),
                    "only `contractSize` works with every consensus".to_owned(),
                );
            }
        }
        if transition.consensus.is_some()
            && let Some(from) = qbft_from.replace(block)
        {
            return refused(
                block,
                format!("the chain already uses qbft from block {from}"),
                "remove `consensus` from the transition".to_owned(),
            );
        }
        if transition.empty_block_period.is_some() && qbft_from.is_none_or(|from| from > block) {
            return refused(
                block,
                format!(
                    "`emptyBlockPeriod` requires qbft, but the chain uses {} at that block",
                    consensus.kind
                ),
                "add `consensus: qbft` to this transition or an earlier one".to_owned(),
            );
        }
    }
    Ok(())
}

/// Adds the transitions to a genesis `config`. `qbft_from` is the block at which the file already switches to QBFT, if any.
fn extend(
    config: &mut Map<String, Value>,
    all: &[Transition],
    qbft_from: Option<u64>,
) -> Result<(), Diagnostics> {
    let has = |key: &str| {
        config
            .keys()
            .any(|existing| existing.eq_ignore_ascii_case(key))
    };
    if has("maxCodeSize") {
        let message =
            "GoQuorum does not accept transitions when the genesis file has `maxCodeSize`";
        return Err(refuse("transitions", PATH, message));
    }
    if let Some(from) = qbft_from
        && all.iter().any(|transition| transition.consensus.is_some())
    {
        let message = format!("the genesis file already switches to qbft at block {from}");
        let hint = "remove `consensus` from the transition";
        return Err(refuse_with("transitions", PATH, message, hint));
    }
    let mut entries = take_list(config, "transitions");
    let compared_wrongly = |entry: &Value| {
        let mut keys = entry.as_object().into_iter().flat_map(Map::keys);
        keys.any(|key| key.eq_ignore_ascii_case("2FPlus1Enabled"))
    };
    if entries.iter().any(compared_wrongly) {
        let message =
            "GoQuorum cannot update a genesis file that has `2FPlus1Enabled` in its transitions";
        return Err(refuse("transitions", PATH, message));
    }
    // The client reads the contract size limit from either `maxCodeSizeConfig` or the transitions, but not both.
    let mut sizes = take_list(config, "maxCodeSizeConfig");
    for transition in all {
        let mut entry = entry(transition)?;
        if !sizes.is_empty()
            && let Some(size) = entry.contract_size_limit.take()
        {
            sizes.push(json!({"block": transition.block, "size": size}));
        }
        entries.push(serde_json::to_value(entry).map_err(fault_at("transitions", PATH))?);
    }
    if entries.is_empty() {
        // Add a transition that never activates. Once a node has loaded transitions, the client rejects a genesis file that has none.
        entries.push(json!({"block": NEVER}));
    }
    // Sort by block number, because the client stops reading at the first entry for a future block.
    entries.sort_by_key(block_of);
    sizes.sort_by_key(block_of);
    config.insert("transitions".to_owned(), Value::Array(entries));
    if !sizes.is_empty() {
        config.insert("maxCodeSizeConfig".to_owned(), Value::Array(sizes));
    }
    Ok(())
}

/// Converts a transition to the client's format.
fn entry(transition: &Transition) -> Result<Entry, Diagnostics> {
    let contract = transition.validator_contract.as_deref();
    let contract: Option<Address> = contract
        .map(str::parse)
        .transpose()
        .map_err(fault_at("transitions", PATH))?;
    Ok(Entry {
        block: transition.block,
        algorithm: transition.consensus.as_ref().map(|_| Algorithm::Qbft),
        block_period: transition.block_period,
        empty_block_period: transition.empty_block_period,
        contract_size_limit: transition.contract_size,
        selection_mode: contract.map(|_| SelectionMode::Contract),
        validator_contract: contract,
        miner_gas_limit: transition.gas_limit,
        ..Entry::default()
    })
}
