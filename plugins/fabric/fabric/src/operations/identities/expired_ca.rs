//! Tracks the recovery of an organization whose CA has expired.
//!
//! `cert-renew` issues a new certificate for the CA's existing key.
//! The nodes then trust the renewed TLS CA through their local configuration. The channels still have the old CA certificate.
//! The renewed identity certificates therefore get a start date at which the old CA certificate was still valid.
//! Finally, `rotate` updates the channels.

use chain_plugin_sdk::health::PERMANENT;
use chain_plugin_sdk::{Diagnostic, Host, Subject, error};
use fabric_service::{Network, kind, rotated};
use serde::{Deserialize, Serialize};

use crate::client::hint;
use crate::config::quorum::ALLOW_QUORUM_LOSS;
use crate::config::revoked::{RevokedIdentities, remembered};
use crate::hooks::status::ca_expires_at;

/// How far an organization has recovered from an expired CA. Each variant names what still uses the expired CA certificate: the nodes or
/// the channels.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Stage {
    /// Some nodes and the channels still have the expired CA.
    Nodes,
    /// Only the channels still have the expired CA.
    Channels,
}

/// Returns how far an organization has recovered from an expired CA, or `None` if it needs no recovery.
pub fn stage(host: &dyn Host, org: &Subject, now_ms: u64) -> Option<Stage> {
    let now = i64::try_from(now_ms / 1000).unwrap_or(i64::MAX);
    if ca_expires_at(host, org).is_some_and(|end| end < now) {
        return Some(Stage::Nodes);
    }
    remembered::<RevokedIdentities>(host, &org.id).expired_ca
}

/// Returns whether an organization's nodes must wait for other nodes to restart with a renewed CA.
/// Until then, the nodes cannot pass their health checks.
pub fn is_restarting(network: &Network, host: &dyn Host, own: &Subject) -> bool {
    let has_orderers = |org: &Subject| network.children(&org.id, kind::ORDERER).next().is_some();
    let mut needed = network
        .of_kind(kind::ORG)
        .filter(|org| !org.foreign && (org.id == own.id || has_orderers(org)));
    needed
        .any(|org| remembered::<RevokedIdentities>(host, &org.id).expired_ca == Some(Stage::Nodes))
}

/// Returns the command that renews the expired CAs.
pub fn renew_command(network: &Network) -> String {
    hint::command(network, &format!("run cert-renew {ALLOW_QUORUM_LOSS}=true"))
}

/// Returns the command that renews the CAs of an organization in its channels.
pub fn rotate_command(network: &Network, org: &str) -> String {
    let key = rotated::CA_CERTIFICATES;
    hint::command(network, &format!("rotate {org} --key {key}"))
}

/// Returns this party's organizations whose recovery from an expired CA is in the given `stage`.
pub fn orgs_at<'a>(
    network: &'a Network,
    host: &dyn Host,
    now_ms: u64,
    wanted: Stage,
) -> Vec<&'a Subject> {
    let orgs = network.of_kind(kind::ORG).filter(|org| !org.foreign);
    orgs.filter(|org| stage(host, org, now_ms) == Some(wanted))
        .collect()
}

/// Returns an error about organizations that are recovering from an expired CA. All of `orgs` are in the same recovery `stage`.
/// The hint has the command that performs their next recovery step.
pub fn note(network: &Network, orgs: &[&Subject], stage: Stage) -> Option<Diagnostic> {
    let names: Vec<&str> = orgs.iter().map(|org| org.name.as_str()).collect();
    let (first, names) = (names.first()?, names.join(", "));
    let (message, command) = match stage {
        Stage::Nodes => (
            format!("a CA of {names} has expired, so nodes cannot connect"),
            renew_command(network),
        ),
        Stage::Channels => (
            format!("the channels still have the expired CAs of {names}"),
            rotate_command(network, first),
        ),
    };
    Some(error(PERMANENT, "", message).hint(command))
}

/// Returns an error if any of this party's organizations is in the given `stage` of recovery from an expired CA.
pub fn check(network: &Network, host: &dyn Host, now_ms: u64, stage: Stage) -> Option<Diagnostic> {
    note(network, &orgs_at(network, host, now_ms, stage), stage)
}
