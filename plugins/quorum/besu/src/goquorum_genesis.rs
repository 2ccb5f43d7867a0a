//! Translates the genesis file of a GoQuorum chain that migrates to Besu. Block 0 stays the same, and `config` uses Besu's keys.
//!
//! The translation fails if the file itself shows that migration is impossible. Only importing the blocks shows whether Besu accepts
//! them all.

use std::collections::BTreeMap;

use chain_plugin_sdk::Diagnostics;
use quorum_formats::genesis::besu;
use quorum_formats::genesis::block::Block;
use quorum_formats::genesis::summary::{Kind, MemberSource, Summary};
use quorum_service::facts::ConsensusFacts;
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::gas_limit;
use quorum_service::member::MILLIS_PER_SECOND;
use quorum_service::transitions::{block_of, take, take_list, with_config};
use serde_json::{Map, Value, json};

use crate::existing_genesis::{PATH, setting};

type Object = Map<String, Value>;

/// The JSON keys in the genesis `config` that have the same meaning in GoQuorum and Besu.
const SAME: [&str; 10] = [
    "chainId",
    "homesteadBlock",
    "eip150Block",
    "eip155Block",
    "eip158Block",
    "byzantiumBlock",
    "constantinopleBlock",
    "petersburgBlock",
    "istanbulBlock",
    "berlinBlock",
];

/// Translates a GoQuorum genesis file for Besu. `consensus` provides the settings that GoQuorum received as flags.
pub fn translate(text: &str, consensus: &ConsensusFacts) -> Result<String, Diagnostics> {
    let summary = Summary::parse(text).map_err(fault_at("genesis", PATH))?;
    let start = first_qbft_block(&summary)?;
    if summary.member_source == MemberSource::List {
        return Err(impossible("lists its initial validators in `config`"));
    }
    let block = Block::parse(text).map_err(fault_at("genesis", PATH))?;
    // GoQuorum raises a low gas limit to its minimum in one block. Besu rejects that block, because it allows a change of only 1/1024.
    let minimum = gas_limit::lowered_minimum(text).unwrap_or(gas_limit::GOQUORUM_MINIMUM);
    if block.gas_limit < minimum {
        return Err(impossible(&format!(
            "has a gas limit of {}, which GoQuorum raised to {minimum} in one block",
            block.gas_limit
        )));
    }
    if besu::parse(text).ok() != Some(block) {
        return Err(impossible(
            "has values that Besu reads differently, such as a decimal `nonce` or `difficulty`",
        ));
    }
    with_config(text, |config| {
        *config = besu_config(std::mem::take(config), start, consensus)?;
        Ok(())
    })
}

fn impossible(why: &str) -> Diagnostics {
    refuse_with(
        "genesis",
        PATH,
        format!("cannot migrate the chain to Besu: its genesis file {why}"),
        "see docs/guides/migrate-qubernetes.md for the requirements",
    )
}

fn first_qbft_block(summary: &Summary) -> Result<u64, Diagnostics> {
    match (summary.consensus, summary.qbft_from) {
        (Some(Kind::Qbft | Kind::IstanbulQbft), _) => Ok(0),
        (Some(Kind::Istanbul | Kind::Ibft), Some(block)) => Ok(block),
        (Some(Kind::Istanbul | Kind::Ibft), None) => Err(refuse_with(
            "genesis",
            PATH,
            "the genesis file uses istanbul, and Besu cannot produce istanbul blocks",
            "first switch GoQuorum to QBFT with `transitions: [{block: NUMBER, consensus: qbft}]`, then copy the genesis \
             file from a node after that block",
        )),
        _ => Err(impossible("uses neither qbft nor istanbul")),
    }
}

/// Builds Besu's `config` for a chain that uses QBFT from block `start`.
fn besu_config(
    mut old: Object,
    start: u64,
    consensus: &ConsensusFacts,
) -> Result<Object, Diagnostics> {
    let same = |name: &&str| Some(((*name).to_owned(), take(&mut old, name)?));
    let mut config: Object = SAME.iter().filter_map(same).collect();
    let transitions = take_list(&mut old, "transitions");
    if let Some(bytes) = contract_size(&mut old, &transitions) {
        config.insert("contractSizeLimit".to_owned(), json!(bytes));
    }

    let first = ["istanbul", "ibft", "qbft"]
        .into_iter()
        .find_map(|name| take(&mut old, name))
        .unwrap_or_default();
    let seconds = |milliseconds: u64| milliseconds / MILLIS_PER_SECOND;
    let by_flags = json!({
        "blockperiodseconds": seconds(consensus.block_period_ms),
        "requesttimeoutseconds": consensus.request_timeout_ms.map(seconds),
    });
    let mut qbft = rules(&by_flags)?;
    qbft.extend(rules(&first)?);
    qbft.extend(validator_contract(&first));
    // Besu accepts no transition at block 0, and only one entry for each later block.
    let mut later: BTreeMap<u64, Object> = BTreeMap::new();
    for transition in &transitions {
        let block = block_of(transition);
        // GoQuorum uses the validator contract one block after the transition, whereas Besu uses it from the transition's block.
        let by_contract = if block == 0 {
            0
        } else {
            block.saturating_add(1)
        };
        for (block, rules) in [
            (block, rules(transition)?),
            (by_contract, validator_contract(transition)),
        ] {
            if block <= start {
                qbft.extend(rules);
            } else if !rules.is_empty() {
                later.entry(block).or_default().extend(rules);
            }
        }
    }
    if start > 0 {
        // Use the shortest block period for the blocks before the switch to QBFT. Besu only validates these old blocks, and accepts any
        // interval that is at least the block period.
        let before = json!({"blockperiodseconds": 1, "epochlength": qbft.get("epochlength")});
        config.insert("ibft".to_owned(), Value::Object(rules(&before)?));
        qbft.insert("startblock".to_owned(), json!(start));
    }
    config.insert("qbft".to_owned(), Value::Object(qbft));
    if !later.is_empty() {
        for (block, rules) in &mut later {
            rules.insert("block".to_owned(), json!(block));
        }
        let entries: Vec<Object> = later.into_values().collect();
        config.insert("transitions".to_owned(), json!({"qbft": entries}));
    }
    Ok(config)
}

/// Returns the highest contract size limit that the chain ever had, in bytes. Besu has one limit for all blocks.
fn contract_size(config: &mut Object, transitions: &[Value]) -> Option<u64> {
    let single = take(config, "maxCodeSize").and_then(|size| size.as_u64());
    let listed = take_list(config, "maxCodeSizeConfig");
    let listed = listed.iter().filter_map(|entry| positive(entry, "size"));
    let changed = transitions
        .iter()
        .filter_map(|transition| positive(transition, "contractsizelimit"));
    let largest = listed.chain(changed).chain(single).max()?;
    (largest > 0).then(|| largest.saturating_mul(1024))
}

/// Extracts the settings that Besu also supports from a consensus object or a transition.
fn rules(given: &Value) -> Result<Object, Diagnostics> {
    if setting(given, "blockReward").is_some_and(|reward| !is_zero(reward)) {
        return Err(impossible("has `blockReward`, which cannot be translated"));
    }
    let validators = setting(given, "validators").and_then(Value::as_array);
    if validators.is_some_and(|all| !all.is_empty()) {
        return Err(impossible("has `validators`, which cannot be translated"));
    }
    let mut rules = Object::new();
    for (there, here) in [
        ("blockperiodseconds", "blockperiodseconds"),
        ("requesttimeoutseconds", "requesttimeoutseconds"),
        ("epochlength", "epochlength"),
        ("epoch", "epochlength"),
    ] {
        if let Some(number) = positive(given, there) {
            rules.insert(here.to_owned(), json!(number));
        }
    }
    if let Some(period) = setting(given, "emptyblockperiodseconds") {
        // Write the setting under both names, because Besu releases before 26.5 read only `xemptyblockperiodseconds`.
        for name in ["emptyblockperiodseconds", "xemptyblockperiodseconds"] {
            rules.insert(name.to_owned(), period.clone());
        }
    }
    Ok(rules)
}

/// Returns Besu's settings for a validator contract. Returns an empty object if the GoQuorum settings (`given`) have no contract.
fn validator_contract(given: &Value) -> Object {
    let mut rules = Object::new();
    if let Some(contract) =
        setting(given, "validatorcontractaddress").filter(|address| !is_zero(address))
    {
        rules.insert("validatorselectionmode".to_owned(), json!("contract"));
        rules.insert("validatorcontractaddress".to_owned(), contract.clone());
    }
    rules
}

fn is_zero(value: &Value) -> bool {
    match value.as_str() {
        Some(text) => text.trim_start_matches(['0', 'x']).is_empty(),
        None => value.as_u64() == Some(0),
    }
}

/// Returns a numeric setting. Like GoQuorum, it treats 0 as unset.
fn positive(object: &Value, name: &str) -> Option<u64> {
    setting(object, name)?.as_u64().filter(|number| *number > 0)
}

#[cfg(test)]
mod tests;
