//! Reports recent transactions by comparing a peer's counters between two calls of the hook.
//!
//! Fabric delivers blocks only to a client that signs its request, and the hook has no key. The metrics have no transaction
//! IDs, but they count transactions by chaincode and validation code, and they cost no extra request.

use std::collections::BTreeMap;

use chain_plugin_sdk::transactions::{Arguments, Batch, Group, Transaction};
use fabric_transaction::metrics::{Channel, Metrics, TransactionCounts};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The counters from the previous call. Each peer counts from its own start, so counters of different peers cannot be compared.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Cursor {
    peer: String,
    height: u64,
    counts: TransactionCounts,
}

/// Returns the transactions of each channel since the previous call. The argument `peers` holds the metrics of the peers that answered.
pub fn recent(
    args: &Arguments,
    peers: &[(&str, &Metrics)],
    now_ms: u64,
) -> BTreeMap<String, Batch> {
    let mut channels: BTreeMap<&str, Vec<(&str, &Channel)>> = BTreeMap::new();
    for &(peer, metrics) in peers {
        for (name, channel) in &metrics.channels {
            channels.entry(name).or_default().push((peer, channel));
        }
    }
    let batches = channels.into_iter().filter_map(|(name, reports)| {
        let batch = batch(args.cursor(name), &reports, args.observe.peers, now_ms)?;
        Some((name.to_owned(), batch))
    });
    batches.collect()
}

/// Returns the new transactions of one channel, with the cursor for the next call.
/// `all_queried` is true if all running nodes were queried.
fn batch(
    last: Option<Cursor>,
    reports: &[(&str, &Channel)],
    all_queried: bool,
    now_ms: u64,
) -> Option<Batch> {
    let mut known = reports.iter();
    let same_peer = known.find(|(peer, _)| last.as_ref().is_some_and(|last| last.peer == *peer));
    let longest_running = reports.iter().max_by_key(|(_, channel)| {
        counters(&channel.transactions)
            .map(|(.., count)| count)
            .sum::<u64>()
    });
    let &(peer, channel) = same_peer.or(longest_running)?;
    let next = Cursor {
        peer: peer.to_owned(),
        height: channel.height?,
        counts: channel.transactions.clone(),
    };
    let items = match last {
        None => growth(&Cursor::default(), &next, None),
        // A peer updates its height before its counters, so advance the cursor only when the counters have changed.
        Some(last) if same_peer.is_some() && last.counts == next.counts => return None,
        Some(last) if same_peer.is_some() => growth(&last, &next, Some(now_ms)),
        // The peer is down. Continue with another peer's counters.
        Some(_) if all_queried => Vec::new(),
        Some(_) => return None,
    };
    Some(Batch {
        cursor: json!(next),
        items,
    })
}

/// Returns each transaction counter as a tuple of chaincode name, validation code and count.
fn counters(counts: &TransactionCounts) -> impl Iterator<Item = (&str, &str, u64)> {
    counts.iter().flat_map(|(chaincode, codes)| {
        let codes = codes.iter();
        codes.map(move |(code, count)| (chaincode.as_str(), code.as_str(), *count))
    })
}

/// Returns a group of new transactions for each counter that has increased since the previous reading (`last`).
fn growth(last: &Cursor, next: &Cursor, time_ms: Option<u64>) -> Vec<Transaction> {
    let count_in = |cursor: &Cursor, chaincode: &str, code: &str| {
        let count = cursor
            .counts
            .get(chaincode)
            .and_then(|codes| codes.get(code));
        count.copied().unwrap_or_default()
    };
    let restarted = counters(&last.counts)
        .any(|(chaincode, code, count)| count_in(next, chaincode, code) < count);
    let block = next.height.saturating_sub(1);
    let groups = counters(&next.counts).filter_map(|(chaincode, code, total)| {
        let before = if restarted {
            0
        } else {
            count_in(last, chaincode, code)
        };
        (total > before).then(|| Transaction {
            block,
            group: Some(Group {
                count: total - before,
                first_block: last.height.min(block),
            }),
            time_ms,
            to: chaincode.to_owned(),
            status: code.to_owned(),
            failed: code != "VALID",
            ..Transaction::default()
        })
    });
    groups.collect()
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::observe;
    use fabric_transaction::metrics;

    use super::*;

    /// Reads one peer's metrics, updates the cursors, and returns each group as `COUNT CODE FIRST-LAST`.
    fn poll(
        args: &mut Arguments,
        peer: &str,
        height: u64,
        [valid, invalid]: [u64; 2],
    ) -> Vec<String> {
        let counter = "ledger_transaction_count{chaincode=\"kv:1\",channel=\"a\",transaction_type=\"ENDORSER_TRANSACTION\"";
        let text = format!(
            "ledger_blockchain_height{{channel=\"a\"}} {height}\n\
             {counter},validation_code=\"VALID\"}} {valid}\n\
             {counter},validation_code=\"MVCC_READ_CONFLICT\"}} {invalid}\n"
        );
        let metrics = metrics::read(&text).unwrap();
        let Some(batch) = recent(args, &[(peer, &metrics)], 5).remove("a") else {
            return Vec::new();
        };
        args.cursors = Some([("a".to_owned(), batch.cursor)].into());
        let describe = |item: &Transaction| {
            assert_eq!(
                (item.to.as_str(), item.failed),
                ("kv:1", item.status != "VALID")
            );
            let Group { count, first_block } = item.group.unwrap();
            format!("{count} {} {first_block}-{}", item.status, item.block)
        };
        batch.items.iter().map(describe).collect()
    }

    #[test]
    fn each_transaction_is_reported_once() {
        let args = &mut Arguments::default();
        assert_eq!(poll(args, "p0", 5, [7, 0]), ["7 VALID 0-4"]);
        assert!(poll(args, "p0", 6, [7, 0]).is_empty());
        assert!(poll(args, "p1", 7, [90, 9]).is_empty(), "another peer");
        assert_eq!(
            poll(args, "p0", 7, [9, 1]),
            ["1 MVCC_READ_CONFLICT 5-6", "2 VALID 5-6"]
        );
        assert_eq!(poll(args, "p0", 8, [1, 0]), ["1 VALID 7-7"], "a restart");
    }

    #[test]
    fn another_peer_takes_over_when_the_first_is_down() {
        let args = &mut Arguments {
            observe: observe::Arguments {
                ready: None,
                peers: true,
            },
            cursors: None,
        };
        poll(args, "p0", 5, [7, 0]);
        assert!(poll(args, "p1", 5, [3, 0]).is_empty());
        assert_eq!(poll(args, "p1", 6, [4, 0]), ["1 VALID 5-5"]);
    }
}
