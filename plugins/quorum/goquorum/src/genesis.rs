//! Generates GoQuorum's genesis file. The consensus plugin provides some fields, and each founder's account is funded.

use chain_plugin_sdk::{Blob, CallContext, Configured, Diagnostic, Diagnostics, Severity, Subject};
use quorum_formats::address::Address;
use quorum_formats::genesis::config::ChainConfig;
use quorum_formats::genesis::{Allocation, Genesis};
use quorum_formats::quantity::Quantity;
use quorum_formats::version::Version;
use quorum_service::bootnodes::joins_network;
use quorum_service::facts::{
    self, ClientChain, ClientFacts, ConsensusFacts, ConsensusNode, PrivacyChain,
};
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::{CHAIN, CLIENT, CONSENSUS, Nodes, PRIVACY, funded_account, gas_limit};
use serde::Deserialize;

use crate::chain_facts::ChainFacts;
use crate::existing_genesis::GenesisInfo;
use crate::options::Options;
use crate::{consensus_config, existing_genesis, kept_gas_limit, peers};

/// The name of the genesis file.
pub const FILE: &str = "genesis.json";

/// The first version of the privacy manager with privacy enhancements.
const FIRST_WITH_ENHANCEMENTS: Version = Version::new(1, 0, 0);

/// The first version in which a transition sets the minimum gas limit.
const FIRST_WITH_MINIMUM_GAS: Version = Version::new(22, 7, 0);

/// The first version with the EVM of Istanbul.
const FIRST_WITH_ISTANBUL: Version = Version::new(2, 6, 0);

/// Runs the configure phase for the chain. Returns the genesis file, the list of initial Raft members, and the data (facts) to publish for
/// other plugins.
pub fn configured(nodes: &Nodes, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
    let options = Options::of(at)?;
    let version = options.version(at)?;
    let consensus: ConsensusFacts = at.fact(CHAIN, CONSENSUS)?;
    check_single_consensus(nodes, at, &consensus.kind)?;
    let privacy: Option<PrivacyChain> = facts::optional(at, CHAIN, PRIVACY)?;
    peers::distinct(at, nodes.all())?;
    let enhanced = privacy.is_some_and(|privacy| privacy.privacy_enhancements);
    let (text, genesis_info) = match &options.genesis {
        Some(text) => {
            // Fail if the option `alloc` is set, because it cannot apply to an existing genesis file.
            quorum_service::alloc::of(at)?;
            let genesis_info =
                existing_genesis::read(text, nodes, at, &options, &version, &consensus, enhanced)?;
            (text.clone(), genesis_info)
        }
        None => generate(nodes, at, &options, &version, &consensus, enhanced)?,
    };
    let GenesisInfo {
        chain_id,
        hash,
        gas_limit,
        period_in_genesis,
        enhanced,
        mut notes,
    } = genesis_info;
    let minimum = gas_limit::lowered_minimum(&text);
    // If an earlier release generated the nodes' keys, render the same pods as that release did.
    let (gas_limit, note) = if gas_limit::has_previous_default(nodes, at) {
        (minimum, None)
    } else {
        kept_gas_limit::select(gas_limit, minimum, &options, &version)
    };
    notes.extend(note.filter(|_| !joins_network(nodes, at.host)));
    let mut files = vec![Blob {
        name: FILE.to_owned(),
        bytes: text.into_bytes(),
    }];
    // A founder's Raft ID is its position in this list, so the list must never change.
    if consensus.kind == "raft" {
        let founders = peers::list(nodes, at, nodes.founders())?;
        files.push(Blob {
            name: peers::FOUNDERS.to_owned(),
            bytes: founders.render().into_bytes(),
        });
    }
    // If the genesis file has no block period, pass the period as a flag, even after an upgrade to 22.4 or later. This applies to files
    // with an `istanbul` object.
    let by_flag = !period_in_genesis && consensus_config::is_bft(&consensus.kind);
    let timeout_by_flag = match &options.genesis {
        Some(_) => by_flag,
        None => !consensus_config::has_timeout_in_genesis(&version),
    };
    let facts = ClientChain {
        chain_id,
        network_id: options.network_id.unwrap_or(chain_id),
        genesis_hash: hash.clone(),
        privacy_enhancements: enhanced.then_some(true),
        period_in_genesis: (options.genesis.is_some() || by_flag).then_some(period_in_genesis),
        members_method: consensus_config::members_method(&consensus.kind).map(str::to_owned),
    };
    let own = ChainFacts {
        gas_limit,
        request_timeout_ms: consensus_config::timeout_of_flag(&consensus)
            .filter(|_| timeout_by_flag),
    };
    Ok(Configured {
        files,
        facts: own.text(&facts),
        fingerprint: Some(hash),
        notes,
    })
}

/// Returns a note that tells the user which `solc --evm-version` matches the initial fork of a new chain.
fn compiler_note(options: &Options, version: &Version) -> Diagnostic {
    let fork = match options.berlin_block {
        Some(0) => "berlin",
        _ if *version < FIRST_WITH_ISTANBUL => "byzantium",
        _ => "istanbul",
    };
    Diagnostic {
        severity: Severity::Info,
        code: "evm-version".to_owned(),
        path: String::new(),
        message: format!(
            "compile contracts with `solc --evm-version {fork}` (Hardhat: `evmVersion`, Foundry: `evm_version`); GoQuorum cannot run code for Shanghai or later"
        ),
        hint: None,
    }
}

/// Generates a new genesis file. Returns its text and a summary of its values.
fn generate(
    nodes: &Nodes,
    at: &CallContext<'_>,
    options: &Options,
    version: &Version,
    consensus: &ConsensusFacts,
    enhanced: bool,
) -> Result<(String, GenesisInfo), Diagnostics> {
    if nodes.all().any(|node| node.foreign) {
        return Err(refuse_with(
            "genesis",
            "/genesis",
            "the chain has nodes of another party but not their genesis file; a new genesis block would start a separate chain",
            "pass their genesis file with `--client-genesis FILE`, or ask that party for the output of: kubectl chain export -n NAMESPACE",
        ));
    }
    let chain_id = options.chain_id(&nodes.topology.chain);
    consensus_config::check_effect(consensus, version)
        .map_err(|fault| refuse("consensus", "", fault.0))?;
    let mut config = ChainConfig::new(
        chain_id,
        consensus_config::consensus(consensus, version)
            .map_err(|fault| refuse("consensus", "", fault.0))?,
        version,
        enhanced.then_some(&FIRST_WITH_ENHANCEMENTS),
    );
    config
        .transitions
        .extend(consensus_config::transitions(consensus, version));
    config.forks.berlin = options.berlin_block;
    config.transaction_size_limit = options.txn_size_limit;
    config.permissions = options.qip714_block;
    config.multiple_private_states = options.multiple_private_states == Some(true);
    if config.multiple_private_states {
        check_private_states(at)?;
    }
    // Do not lower the minimum gas limit for Raft. Raft ignores that minimum, and has no time limit for building a block.
    let can_lower = consensus.kind != "raft"
        && *version >= FIRST_WITH_MINIMUM_GAS
        && !gas_limit::has_previous_default(nodes, at);
    let default = if can_lower {
        gas_limit::DEFAULT
    } else {
        gas_limit::PREVIOUS
    };
    let gas_limit = options.gas_limit.unwrap_or(default);
    if let Some(first) = config.transitions.first_mut()
        && can_lower
        && gas_limit < gas_limit::GOQUORUM_MINIMUM
    {
        first.miner_gas_limit = Some(gas_limit);
    }
    let fields = &consensus.genesis;
    let genesis = Genesis {
        difficulty: fields
            .difficulty
            .parse()
            .map_err(fault_at("difficulty", ""))?,
        mix_hash: fields
            .mix_hash
            .parse()
            .map(|hash: Quantity| *hash.as_bytes())
            .map_err(fault_at("mix-hash", ""))?,
        extra_data: hex::decode(fields.extra_data.trim_start_matches("0x"))
            .map_err(fault_at("extra-data", ""))?,
        gas_limit,
        ..Genesis::new(config, &[], alloc(nodes, at, options)?)
    };
    genesis.check(version).map_err(fault_at("genesis", ""))?;
    let genesis_info = GenesisInfo {
        chain_id,
        hash: genesis.block().hash().to_string(),
        gas_limit,
        period_in_genesis: consensus_config::has_period_in_genesis(version),
        enhanced,
        notes: vec![compiler_note(options, version)],
    };
    let text = genesis.render().map_err(fault_at("genesis", ""))?;
    Ok((text, genesis_info))
}

/// Optional facts of a privacy manager about the chain, in addition to [`PrivacyChain`].
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct PrivateStates {
    multiple_private_states: bool,
}

/// Rejects multiple private states unless the privacy manager enables them too. Otherwise the client would not start.
fn check_private_states(at: &CallContext<'_>) -> Result<(), Diagnostics> {
    let privacy: Option<PrivateStates> = facts::optional(at, CHAIN, PRIVACY)?;
    if privacy.is_some_and(|privacy| privacy.multiple_private_states) {
        return Ok(());
    }
    Err(refuse_with(
        "privacy",
        "/multiplePrivateStates",
        "multiple private states must also be enabled in the privacy manager",
        "add `--privacy tessera --privacy-multiple-private-states`",
    ))
}

/// Checks that all nodes have the consensus of the chain.
fn check_single_consensus(
    nodes: &Nodes,
    at: &CallContext<'_>,
    kind: &str,
) -> Result<(), Diagnostics> {
    for node in nodes.own() {
        check_consensus(node, &at.fact(&node.id, CONSENSUS)?, kind)?;
    }
    Ok(())
}

/// Checks that a node has the consensus of its chain.
pub fn check_consensus(
    node: &Subject,
    of_node: &ConsensusNode,
    kind: &str,
) -> Result<(), Diagnostics> {
    if of_node.kind == kind {
        return Ok(());
    }
    let message = format!(
        "{} is set to {}, but the chain uses {kind}: all nodes must use the same consensus",
        node.name, of_node.kind
    );
    let hint = if kind == "istanbul" && of_node.kind == "qbft" {
        "keep istanbul; to switch a running chain, add {block: FUTURE_BLOCK, consensus: qbft} to the client's option `transitions`".to_owned()
    } else {
        format!("use {kind} for all nodes; another consensus needs a new chain")
    };
    Err(refuse_with("mixed-consensus", "", message, hint))
}

/// Returns the accounts to fund in the genesis block: the accounts of the initial nodes in node order, the generated accounts, and the
/// accounts from the `alloc` option.
fn alloc(
    nodes: &Nodes,
    at: &CallContext<'_>,
    options: &Options,
) -> Result<Vec<(Address, Allocation)>, Diagnostics> {
    let balance = options.balance()?;
    let mut all = Vec::new();
    for node in nodes.founders() {
        let facts: ClientFacts = at.fact(&node.id, CLIENT)?;
        let Some(account) = facts.account_address else {
            continue;
        };
        let account = Address::checked(&account).map_err(fault_at("account", ""))?;
        all.push((account, Allocation::of(balance)));
    }
    let funded = funded_account::addresses(at)?.into_iter();
    all.extend(funded.map(|account| (account, Allocation::of(balance))));
    let given = quorum_service::alloc::of(at)?;
    all.retain(|(account, _)| !given.contains_key(account));
    all.extend(given);
    Ok(all)
}
