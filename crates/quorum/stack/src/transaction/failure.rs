//! Explains the receipt of a transaction. A receipt has no revert reason by default, so the reason comes from a replay with `eth_call`.

use quorum_service::operation::step;
use quorum_service::rpc;
use serde_json::{Value, json};

use super::{Finding, Lookup, NodeView, number};

/// The selectors of Solidity's `Error(string)` and `Panic(uint256)`.
const ERROR: &str = "0x08c379a0";
const PANIC: &str = "0x4e487b71";

impl Lookup {
    /// Explains a transaction that is in a block.
    pub(super) async fn explain_receipt(&self, view: &NodeView<'_>, receipt: &Value) -> Finding {
        let block = number(receipt, "blockNumber").unwrap_or_default();
        if number(receipt, "status") != Some(0) {
            let created = receipt.get("contractAddress").and_then(Value::as_str);
            let created = created.map(|address| format!(", and created the contract {address}"));
            let message = format!(
                "was committed in block {block}{}",
                created.unwrap_or_default()
            );
            return Finding::new("committed", message, "");
        }
        let field = |key: &str| view.transaction.as_ref()?.0.get(key);
        let gas = field("gas").and_then(rpc::wei).unwrap_or_default();
        let used = u128::from(number(receipt, "gasUsed").unwrap_or_default());
        // The input of a private transaction is only the hash of its payload, so it cannot be replayed.
        let is_public = !matches!(field("v").and_then(rpc::quantity), Some(37 | 38));
        let mut call = json!({"from": field("from"), "to": field("to"), "value": field("value"), "data": field("input")});
        let parent = format!("{:#x}", block.saturating_sub(1));
        // A nested call that runs out of gas leaves each caller 1/64 of its gas, and the callers then revert.
        if is_public && used >= gas - gas / 8 {
            let needed = self
                .amount(view.node, "eth_estimateGas", json!([call, parent]))
                .await;
            if let Some(needed) = needed.filter(|needed| *needed > gas) {
                let message = format!(
                    "ran out of gas in block {block}: its limit is {gas}, but it needs about {needed}"
                );
                let hint = "send a new transaction with a higher gas limit";
                return Finding::new("out-of-gas", message, hint);
            }
        }
        if used == gas {
            let message = format!(
                "ran out of gas in block {block}, or hit an invalid instruction: it used all {gas} gas"
            );
            let hint = "if a higher gas limit does not help, look for an endless loop, and check that the contract was compiled for \
                        the chain's fork";
            return Finding::new("out-of-gas", message, hint);
        }
        let stored = receipt.get("revertReason").and_then(Value::as_str);
        let mut found = stored.map(|data| (data.to_owned(), String::new()));
        if let Some(fields) = call.as_object_mut() {
            fields.insert("gas".to_owned(), json!(field("gas")));
        }
        // The cause can be an earlier transaction of the same block. Nodes also discard the state of old blocks.
        let states = [
            (parent, "before its block"),
            (format!("{block:#x}"), "after its block"),
            ("latest".to_owned(), "on the latest block"),
        ];
        for (state, when) in states {
            if found.is_none() && is_public {
                let data = self.replay(view.node, json!([call, state])).await;
                found = data.map(|data| (data, format!(" (replayed {when})")));
            }
        }
        let hint = "the transaction used its nonce and changed nothing else; fix the cause, and send a new transaction";
        let Some((data, source)) = found else {
            let message =
                format!("reverted in block {block}; the receipt and a replay give no reason");
            return Finding::new("reverted", message, hint);
        };
        let reason = decode(&data);
        let message = format!("reverted in block {block}: {reason}{source}");
        Finding {
            revert_data: Some(data),
            reason: Some(reason),
            ..Finding::new("reverted", message, hint)
        }
    }

    /// Runs `eth_call`, and returns the return data if the call reverts.
    async fn replay(&self, node: &str, params: Value) -> Option<String> {
        let request = rpc::request(&self.probe.client(&self.runner).port, "eth_call", &params);
        let outcome = self
            .runner
            .act(step(node, "", rpc::REQUEST_TIMEOUT_MS, request))
            .await;
        let body: Value = serde_json::from_slice(&outcome.answer.ok()?.body).ok()?;
        let text = |path| body.pointer(path).and_then(Value::as_str);
        // GoQuorum omits empty data.
        let has_reverted = text("/error/message")?.to_lowercase().contains("revert");
        has_reverted.then(|| text("/error/data").unwrap_or("0x").to_owned())
    }
}

/// Decodes the return data of a revert. The data of a custom error stays hex, because only the contract's ABI describes it.
pub(super) fn decode(data: &str) -> String {
    let Some((selector, arguments)) = data.split_at_checked(ERROR.len()) else {
        return "the contract gave no reason".to_owned();
    };
    let bytes = hex::decode(arguments).unwrap_or_default();
    let word = |offset: usize| {
        let (high, low) = bytes
            .get(offset..)?
            .first_chunk::<32>()?
            .split_last_chunk::<4>()?;
        let value = usize::try_from(u32::from_be_bytes(*low)).ok()?;
        high.iter().all(|byte| *byte == 0).then_some(value)
    };
    let decoded = match selector {
        ERROR => word(0).and_then(|offset| {
            let length = word(offset)?;
            let text = bytes.get(offset + 32..)?.get(..length)?;
            Some(format!("Error({:?})", String::from_utf8_lossy(text)))
        }),
        PANIC => word(0).map(|code| format!("Panic({code:#04x}): {}", panic_cause(code))),
        _ => None,
    };
    decoded.unwrap_or_else(|| match arguments {
        "" => format!("custom error {selector}"),
        _ => format!("custom error {selector} with the arguments 0x{arguments}"),
    })
}

fn panic_cause(code: usize) -> &'static str {
    match code {
        0x01 => "an assertion failed",
        0x11 => "arithmetic overflow or underflow",
        0x12 => "division by zero",
        0x21 => "invalid enum value",
        0x22 => "invalid byte array in storage",
        0x31 => "pop from an empty array",
        0x32 => "array index out of bounds",
        0x41 => "too much memory allocated",
        0x51 => "call of an uninitialized function",
        _ => "unknown panic code",
    }
}
