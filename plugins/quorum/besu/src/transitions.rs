//! Rules that change at a later block, as Besu reads them: from its genesis file, at each start.
//!
//! Besu looks for them under the name of the consensus, takes one entry for each block, and counts by block as long as no fork of
//! the chain begins at a time.

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::address::Address;
use quorum_formats::version::Version;
use quorum_service::facts::ConsensusFacts;
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::transitions::{self, PATH, Transition, block_of, take, take_list};
use quorum_service::{CHAIN, CONSENSUS};
use serde_json::{Map, Value, json};

use crate::genesis;
use crate::options::CONTAINER;

/// The first release that reads a period of empty blocks.
const FIRST_WITH_EMPTY_PERIOD: Version = Version::new(24, 10, 0);

/// What Besu does not change at a block, and what there is instead.
const UNKNOWN: [(&str, &str); 3] = [
    (
        "gasLimit",
        "validators move the limit gradually toward a target; set it with `extraArgs: [--target-gas-limit=NUMBER]`",
    ),
    (
        "contractSize",
        "Besu has one limit for all blocks: `contractSizeLimit` in the genesis file",
    ),
    (
        "consensus",
        "an ibft2 chain cannot switch consensus; create a new chain to use QBFT",
    ),
];

/// The transitions of a chain or a node; nothing when there is none.
pub fn of(at: &CallContext<'_>) -> Result<Option<Vec<Transition>>, Diagnostics> {
    Ok(transitions::of(at)?.filter(|all| !all.is_empty()))
}

/// The genesis file with the transitions of the chain; nothing when there is none.
pub fn genesis_file(at: &CallContext<'_>) -> Result<Option<String>, Diagnostics> {
    let Some(all) = of(at)? else {
        return Ok(None);
    };
    let consensus: ConsensusFacts = at.fact(CHAIN, CONSENSUS)?;
    let version = Version::of_image(&at.image(CONTAINER)).ok();
    check(&all, &consensus.kind, version.as_ref())?;
    let text = at
        .kept_text(genesis::FILE)
        .ok_or_else(|| refuse("genesis", PATH, "the chain has no genesis file"))?;
    transitions::with_config(&text, |config| {
        extend(config, &all, &consensus.kind, version.as_ref())
    })
    .map(Some)
}

/// Refuses what Besu would ignore.
fn check(all: &[Transition], kind: &str, version: Option<&Version>) -> Result<(), Diagnostics> {
    for transition in all {
        let refused = |why: String, hint: &str| {
            let message = format!("transition at block {}: {why}", transition.block);
            Err(refuse_with("transitions", PATH, message, hint))
        };
        for (name, _) in transition.rules() {
            if let Some((_, instead)) = UNKNOWN.into_iter().find(|(it, _)| *it == name) {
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
        if let Some(version) = version.filter(|it| **it < FIRST_WITH_EMPTY_PERIOD)
            && transition.empty_block_period.is_some()
        {
            return refused(
                format!(
                    "`emptyBlockPeriod` requires Besu {FIRST_WITH_EMPTY_PERIOD} or later, found {version}"
                ),
                "set a newer image with `--client-image`",
            );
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
    // Its rules for blocks after such a fork are those of the last transition by number, from the fork on.
    let by_time = |key: &&String| key.to_ascii_lowercase().ends_with("time");
    if let Some(fork) = config.keys().find(by_time) {
        return Err(refuse_with(
            "transitions",
            PATH,
            format!(
                "the chain has a timestamp-based fork (`{fork}`), so Besu does not accept block-based transitions"
            ),
            "transitions require a chain with `fork: berlin`, the default",
        ));
    }
    let mut lists = match take(config, "transitions") {
        Some(Value::Object(lists)) => lists,
        _ => Map::new(),
    };
    let mut entries = take_list(&mut lists, kind);
    for transition in all {
        let rules = rules(transition, version)?;
        let same = entries
            .iter_mut()
            .find(|it| block_of(it) == transition.block);
        match same.and_then(Value::as_object_mut) {
            Some(there) => there.extend(rules),
            None => entries.push(Value::Object(rules)),
        }
    }
    lists.insert(kind.to_owned(), Value::Array(entries));
    config.insert("transitions".to_owned(), Value::Object(lists));
    Ok(())
}

/// A transition in Besu's own form.
fn rules(
    transition: &Transition,
    version: Option<&Version>,
) -> Result<Map<String, Value>, Diagnostics> {
    let mut rules = Map::new();
    let mut set = |name: &str, value: Value| rules.insert(name.to_owned(), value);
    set("block", json!(transition.block));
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
mod tests;
