//! Rules that change at a later block: the option `transitions` of clients, and how it gets into a genesis file.
//!
//! The genesis file of a chain is made once. Each client adds the transitions to a copy of its configuration, in its own form, and
//! its nodes read that copy. The hash of block 0 covers no configuration, so the chain stays the same one.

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

/// A larger genesis file is rewritten without indentation, which could make it exceed the size limit of a rendered file.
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

/// Rules that change at a block. What is absent stays as it was.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Transition {
    /// The first block under the new rules; 0 if the transition has a time.
    pub block: u64,
    /// The timestamp from which blocks use the new rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<u64>,
    /// Seconds between two blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub block_period: Option<u64>,
    /// Seconds between two blocks of which the second is empty; 0 makes empty blocks as often as others.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub empty_block_period: Option<u64>,
    /// The least gas limit of a block.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gas_limit: Option<u64>,
    /// The largest contract, in units of 1024 bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contract_size: Option<u64>,
    /// Another consensus.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consensus: Option<String>,
    /// Address of the contract that says who the validators are.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validator_contract: Option<String>,
}

/// The option, as it stands among those of a client.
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

    /// The keys that are set, each with what it changes in words.
    pub fn rules(&self) -> Vec<(&'static str, String)> {
        let all = [
            (
                "blockPeriod",
                self.block_period.map(|it| format!("a block every {it} s")),
            ),
            (
                "emptyBlockPeriod",
                self.empty_block_period.map(|it| match it {
                    0 => "empty blocks at the normal block period".to_owned(),
                    seconds => format!("an empty block every {seconds} s"),
                }),
            ),
            (
                "gasLimit",
                self.gas_limit
                    .map(|it| format!("a gas limit of at least {it}")),
            ),
            (
                "contractSize",
                self.contract_size
                    .map(|it| format!("contracts of up to {it} KiB")),
            ),
            (
                "consensus",
                self.consensus.as_ref().map(|it| format!("consensus {it}")),
            ),
            (
                "validatorContract",
                self.validator_contract
                    .as_ref()
                    .map(|it| format!("validators from contract {it}")),
            ),
        ];
        all.into_iter()
            .filter_map(|(name, text)| Some((name, text?)))
            .collect()
    }
}

/// The schema of the option. One for all clients: each refuses by name what it does not know.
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

/// The transitions among a client's options, in the order of their starts. Nothing when the option is not set: a chain that never
/// had one is rendered as if there were no such option.
pub fn read(options: &Value) -> Result<Option<Vec<Transition>>, Diagnostics> {
    if options.is_null() {
        return Ok(None);
    }
    let given = Given::deserialize(options).map_err(fault_at("transitions", PATH))?;
    let Some(mut all) = given.transitions else {
        return Ok(None);
    };
    if all.iter().any(|it| (it.block > 0) == it.time.is_some()) {
        let message = "a transition must have either `block` or `time`";
        return Err(refuse("transitions", PATH, message));
    }
    all.sort_by_key(Transition::start);
    let mut starts = BTreeSet::new();
    match all.iter().find(|it| !starts.insert(it.start())) {
        None => Ok(Some(all)),
        Some(twice) => Err(refuse_with(
            "transitions",
            PATH,
            format!("duplicate transition at {}", twice.start()),
            "merge the entries: one transition can change several rules",
        )),
    }
}

/// The transitions of this call.
pub fn of(at: &CallContext<'_>) -> Result<Option<Vec<Transition>>, Diagnostics> {
    let options: Value = at.options()?;
    read(&options)
}

/// A genesis file with a changed `config`. Its block is checked to be the same.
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

/// Whether a number is no whole one of 64 bits, and so is rounded when it is read.
fn has_inexact_number(value: &Value) -> bool {
    match value {
        Value::Number(number) => number.is_f64(),
        Value::Array(all) => all.iter().any(has_inexact_number),
        Value::Object(all) => all.values().any(has_inexact_number),
        _ => false,
    }
}

/// Takes a value out of an object whose names clients read without regard to case.
pub fn take(object: &mut Map<String, Value>, name: &str) -> Option<Value> {
    let key = object
        .keys()
        .find(|key| key.eq_ignore_ascii_case(name))
        .cloned()?;
    object.remove(&key)
}

/// Takes a list out of an object, as [`take`]; an empty one when there is none.
pub fn take_list(object: &mut Map<String, Value>, name: &str) -> Vec<Value> {
    match take(object, name) {
        Some(Value::Array(list)) => list,
        _ => Vec::new(),
    }
}

/// The block of an entry in a client's own list of transitions.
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
        let blocks: Vec<u64> = all.iter().map(|it| it.block).collect();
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
