//! The published vectors (`tests/fixtures/quorum/vectors.json`), for the tests of this crate.

use serde_json::Value;

use crate::address::Address;

const VECTORS: &str = include_str!("../../../../tests/fixtures/quorum/vectors.json");

/// Returns the value under a top-level key.
pub fn vector(key: &str) -> Value {
    let all: Value = serde_json::from_str(VECTORS).unwrap();
    all[key].clone()
}

/// Returns the `cases` list under a top-level key.
pub fn cases(key: &str) -> Vec<Value> {
    vector(key)["cases"].as_array().unwrap().clone()
}

/// Returns a string field.
pub fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap()
}

/// Decodes a hex field of any length, with or without `0x`.
pub fn octets(value: &Value, key: &str) -> Vec<u8> {
    let hexed = text(value, key);
    hex::decode(hexed.strip_prefix("0x").unwrap_or(hexed)).unwrap()
}

/// Decodes a hex field of exactly `N` bytes, with or without `0x`.
pub fn bytes<const N: usize>(value: &Value, key: &str) -> [u8; N] {
    octets(value, key).try_into().unwrap()
}

/// Parses a field that holds a list of addresses.
pub fn addresses(value: &Value, key: &str) -> Vec<Address> {
    let listed = value[key].as_array().unwrap();
    listed
        .iter()
        .map(|a| a.as_str().unwrap().parse().unwrap())
        .collect()
}

/// Returns the private keys of the seven example nodes, in order.
pub fn seven_node_keys() -> Vec<[u8; 32]> {
    let keys = vector("nodekeys");
    let keys = keys.as_array().unwrap().iter().take(7);
    keys.map(|case| bytes(case, "nodekey_hex")).collect()
}
