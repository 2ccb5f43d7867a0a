//! The operation `drop-transaction`, which removes one pending transaction from the pools of all nodes.
//!
//! Neither client has a method for this. A restart does not help either, because both clients save their pools, and peers resend the
//! transaction to a restarted node. So the operation leaves a file on each node and restarts all clients together. The start script
//! then removes the transaction from the saved pool. Other pending transactions are kept, even if the operation is interrupted.

use chain_plugin_sdk::async_operation::{AsyncOperation, Retry, StepRunner, join_all};
use chain_plugin_sdk::descriptor::{Changes, Operation};
use chain_plugin_sdk::{Act, Diagnostics, Exec, Host, Report, Request, Topology, warning};
use quorum_formats::transaction::Signed;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::CHAIN;
use crate::fault::{at as fault_at, refuse, refuse_with};
use crate::operation::{report, step};
use crate::probe::{ChainProbe, NodeState};
use crate::restart_validators::terminate;
use crate::rpc::RpcError;

/// The name of the operation, and of the file that the start scripts read.
pub const NAME: &str = "drop-transaction";

/// A shell script that writes stdin to a marker file in the data folder. The marker file tells the node's start script (`$1`) which
/// transaction to drop. Exits with [`OUTDATED`] if the start script is too old to read that file.
const MARK: &str = r#"grep -q "$0" "$1" || exit 3; cd && cat >"$0.new" && [ "$(wc -l <"$0.new")" -eq 1 ] && mv "$0.new" "$0""#;
const OUTDATED: i32 = 3;

/// The time that the nodes have to restart and connect.
const RESTART_TIMEOUT_MS: u64 = 300_000;

/// The settings of this operation that differ between the clients.
#[derive(Debug, Clone, Copy)]
pub struct Client {
    /// The name of the client's container. In that container, the client must be process 1 and `HOME` must be the data folder.
    pub container: &'static str,
    /// The path of the start script.
    pub start_script: &'static str,
    /// Converts a transaction to the text that the start script looks for in the saved transaction pool.
    pub encode: fn(&Signed) -> String,
}

#[derive(Deserialize)]
struct Arguments {
    hash: String,
}

/// The entry for the descriptor of a client that runs in `container`.
pub fn operation(container: &str) -> Operation {
    Operation {
        name: NAME.to_owned(),
        summary: "remove a pending transaction from all pools; restarts all nodes together".to_owned(),
        args: json!({"type": "object", "additionalProperties": false, "required": ["hash"], "properties": {"hash": {
            "type": "string", "pattern": "^0x[0-9a-fA-F]{64}$", "description": "hash of the transaction",
        }}}),
        exec: vec![container.to_owned()],
        ..Operation::default()
    }
    .changing(Changes::Network)
}

/// Starts the operation that removes a transaction from the nodes' pools.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
    client: Client,
) -> Result<AsyncOperation, Diagnostics> {
    let Arguments { hash } = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let probe = ChainProbe::new(topology, host)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        Removal {
            runner,
            probe,
            client,
            hash,
        }
        .run()
        .await
    }))
}

struct Removal {
    runner: StepRunner,
    probe: ChainProbe,
    client: Client,
    hash: String,
}

impl Removal {
    async fn run(&self) -> Result<Report, Diagnostics> {
        let (runner, nodes, hash) = (&self.runner, &self.probe.nodes, &self.hash);
        let (mut running, mut silent, mut pending) = (Vec::new(), Vec::new(), None);
        let answers = join_all(self.probe.own_ids().map(|id| self.pending(id))).await;
        for (id, answer) in self.probe.own_ids().zip(answers) {
            match answer {
                Ok(found) => {
                    running.push(id);
                    pending = pending.or(found);
                }
                Err(_) => silent.push(id),
            }
        }
        if running.is_empty() {
            return Err(refuse_with(
                "nodes",
                "",
                "no node responds",
                nodes.chain_command("status"),
            ));
        }
        let message = format!(
            "these nodes do not respond, and may send the transaction again: {}",
            nodes.names(&silent)
        );
        let warnings = Vec::from_iter((!silent.is_empty()).then(|| warning(NAME, "", message)));
        let Some(transaction) = pending else {
            let text = format!("transaction {hash} is not pending; no node was restarted");
            return Ok(report(text, &json!({"restarted": []}), warnings));
        };
        let entry = (self.client.encode)(&transaction) + "\n";
        for result in join_all(running.iter().map(|id| self.mark(id, &entry))).await {
            result?;
        }
        let signals = running
            .iter()
            .map(|id| terminate(runner, id, self.client.container));
        let mut failures = join_all(signals).await.concat();
        let mut retry = Retry::new(runner, 1000, RESTART_TIMEOUT_MS).report_changes();
        while retry.wait(CHAIN, "waiting for the nodes to restart").await {
            if self.is_done(&running).await {
                let text =
                    format!("dropped transaction {hash}; its sender must use the same nonce again");
                return Ok(report(text, &json!({"restarted": running}), warnings));
            }
        }
        let message = "the nodes did not reconnect without the transaction; if other parties run nodes, they must drop it at the \
                       same time";
        failures.extend(refuse_with(
            NAME,
            "",
            message,
            nodes.command(&format!("run {NAME} hash={hash}")),
        ));
        Err(failures)
    }

    /// Looks up the transaction to drop in the pool of the node `id`. Returns `None` if the pool does not contain it.
    async fn pending(&self, id: &str) -> Result<Option<Signed>, RpcError> {
        let params = json!([self.hash]);
        let call = |method| self.probe.call(&self.runner, id, method, &params);
        let found = call("eth_getTransactionByHash").await?;
        if found.is_null() || found.get("blockNumber").is_some_and(Value::is_string) {
            return Ok(None);
        }
        let raw = match call("eth_getRawTransactionByHash").await {
            // The node refused the previous call, as Besu does because it lacks that method. Query Besu's transaction pool with a filter
            // instead.
            Err(RpcError::Refused(_)) => {
                let filter = json!([1, {"from": {"eq": found.get("from")}, "nonce": {"eq": found.get("nonce")}}]);
                let listed = self
                    .probe
                    .call(&self.runner, id, "txpool_besuPendingTransactions", &filter)
                    .await?;
                let entry = listed
                    .get(0)
                    .filter(|entry| entry.get("hash") == found.get("hash"));
                entry
                    .and_then(|entry| entry.get("raw"))
                    .cloned()
                    .unwrap_or_default()
            }
            result => result?,
        };
        Ok(raw.as_str().and_then(Signed::from_hex))
    }

    async fn mark(&self, id: &str, entry: &str) -> Result<(), Diagnostics> {
        let name = self.probe.nodes.name(id);
        let exec = Act::Exec(Exec {
            container: self.client.container.to_owned(),
            command: ["sh", "-c", MARK, NAME, self.client.start_script]
                .map(str::to_owned)
                .into(),
            stdin: entry.into(),
            tty: false,
        });
        let reason = match self.runner.act(step(id, "", 0, exec)).await.answer {
            Ok(response) if response.code == 0 => return Ok(()),
            Ok(response) if response.code == OUTDATED => {
                let message = format!(
                    "the pod of {name} is from an earlier release; update it, and run {NAME} again"
                );
                return Err(refuse_with(
                    NAME,
                    "",
                    message,
                    self.probe.nodes.chain_command("apply"),
                ));
            }
            Ok(response) => format!("exit status {}", response.code),
            Err(failure) => failure.message,
        };
        Err(refuse(
            NAME,
            "",
            format!("cannot write to the volume of {name}: {reason}"),
        ))
    }

    /// Whether all nodes are connected again, and none has the transaction.
    async fn is_done(&self, ids: &[&str]) -> bool {
        let states = self.probe.states(&self.runner, ids.iter().copied()).await;
        let is_connected = |state: &&NodeState| ids.len() == 1 || state.peers != Some(0);
        if states.iter().filter(is_connected).count() < ids.len() {
            return false;
        }
        let answers = join_all(ids.iter().map(|id| self.pending(id))).await;
        answers.iter().all(|answer| *answer == Ok(None))
    }
}
