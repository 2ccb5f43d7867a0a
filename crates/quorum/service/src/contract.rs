//! A contract that shows whether the chain works: deployed, written, and read by every node.
//!
//! A private contract is for this node and the next one: they must read what was written, and the others nothing at all.
//! The nonce of the deployment is stored before the transaction is sent, and the contract's address follows from it. So
//! after an interrupted run or a lost answer the existing contract is found, and no second one is deployed.

use chain_plugin_sdk::{Act, Diagnostics, Host, Outcome, Request, Topology, Turn};
use quorum_formats::address::Address;
use quorum_formats::contract::{
    INITIAL_VALUE, created, deployment, get_data, set_data, transaction, value,
};
use quorum_formats::quantity::Quantity;
use quorum_formats::tessera_key::TesseraPublicKey;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::facts::{PrivacyNode, known};
use crate::fault::{at as fault_at, refuse_with};
use crate::operation::{done, failed, pause, step, step_result};
use crate::{Nodes, PRIVACY, rpc, timeout};

/// The value that is written after the deployment.
const SECOND_VALUE: u64 = INITIAL_VALUE + 1;

/// Milliseconds between two requests for the same thing.
const POLL_INTERVAL_MS: u32 = 1000;

/// How often clearing the stored deployment is tried.
const MAX_CLEAR_ATTEMPTS: u8 = 3;

/// The stored state of a run that has not ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PendingDeployment {
    /// The account that deploys.
    from: String,
    /// The nonce of its transaction.
    nonce: u64,
    private: bool,
}

/// A run.
#[derive(Debug)]
pub struct Contract {
    port: String,
    /// The node that deploys.
    node: String,
    /// All nodes of one's own, and whether they must be able to read.
    readers: Vec<(String, bool)>,
    /// Keys of the other nodes that a private contract is for; empty for a public one.
    private_for: Vec<TesseraPublicKey>,
    from: Address,
    contract: Address,
    /// The deployment of this run, or of an interrupted one.
    pending: Option<PendingDeployment>,
    /// Whether it is known to be stored.
    is_stored: bool,
    /// How often clearing it was tried.
    clear_attempts: u8,
    ends_ms: u64,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    Begun,
    /// The node was asked for its account.
    Account,
    /// The node was asked for the nonce of the account's next transaction.
    Counted,
    /// The nonce is being stored.
    Stored,
    /// A transaction was sent: the deployment, or else the write.
    Sent(bool),
    /// Its receipt was asked for.
    Receipt(bool, String),
    /// Before the receipt is asked for again.
    Paused(bool, String),
    /// All nodes were asked to read the contract: the first value is expected, or else the second.
    Read(bool),
    /// Before they are asked again.
    Waited(bool),
    /// The stored deployment is being cleared; then the run ends with this result.
    Cleared(Result<(), String>),
}

#[derive(Deserialize)]
#[serde(default)]
struct Args {
    private: bool,
    #[serde(alias = "patience")]
    timeout: u64,
}

impl Default for Args {
    fn default() -> Self {
        Self {
            private: false,
            timeout: timeout::DEFAULT_SECONDS,
        }
    }
}

impl Contract {
    /// Begins, as the user asks.
    pub fn start(all: &Topology, what: &Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let args: Args = serde_json::from_str(&what.args).map_err(fault_at("args", ""))?;
        let ends_ms = what
            .now_ms
            .saturating_add(args.timeout.saturating_mul(1000));
        Self::new(all, &what.subject, host, args.private, ends_ms)
    }

    /// A contract from `node`, until a point in time.
    pub fn new(
        all: &Topology,
        node: &str,
        host: &dyn Host,
        private: bool,
        ends_ms: u64,
    ) -> Result<Self, Diagnostics> {
        let nodes = Nodes::new(all.clone());
        let ids: Vec<String> = nodes.own().map(|it| it.id.clone()).collect();
        let place = ids.iter().position(|id| id == node).unwrap_or_default();
        let next = ids
            .iter()
            .cycle()
            .nth(place.saturating_add(1))
            .filter(|id| *id != node);
        let mut private_for = Vec::new();
        if private {
            let key = next.and_then(|id| known::<PrivacyNode>(host, id, PRIVACY));
            let key = key.ok_or_else(|| {
                refuse_with(
                    "private",
                    "/private",
                    "a private contract requires a privacy manager and at least two nodes",
                    "create the chain with `--privacy tessera`",
                )
            })?;
            private_for.push(key.public_key.parse().map_err(fault_at("public-key", ""))?);
        }
        let pending: Option<PendingDeployment> = host
            .state(node)
            .and_then(|state| serde_json::from_str(&state).ok());
        let pending = pending.filter(|it| it.private == private);
        let readers = ids.iter().map(|id| {
            let can_read = !private || id == node || Some(id) == next;
            (id.clone(), can_read)
        });
        Ok(Self {
            port: rpc::port(all),
            node: node.to_owned(),
            readers: readers.collect(),
            private_for,
            from: Address::default(),
            contract: Address::default(),
            is_stored: pending.is_some(),
            clear_attempts: 0,
            pending,
            ends_ms,
            stage: Stage::Begun,
        })
    }

    /// The next turn.
    pub fn next(&mut self, outcomes: &[Outcome]) -> Turn {
        let outcome = outcomes.first();
        let late = outcome.is_some_and(|outcome| outcome.at_ms > self.ends_ms);
        match &self.stage {
            Stage::Begun => {
                self.stage = Stage::Account;
                self.ask("looking up the account", "eth_accounts", &json!([]))
            }
            Stage::Account => {
                let account = rpc::result(outcome)
                    .map(|accounts| accounts.get(0).and_then(Value::as_str)?.parse().ok());
                match account {
                    Ok(Some(account)) => {
                        self.from = account;
                        self.stage = Stage::Counted;
                        let params = json!([account.to_string(), "pending"]);
                        let says = "reading the account nonce";
                        self.ask(says, "eth_getTransactionCount", &params)
                    }
                    Ok(None) => failed(
                        "contract",
                        "the node has no account",
                        "enable the account with `--client-unlock`",
                    ),
                    Err(fault) => failed(
                        "contract",
                        fault.message(),
                        "check that the node is running",
                    ),
                }
            }
            Stage::Counted => match rpc::result(outcome).map(|count| rpc::quantity(&count)) {
                Ok(Some(count)) => self.counted(count),
                Ok(None) => failed("contract", "the node returned no transaction count", ""),
                Err(fault) => failed(
                    "contract",
                    fault.message(),
                    "check that the node is running",
                ),
            },
            // A user who may not write the chain's records can test it all the same.
            Stage::Stored => {
                self.is_stored = step_result(outcome).is_ok();
                self.deploy()
            }
            Stage::Sent(deploys) => match rpc::result(outcome) {
                Ok(Value::String(hash)) => self.receipt(*deploys, hash),
                Ok(other) => failed(
                    "contract",
                    format!("the node returned an invalid transaction hash: {other}"),
                    "",
                ),
                Err(fault) if late => self.fail(fault.message()),
                // It may have been sent: check before sending another.
                Err(rpc::RpcError::Unreachable(_)) => {
                    self.stage = if *deploys {
                        Stage::Begun
                    } else {
                        Stage::Waited(true)
                    };
                    pause(
                        &self.node,
                        "checking whether the transaction was sent",
                        POLL_INTERVAL_MS,
                    )
                }
                Err(fault) => failed(
                    "contract",
                    fault.message(),
                    "check that the account is unlocked (`--client-unlock`) and that the privacy manager is running",
                ),
            },
            Stage::Receipt(deploys, hash) => {
                let (deploys, hash) = (*deploys, hash.clone());
                match rpc::result(outcome) {
                    Ok(Value::Object(receipt)) => self.mined(deploys, &receipt),
                    _ if late => self.fail("the transaction was not included in a block"),
                    _ => {
                        self.stage = Stage::Paused(deploys, hash);
                        pause(&self.node, "waiting for a block", POLL_INTERVAL_MS)
                    }
                }
            }
            Stage::Paused(deploys, hash) => self.receipt(*deploys, hash.clone()),
            Stage::Waited(first) => self.read(*first),
            Stage::Read(first) => {
                let first = *first;
                match self.compare(outcomes, if first { INITIAL_VALUE } else { SECOND_VALUE }) {
                    Ok(()) if first => {
                        let (to, data) = (self.contract, set_data(Quantity::from(SECOND_VALUE)));
                        self.send(false, Some(to), &data)
                    }
                    Ok(()) => self.clear_pending(Ok(())),
                    // A run that was cut off had written already.
                    Err(_) if first && self.compare(outcomes, SECOND_VALUE).is_ok() => {
                        self.clear_pending(Ok(()))
                    }
                    Err(why) if late => self.fail(&why),
                    Err(_) => {
                        self.stage = Stage::Waited(first);
                        pause(
                            &self.node,
                            "waiting for the nodes to agree",
                            POLL_INTERVAL_MS,
                        )
                    }
                }
            }
            Stage::Cleared(Err(why)) => failed(
                "contract",
                why.clone(),
                "to check that the chain is producing blocks, run: kubectl chain status --probe",
            ),
            Stage::Cleared(Ok(())) => match step_result(outcome) {
                // Clearing it twice does no harm.
                Err(_) if self.is_stored && self.clear_attempts < MAX_CLEAR_ATTEMPTS => {
                    self.clear_pending(Ok(()))
                }
                Err(why) if self.is_stored => failed("remember", why, "run the same command again"),
                _ => self.passed(),
            },
        }
    }

    /// Continues a stored deployment, or begins one with `count` as its nonce.
    fn counted(&mut self, count: u64) -> Turn {
        let from = self.from.to_string();
        let known = self.pending.clone().filter(|it| it.from == from);
        match known.map(|it| it.nonce) {
            Some(nonce) if nonce < count => {
                self.contract = created(self.from, nonce);
                self.read(true)
            }
            Some(nonce) if nonce == count => self.deploy(),
            _ => {
                let pending = PendingDeployment {
                    from,
                    nonce: count,
                    private: !self.private_for.is_empty(),
                };
                let state = json!(pending).to_string();
                self.pending = Some(pending);
                self.stage = Stage::Stored;
                let act = Act::Remember(state);
                Turn::Steps(vec![step(&self.node, "", 0, act)])
            }
        }
    }

    fn deploy(&mut self) -> Turn {
        let data = deployment(Quantity::from(INITIAL_VALUE));
        self.send(true, None, &data)
    }

    /// Clears the stored deployment, and ends with this result.
    fn clear_pending(&mut self, end: Result<(), String>) -> Turn {
        self.stage = Stage::Cleared(end);
        self.clear_attempts = self.clear_attempts.saturating_add(1);
        let act = Act::Remember(json!(null).to_string());
        Turn::Steps(vec![step(&self.node, "", 0, act)])
    }

    fn passed(&self) -> Turn {
        let kind = if self.private_for.is_empty() {
            "public"
        } else {
            "private"
        };
        let readers: Vec<&str> = self
            .readers
            .iter()
            .filter(|(_, can_read)| *can_read)
            .map(|(id, _)| id.as_str())
            .collect();
        done(
            format!(
                "{kind} contract {}: deployed and updated by {}, read by {}",
                self.contract,
                self.node,
                readers.join(", ")
            ),
            &json!({"contract": self.contract.to_string(), "kind": kind, "readBy": readers}),
        )
    }

    fn ask(&self, says: &str, method: &str, params: &Value) -> Turn {
        let act = rpc::request(&self.port, method, params);
        Turn::Steps(vec![step(
            &self.node,
            says,
            4 * rpc::REQUEST_TIMEOUT_MS,
            act,
        )])
    }

    fn send(&mut self, deploys: bool, to: Option<Address>, data: &str) -> Turn {
        let nonce = self.pending.as_ref().map(|it| it.nonce).filter(|_| deploys);
        let transaction = transaction(self.from, nonce, to, data, &self.private_for);
        self.stage = Stage::Sent(deploys);
        let says = if deploys {
            "deploying the contract"
        } else {
            "writing to the contract"
        };
        self.ask(says, "eth_sendTransaction", &json!([transaction]))
    }

    fn receipt(&mut self, deploys: bool, hash: String) -> Turn {
        let params = json!([hash]);
        self.stage = Stage::Receipt(deploys, hash);
        self.ask("fetching the receipt", "eth_getTransactionReceipt", &params)
    }

    fn mined(&mut self, deploys: bool, receipt: &serde_json::Map<String, Value>) -> Turn {
        if receipt.get("status").and_then(Value::as_str) == Some("0x0") {
            return failed("contract", "the transaction failed during execution", "");
        }
        if deploys {
            let address = receipt.get("contractAddress").and_then(Value::as_str);
            match address.and_then(|address| address.parse().ok()) {
                Some(address) => self.contract = address,
                None => return failed("contract", "the receipt has no contract address", ""),
            }
        }
        self.read(deploys)
    }

    fn read(&mut self, first: bool) -> Turn {
        self.stage = Stage::Read(first);
        let call = json!([{"to": self.contract.to_string(), "data": get_data()}, "latest"]);
        let ask = |(id, _): &(String, bool)| {
            step(
                id,
                "reading the contract",
                rpc::REQUEST_TIMEOUT_MS,
                rpc::request(&self.port, "eth_call", &call),
            )
        };
        Turn::Steps(self.readers.iter().map(ask).collect())
    }

    /// Checks that the nodes with access read the value, and the others nothing.
    fn compare(&self, outcomes: &[Outcome], wanted: u64) -> Result<(), String> {
        for ((id, can_read), outcome) in self.readers.iter().zip(outcomes) {
            let answer = match rpc::result(Some(outcome)) {
                Ok(answer) => answer.as_str().and_then(value),
                // A node without a part in a private contract may refuse to be asked.
                Err(rpc::RpcError::Refused(_)) if !*can_read => None,
                Err(fault) => return Err(format!("{id}: {}", fault.message())),
            };
            match (answer, can_read) {
                (None, false) => {}
                (Some(found), true) if found == Quantity::from(wanted) => {}
                (Some(found), true) => {
                    return Err(format!("{id} reads {found}, expected {wanted}"));
                }
                (None, true) => return Err(format!("{id} cannot find contract {}", self.contract)),
                (Some(found), false) => {
                    return Err(format!(
                        "{id} reads {found} from a private contract that it is not a party to"
                    ));
                }
            }
        }
        Ok(())
    }

    fn fail(&mut self, why: &str) -> Turn {
        self.clear_pending(Err(why.to_owned()))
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
