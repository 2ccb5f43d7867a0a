//! The `metrics` hook, which describes the Prometheus endpoints, alerts and dashboard panels of orderers and peers.

mod bft;

use chain_plugin_sdk::metrics::{Alert, Answer, Endpoint, Panel};
use chain_plugin_sdk::{Diagnostics, Host, Report, Topology};
use fabric_service::facts::NodeIdentity;
use fabric_service::{Network, Release, kind, port, role};
use serde_json::json;

use super::status::{ca_expires_at, expires_at};
use crate::report::report;

/// The name of the hook.
pub const NAME: &str = "metrics";

/// The alert fires this many seconds (30 days) before a certificate expires.
const CERTIFICATE_NOTICE: u32 = 30 * 86_400;

/// Builds the hook's answer from stored facts, without contacting any node.
pub fn metrics(all: &Topology, host: &dyn Host) -> Result<Report, Diagnostics> {
    let network = Network::new(all.clone())?;
    let endpoint = |kind: &str, name: &str| {
        let ports = [role::ORDERER, role::PEER].map(|role| network.ports(role));
        let found = ports
            .into_iter()
            .flatten()
            .find(|listener| listener.name == name);
        found.map(|listener| Endpoint {
            kind: kind.to_owned(),
            port: name.to_owned(),
            number: listener.number,
            path: "/metrics".to_owned(),
        })
    };
    let endpoints = [
        endpoint(kind::ORDERER, port::ORDERER_OPS),
        endpoint(kind::PEER, port::PEER_OPS),
    ];
    let nodes = [kind::ORDERER, kind::PEER];
    let nodes = nodes.iter().flat_map(|kind| network.of_kind(kind));
    let ends = nodes.filter(|node| !node.foreign).filter_map(|node| {
        let (_, text) = host.facts(&node.id, role::MSP).into_iter().next()?;
        let identity: NodeIdentity = serde_json::from_str(&text).ok()?;
        Some((expires_at(&identity)?, node.name.clone()))
    });
    let orgs = network.of_kind(kind::ORG).filter(|org| !org.foreign);
    let ca_ends = orgs.filter_map(|org| Some((ca_expires_at(host, org)?, &org.name)));
    let (mut alerts, mut panels) = (alerts(&network), panels());
    alerts.extend(bft::alerts(&network));
    panels.extend(bft::panels(&network));
    alerts.extend(ends.min().map(|(end, node)| certificate(end, &node)));
    alerts.extend(ca_ends.min().map(|(end, org)| authority(end, org)));
    let answer = Answer {
        endpoints: endpoints.into_iter().flatten().collect(),
        alerts,
        panels,
    };
    let text = "heights, leaders and transactions of each channel";
    Ok(report(text, &json!(answer)))
}

/// Returns a query for the number of missing orderers in each Raft channel.
fn missing_orderers(network: &Network) -> String {
    let size = "min by (channel) (consensus_etcdraft_cluster_size{$chain})";
    if network.release >= Release::V2_5 {
        return format!(
            "{size} - max by (channel) (consensus_etcdraft_active_nodes{{$chain}}) > 0"
        );
    }
    // Fabric 1.4 does not report its active nodes. Count the scraped orderers, and assume that other parties' orderers run.
    let foreign = network
        .of_kind(kind::ORDERER)
        .filter(|node| node.foreign)
        .count();
    format!(
        "{size} - count by (channel) (consensus_etcdraft_cluster_size{{$chain}}) - {foreign} > 0"
    )
}

fn alerts(network: &Network) -> Vec<Alert> {
    let alert = |name: &str, query: &str, seconds: u32, summary: &str| Alert {
        name: name.to_owned(),
        query: query.to_owned(),
        seconds,
        summary: summary.to_owned(),
        can_wait: false,
    };
    vec![
        alert(
            "ChannelWithoutLeader",
            "sum by (channel) (consensus_etcdraft_is_leader{$chain}) == 0",
            60,
            "channel {{ $labels.channel }} has no leader, so it orders no transactions",
        ),
        alert(
            "ChannelMissesOrderers",
            &missing_orderers(network),
            300,
            "channel {{ $labels.channel }} misses {{ $value }} orderers",
        ),
        alert(
            "PeerBehind",
            "max by (channel) (ledger_blockchain_height{$chain}) - on (channel) group_right ledger_blockchain_height{$chain} > 20",
            600,
            "{{ $labels.instance }} is {{ $value }} blocks behind in channel {{ $labels.channel }}",
        ),
    ]
}

/// Returns the alert for the CA certificate that expires first. Scheduled renewals never include CAs.
fn authority(end: i64, org: &str) -> Alert {
    Alert {
        name: "CaCertificateEnds".to_owned(),
        query: format!("vector({end} - time()) < {CERTIFICATE_NOTICE}"),
        ..certificate(end, &format!("a CA of {org}"))
    }
}

/// Returns the alert for the node certificate that expires first.
/// The alert stops after a scheduled renewal has run, because the renewal schedule has its own alerts.
fn certificate(end: i64, node: &str) -> Alert {
    Alert {
        name: "CertificateEnds".to_owned(),
        query: format!("vector({end} - time()) < {CERTIFICATE_NOTICE} unless $renewed > {end}"),
        seconds: 0,
        summary: format!("a certificate of {node} expires in {{{{ $value | humanizeDuration }}}}"),
        can_wait: true,
    }
}

fn panels() -> Vec<Panel> {
    let panel = |title: &str, query: &str, unit: &str, legend: &str| Panel {
        title: title.to_owned(),
        query: query.to_owned(),
        unit: unit.to_owned(),
        legend: legend.to_owned(),
    };
    let each = "{{instance}} {{channel}}";
    vec![
        panel("Height", "ledger_blockchain_height{$chain}", "none", each),
        panel(
            "Transactions per second",
            "max by (channel) (sum by (channel, instance) (rate(ledger_transaction_count{$chain}[5m])))",
            "short",
            "{{channel}}",
        ),
        panel(
            "Leader",
            "consensus_etcdraft_is_leader{$chain} == 1",
            "none",
            each,
        ),
        panel(
            "Known peers",
            "gossip_membership_total_peers_known{$chain}",
            "short",
            each,
        ),
    ]
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use fabric_service::fixture::{ROLES, Size, topology};
    use serde_json::Value;

    use super::*;

    #[test]
    fn missing_orderers_are_counted_with_the_metrics_of_the_release() {
        for (release, has_metric) in [(Release::V1_4, false), (Release::V2_5, true)] {
            let network = Network::new(topology(release, Size::default(), &ROLES)).unwrap();
            assert_eq!(
                missing_orderers(&network).contains("active_nodes"),
                has_metric
            );
        }
    }

    #[test]
    fn the_first_certificate_that_ends_is_told_in_time() {
        let alert = certificate(1_800_000_000, "peer0.org1");
        assert_eq!(
            alert.query,
            "vector(1800000000 - time()) < 2592000 unless $renewed > 1800000000"
        );
        assert_eq!(
            alert.summary,
            "a certificate of peer0.org1 expires in {{ $value | humanizeDuration }}"
        );
        let all = topology(Release::V2_5, Size::default(), &ROLES);
        let report = metrics(&all, &TestHost::new()).unwrap();
        let answer: Value = serde_json::from_str(&report.table).unwrap();
        assert_eq!(answer["alerts"].as_array().unwrap().len(), 3);
    }
}
