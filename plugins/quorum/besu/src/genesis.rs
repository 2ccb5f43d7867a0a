//! Generates Besu's genesis file. The consensus plugin provides some fields, and the rest use Besu's own key names.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Blob, CallContext, Configured, Diagnostics};
use quorum_formats::address::Address;
use quorum_formats::besu_releases::Feature;
use quorum_formats::genesis::block::Block;
use quorum_formats::genesis::{Alloc, Allocation};
use quorum_formats::version::Version;
use quorum_service::facts::{
    self, ClientChain, ClientVotes, ConsensusFacts, ProposerPolicy, VoteMethods,
};
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::genesis_header::later_fields;
use quorum_service::{CHAIN, CONSENSUS, Nodes, alloc, funded_account, gas_limit};
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::fork::{Fork, GAS_CAP};
use crate::options::Options;
use crate::schedule::{GenesisFork, Schedule, config_of};
use crate::{config_values, contract_notes, existing_genesis, goquorum_genesis, transitions};

/// The name of the genesis file.
pub const FILE: &str = "genesis.json";

/// The timestamp of block 0 in seconds since 1970, taken from Besu's examples.
const TIMESTAMP: u64 = 0x58ee_40ba;

/// The chain-wide data (facts) that this plugin publishes for other plugins.
#[derive(Serialize)]
struct ChainFacts {
    #[serde(flatten)]
    client: ClientChain,
    #[serde(flatten)]
    votes: ClientVotes,
    #[serde(flatten)]
    fork: GenesisFork,
}

/// Configures the chain, and returns the genesis file and the facts.
pub fn configured(nodes: &Nodes, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
    let options = Options::of(at)?;
    let consensus: ConsensusFacts = at.fact(CHAIN, CONSENSUS)?;
    let allocations = alloc::of(at)?;
    let mut generated = GenesisFork::default();
    let mut remarks = Vec::new();
    let (text, chain_id, hash) = match &options.genesis {
        Some(_) if options.contract_size_limit.is_some() => {
            return Err(refuse_with(
                "genesis",
                "/contractSizeLimit",
                "`contractSizeLimit` cannot change an imported genesis file",
                "remove the option, and set `config.contractSizeLimit` in the genesis file",
            ));
        }
        Some(text) => {
            let text = if options.from_goquorum {
                goquorum_genesis::translate(text, &consensus)?
            } else {
                crate::genesis_template::complete(text, &options, &consensus)?
            };
            let (chain_id, hash, warnings) =
                existing_genesis::read(&text, nodes, at, &options, &consensus)?;
            remarks = warnings;
            (text, chain_id, hash)
        }
        None if options.from_goquorum => {
            return Err(refuse_with(
                "genesis",
                "/fromGoquorum",
                "migrating from GoQuorum requires the chain's genesis file",
                "add `--client-genesis FILE`; see docs/guides/migrate-qubernetes.md",
            ));
        }
        None => {
            let fork = *generated.fork.insert(first_fork(nodes, at)?);
            generate(nodes, at, &options, &consensus, fork, allocations)?
        }
    };
    let times = at.options::<Schedule>()?.times();
    let config = config_of(&text);
    remarks.extend(contract_notes::of(&config, &times));
    remarks.extend(config_values::short_timeout(&config));
    let methods = VoteMethods::in_namespace(namespace(&consensus.kind));
    let facts = ChainFacts {
        client: ClientChain {
            chain_id,
            network_id: options.network_id.unwrap_or(chain_id),
            genesis_hash: hash.clone(),
            privacy_enhancements: None,
            period_in_genesis: None,
            members_method: Some(methods.list.clone()),
        },
        votes: ClientVotes {
            votes: Some(methods),
        },
        fork: generated,
    };
    Ok(Configured {
        files: vec![Blob {
            name: FILE.to_owned(),
            bytes: text.into_bytes(),
        }],
        facts: facts::text(&facts),
        fingerprint: Some(hash),
        notes: remarks,
    })
}

/// Returns the JSON-RPC namespace of a consensus.
pub fn namespace(kind: &str) -> &'static str {
    if kind == "ibft2" { "ibft" } else { "qbft" }
}

/// The fork that a new chain starts with.
fn first_fork(nodes: &Nodes, at: &CallContext<'_>) -> Result<Fork, Diagnostics> {
    let schedule: Schedule = at.options()?;
    if let Some(scheduled) = schedule.times().into_keys().next() {
        return Ok(schedule
            .fork
            .filter(|fork| *fork < scheduled)
            .unwrap_or(Fork::Berlin));
    }
    let transitions = transitions::of(at)?.unwrap_or_default();
    let counts_blocks = transitions.iter().any(|rules| rules.time.is_none());
    let default = if counts_blocks || funded_account::has_earlier_keys(nodes, at) {
        Fork::Berlin
    } else {
        Fork::newest(Options::release_of(at)?.as_ref())
    };
    Ok(schedule.fork.unwrap_or(default))
}

/// The settings that activate a fork and all earlier forks.
fn fork_settings(fork: Fork, options: &Options) -> Vec<(&'static str, Value)> {
    if fork == Fork::Shanghai {
        // Activate Shanghai at block 1, as earlier releases of this plugin did. The same node keys and options must always give the same
        // genesis block.
        let mut settings = vec![
            (Fork::London.key(), json!(1)),
            (fork.key(), json!(TIMESTAMP + 1)),
        ];
        settings.extend((options.min_gas_price == 0).then_some(("zeroBaseFee", json!(true))));
        return settings;
    }
    // Omit the genesis setting for Paris if a later fork is active. Shanghai includes the rules of Paris, and a private network never goes
    // through the merge.
    let is_named = |other: &Fork| *other == fork || (*other < fork && *other != Fork::Paris);
    let forks = Fork::ALL.into_iter().filter(is_named);
    let mut settings: Vec<_> = forks.map(|fork| (fork.key(), json!(0))).collect();
    settings.extend((fork >= Fork::London).then_some(("zeroBaseFee", json!(true))));
    settings
}

/// Generates a new genesis file. Returns its text, the chain ID and the hash of block 0.
fn generate(
    nodes: &Nodes,
    at: &CallContext<'_>,
    options: &Options,
    consensus: &ConsensusFacts,
    fork: Fork,
    mut allocations: BTreeMap<Address, Allocation>,
) -> Result<(String, u64, String), Diagnostics> {
    if nodes.all().any(|node| node.foreign) {
        return Err(refuse_with(
            "genesis",
            "/genesis",
            "the chain has nodes of another party but not their genesis file; a new genesis block would start a separate chain",
            "pass their genesis file with `--client-genesis FILE`, or ask that party for the output of: kubectl chain export -n NAMESPACE",
        ));
    }
    let chain_id = options.chain_id(&nodes.topology.chain);
    let version = Options::release_of(at)?;
    let mut settings = bft(consensus, version.as_ref())?;
    // If an earlier release generated the nodes' keys, generate the same genesis file as that release did.
    if !gas_limit::has_previous_default(nodes, at) {
        check_timeout(consensus)?;
    }
    if fork >= Fork::Osaka {
        settings.insert(GAS_CAP.to_owned(), json!(0));
    }
    let mut config = BTreeMap::from([
        ("chainId", json!(chain_id)),
        (Fork::Berlin.key(), json!(0)),
        (consensus.kind.as_str(), Value::Object(settings)),
    ]);
    config.extend(fork_settings(fork, options));
    config.extend(
        options
            .contract_size_limit
            .map(|bytes| ("contractSizeLimit", json!(bytes))),
    );
    let balance = options.balance()?;
    let mut funded = funded_account::addresses(at)?;
    for account in &options.accounts {
        funded.push(Address::checked(account).map_err(fault_at("account", "/accounts"))?);
    }
    for address in funded {
        allocations
            .entry(address)
            .or_insert_with(|| Allocation::of(balance));
    }
    let allocations = Vec::from_iter(allocations);
    let default = if gas_limit::has_previous_default(nodes, at) {
        gas_limit::PREVIOUS
    } else {
        gas_limit::DEFAULT
    };
    let gas_limit = options.gas_limit.unwrap_or(default);
    let fields = &consensus.genesis;
    let mut genesis = json!({
        "config": config,
        "nonce": "0x0",
        "timestamp": format!("{TIMESTAMP:#x}"),
        "gasLimit": format!("{gas_limit:#x}"),
        "difficulty": fields.difficulty,
        "mixHash": fields.mix_hash,
        "coinbase": format!("0x{}", "0".repeat(40)),
        "alloc": Alloc(&allocations),
        "extraData": fields.extra_data,
    });
    if let Some(file) = genesis.as_object_mut()
        && config.get(Fork::London.key()) == Some(&json!(0))
    {
        // Without this field, block 0 would report a base fee of 1 gwei, and wallets would offer that price.
        file.insert("baseFeePerGas".to_owned(), json!("0x0"));
    }
    let text = format!("{genesis:#}\n");
    let block = Block::parse(&text).map_err(fault_at("genesis", ""))?;
    let hash = block.hash_with(later_fields(&genesis, &block)?);
    Ok((text, chain_id, hash.to_string()))
}

/// Refuses a request timeout that is so short that every IBFT 2.0 block would need a round change.
fn check_timeout(consensus: &ConsensusFacts) -> Result<(), Diagnostics> {
    let period = consensus.block_period_ms / 1000;
    match consensus.request_timeout_ms.map(|millis| millis / 1000) {
        Some(timeout) if consensus.kind == "ibft2" && timeout <= period => Err(refuse_with(
            "request-timeout",
            "",
            config_values::short_timeout_message(timeout, period),
            format!("use `--consensus-request-timeout {}`", period + 10),
        )),
        _ => Ok(()),
    }
}

/// Returns the JSON key of the empty block period for this Besu version. If the version is unknown, returns the key of the newest release.
pub fn empty_period_key(version: Option<&Version>) -> &'static str {
    if Feature::StableEmptyPeriod.is_in(version) {
        "emptyblockperiodseconds"
    } else {
        "xemptyblockperiodseconds"
    }
}

/// Converts the consensus settings to Besu's key names.
fn bft(
    facts: &ConsensusFacts,
    version: Option<&Version>,
) -> Result<Map<String, Value>, Diagnostics> {
    if facts.proposer_policy == Some(ProposerPolicy::Sticky) {
        return Err(refuse_with(
            "consensus",
            "",
            "Besu does not support `proposerPolicy: sticky`: its validators always propose in turn",
            "use `--consensus-proposer-policy round-robin`",
        ));
    }
    let seconds = |milliseconds: u64, what: &str| {
        if milliseconds > 0 && milliseconds.is_multiple_of(1000) {
            return Ok(json!(milliseconds / 1000));
        }
        let message = format!("{what} must be a whole number of seconds, found {milliseconds} ms");
        Err(refuse("consensus", "", message))
    };
    let mut config = Map::new();
    let period = seconds(facts.block_period_ms, "the block period")?;
    config.insert("blockperiodseconds".to_owned(), period);
    if let Some(blocks) = facts.epoch_length {
        config.insert("epochlength".to_owned(), json!(blocks));
    }
    if let Some(timeout) = facts.request_timeout_ms {
        let timeout = seconds(timeout, "the request timeout")?;
        config.insert("requesttimeoutseconds".to_owned(), timeout);
    }
    if let Some(period) = facts.empty_block_period_ms {
        let period = seconds(period, "the empty block period")?;
        // Write the setting under both its old and its new name. The file must still work after an upgrade, and releases after 26.8 read
        // only the new name.
        for key in [empty_period_key(version), empty_period_key(None)] {
            config.insert(key.to_owned(), period.clone());
        }
    }
    Ok(config)
}
