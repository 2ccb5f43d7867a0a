//! The operation `transaction`, which reports what happened to a transaction and what to do next. It uses only `eth_*` methods, so it
//! works with every client and with the default APIs.

mod failure;
mod waiting;

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner, join_all};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, warning};
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::operation::{report, step};
use quorum_service::probe::ChainProbe;
use quorum_service::rpc;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::health::pool::Pending;

/// The name of the operation.
pub const NAME: &str = "transaction";

/// Returns the descriptor entry of the operation.
pub fn operation() -> Operation {
    Operation {
        name: NAME.to_owned(),
        summary: "show what happened to a transaction, and what to do".to_owned(),
        args: json!({"type": "object", "additionalProperties": false, "required": ["id"], "properties": {"id": {
            "type": "string", "pattern": "^0x[0-9a-fA-F]{64}$", "description": "hash of the transaction",
        }}}),
        ..Operation::default()
    }
}

#[derive(Deserialize)]
struct Arguments {
    id: String,
}

/// Starts the operation.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let Arguments { id } = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let probe = ChainProbe::new(topology, host)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        Lookup { runner, probe, id }.run().await
    }))
}

/// What happened to a transaction.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Finding {
    id: String,
    status: &'static str,
    message: String,
    hint: String,
    from: Option<String>,
    nonce: Option<u64>,
    block: Option<u64>,
    gas_used: Option<u64>,
    /// The contract's return data after a revert, in hex.
    revert_data: Option<String>,
    /// The decoded form of `revert_data`.
    reason: Option<String>,
    missing_nonce: Option<u128>,
    pending_on: Vec<String>,
    unreachable: Vec<String>,
}

impl Finding {
    fn new(status: &'static str, message: String, hint: impl Into<String>) -> Self {
        Self {
            status,
            message,
            hint: hint.into(),
            ..Self::default()
        }
    }
}

/// What one node knows about the transaction.
struct NodeView<'a> {
    node: &'a str,
    height: u64,
    base_fee: u128,
    receipt: Option<Value>,
    transaction: Option<Pending>,
}

struct Lookup {
    runner: StepRunner,
    probe: ChainProbe,
    id: String,
}

fn number(object: &Value, key: &str) -> Option<u64> {
    rpc::quantity(object.get(key)?)
}

/// Returns the view and the receipt of a node that has committed the transaction. Prefers a failure, because a private transaction
/// succeeds on every node that is not a participant.
fn committed<'a>(views: &'a [NodeView<'a>]) -> Option<(&'a NodeView<'a>, &'a Value)> {
    let receipts = views
        .iter()
        .filter_map(|view| Some((view, view.receipt.as_ref()?)));
    receipts.min_by_key(|(_, receipt)| number(receipt, "status"))
}

impl Lookup {
    async fn run(&self) -> Result<Report, Diagnostics> {
        let nodes = &self.probe.nodes;
        let mut views = self.views().await;
        let mut waiting = None;
        if committed(&views).is_none() {
            waiting = self.explain_wait(&views).await;
            // The transaction may have been committed meanwhile.
            if waiting.is_some() {
                views = self.views().await;
            }
        }
        if views.is_empty() {
            let hint = nodes.chain_command("status");
            return Err(refuse_with("nodes", "", "no node responds", hint));
        }
        let found = committed(&views);
        let holders = views.iter().filter(|view| view.transaction.is_some());
        let holders = holders.filter(|_| found.is_none());
        let name = |node| nodes.name(node).to_owned();
        let pools: Vec<String> = holders.map(|view| name(view.node)).collect();
        let finding = match (found, waiting) {
            (Some((view, receipt)), _) => self.explain_receipt(view, receipt).await,
            (None, Some(finding)) if !pools.is_empty() => finding,
            (None, _) => Finding::new(
                "unknown",
                "is unknown: it is in no block and in no pool".to_owned(),
                "check the hash and the chain; a node may have refused, replaced or dropped the transaction, so send it again with \
                 the same nonce",
            ),
        };
        let silent = self.probe.own_ids();
        let silent = silent.filter(|id| views.iter().all(|view| view.node != *id));
        let silent: Vec<String> = silent.map(name).collect();
        let note = (found.is_none() && !silent.is_empty()).then(|| {
            let message = format!(
                "{} did not respond, and may have the transaction",
                silent.join(", ")
            );
            warning(NAME, "", message).hint(nodes.chain_command("status"))
        });
        let mut lines = vec![format!("transaction {} {}", self.id, finding.message)];
        lines.extend((!pools.is_empty()).then(|| format!("pending on: {}", pools.join(", "))));
        lines.extend((!finding.hint.is_empty()).then(|| format!("hint: {}", finding.hint)));
        let sent = views.iter().find_map(|view| view.transaction.as_ref());
        let result = json!(Finding {
            id: self.id.clone(),
            from: sent.map(|sent| sent.text("from").to_owned()),
            nonce: sent.and_then(|sent| number(&sent.0, "nonce")),
            block: found.and_then(|(_, receipt)| number(receipt, "blockNumber")),
            gas_used: found.and_then(|(_, receipt)| number(receipt, "gasUsed")),
            pending_on: pools,
            unreachable: silent,
            ..finding
        });
        Ok(report(lines.join("\n"), &result, Vec::from_iter(note)))
    }

    /// Queries all nodes, and returns the views of those that respond. The node with the most blocks comes first.
    async fn views(&self) -> Vec<NodeView<'_>> {
        let answers = join_all(self.probe.own_ids().map(|node| self.view(node))).await;
        let mut views: Vec<_> = answers.into_iter().flatten().collect();
        views.sort_by_key(|view| std::cmp::Reverse(view.height));
        views
    }

    async fn view<'a>(&self, node: &'a str) -> Option<NodeView<'a>> {
        let calls = [
            ("eth_getBlockByNumber", json!(["latest", false])),
            ("eth_getTransactionReceipt", json!([self.id])),
            ("eth_getTransactionByHash", json!([self.id])),
        ];
        let client = self.probe.client(&self.runner);
        let request = step(
            node,
            "",
            client.timeout_ms,
            rpc::batch(&client.port, &calls),
        );
        let mut results = rpc::results(&self.runner.act(request).await).ok()?;
        let [block, receipt, transaction] =
            calls.map(|(method, _)| results.remove(method).filter(Value::is_object));
        let block = block?;
        Some(NodeView {
            node,
            height: number(&block, "number")?,
            base_fee: number(&block, "baseFeePerGas").unwrap_or_default().into(),
            receipt,
            transaction: transaction.map(Pending),
        })
    }

    /// Calls a method that returns a number.
    async fn amount(&self, node: &str, method: &str, params: Value) -> Option<u128> {
        let result = self.probe.call(&self.runner, node, method, &params).await;
        rpc::wei(&result.ok()?)
    }
}

#[cfg(test)]
mod tests;
