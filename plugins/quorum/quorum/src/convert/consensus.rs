//! Converts the consensus: selects the plugin, and turns the client arguments that qubernetes used into its options.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::qubernetes::{ConsensusKind, NodeEntry, Qubernetes};
use quorum_formats::version::Version;
use quorum_service::fault::refuse_with;
use serde_json::{Map, Value, json};

use super::QUBERNETES;
use super::notes::Notes;
use super::overlay::Overlay;

/// The first GoQuorum version that can switch to QBFT.
const FIRST_WITH_QBFT: Version = Version::new(21, 7, 0);
/// The smallest number of Raft members that tolerates the loss of one.
const MIN_FAULT_TOLERANT: usize = 3;
/// The block period of Istanbul and QBFT in seconds, which qubernetes always set.
const ISTANBUL_PERIOD: u64 = 3;

/// Builds the `services.consensus` entry.
pub fn service(
    read: &Qubernetes,
    client: &mut Overlay,
    notes: &mut Notes,
) -> Result<Value, Diagnostics> {
    let kind = read.genesis.consensus;
    check_single_consensus(read, kind)?;
    let mut options = Map::new();
    let plugin = match kind {
        ConsensusKind::Istanbul => "istanbul",
        ConsensusKind::Qibft | ConsensusKind::Qbft => match read.genesis.qbft_block {
            Some(0) => "qbft",
            Some(block) => {
                check_qbft_support(read)?;
                options.insert("qbftBlock".to_owned(), json!(block));
                "istanbul"
            }
            // The qubernetes generator defaults to block 0.
            None if kind == ConsensusKind::Qbft => "qbft",
            None => {
                return Err(refuse_with(
                    QUBERNETES,
                    "/genesis/qibftBlock",
                    "qibftBlock is missing: consensus qibft requires the block at which it switches to QBFT",
                    "add `qibftBlock: 100`, or use `consensus: qbft` to start with QBFT",
                ));
            }
        },
        ConsensusKind::Raft => "raft",
        ConsensusKind::Clique => "clique",
    };
    match plugin {
        "raft" => {
            if let Some(time) = shared_argument(client, "--raftblocktime", notes) {
                options.insert("blockTime".to_owned(), json!(time));
            }
            if read.nodes.len() < MIN_FAULT_TOLERANT {
                options.insert("fragile".to_owned(), json!(true));
                let reason = "Raft with fewer than 3 nodes halts if one node is down; setting `fragile: true` to allow this";
                notes.warn("/nodes", reason, None);
            }
        }
        "clique" => {
            options.insert("blockPeriod".to_owned(), json!(0));
        }
        _ => {
            let said = shared_argument(client, "--istanbul.blockperiod", notes);
            let period = said.unwrap_or(ISTANBUL_PERIOD);
            options.insert("blockPeriod".to_owned(), json!(period));
        }
    }
    let mut service = json!({"plugin": plugin});
    if let (false, Some(service)) = (options.is_empty(), service.as_object_mut()) {
        service.insert("options".to_owned(), Value::Object(options));
    }
    Ok(service)
}

/// Extracts a block time argument that has the same value on all nodes. If the values differ, warns and returns `None`.
fn shared_argument(client: &mut Overlay, argument: &str, notes: &mut Notes) -> Option<u64> {
    let Ok(value) = client.common_argument(argument) else {
        let reason = format!("{argument} differs between nodes, so it remains a per-node argument");
        notes.warn("/nodes", &reason, None);
        return None;
    };
    value
}

/// Fails unless all nodes have the same consensus. In this comparison, `qibft` counts as `istanbul`. `qbft` also counts as `istanbul` if
/// QBFT starts after the genesis block.
fn check_single_consensus(read: &Qubernetes, kind: ConsensusKind) -> Result<(), Diagnostics> {
    let changes = read.genesis.qbft_block.is_some_and(|block| block > 0);
    let plain = |kind: ConsensusKind| match kind {
        ConsensusKind::Qibft => ConsensusKind::Istanbul,
        ConsensusKind::Qbft if changes => ConsensusKind::Istanbul,
        kind => kind,
    };
    let other = |node: &&NodeEntry| plain(node.consensus) != plain(kind);
    let Some(node) = read.nodes.iter().find(other) else {
        return Ok(());
    };
    Err(refuse_with(
        QUBERNETES,
        "/nodes",
        format!(
            "line {}: the consensus of {} differs from the genesis section; all nodes must use the same consensus",
            node.line, node.name
        ),
        "use the same `consensus` for all nodes",
    ))
}

/// Rejects clients that are too old to switch to QBFT.
fn check_qbft_support(read: &Qubernetes) -> Result<(), Diagnostics> {
    let old = |node: &&NodeEntry| {
        let version = node.client.version.parse::<Version>();
        version.is_ok_and(|version| version < FIRST_WITH_QBFT)
    };
    let Some(node) = read.nodes.iter().find(old) else {
        return Ok(());
    };
    Err(refuse_with(
        QUBERNETES,
        "/genesis/consensus",
        format!(
            "line {}: {} runs version {}, but switching from istanbul to QBFT requires {FIRST_WITH_QBFT} or later; no \
             release supports qibftBlock",
            node.line, node.name, node.client.version
        ),
        format!(
            "set `Quorum_Version` to {FIRST_WITH_QBFT} or later, such as 22.7.1, or use `consensus: istanbul`"
        ),
    ))
}
