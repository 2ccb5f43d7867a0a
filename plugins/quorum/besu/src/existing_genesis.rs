//! Checks a genesis file that the user provides against the chain's settings. The file is then used unchanged.

use std::collections::BTreeSet;

use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::{CallContext, Diagnostics, warning};
use chain_verdict::has_quorum;
use quorum_formats::address::Address;
use quorum_formats::extra_data::bft::Dialect;
use quorum_formats::genesis::besu;
pub use quorum_formats::genesis::besu::setting;
use quorum_formats::genesis::block::{Block, File};
use quorum_service::bootnodes::joins_network;
use quorum_service::facts::ConsensusFacts;
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::genesis_header::later_fields;
use quorum_service::genesis_settings::{Settings, ignored};
use quorum_service::member::MILLIS_PER_SECOND;
use quorum_service::{Nodes, funded_account, gas_limit};
use serde_json::Value;

use crate::config_values;
use crate::fork::Fork;
use crate::options::Options;
use crate::schedule::Schedule;

/// The JSON pointer of the `genesis` option.
pub const PATH: &str = "/genesis";

/// Reads the file and checks it against the settings of the chain. Returns the chain ID, the hash of block 0, and warnings.
pub fn read(
    text: &str,
    nodes: &Nodes,
    at: &CallContext<'_>,
    options: &Options,
    consensus: &ConsensusFacts,
) -> Result<(u64, String, Diagnostics), Diagnostics> {
    let file = File::fields(text).map_err(fault_at("genesis", PATH))?;
    let config = setting(&file, "config").unwrap_or(&Value::Null);
    if setting(config, "istanbul").is_some()
        || setting(config, "transitions").is_some_and(Value::is_array)
    {
        return Err(refuse_with(
            "genesis",
            PATH,
            "the genesis file is in GoQuorum format, which Besu cannot start with",
            "add `--client-from-goquorum` to translate it; see docs/guides/migrate-qubernetes.md",
        ));
    }
    let block = besu::parse(text).map_err(fault_at("genesis", PATH))?;
    let chain_id = besu::field(config, "chainId", |text| text.parse::<u64>().ok())
        .map_err(fault_at("genesis", PATH))?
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
    check_consensus(config, &consensus.kind)?;
    config_values::check(config)?;
    if block.gas_limit < 5000 || i64::try_from(block.gas_limit).is_err() {
        let message = "the genesis file has an invalid `gasLimit`: Besu accepts only blocks with a limit from 5000 to 0x7fffffffffffffff";
        return Err(refuse("genesis", PATH, message));
    }
    check_periods(config, consensus)?;
    let mut warnings = ignored_options(at, options, config, &block)?;
    let later_fields = later_fields(&file, &block)?;
    // Skip the validator check for a chain that was migrated from GoQuorum. Such a chain keeps its original genesis block, but votes may
    // have changed the validators since then.
    if options.from_goquorum || setting(config, "ibft").is_some() {
        return Ok((
            chain_id,
            block.hash_with(later_fields).to_string(),
            warnings,
        ));
    }
    if let Some(validators) = first_validators(config, &block.extra_data)? {
        let has_others = nodes.all().any(|node| node.foreign) || joins_network(nodes, at.host);
        // Votes may have replaced the first validators of a network that is taken over.
        if !has_others && !options.data_at_root {
            warnings.extend(check_members(&validators, consensus)?);
        }
    }
    Ok((
        chain_id,
        block.unfiltered_hash(later_fields).to_string(),
        warnings,
    ))
}

/// Refuses a genesis file that would make Besu run a different consensus than the chain specifies.
fn check_consensus(config: &Value, kind: &str) -> Result<(), Diagnostics> {
    let has = |key: &str| setting(config, key).is_some();
    let refused = |message: &str, hint: &str| {
        Err(refuse_with(
            "genesis",
            PATH,
            format!("the genesis file {message}"),
            hint,
        ))
    };
    if !has(kind) {
        return match ["qbft", "ibft2"].into_iter().find(|kind| has(kind)) {
            Some(found) => refused(
                &format!("uses {found}, but the chain is set to {kind}"),
                &format!("use `--consensus {found}`"),
            ),
            None if has("clique") => refused(
                "uses clique, and Besu no longer produces clique blocks",
                "use `--stack quorum`, whose client GoQuorum supports clique",
            ),
            None => refused(
                "has neither `config.qbft` nor `config.ibft2`",
                "use the genesis file of a QBFT or IBFT 2.0 network",
            ),
        };
    }
    if has("qbft") && (has("ibft2") || has("ibft")) {
        let start = setting(config, "qbft").and_then(|qbft| setting(qbft, "startblock")?.as_u64());
        if start.unwrap_or_default() == 0 {
            return refused(
                "has two consensus protocols, but no block at which QBFT starts",
                "set `config.qbft.startBlock`, or remove one of the protocols",
            );
        }
    } else if has("ethash") {
        return refused(
            &format!("has `config.ethash`, which Besu would run instead of {kind}"),
            "remove `config.ethash`",
        );
    }
    Ok(())
}

/// Fails if the periods of the consensus plugin differ from the periods in the file. Health checks would otherwise use the wrong
/// periods.
fn check_periods(config: &Value, consensus: &ConsensusFacts) -> Result<(), Diagnostics> {
    let file = Settings::of_besu(config).unwrap_or_default();
    let flags: Vec<String> = [
        (
            "block-period",
            file.block_period,
            Some(consensus.block_period_ms),
        ),
        (
            "empty-block-period",
            file.empty_block_period,
            consensus.empty_block_period_ms,
        ),
    ]
    .into_iter()
    .filter(|(_, seconds, set)| *seconds != set.map(|millis| millis / MILLIS_PER_SECOND))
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

/// Warns about the options that apply only to a generated genesis file. The `schedule` module warns about the option `fork`.
fn ignored_options(
    at: &CallContext<'_>,
    options: &Options,
    config: &Value,
    block: &Block,
) -> Result<Diagnostics, Diagnostics> {
    let defaults = Options::default();
    let mut warnings = Vec::new();
    if options
        .gas_limit
        .is_some_and(|gas| ![gas_limit::PREVIOUS, block.gas_limit].contains(&gas))
    {
        warnings.push(ignored(
            "gasLimit",
            &format!("the genesis file sets {}", block.gas_limit),
        ));
    }
    let funding = [
        ("accounts", !options.accounts.is_empty()),
        ("balance", options.balance != defaults.balance),
        ("fundedAccount", funded_account::is_requested(at)?),
    ];
    for (option, _) in funding.into_iter().filter(|(_, is_set)| *is_set) {
        warnings.push(ignored(
            option,
            "`alloc` in the genesis file sets all balances",
        ));
    }
    let of_file = Fork::of_config(config);
    if at
        .options::<Schedule>()?
        .fork
        .is_some_and(|fork| fork < of_file)
    {
        warnings.push(ignored(
            "fork",
            &format!("the genesis file activates {of_file}"),
        ));
    }
    Ok(warnings)
}

/// Returns the validators of block 1, or `None` if a contract lists them.
fn first_validators(
    config: &Value,
    extra_data: &[u8],
) -> Result<Option<Vec<Address>>, Diagnostics> {
    let mut dialects = [("qbft", Dialect::Qbft), ("ibft2", Dialect::Ibft2)];
    if setting(config, "ibft2").is_some() {
        dialects.reverse();
    }
    let [(kind, dialect), (other, other_dialect)] = dialects;
    let encode = format!(
        "create `extraData` with `besu rlp encode --type={}`",
        match dialect {
            Dialect::Qbft => "QBFT_EXTRA_DATA",
            Dialect::Ibft2 => "IBFT_EXTRA_DATA",
        }
    );
    let hint = format!("for a new chain, add `--client-generate-extra-data`, or {encode}");
    let Some(validators) = besu::validators(extra_data, dialect) else {
        let message = match besu::validators(extra_data, other_dialect) {
            Some(_) => {
                format!("the genesis file uses {kind}, but its `extraData` is encoded for {other}")
            }
            None => format!("the genesis file has no valid `extraData` for {kind}"),
        };
        return Err(refuse_with("extra-data", PATH, message, hint));
    };
    let transitions = setting(config, "transitions").and_then(|all| setting(all, kind)?.as_array());
    let at_start = transitions
        .into_iter()
        .flatten()
        .filter(|entry| quorum_service::transitions::block_of(entry) <= 1);
    let mut validators = Some(validators);
    for rules in setting(config, kind).into_iter().chain(at_start) {
        if dialect == Dialect::Qbft && setting(rules, "validatorcontractaddress").is_some() {
            validators = None;
        } else if setting(rules, "block").is_some()
            && let Some(Value::Array(listed)) = setting(rules, "validators")
        {
            let address = |value: &Value| besu::padded(value.as_str()?).map(Address::from_bytes);
            validators = Some(listed.iter().filter_map(address).collect());
        }
    }
    if validators.as_ref().is_some_and(Vec::is_empty) {
        let message = "the genesis file lists no validators and names no validator contract, so no node can produce a block";
        return Err(refuse_with("members", PATH, message, hint));
    }
    Ok(validators)
}

/// Checks that the nodes of the chain can produce blocks without any other node. Returns warnings.
fn check_members(
    validators: &[Address],
    consensus: &ConsensusFacts,
) -> Result<Diagnostics, Diagnostics> {
    const JOIN: &str = "to join a running network, add `--client-bootnodes ENODE`";
    let named: BTreeSet<String> = validators.iter().map(ToString::to_string).collect();
    if let Some(address) = consensus
        .members
        .iter()
        .find(|member| !named.contains(*member))
    {
        return Err(refuse_with(
            "members",
            PATH,
            format!("the genesis file does not list {address} as a validator"),
            format!(
                "provide the original node keys (`nodeKeyFile`), or set `options: {{validator: false}}` for the node; {JOIN}"
            ),
        ));
    }
    let (own, all) = (consensus.members.len(), named.len());
    let quorum = Needed::TwoThirds.of(all);
    let message = format!(
        "the genesis file lists {all} validators, and this chain runs {own} of them; a block requires {quorum}"
    );
    let hint = format!("add the other validators with their keys (`nodeKeyFile`); {JOIN}");
    if !has_quorum(Needed::TwoThirds, all, own) {
        return Err(refuse_with("members", PATH, message, hint));
    }
    Ok(Vec::from_iter(
        (own < all).then(|| warning("members", PATH, message).hint(hint)),
    ))
}
