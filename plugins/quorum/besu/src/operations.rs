//! The operations of the client: votes on validators, and whether the chain works.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Operate, Outcome, Request, Topology, Turn};
use quorum_service::accept::{self, Accept};
use quorum_service::fault::refuse;
use quorum_service::metrics::{self, MetricNames, Metrics};
use quorum_service::transition_check::{self, TransitionCheck};
use quorum_service::validators::Validators;
use quorum_service::vote::Vote;
use quorum_service::{restart_validators, resync, voting};

use crate::options::CONTAINER;

/// The names of the client's metrics.
const METRICS: MetricNames = MetricNames {
    height: "ethereum_blockchain_height",
    peers: "ethereum_peer_count",
    transactions: (
        "Transactions in the last block",
        "besu_blockchain_chain_head_transaction_count",
    ),
};

/// The blocks and the state on the data volume. The marker of an import from GoQuorum is not among them.
const CHAIN_DATA: &[&str] = &[
    "besu/database",
    "besu/caches",
    "besu/DATABASE_METADATA.json",
    "besu/VERSION_METADATA.json",
];

/// A running operation.
#[derive(Debug)]
pub enum RunningOperation {
    /// Votes for or against a validator.
    Vote(Vote),
    /// Lists the validators, for the hook `quorum`.
    Validators(Validators),
    /// What the clients tell Prometheus, for the hook `metrics`.
    Metrics(Metrics),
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
            "accept" => Accept::start(all, &what, host).map(Self::Accept),
            transition_check::NAME => {
                TransitionCheck::start(all, &what, host).map(Self::Transitions)
            }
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
            Self::Accept(accept) => accept.next(&outcomes),
            Self::Transitions(check) => check.next(outcomes),
            Self::Recovery(recovery) => recovery.next(outcomes),
        }
    }
}

/// The operations for the descriptor.
pub fn operations() -> Vec<Operation> {
    let mut all = voting::operations();
    all.push(transition_check::operation());
    all.push(metrics::operation());
    all.push(resync::operation());
    all.push(restart_validators::operation(CONTAINER));
    all.push(accept::operation(
        "run acceptance tests: check that nodes have peers and agree on the genesis block and the chain head",
    ));
    all
}
