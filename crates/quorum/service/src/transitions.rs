//! The clients' `transitions` option, which changes rules at a later block by extending the genesis file.
//!
//! A chain's genesis file is generated only once. Each client plugin adds the transitions to a copy, in the client's own format, and
//! the nodes read that copy. The hash of block 0 does not cover the configuration, so the chain's identity does not change.

use std::collections::BTreeSet;
use std::fmt;

use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::genesis::besu;
use quorum_formats::genesis::block::Block;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::fault::{at as fault_at, refuse, refuse_with};

/// The path of the option.
pub const PATH: &str = "/transitions";

/// The file that nodes read in place of the genesis file.
pub const FILE: &str = "genesis-with-transitions.json";

/// The earliest time that options accept, in seconds since 1970. Besu would read a small number as a block number.
pub const FIRST_TIME: u64 = 1_500_000_000;

/// The largest genesis file that is rewritten with indentation. Indenting a larger file could exceed the size limit of a rendered file.
const MAX_INDENTED_BYTES: usize = 4 << 20;

/// When a transition activates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Start {
    /// At a block number.
    Block(u64),
    /// At a time, in seconds since 1970.
    Time(u64),
}

impl fmt::Display for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Block(block) => write!(f, "block {block}"),
            Self::Time(time) => write!(f, "time {time}"),
        }
    }
}

/// Rules that change at a block. A field that is `None` keeps its previous value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Transition {
    /// The first block that uses the new rules. It is 0 if the transition activates at a time instead of a block number.
    pub block: u64,
    /// The timestamp from which blocks use the new rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<u64>,
    /// Seconds between two blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub block_period: Option<u64>,
    /// Seconds before an empty block is produced. 0 uses the normal block period.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub empty_block_period: Option<u64>,
    /// The minimum gas limit of a block.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gas_limit: Option<u64>,
    /// The contract size limit, in units of 1024 bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contract_size: Option<u64>,
    /// The consensus to switch to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consensus: Option<String>,
    /// The address of the contract that manages the validators.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validator_contract: Option<String>,
}

/// The `transitions` key of a client's options.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Given {
    transitions: Option<Vec<Transition>>,
}

impl Transition {
    /// When the transition activates.
    pub fn start(&self) -> Start {
        self.time.map_or(Start::Block(self.block), Start::Time)
    }

    /// Returns the names of the settings that this transition changes, each with a description of the change.
    pub fn rules(&self) -> Vec<(&'static str, String)> {
        let all = [
            (
                "blockPeriod",
                self.block_period
                    .map(|seconds| format!("a block every {seconds} s")),
            ),
            (
                "emptyBlockPeriod",
                self.empty_block_period.map(|period| match period {
                    0 => "empty blocks at the normal block period".to_owned(),
                    seconds => format!("an empty block every {seconds} s"),
                }),
            ),
            (
                "gasLimit",
                self.gas_limit
                    .map(|limit| format!("a gas limit of at least {limit}")),
            ),
            (
                "contractSize",
                self.contract_size
                    .map(|size| format!("contracts of up to {size} KiB")),
            ),
            (
                "consensus",
                self.consensus
                    .as_ref()
                    .map(|kind| format!("consensus {kind}")),
            ),
            (
                "validatorContract",
                self.validator_contract
                    .as_ref()
                    .map(|address| format!("validators from contract {address}")),
            ),
        ];
        all.into_iter()
            .filter_map(|(name, text)| Some((name, text?)))
            .collect()
    }
}

/// Returns the schema of the option. All clients share it, and each client rejects the keys that it does not support.
pub fn schema() -> Value {
    let most = 9_007_199_254_740_991_u64;
    let number = |least: u64, most: u64, description: &str| json!({"type": "integer", "minimum": least, "maximum": most, "description": description});
    json!({
        "type": "array",
        "x-chain-shared": true,
        "items": {
            "type": "object", "additionalProperties": false, "minProperties": 2,
            "properties": {
                "block": number(1, most, "first block that uses the new rules"),
                "time": number(FIRST_TIME, most, "Unix time from which the new rules apply; replaces `block` on Besu with Shanghai and later"),
                "blockPeriod": number(1, 86400, "seconds between blocks"),
                "emptyBlockPeriod": number(0, 86400, "seconds before an empty block is produced; 0 uses the block period"),
                "gasLimit": number(5000, most, "minimum block gas limit"),
                "contractSize": number(24, 128, "maximum contract size in KiB"),
                "consensus": {"type": "string", "enum": ["qbft"], "description": "consensus that an istanbul chain switches to"},
                "validatorContract": {
                    "type": "string", "pattern": "^0x[0-9a-fA-F]{40}$",
                    "description": "address of the contract that lists the validators",
                },
            },
        },
        "description": "rule changes at future blocks or times, such as [{\"block\": 5000, \"blockPeriod\": 2}]; keep active transitions in the list",
    })
}

/// Parses the transitions in a client's options, sorted by activation block or time. Returns `None` if the option is not set.
pub fn read(options: &Value) -> Result<Option<Vec<Transition>>, Diagnostics> {
    if options.is_null() {
        return Ok(None);
    }
    let given = Given::deserialize(options).map_err(fault_at("transitions", PATH))?;
    let Some(mut all) = given.transitions else {
        return Ok(None);
    };
    if all
        .iter()
        .any(|transition| (transition.block > 0) == transition.time.is_some())
    {
        let message = "a transition must have either `block` or `time`";
        return Err(refuse("transitions", PATH, message));
    }
    all.sort_by_key(Transition::start);
    let mut starts = BTreeSet::new();
    match all
        .iter()
        .find(|transition| !starts.insert(transition.start()))
    {
        None => Ok(Some(all)),
        Some(twice) => Err(refuse_with(
            "transitions",
            PATH,
            format!("duplicate transition at {}", twice.start()),
            "merge the entries: one transition can change several rules",
        )),
    }
}

/// Parses the transitions in the options of this call.
pub fn of(at: &CallContext<'_>) -> Result<Option<Vec<Transition>>, Diagnostics> {
    let options: Value = at.options()?;
    read(&options)
}

/// Applies `change` to the `config` of a genesis file, and verifies that block 0 is unchanged.
pub fn with_config(
    text: &str,
    change: impl FnOnce(&mut Map<String, Value>) -> Result<(), Diagnostics>,
) -> Result<String, Diagnostics> {
    let mut file: Value = serde_json::from_str(text).map_err(fault_at("genesis", PATH))?;
    if has_inexact_number(&file) {
        let message = "cannot add a transition or fork: the genesis file has a number that would lose precision when rewritten";
        return Err(refuse("genesis", PATH, message));
    }
    let mut entries = file.as_object_mut().into_iter().flatten();
    let config = entries.find(|(key, _)| key.eq_ignore_ascii_case("config"));
    let Some(config) = config.and_then(|(_, value)| value.as_object_mut()) else {
        return Err(refuse("genesis", PATH, "the genesis file has no `config`"));
    };
    change(config)?;
    let changed = if text.len() > MAX_INDENTED_BYTES {
        format!("{file}\n")
    } else {
        format!("{file:#}\n")
    };
    drop(file);
    let block = |text: &str| {
        let block = besu::parse(text).or_else(|_| Block::parse(text));
        block.map_err(fault_at("genesis", PATH))
    };
    if block(text)? != block(&changed)? {
        let message = "cannot add a transition or fork: the genesis file lists an account twice, and rewriting the file would change block 0";
        return Err(refuse("genesis", PATH, message));
    }
    Ok(changed)
}

/// Returns whether `value` contains a number that is not a 64-bit integer, and may therefore have been rounded during parsing.
fn has_inexact_number(value: &Value) -> bool {
    match value {
        Value::Number(number) => number.is_f64(),
        Value::Array(all) => all.iter().any(has_inexact_number),
        Value::Object(all) => all.values().any(has_inexact_number),
        _ => false,
    }
}

/// Removes a key from `object` and returns its value. Like the clients, it ignores the case of the key.
pub fn take(object: &mut Map<String, Value>, name: &str) -> Option<Value> {
    let key = object
        .keys()
        .find(|key| key.eq_ignore_ascii_case(name))
        .cloned()?;
    object.remove(&key)
}

/// Like [`take`], but for a list. Returns an empty list if the key is missing.
pub fn take_list(object: &mut Map<String, Value>, name: &str) -> Vec<Value> {
    match take(object, name) {
        Some(Value::Array(list)) => list,
        _ => Vec::new(),
    }
}

/// Returns the block number of an entry in a client's native transition list.
pub fn block_of(entry: &Value) -> u64 {
    let mut all = entry.as_object().into_iter().flatten();
    all.find(|(key, _)| key.eq_ignore_ascii_case("block"))
        .and_then(|(_, block)| block.as_u64())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transitions_come_in_the_order_of_their_blocks_and_none_twice() {
        let options = json!({"transitions": [{"block": 9, "gasLimit": 5000}, {"block": 5, "blockPeriod": 2}]});
        let all = read(&options).unwrap().unwrap();
        let blocks: Vec<u64> = all.iter().map(|transition| transition.block).collect();
        assert_eq!(blocks, [5, 9]);
        assert_eq!(
            all[0].rules(),
            [("blockPeriod", "a block every 2 s".to_owned())]
        );
        let twice = json!({"transitions": [{"block": 5, "gasLimit": 5000}, {"block": 5, "blockPeriod": 2}]});
        let fault = read(&twice).unwrap_err();
        assert_eq!(fault[0].message, "duplicate transition at block 5");
        for entry in [
            json!({"blockPeriod": 2}),
            json!({"block": 5, "time": FIRST_TIME}),
        ] {
            assert!(read(&json!({"transitions": [entry]})).is_err());
        }
    }

    #[test]
    fn an_option_that_is_not_set_is_told_from_an_empty_list() {
        assert_eq!(read(&json!({"chainId": 7})).unwrap(), None);
        assert_eq!(read(&Value::Null).unwrap(), None);
        assert_eq!(read(&json!({"transitions": []})).unwrap(), Some(Vec::new()));
    }

    #[test]
    fn a_genesis_file_keeps_its_block() {
        let file = |number: &str| {
            format!(
                r#"{{"Config": {{"chainId": 7, "big": {number}}}, "alloc": {{}}, "difficulty": "0x1", "gasLimit": "0x1"}}"#
            )
        };
        let changed = with_config(&file("1"), |config| {
            assert_eq!(take(config, "chainid"), Some(json!(7)));
            config.insert("transitions".to_owned(), json!([]));
            Ok(())
        });
        let changed: Value = serde_json::from_str(&changed.unwrap()).unwrap();
        assert_eq!(changed["Config"], json!({"big": 1, "transitions": []}));
        let rounded = with_config(&file("58750000000000000000000"), |_| Ok(()));
        assert!(
            rounded.unwrap_err()[0]
                .message
                .contains("would lose precision")
        );
        assert!(with_config("{}", |_| Ok(())).is_err());
    }
}
