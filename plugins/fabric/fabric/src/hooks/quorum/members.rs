//! Builds one list of the other parties' nodes from what was observed in each channel.

use std::collections::BTreeMap;

use chain_plugin_sdk::quorum::{Liveness, Member};
use fabric_service::Network;

use crate::hooks::health::view::{View, foreign_org};

/// Merges the observations of all channels (`views`, by channel name) into one list of nodes.
/// A node is alive if it is alive in any channel.
pub fn of(network: Option<&Network>, views: &BTreeMap<String, View>) -> Vec<Member> {
    let mut members = BTreeMap::new();
    for (channel, view) in views {
        for node in view.orderers.iter().chain(&view.peers) {
            let member = members
                .entry(&node.id)
                .or_insert_with(|| Member::new(&node.id, Liveness::Unknown));
            if member.state == Liveness::Unknown || node.state == Liveness::Alive {
                (member.state, member.reason) = (node.state, node.reason.clone());
            }
            member
                .heights
                .extend(node.height.map(|height| (channel.clone(), height)));
            // The ID of a foreign subject is `KIND/PARTY/NAME`.
            let party = network
                .and_then(|network| foreign_org(network, &node.msp_id)?.id.split('/').nth(1));
            party.unwrap_or(&node.msp_id).clone_into(&mut member.party);
        }
    }
    members.into_values().collect()
}
