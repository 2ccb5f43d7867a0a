//! Collects the newest transactions of a chain from repeated calls of the plugin hook `observe`.

use std::collections::BTreeMap;

use chain_plugin_sdk::transactions::{Batch, MAX_TRANSACTIONS, Transaction};
use serde::Serialize;
use serde_json::Value;

/// The maximum number of characters in each text field of a transaction, such as its ID or sender. Longer values are truncated.
const MAX_TEXT: usize = 128;

/// The newest transactions of a chain, and the position in each ledger at which the next poll continues.
#[derive(Debug, Clone, Default)]
pub struct RecentTransactions {
    /// The position at which the next poll continues, by ledger name. The plugin defines the format of this cursor.
    pub cursors: BTreeMap<String, Value>,
    /// The transactions of all ledgers, newest first.
    pub items: Vec<SeenTransaction>,
    count: u64,
}

/// A transaction and its ledger.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SeenTransaction {
    /// A number that identifies the entry. A transaction does not always have an ID.
    pub serial: u64,
    /// The name of the ledger.
    pub ledger: String,
    /// The transaction as the plugin reported it.
    #[serde(flatten)]
    pub transaction: Transaction,
}

impl RecentTransactions {
    /// Adds the transactions from one poll, which are grouped by ledger. Drops the oldest transactions if the list becomes too long.
    pub fn add(&mut self, batches: BTreeMap<String, Batch>) {
        for (ledger, batch) in batches {
            let skipped = batch.items.len().saturating_sub(MAX_TRANSACTIONS);
            for mut transaction in batch.items.into_iter().skip(skipped) {
                let Transaction {
                    id,
                    from,
                    to,
                    status,
                    ..
                } = &mut transaction;
                for text in [id, from, to, status] {
                    *text = text.chars().take(MAX_TEXT).collect();
                }
                self.count += 1;
                self.items.push(SeenTransaction {
                    serial: self.count,
                    ledger: ledger.clone(),
                    transaction,
                });
            }
            self.cursors.insert(ledger, batch.cursor);
        }
        self.items
            .sort_by_key(|item| std::cmp::Reverse((item.transaction.time_ms, item.serial)));
        self.items.truncate(MAX_TRANSACTIONS);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_newest_transactions_of_all_ledgers_are_kept() {
        let mut recent = RecentTransactions::default();
        let many: Vec<_> = (0..50)
            .map(|block| json!({"block": block, "timeMs": 7}))
            .collect();
        for batches in [
            json!({"a": {"cursor": 49, "items": many}}),
            json!({"b": {"cursor": "x", "items": [{"timeMs": 9, "to": "é".repeat(500)}, {"timeMs": 1}]}}),
        ] {
            recent.add(serde_json::from_value(batches).unwrap());
        }
        assert_eq!(json!(recent.cursors), json!({"a": 49, "b": "x"}));
        assert_eq!(recent.items[0].ledger, "b");
        assert_eq!(recent.items[0].transaction.to, "é".repeat(MAX_TEXT));
        let blocks = recent.items[1..].iter().map(|item| item.transaction.block);
        assert!(blocks.eq((31..50).rev()));
    }
}
