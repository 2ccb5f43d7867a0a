//! The hook `test`: commits a transfer of 0 wei from an account to itself, through the port that applications use.
//!
//! The hook never sends from an application's account. If gas is free, each run sends from a new account, or from the account that an allowlist admits for tests. If gas has a price, the sender is
//! the chain's test account, and concurrent runs sign the same transaction. The test account's key is derived from the key of the funded
//! account.

use chain_plugin_sdk::async_operation::{AsyncOperation, Retry, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::test_transaction::{Arguments, Commit};
use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Request, Subject, Topology, error, warning};
use quorum_formats::key_pair::KeyPair;
use quorum_formats::node_key::NodeKey;
use quorum_formats::transaction::{TRANSFER_GAS, Transfer, test_key};
use quorum_service::facts::{ClientChain, known};
use quorum_service::fault::at as fault_at;
use quorum_service::operation::report;
use quorum_service::probe::{ChainProbe, NodeState};
use quorum_service::rpc::{self, RpcError};
use quorum_service::rpc_policy::Policy;
use quorum_service::{CHAIN, CLIENT, funded_account};
use serde_json::{Value, json};

use crate::{connect, rpc_service};

/// The name of the operation and of its hook.
pub const NAME: &str = "test";

/// The pause between two requests for the receipt. It determines the precision of the measured latency.
const POLL_INTERVAL_MS: u32 = 100;

/// Substrings of the error messages that a healthy node returns when its rules forbid a transaction. These rules concern the price, the
/// sender, the signature or the API.
const RULES: [&str; 8] = [
    "gas price",
    "authorized",
    "permission",
    "read only",
    "invalid sender",
    "chainid",
    "replay",
    "method",
];

/// Returns the descriptor entry of the operation.
pub fn operation() -> Operation {
    Operation {
        secrets: [funded_account::KEY, funded_account::ALLOWED_KEY]
            .map(str::to_owned)
            .into(),
        ..plugin_pods::descriptor::test("commit an empty transaction")
    }
}

/// Starts the test.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let args: Arguments = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let probe = ChainProbe::new(topology, host)?;
    let chain_id = known::<ClientChain>(host, CHAIN, CLIENT).map_or(0, |chain| chain.chain_id);
    let allowed = connect::client_item(host, funded_account::ALLOWED_KEY)
        .and_then(|text| NodeKey::parse(&text).ok());
    let allowed = || KeyPair::from_private(allowed.as_ref()?.pair().private()).ok();
    let new_account = allowed()
        .map_or_else(|| test_key(&request.now_ms.to_be_bytes()), Ok)
        .map_err(fault_at(NAME, ""))?;
    let funded =
        connect::client_item(host, funded_account::KEY).and_then(|text| NodeKey::parse(&text).ok());
    let test_account = funded
        .and_then(|key| test_key(key.pair().private()).ok())
        .or_else(allowed);
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let mut client = probe.client(&runner);
        if let Some(proxy) = rpc_service::proxy_port(&probe.nodes) {
            client.port.clone_from(&proxy.name);
        }
        let test = Test {
            probe,
            client,
            chain_id,
            new_account,
            test_account,
        };
        Ok(match test.run(&runner, &args).await {
            Ok(commit) => {
                let summary = format!("committed {} in block {}", commit.transaction, commit.block);
                report(summary, &json!([commit]), Vec::new())
            }
            Err(note) => report("", &json!([]), vec![note]),
        })
    }))
}

/// Why an attempt committed nothing.
enum Failure {
    /// The chain's rules forbid the test transaction, for example because of its gas price or its sender.
    Excluded(String),
    /// The transaction is still in the pool.
    Pending { hash: String, is_underpriced: bool },
    /// Another attempt may succeed.
    Transient(String),
}

impl From<RpcError> for Failure {
    fn from(error: RpcError) -> Self {
        match error {
            RpcError::Refused(reason)
                if RULES
                    .iter()
                    .any(|rule| reason.to_lowercase().contains(rule)) =>
            {
                Self::Excluded(reason)
            }
            RpcError::Refused(reason) | RpcError::Unreachable(reason) => Self::Transient(reason),
        }
    }
}

fn untested(reason: &str) -> Diagnostic {
    warning(NAME, "", format!("cannot test the chain: {reason}"))
}

struct Test {
    probe: ChainProbe,
    client: rpc::Client,
    chain_id: u64,
    new_account: KeyPair,
    test_account: Option<KeyPair>,
}

impl Test {
    async fn run(&self, runner: &StepRunner, args: &Arguments) -> Result<Commit, Diagnostic> {
        let (probe, nodes) = (&self.probe, &self.probe.nodes);
        let mut retry = Retry::new(runner, POLL_INTERVAL_MS, args.timeout_ms);
        if probe.timing.period_ms > args.timeout_ms {
            return Err(self.short_timeout());
        }
        let is_open = |node: &&Subject| {
            Policy::of(nodes, node).is_none_or(|policy| policy.serves("eth") || !policy.is_exact)
        };
        let open = nodes.own().filter(is_open).map(|node| node.id.as_str());
        let mut states = probe
            .states(runner, open.filter(|id| args.is_ready(id)))
            .await;
        let seconds = args.timeout_ms / 1000;
        let message = loop {
            let node = states.first().ok_or_else(|| untested("no node responds"))?;
            if probe.awaits_admission(node) {
                return Err(untested(
                    "no node has a block yet; the other parties may still have to add these nodes",
                ));
            }
            let name = nodes.name(&node.id);
            match self.attempt(node, &mut retry).await {
                Ok(commit) => return Ok(commit),
                Err(Failure::Excluded(reason)) => {
                    return Err(self.excluded(&format!("{name} refuses the transaction: {reason}")));
                }
                Err(Failure::Pending { .. }) if args.timeout_ms < self.longest_latency_ms() => {
                    return Err(self.short_timeout());
                }
                Err(Failure::Pending {
                    hash,
                    is_underpriced,
                }) => {
                    let message = format!(
                        "{name} accepted transaction {hash}, but it was not committed in {seconds} s"
                    );
                    if self.validators_may_refuse(node, is_underpriced).await {
                        return Err(self.excluded(&format!(
                            "{message}; the validators may require a fee or a permission"
                        )));
                    }
                    break message;
                }
                Err(Failure::Transient(reason)) if retry.is_expired() => {
                    break format!("no transaction was committed in {seconds} s: {name}: {reason}");
                }
                Err(Failure::Transient(_)) => runner.sleep(CHAIN, "", 500).await,
            }
            states.rotate_left(1);
        };
        Err(error(NAME, "", message).hint(nodes.chain_command("doctor")))
    }

    /// Returns whether the validators might be rejecting a transaction that `node` accepted into its pool. This can happen if the
    /// validators have stricter rules than that node. Returns false if the chain is not producing blocks.
    async fn validators_may_refuse(&self, node: &NodeState, is_underpriced: bool) -> bool {
        let probe = &self.probe;
        let is_observer =
            probe.is_shared() && !probe.own_ids().any(|id| probe.is_validator(node, id));
        let may_differ = is_observer || (is_underpriced && !probe.is_validator(node, &node.id));
        may_differ
            && probe
                .state(&self.client.runner, &node.id)
                .await
                .is_some_and(|now| now.height > node.height)
    }

    /// Returns the longest expected time until a transaction commits. GoQuorum builds each block one period in advance.
    fn longest_latency_ms(&self) -> u64 {
        self.probe.timing.pending_period_ms().saturating_mul(2)
    }

    fn short_timeout(&self) -> Diagnostic {
        let seconds = self.longest_latency_ms().div_ceil(1000);
        let hint = format!(
            "{} --timeout {}s",
            self.probe.nodes.chain_command(NAME),
            2 * seconds
        );
        untested(&format!(
            "a commit can take {seconds} s, which exceeds the timeout"
        ))
        .hint(hint)
    }

    fn excluded(&self, reason: &str) -> Diagnostic {
        untested(reason).hint(match &self.test_account {
            Some(key) => format!(
                "give the test account {} funds for gas and permission to send transactions",
                key.address()
            ),
            None => {
                "the chain has no funded account; send a transaction from an account of your own"
                    .to_owned()
            }
        })
    }

    /// Sends the test transaction. Tries the possible sender accounts one after another, until the node accepts a transaction.
    async fn attempt(&self, node: &NodeState, retry: &mut Retry) -> Result<Commit, Failure> {
        let suggested = self.number(node, "eth_gasPrice", json!([])).await?;
        let mut senders = Vec::new();
        if let Some(key) = self.test_account.as_ref().filter(|_| suggested > 0) {
            // Add a margin, because the base fee can rise before the next block.
            let price = suggested.saturating_add(node.base_fee.into());
            let balance = self.number(node, "eth_getBalance", latest(key)).await?;
            senders.extend((balance / u128::from(TRANSFER_GAS) >= price).then_some((key, price)));
        }
        // The suggested price follows recent blocks, so it can be positive although gas is free.
        if node.base_fee == 0 {
            senders.push((&self.new_account, 0));
            senders.extend(self.test_account.iter().map(|key| (key, 0)));
        }
        let mut first_refusal = None;
        for (key, price) in senders {
            match self
                .commit(node, key, price, price < suggested, retry)
                .await
            {
                Err(Failure::Excluded(reason)) => first_refusal = first_refusal.or(Some(reason)),
                result => return result,
            }
        }
        Err(Failure::Excluded(
            first_refusal.unwrap_or_else(|| "gas is not free".to_owned()),
        ))
    }

    async fn commit(
        &self,
        node: &NodeState,
        key: &KeyPair,
        gas_price: u128,
        is_underpriced: bool,
        retry: &mut Retry,
    ) -> Result<Commit, Failure> {
        let next_nonce = || self.number(node, "eth_getTransactionCount", latest(key));
        let nonce = next_nonce().await?;
        let transfer = Transfer {
            chain_id: self.chain_id,
            nonce: nonce.try_into().unwrap_or(u64::MAX),
            gas_price,
            to: key.address(),
            value: 0,
        };
        let signed = transfer
            .sign(key)
            .map_err(|error| Failure::Excluded(error.to_string()))?;
        let (hash, sent_ms) = (signed.hash(), retry.elapsed_ms());
        // Ignore a send error if the node already has the transaction. An earlier attempt or a concurrent run may have sent it, and nodes
        // refuse duplicates.
        if let Err(error) = self
            .call(node, "eth_sendRawTransaction", json!([signed.to_hex()]))
            .await
            && self
                .call(node, "eth_getTransactionByHash", json!([hash]))
                .await?
                .is_null()
        {
            return Err(error.into());
        }
        while next_nonce().await? == nonce {
            if !retry.wait(&node.id, "").await {
                return Err(Failure::Pending {
                    hash,
                    is_underpriced,
                });
            }
        }
        let receipt = self
            .call(node, "eth_getTransactionReceipt", json!([hash]))
            .await?;
        let block = receipt.get("blockNumber").and_then(rpc::quantity);
        Ok(Commit {
            ledger: String::new(),
            block: block
                .ok_or_else(|| Failure::Transient(format!("transaction {hash} was replaced")))?,
            transaction: hash,
            latency_ms: retry.elapsed_ms() - sent_ms,
        })
    }

    async fn call(&self, node: &NodeState, method: &str, params: Value) -> rpc::RpcResult {
        self.client.call(&node.id, "", method, &params).await
    }

    async fn number(&self, node: &NodeState, method: &str, params: Value) -> Result<u128, Failure> {
        let result = self.call(node, method, params).await?;
        rpc::wei(&result).ok_or_else(|| Failure::Transient(format!("{method} returned no number")))
    }
}

/// Returns the JSON-RPC parameters that query the account of `key` at the latest block.
fn latest(key: &KeyPair) -> Value {
    json!([key.address().to_string(), "latest"])
}
