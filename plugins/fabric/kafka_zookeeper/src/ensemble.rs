//! Determines the ensemble's member list, and the data directory of an added member.
//!
//! A removed member stays in the configuration of the other members until the `zookeeper-forget` operation runs.
//! Dropping it earlier is unsafe: if it is still running, it could form a second majority with the members that have not restarted yet.

use chain_plugin_sdk::{Diagnostics, Host, Subject};
use fabric_service::{CHAIN, Network, kind, port};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::config::{Member, ZooKeeperConfig};

/// The stored state of a member that was added to a running ensemble.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AddedMember {
    /// How many times the member was added to the ensemble. The member gets a new data directory each time.
    /// With its old data, it would start voting immediately instead of waiting to join.
    pub times: u32,
}

/// The stored state of the chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DepartedMembers {
    /// The `ZooKeeper` members that were removed from the chain, but are still listed in the configuration of the other members.
    pub members: Vec<Member>,
}

/// Loads the stored state of a subject. Returns the default if the state is missing or comes from another plugin version.
pub fn stored_state<T: DeserializeOwned + Default>(host: &dyn Host, subject: &str) -> T {
    let state = host.state(subject);
    state
        .and_then(|text| serde_json::from_str(&text).ok())
        .unwrap_or_default()
}

/// Returns a member's `myid`. `ZooKeeper` IDs start at one, and ordinals start at zero.
pub const fn number(member: &Subject) -> u32 {
    member.ordinal.saturating_add(1)
}

/// Returns how many subjects of a kind were created initially.
pub fn initial_count(network: &Network, of_kind: &str) -> usize {
    let created = || network.of_kind(of_kind).map(|subject| subject.born_ms);
    let first = created().min();
    created().filter(|time| Some(*time) == first).count()
}

/// Returns whether a member was added to a running ensemble, whose other members already have the data.
pub fn was_added_later(network: &Network, host: &dyn Host, member: &Subject) -> bool {
    let created = network
        .of_kind(kind::ZOOKEEPER)
        .map(|subject| subject.born_ms);
    created.min() < Some(member.born_ms) || stored_state::<AddedMember>(host, &member.id).times > 0
}

/// Returns whether any broker or member was added after the initial ones.
pub fn have_grown(network: &Network, host: &dyn Host) -> bool {
    let mut members = network.of_kind(kind::ZOOKEEPER);
    members.any(|member| was_added_later(network, host, member))
        || initial_count(network, kind::KAFKA) < network.of_kind(kind::KAFKA).count()
}

/// Returns a member's data directory, relative to its volume.
pub fn folder(host: &dyn Host, member: &Subject) -> String {
    match stored_state::<AddedMember>(host, &member.id).times {
        0 => String::new(),
        times => format!("joined-{times}"),
    }
}

/// Returns the members in the current topology.
pub fn members(network: &Network) -> Result<Vec<Member>, Diagnostics> {
    let members = network.of_kind(kind::ZOOKEEPER).map(|subject| {
        let (host, _) = network.address(subject, port::ZOOKEEPER)?;
        let id = number(subject);
        Ok(Member { id, host })
    });
    members.collect()
}

/// Returns the members that were removed from the chain, but are still listed in the configuration of the other members. Omits members that
/// were added again.
pub fn departed(network: &Network, host: &dyn Host) -> Vec<Member> {
    let DepartedMembers { members } = stored_state(host, CHAIN);
    let is_there = |id: u32| {
        network
            .of_kind(kind::ZOOKEEPER)
            .any(|subject| number(subject) == id)
    };
    members
        .into_iter()
        .filter(|member| !is_there(member.id))
        .collect()
}

/// Builds the configuration that all members share.
pub fn config(network: &Network, host: &dyn Host) -> Result<ZooKeeperConfig, Diagnostics> {
    let mut members = members(network)?;
    members.extend(departed(network, host));
    members.sort_by_key(|member| member.id);
    let mut all = network.of_kind(kind::ZOOKEEPER);
    Ok(ZooKeeperConfig {
        members,
        has_grown: all.any(|member| was_added_later(network, host, member)),
    })
}
