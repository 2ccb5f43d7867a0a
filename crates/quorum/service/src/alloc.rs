//! The client option `alloc`: accounts and contracts that exist in the genesis block.

use std::collections::BTreeMap;

use chain_plugin_sdk::schema::{JsonSchema, MAX_SAFE_INTEGER, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics};
use quorum_formats::address::Address;
use quorum_formats::genesis::Allocation;
use quorum_formats::quantity::Quantity;
use serde::Deserialize;
use serde_json::Value;

use crate::fault::{refuse, refuse_with};

/// The genesis file fields that hold the private keys of accounts. They are not part of the genesis block.
pub const PRIVATE_FIELDS: [&str; 9] = [
    "privateKey",
    "privateKeys",
    "accountPrivateKey",
    "privKey",
    "secretKey",
    "secret",
    "mnemonic",
    "seedPhrase",
    "password",
];

/// The maximum number of accounts in the option.
const MAX_ACCOUNTS: usize = 1000;

/// The maximum total size of code and storage in bytes. The genesis file needs two hex digits per byte, and must fit in 1 MiB.
const MAX_BYTES: usize = 192 * 1024;

/// The size of a storage slot with its value.
const SLOT_BYTES: usize = 64;

/// The `alloc` option of a client.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Options {
    /// accounts and contracts of the genesis block by address, such as {"0x...": {"balance": "1000", "code": "0x..."}}
    #[schemars(extend("maxProperties" = MAX_ACCOUNTS, "x-chain-fixed" = true))]
    alloc: Option<BTreeMap<String, Account>>,
    #[schemars(skip)]
    genesis: Option<String>,
}

/// One account.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Account {
    /// balance in wei, in decimal or hex; quote a large number (default: 0)
    #[schemars(extend("type" = ["string", "integer"]))]
    balance: Option<Value>,
    /// number of transactions sent (default: 0)
    #[schemars(range(max = MAX_SAFE_INTEGER))]
    nonce: Option<u64>,
    /// deployed bytecode of a contract, in hex
    code: Option<String>,
    /// storage of a contract: values by slot, both in hex
    storage: Option<BTreeMap<String, String>>,
}

impl Account {
    fn allocation(&self) -> Result<Allocation, String> {
        let balance = match &self.balance {
            None => Quantity::default(),
            Some(Value::String(text)) => quantity(text)?,
            Some(number) => number.as_u64().map(Quantity::from).ok_or_else(|| {
                format!("invalid balance {number}: write a large balance in quotes")
            })?,
        };
        let code = self.code.as_deref().unwrap_or_default().trim();
        let code = hex::decode(code.strip_prefix("0x").unwrap_or(code))
            .map_err(|fault| format!("invalid code: {fault}"))?;
        let mut storage = BTreeMap::new();
        for (slot, value) in self.storage.iter().flatten() {
            if storage.insert(word(slot)?, word(value)?).is_some() {
                return Err(format!("duplicate storage slot {slot}"));
            }
        }
        Ok(Allocation {
            balance,
            nonce: self.nonce.unwrap_or_default(),
            code,
            storage,
        })
    }
}

fn quantity(text: &str) -> Result<Quantity, String> {
    text.parse::<Quantity>().map_err(|fault| fault.to_string())
}

/// Reads a storage slot or value. It is always hex, as in a genesis file.
fn word(text: &str) -> Result<[u8; 32], String> {
    let digits = text.strip_prefix("0x").unwrap_or(text);
    Ok(*quantity(&format!("0x{digits}"))?.as_bytes())
}

/// Reads the option. Fails if the chain also has an imported genesis file, because that file would lack the accounts.
pub fn of(at: &CallContext<'_>) -> Result<BTreeMap<Address, Allocation>, Diagnostics> {
    let Options { alloc, genesis } = at.options()?;
    if alloc.is_some() && genesis.is_some() {
        let message = "`alloc` cannot change an imported genesis file";
        let hint = "remove `alloc`, and list the accounts in the genesis file";
        return Err(refuse_with("alloc", "/alloc", message, hint));
    }
    let mut accounts = BTreeMap::new();
    let mut bytes = 0;
    for (key, account) in alloc.iter().flatten() {
        let invalid = |why: String| refuse("alloc", "/alloc", format!("account {key}: {why}"));
        let address = Address::checked(key).map_err(|fault| invalid(fault.to_string()))?;
        let allocation = account.allocation().map_err(invalid)?;
        bytes += allocation.code.len() + allocation.storage.len() * SLOT_BYTES;
        if accounts.insert(address, allocation).is_some() {
            return Err(invalid("duplicate address".to_owned()));
        }
    }
    if bytes > MAX_BYTES {
        let message =
            format!("`alloc` has {bytes} bytes of code and storage; the limit is {MAX_BYTES}");
        let hint = "deploy some of the contracts after the chain has started";
        return Err(refuse_with("alloc", "/alloc", message, hint));
    }
    Ok(accounts)
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use serde_json::json;

    use super::*;
    use crate::{CHAIN, CLIENT};

    const ADDRESS: &str = "0xce2d96dfd1061f2e4ecee4c6a73e3d73027cb943";

    fn read(options: &Value) -> Result<BTreeMap<Address, Allocation>, Diagnostics> {
        let call = TestHost::call(CHAIN, CLIENT, options, &[]);
        of(&TestHost::new().at(&call))
    }

    #[test]
    fn storage_is_hex_and_a_balance_is_decimal_without_a_prefix() {
        let account = json!({"balance": "10", "code": "0x5f00", "storage": {"0x1": "10"}});
        let accounts = read(&json!({"alloc": {ADDRESS: account}})).unwrap();
        let allocation = &accounts[&ADDRESS.parse().unwrap()];
        assert_eq!(allocation.balance.as_u64(), Some(10));
        assert_eq!(allocation.code, [0x5f, 0]);
        let slot = |number: u64| *Quantity::from(number).as_bytes();
        assert_eq!(allocation.storage, [(slot(1), slot(16))].into());
    }

    #[test]
    fn invalid_accounts_are_refused_with_the_reason() {
        let upper = format!("0x{}", ADDRESS[2..].to_uppercase());
        for (alloc, reason) in [
            (json!({"0x12": {}}), "account 0x12"),
            (json!({ADDRESS: {}, upper: {}}), "duplicate address"),
            (json!({ADDRESS: {"balance": 1e30}}), "in quotes"),
            (json!({ADDRESS: {"code": "0x5"}}), "invalid code"),
            (
                json!({ADDRESS: {"storage": {"1": "1", "0x01": "2"}}}),
                "duplicate storage slot",
            ),
            (
                json!({ADDRESS: {"code": "00".repeat(MAX_BYTES + 1)}}),
                "the limit is",
            ),
        ] {
            let message = read(&json!({"alloc": alloc}))
                .unwrap_err()
                .remove(0)
                .message;
            assert!(message.contains(reason), "{message}");
        }
        assert!(read(&json!({"alloc": {}, "genesis": "{}"})).is_err());
    }
}
