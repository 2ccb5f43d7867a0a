//! Reads recent transactions from one node. This takes one small request on an idle chain, and three requests on a busy chain.

use chain_plugin_sdk::transactions::{Batch, MAX_TRANSACTIONS, Transaction};
use quorum_service::rpc::{self, Client};
use serde_json::{Value, json};

/// The maximum number of blocks to search in one call.
const MAX_BLOCKS: u64 = 200;

/// The newest transactions in the blocks after `cursor`, up to `height`. `to_ms` converts the timestamp of a block.
///
/// Returns `None` if there is no new block or the node does not answer.
pub async fn recent(
    client: &Client,
    (node, height): (&str, u64),
    cursor: Option<u64>,
    to_ms: impl Fn(u64) -> u64,
) -> Option<Batch> {
    let first = cursor.map_or(0, |last| last.saturating_add(1));
    if first > height {
        return None;
    }
    let numbers = first.max(height.saturating_sub(MAX_BLOCKS - 1))..=height;
    let numbers: Vec<String> = numbers.rev().map(|number| format!("{number:#x}")).collect();
    let params = numbers.iter().map(|number| json!([number])).collect();
    let counts = client.call_each(node, "eth_getBlockTransactionCountByNumber", params);
    let mut missing = MAX_TRANSACTIONS;
    let mut params = Vec::new();
    for (number, count) in numbers.iter().zip(counts.await.ok()?) {
        let count = rpc::quantity(&count).unwrap_or_default();
        if count > 0 && missing > 0 {
            params.push(json!([number, false]));
            missing = missing.saturating_sub(usize::try_from(count).unwrap_or(usize::MAX));
        }
    }
    let blocks = client.call_each(node, super::BLOCK, params).await.ok()?;
    let items = blocks.iter().flat_map(|block| of_block(block, &to_ms));
    let mut items: Vec<Transaction> = items.take(MAX_TRANSACTIONS).collect();
    items.reverse();
    let params = items.iter().map(|item| json!([item.id])).collect();
    let receipts = client.call_each(node, "eth_getTransactionReceipt", params);
    // Ignore errors. The hashes are useful even without receipts, which can be too large.
    for (item, receipt) in items.iter_mut().zip(receipts.await.unwrap_or_default()) {
        add_receipt(item, &receipt);
    }
    Some(Batch {
        cursor: json!(height),
        items,
    })
}

/// The newest transactions of a block, newest first.
fn of_block(block: &Value, to_ms: impl Fn(u64) -> u64) -> Vec<Transaction> {
    let number = |key: &str| rpc::quantity(block.get(key)?);
    let hashes = block.get("transactions").and_then(Value::as_array);
    let hashes = hashes.into_iter().flatten().rev().take(MAX_TRANSACTIONS);
    let items = hashes.filter_map(|hash| {
        Some(Transaction {
            id: hash.as_str()?.to_owned(),
            block: number("number")?,
            time_ms: number("timestamp").map(&to_ms),
            ..Transaction::default()
        })
    });
    items.collect()
}

fn add_receipt(item: &mut Transaction, receipt: &Value) {
    let text = |key: &str| Some(receipt.get(key)?.as_str()?.to_owned());
    let recipient = text("to");
    item.from = text("from").unwrap_or_default();
    let status = match receipt.get("status").and_then(rpc::quantity) {
        None => "",
        Some(0) => "failed",
        Some(_) if recipient.is_none() => "contract created",
        Some(_) => "success",
    };
    item.to = recipient
        .or_else(|| text("contractAddress"))
        .unwrap_or_default();
    item.failed = status == "failed";
    status.clone_into(&mut item.status);
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::async_operation::AsyncOperation;
    use chain_plugin_sdk::{Act, Outcome, Report, Response, Turn};

    use super::*;

    /// Answers a JSON-RPC call as a fake node. Block 7 of that node has 30 transactions. Blocks 5 and 9 have two each.
    fn respond(call: &Value) -> Value {
        let first = &call["params"][0];
        let count = match first.as_str().unwrap() {
            "0x7" => 30,
            "0x5" | "0x9" => 2,
            _ => 0,
        };
        match (call["method"].as_str().unwrap(), first.as_str().unwrap()) {
            ("eth_getBlockTransactionCountByNumber", _) => json!(format!("{count:#x}")),
            ("eth_getBlockByNumber", number) => {
                let hashes: Vec<_> = (0..count)
                    .map(|index| format!("{number}-{index}"))
                    .collect();
                json!({"number": number, "timestamp": "0x10", "transactions": hashes})
            }
            (_, "0x9-0") => {
                json!({"from": "0xa", "to": null, "contractAddress": "0xc", "status": "0x1"})
            }
            _ => json!({"from": "0xa", "to": "0xb", "status": "0x0"}),
        }
    }

    /// Polls the fake node for recent transactions. Returns the transactions, and the number of JSON-RPC calls in each HTTP request.
    fn poll(height: u64, cursor: Option<u64>) -> (Option<Batch>, Vec<usize>) {
        let mut operation = AsyncOperation::new(0, move |runner| async move {
            let client = Client::new(runner, "rpc".to_owned(), 1000);
            let batch = recent(&client, ("node/node0", height), cursor, |time| time * 1000).await;
            Ok(Report {
                text: String::new(),
                table: json!(batch).to_string(),
                files: Vec::new(),
                notes: Vec::new(),
            })
        });
        let (mut outcomes, mut sizes) = (Vec::new(), Vec::new());
        loop {
            let steps = match operation.next(outcomes) {
                Turn::Steps(steps) => steps,
                Turn::Done(report) => return (serde_json::from_str(&report.table).unwrap(), sizes),
                Turn::Failed(error) => panic!("{error:?}"),
            };
            let Act::Http(http) = &steps[0].act else {
                panic!("{steps:?}")
            };
            let calls: Vec<Value> = serde_json::from_slice(&http.body).unwrap();
            sizes.push(calls.len());
            // Respond in reverse order, because JSON-RPC allows any order.
            let responses = calls.iter().rev();
            let responses =
                responses.map(|call| json!({"id": call["id"], "result": respond(call)}));
            outcomes = vec![Outcome {
                at_ms: 0,
                answer: Ok(Response {
                    code: 200,
                    body: responses.collect::<Value>().to_string().into_bytes(),
                    more: "{}".to_owned(),
                }),
            }];
        }
    }

    #[test]
    fn only_the_newest_transactions_are_read() {
        let (batch, sizes) = poll(10, None);
        let Batch { cursor, items } = batch.unwrap();
        assert_eq!((cursor, sizes), (json!(10), vec![11, 2, 20]));
        assert_eq!((items[0].id.as_str(), items[0].block), ("0x7-12", 7));
        let created = Transaction {
            id: "0x9-0".to_owned(),
            block: 9,
            time_ms: Some(16_000),
            from: "0xa".to_owned(),
            to: "0xc".to_owned(),
            status: "contract created".to_owned(),
            ..Transaction::default()
        };
        assert_eq!(items[18], created);
        assert_eq!((items[19].to.as_str(), items[19].failed), ("0xb", true));
    }

    #[test]
    fn the_cursor_limits_the_requests() {
        assert_eq!(poll(10, Some(7)).1, [3, 1, 2]);
        assert_eq!(poll(10, Some(9)).1, [1]);
        assert_eq!(poll(10, Some(10)), (None, Vec::new()));
        assert_eq!(poll(1_000_000, Some(10)).1, [200]);
    }
}
