//! Finds values in the `config` of a genesis file that prevent Besu from starting or from producing blocks. The rules follow
//! `JsonGenesisConfigOptions`, `JsonBftConfigOptions`, `BftFork` and the fork schedules of Besu 26.8.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Diagnostic, Diagnostics, warning};
use quorum_formats::genesis::besu::{padded, setting};
use quorum_service::fault::refuse;
use serde_json::Value;

use crate::existing_genesis::PATH;

/// How Besu reads a value.
#[derive(Clone, Copy)]
enum Format {
    /// A JSON number within these bounds. Besu drops a fraction.
    Number(i64, i64),
    Period,
    Gas,
    Wei,
    Address,
    Addresses,
    Beneficiary,
    Boolean,
    Text,
    Object,
    Objects,
}

const MAX_INT: i64 = 0x7fff_ffff;
const INT: Format = Format::Number(-MAX_INT - 1, MAX_INT);
const LONG: Format = Format::Number(i64::MIN, i64::MAX);
const POSITIVE_LONG: Format = Format::Number(1, i64::MAX);

/// Pairs of a value format and the JSON keys that must have this format.
type Keys = &'static [(Format, &'static str)];

/// The forks in the order in which they must activate. Besu checks that order even between a timestamp and a block number.
const FORKS: &str = "homesteadBlock eip150Block eip158Block byzantiumBlock constantinopleBlock petersburgBlock \
    constantinopleFixBlock istanbulBlock muirGlacierBlock berlinBlock londonBlock arrowGlacierBlock grayGlacierBlock \
    mergeNetSplitBlock shanghaiTime cancunTime pragueTime osakaTime bpo1Time bpo2Time bpo3Time bpo4Time bpo5Time \
    amsterdamTime futureEipsTime experimentalEipsTime";

const CONFIG: Keys = &[
    (Format::Number(0, i64::MAX), FORKS),
    (LONG, "daoForkBlock"),
    (INT, "contractSizeLimit evmStackSize"),
    (Format::Boolean, "zeroBaseFee fixedBaseFee"),
    (Format::Text, "ecCurve"),
    (
        Format::Object,
        "qbft ibft2 transitions discovery checkpoint blobSchedule",
    ),
];

/// The JSON keys that are valid both in the consensus section of a genesis file (such as `qbft`) and in a transition.
const CHANGEABLE: Keys = &[
    (Format::Period, "blockperiodseconds"),
    (INT, "emptyblockperiodseconds xemptyblockperiodseconds"),
    (LONG, "xblockperiodmilliseconds"),
    (Format::Gas, "pertxgaslimit"),
    (Format::Wei, "blockreward"),
    (Format::Beneficiary, "miningbeneficiary"),
    (Format::Address, "validatorcontractaddress"),
];

const CONSENSUS: Keys = &[
    (Format::Number(1, MAX_INT), "requesttimeoutseconds"),
    (POSITIVE_LONG, "epochlength"),
    (Format::Number(0, MAX_INT), "messagequeuelimit"),
    (
        INT,
        "gossipedhistorylimit duplicatemessagelimit futuremessageslimit futuremessagesmaxdistance",
    ),
];

const TRANSITION: Keys = &[
    (POSITIVE_LONG, "block"),
    (Format::Addresses, "validators"),
    (Format::Text, "validatorselectionmode"),
];

/// The integer part of a JSON number.
fn number(value: &Value) -> Option<i64> {
    value
        .as_i64()
        .or_else(|| value.as_f64()?.trunc().to_string().parse().ok())
}

/// An integer with or without quotes.
fn integer(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| value.as_str()?.parse().ok())
}

fn is_amount(text: &str) -> bool {
    match text.strip_prefix("0x") {
        Some(digits) => digits.bytes().all(|digit| digit.is_ascii_hexdigit()),
        None => !text.is_empty() && text.bytes().all(|digit| digit.is_ascii_digit()),
    }
}

fn is_address(value: &Value) -> bool {
    value.as_str().and_then(padded::<20>).is_some()
}

fn is_beneficiary(text: &str) -> bool {
    text.is_empty() || (text.trim_start_matches("0x").len() == 40 && padded::<20>(text).is_some())
}

impl Format {
    /// Describes the expected format if `value` does not match it.
    fn mismatch(self, value: &Value) -> Option<String> {
        let text = value.as_str();
        let is_list_of = |is_item: fn(&Value) -> bool| {
            value
                .as_array()
                .is_some_and(|items| items.iter().all(is_item))
        };
        let (fits, expected) = match self {
            Self::Number(min, max) => {
                let fits = number(value).is_some_and(|found| (min..=max).contains(&found));
                return (!fits)
                    .then(|| format!("an integer from {} to {max}, without quotes", min.max(0)));
            }
            Self::Period => (
                integer(value).is_some_and(|seconds| (1..=MAX_INT).contains(&seconds)),
                "an integer from 1 to 2147483647",
            ),
            Self::Gas => (
                value.is_i64() || text.is_some_and(is_amount),
                "a decimal or hex integer",
            ),
            Self::Wei => (
                text.is_some_and(is_amount),
                "a decimal or hex integer in quotes",
            ),
            Self::Address => (is_address(value), "an address"),
            Self::Addresses => (is_list_of(is_address), "a list of addresses"),
            Self::Beneficiary => (
                text.map(str::trim).is_some_and(is_beneficiary),
                "an address with 40 hex digits",
            ),
            Self::Boolean => (value.is_boolean(), "true or false, without quotes"),
            Self::Text => (value.is_string(), "a string"),
            Self::Object => (value.is_object(), "an object"),
            Self::Objects => (is_list_of(Value::is_object), "a list of objects"),
        };
        (!fits).then(|| expected.to_owned())
    }
}

fn invalid(path: &str, expected: &str) -> Diagnostics {
    let message = format!("the genesis file has an invalid `{path}`: Besu requires {expected}");
    refuse("genesis", PATH, message)
}

fn check_keys(object: &Value, path: &str, keys: &[(Format, &str)]) -> Result<(), Diagnostics> {
    for (format, names) in keys {
        for name in names.split_whitespace() {
            if let Some(expected) = setting(object, name).and_then(|value| format.mismatch(value)) {
                return Err(invalid(&format!("{path}.{name}"), &expected));
            }
        }
    }
    Ok(())
}

fn transitions<'a>(config: &'a Value, kind: &str) -> &'a [Value] {
    let list = setting(config, "transitions").and_then(|lists| setting(lists, kind)?.as_array());
    list.map(Vec::as_slice).unwrap_or_default()
}

/// Refuses the first value that Besu cannot use.
pub fn check(config: &Value) -> Result<(), Diagnostics> {
    check_keys(config, "config", CONFIG)?;
    check_fork_order(config)?;
    for kind in ["qbft", "ibft2"] {
        if let Some(rules) = setting(config, kind) {
            check_keys(
                rules,
                &format!("config.{kind}"),
                &[CHANGEABLE, CONSENSUS].concat(),
            )?;
            check_transitions(config, kind)?;
        }
    }
    Ok(())
}

fn check_fork_order(config: &Value) -> Result<(), Diagnostics> {
    let forks = FORKS
        .split_whitespace()
        .filter_map(|fork| Some((fork, number(setting(config, fork)?)?)));
    for ((previous, earliest), (fork, start)) in forks.clone().zip(forks.skip(1)) {
        let expected = if (previous, fork) == ("petersburgBlock", "constantinopleFixBlock") {
            format!("either this key or `{previous}`")
        } else if start < earliest {
            format!("at least {earliest}, the value of `{previous}`")
        } else {
            continue;
        };
        return Err(invalid(&format!("config.{fork}"), &expected));
    }
    Ok(())
}

fn check_transitions(config: &Value, kind: &str) -> Result<(), Diagnostics> {
    if let Some(lists) = setting(config, "transitions") {
        check_keys(lists, "config.transitions", &[(Format::Objects, kind)])?;
    }
    let mut blocks = BTreeSet::new();
    for (index, rules) in transitions(config, kind).iter().enumerate() {
        let path = format!("config.transitions.{kind}[{index}]");
        check_keys(rules, &path, &[CHANGEABLE, TRANSITION].concat())?;
        let block = setting(rules, "block").and_then(number);
        if block.is_none() || !blocks.insert(block) {
            return Err(invalid(&path, "a `block` that no other transition has"));
        }
        let mode = setting(rules, "validatorselectionmode").and_then(Value::as_str);
        if kind == "qbft"
            && mode.is_some_and(|mode| mode.eq_ignore_ascii_case("contract"))
            && setting(rules, "validatorcontractaddress").is_none()
        {
            return Err(invalid(
                &path,
                "`validatorcontractaddress` in contract mode",
            ));
        }
    }
    Ok(())
}

/// Returns the message for an IBFT 2.0 request timeout that is too short for the block period. The first round of every block then fails,
/// because IBFT 2.0 (unlike QBFT) starts the round timer together with the block timer.
pub fn short_timeout_message(timeout: u64, period: u64) -> String {
    format!(
        "the request timeout ({timeout} s) is not longer than the block period ({period} s), so the first round of IBFT 2.0 expires before each block is due"
    )
}

/// Warns unless the request timeout of IBFT 2.0 exceeds every block period. A shorter timeout makes the network slow, but is not an
/// error, because the network may already exist.
pub fn short_timeout(config: &Value) -> Option<Diagnostic> {
    let first = setting(config, "ibft2")?;
    let read = |rules: &Value, key: &str| {
        let value = setting(rules, key)?;
        u64::try_from(number(value).or_else(|| integer(value))?).ok()
    };
    // The timeout and the block period both default to one second.
    let timeout = read(first, "requesttimeoutseconds").unwrap_or(1);
    let period = std::iter::once(first)
        .chain(transitions(config, "ibft2"))
        .filter_map(|rules| read(rules, "blockperiodseconds"))
        .fold(1, u64::max);
    (timeout <= period).then(|| {
        warning("request-timeout", "", short_timeout_message(timeout, period)).hint(
            "use a shorter block period, or raise `config.ibft2.requesttimeoutseconds` in the genesis file of a new chain",
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn consensus_values_are_read_as_in_besu() {
        for (key, valid, refused) in [
            (
                "BlockPeriodSeconds",
                json!([1, "2", null]),
                json!([0.5, 2.0, 0, -1, "0x2", MAX_INT + 1]),
            ),
            (
                "requesttimeoutseconds",
                json!([4, 4.5]),
                json!(["4", 0, 0.5, MAX_INT + 1]),
            ),
            ("epochlength", json!([1, 3e4]), json!([0, "30000", 1e30])),
            ("emptyblockperiodseconds", json!([0]), json!(["60"])),
            ("blockreward", json!(["5", "0x5"]), json!([5, "5 ETH", ""])),
            ("pertxgaslimit", json!([0, "0x10"]), json!([1.5])),
            (
                "miningbeneficiary",
                json!(["", "ab".repeat(20)]),
                json!(["0x12"]),
            ),
        ] {
            for (values, is_valid) in [(valid, true), (refused, false)] {
                for value in values.as_array().unwrap() {
                    let result = check(&json!({"qbft": {key: value}}));
                    assert_eq!(result.is_ok(), is_valid, "{key}: {value}");
                }
            }
        }
    }

    #[test]
    fn invalid_forks_and_transitions_are_named() {
        let later = |list: Value| json!({"qbft": {}, "transitions": {"qbft": list}});
        for (config, part) in [
            (json!({"berlinBlock": "0"}), "`config.berlinBlock`"),
            (json!({"berlinBlock": 9, "londonBlock": 0}), "at least 9"),
            (
                json!({"petersburgBlock": 0, "constantinoplefixblock": 0}),
                "either",
            ),
            (later(json!({})), "a list of objects"),
            (later(json!([{"block": 0}])), "qbft[0].block`"),
            (later(json!([{"block": 5}, {"block": 5}])), "qbft[1]`"),
            (
                later(json!([{"block": 5, "blockperiodseconds": 0}])),
                "qbft[0].blockperiodseconds",
            ),
            (
                later(json!([{"block": 5, "validatorselectionmode": "contract"}])),
                "contract mode",
            ),
        ] {
            let message = check(&config).unwrap_err().remove(0).message;
            assert!(message.contains(part), "{message}");
        }
    }

    #[test]
    fn the_timeout_of_ibft2_must_exceed_every_block_period() {
        let rules = json!({"blockperiodseconds": 2, "requesttimeoutseconds": 4});
        let later = json!({"ibft2": [{"block": 9, "blockperiodseconds": "4"}]});
        for (config, warns) in [
            (json!({"ibft2": rules}), false),
            (json!({"ibft2": rules, "transitions": later}), true),
            (json!({"ibft2": {}}), true),
            (json!({"qbft": {"blockperiodseconds": 15}}), false),
        ] {
            assert_eq!(short_timeout(&config).is_some(), warns, "{config}");
        }
    }
}
