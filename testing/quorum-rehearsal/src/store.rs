//! Simulates transactions, contracts and the `eth_*` JSON-RPC methods. A transaction waits in the pool until the next block.
//! A private contract is visible only to its participants.

use std::collections::{BTreeMap, BTreeSet};

use quorum_formats::contract::created;
use serde_json::{Value, json};

/// The selector of `set(uint256)`.
const SET: &str = "60fe47b1";

/// A contract that holds one number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Contract {
    /// The stored number.
    pub value: u64,
    /// The nodes that can read the contract.
    pub readers: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Transaction {
    hash: String,
    from: String,
    nonce: u64,
    to: Option<String>,
    data: String,
    readers: BTreeSet<String>,
}

/// The contracts, and the transactions that are not in a block yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Store {
    /// Contracts by address.
    pub contracts: BTreeMap<String, Contract>,
    /// The number of mined transactions, by account.
    pub counts: BTreeMap<String, u64>,
    pool: Vec<Transaction>,
    receipts: BTreeMap<String, Value>,
    /// The total number of transactions sent.
    sent: u64,
}

/// The node that receives a JSON-RPC call.
#[derive(Debug, Clone, Copy)]
pub struct AskedNode<'a> {
    /// The node's ID.
    pub id: &'a str,
    /// The node's account.
    pub account: &'a str,
    /// All node IDs, by the base64 public key of each node's privacy manager.
    pub keys: &'a BTreeMap<String, String>,
    /// The IDs of all nodes.
    pub all: &'a BTreeSet<String>,
}

fn last_word(data: &str) -> u64 {
    let digits = data
        .get(data.len().saturating_sub(16)..)
        .unwrap_or_default();
    u64::from_str_radix(digits, 16).unwrap_or_default()
}

impl Store {
    /// Handles a call to a node. Returns `None` if the method does not concern transactions or contracts.
    pub fn answer(
        &mut self,
        asked: AskedNode<'_>,
        method: &str,
        params: &Value,
    ) -> Option<Result<Value, String>> {
        let first = params.get(0).unwrap_or(&Value::Null);
        let text = first.as_str().unwrap_or_default().to_lowercase();
        Some(Ok(match method {
            "eth_accounts" => json!([asked.account]),
            "eth_getTransactionCount" => {
                let waiting = self
                    .pool
                    .iter()
                    .filter(|pending| pending.from == text)
                    .count();
                let waiting = u64::try_from(waiting).unwrap_or_default();
                json!(format!("{:#x}", self.count(&text) + waiting))
            }
            "eth_sendTransaction" | "personal_sendTransaction" => {
                return Some(self.send(asked, first));
            }
            "eth_getTransactionReceipt" => self.receipts.get(&text).cloned().unwrap_or_default(),
            "eth_call" => {
                let to = first.get("to").and_then(Value::as_str).unwrap_or_default();
                let seen = self.contracts.get(&to.to_lowercase());
                match seen.filter(|contract| contract.readers.contains(asked.id)) {
                    Some(contract) => json!(format!("0x{:064x}", contract.value)),
                    None => json!("0x"),
                }
            }
            _ => return None,
        }))
    }

    fn count(&self, account: &str) -> u64 {
        self.counts.get(account).copied().unwrap_or_default()
    }

    fn send(&mut self, asked: AskedNode<'_>, what: &Value) -> Result<Value, String> {
        let text = |key: &str| what.get(key).and_then(Value::as_str).map(str::to_lowercase);
        let from = text("from").unwrap_or_default();
        if from != asked.account {
            return Err("unknown account".to_owned());
        }
        let waiting: Vec<u64> = self
            .pool
            .iter()
            .filter(|pending| pending.from == from)
            .map(|pending| pending.nonce)
            .collect();
        let mut next = self.count(&from);
        while waiting.contains(&next) {
            next += 1;
        }
        let nonce = match text("nonce") {
            Some(said) => u64::from_str_radix(said.trim_start_matches("0x"), 16)
                .map_err(|_| "invalid nonce".to_owned())?,
            None => next,
        };
        if nonce < self.count(&from) {
            return Err("nonce too low".to_owned());
        }
        if waiting.contains(&nonce) {
            return Err("replacement transaction underpriced".to_owned());
        }
        let readers = match what.get("privateFor").and_then(Value::as_array) {
            None => asked.all.clone(),
            Some(keys) => {
                let keys = keys.iter().filter_map(Value::as_str);
                let readers = keys.map(|key| asked.keys.get(key).cloned());
                let readers: Option<BTreeSet<String>> = readers.collect();
                let mut readers = readers.ok_or("there is no such recipient")?;
                readers.insert(asked.id.to_owned());
                readers
            }
        };
        self.sent += 1;
        let hash = format!("0x{:064x}", self.sent);
        self.pool.push(Transaction {
            hash: hash.clone(),
            from,
            nonce,
            to: text("to"),
            data: text("data").unwrap_or_default(),
            readers,
        });
        Ok(json!(hash))
    }

    /// Mines a block with all pending transactions.
    pub fn block(&mut self) {
        self.pool.sort_by_key(|pending| pending.nonce);
        for one in std::mem::take(&mut self.pool) {
            *self.counts.entry(one.from.clone()).or_default() = one.nonce + 1;
            let mut receipt = json!({"status": "0x1", "contractAddress": null});
            match &one.to {
                None => {
                    let from = one.from.parse().unwrap_or_default();
                    let address = created(from, one.nonce).to_string();
                    let contract = Contract {
                        value: last_word(&one.data),
                        readers: one.readers,
                    };
                    self.contracts.insert(address.to_lowercase(), contract);
                    receipt = json!({"status": "0x1", "contractAddress": address});
                }
                Some(to) => match self.contracts.get_mut(to) {
                    Some(contract) if one.data.starts_with(&format!("0x{SET}")) => {
                        contract.value = last_word(&one.data);
                    }
                    _ => receipt = json!({"status": "0x0"}),
                },
            }
            self.receipts.insert(one.hash, receipt);
        }
    }
}
