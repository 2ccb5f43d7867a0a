//! Parses Besu's TOML configuration file. Each key is a flag without its dashes, and Besu ignores table headings.

use toml::{Table, Value};

use crate::settings::Setting;

/// The TOML keys that identify a Besu configuration or permissions file. The file name `config.toml` is too common to identify it. A final `*` matches any
/// suffix.
pub const KEYS: [&str; 28] = [
    "Xbft-*",
    "Xdns-*",
    "accounts-allowlist",
    "accounts-whitelist",
    "api-gas-*",
    "bonsai-*",
    "bootnodes",
    "data-path",
    "data-storage-format",
    "discovery-enabled",
    "genesis-file",
    "graphql-http-*",
    "host-allowlist",
    "max-peers",
    "metrics-*",
    "min-gas-price",
    "miner-*",
    "node-private-key-file",
    "nodes-allowlist",
    "nodes-whitelist",
    "p2p-*",
    "permissions-*",
    "poa-*",
    "revert-reason-enabled",
    "rpc-*",
    "sync-mode",
    "target-gas-limit",
    "tx-pool*",
];

/// Returns the settings of a file, or the reason why it is invalid.
pub fn read(text: &str) -> Result<Vec<Setting>, String> {
    let table: Table = text.parse().map_err(|error: toml::de::Error| {
        // Omit the TOML library's message, because it quotes the line, which may contain a password.
        let before = text.get(..error.span().map_or(0, |span| span.start));
        let line = before.unwrap_or_default().matches('\n').count() + 1;
        format!("invalid TOML in line {line}: {}", error.message())
    })?;
    let (mut settings, mut tables) = (Vec::new(), vec![table]);
    while let Some(table) = tables.pop() {
        for (key, value) in table {
            match value {
                Value::Table(inner) => tables.push(inner),
                value => settings.push(Setting::argument(&key, &word(&value))),
            }
        }
    }
    Ok(settings)
}

/// Converts a TOML value to the text that Besu would use as the value of a command-line flag.
fn word(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::Boolean(value) => value.to_string(),
        Value::Datetime(time) => time.to_string(),
        Value::Array(items) => items.iter().map(word).collect::<Vec<_>>().join(","),
        Value::Table(_) => String::new(),
    }
}
