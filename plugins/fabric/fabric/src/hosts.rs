//! Checks that certificates cover the hosts in a channel's configuration. Connections to a host that the certificate does not cover
//! fail, and the affected orderer or peer does not report the problem.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Diagnostics, Subject, error};
use fabric_channel::model::Consensus;
use fabric_channel::read::channel_model;
use fabric_identity::certificate::Certificate;
use fabric_identity::issue::is_placeholder;
use fabric_proto::configuration::ConfigGroup;
use fabric_service::Network;
use fabric_service::fault::{at as fault_at, refuse_with};

/// The code of all diagnostics in this module.
const CODE: &str = "host-certificate";

/// Formats the DNS names and IP addresses of a certificate for a message.
fn certificate_names(certificate: &Certificate) -> String {
    let addresses = certificate.ip_addresses().iter().map(ToString::to_string);
    let names = certificate.dns_names().iter().cloned();
    let all: Vec<String> = names.chain(addresses).collect();
    if all.is_empty() {
        "none".to_owned()
    } else {
        all.join(", ")
    }
}

/// Refuses a certificate that an external CA has not signed yet, or has not signed for `host`.
pub fn check_signed(holder: &str, pem: &str, host: Option<&str>) -> Result<(), Diagnostics> {
    let is_pending = |certificate: Certificate| {
        is_placeholder(&certificate) || host.is_some_and(|host| !certificate.covers(host))
    };
    if Certificate::parse_pem(pem).is_ok_and(is_pending) {
        let message = format!(
            "{holder} needs a certificate from its external CA before a channel can list it"
        );
        let hint = "apply the spec without the new channel, run the operations cert-request and cert-import, and then add the channel";
        return Err(refuse_with(CODE, "/channels", message, hint));
    }
    Ok(())
}

/// Fails if the node's TLS certificate does not cover `host`.
pub fn check_certificate_host(
    network: &Network,
    node: &Subject,
    host: &str,
    certificate: &str,
) -> Result<(), Diagnostics> {
    let certificate = Certificate::parse_pem(certificate).map_err(fault_at("certificate", ""))?;
    if certificate.covers(host) {
        return Ok(());
    }
    let message = format!(
        "the TLS certificate of {} does not cover its address {host}; it covers {}",
        node.id,
        certificate_names(&certificate)
    );
    let hint = if node.foreign {
        format!(
            "the node's party must set `host: {host}` (or `sans`) in its chain.yaml, run `kubectl chain apply -f \
             chain.yaml -n NAMESPACE` and `kubectl chain run cert-renew -n NAMESPACE`, and export again"
        )
    } else {
        let org = network.org(node)?.name.as_str();
        let short = node.name.strip_suffix(&format!(".{org}"));
        format!(
            "to renew the certificate with the same key and all names in the spec, run: kubectl chain run cert-renew {org} only={}",
            short.unwrap_or(&node.name)
        )
    };
    Err(refuse_with(CODE, "/orgs", message, hint))
}

/// Fails if a change adds consenters whose certificates do not cover their hosts.
pub fn check_consenter_hosts(
    channel: &str,
    before: &ConfigGroup,
    after: &ConfigGroup,
) -> Result<(), Diagnostics> {
    let known: BTreeSet<(String, String)> = consenters(channel, before).into_iter().collect();
    let mut faults = Vec::new();
    for (host, pem) in consenters(channel, after) {
        if known.contains(&(host.clone(), pem.clone())) {
            continue;
        }
        // Another check reports unparsable certificates.
        let Ok(certificate) = Certificate::parse_pem(&pem) else {
            continue;
        };
        if !certificate.covers(&host) {
            let message = format!(
                "channel {channel}: the TLS certificate of a consenter does not cover its address {host}; it covers {}",
                certificate_names(&certificate)
            );
            let hint = "the consenter's party must add that name to `host` or `sans`, then run: kubectl chain run cert-renew -n NAMESPACE";
            faults.push(error(CODE, "", message).hint(hint));
        }
    }
    if faults.is_empty() {
        Ok(())
    } else {
        Err(faults)
    }
}

/// Returns the host and TLS server certificate of each consenter in a channel.
fn consenters(channel: &str, group: &ConfigGroup) -> Vec<(String, String)> {
    let model = channel_model(channel, group).ok();
    match model
        .and_then(|parsed| parsed.orderer)
        .map(|orderer| orderer.consensus)
    {
        Some(Consensus::Etcdraft { consenters, .. }) => consenters
            .into_iter()
            .map(|consenter| (consenter.host, consenter.server_tls_cert))
            .collect(),
        Some(Consensus::Bft { consenters, .. }) => consenters
            .into_iter()
            .map(|consenter| (consenter.host, consenter.server_tls_cert))
            .collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use fabric_channel::block::decode_config_block;
    use fabric_channel::edit;
    use fabric_channel::model::RaftConsenter;
    use fabric_service::Release;
    use fabric_service::fixture::{ROLES, Size, topology};

    use super::*;

    /// A certificate generated by cryptogen for `peer0.org1`, `peer0` and `localhost`.
    const PEM: &str = include_str!(
        "../../../../crates/fabric/identity/tests/fixtures/certs25/peer0-tls-server.crt"
    );
    const BLOCK: &[u8] =
        include_bytes!("../../../../tests/fixtures/fabric/25-etcdraft-app-genesis.block");

    #[test]
    fn a_host_that_the_certificate_has_not_is_told_with_those_that_it_has() {
        let mut network = Network::new(topology(Release::V2_5, Size::default(), &ROLES)).unwrap();
        let peer = network.subject("peer/peer0.org1").unwrap().clone();
        check_certificate_host(&network, &peer, "peer0.org1", PEM).unwrap();
        let fault = check_certificate_host(&network, &peer, "peer0.example.com", PEM).unwrap_err();
        for part in [
            "peer/peer0.org1",
            "peer0.example.com",
            "peer0.org1, peer0, localhost",
        ] {
            assert!(fault[0].message.contains(part), "{part}: {fault:?}");
        }
        let hint = fault[0].hint.as_deref().unwrap();
        assert!(hint.contains("cert-renew org1 only=peer0"), "{hint}");
        for subject in &mut network.topology.subjects {
            subject.foreign = true;
        }
        let peer = network.subject("peer/peer0.org1").unwrap();
        let fault = check_certificate_host(&network, peer, "192.0.2.1", PEM).unwrap_err();
        let hint = fault[0].hint.as_deref().unwrap();
        assert!(
            hint.starts_with("the node's party must set `host: 192.0.2.1`"),
            "{hint}"
        );
    }

    #[test]
    fn only_consenters_that_come_are_looked_at() {
        let before = decode_config_block(BLOCK).unwrap().group;
        let consenter = |host: &str| RaftConsenter {
            host: host.to_owned(),
            port: 7050,
            client_tls_cert: PEM.to_owned(),
            server_tls_cert: PEM.to_owned(),
        };
        let with = |host: &str| {
            let mut after = before.clone();
            edit::add_raft_consenter(&mut after, &consenter(host), None).unwrap();
            after
        };
        check_consenter_hosts("mychannel", &before, &with("peer0.org1")).unwrap();
        let wrong = with("elsewhere.example");
        let fault = check_consenter_hosts("mychannel", &before, &wrong).unwrap_err();
        assert!(fault[0].message.contains("elsewhere.example"), "{fault:?}");
        // An existing mismatch does not block a change.
        check_consenter_hosts("mychannel", &wrong, &wrong).unwrap();
    }
}
