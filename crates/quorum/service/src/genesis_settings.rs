//! The consensus settings of an imported genesis file. Nodes follow the file, so its settings replace the options of the consensus.

use chain_plugin_sdk::descriptor::{Budget, Phase};
use chain_plugin_sdk::{CallContext, Diagnostics, warning};
use quorum_formats::genesis::besu::setting;
use quorum_formats::genesis::block::File;
use quorum_formats::genesis::consensus::EPOCH;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::bft::BLOCK_PERIOD;
use crate::facts::{ConsensusFacts, ProposerPolicy, known};
use crate::member::MILLIS_PER_SECOND;
use crate::transitions::block_of;
use crate::{CLIENT, Nodes};

/// The default of the option `requestTimeout`, and of GoQuorum, in seconds.
const REQUEST_TIMEOUT: u64 = 10;

/// The consensus settings of an imported genesis file, as the client plugin publishes them for each node.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Imported {
    /// `None` if the genesis file is generated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub genesis_settings: Option<Settings>,
}

/// The consensus settings that apply after the last transition in the genesis file. Times are in seconds. If a field is `None`, the value
/// of the corresponding consensus option is used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Settings {
    /// The time between two blocks.
    pub block_period: Option<u64>,
    /// The time before an empty block, if it is longer than the block period.
    pub empty_block_period: Option<u64>,
    /// The length of the first round.
    pub request_timeout: Option<u64>,
    /// The number of blocks after which pending votes are discarded.
    pub epoch_length: Option<u64>,
    /// How the proposer is chosen.
    pub proposer_policy: Option<ProposerPolicy>,
}

/// The JSON objects of a genesis file that set consensus rules. The first is the consensus section of `config`, such as `qbft`. The rest
/// are the transitions of that consensus.
struct Rules<'a>(Vec<&'a Value>);

impl<'a> Rules<'a> {
    fn new(first: &'a Value, transitions: Option<&'a Value>) -> Self {
        let later = transitions.and_then(Value::as_array).into_iter().flatten();
        let mut all: Vec<&Value> = std::iter::once(first).chain(later).collect();
        all.sort_by_key(|rules| block_of(rules));
        Self(all)
    }

    /// Returns every value that the genesis file gives to the setting `key`, starting with the last transition.
    fn values(&self, key: &str) -> impl Iterator<Item = u64> {
        let values = self
            .0
            .iter()
            .rev()
            .filter_map(move |rules| setting(rules, key));
        values.filter_map(|value| value.as_u64().or_else(|| value.as_str()?.parse().ok()))
    }

    /// Returns the latest nonzero value of a setting. Use it for settings in which 0 means "unchanged".
    fn positive(&self, key: &str) -> Option<u64> {
        self.values(key).find(|value| *value > 0)
    }

    fn empty_block_period(&self, keys: &[&str], block_period: u64) -> Option<u64> {
        let latest = keys.iter().find_map(|key| self.values(key).next());
        latest.filter(|seconds| *seconds > block_period)
    }
}

impl Imported {
    /// Extracts the settings from the client option `genesis`, using the parser function `read`. Ignores an invalid file, because the
    /// client plugin reports that error when it configures the chain.
    pub fn of(genesis: Option<&str>, read: fn(&Value) -> Option<Settings>) -> Self {
        let file = genesis.and_then(|text| File::fields(text).ok());
        Self {
            genesis_settings: file.and_then(|file| read(setting(&file, "config")?)),
        }
    }
}

impl Settings {
    /// Reads the `config` of a Besu genesis file.
    pub fn of_besu(config: &Value) -> Option<Self> {
        let (kind, first) = ["qbft", "ibft2"]
            .into_iter()
            .find_map(|kind| Some((kind, setting(config, kind)?)))?;
        let rules = Rules::new(
            first,
            setting(config, "transitions").and_then(|all| setting(all, kind)),
        );
        let period = rules.positive("blockperiodseconds").unwrap_or(1);
        let empty_keys = ["emptyblockperiodseconds", "xemptyblockperiodseconds"];
        Some(Self {
            block_period: Some(period),
            empty_block_period: rules.empty_block_period(&empty_keys, period),
            request_timeout: rules.positive("requesttimeoutseconds"),
            epoch_length: rules.positive("epochlength").or(Some(EPOCH)),
            proposer_policy: Some(ProposerPolicy::RoundRobin),
        })
    }

    /// Reads the `config` of a GoQuorum genesis file.
    pub fn of_goquorum(config: &Value) -> Option<Self> {
        if let Some(clique) = setting(config, "clique") {
            let rules = Rules::new(clique, None);
            return Some(Self {
                block_period: rules.values("period").next().or(Some(0)),
                epoch_length: rules.positive("epoch").or(Some(EPOCH)),
                ..Self::default()
            });
        }
        let policy = |rules: &Rules<'_>| match rules.positive("policy") {
            Some(_) => ProposerPolicy::Sticky,
            None => ProposerPolicy::RoundRobin,
        };
        // Handle the `istanbul` section separately. With that section, GoQuorum takes the block period and the round timeout from
        // command-line flags.
        if let Some(istanbul) = setting(config, "istanbul") {
            let rules = Rules::new(istanbul, None);
            return Some(Self {
                epoch_length: rules.positive("epoch").or(Some(EPOCH)),
                proposer_policy: Some(policy(&rules)),
                ..Self::default()
            });
        }
        let transitions = setting(config, "transitions");
        let first = setting(config, "ibft").or_else(|| setting(config, "qbft"));
        let first = first.or_else(|| {
            transitions?
                .get(0)
                .filter(|first| setting(first, "algorithm").is_some())
        })?;
        let rules = Rules::new(first, transitions);
        let period = rules.positive("blockperiodseconds").unwrap_or(BLOCK_PERIOD);
        Some(Self {
            block_period: Some(period),
            empty_block_period: rules.empty_block_period(&["emptyblockperiodseconds"], period),
            request_timeout: rules
                .positive("requesttimeoutseconds")
                .or(Some(REQUEST_TIMEOUT)),
            epoch_length: rules.positive("epochlength").or(Some(EPOCH)),
            proposer_policy: Some(policy(&rules)),
        })
    }

    /// Writes the settings into `facts`. Returns a warning for each option that the user set to another value.
    fn apply(self, facts: &mut ConsensusFacts) -> Diagnostics {
        let mut warnings = Vec::new();
        let mut replace =
            |option: &str, given: Option<u64>, default: Option<u64>, of_file: Option<u64>| {
                if given.is_some() && given != default && given != of_file {
                    let value =
                        of_file.map_or_else(|| "none".to_owned(), |value| value.to_string());
                    warnings.push(ignored(option, &format!("the genesis file sets {value}")));
                }
                of_file
            };
        let seconds = |millis: u64| millis / MILLIS_PER_SECOND;
        let millis = |seconds: u64| seconds.saturating_mul(MILLIS_PER_SECOND);
        if let Some(period) = self.block_period {
            replace(
                "blockPeriod",
                Some(seconds(facts.block_period_ms)),
                Some(BLOCK_PERIOD),
                Some(period),
            );
            facts.block_period_ms = millis(period);
            let given = facts.empty_block_period_ms.map(seconds);
            facts.empty_block_period_ms = replace(
                "emptyBlockPeriod",
                given,
                Some(period),
                self.empty_block_period,
            )
            .map(millis);
        }
        if self.request_timeout.is_some() {
            let given = facts.request_timeout_ms.map(seconds);
            facts.request_timeout_ms = replace(
                "requestTimeout",
                given,
                Some(REQUEST_TIMEOUT),
                self.request_timeout,
            )
            .map(millis);
        }
        if self.epoch_length.is_some() {
            facts.epoch_length = replace(
                "epochLength",
                facts.epoch_length,
                Some(EPOCH),
                self.epoch_length,
            );
        }
        if let Some(policy) = self.proposer_policy {
            if facts.proposer_policy == Some(ProposerPolicy::Sticky)
                && policy != ProposerPolicy::Sticky
            {
                warnings.push(ignored(
                    "proposerPolicy",
                    "the genesis file sets round-robin",
                ));
            }
            facts.proposer_policy = Some(policy);
        }
        warnings
    }
}

/// Returns resource budgets that let a client plugin hash and rewrite a 32 MiB genesis file.
pub fn budget() -> [(Phase, Budget); 3] {
    [Phase::Provision, Phase::Configure, Phase::Render].map(|phase| {
        let memory_mib = if phase == Phase::Provision { 512 } else { 1024 };
        (
            phase,
            Budget {
                memory_mib,
                seconds: 60,
            },
        )
    })
}

/// The warning about an option that an imported genesis file overrides.
pub fn ignored(option: &str, reason: &str) -> chain_plugin_sdk::Diagnostic {
    let message = format!("option `{option}` has no effect: {reason}");
    warning("genesis", &format!("/{option}"), message)
        .hint("remove the option, or change the genesis file before you create the chain")
}

/// Overwrites the consensus settings in `facts` with the values from the imported genesis file. Returns a warning for each option that the
/// file overrides.
pub fn adopt(nodes: &Nodes, at: &CallContext<'_>, facts: &mut ConsensusFacts) -> Diagnostics {
    let imported = nodes
        .own()
        .next()
        .and_then(|node| known::<Imported>(at.host, &node.id, CLIENT));
    let settings = imported.and_then(|imported| imported.genesis_settings);
    settings
        .map(|settings| settings.apply(facts))
        .unwrap_or_default()
}

/// Derives a chain ID from the name of a chain.
pub fn default_chain_id(name: &str) -> u64 {
    // FNV-1a is short and stable. The ID does not have to withstand an attack.
    let hash = name.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    1_000_000 + hash % 2_000_000_000
}

/// Returns a warning if the option `chainId` is ignored, because another party's genesis block has a different chain ID.
pub fn ignored_chain_id(option: Option<u64>, actual: u64) -> Option<chain_plugin_sdk::Diagnostic> {
    let option = option.filter(|option| *option != actual)?;
    let message = format!(
        "the option `chainId` is {option}, but the shared chain has the ID {actual}, which clients must use"
    );
    Some(chain_plugin_sdk::warning("chain-id", "/chainId", message))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn facts(block_period_ms: u64) -> ConsensusFacts {
        let facts = json!({"kind": "qbft", "blockPeriodMs": block_period_ms, "requestTimeoutMs": 10_000, "epochLength": EPOCH,
            "identity": "node", "members": [], "genesis": {"difficulty": "0x1", "mixHash": "0x0", "extraData": "0x"}});
        serde_json::from_value(facts).unwrap()
    }

    #[test]
    fn the_file_replaces_defaults_silently_and_other_values_with_a_warning() {
        let config = json!({"qbft": {"blockPeriodSeconds": 2, "emptyblockperiodseconds": 97, "epochlength": 9000}});
        let settings = Settings::of_goquorum(&config).unwrap();
        let mut adopted = facts(5000);
        assert!(settings.apply(&mut adopted).is_empty());
        assert_eq!(
            (
                adopted.block_period_ms,
                adopted.empty_block_period_ms,
                adopted.epoch_length
            ),
            (2000, Some(97_000), Some(9000))
        );
        let warnings = settings.apply(&mut facts(3000));
        assert_eq!(
            warnings[0].message,
            "option `blockPeriod` has no effect: the genesis file sets 2"
        );
    }

    #[test]
    fn each_client_has_its_own_defaults_and_transitions() {
        let period = |settings: Option<Settings>| settings.unwrap().block_period;
        assert_eq!(period(Settings::of_besu(&json!({"ibft2": {}}))), Some(1));
        assert_eq!(
            period(Settings::of_besu(
                &json!({"qbft": {"blockperiodseconds": "4"}})
            )),
            Some(4)
        );
        assert_eq!(period(Settings::of_goquorum(&json!({"ibft": {}}))), Some(5));
        assert_eq!(
            period(Settings::of_goquorum(&json!({"istanbul": {}}))),
            None
        );
        assert_eq!(
            period(Settings::of_goquorum(&json!({"clique": {}}))),
            Some(0)
        );
        let later =
            json!([{"block": 9, "blockperiodseconds": 7}, {"block": 20, "blockperiodseconds": 0}]);
        assert_eq!(
            period(Settings::of_goquorum(
                &json!({"qbft": {}, "transitions": later})
            )),
            Some(7)
        );
        assert_eq!(Settings::of_goquorum(&json!({"chainId": 1})), None);
    }
}
