//! Translates the facts of the consensus plugin into the genesis configuration and the flags of a GoQuorum version.

use quorum_formats::client_flags::ConsensusFlags;
use quorum_formats::genesis::consensus::{
    BftConfig, CliqueConfig, Consensus, IstanbulConfig, QbftConfig,
};
use quorum_formats::genesis::transition::{Algorithm, Transition};
use quorum_formats::version::Version;
use quorum_service::RAFT_PORT;
use quorum_service::facts::{ConsensusFacts, ConsensusNode, ProposerPolicy};

/// The consensus algorithms that this client supports.
pub const SUPPORTED: [&str; 4] = ["istanbul", "qbft", "raft", "clique"];

/// The first version that supports QBFT.
const FIRST_WITH_QBFT: Version = Version::new(21, 7, 0);
/// The first version in which QBFT supports a separate period for empty blocks.
const FIRST_WITH_EMPTY_PERIOD: Version = Version::new(22, 7, 0);
/// The client's default round timeout in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 10_000;

/// Why the client cannot run a consensus as it is configured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnsupportedConsensus(pub String);

fn seconds(milliseconds: u64, what: &str) -> Result<u64, UnsupportedConsensus> {
    if milliseconds.is_multiple_of(1000) {
        Ok(milliseconds / 1000)
    } else {
        Err(UnsupportedConsensus(format!(
            "{what} must be a whole number of seconds, found {milliseconds} ms"
        )))
    }
}

/// Returns whether this version reads the block period from the genesis file instead of a flag.
pub fn has_period_in_genesis(version: &Version) -> bool {
    *version >= Version::new(22, 4, 0)
}

/// Returns whether this version can use the request timeout in the genesis file. Versions 22.4.0 and 22.4.1 misread its seconds as
/// milliseconds, so every round would time out.
pub fn has_timeout_in_genesis(version: &Version) -> bool {
    *version >= Version::new(22, 4, 2)
}

/// Returns the request timeout to pass as a flag, for a genesis file that has no timeout. Returns `None` if the client's default applies.
pub fn timeout_of_flag(facts: &ConsensusFacts) -> Option<u64> {
    facts
        .request_timeout_ms
        .filter(|_| is_bft(&facts.kind))
        .filter(|timeout| *timeout != REQUEST_TIMEOUT_MS)
}

/// Returns whether the consensus is Istanbul or QBFT. For these two, the client version decides whether periods and timeouts are genesis
/// settings or flags.
pub fn is_bft(kind: &str) -> bool {
    matches!(kind, "istanbul" | "qbft")
}

/// Rejects consensus settings that a client of this version would ignore. It runs only when a chain is created, so existing chains are
/// unaffected.
pub fn check_effect(facts: &ConsensusFacts, version: &Version) -> Result<(), UnsupportedConsensus> {
    if facts.empty_block_period_ms.is_none() {
        return Ok(());
    }
    if facts.kind != "qbft" && facts.qbft_from_block.is_none() {
        return Err(UnsupportedConsensus(format!(
            "`emptyBlockPeriod` requires qbft: {} produces empty blocks at the normal block period",
            facts.kind
        )));
    }
    if *version < FIRST_WITH_EMPTY_PERIOD {
        return Err(UnsupportedConsensus(format!(
            "`emptyBlockPeriod` requires GoQuorum {FIRST_WITH_EMPTY_PERIOD} or later, found {version}"
        )));
    }
    Ok(())
}

/// Returns the consensus section of the genesis file for a client of this version.
pub fn consensus(
    facts: &ConsensusFacts,
    version: &Version,
) -> Result<Consensus, UnsupportedConsensus> {
    let policy = u64::from(facts.proposer_policy == Some(ProposerPolicy::Sticky));
    let bft = || {
        let base = BftConfig::default();
        Ok(BftConfig {
            epoch_length: facts.epoch_length.unwrap_or(base.epoch_length),
            block_period: seconds(facts.block_period_ms, "the block period")?,
            empty_block_period: facts
                .empty_block_period_ms
                .map(|ms| seconds(ms, "the empty block period"))
                .transpose()?,
            request_timeout: match facts.request_timeout_ms {
                _ if !has_timeout_in_genesis(version) => 0,
                Some(ms) => seconds(ms, "the request timeout")?,
                None => base.request_timeout,
            },
            policy,
            ..base
        })
    };
    let istanbul = |test_qbft_block| {
        let base = IstanbulConfig::default();
        Consensus::Istanbul(IstanbulConfig {
            epoch: facts.epoch_length.unwrap_or(base.epoch),
            policy,
            test_qbft_block,
            ..base
        })
    };
    Ok(match facts.kind.as_str() {
        "qbft" if has_period_in_genesis(version) => Consensus::Qbft(QbftConfig {
            bft: bft()?,
            ..QbftConfig::default()
        }),
        "qbft" if *version >= FIRST_WITH_QBFT => istanbul(Some(0)),
        "qbft" => {
            return Err(UnsupportedConsensus(format!(
                "qbft requires GoQuorum {FIRST_WITH_QBFT} or later, found {version}"
            )));
        }
        "istanbul" if has_period_in_genesis(version) => Consensus::Ibft(bft()?),
        "istanbul" if facts.qbft_from_block.is_none() => istanbul(None),
        "istanbul" if *version >= FIRST_WITH_QBFT => istanbul(facts.qbft_from_block),
        "istanbul" => {
            return Err(UnsupportedConsensus(format!(
                "switching to qbft requires GoQuorum {FIRST_WITH_QBFT} or later, found {version}"
            )));
        }
        "clique" => {
            let base = CliqueConfig::default();
            Consensus::Clique(CliqueConfig {
                period: seconds(facts.block_period_ms, "the block period")?,
                epoch: facts.epoch_length.unwrap_or(base.epoch),
                ..base
            })
        }
        "raft" => Consensus::Raft,
        other => {
            return Err(UnsupportedConsensus(format!(
                "GoQuorum does not support consensus {other}; supported: {}",
                SUPPORTED.join(", ")
            )));
        }
    })
}

/// Returns the genesis `transitions` entry that switches the chain to QBFT at a later block. Returns no entry if this client version does
/// not support transitions.
pub fn transitions(facts: &ConsensusFacts, version: &Version) -> Vec<Transition> {
    let block = facts
        .qbft_from_block
        .filter(|_| has_period_in_genesis(version));
    let change = |block| Transition {
        block,
        algorithm: Some(Algorithm::Qbft),
        ..Transition::default()
    };
    block.map(change).into_iter().collect()
}

/// Returns the consensus flags for a client of this version.
///
/// `period_in_genesis` indicates whether the genesis file has the block period; if it is `None`, the version decides. `request_timeout`
/// is the timeout in milliseconds if the genesis file has none.
pub fn flags(
    facts: &ConsensusFacts,
    node: &ConsensusNode,
    version: &Version,
    period_in_genesis: Option<bool>,
    request_timeout: Option<u64>,
) -> Result<ConsensusFlags, UnsupportedConsensus> {
    let config = consensus(facts, version)?;
    if is_bft(&facts.kind)
        && let Some(in_genesis) = period_in_genesis
    {
        let period = seconds(facts.block_period_ms, "the block period")?;
        return Ok(ConsensusFlags::Istanbul {
            block_period: (!in_genesis).then_some(period),
            request_timeout,
        });
    }
    Ok(match config {
        Consensus::Raft => ConsensusFlags::Raft {
            port: RAFT_PORT,
            block_time: Some(facts.block_period_ms),
            join_raft_id: node.member_number,
        },
        Consensus::Clique(_) => ConsensusFlags::Clique,
        Consensus::Istanbul(_) => ConsensusFlags::Istanbul {
            block_period: Some(seconds(facts.block_period_ms, "the block period")?),
            request_timeout,
        },
        Consensus::Ibft(_) | Consensus::Qbft(_) => ConsensusFlags::Istanbul {
            block_period: None,
            request_timeout,
        },
    })
}

/// Returns the JSON-RPC method that lists the members of a consensus.
pub fn members_method(kind: &str) -> Option<&'static str> {
    match kind {
        "istanbul" | "qbft" => Some("istanbul_getValidators"),
        "clique" => Some("clique_getSigners"),
        "raft" => Some("raft_cluster"),
        _ => None,
    }
}
