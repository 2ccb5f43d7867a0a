//! Checks a genesis file that the user provides against the chain's settings. The file is then used unchanged.
//!
//! The file's consensus, members and chain ID must match the other settings. Otherwise the nodes would start but never produce a block.

use std::collections::BTreeSet;

use chain_plugin_sdk::{CallContext, Diagnostic, Diagnostics, error, warning};
use quorum_formats::address::Address;
use quorum_formats::genesis::besu::setting;
use quorum_formats::genesis::block::File;
use quorum_formats::genesis::summary::{Kind, MemberSource, Summary};
use quorum_formats::version::Version;
use quorum_service::bootnodes::joins_network;
use quorum_service::facts::ConsensusFacts;
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::genesis_settings::ignored;
use quorum_service::{Nodes, funded_account, gas_limit};

use crate::options::Options;

/// The JSON pointer of the `genesis` option.
const PATH: &str = "/genesis";

/// The values from a genesis file that affect the chain's other settings.
#[derive(Debug)]
pub struct GenesisInfo {
    /// The chain ID.
    pub chain_id: u64,
    /// Hash of block 0.
    pub hash: String,
    /// The gas limit of block 0.
    pub gas_limit: u64,
    /// Whether the file sets the block period.
    pub period_in_genesis: bool,
    /// Whether the file enables privacy enhancements.
    pub enhanced: bool,
    /// Warnings about the file.
    pub notes: Vec<Diagnostic>,
}

/// Reads the file and checks it against the settings of the chain.
pub fn read(
    text: &str,
    nodes: &Nodes,
    at: &CallContext<'_>,
    options: &Options,
    version: &Version,
    consensus: &ConsensusFacts,
    enhanced: bool,
) -> Result<GenesisInfo, Diagnostics> {
    if let Some(option) = options.of_new_genesis() {
        return Err(refuse_with(
            "genesis",
            &format!("/{option}"),
            format!("option `{option}` cannot be used with an existing genesis file"),
            "remove the option: the genesis file sets it",
        ));
    }
    let file = Summary::parse(text).map_err(fault_at("genesis", PATH))?;
    let chain_id = file
        .chain_id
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
    check_client(text)?;
    let kind = check_kind(file.consensus, consensus, version)?;
    if file.privacy_enhancements.is_some() && !enhanced {
        return Err(refuse_with(
            "genesis",
            PATH,
            "the genesis file sets privacyEnhancementsBlock, but this chain has no privacy manager that supports it",
            "use `--privacy tessera` with image version 1.0.0 or later",
        ));
    }
    check_member_source(file.member_source, version)?;
    let mut remarks = match (kind, file.member_source) {
        (Kind::Raft, _) => {
            check_raft(nodes)?;
            Vec::new()
        }
        (_, MemberSource::Contract(contract)) => vec![contract_note(&contract)],
        _ if file.members.is_empty() => {
            let message = format!(
                "the genesis file has no `extraData` that lists members for {}, so no node can produce a block",
                consensus.kind
            );
            return Err(refuse("members", PATH, message));
        }
        _ if joins_network(nodes, at.host) => Vec::new(),
        _ => check_members(nodes, &file.members, consensus)?,
    };
    remarks.extend(fork_warning(&file));
    remarks.extend(ignored_options(at, options, &file, consensus)?);
    Ok(GenesisInfo {
        chain_id,
        hash: file.hash.to_string(),
        gas_limit: file.gas_limit,
        period_in_genesis: matches!(kind, Kind::Ibft | Kind::Qbft | Kind::Clique),
        enhanced: file.privacy_enhancements.is_some(),
        notes: remarks,
    })
}

/// Refuses a genesis file that was written for Besu's IBFT 2.0. GoQuorum finds no known consensus in such a file, so it would be mistaken
/// for a Raft file.
fn check_client(text: &str) -> Result<(), Diagnostics> {
    let file = File::fields(text).map_err(fault_at("genesis", PATH))?;
    if setting(&file, "config")
        .and_then(|config| setting(config, "ibft2"))
        .is_none()
    {
        return Ok(());
    }
    let message = "the genesis file uses ibft2, which only Besu supports";
    Err(refuse_with("genesis", PATH, message, "use `--stack evm`"))
}

/// Warns about the options that only a generated genesis file uses.
fn ignored_options(
    at: &CallContext<'_>,
    options: &Options,
    file: &Summary,
    consensus: &ConsensusFacts,
) -> Result<Diagnostics, Diagnostics> {
    let defaults = Options::default();
    let mut notes = Vec::new();
    if options
        .gas_limit
        .is_some_and(|gas| ![gas_limit::PREVIOUS, file.gas_limit].contains(&gas))
    {
        notes.push(ignored(
            "gasLimit",
            &format!("the genesis file sets {}", file.gas_limit),
        ));
    }
    let funding = [
        ("balance", options.balance != defaults.balance),
        ("fundedAccount", funded_account::is_requested(at)?),
    ];
    for (option, _) in funding.into_iter().filter(|(_, is_set)| *is_set) {
        notes.push(ignored(
            option,
            "`alloc` in the genesis file sets all balances",
        ));
    }
    if consensus.qbft_from_block.is_some() && consensus.qbft_from_block != file.qbft_from {
        notes.push(ignored(
            "qbftBlock",
            "the genesis file does not switch to QBFT at that block",
        ));
    }
    Ok(notes)
}

fn check_kind(
    kind: Option<Kind>,
    consensus: &ConsensusFacts,
    version: &Version,
) -> Result<Kind, Diagnostics> {
    let Some(kind) = kind else {
        let message = "the genesis file has no consensus that GoQuorum supports";
        return Err(refuse("genesis", PATH, message));
    };
    let (name, since) = match kind {
        Kind::Istanbul => ("istanbul", Version::new(0, 0, 0)),
        Kind::Ibft => ("istanbul", Version::new(22, 4, 0)),
        Kind::IstanbulQbft => ("qbft", Version::new(21, 7, 0)),
        Kind::Qbft => ("qbft", Version::new(22, 4, 0)),
        Kind::Clique => ("clique", Version::new(0, 0, 0)),
        Kind::Raft => ("raft", Version::new(0, 0, 0)),
    };
    if name != consensus.kind {
        return Err(refuse_with(
            "genesis",
            PATH,
            format!(
                "the genesis file uses {name}, but the chain is set to {}",
                consensus.kind
            ),
            format!("use `--consensus {name}`"),
        ));
    }
    if *version < since {
        let message =
            format!("this genesis file requires GoQuorum {since} or later, found {version}");
        let hint = format!(
            "set `services: {{client: {{image: ...}}}}` in chain.yaml to version {since} or later"
        );
        return Err(refuse_with("genesis", PATH, message, hint));
    }
    Ok(kind)
}

/// Checks that this client version can read the initial validators from `source`. Old versions can read them only from the extra data.
fn check_member_source(source: MemberSource, version: &Version) -> Result<(), Diagnostics> {
    let (place, since) = match source {
        MemberSource::ExtraData => return Ok(()),
        MemberSource::List => ("the `validators` list", Version::new(22, 7, 2)),
        MemberSource::Contract(_) => ("a contract", Version::new(22, 4, 2)),
    };
    if *version >= since {
        return Ok(());
    }
    let message = format!(
        "reading validators from {place} requires GoQuorum {since} or later, found {version}"
    );
    let hint = format!("use image version {since} or later");
    Err(refuse_with("genesis", PATH, message, hint))
}

/// Returns the warning that a contract manages the validators, so they cannot be checked.
fn contract_note(contract: &Address) -> Diagnostic {
    let message = format!(
        "contract {contract} manages the validators; cannot check that it lists these nodes"
    );
    warning("members", PATH, message).hint(
        "change the validators with transactions to the contract; `add-validator` and `remove-validator` have no effect",
    )
}

/// Warns if the file's quorum rule lets a network partition fork the chain. The rule cannot be changed here, because all parties share
/// the file.
fn fork_warning(file: &Summary) -> Option<Diagnostic> {
    let validators = file.members.len();
    (file.two_f_plus_one && matches!(validators, 2 | 3 | 6)).then(|| {
        let message = format!(
            "the genesis file does not set `ceil2Nby3Block` to 0, so half of the {validators} validators can commit a \
             block and a network partition can fork the chain"
        );
        warning("members", PATH, message).hint("use 4, 5, or at least 7 validators to prevent this")
    })
}

/// Rejects joining a Raft chain with only its genesis file. Raft IDs depend on the list of initial members, which the file lacks.
fn check_raft(nodes: &Nodes) -> Result<(), Diagnostics> {
    if nodes.all().all(|node| !node.foreign) {
        return Ok(());
    }
    let message = "Raft IDs depend on the list of initial members, which another party's genesis file does not contain";
    let hint = "to join, ask that party for the output of: kubectl chain export -n NAMESPACE";
    Err(refuse_with("genesis", PATH, message, hint))
}

/// Checks that the members in the file match the chain's nodes. When joining another party's chain, differences are only warnings:
/// initial members may have been removed, and new nodes are added by a vote.
fn check_members(
    nodes: &Nodes,
    file: &[Address],
    consensus: &ConsensusFacts,
) -> Result<Vec<Diagnostic>, Diagnostics> {
    let of_file: BTreeSet<Address> = file.iter().copied().collect();
    let mut known = BTreeSet::new();
    for text in &consensus.members {
        known.insert(Address::checked(text).map_err(fault_at("members", ""))?);
    }
    let missing: Vec<&Address> = known.difference(&of_file).collect();
    let unknown: Vec<&Address> = of_file.difference(&known).collect();
    let mut faults = Vec::new();
    if !missing.is_empty() {
        faults.push((
            format!("the genesis file does not list {} among its members", shown(&missing)),
            "provide the original keys (`nodeKeyFile`, or `accountKeyFile` for clique), or set `options: {validator: false}` for the node",
            "ask the current members to vote for each address: kubectl chain run add-validator validator=ADDRESS -n NAMESPACE",
        ));
    }
    if !unknown.is_empty() {
        faults.push((
            format!(
                "the genesis file lists members that are not nodes of this chain: {}",
                shown(&unknown)
            ),
            "add the other members with their keys; to join a running network, add `--client-bootnodes ENODE`",
            "this is expected if those nodes were removed, or belong to a party that you have not joined yet",
        ));
    }
    let others = nodes.all().any(|node| node.foreign);
    let joins = others && known.intersection(&of_file).next().is_some();
    let all = faults.into_iter().map(|(message, alone, joining)| {
        if joins {
            warning("members", PATH, message).hint(joining)
        } else {
            error("members", PATH, message).hint(alone)
        }
    });
    let all: Vec<Diagnostic> = all.collect();
    if joins || all.is_empty() {
        Ok(all)
    } else {
        Err(all)
    }
}

fn shown(all: &[&Address]) -> String {
    const SHOWN: usize = 4;
    let mut shown: Vec<String> = all.iter().take(SHOWN).map(ToString::to_string).collect();
    shown.extend(
        all.len()
            .checked_sub(SHOWN)
            .filter(|rest| *rest > 0)
            .map(|rest| format!("and {rest} more")),
    );
    shown.join(", ")
}
