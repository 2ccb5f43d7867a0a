//! Explains why a transaction is still in a pool.

use chain_plugin_sdk::async_operation::join_all;
use quorum_service::probe::Progress;
use serde_json::json;

use super::{Finding, Lookup, NodeView};

const NONCE: &str = "eth_getTransactionCount";

/// The number of blocks that must omit a transaction before its price counts as too low. GoQuorum builds each block one period in
/// advance.
const MISSED_BLOCKS: usize = 2;

impl Lookup {
    /// Explains a transaction that no node has committed. Returns `None` if no pool has the transaction.
    pub(super) async fn explain_wait(&self, views: &[NodeView<'_>]) -> Option<Finding> {
        let sent = views.iter().find_map(|view| view.transaction.as_ref())?;
        let (top, sender, nonce) = (views.first()?, sent.text("from"), sent.number("nonce"));
        let account = json!([sender, format!("{:#x}", top.height)]);
        let next = self
            .amount(top.node, NONCE, account.clone())
            .await
            .unwrap_or(nonce);
        if nonce < next {
            let message =
                format!("was replaced: another transaction of {sender} has used nonce {nonce}");
            let hint = format!("if you still need the transaction, send it with nonce {next}");
            return Some(Finding::new("replaced", message, hint));
        }
        if nonce > next {
            let pooled = views
                .iter()
                .map(|view| self.amount(view.node, NONCE, json!([sender, "pending"])));
            let missing = join_all(pooled)
                .await
                .into_iter()
                .flatten()
                .fold(next, u128::max);
            if missing < nonce {
                let message = format!(
                    "is blocked: it has nonce {nonce}, but no node has nonce {missing} of {sender}"
                );
                let hint = format!(
                    "send a transaction with nonce {missing} from that account, such as a transfer of 0 to itself"
                );
                return Some(Finding {
                    missing_nonce: Some(missing),
                    ..Finding::new("missing-nonce", message, hint)
                });
            }
        }
        let price = sent.price(top.base_fee);
        let low_price = |limit: String| {
            let message = format!("is blocked: it offers {price} wei per gas, but {limit}");
            let hint = format!(
                "send it again with nonce {nonce} and at least that price; a replacement must also offer 10% more"
            );
            Some(Finding::new("low-price", message, hint))
        };
        if price < top.base_fee {
            return low_price(format!("the base fee is {}", top.base_fee));
        }
        let balance = self.amount(top.node, "eth_getBalance", account).await;
        if let Some(balance) = balance.filter(|balance| *balance < sent.cost()) {
            let message = format!(
                "is blocked: it can cost {} wei, but {sender} has {balance}",
                sent.cost()
            );
            let hint = "send funds to that account";
            return Some(Finding::new("low-balance", message, hint));
        }
        if nonce > next {
            let message =
                format!("is pending: it has nonce {nonce}, and waits for nonce {next} of {sender}");
            let hint = "look up that earlier transaction";
            return Some(Finding::new("pending", message, hint));
        }
        // Nodes do not report their minimum price. The suggested price can be higher, so it matters only if blocks omit the transaction.
        let prices = views
            .iter()
            .map(|view| self.amount(view.node, "eth_gasPrice", json!([])));
        let suggested = join_all(prices).await.into_iter().flatten().max();
        if let Some(suggested) = suggested.filter(|suggested| price < *suggested)
            && self.produces_blocks(views).await
        {
            return low_price(format!("the nodes suggest {suggested}"));
        }
        let hint = format!(
            "wait for the next block; if the transaction stays pending, run: {}",
            self.probe.nodes.chain_command("status --probe")
        );
        let message = format!("is pending after block {}", top.height);
        Some(Finding::new("pending", message, hint))
    }

    /// Waits for [`MISSED_BLOCKS`] blocks. Returns false if the chain is idle or has halted.
    async fn produces_blocks(&self, views: &[NodeView<'_>]) -> bool {
        let down = self.probe.own_ids().count() - views.len();
        for _ in 0..MISSED_BLOCKS {
            let states = self
                .probe
                .states(&self.runner, views.iter().map(|view| view.node))
                .await;
            if self.probe.progress(&self.runner, &states, down).await != Progress::Advancing {
                return false;
            }
        }
        true
    }
}
