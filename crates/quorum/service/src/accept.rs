//! The operation `accept`: checks that every node has peers, that all are on the same chain, and that contracts work.
//!
//! Contracts are tested where a node has an account that it sends transactions from.

use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Outcome, Request, Topology, Turn};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::contract::Contract;
use crate::facts::{ClientChain, ClientFacts, PrivacyNode, known};
use crate::fault::{at as fault_at, refuse};
use crate::operation::{done, failed, pause, step};
use crate::timeout;
use crate::{CHAIN, CLIENT, Nodes, PRIVACY, rpc};

/// Milliseconds between two rounds of checks.
const POLL_INTERVAL_MS: u32 = 2000;

/// A run.
#[derive(Debug)]
pub struct Accept {
    port: String,
    nodes: Vec<String>,
    genesis: Option<String>,
    /// The contracts that are still to be tested, the next one last.
    contracts: Vec<Contract>,
    passed: Vec<String>,
    ends_ms: u64,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    NextRound,
    /// Every node was asked for its peers, genesis block and height.
    Checked,
    /// Every node was asked for its block at this height, the lowest of all.
    Compared(u64),
    /// A contract is being tested.
    Contract,
}

#[derive(Deserialize)]
#[serde(default)]
struct Args {
    #[serde(alias = "patience")]
    timeout: u64,
}

impl Default for Args {
    fn default() -> Self {
        Self {
            timeout: timeout::DEFAULT_SECONDS,
        }
    }
}

/// The operation for the descriptor of a client.
pub fn operation(summary: &str) -> Operation {
    Operation {
        name: "accept".to_owned(),
        summary: summary.to_owned(),
        args: json!({
            "type": "object", "additionalProperties": false,
            "properties": {"timeout": timeout::schema(), "patience": timeout::alias_schema()},
        }),
        ..Operation::default()
    }
}

impl Accept {
    /// Begins.
    pub fn start(all: Topology, what: &Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let args: Args = serde_json::from_str(&what.args).map_err(fault_at("args", ""))?;
        let nodes = Nodes::new(all.clone());
        let ids: Vec<String> = nodes.own().map(|node| node.id.clone()).collect();
        let first = ids
            .first()
            .ok_or_else(|| refuse("nodes", "", "the chain has no nodes"))?;
        let ends_ms = what
            .now_ms
            .saturating_add(args.timeout.saturating_mul(1000));
        let private = ids.len() > 1 && known::<PrivacyNode>(host, first, PRIVACY).is_some();
        let mut contracts = Vec::new();
        if private {
            contracts.push(Contract::new(&all, first, host, true, ends_ms)?);
        }
        let client: Option<ClientFacts> = known(host, first, CLIENT);
        if client.is_none_or(|client| client.account_address.is_some()) {
            contracts.push(Contract::new(&all, first, host, false, ends_ms)?);
        }
        let chain: Option<ClientChain> = known(host, CHAIN, CLIENT);
        Ok(Self {
            port: rpc::port(&all),
            nodes: ids,
            genesis: chain.map(|chain| chain.genesis_hash),
            contracts,
            passed: Vec::new(),
            ends_ms,
            stage: Stage::NextRound,
        })
    }

    /// The next turn.
    pub fn next(&mut self, outcomes: &[Outcome]) -> Turn {
        match self.stage {
            Stage::NextRound => {
                self.stage = Stage::Checked;
                let asks = [
                    ("net_peerCount", json!([])),
                    ("eth_getBlockByNumber", json!(["0x0", false])),
                    ("eth_blockNumber", json!([])),
                ];
                self.ask(&asks)
            }
            Stage::Checked => match self.check_nodes(outcomes) {
                Ok(height) => {
                    self.stage = Stage::Compared(height);
                    let params = json!([format!("{height:#x}"), false]);
                    self.ask(&[("eth_getBlockByNumber", params)])
                }
                Err(why) => self.retry(outcomes, &why),
            },
            Stage::Compared(height) => match self.compare_blocks(outcomes, height) {
                Ok(hash) => {
                    self.passed.push(format!(
                        "{} nodes agree on block {height} ({hash})",
                        self.nodes.len()
                    ));
                    self.stage = Stage::Contract;
                    self.contract(&[])
                }
                Err(why) => self.retry(outcomes, &why),
            },
            Stage::Contract => self.contract(outcomes),
        }
    }

    fn ask(&self, asks: &[(&str, Value)]) -> Turn {
        let of_node = |id: &String| {
            asks.iter()
                .map(|(method, params)| {
                    let act = rpc::request(&self.port, method, params);
                    step(
                        id,
                        format!("calling {method}"),
                        rpc::REQUEST_TIMEOUT_MS,
                        act,
                    )
                })
                .collect::<Vec<_>>()
        };
        Turn::Steps(self.nodes.iter().flat_map(of_node).collect())
    }

    /// Checks peers and genesis block of every node. Returns the lowest height.
    fn check_nodes(&self, outcomes: &[Outcome]) -> Result<u64, String> {
        let mut lowest = u64::MAX;
        for (id, answers) in self.nodes.iter().zip(outcomes.chunks(3)) {
            let mut answers = answers.iter().map(|outcome| {
                rpc::result(Some(outcome)).map_err(|fault| format!("{id}: {}", fault.message()))
            });
            let mut next = || {
                answers
                    .next()
                    .unwrap_or_else(|| Err(format!("{id} does not respond")))
            };
            let peers = rpc::quantity(&next()?).unwrap_or_default();
            if peers == 0 && self.nodes.len() > 1 {
                return Err(format!("{id} has no peers"));
            }
            let genesis = next()?;
            let hash = genesis.get("hash").and_then(Value::as_str);
            if self.genesis.is_some() && hash != self.genesis.as_deref() {
                let found = hash.unwrap_or("none");
                return Err(format!(
                    "{id} has the genesis block of another chain: {found}"
                ));
            }
            lowest = lowest.min(rpc::quantity(&next()?).unwrap_or_default());
        }
        Ok(lowest)
    }

    fn compare_blocks(&self, outcomes: &[Outcome], height: u64) -> Result<String, String> {
        let mut hashes = self.nodes.iter().zip(outcomes).map(|(id, outcome)| {
            let block = rpc::result(Some(outcome)).map_err(|fault| fault.message().to_owned());
            let hash = block.map(|block| block.get("hash")?.as_str().map(str::to_owned))?;
            hash.map(|hash| (id, hash))
                .ok_or_else(|| format!("{id} does not have block {height}"))
        });
        let (first, hash) = hashes
            .next()
            .unwrap_or_else(|| Err("the chain has no nodes".to_owned()))?;
        for other in hashes {
            let (id, found) = other?;
            if found != hash {
                return Err(format!(
                    "{first} and {id} have different blocks at height {height}"
                ));
            }
        }
        Ok(hash)
    }

    fn contract(&mut self, outcomes: &[Outcome]) -> Turn {
        let Some(contract) = self.contracts.last_mut() else {
            return done(self.passed.join("\n"), &json!({"passed": self.passed}));
        };
        match contract.next(outcomes) {
            Turn::Done(report) => {
                self.passed.push(report.text);
                self.contracts.pop();
                self.contract(&[])
            }
            turn => turn,
        }
    }

    fn retry(&mut self, outcomes: &[Outcome], why: &str) -> Turn {
        let now = outcomes.first().map_or(0, |outcome| outcome.at_ms);
        if now > self.ends_ms {
            return failed(
                "accept",
                why,
                "check the nodes with `kubectl chain status --probe` and `kubectl chain logs`",
            );
        }
        self.stage = Stage::NextRound;
        pause(CHAIN, format!("waiting: {why}"), POLL_INTERVAL_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::Args;

    #[test]
    fn patience_is_an_alias_of_timeout() {
        let seconds = |text: &str| serde_json::from_str::<Args>(text).unwrap().timeout;
        assert_eq!(seconds("{}"), 180);
        assert_eq!(seconds(r#"{"timeout": 7}"#), 7);
        assert_eq!(seconds(r#"{"patience": 7}"#), 7);
    }
}
