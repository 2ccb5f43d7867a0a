//! The hook `backup`, which reports the nodes that can all be restored from the backup of a single node.

use chain_plugin_sdk::backup::{Replicas, Rules};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Report, Topology};
use quorum_service::facts::{ConsensusFacts, known};
use quorum_service::operation::report;
use quorum_service::{CHAIN, CLIENT, CONSENSUS, DATA_VOLUME, Nodes, PRIVACY};
use serde_json::json;

use crate::options::Options;

/// The name of the operation.
pub const NAME: &str = "backup-rules";

/// The files on a node's volume that belong to that node alone, and must not be copied to other nodes. Key files are included. The clients
/// read their keys from Secrets, but a volume from another deployment tool can still contain keys.
const OWN_FILES: [&str; 11] = [
    "besu/key",
    "besu/txpool.dump",
    "dd/geth/nodekey",
    "dd/geth/nodes",
    "dd/geth/transactions.rlp",
    "dd/keystore",
    "dd/nodekey",
    "key",
    "tm",
    "txpool.dump",
    ".discarded",
];
/// The flags that select the format of the database, or how much history it has.
const STORAGE_FLAGS: [&str; 9] = [
    "--bonsai",
    "--data",
    "--gcmode",
    "--history",
    "--revert-reason",
    "--sync",
    "--txlookuplimit",
    "--Xbonsai",
    "--Xchain-pruning",
];

/// Returns the descriptor entry of the operation.
pub fn operation() -> Operation {
    plugin_pods::descriptor::backup(NAME, "list the nodes that can be restored from one copy")
}

/// Runs the `backup` hook. Reports which nodes can be restored from a single node's backup.
pub fn describe(topology: Topology, host: &dyn Host) -> Result<Report, Diagnostics> {
    let nodes = Nodes::new(topology);
    let consensus: Option<ConsensusFacts> = known(host, CHAIN, CONSENSUS);
    let group = consensus.and_then(|consensus| replicas(&nodes, &consensus.kind));
    let text = if group.is_some() {
        "one copy restores all nodes"
    } else {
        "each node needs its own copy"
    };
    let rules = Rules {
        minimal: Options::of(&nodes.extra.options)?.minimal_backups,
        replicas: group.into_iter().collect(),
        ..Rules::default()
    };
    Ok(report(text, &json!(rules), Vec::new()))
}

/// Returns the nodes that can all be restored from the backup of a single node. Returns `None` if the chain uses Raft or a privacy manager,
/// because each node then has its own data. Also returns `None` for a third-party client, because its volume layout is unknown.
fn replicas(nodes: &Nodes, consensus: &str) -> Option<Replicas> {
    let client = nodes.extra.service(CLIENT)?.plugin.as_str();
    let is_shared = matches!(client, "besu" | "goquorum")
        && matches!(consensus, "qbft" | "istanbul" | "ibft2" | "clique")
        && nodes.extra.service(PRIVACY).is_none();
    is_shared.then(|| Replicas {
        nodes: nodes.own().map(|node| node.id.clone()).collect(),
        volumes: [(
            DATA_VOLUME.to_owned(),
            OWN_FILES.map(str::to_owned).to_vec(),
        )]
        .into(),
        flags: STORAGE_FLAGS.map(str::to_owned).to_vec(),
    })
}

#[cfg(test)]
mod tests {
    use quorum_service::fixture;

    use super::*;

    #[test]
    fn raft_logs_and_private_state_are_not_shared() {
        let mut nodes = Nodes::new(fixture::topology(2, 0));
        assert_eq!(
            replicas(&nodes, "qbft").unwrap().nodes,
            ["node/node0", "node/node1"]
        );
        assert_eq!(replicas(&nodes, "raft"), None);
        let mut privacy = nodes.extra.services[0].clone();
        privacy.role = PRIVACY.to_owned();
        nodes.extra.services.push(privacy);
        assert_eq!(replicas(&nodes, "qbft"), None);
    }
}
