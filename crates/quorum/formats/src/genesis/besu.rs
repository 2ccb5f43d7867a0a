//! Reads a genesis file as Besu's `GenesisReader`, `GenesisConfig` and `GenesisState` do.
//!
//! Besu differs from GoQuorum: `0x` is optional, short values are padded on the left, nonces and the difficulty are always
//! hex, and `number` and `gasUsed` are ignored.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::address::Address;
use crate::extra_data::bft::Dialect;
use crate::genesis::block::{Allocation, Block, BlockError, File};
use crate::quantity::Quantity;
use crate::rlp::Item;

/// Reads block 0 of a genesis file. Fails if Besu would not start with the file.
pub fn parse(json: &str) -> Result<Block, BlockError> {
    let file = File::parse(json)?;
    let root = Value::Object(file.merged_fields());
    let mut alloc = BTreeMap::new();
    // Find the `alloc` key by its exact spelling. Besu ignores the case of all other JSON keys.
    let accounts = file.allocs.into_iter().rfind(|(key, _)| key == "alloc");
    for (key, account) in accounts.into_iter().flat_map(|(_, accounts)| accounts) {
        let address = padded(&key).ok_or_else(|| BlockError::invalid("address in alloc", &key))?;
        let allocation = allocation(&account).map_err(|fault| fault.of_account(&key))?;
        alloc.insert(Address::from_bytes(address), allocation);
    }
    let gas_limit = match field(&root, "gasLimit", long)? {
        Some(limit) => Some(limit),
        None => field(&root, "gasTarget", long)?,
    };
    let hash = |key| string_field(&root, key, padded).map(Option::unwrap_or_default);
    Ok(Block {
        parent_hash: hash("parentHash")?,
        coinbase: Address::from_bytes(string_field(&root, "coinbase", padded)?.unwrap_or_default()),
        difficulty: field(&root, "difficulty", hex_quantity)?
            .ok_or(BlockError::Missing("difficulty"))?,
        number: 0,
        gas_limit: gas_limit
            .filter(|limit| *limit > 0)
            .ok_or(BlockError::Missing("gasLimit"))?,
        gas_used: 0,
        timestamp: field(&root, "timestamp", long)?.unwrap_or_default(),
        extra_data: string_field(&root, "extraData", bytes)?.unwrap_or_default(),
        mix_hash: hash("mixHash")?,
        nonce: field(&root, "nonce", hex_long)?.unwrap_or_default(),
        alloc,
    })
}

/// Returns the value of the JSON key `name`, ignoring the case of the key. `null` counts as absent.
#[must_use]
pub fn setting<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    let mut all = object.as_object()?.iter();
    let (_, value) = all.find(|(key, _)| key.eq_ignore_ascii_case(name))?;
    Some(value).filter(|value| !value.is_null())
}

/// Parses a string or number field with the function `read`. Fails if the value has another type, or if that function rejects it.
pub fn field<T>(
    object: &Value,
    key: &'static str,
    read: impl Fn(&str) -> Option<T>,
) -> Result<Option<T>, BlockError> {
    let read = |value| as_text(value, &read).ok_or_else(|| BlockError::invalid(key, value));
    setting(object, key).map(read).transpose()
}

/// Like [`field`], but also fails if the value is a number instead of a string.
pub fn string_field<T>(
    object: &Value,
    key: &'static str,
    read: impl Fn(&str) -> Option<T>,
) -> Result<Option<T>, BlockError> {
    match setting(object, key) {
        Some(Value::Number(number)) => Err(BlockError::unquoted(key, number)),
        _ => field(object, key, read),
    }
}

fn as_text<T>(value: &Value, read: impl Fn(&str) -> Option<T>) -> Option<T> {
    match value {
        Value::String(text) => read(text),
        Value::Number(number) if !number.is_f64() => read(&number.to_string()),
        _ => None,
    }
}

/// Reads a number like Java's `Long.decode`: decimal, hex after `0x` or `#`, and octal after `0`.
#[must_use]
pub fn long(text: &str) -> Option<u64> {
    let text = text.strip_prefix('+').unwrap_or(text);
    let prefixed = ["0x", "0X", "#"]
        .into_iter()
        .find_map(|prefix| text.strip_prefix(prefix));
    let number = match prefixed {
        Some(digits) => i64::from_str_radix(digits, 16),
        None if text.starts_with('0') => i64::from_str_radix(text, 8),
        None => text.parse(),
    };
    number.ok()?.try_into().ok()
}

/// Reads a hex number of up to 64 bits.
#[must_use]
pub fn hex_long(text: &str) -> Option<u64> {
    u64::from_str_radix(digits(&text.to_ascii_lowercase()), 16).ok()
}

/// Reads up to `N` bytes of hex, and pads them on the left.
#[must_use]
pub fn padded<const N: usize>(text: &str) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    let digits = format!("{:0>width$}", digits(text), width = N.saturating_mul(2));
    hex::decode_to_slice(digits, &mut bytes).ok()?;
    Some(bytes)
}

fn digits(text: &str) -> &str {
    text.strip_prefix("0x").unwrap_or(text)
}

fn bytes(text: &str) -> Option<Vec<u8>> {
    hex::decode(digits(text)).ok()
}

fn hex_quantity(text: &str) -> Option<Quantity> {
    format!("0x0{}", digits(text)).parse().ok()
}

fn balance(text: &str) -> Option<Quantity> {
    if text.starts_with("0x") {
        return hex_quantity(text);
    }
    let decimal = text.strip_prefix('+').unwrap_or(text);
    decimal
        .parse()
        .ok()
        .filter(|_| decimal.bytes().all(|byte| byte.is_ascii_digit()))
}

fn allocation(account: &Value) -> Result<Allocation, BlockError> {
    if !account.is_object() {
        return Err(BlockError::invalid("account", account));
    }
    let mut storage = BTreeMap::new();
    if let Some(slots) = setting(account, "storage") {
        let slots = slots
            .as_object()
            .ok_or_else(|| BlockError::invalid("storage", slots))?;
        for (key, value) in slots {
            let slot = padded(&key.to_ascii_lowercase())
                .ok_or_else(|| BlockError::invalid("storage slot", key))?;
            let word = as_text(value, padded)
                .ok_or_else(|| BlockError::invalid("storage value", value))?;
            storage.insert(slot, word);
        }
    }
    Ok(Allocation {
        balance: string_field(account, "balance", balance)?.unwrap_or_default(),
        nonce: field(account, "nonce", hex_long)?.unwrap_or_default(),
        code: field(account, "code", bytes)?.unwrap_or_default(),
        storage,
    })
}

/// Decodes the validator addresses from the `extraData` of a genesis block. Returns `None` if Besu would reject the data for this BFT
/// protocol (`dialect`). The first field of the data, called vanity, may have any length.
#[must_use]
pub fn validators(extra_data: &[u8], dialect: Dialect) -> Option<Vec<Address>> {
    let item = Item::decode(extra_data).ok()?;
    let [
        Item::Bytes(_),
        Item::List(validators),
        vote,
        Item::Bytes(round),
        Item::List(_),
        rest @ ..,
    ] = item.as_list().ok()?
    else {
        return None;
    };
    let is_valid = match (dialect, vote) {
        (Dialect::Qbft, Item::List(vote)) => {
            matches!(vote.len(), 0 | 2) && round.len() <= 4 && round.first() != Some(&0)
        }
        (Dialect::Qbft, Item::Bytes(_)) => false,
        (Dialect::Ibft2, Item::List(vote)) => {
            vote.len() == 2 && round.len() == 4 && rest.is_empty()
        }
        (Dialect::Ibft2, Item::Bytes(vote)) => {
            vote.is_empty() && round.len() == 4 && rest.is_empty()
        }
    };
    if !is_valid {
        return None;
    }
    let address = |item: &Item| item.as_array().ok().map(Address::from_bytes);
    validators.iter().map(address).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn with_account(account: &Value) -> Result<Block, BlockError> {
        parse(
            &json!({"difficulty": "0x1", "gasLimit": "0x1", "alloc": {"42": account}}).to_string(),
        )
    }

    #[test]
    fn each_field_has_its_own_number_format() {
        let file = json!({"Difficulty": 10, "gastarget": "010", "timestamp": "10", "nonce": 10, "number": "0x5", "Alloc": {"1": {}}});
        let block = parse(&file.to_string()).unwrap();
        assert_eq!(block.difficulty.as_u64(), Some(16));
        assert_eq!(
            (block.gas_limit, block.timestamp, block.nonce, block.number),
            (8, 10, 16, 0)
        );
        assert!(block.alloc.is_empty());
    }

    #[test]
    fn the_last_entry_of_an_account_wins() {
        let file = r#"{"difficulty": "1", "gasLimit": 1, "alloc": {"ab": {"balance": "1"}, "0x0AB": {"balance": "2"}}}"#;
        let balances = parse(file)
            .unwrap()
            .alloc
            .into_values()
            .map(|account| account.balance.as_u64());
        assert_eq!(balances.collect::<Vec<_>>(), [Some(2)]);
    }

    #[test]
    fn errors_name_the_account_and_shorten_the_value() {
        let message = |account| with_account(&account).unwrap_err().to_string();
        let code = message(json!({"code": "6".repeat(9001)}));
        assert!(
            code.contains("invalid code") && code.contains("account 42") && code.len() < 200,
            "{code}"
        );
        assert!(message(json!({"balance": 5})).contains("quotes"));
        let text = json!({"alloc": "6".repeat(9001)}).to_string();
        assert!(parse(&text).unwrap_err().to_string().len() < 200);
    }
}
