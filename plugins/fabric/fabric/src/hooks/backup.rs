//! The hook `backup`: how to copy the nodes of a running network so that the copies can be restored together.

use chain_plugin_sdk::backup::Answer;
use chain_plugin_sdk::{Report, Topology, warning};
use fabric_service::{extra, kind};
use serde_json::json;

use crate::report::report;

/// The name of the hook.
pub const NAME: &str = "backup-order";

/// Peers are copied before orderers: a restored peer fetches the blocks that it lacks, but it cannot drop blocks that the
/// orderers lack. Orderers have no private data, so no order of copies keeps the private data of those blocks.
pub fn rules(topology: &Topology) -> Report {
    let order = [kind::PEER, kind::ORDERER, kind::KAFKA, kind::ZOOKEEPER];
    let mut answer = Answer {
        order: order.map(str::to_owned).to_vec(),
        ..Answer::default()
    };
    let mut subjects = topology.subjects.iter();
    if subjects.any(|subject| subject.kind == kind::KAFKA && !subject.foreign) {
        "Kafka brokers and ZooKeeper servers that are copied at different times disagree on the leaders and offsets of the channels' topics"
            .clone_into(&mut answer.requires_stop);
        return report("stop the chain before a backup", &json!(answer));
    }
    let chaincodes = topology
        .subjects
        .iter()
        .filter(|subject| subject.kind == kind::CHAINCODE && !subject.foreign);
    let private = chaincodes.filter(|subject| {
        extra::of::<extra::Chaincode>(subject).is_ok_and(|about| !about.collections.is_empty())
    });
    let notes = private.map(|chaincode| {
let message = format!("private data that chaincode {} writes during the backup can be missing after a restore, although its transactions are restored", chaincode.name);
warning("backup", "", message)
});
    Report {
        notes: notes.collect(),
        ..report("peers are copied before orderers", &json!(answer))
    }
}
