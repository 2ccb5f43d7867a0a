//! The client's operations, such as validator votes and acceptance tests.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Operate, Outcome, Request, Topology, Turn};
use quorum_formats::transaction::Signed;
use quorum_service::fault::refuse;
use quorum_service::rotation;
use quorum_service::{
    accept, drop_transaction, restart_validators, resync, transition_check, validators, vote,
    voting,
};
use quorum_service::{admission, genesis_file, metrics};

use crate::allowlist;
use crate::node::DATA_FOLDER;
use crate::options::{CONTAINER, Options};
use crate::{encoding, peer_list, upgrade};

/// The paths of the blocks and the state on the data volume. The marker file of an import from GoQuorum is not included.
const CHAIN_DATA: [&str; 4] = [
    "database",
    "caches",
    "DATABASE_METADATA.json",
    "VERSION_METADATA.json",
];

const SAVED_POOL: drop_transaction::Client = drop_transaction::Client {
    container: CONTAINER,
    start_script: "/etc/besu/start.sh",
    encode: Signed::dump_entry,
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
            metrics::NAME => {
                AsyncOperation::ready(metrics::describe(topology, &request, host, metrics::BESU))
            }
            rotation::NAME => rotation::start(topology, &request, host, false)?,
            admission::CHECK => admission::check(topology, &request, host)?,
            admission::REMOVE_PARTY => admission::remove_party(topology, &request, host, true)?,
            genesis_file::NAME => {
                genesis_file::start(request, host, crate::schedule::genesis_file)?
            }
            "accept" => accept::start(topology, &request, host)?,
            transition_check::NAME => transition_check::start(topology, &request, host)?,
            upgrade::SCHEDULE => upgrade::schedule(topology, &request, host)?,
            upgrade::CHECK => upgrade::check(topology, request, host)?,
            encoding::NAME => encoding::start(topology, &request, host)?,
            crate::clone::NAME => crate::clone::start(topology, &request, host)?,
            allowlist::WAIT | allowlist::CHECK => allowlist::start(topology, &request, host)?,
            peer_list::NAME => peer_list::start(topology, &request, host)?,
            resync::NAME => {
                let options: Options = serde_json::from_str(&request.options).unwrap_or_default();
                let paths = CHAIN_DATA.map(|name| {
                    if options.data_at_root {
                        name.to_owned()
                    } else {
                        format!("{DATA_FOLDER}/{name}")
                    }
                });
                resync::start(topology, request, host, &paths)?
            }
            drop_transaction::NAME => {
                drop_transaction::start(topology, &request, host, SAVED_POOL)?
            }
            restart_validators::NAME => {
                restart_validators::start(topology, &request, host, CONTAINER)?
            }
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

/// Returns the descriptor entries of all operations.
pub fn operations() -> Vec<Operation> {
    let mut all = voting::operations();
    all.extend(admission::operations());
    all.push(genesis_file::operation());
    all.push(transition_check::operation());
    all.extend(upgrade::operations());
    all.extend([
        encoding::operation(),
        peer_list::operation(),
        crate::clone::operation(),
    ]);
    all.push(metrics::operation());
    all.extend(allowlist::operations());
    all.push(Operation {
        exec: vec![CONTAINER.to_owned()],
        ..resync::operation()
    });
    all.push(chain_plugin_sdk::rotate::operation(rotation::NAME));
    all.push(restart_validators::operation(CONTAINER));
    all.push(drop_transaction::operation(CONTAINER));
    all.push(accept::operation(
        "run acceptance tests: check that nodes have peers and agree on the genesis block and the chain head",
    ));
    all
}
