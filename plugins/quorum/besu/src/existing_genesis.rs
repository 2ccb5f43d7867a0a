//! An existing genesis file that the user gives: used byte for byte, after it was checked against the chain.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::extra_data::bft::Bft;
use quorum_formats::genesis::block::Block;
use quorum_service::Nodes;
use quorum_service::facts::ConsensusFacts;
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::member::MILLIS_PER_SECOND;
use quorum_service::transitions::block_of;
use serde_json::Value;

use crate::header;
use crate::options::Options;

/// The path of the option.
pub const PATH: &str = "/genesis";

/// A value of an object in a genesis file, whose names clients read without regard to case; nothing for `null`.
pub fn setting<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    let mut all = object.as_object()?.iter();
    let (_, value) = all.find(|(key, _)| key.eq_ignore_ascii_case(name))?;
    Some(value).filter(|value| !value.is_null())
}

/// Reads the file and checks it against the settings of the chain. Returns the chain id and the hash of block 0.
pub fn read(
    text: &str,
    nodes: &Nodes,
    options: &Options,
    consensus: &ConsensusFacts,
) -> Result<(u64, String), Diagnostics> {
    let file: Value = serde_json::from_str(text).map_err(fault_at("genesis", PATH))?;
    let block = Block::parse(text).map_err(fault_at("genesis", PATH))?;
    let config = setting(&file, "config").unwrap_or(&Value::Null);
    let setting = |name: &str| setting(config, name);
    if setting("istanbul").is_some() || setting("transitions").is_some_and(Value::is_array) {
        return Err(refuse_with(
            "genesis",
            PATH,
            "the genesis file is in GoQuorum format, which Besu cannot start with",
            "add `--client-from-goquorum` to translate it; see docs/guides/migrate-qubernetes.md",
        ));
    }
    let chain_id = setting("chainid")
        .and_then(Value::as_u64)
        .filter(|id| *id > 0)
        .ok_or_else(|| refuse("genesis", PATH, "the genesis file has no config.chainId"))?;
    if let Some(said) = options.chain_id.filter(|said| *said != chain_id) {
        return Err(refuse_with(
            "genesis",
            "/chainId",
            format!("the genesis file has chain ID {chain_id}, but option `chainId` is {said}"),
            "remove `chainId`: the genesis file sets it",
        ));
    }
    if setting(&consensus.kind).is_none() {
        let found = ["qbft", "ibft2"]
            .into_iter()
            .find(|kind| setting(kind).is_some());
        return Err(refuse_with(
            "genesis",
            PATH,
            format!(
                "the genesis file uses {}, but the chain is set to {}",
                found.unwrap_or("a consensus that Besu does not support"),
                consensus.kind
            ),
            format!("use `--consensus {}`", found.unwrap_or("qbft")),
        ));
    }
    check_periods(config, consensus)?;
    // After the blocks of GoQuorum the validators are those whom its votes have left.
    if !options.from_goquorum {
        check_members(nodes, &block.extra_data, consensus)?;
    }
    let hash = block.hash_with(header::later_fields(&file, &block)?);
    Ok((chain_id, hash.to_string()))
}

/// Refuses periods of the consensus that are not the latest of the file. Nodes go by the file, and checks by the consensus: they
/// would let a transition come before all nodes know it, or take a slow chain for one that stands still.
fn check_periods(config: &Value, consensus: &ConsensusFacts) -> Result<(), Diagnostics> {
    let later = setting(config, "transitions").and_then(|it| setting(it, &consensus.kind));
    let later = later.and_then(Value::as_array).into_iter().flatten();
    let first = setting(config, &consensus.kind);
    let mut rules: Vec<&Value> = first.into_iter().chain(later).collect();
    rules.sort_by_key(|it| block_of(it));
    let latest = |name| {
        rules
            .iter()
            .rev()
            .find_map(|it| setting(it, name)?.as_u64())
    };
    let period = latest("blockperiodseconds").unwrap_or(1);
    let empty = latest("emptyblockperiodseconds").or_else(|| latest("xemptyblockperiodseconds"));
    let empty = empty.filter(|seconds| *seconds > period);
    let set = (consensus.block_period_ms, consensus.empty_block_period_ms);
    let flags: Vec<String> = [
        ("block-period", Some(period), Some(set.0)),
        ("empty-block-period", empty, set.1),
    ]
    .into_iter()
    .filter(|(_, seconds, set)| *seconds != set.map(|it| it / MILLIS_PER_SECOND))
    .filter_map(|(name, seconds, _)| Some(format!("--consensus-{name} {}", seconds?)))
    .collect();
    if flags.is_empty() {
        return Ok(());
    }
    Err(refuse_with(
        "genesis",
        PATH,
        "the block period in the genesis file differs from the chain's block period",
        format!("use `{}`", flags.join(" ")),
    ))
}

/// Refuses a file that names none of the validators here, unless the chain of another party is joined: it would never make a block.
fn check_members(
    nodes: &Nodes,
    extra_data: &[u8],
    consensus: &ConsensusFacts,
) -> Result<(), Diagnostics> {
    let named = Bft::decode(extra_data).map_err(fault_at("extra-data", PATH))?;
    let named: Vec<String> = named.validators.iter().map(ToString::to_string).collect();
    let mut missing = consensus.members.iter().filter(|it| !named.contains(it));
    let joins = nodes.all().any(|node| node.foreign);
    // A contract may hold the validators: then the list is empty.
    match missing.next().filter(|_| !joins && !named.is_empty()) {
        None => Ok(()),
        Some(address) => Err(refuse_with(
            "members",
            PATH,
            format!("the genesis file does not list {address} as a validator"),
            "provide the original node keys (`nodeKeyFile`), or set `options: {validator: false}` for the node",
        )),
    }
}
