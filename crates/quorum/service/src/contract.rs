//! Tests the chain by deploying a contract, writing a value to it, and reading the value on every node.
//!
//! A private contract is shared between the deploying node and the next node. Both must read the value, and the other nodes must read
//! nothing. The deployment's nonce, which determines the contract's address, is stored before the transaction is sent. After an
//! interruption or a lost response, the test therefore finds the existing contract instead of deploying a second one.

use chain_plugin_sdk::async_operation::{AsyncOperation, Retry, join_all};
use chain_plugin_sdk::{
    Act, Diagnostics, Failure, Host, Report, Request, Response, Topology, reference,
};
use quorum_formats::account::Password;
use quorum_formats::address::Address;
use quorum_formats::contract::{
    INITIAL_VALUE, created, deployment, get_data, set_data, transaction, value,
};
use quorum_formats::quantity::Quantity;
use quorum_formats::tessera_key::TesseraPublicKey;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::facts::{PrivacyNode, known};
use crate::fault::{at as fault_at, refuse, refuse_with};
use crate::operation::{report, step};
use crate::rpc::{Client, RpcError, RpcResult};
use crate::{CLIENT, Nodes, PRIVACY, rpc, timeout};

/// The name of the item that holds the password of a node's account.
pub const PASSWORD: &str = "password";

/// The value that is written after the deployment.
const SECOND_VALUE: u64 = INITIAL_VALUE + 1;

/// The polling interval in milliseconds.
const POLL_INTERVAL_MS: u32 = 1000;

/// How many times the test tries to delete its saved progress (the sender and nonce of the contract deployment).
const MAX_CLEAR_ATTEMPTS: u8 = 3;

/// The sender and nonce of the test contract's deployment. They are saved so that an interrupted test can find the contract again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PendingDeployment {
    /// The account that deploys.
    from: String,
    /// The nonce of the deployment transaction.
    nonce: u64,
    private: bool,
}

/// The test of one contract.
pub(crate) struct Contract {
    /// The node that deploys.
    node: String,
    /// The password of the node's account. Without it, the account must be unlocked.
    password: Option<Password>,
    /// This party's nodes. The boolean is true if the node must be able to read the contract.
    readers: Vec<(String, bool)>,
    /// The public keys of the other recipients of a private contract. Empty for a public contract.
    private_for: Vec<TesseraPublicKey>,
    /// The deployment of this run or of an interrupted run.
    pending: Option<PendingDeployment>,
    /// True if `pending` was successfully saved in the chain's state.
    is_stored: bool,
    deadline_ms: u64,
}

#[derive(Deserialize)]
struct Args {
    #[serde(default)]
    private: bool,
    #[serde(default = "timeout::default_seconds")]
    timeout: u64,
}

/// Starts the operation `test-contract`.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let args: Args = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let deadline_ms = timeout::deadline_ms(request, args.timeout);
    let port = rpc::port(&topology);
    let nodes = Nodes::new(topology);
    let contract = Contract::new(&nodes, &request.subject, host, args.private, deadline_ms)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| {
        contract.run(Client::new(runner, port, rpc::REQUEST_TIMEOUT_MS))
    }))
}

impl Contract {
    /// Prepares the test of a contract that `node` deploys.
    pub(crate) fn new(
        nodes: &Nodes,
        node: &str,
        host: &dyn Host,
        private: bool,
        deadline_ms: u64,
    ) -> Result<Self, Diagnostics> {
        let ids: Vec<String> = nodes.own().map(|subject| subject.id.clone()).collect();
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
        let pending = pending.filter(|deployment| deployment.private == private);
        let readers = ids.iter().map(|id| {
            let can_read = !private || id == node || Some(id) == next;
            (id.clone(), can_read)
        });
        Ok(Self {
            node: node.to_owned(),
            password: (host.kept(&reference(CLIENT, node, PASSWORD)))
                .map(|file| Password::parse(&String::from_utf8_lossy(&file))),
            readers: readers.collect(),
            private_for,
            is_stored: pending.is_some(),
            pending,
            deadline_ms,
        })
    }

    /// Deploys the contract, writes to it, and checks what each node reads before and after the write.
    pub(crate) async fn run(mut self, reader: Client) -> Result<Report, Diagnostics> {
        let client = &Client {
            timeout_ms: 4 * reader.timeout_ms,
            ..reader.clone()
        };
        let retry = &mut timeout::retry(&client.runner, POLL_INTERVAL_MS, self.deadline_ms);
        let (from, contract) = self.deploy(client, retry).await?;
        let call = json!([{"to": contract.to_string(), "data": get_data()}, "latest"]);
        let mut expected = INITIAL_VALUE;
        loop {
            let reads = self
                .readers
                .iter()
                .map(|(id, _)| reader.call(id, "reading the contract", "eth_call", &call));
            let answers = join_all(reads).await;
            // An interrupted run may already have written the second value.
            if self.compare(contract, &answers, SECOND_VALUE).is_ok() {
                return self.finish(client, contract).await;
            }
            if let Err(reason) = self.compare(contract, &answers, expected) {
                if !retry
                    .wait(&self.node, "waiting for the nodes to agree")
                    .await
                {
                    return Err(self.time_out(client, &reason).await);
                }
                continue;
            }
            let data = set_data(Quantity::from(SECOND_VALUE));
            let write = transaction(from, None, Some(contract), &data, &self.private_for);
            let receipt = self.send(client, retry, "writing to the contract", write);
            if receipt.await?.is_some() {
                expected = SECOND_VALUE;
            }
        }
    }

    /// Deploys the test contract, unless an earlier attempt has already sent the deployment transaction. Returns the sender's address and
    /// the contract's address.
    async fn deploy(
        &mut self,
        client: &Client,
        retry: &mut Retry,
    ) -> Result<(Address, Address), Diagnostics> {
        loop {
            let (from, count) = self.account(client).await?;
            let pending = self.pending.as_ref();
            let pending = pending.filter(|pending| pending.from == from.to_string());
            match pending.map(|pending| pending.nonce) {
                Some(nonce) if nonce < count => return Ok((from, created(from, nonce))),
                Some(nonce) if nonce == count => {}
                _ => {
                    self.pending = Some(PendingDeployment {
                        from: from.to_string(),
                        nonce: count,
                        private: !self.private_for.is_empty(),
                    });
                    // Ignore errors, so that a user who may not write the chain's state can still run the test.
                    self.is_stored = self.store(client, &json!(self.pending)).await.is_ok();
                }
            }
            let data = deployment(Quantity::from(INITIAL_VALUE));
            let create = transaction(from, Some(count), None, &data, &self.private_for);
            let receipt = self.send(client, retry, "deploying the contract", create);
            if let Some(receipt) = receipt.await? {
                let address = receipt.get("contractAddress").and_then(Value::as_str);
                let contract = address.and_then(|address| address.parse().ok());
                let missing = || refuse("contract", "", "the receipt has no contract address");
                return Ok((from, contract.ok_or_else(missing)?));
            }
        }
    }

    /// Returns the account of the node and the nonce of its next transaction.
    async fn account(&self, client: &Client) -> Result<(Address, u64), Diagnostics> {
        let ask = async |says: &str, method: &str, params: Value| {
            let answer = client.call(&self.node, says, method, &params).await;
            let hint = "check that the node is running";
            answer.map_err(|error| refuse_with("contract", "", error.message(), hint))
        };
        let accounts = ask("looking up the account", "eth_accounts", json!([])).await?;
        let first = accounts.get(0).and_then(Value::as_str);
        let Some(account) = first.and_then(|text| text.parse::<Address>().ok()) else {
            let hint = "to test the chain with its funded account, run: kubectl chain test";
            return Err(refuse_with("contract", "", "the node has no account", hint));
        };
        let params = json!([account.to_string(), "pending"]);
        let count = ask(
            "reading the account nonce",
            "eth_getTransactionCount",
            params,
        );
        let missing = || refuse("contract", "", "the node returned no transaction count");
        Ok((account, rpc::quantity(&count.await?).ok_or_else(missing)?))
    }

    /// Sends a transaction and waits for its receipt. Returns `None` if the node did not answer: the transaction may have
    /// been sent, so the caller must check before it sends another.
    async fn send(
        &self,
        client: &Client,
        retry: &mut Retry,
        says: &str,
        transaction: Value,
    ) -> Result<Option<Map<String, Value>>, Diagnostics> {
        let node = &self.node;
        let (method, params) = match &self.password {
            Some(password) => {
                let password = String::from_utf8_lossy(password.as_bytes());
                ("personal_sendTransaction", json!([transaction, password]))
            }
            None => ("eth_sendTransaction", json!([transaction])),
        };
        let params = match client.call(node, says, method, &params).await {
            Ok(Value::String(hash)) => json!([hash]),
            Ok(other) => {
                let message = format!("the node returned an invalid transaction hash: {other}");
                return Err(refuse("contract", "", message));
            }
            Err(error) if retry.is_expired() => {
                return Err(self.time_out(client, error.message()).await);
            }
            Err(RpcError::Unreachable(_)) => {
                let says = "checking whether the transaction was sent";
                retry.pause(node, says).await;
                return Ok(None);
            }
            Err(RpcError::Refused(message)) => {
                let hint =
                    "check that the account has funds, and that the privacy manager is running";
                return Err(refuse_with("contract", "", message, hint));
            }
        };
        let (says, method) = ("fetching the receipt", "eth_getTransactionReceipt");
        loop {
            if let Ok(Value::Object(receipt)) = client.call(node, says, method, &params).await {
                if receipt.get("status").and_then(Value::as_str) == Some("0x0") {
                    let message = "the transaction failed during execution";
                    return Err(refuse("contract", "", message));
                }
                return Ok(Some(receipt));
            }
            if !retry.wait(node, "waiting for a block").await {
                let reason = "the transaction was not included in a block";
                return Err(self.time_out(client, reason).await);
            }
        }
    }

    /// Checks that the nodes with access to the contract return the expected value (`wanted`), and that the other nodes return nothing.
    fn compare(&self, contract: Address, answers: &[RpcResult], wanted: u64) -> Result<(), String> {
        for ((id, can_read), answer) in self.readers.iter().zip(answers) {
            let answer = match answer {
                Ok(answer) => answer.as_str().and_then(value),
                // A node that is not a party to a private contract may reject the call.
                Err(RpcError::Refused(_)) if !*can_read => None,
                Err(error) => return Err(format!("{id}: {}", error.message())),
            };
            match (answer, can_read) {
                (None, false) => {}
                (Some(found), true) if found == Quantity::from(wanted) => {}
                (Some(found), true) => {
                    return Err(format!("{id} reads {found}, expected {wanted}"));
                }
                (None, true) => return Err(format!("{id} cannot find contract {contract}")),
                (Some(found), false) => {
                    return Err(format!(
                        "{id} reads {found} from a private contract that it is not a party to"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Deletes the test's saved progress, and reports that the test passed.
    async fn finish(&self, client: &Client, contract: Address) -> Result<Report, Diagnostics> {
        let mut attempts = 1;
        while let Err(failure) = self.store(client, &Value::Null).await
            && self.is_stored
        {
            if attempts == MAX_CLEAR_ATTEMPTS {
                let hint = "run the same command again";
                return Err(refuse_with("remember", "", failure.message, hint));
            }
            attempts += 1;
        }
        let kind = if self.private_for.is_empty() {
            "public"
        } else {
            "private"
        };
        let readers = self.readers.iter().filter(|(_, can_read)| *can_read);
        let readers: Vec<&str> = readers.map(|(id, _)| id.as_str()).collect();
        let text = format!(
            "{kind} contract {contract}: deployed and updated by {}, read by {}",
            self.node,
            readers.join(", ")
        );
        let table = json!({"contract": contract.to_string(), "kind": kind, "readBy": readers});
        Ok(report(text, &table, Vec::new()))
    }

    /// Handles a timeout of the test. Tries to delete the test's saved progress, and returns the timeout error.
    async fn time_out(&self, client: &Client, reason: &str) -> Diagnostics {
        let _ = self.store(client, &Value::Null).await;
        let hint = "to check that the chain is producing blocks, run: kubectl chain status --probe";
        refuse_with("contract", "", reason, hint)
    }

    async fn store(&self, client: &Client, state: &Value) -> Result<Response, Failure> {
        let step = step(&self.node, "", 0, Act::Remember(state.to_string()));
        client.runner.act(step).await.answer
    }
}
