//! Status notes about identities that have no pod: users whose certificates expire soon, and revoked identities in the spec. The notes are attached
//! to each organization's first node.

use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Subject, warning};
use fabric_service::facts::NodeIdentity;
use fabric_service::{Network, kind, role};

use super::status::{DAY, WARN_DAYS, expires_at};
use crate::client::context::fact;
use crate::client::hint;
use crate::config::revoked::{RevokedIdentities, remembered};

/// Returns the notes about the identities of `org`, or nothing if `node` is not its first node.
pub fn notes(
    network: &Network,
    node: &Subject,
    org: &Subject,
    host: &dyn Host,
    now: i64,
) -> Result<Diagnostics, Diagnostics> {
    let mut members = network
        .children(&org.id, kind::PEER)
        .chain(network.children(&org.id, kind::ORDERER));
    if members.next().is_none_or(|first| first.id != node.id) {
        return Ok(Vec::new());
    }
    let revoked: RevokedIdentities = remembered(host, &org.id);
    let revoked = revoked.who();
    let mut notes = Vec::new();
    for user in network.children(&org.id, kind::USER) {
        if revoked.contains(user.name.as_str()) {
            // Never suggest removing the user `Admin` from the spec, because every organization has that user.
            notes.extend((!user.name.starts_with("Admin@")).then(|| still_listed(network, user)));
            continue;
        }
        let facts: Option<NodeIdentity> = fact(host, &user.id, role::MSP)?;
        let until = facts.and_then(|identity| expires_at(&identity));
        notes.extend(until.and_then(|until| expiry(user, org, until, now)));
    }
    let peers = network.children(&org.id, kind::PEER);
    notes.extend(
        peers
            .filter(|peer| revoked.contains(peer.name.as_str()))
            .map(|peer| still_listed(network, peer)),
    );
    Ok(notes)
}

fn still_listed(network: &Network, identity: &Subject) -> Diagnostic {
    let message = format!("{} is revoked, but still in the spec", identity.name);
    warning("revoked", "", message).hint(hint::remove_from_spec(network, identity))
}

fn expiry(user: &Subject, org: &Subject, until: i64, now: i64) -> Option<Diagnostic> {
    let days = until.saturating_sub(now).div_euclid(DAY);
    if days >= WARN_DAYS {
        return None;
    }
    let when = if days < 0 {
        "has expired".to_owned()
    } else {
        format!("expires in {days} days")
    };
    let short = user.name.split('@').next().unwrap_or(&user.name);
    let message = format!(
        "a certificate of {} {when}; to renew it, run: kubectl chain run cert-renew {} only={short}",
        user.name, org.name
    );
    Some(warning("certificate", "", message))
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use fabric_identity::certificate::Certificate;
    use fabric_service::Release;
    use fabric_service::fixture::{ROLES, Size, topology};
    use serde_json::json;

    use super::*;

    const PEM: &str = include_str!(
        "../../../../../crates/fabric/identity/tests/fixtures/certs25/Admin@org1-cert.pem"
    );

    #[test]
    fn the_first_node_tells_who_expires_and_who_is_revoked() {
        let end = Certificate::parse_pem(PEM).unwrap().validity().not_after;
        let facts = json!({"certificate": PEM, "tlsCertificate": PEM});
        let host = TestHost::new()
            .fact("user/Admin@org1", role::MSP, &facts)
            .state(
                "org/org1",
                &json!({"names": {"AQ==": "Eve@org1", "Ag==": "peer1.org1"}}),
            );
        let network = Network::new(topology(Release::V2_5, Size::default(), &ROLES)).unwrap();
        let said = |node: &str, now: i64| -> Vec<String> {
            let (node, org) = (
                network.subject(node).unwrap(),
                network.subject("org/org1").unwrap(),
            );
            let notes = notes(&network, node, org, &host, now).unwrap();
            notes.into_iter().map(|finding| finding.message).collect()
        };
        let revoked = "peer1.org1 is revoked, but still in the spec";
        assert_eq!(
            said("peer/peer0.org1", end - 3 * DAY),
            [
                "a certificate of Admin@org1 expires in 3 days; to renew it, run: kubectl chain run cert-renew org1 only=Admin",
                revoked
            ]
        );
        assert_eq!(said("peer/peer0.org1", end - 90 * DAY), [revoked]);
        assert!(said("peer/peer1.org1", end).is_empty());
    }
}
