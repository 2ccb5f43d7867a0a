//! Tracks the users, channels and chaincodes that were removed from the spec, but may still be on a ledger.
//! The host keeps the certificates and private keys of removed users.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::{Host, Subject, reference};
use fabric_service::{Network, extra, item, kind, role};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The users, channels and chaincodes that were removed from the spec. `expand` stores this list in the chain's `extra` data.
/// The `export` command does not print it.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Removed {
    /// The names of users, such as `User1@org1`. An administrator is removed only with its organization.
    users: BTreeSet<String>,
    /// The names of channels.
    pub channels: BTreeSet<String>,
    /// The channel ID and the name of each chaincode.
    pub chaincodes: BTreeSet<(String, String)>,
}

impl Removed {
    /// Returns the chain's `extra`.
    pub fn extra(existing: &[Subject], wanted: &[Subject]) -> Value {
        let wanted: BTreeSet<&String> = wanted.iter().map(|subject| &subject.id).collect();
        let mut removed = Self::default();
        for subject in existing
            .iter()
            .filter(|subject| !wanted.contains(&subject.id))
        {
            match subject.kind.as_str() {
                kind::USER => removed.users.extend([subject.name.clone()]),
                kind::CHANNEL => removed.channels.extend([subject.name.clone()]),
                kind::CHAINCODE => removed.chaincodes.extend(
                    extra::of::<extra::Chaincode>(subject).map(|old| (old.channel, old.name)),
                ),
                _ => {}
            }
        }
        if removed == Self::default() {
            json!({})
        } else {
            json!({"private": removed})
        }
    }

    /// Reads the list from the chain's `extra`.
    pub fn of(network: &Network) -> Self {
        let extra = network
            .chain()
            .and_then(extra::of::<Value>)
            .unwrap_or_default();
        extra
            .get("private")
            .and_then(|list| Self::deserialize(list).ok())
            .unwrap_or_default()
    }

    /// Returns the certificate of each removed user, by name.
    pub fn certificates(&self, host: &dyn Host) -> BTreeMap<String, String> {
        self.users
            .iter()
            .filter_map(|name| Some((name.clone(), user_item(host, name, item::CERT)?)))
            .collect()
    }

    /// Returns a subject for a removed user whose organization is still in the spec.
    pub fn user(network: &Network, name: &str) -> Option<Subject> {
        let (_, org) = name
            .rsplit_once('@')
            .filter(|_| Self::of(network).users.contains(name))?;
        let admin = network
            .subject(&format!("{}/Admin@{org}", kind::USER))
            .ok()?;
        Some(Subject {
            id: format!("{}/{name}", kind::USER),
            name: name.to_owned(),
            ..admin.clone()
        })
    }
}

/// Returns the certificate or key of a current or removed user, as PEM.
pub fn user_item(host: &dyn Host, user: &str, item: &str) -> Option<String> {
    String::from_utf8(host.kept(&reference(
        role::MSP,
        &format!("{}/{user}", kind::USER),
        item,
    ))?)
    .ok()
}
