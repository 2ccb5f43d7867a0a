//! An optional extension of the hook [`observe`], which reports recent transactions to the dashboard.
//!
//! A plugin keeps no state between calls. It returns a cursor for each ledger, and the host passes that cursor to the next call, so that
//! each transaction is reported once. If there are many new transactions, skip the older ones instead of sending many requests.
//!
//! ```
//! use chain_plugin_sdk::transactions::Arguments;
//!
//! let arguments: Arguments = serde_json::from_str(r#"{"peers": false, "cursors": {"": 41}}"#)?;
//! assert!(arguments.cursors.is_some());
//! assert_eq!(arguments.cursor::<u64>(""), Some(41));
//! # Ok::<(), serde_json::Error>(())
//! ```

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::observe;

/// The number of transactions that the host keeps for a chain.
pub const MAX_TRANSACTIONS: usize = 20;

/// The arguments of `observe`, with the request for transactions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Arguments {
    /// The nodes to query.
    #[serde(flatten)]
    pub observe: observe::Arguments,
    /// The cursors that the previous call returned, by ledger name. A cursor marks the last reported transaction. The map is empty in the
    /// first call. If the field is absent, the host does not need transactions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cursors: Option<BTreeMap<String, Value>>,
}

impl Arguments {
    /// Returns the cursor of a ledger, or `None` if it is missing or is not a `T`.
    #[must_use]
    pub fn cursor<'a, T: Deserialize<'a>>(&'a self, ledger: &str) -> Option<T> {
        T::deserialize(self.cursors.as_ref()?.get(ledger)?).ok()
    }
}

/// The result of `observe`, with transactions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Answer {
    /// The state of the nodes.
    #[serde(flatten)]
    pub observe: observe::Answer,
    /// The new transactions, by ledger name. If you omit a ledger, the host passes that ledger's previous cursor again in the next call.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub transactions: BTreeMap<String, Batch>,
}

/// The transactions of one ledger since the last cursor.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Batch {
    /// Any small value that marks the end of this batch, such as a block number.
    pub cursor: Value,
    /// The transactions, oldest first.
    pub items: Vec<Transaction>,
}

/// A single transaction, or a group of similar transactions. Use a group if the node reports only transaction counts. Leave a text field
/// empty if its value is unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Transaction {
    /// The hash or ID.
    pub id: String,
    /// The number of the block that contains the transaction. If this entry is a group of transactions, it is the last block of the group's
    /// block range.
    pub block: u64,
    /// The transaction count and the first block, if this entry stands for a group of transactions. `None` for a single transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<Group>,
    /// When the transaction was committed, in milliseconds since the Unix epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_ms: Option<u64>,
    /// The sender.
    pub from: String,
    /// The recipient or the contract.
    pub to: String,
    /// The result in the stack's terms, such as `success` or `MVCC_READ_CONFLICT`.
    pub status: String,
    /// Whether the status is a failure.
    pub failed: bool,
}

/// The size of a group of transactions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Group {
    /// The number of transactions.
    pub count: u64,
    /// The start of the block range that contains the group's transactions.
    pub first_block: u64,
}
