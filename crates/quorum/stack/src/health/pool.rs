//! Finds transactions that the validators could execute, but do not commit.

use std::cmp::Reverse;

use chain_plugin_sdk::async_operation::{Retry, StepRunner};
use chain_plugin_sdk::{Diagnostic, error, warning};
use quorum_service::probe::{ChainProbe, MAX_WATCH_MS, NodeState, POLL_INTERVAL_MS};
use quorum_service::rpc::{self, RpcError};
use quorum_service::{CLIENT, drop_transaction, gas_limit};
use serde_json::{Value, json};

/// The code of the errors.
pub const CODE: &str = "stuck-transactions";

/// The number of blocks that may pass without including a waiting transaction. Some delay is normal, because GoQuorum builds each block one
/// period in advance.
const MISSED_BLOCKS: u64 = 2;

/// How many senders are examined. Besu accepts 1024 calls in a batch.
const MAX_SENDERS: usize = 500;

/// How many transactions are simulated to find an endless loop.
const MAX_SIMULATED: usize = 32;

/// The amount of gas above which a transaction counts as heavy. A transaction with less gas finishes too quickly to delay a block.
const HEAVY_GAS: u128 = 30_000_000;

/// A transaction in the result of `txpool_content` or `eth_getTransactionByHash`.
pub struct Pending(pub Value);

impl Pending {
    /// Returns a field as text, which is empty if the field is missing.
    pub fn text(&self, key: &str) -> &str {
        self.0.get(key).and_then(Value::as_str).unwrap_or_default()
    }

    /// Returns a field as a number, which is 0 if the field is missing.
    pub fn number(&self, key: &str) -> u128 {
        self.0.get(key).and_then(rpc::wei).unwrap_or_default()
    }

    /// The price per gas that the transaction would pay.
    pub fn price(&self, base_fee: u128) -> u128 {
        match self.number("maxFeePerGas") {
            0 => self.number("gasPrice"),
            cap => cap.min(base_fee.saturating_add(self.number("maxPriorityFeePerGas"))),
        }
    }

    /// The balance that the sender needs.
    pub fn cost(&self) -> u128 {
        let fee = self.price(u128::MAX).saturating_mul(self.number("gas"));
        fee.saturating_add(self.number("value"))
    }
}

/// Returns the transactions in a node's pool that can go into the next block, because their nonce, price and funds are valid. The result is
/// sorted by gas, highest first. Returns `None` if the node does not report its pool.
pub async fn executable(
    runner: &StepRunner,
    probe: &ChainProbe,
    node: &NodeState,
) -> Option<Vec<Pending>> {
    let (client, id, no_params) = (probe.client(runner), &node.id, json!([]));
    let mut content = client
        .call(id, "", "txpool_content", &no_params)
        .await
        .ok()?;
    let mut senders = Vec::new();
    for (sender, by_nonce) in content.get_mut("pending")?.as_object_mut()? {
        let queue = by_nonce.as_object_mut()?.values_mut();
        let mut queue: Vec<Pending> = queue.map(Value::take).map(Pending).collect();
        queue.sort_by_cached_key(|pending| pending.number("nonce"));
        senders.push((json!([sender, "latest"]), queue));
    }
    senders.sort_by_cached_key(|(_, queue)| {
        Reverse(queue.iter().map(|pending| pending.number("gas")).max())
    });
    let (accounts, queues): (Vec<_>, Vec<_>) = senders.into_iter().take(MAX_SENDERS).unzip();
    let nonces = client
        .call_each(id, "eth_getTransactionCount", accounts.clone())
        .await
        .ok()?;
    let balances = client
        .call_each(id, "eth_getBalance", accounts)
        .await
        .ok()?;
    let suggested = rpc::wei(&client.call(id, "", "eth_gasPrice", &no_params).await.ok()?)?;
    let base_fee = u128::from(node.base_fee);
    // Decide whether gas is free by looking for a pooled transaction with a gas price of 0. A pool accepts that price only if gas is free.
    // The node's suggested price cannot be used, because it follows recent blocks even if gas is free.
    let is_free = base_fee == 0
        && queues
            .iter()
            .flatten()
            .any(|pending| pending.price(u128::MAX) == 0);
    let mut found = Vec::new();
    for ((queue, nonce), balance) in queues.into_iter().zip(nonces).zip(balances) {
        let (nonce, balance) = (rpc::wei(&nonce)?, rpc::wei(&balance)?);
        found.extend((0..).zip(queue).take_while(|(position, pending)| {
            pending.number("nonce") == nonce.saturating_add(*position)
                && (is_free || pending.price(base_fee) >= suggested)
                && pending.cost() <= balance
                && pending.number("gas") <= node.gas_limit.into()
        }));
    }
    found.sort_by_cached_key(|(position, pending)| (Reverse(pending.number("gas")), *position));
    Some(found.into_iter().map(|(_, pending)| pending).collect())
}

/// Looks for an endless loop by simulating the heavy transactions in `waiting` with `eth_call`. Returns an error for the first transaction
/// that exceeds the node's gas limit or time limit for such a call.
pub async fn endless_loop(
    runner: &StepRunner,
    probe: &ChainProbe,
    id: &str,
    waiting: &[Pending],
) -> Option<Diagnostic> {
    let client = rpc::Client {
        timeout_ms: rpc::REQUEST_TIMEOUT_MS,
        ..probe.client(runner)
    };
    let heavy = waiting
        .iter()
        .filter(|pending| pending.number("gas") > HEAVY_GAS);
    for pending in heavy.take(MAX_SIMULATED) {
        let field = |key| pending.0.get(key);
        let params = json!([{
            "from": field("from"), "to": field("to"), "value": field("value"), "data": field("input"),
            "gas": format!("{HEAVY_GAS:#x}"),
        }, "latest"]);
        let deadline_ms = runner.now_ms().saturating_add(client.timeout_ms.into());
        let reason = match client.call(id, "", "eth_call", &params).await {
            Ok(_) => continue,
            Err(RpcError::Refused(reason)) => reason.to_lowercase(),
            Err(RpcError::Unreachable(_)) if runner.now_ms() >= deadline_ms => "timeout".to_owned(),
            Err(RpcError::Unreachable(_)) => return None,
        };
        if reason.contains("out of gas") || reason.contains("timeout") {
            let (hash, sender) = (pending.text("hash"), pending.text("from"));
            let message = format!(
                "no transactions are committed: transaction {hash} from {sender} runs too long for a block, and may have an \
                 endless loop"
            );
            return Some(error(CODE, "", message).hint(drop_command(probe, pending)));
        }
    }
    None
}

fn drop_command(probe: &ChainProbe, pending: &Pending) -> String {
    probe.nodes.command(&format!(
        "run {} hash={}",
        drop_transaction::NAME,
        pending.text("hash")
    ))
}

/// Returns an error if blocks stay empty although a validator's pool has executable transactions. The pools of non-validators are not
/// checked, because those nodes may accept transactions that the validators refuse.
pub async fn empty_blocks(
    runner: &StepRunner,
    probe: &ChainProbe,
    states: &[NodeState],
) -> Option<Diagnostic> {
    let is_affected = |state: &NodeState| state.has_pending && !state.has_transactions;
    let mut validators = states
        .iter()
        .filter(|state| probe.is_validator(state, &state.id));
    let id = &validators.find(|state| state.has_pending)?.id;
    let name = probe.nodes.name(id);
    let logs = probe.nodes.command(&format!("logs {name} --tail 20"));
    // Retry instead of assuming that the chain is healthy. A node can be slow to answer while it executes a transaction with an endless
    // loop.
    let mut retry = Retry::new(runner, POLL_INTERVAL_MS, MAX_WATCH_MS);
    let (start, waiting) = loop {
        if let Some(state) = probe.state(runner, id).await {
            let state = Some(state).filter(is_affected)?;
            if let Some(waiting) = executable(runner, probe, &state).await {
                break (state, waiting);
            }
            // Skip the check if the node lacks the method `txpool_content`. Besu added it in 26.4.0.
            if let Err(RpcError::Refused(reason)) =
                probe.call(runner, id, "txpool_content", &json!([])).await
                && reason.to_lowercase().contains("method")
            {
                return None;
            }
        }
        if !retry.wait(id, "").await {
            let message =
                format!("transactions wait on {name}, and the node does not report its pool");
            return Some(error(CODE, "", message).hint(logs));
        }
    };
    let largest = waiting.first()?;
    retry.reset_timeout(MAX_WATCH_MS);
    let mut stays_pending = async |blocks: u64| {
        loop {
            if let Some(state) = probe.state(runner, id).await
                && Some(state).filter(is_affected)?.height >= start.height.saturating_add(blocks)
                && let Ok(found) = probe
                    .call(
                        runner,
                        id,
                        "eth_getTransactionByHash",
                        &json!([largest.text("hash")]),
                    )
                    .await
            {
                return (found.is_object() && found.get("blockNumber").is_none_or(Value::is_null))
                    .then_some(());
            }
            retry.wait(id, "").await.then_some(())?;
        }
    };
    stays_pending(MISSED_BLOCKS).await?;
    if let Some(note) = endless_loop(runner, probe, id, &waiting).await {
        return Some(note);
    }
    // Wait for one extra block per validator. If only this validator has the transaction, it cannot be committed before this validator's
    // turn.
    let blocks = MISSED_BLOCKS + start.validators.len() as u64;
    stays_pending(blocks).await?;
    let gas = largest.number("gas");
    let message = format!(
        "the last {blocks} blocks are empty, but {name} has executable transactions; the largest is {} with {gas} gas",
        largest.text("hash")
    );
    // Suggest dropping the transaction if its gas limit is high, even though the simulation found no endless loop. A loop in a nested call
    // ends in a revert, which looks like any other revert.
    let hint = if gas > HEAVY_GAS {
        drop_command(probe, largest)
    } else {
        logs
    };
    Some(error(CODE, "", message).hint(hint))
}

/// Returns a warning if the block gas limit is too high. Returns no warning if Besu is already lowering the limit toward a configured
/// target.
pub async fn high_gas_limit(
    runner: &StepRunner,
    probe: &ChainProbe,
    top: &NodeState,
) -> Option<Diagnostic> {
    // Skip the warning if the gas limit is at most the default. Also skip it for Raft, which has no time limit for building a block.
    if probe.is_raft() || top.gas_limit <= gas_limit::DEFAULT {
        return None;
    }
    let message = format!(
        "the block gas limit is {}, so one transaction with an endless loop can block all senders",
        top.gas_limit
    );
    // Give a hint only for the plugins `besu` and `goquorum`, because the fix uses their options.
    let hint = match probe.nodes.extra.service(CLIENT)?.plugin.as_str() {
        "besu" => format!(
            "{} --client-target-gas-limit {}",
            probe.nodes.chain_command("apply"),
            gas_limit::DEFAULT
        ),
        "goquorum" => format!(
            "with GoQuorum 22.7.0 or later, add `{{block: {}, gasLimit: {}}}` to `services.client.options.transitions` in chain.yaml, and apply the file",
            top.height.saturating_add(1000),
            gas_limit::DEFAULT
        ),
        _ => return None,
    };
    let note = warning("gas-limit", "", message).hint(hint);
    // GoQuorum lowers its limit by itself, but only to a minimum that is still too high.
    if probe.nodes.extra.service(CLIENT)?.plugin == "goquorum"
        && top.gas_limit >= gas_limit::GOQUORUM_MINIMUM
    {
        return Some(note);
    }
    let earlier = top.height.saturating_sub(top.validators.len() as u64);
    let params = json!([format!("{earlier:#x}"), false]);
    let block = probe
        .call(runner, &top.id, "eth_getBlockByNumber", &params)
        .await
        .ok()?;
    (rpc::quantity(block.get("gasLimit")?)? <= top.gas_limit).then_some(note)
}
