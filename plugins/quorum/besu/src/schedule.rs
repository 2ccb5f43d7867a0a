//! Schedules forks after the genesis block. Reads their activation times from the options, and adds them to the nodes' genesis file.
//!
//! Only the times determine which fork the nodes run. The option `fork` asks the hook in [`crate::upgrade`] to choose a time.

use std::collections::BTreeMap;

use chain_plugin_sdk::container::INVALID_SETTING;
use chain_plugin_sdk::schema::{JsonSchema, MAX_SAFE_INTEGER, schemars};
use chain_plugin_sdk::{CallContext, Diagnostic, Diagnostics, warning};
use quorum_formats::besu_releases::Feature;
use quorum_formats::genesis::block::File;
use quorum_formats::version::Version;
use quorum_service::facts::ClientChain;
use quorum_service::facts::{ConsensusFacts, known};
use quorum_service::fault::{refuse, refuse_with};
use quorum_service::transitions::{FIRST_TIME, block_of, take, with_config};
use quorum_service::voting::StoredChain;
use quorum_service::{CHAIN, CLIENT, CONSENSUS, Nodes};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::existing_genesis::setting;
use crate::fork::{Fork, GAS_CAP, PATH};
use crate::options::Options;
use crate::settings::PRICE_BUMP;
use crate::{genesis, transitions};

/// The activation time of each fork, in seconds since 1970. If a fork has no entry, it activates together with the next fork that has an
/// entry.
pub type Times = BTreeMap<Fork, u64>;

/// The options that select forks.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Schedule {
    /// EVM version; set a later fork to upgrade a running chain (default: the newest fork that the image supports)
    #[schemars(extend("x-chain-previous-default" = "berlin"))]
    pub fork: Option<Fork>,
    /// Unix time at which a running chain moves to Shanghai (default: chosen by `apply`)
    #[schemars(range(min = FIRST_TIME, max = MAX_SAFE_INTEGER), extend("x-chain-shared" = true))]
    shanghai_time: Option<u64>,
    /// Unix time at which a running chain moves to Cancun (default: chosen by `apply`)
    #[schemars(range(min = FIRST_TIME, max = MAX_SAFE_INTEGER), extend("x-chain-shared" = true))]
    cancun_time: Option<u64>,
    /// Unix time at which a running chain moves to Prague (default: chosen by `apply`)
    #[schemars(range(min = FIRST_TIME, max = MAX_SAFE_INTEGER), extend("x-chain-shared" = true))]
    prague_time: Option<u64>,
    /// Unix time at which a running chain moves to Osaka (default: chosen by `apply`)
    #[schemars(range(min = FIRST_TIME, max = MAX_SAFE_INTEGER), extend("x-chain-shared" = true))]
    osaka_time: Option<u64>,
}

/// A node's fork times, published as facts. Other parties read them from a bundle.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeSchedule {
    #[serde(skip_serializing_if = "Times::is_empty")]
    pub fork_times: Times,
}

/// A chain fact that records the fork of the generated genesis file. Chains from earlier releases lack this fact.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct GenesisFork {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fork: Option<Fork>,
}

impl Schedule {
    /// Returns the activation time of each scheduled fork.
    pub fn times(&self) -> Times {
        let all = [
            (Fork::Shanghai, self.shanghai_time),
            (Fork::Cancun, self.cancun_time),
            (Fork::Prague, self.prague_time),
            (Fork::Osaka, self.osaka_time),
        ];
        let set = all
            .into_iter()
            .filter_map(|(fork, time)| Some((fork, time?)));
        set.collect()
    }
}

/// The flag that sets the time of a fork.
pub fn flag(fork: Fork, time: u64) -> String {
    format!("--client-{fork}-time {time}")
}

/// Returns the `config` object of a genesis file, or null if the file has none.
pub fn config_of(genesis: &str) -> Value {
    let file = File::fields(genesis).unwrap_or_default();
    setting(&file, "config").cloned().unwrap_or_default()
}

/// Whether the node of this call reads a copy of the genesis file with later rules or a renamed setting.
pub fn extends_genesis(at: &CallContext<'_>) -> Result<bool, Diagnostics> {
    let needs_new_name = Feature::OnlyStableEmptyPeriod.is_in(Options::release_of(at)?.as_ref());
    Ok(has_later_rules(at)? || (needs_new_name && has_old_empty_period(at)?))
}

fn has_later_rules(at: &CallContext<'_>) -> Result<bool, Diagnostics> {
    Ok(!at.options::<Schedule>()?.times().is_empty()
        || transitions::of(at)?.is_some()
        || StoredChain::read(at.host).handover.is_some())
}

/// Returns the `config` of the imported genesis file, or null.
fn imported_config(at: &CallContext<'_>) -> Result<Value, Diagnostics> {
    Ok(config_of(&Options::of(at)?.genesis.unwrap_or_default()))
}

fn has_old_empty_period(at: &CallContext<'_>) -> Result<bool, Diagnostics> {
    let mut config = imported_config(at)?;
    let original = config.clone();
    add_empty_period(&mut config);
    Ok(config != original)
}

/// Adds `emptyblockperiodseconds` to each object that has only the setting's old name.
fn add_empty_period(rules: &mut Value) {
    let name = genesis::empty_period_key(None);
    let old = setting(rules, &format!("x{name}")).filter(|_| setting(rules, name).is_none());
    match (old.cloned(), rules) {
        (Some(period), Value::Object(settings)) => drop(settings.insert(name.to_owned(), period)),
        (_, Value::Object(settings)) => settings.values_mut().for_each(add_empty_period),
        (_, Value::Array(items)) => items.iter_mut().for_each(add_empty_period),
        _ => {}
    }
}

/// Returns the copy of the genesis file, if a node may need one.
pub fn genesis_file(at: &CallContext<'_>) -> Result<Option<String>, Diagnostics> {
    if extends_genesis(at)? {
        return extended_genesis(at).map(Some);
    }
    // A single node can have a newer image than the chain.
    Ok(has_old_empty_period(at)?
        .then(|| extended_genesis(at).ok())
        .flatten())
}

fn extended_genesis(at: &CallContext<'_>) -> Result<String, Diagnostics> {
    let times = at.options::<Schedule>()?.times();
    let consensus: ConsensusFacts = at.fact(CHAIN, CONSENSUS)?;
    let text = at
        .kept_text(genesis::FILE)
        .ok_or_else(|| refuse("genesis", "", "the chain has no genesis file"))?;
    let original = config_of(&text);
    with_config(&text, |config| {
        config.values_mut().for_each(add_empty_period);
        add_forks(config, &original, &times, &consensus.kind)?;
        transitions::add(config, &original, &consensus.kind, at)?;
        if let Some(handover) = StoredChain::read(at.host).handover {
            let (chain, first_fork): (ClientChain, _) = (
                at.fact(CHAIN, CLIENT)?,
                transitions::first_fork_time(config),
            );
            crate::clone::hand_over(
                config,
                &consensus.kind,
                &handover,
                chain.chain_id,
                first_fork,
            );
        }
        Ok(())
    })
}

/// Adds the activation time of each fork to `config`, a copy of the genesis config `original`. Fails if a fork is already active or out of
/// order.
fn add_forks(
    config: &mut Map<String, Value>,
    original: &Value,
    times: &Times,
    kind: &str,
) -> Result<(), Diagnostics> {
    let first = Fork::of_config(original);
    let (mut previous, mut earliest) = (first, 0);
    if first.is_time_based() {
        earliest = setting(original, first.key())
            .and_then(Value::as_u64)
            .unwrap_or_default();
    }
    for (&fork, &time) in times {
        let key = fork.key();
        let path = format!("/{key}");
        if fork <= first {
            let message = format!("cannot set `{key}`: the genesis file already activates {fork}");
            return Err(refuse_with(
                "fork",
                &path,
                message,
                format!("remove `{key}`"),
            ));
        }
        if time < earliest {
            let message = format!("{fork} cannot activate before {previous}");
            let hint = format!("set `{key}` to {earliest} or later");
            return Err(refuse_with("fork", &path, message, hint));
        }
        let skipped = Fork::ALL
            .into_iter()
            .filter(|other| (previous..=fork).contains(other));
        for other in skipped.filter(|other| *other != previous && other.is_time_based()) {
            config.insert(other.key().to_owned(), json!(time));
        }
        (previous, earliest) = (fork, time);
    }
    // Set `zeroBaseFee`, so that gas costs the same as before London. If the file has no `londonBlock`, London activates together with the
    // first time-based fork.
    if first < Fork::London && !times.is_empty() {
        take(config, "zeroBaseFee");
        config.insert("zeroBaseFee".to_owned(), json!(true));
    }
    if times.contains_key(&Fork::Osaka)
        && let Some(Value::Object(mut settings)) = take(config, kind)
    {
        let cap = take(&mut settings, GAS_CAP).unwrap_or_else(|| json!(0));
        settings.insert(GAS_CAP.to_owned(), cap);
        config.insert(kind.to_owned(), Value::Object(settings));
    }
    Ok(())
}

/// Fails if a node has a price bump, and the chain has or gets a zero base fee. Besu does not start with both.
fn check_price_bump(at: &CallContext<'_>, times: &Times) -> Result<(), Diagnostics> {
    let settings = Options::of(at)?.settings();
    let is_checked = Feature::PoolLimits.is_in(Options::release_of(at)?.as_ref());
    let Some(bump) = settings.get(PRICE_BUMP).filter(|_| is_checked) else {
        return Ok(());
    };
    let config = kept_config(at);
    let is_zero =
        setting(&config, "zeroBaseFee").is_some_and(|value| value == true || value == "true");
    if !is_zero && (times.is_empty() || Fork::of_config(&config) >= Fork::London) {
        return Ok(());
    }
    let message = format!(
        "Besu does not start with {} on a chain with a zero base fee",
        bump.describe()
    );
    let hint =
        "remove the setting; such a chain replaces a pending transaction without a price bump";
    Err(refuse_with(INVALID_SETTING, "", message, hint))
}

/// Returns the `config` of the chain's genesis file.
fn kept_config(at: &CallContext<'_>) -> Value {
    let genesis = at.host.kept(&at.own_of(CHAIN, genesis::FILE));
    config_of(&String::from_utf8_lossy(&genesis.unwrap_or_default()))
}

/// Warns about a transition whose block number newer releases read as a time, because it follows the first time-based fork.
fn misread_transition(config: &Value) -> Option<Diagnostic> {
    let fork = transitions::first_fork_time(config.as_object()?)?;
    let lists = setting(config, "transitions")?.as_object()?.values();
    let mut blocks = lists.filter_map(Value::as_array).flatten().map(block_of);
    let block = blocks.find(|block| (fork.max(2)..FIRST_TIME).contains(block))?;
    let release = Feature::TimedTransitions.first_release();
    let message = format!(
        "the genesis file has a transition at block {block}, but with Shanghai, Besu {release} and later read that number as a Unix \
         time, and apply the transition from block 1"
    );
    let hint = format!(
        "such a node can reject the blocks before {block}; sync new nodes with a version before {release}, and upgrade only after that block"
    );
    Some(warning("transitions", "/genesis", message).hint(hint))
}

/// Fails if a node cannot run a fork of the chain with its image and its settings.
pub fn check_image(at: &CallContext<'_>) -> Result<(), Diagnostics> {
    let schedule: Schedule = at.options()?;
    check_price_bump(at, &schedule.times())?;
    let generated: GenesisFork = at.fact(CHAIN, CLIENT)?;
    // Check the requested fork only if it is later than Shanghai. Earlier releases of this plugin accepted Shanghai with any image.
    let requested = schedule.fork.filter(|fork| *fork > Fork::Shanghai);
    let forks = schedule
        .times()
        .into_keys()
        .chain(generated.fork)
        .chain(requested);
    let version = Options::release_of(at)?;
    forks
        .max()
        .map_or(Ok(()), |fork| fork.check_release(version.as_ref()))
}

/// Returns a note if the chain uses Shanghai, and this version rejects its blocks.
pub fn withdrawals_bug(
    at: &CallContext<'_>,
    version: Option<&Version>,
) -> Result<Option<Diagnostic>, Diagnostics> {
    if !Feature::WithdrawalsBug.is_in(version) || Feature::WithdrawalsFix.is_in(version) {
        return Ok(None);
    }
    let config = kept_config(at);
    let is_affected =
        Fork::of_config(&config).is_time_based() || !at.options::<Schedule>()?.times().is_empty();
    let message = format!(
        "Besu {} rejects the blocks of a chain with Shanghai or later",
        Feature::WithdrawalsBug.first_release()
    );
    let hint = format!(
        "use Besu {} or later",
        Feature::BothEncodings.first_release()
    );
    Ok(is_affected.then(|| warning(INVALID_SETTING, "", message).hint(hint)))
}

/// Returns the fork times of other parties that do not match this party's times (`own`).
fn of_other_parties(nodes: &Nodes, at: &CallContext<'_>, own: &Times) -> Times {
    let foreign = nodes.all().filter(|node| node.foreign);
    let schedules = foreign.filter_map(|node| known::<NodeSchedule>(at.host, &node.id, CLIENT));
    let times = schedules.flat_map(|schedule| schedule.fork_times);
    times
        .filter(|(fork, time)| own.get(fork) != Some(time))
        .collect()
}

/// Refuses to add a node if another party has scheduled a fork that is missing from this party's schedule. The new node would halt at that
/// fork.
pub fn check_new_node(nodes: &Nodes, at: &CallContext<'_>, own: &Times) -> Result<(), Diagnostics> {
    let mut missing = of_other_parties(nodes, at, own);
    missing.retain(|fork, _| !own.contains_key(fork));
    let Some((latest, _)) = missing.last_key_value() else {
        return Ok(());
    };
    let flags: Vec<String> = missing
        .iter()
        .map(|(fork, time)| flag(*fork, *time))
        .collect();
    Err(refuse_with(
        "fork",
        "",
        format!("another party has moved the chain to {latest}, and new nodes need the same time"),
        format!("add `{}`", flags.join(" ")),
    ))
}

/// Returns warnings if the `fork` option has no effect, if Besu misreads a transition, or if the parties have scheduled different fork times.
pub fn warnings(nodes: &Nodes, at: &CallContext<'_>) -> Result<Diagnostics, Diagnostics> {
    let schedule: Schedule = at.options()?;
    let times = schedule.times();
    let mut warnings = Vec::from_iter(misread_transition(&imported_config(at)?));
    for (fork, time) in of_other_parties(nodes, at, &times) {
        let message = format!(
            "another party activates {fork} at time {time}; nodes with a different time cannot follow its blocks"
        );
        let hint = format!(
            "add `{}`, or ask that party for a newer bundle",
            flag(fork, time)
        );
        warnings.push(warning("fork", "", message).hint(hint));
    }
    let Some(fork) = schedule.fork else {
        return Ok(warnings);
    };
    let generated: GenesisFork = at.fact(CHAIN, CLIENT)?;
    if let Some(first) = generated.fork.filter(|first| fork < *first) {
        let message = format!("`fork: {fork}` has no effect: the chain started with {first}");
        warnings.push(warning("fork", PATH, message).hint("remove `fork`"));
    }
    let is_scheduled = fork == Fork::Berlin || times.keys().any(|timed| *timed >= fork);
    if !is_scheduled && let Some(text) = at.kept_text(genesis::FILE) {
        let first = Fork::of_config(&config_of(&text));
        if first < fork {
            let key = fork.max(Fork::Shanghai).key();
            let message =
                format!("`fork: {fork}` has no effect until the fork has an activation time");
            let hint = format!("set `{key}` to a Unix time by which all nodes will have restarted");
            warnings.push(warning("fork", PATH, message).hint(hint));
        }
    }
    Ok(warnings)
}

#[cfg(test)]
mod tests;
