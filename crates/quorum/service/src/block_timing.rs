//! Computes when the next block is due, from the consensus options, the client's transitions and any imported genesis file.

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::genesis::block::File;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::facts::ConsensusFacts;
use crate::member::MILLIS_PER_SECOND;
use crate::transitions;

/// The length of a round if the consensus has no request timeout.
const DEFAULT_ROUND_MS: u64 = 10_000;

/// The longest empty block period for which checks wait for the blocks of an idle chain.
const MAX_AWAITED_IDLE_MS: u64 = 5000;

/// The block timing that the client plugin reports, in milliseconds. It can differ from the consensus options, because a transition or an
/// imported genesis file can set other values. Each field holds the largest value that any of them sets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClientPace {
    /// The time between two blocks, including empty blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub longest_period_ms: Option<u64>,
    /// The time between two blocks that have transactions. 0 means that only transactions trigger a block.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub block_period_ms: Option<u64>,
    /// The length of the first round.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_timeout_ms: Option<u64>,
}

impl ClientPace {
    /// Reads the options `transitions` and `genesis` of a client.
    pub fn of(at: &CallContext<'_>) -> Result<Self, Diagnostics> {
        Self::of_options(&at.options()?)
    }

    fn of_options(options: &Value) -> Result<Self, Diagnostics> {
        let transitions = transitions::read(options)?.unwrap_or_default();
        // Ignore an invalid genesis file here. The client's plugin reports it when it configures the chain.
        let genesis = options.get("genesis").and_then(Value::as_str);
        let genesis: Option<Value> = genesis.and_then(|text| File::fields(text).ok());
        let imported = |keys: &[&str]| largest(genesis.as_ref()?, keys);
        let period = transitions.iter().map(|rules| rules.block_period).max();
        let period = imported(&["blockperiodseconds", "period"]).max(period.flatten());
        let empty = transitions.iter().map(|rules| rules.empty_block_period);
        let empty = imported(&["emptyblockperiodseconds", "xemptyblockperiodseconds"])
            .max(empty.max().flatten());
        let millis = |seconds: u64| seconds.saturating_mul(MILLIS_PER_SECOND);
        let positive = |seconds: Option<u64>| seconds.filter(|seconds| *seconds > 0).map(millis);
        Ok(Self {
            longest_period_ms: positive(period.max(empty)),
            block_period_ms: period.map(millis),
            request_timeout_ms: positive(imported(&["requesttimeoutseconds"])),
        })
    }
}

/// Searches `value` recursively for the JSON keys in `keys`, and returns the largest number found. Ignores the case of the keys, as the
/// clients do.
fn largest(value: &Value, keys: &[&str]) -> Option<u64> {
    match value {
        Value::Array(items) => items.iter().filter_map(|item| largest(item, keys)).max(),
        Value::Object(entries) => entries
            .iter()
            .filter_map(|(key, value)| {
                let matches = keys.iter().any(|wanted| wanted.eq_ignore_ascii_case(key));
                let number = value.as_u64().filter(|_| matches);
                number.or_else(|| largest(value, keys))
            })
            .max(),
        _ => None,
    }
}

/// How often a chain produces blocks, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BlockTiming {
    /// The time between two blocks while transactions arrive.
    pub period_ms: u64,
    /// The time between two blocks of an idle chain. `None` if only transactions trigger a block.
    pub idle_period_ms: Option<u64>,
    /// The length of the first round. Each further round for the same block takes twice as long.
    pub round_ms: u64,
}

impl BlockTiming {
    /// Combines the facts of the consensus with the facts of the client.
    pub fn of(consensus: &ConsensusFacts, pace: ClientPace) -> Self {
        let period_ms = match pace.block_period_ms {
            Some(0) if consensus.kind == "clique" => 0,
            period => consensus.block_period_ms.max(period.unwrap_or_default()),
        };
        let longest = consensus.empty_block_period_ms.max(pace.longest_period_ms);
        let on_demand = period_ms == 0 || consensus.kind == "raft";
        let round_ms = consensus.request_timeout_ms.max(pace.request_timeout_ms);
        Self {
            period_ms,
            idle_period_ms: (!on_demand).then(|| period_ms.max(longest.unwrap_or_default())),
            round_ms: round_ms.unwrap_or(DEFAULT_ROUND_MS),
        }
    }

    /// Whether the chain produces blocks at the same rate with and without transactions.
    pub fn is_regular(&self) -> bool {
        self.idle_period_ms == Some(self.period_ms)
    }

    /// Returns the time between the blocks that a check can wait for without sending a transaction. Returns `None` if an idle chain
    /// produces no blocks, or delays them for long.
    pub fn steady_period_ms(&self) -> Option<u64> {
        self.idle_period_ms
            .filter(|idle| self.is_regular() || *idle <= MAX_AWAITED_IDLE_MS)
    }

    /// Returns the longest time until a block follows a new transaction. While GoQuorum is delaying an empty block, it can need one round
    /// to notice the transaction.
    pub fn pending_period_ms(&self) -> u64 {
        let delayed = self.period_ms.saturating_add(self.round_ms);
        self.idle_period_ms
            .map_or(self.period_ms, |idle| idle.min(delayed))
    }

    /// Returns the longest time that a healthy chain may go without a new block. Returns `None` if no block is expected. Set `pending` to
    /// true if transactions are waiting. The parameter `down` is the number of stopped validators. The result includes one extra consensus
    /// round per stopped validator, and always at least one extra round.
    pub fn max_gap_ms(&self, pending: bool, down: usize) -> Option<u64> {
        let period = if pending {
            self.pending_period_ms()
        } else {
            self.idle_period_ms?
        };
        let rounds = (1_u64 << down.clamp(1, 16)) - 1;
        let margin = self.round_ms / 2;
        let round_changes = self.round_ms.saturating_mul(rounds);
        Some(period.saturating_add(round_changes).saturating_add(margin))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn timing(kind: &str, options: &Value) -> BlockTiming {
        let consensus = json!({"kind": kind, "blockPeriodMs": 5000, "identity": "node", "members": [],
            "genesis": {"difficulty": "0x1", "mixHash": "0x0", "extraData": "0x"}});
        let pace = ClientPace::of_options(options).unwrap();
        BlockTiming::of(&serde_json::from_value(consensus).unwrap(), pace)
    }

    fn imported(config: &Value) -> Value {
        json!({"genesis": json!({"config": config}).to_string()})
    }

    #[test]
    fn each_validator_that_is_down_can_cost_a_longer_round() {
        let regular = timing("qbft", &json!({}));
        let gaps = [0, 1, 2].map(|down| regular.max_gap_ms(false, down));
        assert_eq!(gaps, [Some(20_000), Some(20_000), Some(40_000)]);
    }

    #[test]
    fn a_short_empty_block_period_keeps_the_checks_of_a_regular_chain() {
        let regular = timing("qbft", &json!({}));
        let short = BlockTiming {
            period_ms: 1000,
            ..regular
        };
        assert_eq!(short.steady_period_ms(), Some(5000));
        for pending in [false, true] {
            assert_eq!(short.max_gap_ms(pending, 1), Some(20_000));
        }
        let long = BlockTiming {
            idle_period_ms: Some(60_000),
            ..short
        };
        assert_eq!(long.steady_period_ms(), None);
    }

    #[test]
    fn an_imported_genesis_file_and_transitions_set_the_timing() {
        let qbft = json!({"qbft": {"EmptyBlockPeriodSeconds": 600, "requesttimeoutseconds": 20}});
        let slow = timing("qbft", &imported(&qbft));
        assert_eq!(slow.max_gap_ms(false, 0), Some(630_000));
        assert_eq!(slow.max_gap_ms(true, 0), Some(55_000));
        let later = json!({"transitions": [{"block": 9, "blockPeriod": 8, "emptyBlockPeriod": 0}]});
        assert_eq!(timing("qbft", &later).idle_period_ms, Some(8000));
    }

    #[test]
    fn a_chain_without_empty_blocks_owes_a_block_only_for_pending_transactions() {
        let clique = timing("clique", &imported(&json!({"clique": {"period": 0}})));
        for on_demand in [clique, timing("raft", &json!({}))] {
            assert_eq!(on_demand.max_gap_ms(false, 0), None);
            assert!(on_demand.max_gap_ms(true, 0).is_some());
        }
    }
}
