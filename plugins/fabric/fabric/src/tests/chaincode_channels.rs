//! One chaincode name on several channels.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_service::extra::{self, Server};
use fabric_service::kind;
use serde_json::{Value, json};

use super::expand::spec;
use crate::expand::expand;

const LONG: &str = "a-channel-with-a-name-that-is-too-long-for-a-workload";

fn expanded(channels: &[&str], existing: &[Subject]) -> Result<Vec<Subject>, Diagnostics> {
    let entry = |channel: &&str| json!({"name": "sacks", "channel": channel, "image": "sacks:1"});
    let entries: Vec<Value> = channels.iter().map(entry).collect();
    let all = ["wheat", "rye", "a.b", "a-b", LONG];
    let kinds = json!({"orgs": 1, "peers": 1, "channels": all, "chaincodes": entries});
    expand(&spec(&kinds, &json!({})), existing, &BTreeMap::new(), 5)
}

/// The chaincode and the address of each server.
fn servers(subjects: &[Subject]) -> Vec<String> {
    let servers = subjects.iter().filter(|found| found.kind == kind::SERVER);
    let servers = servers.map(|subject| extra::of::<Server>(subject).unwrap());
    servers
        .map(|server| format!("{} {}", server.chaincode, server.address))
        .collect()
}

#[test]
fn each_channel_has_its_own_servers() {
    assert_eq!(
        servers(&expanded(&["wheat", "rye"], &[]).unwrap()),
        [
            "chaincode/sacks.wheat sacks--on-wheat:9999",
            "chaincode/sacks.rye sacks--on-rye:9999"
        ]
    );
}

#[test]
fn a_deployed_chaincode_keeps_its_servers_when_channels_are_added_or_removed() {
    let first = expanded(&["wheat"], &[]).unwrap();
    let both = expanded(&["rye", "wheat"], &first).unwrap();
    assert_eq!(
        servers(&both),
        [
            "chaincode/sacks.rye sacks--on-rye:9999",
            "chaincode/sacks sacks:9999"
        ]
    );
    assert_eq!(
        servers(&expanded(&["rye"], &both).unwrap()),
        ["chaincode/sacks.rye sacks--on-rye:9999"]
    );
}

#[test]
fn long_and_dotted_channel_names_give_distinct_services() {
    let subjects = expanded(&["a.b", "a-b", LONG], &[]).unwrap();
    let servers = subjects.iter().filter(|found| found.kind == kind::SERVER);
    let workloads: std::collections::BTreeSet<_> = servers.map(|server| &server.workload).collect();
    assert_eq!(workloads.len(), 3);
}

#[test]
fn a_name_is_unique_within_a_channel() {
    let errors = expanded(&["wheat", "wheat"], &[]).unwrap_err();
    assert_eq!(
        errors[0].message,
        "two chaincodes on channel wheat are named sacks"
    );
}
