//! Rules that change at a later block. Besu reads them from its genesis file at each start.
//!
//! Besu looks for these transitions under the name of the consensus. One field holds either a block number or a time. Besu reads the
//! value as a time if it is at or after the first time-based fork.

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::address::Address;
use quorum_formats::besu_releases::Feature;
use quorum_formats::version::Version;
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::transitions::{self, PATH, Transition, block_of, take, take_list};
use serde_json::{Map, Value, json};

use crate::genesis;
use crate::options::Options;

/// The settings that Besu cannot change in a transition, each with a hint about the alternative.
const UNKNOWN: [(&str, &str); 3] = [
    (
        "gasLimit",
        "validators move the limit gradually toward a target; set it with `extraArgs: [--target-gas-limit=NUMBER]`",
    ),
    (
        "contractSize",
        "Besu has one limit for all blocks: set the option `contractSizeLimit` when you create the chain",
    ),
    (
        "consensus",
        "an ibft2 chain cannot switch consensus; create a new chain to use QBFT",
    ),
];

/// Returns the transitions in the options of this call, or `None` if the list is missing or empty.
pub fn of(at: &CallContext<'_>) -> Result<Option<Vec<Transition>>, Diagnostics> {
    Ok(transitions::of(at)?.filter(|all| !all.is_empty()))
}

/// Adds the chain's transitions to `config`, which must already contain the scheduled forks. The parameter `original` is the unmodified
/// `config` of the genesis file.
pub fn add(
    config: &mut Map<String, Value>,
    original: &Value,
    kind: &str,
    at: &CallContext<'_>,
) -> Result<(), Diagnostics> {
    let Some(all) = of(at)? else {
        return Ok(());
    };
    let version = Options::release_of(at)?;
    check(&all, kind, version.as_ref())?;
    let is_time_based = original.as_object().and_then(first_fork_time).is_some();
    for transition in &all {
        check_start(transition, first_fork_time(config), is_time_based)?;
    }
    extend(config, &all, kind, version.as_ref())
}

/// The time of the first time-based fork.
pub fn first_fork_time(config: &Map<String, Value>) -> Option<u64> {
    let forks = config
        .iter()
        .filter(|(key, _)| key.to_ascii_lowercase().ends_with("time"));
    forks.filter_map(|(_, time)| time.as_u64()).min()
}

/// Refuses a block number that Besu would read as a time, and a time that Besu would read as a block number. `is_time_based` is true if the
/// chain has had a time-based fork since it was created.
fn check_start(
    transition: &Transition,
    first_fork: Option<u64>,
    is_time_based: bool,
) -> Result<(), Diagnostics> {
    let (why, hint) = match (transition.time, first_fork) {
        (None, _) if is_time_based => (
            "with Shanghai and later, Besu schedules transitions by time",
            "replace `block` with `time`, a Unix time; for ten minutes from now, use the output of `echo $(($(date +%s) + 600))`".to_owned(),
        ),
        (Some(_), None) => (
            "before Shanghai, Besu schedules transitions by block number",
            "replace `time` with `block`, or first move the chain to a later `fork`".to_owned(),
        ),
        (Some(time), Some(fork)) if time < fork => (
            "it precedes the chain's first time-based fork",
            format!("use time {fork} or later"),
        ),
        // Refuse a switch to a validator contract that is scheduled by time, because Besu would halt at the next block. Besu builds that
        // block with the rules at the parent's timestamp, but validates it with the rules at the block's own timestamp.
        (Some(_), _) if transition.validator_contract.is_some() => (
            "Besu cannot switch to `validatorContract` at a time",
            "switch at a block on a chain with `fork: berlin`, and then move the chain to a later fork".to_owned(),
        ),
        _ => return Ok(()),
    };
    let message = format!("transition at {}: {why}", transition.start());
    Err(refuse_with("transitions", PATH, message, hint))
}

/// Rejects settings that Besu would ignore.
fn check(all: &[Transition], kind: &str, version: Option<&Version>) -> Result<(), Diagnostics> {
    for transition in all {
        let refused = |why: String, hint: &str| {
            let message = format!("transition at {}: {why}", transition.start());
            Err(refuse_with("transitions", PATH, message, hint))
        };
        for (name, _) in transition.rules() {
            if let Some((_, instead)) = UNKNOWN.into_iter().find(|(key, _)| *key == name) {
                return refused(
                    format!("Besu cannot change `{name}` in a transition"),
                    instead,
                );
            }
            if name != "blockPeriod" && kind != "qbft" {
                return refused(
                    format!("`{name}` requires qbft, but the chain uses {kind}"),
                    "only `blockPeriod` works with both qbft and ibft2",
                );
            }
        }
        for (name, value, feature) in [
            (
                "emptyBlockPeriod",
                transition.empty_block_period,
                Feature::EmptyPeriod,
            ),
            ("time", transition.time, Feature::TimedTransitions),
        ] {
            let first = feature.first_release();
            if let Some(version) = version.filter(|version| value.is_some() && **version < first) {
                return refused(
                    format!("`{name}` requires Besu {first} or later, found {version}"),
                    "set a newer image with `--client-image`",
                );
            }
        }
    }
    Ok(())
}

/// Adds the transitions to the configuration of a genesis file.
fn extend(
    config: &mut Map<String, Value>,
    all: &[Transition],
    kind: &str,
    version: Option<&Version>,
) -> Result<(), Diagnostics> {
    let mut lists = match take(config, "transitions") {
        Some(Value::Object(lists)) => lists,
        _ => Map::new(),
    };
    let mut entries = take_list(&mut lists, kind);
    for transition in all {
        let rules = rules(transition, version)?;
        let same = entries
            .iter_mut()
            .find(|entry| block_of(entry) == transition.time.unwrap_or(transition.block));
        match same.and_then(Value::as_object_mut) {
            Some(there) => there.extend(rules),
            None => entries.push(Value::Object(rules)),
        }
    }
    lists.insert(kind.to_owned(), Value::Array(entries));
    config.insert("transitions".to_owned(), Value::Object(lists));
    Ok(())
}

/// Converts a transition to Besu's format.
fn rules(
    transition: &Transition,
    version: Option<&Version>,
) -> Result<Map<String, Value>, Diagnostics> {
    let mut rules = Map::new();
    let mut set = |name: &str, value: Value| rules.insert(name.to_owned(), value);
    set("block", json!(transition.time.unwrap_or(transition.block)));
    if let Some(seconds) = transition.block_period {
        set("blockperiodseconds", json!(seconds));
    }
    if let Some(seconds) = transition.empty_block_period {
        set(genesis::empty_period_key(version), json!(seconds));
    }
    if let Some(contract) = &transition.validator_contract {
        let contract: Address = contract.parse().map_err(fault_at("transitions", PATH))?;
        set("validatorselectionmode", json!("contract"));
        set("validatorcontractaddress", json!(contract.to_string()));
    }
    Ok(rules)
}

#[cfg(test)]
pub(crate) mod tests;
