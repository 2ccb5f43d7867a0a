//! Fablo's `channels`.

use chain_plugin_sdk::Diagnostics;
use serde_json::{Value, json};

use super::orgs::{Network, Org};
use super::required;
use crate::convert::notes::Notes;
use crate::convert::org::Node;
use crate::convert::place::Place;

/// A channel in Fablo's file.
pub struct Channel<'a> {
    /// The channel name.
    pub name: &'a str,
    /// The members, in the order of `orgs`.
    pub members: Vec<&'a Org<'a>>,
}

impl Channel<'_> {
    /// Returns the channel's entry in the chain file.
    pub fn entry(&self) -> Value {
        let orgs: Vec<&String> = self.members.iter().map(|org| &org.converted.name).collect();
        json!({"name": self.name, "orgs": orgs})
    }
}

/// Reads the channels.
pub fn read<'a>(
    root: &Place<'a>,
    network: &'a Network<'a>,
    notes: &mut Notes,
) -> Result<Vec<Channel<'a>>, Diagnostics> {
    let mut channels = Vec::new();
    for entry in notes.list(root, "channels")? {
        let (name, _) = required(&entry, "name", notes)?;
        check_group(&entry, network, notes)?;
        let mut listed = Vec::new();
        for member in notes.list(&entry, "orgs")? {
            let (org_name, place) = required(&member, "name", notes)?;
            let found = network.orgs.iter().find(|org| org.name == org_name);
            let Some(org) = found.filter(|org| !org.peers().is_empty()) else {
                return Err(notes.refuse(
                    &place,
                    "the organization does not exist or has no peers",
                    "",
                ));
            };
            check_peers(&member, org, notes)?;
            listed.push(org_name);
        }
        if listed.is_empty() {
            return Err(notes.refuse(&entry, "`orgs` must list at least one organization", ""));
        }
        let members = network
            .orgs
            .iter()
            .filter(|org| listed.contains(&org.name))
            .collect();
        channels.push(Channel { name, members });
    }
    Ok(channels)
}

fn check_group(
    entry: &Place<'_>,
    network: &Network<'_>,
    notes: &mut Notes,
) -> Result<(), Diagnostics> {
    let (group, place) = match notes.text(entry, "ordererGroup")? {
        Some(named) => named,
        None => (
            network.groups.first().copied().unwrap_or_default(),
            entry.clone(),
        ),
    };
    if !network.groups.contains(&group) {
        return Err(notes.refuse(
            &place,
            "no organization has an orderer group of this name",
            "",
        ));
    }
    if group != network.group {
        let reason = format!(
            "the channel uses the orderers of group {}, because a chain has one ordering service",
            network.group
        );
        notes.warn(&place, &reason, "");
    }
    Ok(())
}

/// Warns if a channel's entry for an organization omits one of the organization's peers, or lists a peer that does not exist.
fn check_peers(member: &Place<'_>, org: &Org<'_>, notes: &mut Notes) -> Result<(), Diagnostics> {
    let listed = notes.words(member, "peers")?;
    let is_named = |peer: &Node, name: &str| peer.known.iter().any(|known| known == name);
    for (name, place) in &listed {
        if !org.peers().iter().any(|peer| is_named(peer, name)) {
            notes.warn(
                place,
                "ignored: the organization has no peer of this name",
                "",
            );
        }
    }
    let unlisted = org
        .peers()
        .iter()
        .filter(|peer| !listed.iter().any(|(name, _)| is_named(peer, name)));
    let unlisted: Vec<&str> = unlisted.map(|peer| peer.name.as_str()).collect();
    if !unlisted.is_empty() {
        let reason = format!(
            "all peers of a member join the channel, including {}",
            unlisted.join(", ")
        );
        notes.warn(member.get("peers").as_ref().unwrap_or(member), &reason, "");
    }
    Ok(())
}
