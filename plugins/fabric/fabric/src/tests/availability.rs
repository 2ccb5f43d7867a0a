//! Replicas of chaincode servers, spread groups, and the pods that a transaction needs.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::quorum::SPREAD_GROUP;
use fabric_service::fixture::{ROLES, Size, topology};
use fabric_service::{Network, Release, kind};
use serde_json::{Value, json};

use super::expand::spec;
use crate::expand::expand;
use crate::hooks::quorum::requirements;
use crate::{names, objects};

fn network(kinds: &Value) -> Network {
    let mut topology = topology(Release::V2_5, Size::default(), &ROLES);
    topology.subjects = expand(&spec(kinds, &json!({})), &[], &BTreeMap::new(), 5).unwrap();
    Network::new(topology).unwrap()
}

/// Returns the names of the requirements that fail when some pods are down. The argument `down` is a list of words, separated by spaces.
/// A pod is down if its ID contains any of the words.
fn unmet(network: &Network, down: &str) -> Vec<String> {
    let runs = |id: &str| !down.split(' ').any(|word| id.contains(word));
    let all = requirements::of(network, false, &BTreeMap::new())
        .unwrap()
        .into_iter();
    all.filter(|requirement| !requirement.needs.holds(&runs))
        .map(|requirement| requirement.name)
        .collect()
}

#[test]
fn requirements_follow_the_endorsement_policy() {
    for (policy, tolerated, fatal) in [
        ("", "org1 peer0 kv.", "org1 kv.org2 kv--2.org2"),
        ("/Channel/Application/Writers", "org1 org2", "peer/"),
        ("/Channel/Application/Own", "org1 org2", "org3"),
        (
            "AND('Org1MSP.peer','Org1MSP.peer')",
            "org2 kv--2",
            "peer1.org1",
        ),
        (
            "AND('Org1MSP.peer',OR('Org2MSP.peer','Other.peer'))",
            "org3",
            "org2",
        ),
        ("AND('Org1MSP.peer','Other.peer')", "org2", "org1"),
    ] {
        let network = network(&json!({
            "orgs": 3,
            "channels": [{"name": "main", "policies": {"Own": "OR('Org3MSP.peer')"}}],
            "chaincodes": [{"name": "kv", "image": "kv:1", "policy": policy}],
        }));
        assert_eq!(unmet(&network, tolerated), [""; 0], "{policy}");
        assert_eq!(
            unmet(&network, fatal),
            ["endorsement of kv on channel main"],
            "{policy}"
        );
    }
}

#[test]
fn channels_without_chaincode_need_their_default_policy_and_an_orderer() {
    let network = network(&json!({"channels": 2}));
    assert_eq!(unmet(&network, "peer0 orderer0 orderer1"), [""; 0]);
    assert_eq!(
        unmet(&network, "org2 orderer"),
        ["endorsement on channel channel1", "ordering"]
    );
}

#[test]
fn a_replica_shares_the_service_and_the_spread_group_of_its_server() {
    for (org, chaincode) in [
        ("org1".to_owned(), "kv".to_owned()),
        ("o".repeat(15), "c".repeat(47)),
    ] {
        let network = network(&json!({
            "orgs": [{"name": org}, {"name": "single", "peers": 1}], "channels": 1,
            "chaincodes": [{"name": chaincode, "image": "kv:1"}],
        }));
        let labels = |subject| objects::pod_labels(&network, subject).unwrap();
        let [server, replica, _] = network.of_kind(kind::SERVER).collect::<Vec<_>>()[..] else {
            panic!("expected three servers")
        };
        assert_eq!(labels(server), labels(replica));
        assert_eq!(server.endpoints[0].service, replica.endpoints[0].service);
        assert_ne!(server.workload, replica.workload);
        let pods = network.topology.subjects.iter();
        let groups: BTreeSet<String> = pods
            .filter_map(|pod| labels(pod).remove(SPREAD_GROUP))
            .collect();
        assert_eq!(groups.len(), 4);
        assert!(
            groups
                .iter()
                .chain([&replica.name])
                .all(|value| value.len() <= names::MAX_LABEL_VALUE)
        );
    }
}
