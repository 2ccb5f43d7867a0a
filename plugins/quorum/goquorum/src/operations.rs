//! The client's operations, such as validator votes, console scripts and test contracts.

pub mod script;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::{Need, Operation, Phase};
use chain_plugin_sdk::{Diagnostics, Host, Operate, Outcome, Request, Topology, Turn};
use quorum_formats::transaction::Signed;
use quorum_service::container::need;
use quorum_service::fault::refuse;
use quorum_service::rotation;
use quorum_service::{
    CHAIN, CONSENSUS, PRIVACY, accept, contract, drop_transaction, restart_validators, resync,
    timeout, transition_check, validators, vote, voting,
};
use quorum_service::{admission, genesis_file, metrics};
use serde_json::json;

use crate::options::CONTAINER;

/// The client's folder on the data volume. The privacy manager's folder is next to it.
const CHAIN_DATA: &[&str] = &["dd"];

const SAVED_POOL: drop_transaction::Client = drop_transaction::Client {
    container: CONTAINER,
    start_script: "/opt/quorum/start.sh",
    encode: Signed::journal_entry,
};

/// A running operation.
#[derive(Debug)]
pub struct RunningOperation(AsyncOperation);

impl Operate for RunningOperation {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        Ok(Self(match request.operation.as_str() {
            "add-validator" => vote::start(topology, &request, host, true)?,
            "remove-validator" => vote::start(topology, &request, host, false)?,
            "validators" => validators::start(topology, &request, host)?,
            metrics::NAME => AsyncOperation::ready(metrics::describe(
                topology,
                &request,
                host,
                metrics::GOQUORUM,
            )),
            rotation::NAME => {
                let options: serde_json::Value =
                    serde_json::from_str(&request.options).unwrap_or_default();
                rotation::start(
                    topology,
                    &request,
                    host,
                    options.get("permissioned") != Some(&json!(false)),
                )?
            }
            admission::CHECK => admission::check(topology, &request, host)?,
            admission::REMOVE_PARTY => admission::remove_party(topology, &request, host, false)?,
            genesis_file::NAME => {
                genesis_file::start(request, host, crate::transitions::genesis_file)?
            }
            "accept" => accept::start(topology, &request, host)?,
            transition_check::NAME => transition_check::start(topology, &request, host)?,
            resync::NAME => resync::start(topology, request, host, CHAIN_DATA)?,
            drop_transaction::NAME => {
                drop_transaction::start(topology, &request, host, SAVED_POOL)?
            }
            restart_validators::NAME => {
                restart_validators::start(topology, &request, host, CONTAINER)?
            }
            "test-contract" => contract::start(topology, &request, host)?,
            "exec-js" | "console" => script::start(topology, request)?,
            other => {
                let message = format!("unknown operation {other}");
                return Err(refuse("operation", "", message));
            }
        }))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}

/// Returns the facts of other roles that the operations depend on.
pub fn needs() -> Vec<Need> {
    vec![
        need(Phase::Operate, CONSENSUS, Phase::Configure, CHAIN, false),
        need(Phase::Operate, PRIVACY, Phase::Provision, "node", true),
    ]
}

/// Returns the descriptor entries of all operations.
pub fn operations() -> Vec<Operation> {
    let of_node = |name: &str, summary: &str, args: serde_json::Value| Operation {
        name: name.to_owned(),
        summary: summary.to_owned(),
        kind: "node".to_owned(),
        args,
        exec: vec![CONTAINER.to_owned()],
        ..Operation::default()
    };
    let none = json!({"type": "object", "additionalProperties": false, "properties": {}});
    let mut all = voting::operations();
    all.extend(admission::operations());
    all.push(genesis_file::operation());
    all.extend([
        transition_check::operation(),
        metrics::operation(),
        Operation { exec: vec![CONTAINER.to_owned()], ..resync::operation() },
        rotation::goquorum_operation(rotation::NAME),
        restart_validators::operation(CONTAINER), drop_transaction::operation(CONTAINER),
        of_node(
            "exec-js",
            "evaluate a JavaScript expression in the console of a node",
            json!({
                "type": "object", "additionalProperties": false, "required": ["script"],
                "properties": {"script": {"type": "string", "description": "JavaScript expression, such as eth.blockNumber"}},
            }),
        ),
        of_node("console", "open the console of a node", none),
        Operation {
            exec: Vec::new(),
            ..of_node(
                "test-contract",
                "deploy a test contract, write to it, and compare what each node reads",
                json!({
                    "type": "object", "additionalProperties": false,
                    "properties": {
                        "private": {
                            "type": "boolean", "default": false,
                            "description": "make the contract private to this node and the next one, and check that no other node can read it",
                        },
                        "timeout": timeout::schema(),
                    },
                }),
            )
        },
        accept::operation(
            "run acceptance tests: check peers, the chain head, public contracts and the visibility of private contracts",
        ),
    ]);
    // These hooks read the client's log to detect a fork between parties.
    for operation in &mut all {
        if matches!(operation.hook.as_str(), "quorum" | "repair") {
            operation.exec = vec![CONTAINER.to_owned()];
        }
        // These operations send transactions from a locked account.
        if matches!(operation.name.as_str(), "accept" | "test-contract") {
            operation.secrets = vec![contract::PASSWORD.to_owned()];
        }
    }
    all
}
