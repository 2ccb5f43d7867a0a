//! A model of the transaction pool, which all nodes share: signed transactions, the rules that admit them, and endless loops.

use std::collections::{BTreeMap, BTreeSet};

use quorum_formats::transaction::{Signed, TRANSFER_GAS};
use quorum_service::gas_limit;
use serde_json::{Value, json};

/// Contract creation bytecode that loops forever: `JUMPDEST PUSH1 0 JUMP`.
pub const ENDLESS_LOOP: &str = "0x5b600056";

/// A signed transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transaction {
    /// The transaction hash.
    pub hash: String,
    /// The sender, in lower case.
    pub from: String,
    /// The sender's nonce.
    pub nonce: u64,
    /// The gas limit.
    pub gas: u64,
    /// The gas price.
    pub price: u64,
    /// The input data.
    pub input: &'static str,
    /// The block that contains the transaction, or `None` if it is pending.
    pub block: Option<u64>,
}

impl Transaction {
    /// Decodes a legacy transfer from an account to itself.
    fn decode(raw: &str) -> Option<Self> {
        let item = quorum_formats::rlp::Item::decode(&hex::decode(raw.get(2..)?).ok()?).ok()?;
        let field = |index: usize| {
            Some(hex::encode(
                item.as_list().ok()?.get(index)?.as_bytes().ok()?,
            ))
        };
        let number = |index| u64::from_str_radix(&format!("0{}", field(index)?), 16).ok();
        Some(Self {
            hash: Signed::from_hex(raw)?.hash(),
            from: format!("0x{}", field(3)?),
            nonce: number(0)?,
            price: number(1)?,
            gas: number(2).filter(|gas| *gas >= TRANSFER_GAS)?,
            ..Self::default()
        })
    }

    fn to_json(&self) -> Value {
        json!({
            "hash": self.hash, "from": self.from, "input": self.input, "nonce": quantity(self.nonce),
            "gas": quantity(self.gas), "gasPrice": quantity(self.price), "blockNumber": self.block.map(quantity),
        })
    }
}

pub(crate) fn quantity(number: u64) -> Value {
    json!(format!("{number:#x}"))
}

/// The pool and the committed transactions.
#[derive(Debug, Clone, Default)]
pub struct Pool {
    /// All transactions, in the order of their arrival.
    pub transactions: Vec<Transaction>,
    /// The minimum gas price that validators require. If this minimum is above zero, the pool still accepts any price above zero.
    pub min_price: u64,
    /// The balances in wei.
    pub balances: BTreeMap<String, u64>,
    /// The accounts that may send. If the list is empty, all accounts may send.
    pub allowed: BTreeSet<String>,
    /// Whether the validators ignore all pending transactions. No node reports a reason for this.
    pub ignored: bool,
    /// Whether the nodes run Besu instead of GoQuorum.
    pub is_besu: bool,
}

impl Pool {
    /// Returns the pending transactions.
    pub fn waiting(&self) -> impl Iterator<Item = &Transaction> {
        self.transactions.iter().filter(|tx| tx.block.is_none())
    }

    fn nonce(&self, account: &str) -> u64 {
        let sent = self.transactions.iter().filter(|tx| tx.from == account);
        sent.filter(|tx| tx.block.is_some()).count() as u64
    }

    fn balance(&self, account: &str) -> u64 {
        self.balances.get(account).copied().unwrap_or_default()
    }

    /// Returns the hashes of the transactions for the next block. Returns an empty list if a pending transaction loops forever and has a
    /// very high gas limit, because executing it takes longer than the block period.
    pub fn select(&self) -> Vec<String> {
        let is_executable = |tx: &&Transaction| {
            tx.nonce == self.nonce(&tx.from)
                && tx.price >= self.min_price
                && tx.gas * tx.price <= self.balance(&tx.from)
        };
        let executable = || self.waiting().filter(is_executable);
        if self.ignored
            || executable().any(|tx| tx.input == ENDLESS_LOOP && tx.gas > gas_limit::DEFAULT)
        {
            return Vec::new();
        }
        executable().map(|tx| tx.hash.clone()).collect()
    }

    /// Puts the selected transactions into a block.
    pub fn commit(&mut self, block: u64) {
        let selected = self.select();
        for tx in &mut self.transactions {
            if selected.contains(&tx.hash) {
                tx.block = Some(block);
            }
        }
    }

    /// Returns whether a call refers to a sender or a transaction in the pool.
    pub fn knows(&self, params: &Value) -> bool {
        let key = params
            .pointer("/0/from")
            .or(params.get(0))
            .and_then(Value::as_str);
        let key = key.unwrap_or_default().to_lowercase();
        self.transactions
            .iter()
            .any(|tx| tx.from == key || tx.hash == key)
    }

    /// Handles a call to a node. Returns `None` if the method does not concern signed transactions.
    pub fn answer(&mut self, method: &str, params: &Value) -> Option<Result<Value, String>> {
        let key = params
            .get(0)
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_lowercase();
        let found = self.transactions.iter().find(|tx| tx.hash == key);
        Some(Ok(match method {
            "eth_gasPrice" => quantity(self.min_price),
            "eth_getBalance" => quantity(self.balance(&key)),
            "eth_getTransactionCount" => quantity(self.nonce(&key)),
            "eth_getTransactionByHash" => json!(found.map(Transaction::to_json)),
            "eth_getTransactionReceipt" => json!(
                found
                    .filter(|tx| tx.block.is_some())
                    .map(Transaction::to_json)
            ),
            // Return the hash in place of the raw transaction, which the simulator does not store.
            "eth_getRawTransactionByHash" if !self.is_besu => json!(key),
            "txpool_besuPendingTransactions" if self.is_besu => {
                let sender = params.pointer("/1/from/eq")?;
                let sent = self.waiting().filter(|tx| *sender == tx.from);
                sent.map(|tx| json!({"hash": tx.hash, "raw": tx.hash}))
                    .collect()
            }
            "eth_sendRawTransaction" => return Some(self.send(&key).map_err(str::to_owned)),
            "eth_call" if params.pointer("/0/data")? == ENDLESS_LOOP => {
                return Some(Err("out of gas".to_owned()));
            }
            "eth_call" => json!("0x"),
            "txpool_content" if self.waiting().next().is_some() => {
                let mut pending: BTreeMap<&str, BTreeMap<u64, Value>> = BTreeMap::new();
                for tx in self.waiting() {
                    pending
                        .entry(&tx.from)
                        .or_default()
                        .insert(tx.nonce, tx.to_json());
                }
                json!({"pending": pending})
            }
            _ => return None,
        }))
    }

    fn send(&mut self, raw: &str) -> Result<Value, &'static str> {
        let tx = Transaction::decode(raw).ok_or("invalid transaction")?;
        if tx.price == 0 && self.min_price > 0 {
            return Err("Gas price below configured minimum gas price");
        }
        if !self.allowed.is_empty() && !self.allowed.contains(&tx.from) {
            return Err("Sender account not authorized to send transactions");
        }
        if self.transactions.iter().any(|known| known.hash == tx.hash) {
            return Err("Known transaction");
        }
        let hash = json!(tx.hash);
        self.transactions.push(tx);
        Ok(hash)
    }
}
