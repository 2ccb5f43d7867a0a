//! The operations of the client: votes on validators, scripts, test contracts.

pub mod script;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::{Need, Operation, Phase};
use chain_plugin_sdk::{Diagnostics, Host, Operate, Outcome, Request, Topology, Turn};
use quorum_service::accept::{self, Accept};
use quorum_service::container::need;
use quorum_service::contract::Contract;
use quorum_service::fault::refuse;
use quorum_service::metrics::{self, MetricNames, Metrics};
use quorum_service::transition_check::{self, TransitionCheck};
use quorum_service::validators::Validators;
use quorum_service::vote::Vote;
use quorum_service::{CHAIN, CONSENSUS, PRIVACY, restart_validators, resync, timeout, voting};
use serde_json::json;

use crate::options::CONTAINER;
use script::Script;

/// The names of the client's metrics.
const METRICS: MetricNames = MetricNames {
    height: "chain_head_block",
    peers: "p2p_peers",
    transactions: ("Pending transactions", "txpool_pending"),
};

/// The client's folder on the data volume. The privacy manager's folder is next to it.
const CHAIN_DATA: &[&str] = &["dd"];

/// A running operation.
#[derive(Debug)]
pub enum RunningOperation {
    /// Votes for or against a validator.
    Vote(Vote),
    /// Lists the validators, for the hook `quorum`.
    Validators(Validators),
    /// What the clients tell Prometheus, for the hook `metrics`.
    Metrics(Metrics),
    /// A script in the console of a node.
    Script(Script),
    /// A contract that is deployed, written and read.
    Contract(Contract),
    /// Checks that the whole chain works.
    Accept(Accept),
    /// Whether changed transitions lie ahead, for the hook `before-change`.
    Transitions(TransitionCheck),
    /// Recovers from a fork or from long rounds.
    Recovery(AsyncOperation),
}

impl Operate for RunningOperation {
    fn start(all: Topology, what: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        match what.operation.as_str() {
            "add-validator" => Vote::start(all, &what, host, true).map(Self::Vote),
            "remove-validator" => Vote::start(all, &what, host, false).map(Self::Vote),
            "validators" => Validators::start(all, &what, host).map(Self::Validators),
            metrics::NAME => Ok(Self::Metrics(Metrics::start(all, &what, host, METRICS))),
            "test-contract" => Contract::start(&all, &what, host).map(Self::Contract),
            "accept" => Accept::start(all, &what, host).map(Self::Accept),
            transition_check::NAME => {
                TransitionCheck::start(all, &what, host).map(Self::Transitions)
            }
            "exec-js" | "console" => Script::start(&all, &what).map(Self::Script),
            resync::NAME => resync::start(all, what, host, CHAIN_DATA).map(Self::Recovery),
            restart_validators::NAME => {
                restart_validators::start(all, &what, host, CONTAINER).map(Self::Recovery)
            }
            other => Err(refuse(
                "operation",
                "",
                format!("unknown operation {other}"),
            )),
        }
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        match self {
            Self::Vote(vote) => vote.next(&outcomes),
            Self::Validators(validators) => validators.next(&outcomes),
            Self::Metrics(metrics) => metrics.turn(),
            Self::Script(script) => script.next(&outcomes),
            Self::Contract(contract) => contract.next(&outcomes),
            Self::Accept(accept) => accept.next(&outcomes),
            Self::Transitions(check) => check.next(outcomes),
            Self::Recovery(recovery) => recovery.next(outcomes),
        }
    }
}

/// The facts of other roles that the operations read.
pub fn needs() -> Vec<Need> {
    vec![
        need(Phase::Operate, CONSENSUS, Phase::Configure, CHAIN, false),
        need(Phase::Operate, PRIVACY, Phase::Provision, "node", true),
    ]
}

/// The operations for the descriptor.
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
    all.extend([
        transition_check::operation(),
        metrics::operation(),
        resync::operation(),
        restart_validators::operation(CONTAINER),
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
                        "patience": timeout::alias_schema(),
                    },
                }),
            )
        },
        accept::operation(
            "run acceptance tests: check peers, the chain head, public contracts and the visibility of private contracts",
        ),
    ]);
    all
}
