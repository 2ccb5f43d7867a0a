//! Alerts and panels for BFT channels, covering the leader and pending requests.
//!
//! An orderer updates its leader metric with each block, so an idle channel may appear to have no leader. A halted channel is detected
//! by requests that stay pending while no block is produced.

use chain_plugin_sdk::metrics::{Alert, Panel};
use fabric_service::{Network, Release, kind};

/// Returns the BFT alerts, or none if the release does not support BFT.
pub fn alerts(network: &Network) -> Vec<Alert> {
    if network.release < Release::V3_1 {
        return Vec::new();
    }
    let alert = |name: &str, query: &str, seconds: u32, summary: &str| Alert {
        name: name.to_owned(),
        query: query.to_owned(),
        seconds,
        summary: summary.to_owned(),
        can_wait: false,
    };
    let mut all = vec![
        alert(
            "BftStandsStill",
            "min by (channel) (consensus_smartbft_pool_count_of_elements{$chain}) > 0 and on (channel) max by (channel) (delta(consensus_BFT_committed_block_number{$chain}[2m])) == 0",
            60,
            "channel {{ $labels.channel }} produces no blocks, and each orderer has at least {{ $value }} pending requests",
        ),
        alert(
            "BftOrdererHangs",
            "consensus_smartbft_pool_count_of_elements{$chain} > 0 and on (channel) min by (channel) (consensus_smartbft_pool_count_of_elements{$chain}) == 0",
            600,
            "only {{ $labels.instance }} has pending requests ({{ $value }}) in channel {{ $labels.channel }}; restart this orderer",
        ),
    ];
    // Add the alert about missing orderers only if no other party has orderers. Prometheus does not scrape the orderers of other parties,
    // so they would always appear to be missing.
    if !network
        .of_kind(kind::ORDERER)
        .any(|orderer| orderer.foreign)
    {
        all.push(alert(
            "BftMissesOrderers",
            "max by (channel) (consensus_BFT_cluster_size{$chain}) - count by (channel) (consensus_BFT_leader_id{$chain} > 0) > 0",
            300,
            "channel {{ $labels.channel }} misses {{ $value }} orderers",
        ));
    }
    all
}

/// Returns the BFT panels, or none if the release does not support BFT.
pub fn panels(network: &Network) -> Vec<Panel> {
    if network.release < Release::V3_1 {
        return Vec::new();
    }
    let panel = |title: &str, query: &str, unit: &str| Panel {
        title: title.to_owned(),
        query: query.to_owned(),
        unit: unit.to_owned(),
        legend: "{{instance}} {{channel}}".to_owned(),
    };
    vec![
        panel(
            "Leader (BFT)",
            "consensus_BFT_is_leader{$chain} == 1",
            "none",
        ),
        panel(
            "Pending requests (BFT)",
            "consensus_smartbft_pool_count_of_elements{$chain}",
            "short",
        ),
    ]
}

#[cfg(test)]
mod tests {
    use fabric_service::fixture::{ROLES, Size, topology};

    use super::*;

    fn network(release: Release, foreign: bool) -> Network {
        let mut all = topology(release, Size::default(), &ROLES);
        for subject in &mut all.subjects {
            subject.foreign = foreign && subject.id == "orderer/orderer2.orderer";
        }
        Network::new(all).unwrap()
    }

    #[test]
    fn channels_of_bft_are_watched_from_the_release_on_that_has_it() {
        let old = network(Release::V2_5, false);
        assert!(alerts(&old).is_empty() && panels(&old).is_empty());
        let names = |of: &Network| {
            let all = alerts(of).into_iter();
            all.map(|alert| alert.name).collect::<Vec<_>>()
        };
        let alone = network(Release::V3_1, false);
        assert_eq!(
            names(&alone),
            ["BftStandsStill", "BftOrdererHangs", "BftMissesOrderers"]
        );
        // Other parties' orderers are not reported as missing.
        let shared = network(Release::V3_1, true);
        assert_eq!(names(&shared), ["BftStandsStill", "BftOrdererHangs"]);
        let queries = alerts(&alone).into_iter().map(|alert| alert.query);
        let drawn = panels(&alone).into_iter().map(|panel| panel.query);
        for query in queries.chain(drawn) {
            assert!(query.contains("{$chain}"), "{query}");
            assert!(!query.contains("etcdraft"), "{query}");
        }
    }
}
