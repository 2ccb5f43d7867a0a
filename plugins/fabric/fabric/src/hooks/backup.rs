//! The hook `backup`: how to copy the nodes of a running network so that the copies can be restored together.

use chain_plugin_sdk::backup::{Answer, Replicas, Rules};
use chain_plugin_sdk::{Report, Topology, warning};
use fabric_service::{extra, kind};
use serde_json::{Value, json};

use crate::options::Options;
use crate::report::report;

/// The name of the hook.
pub const NAME: &str = "backup-order";

/// Returns the backup rules.
/// Peers are copied before orderers: a restored peer can fetch missing blocks, but it cannot drop blocks that the orderers lack.
/// Orderers store no private data, so the private data of the fetched blocks is lost in either order.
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
        let message = format!(
            "private data that chaincode {} writes during the backup can be missing after a restore, \
             although its transactions are restored",
            chaincode.name
        );
        warning("backup", "", message)
    });
    let settings: Value = serde_json::from_str(&topology.extra).unwrap_or_default();
    // Let nodes share one backup copy only if they run a built-in plugin. A third-party plugin may store a node's identity on its volume.
    let uses = |plugin: &str| {
        let services = settings.get("services").and_then(Value::as_array);
        let mut services = services.into_iter().flatten();
        services.any(|service| service.get("plugin").and_then(Value::as_str) == Some(plugin))
    };
    let rules = Rules {
        answer,
        minimal: Options::of(settings.get("options").unwrap_or(&Value::Null))
            .is_ok_and(|options| options.minimal_backups),
        replicas: if uses("fabric_peer") {
            replicas(topology)
        } else {
            Vec::new()
        },
        restore_from_newest: Vec::from_iter(uses("orderer_bft").then(|| bft_orderers(topology))),
        // The order in which volumes are snapshotted.
        // A node can rebuild each volume from the next volume in this list, whose snapshot is newer.
        snapshot_order: ["couchdb", "ledger", "raft", "bft"]
            .map(str::to_owned)
            .to_vec(),
    };
    Report {
        notes: notes.collect(),
        ..report("peers are copied before orderers", &json!(rules))
    }
}

/// Returns the rule that restores all BFT orderers from the newest copy. A BFT orderer fetches only blocks that f+1 orderers have, so
/// an older copy would never catch up. The write-ahead log holds an orderer's own votes, and an orderer can start without it.
fn bft_orderers(topology: &Topology) -> Replicas {
    let subjects = topology.subjects.iter();
    let orderers = subjects.filter(|subject| subject.kind == kind::ORDERER && !subject.foreign);
    Replicas {
        nodes: orderers.map(|orderer| orderer.id.clone()).collect(),
        volumes: [
            ("ledger".into(), vec![".discarded".into()]),
            ("bft".into(), vec![".discarded".into(), "wal".into()]),
        ]
        .into(),
        flags: Vec::new(),
    }
}

/// Returns the groups of nodes that can be restored from a single backup copy.
/// The peers of an organization can share a copy: they store the same private data and chaincode
/// packages, and their volumes hold no identity. However, a peer that joined from a ledger snapshot lacks the earlier blocks.
///
/// Each orderer needs its own copy. Its Raft log must match its ledger, and without the logs no leader can be elected.
fn replicas(topology: &Topology) -> Vec<Replicas> {
    let of_kind = |kind: &'static str| {
        topology
            .subjects
            .iter()
            .filter(move |subject| subject.kind == kind)
    };
    let partial: Vec<String> = of_kind(kind::CHANNEL)
        .filter_map(|channel| extra::of::<extra::Channel>(channel).ok())
        .flat_map(|channel| channel.snapshot_peers)
        .collect();
    let groups = of_kind(kind::ORG).map(|org| Replicas {
        nodes: of_kind(kind::PEER)
            .filter(|peer| {
                !peer.foreign
                    && peer.parent.as_ref() == Some(&org.id)
                    && !partial.contains(&peer.name)
            })
            .map(|peer| peer.id.clone())
            .collect(),
        volumes: ["couchdb", "ledger"]
            .map(|name| (name.to_owned(), vec![".discarded".to_owned()]))
            .into(),
        flags: Vec::new(),
    });
    groups.filter(|group| group.nodes.len() > 1).collect()
}
