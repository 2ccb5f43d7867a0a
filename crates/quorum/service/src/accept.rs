//! The operation `accept`: checks that every node has peers, that all are on the same chain, and that contracts work.
//!
//! Contracts are tested only if a node has an account to send transactions from.

use chain_plugin_sdk::async_operation::{AsyncOperation, join, join_all};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::bootnodes::joins_network;
use crate::contract::Contract;
use crate::facts::{ClientChain, ClientFacts, PrivacyNode, known};
use crate::fault::{at as fault_at, refuse, refuse_with};
use crate::operation::report;
use crate::rpc::{Client, RpcError, RpcResult};
use crate::{CHAIN, CLIENT, Nodes, PRIVACY, rpc, timeout};

/// Milliseconds between two rounds of checks.
const POLL_INTERVAL_MS: u32 = 2000;

/// The state and settings of one run of the `accept` operation.
struct Accept {
    nodes: Vec<String>,
    needs_peers: bool,
    genesis: Option<String>,
    contracts: Vec<Contract>,
    deadline_ms: u64,
}

#[derive(Deserialize)]
struct Args {
    #[serde(default = "timeout::default_seconds")]
    timeout: u64,
}

/// Returns the descriptor entry of the `accept` operation.
pub fn operation(summary: &str) -> Operation {
    Operation {
        name: "accept".to_owned(),
        summary: summary.to_owned(),
        args: json!({
            "type": "object", "additionalProperties": false, "x-chain-hidden": true,
            "properties": {"timeout": timeout::schema()},
        }),
        ..Operation::default()
    }
}

/// Starts the `accept` operation.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let args: Args = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let port = rpc::port(&topology);
    let nodes = Nodes::new(topology);
    let ids: Vec<String> = nodes.own().map(|node| node.id.clone()).collect();
    let first = ids
        .first()
        .ok_or_else(|| refuse("nodes", "", "the chain has no nodes"))?;
    let deadline_ms = timeout::deadline_ms(request, args.timeout);
    let mut contracts = Vec::new();
    let client: Option<ClientFacts> = known(host, first, CLIENT);
    if client.is_none_or(|client| client.account_address.is_some()) {
        contracts.push(Contract::new(&nodes, first, host, false, deadline_ms)?);
    }
    if ids.len() > 1 && known::<PrivacyNode>(host, first, PRIVACY).is_some() {
        contracts.push(Contract::new(&nodes, first, host, true, deadline_ms)?);
    }
    let chain: Option<ClientChain> = known(host, CHAIN, CLIENT);
    let accept = Accept {
        needs_peers: ids.len() > 1 || joins_network(&nodes, host),
        nodes: ids,
        genesis: chain.map(|chain| chain.genesis_hash),
        contracts,
        deadline_ms,
    };
    Ok(AsyncOperation::new(request.now_ms, |runner| {
        accept.run(Client::new(runner, port, rpc::REQUEST_TIMEOUT_MS))
    }))
}

impl Accept {
    async fn run(self, client: Client) -> Result<Report, Diagnostics> {
        let mut retry = timeout::retry(&client.runner, POLL_INTERVAL_MS, self.deadline_ms);
        let mut passed = loop {
            let reason = match self.compare_blocks(&client).await {
                Ok(text) => break vec![text],
                Err(reason) => reason,
            };
            if !retry.wait(CHAIN, &format!("waiting: {reason}")).await {
                let hint =
                    "check the nodes with `kubectl chain status --probe` and `kubectl chain logs`";
                return Err(refuse_with("accept", "", reason, hint));
            }
        };
        for contract in self.contracts {
            passed.push(contract.run(client.clone()).await?.text);
        }
        let table = json!({"passed": passed});
        Ok(report(passed.join("\n"), &table, Vec::new()))
    }

    /// Finds the lowest height among the nodes, and checks that all nodes have the same block at that height. Returns a description of that
    /// block.
    async fn compare_blocks(&self, client: &Client) -> Result<String, String> {
        let heights = join_all(self.nodes.iter().map(|id| self.check_node(client, id))).await;
        let heights: Vec<u64> = heights.into_iter().collect::<Result<_, _>>()?;
        let height = heights.into_iter().min().unwrap_or_default();
        let params = json!([format!("{height:#x}"), false]);
        let blocks = self
            .nodes
            .iter()
            .map(|id| call(client, id, "eth_getBlockByNumber", &params));
        let mut hashes = self
            .nodes
            .iter()
            .zip(join_all(blocks).await)
            .map(|(id, block)| {
                let block = block.map_err(|error| error.message().to_owned())?;
                let hash = block.get("hash").and_then(Value::as_str);
                hash.map(|hash| (id, hash.to_owned()))
                    .ok_or_else(|| format!("{id} does not have block {height}"))
            });
        let (first, hash) = hashes.next().ok_or("the chain has no nodes")??;
        for other in hashes {
            let (id, found) = other?;
            if found != hash {
                return Err(format!(
                    "{first} and {id} have different blocks at height {height}"
                ));
            }
        }
        let count = self.nodes.len();
        Ok(format!("{count} nodes agree on block {height} ({hash})"))
    }

    /// Checks the peers and the genesis block of a node, and returns its height.
    async fn check_node(&self, client: &Client, id: &str) -> Result<u64, String> {
        let (no_params, block_zero) = (json!([]), json!(["0x0", false]));
        let peers = call(client, id, "net_peerCount", &no_params);
        let genesis = call(client, id, "eth_getBlockByNumber", &block_zero);
        let height = call(client, id, "eth_blockNumber", &no_params);
        let (peers, (genesis, height)) = join(peers, join(genesis, height)).await;
        let describe = |error: RpcError| format!("{id}: {}", error.message());
        let peers = rpc::quantity(&peers.map_err(describe)?).unwrap_or_default();
        if peers == 0 && self.needs_peers {
            return Err(format!("{id} has no peers"));
        }
        let genesis = genesis.map_err(describe)?;
        let hash = genesis.get("hash").and_then(Value::as_str);
        if self.genesis.is_some() && hash != self.genesis.as_deref() {
            let found = hash.unwrap_or("none");
            return Err(format!(
                "{id} has the genesis block of another chain: {found}"
            ));
        }
        Ok(rpc::quantity(&height.map_err(describe)?).unwrap_or_default())
    }
}

async fn call(client: &Client, node: &str, method: &str, params: &Value) -> RpcResult {
    let says = format!("calling {method}");
    client.call(node, &says, method, params).await
}
