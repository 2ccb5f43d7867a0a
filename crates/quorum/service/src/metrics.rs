//! The clients' `metrics` hook, which describes their Prometheus metrics and alerts. Metric names differ between clients. The port and
//! path come from the client's metrics port.

use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::metrics::{Alert, Answer, Endpoint, Panel};
use chain_plugin_sdk::{Host, Report, Request, Topology, warning};
use serde_json::{Value, json};

use crate::block_timing::ClientPace;
use crate::facts::{ConsensusFacts, known};
use crate::operation::report;
use crate::{CHAIN, CLIENT, CONSENSUS, MONITOR, Nodes, descriptor};

/// The name of the operation.
pub const NAME: &str = "metrics";

/// GoQuorum's metrics path. It is also the default for any client whose port declares no path.
pub const USUAL_PATH: &str = "/debug/metrics/prometheus";

const SUMMARY: &str = "show the block height, peers and transactions of each client";

/// The alert for a halted chain fires after this many block periods without a block.
const MISSING_BLOCKS: u64 = 20;

/// The minimum time without a block before the alert fires, in seconds. Metrics are scraped only once or twice a minute.
const SHORTEST_SILENCE: u64 = 120;

/// The names that a client gives to its metrics.
#[derive(Debug, Clone, Copy)]
pub struct MetricNames {
    /// The metric for the number of the latest block.
    pub height: &'static str,
    /// The metric for the number of connected peers.
    pub peers: &'static str,
    /// The title and the name of a metric that counts transactions.
    pub transactions: (&'static str, &'static str),
}

/// The names of Besu's metrics.
pub const BESU: MetricNames = MetricNames {
    height: "ethereum_blockchain_height",
    peers: "ethereum_peer_count",
    transactions: (
        "Transactions in the last block",
        "besu_blockchain_chain_head_transaction_count",
    ),
};

/// The names of GoQuorum's metrics.
pub const GOQUORUM: MetricNames = MetricNames {
    height: "chain_head_block",
    peers: "p2p_peers",
    transactions: ("Pending transactions", "txpool_pending"),
};

/// Answers the hook from the stored facts.
pub fn describe(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
    names: MetricNames,
) -> Report {
    let nodes = Nodes::new(topology);
    let options: Value = serde_json::from_str(&request.options).unwrap_or_default();
    let is_served = nodes.extra.service(MONITOR).is_some()
        || options.get("metrics") == Some(&Value::Bool(true));
    let missing = (!is_served).then(|| {
            let message = "client metrics are disabled; to enable them, run: kubectl chain apply --client-metrics";
            warning("metrics", "", message)
        });
    let port = nodes.extra.port(CLIENT, "metrics");
    let endpoint = port.map(|port| Endpoint {
        kind: "node".to_owned(),
        port: port.name.clone(),
        number: port.number,
        path: if port.path.is_empty() {
            USUAL_PATH.to_owned()
        } else {
            port.path.clone()
        },
    });
    let answer = Answer {
        endpoints: endpoint.into_iter().collect(),
        alerts: alerts(names, &nodes, host),
        panels: panels(names),
    };
    report(SUMMARY, &json!(answer), missing.into_iter().collect())
}

/// Returns the descriptor entry of the `metrics` hook.
pub fn operation() -> Operation {
    descriptor::metrics(SUMMARY)
}

/// Returns the alerts about clients. They depend on the block period, which is in the facts of the consensus and the clients.
pub fn alerts(names: MetricNames, nodes: &Nodes, host: &dyn Host) -> Vec<Alert> {
    let consensus: Option<ConsensusFacts> = known(host, CHAIN, CONSENSUS);
    let paces = nodes
        .own()
        .filter_map(|node| known::<ClientPace>(host, &node.id, CLIENT));
    let longest = paces.filter_map(|pace| pace.longest_period_ms).max();
    let silence = consensus.and_then(|facts| silence(&facts, longest.unwrap_or_default()));
    let MetricNames { height, peers, .. } = names;
    let alert = |name: &str, query: String, seconds: u32, summary: &str| Alert {
        name: name.to_owned(),
        query,
        seconds,
        summary: summary.to_owned(),
        can_wait: false,
    };
    let stands_still = silence.map(|silence| {
        let query = format!("max(delta({height}{{$chain}}[{silence}s])) <= 0");
        let summary = format!("no block was produced in {silence} s");
        alert("ChainStandsStill", query, 60, &summary)
    });
    let behind = alert(
        "ChainNodeBehind",
        format!("scalar(max({height}{{$chain}})) - {height}{{$chain}} > 20"),
        300,
        "{{ $labels.instance }} is {{ $value }} blocks behind",
    );
    let alone = alert(
        "ChainNodeAlone",
        format!("{peers}{{$chain}} == 0"),
        300,
        "{{ $labels.instance }} has no peers",
    );
    stands_still.into_iter().chain([behind, alone]).collect()
}

fn panels(names: MetricNames) -> Vec<Panel> {
    let panel = |title: &str, query: String, unit: &str| Panel {
        title: title.to_owned(),
        query,
        unit: unit.to_owned(),
        legend: "{{instance}}".to_owned(),
    };
    let of = |metric: &str| format!("{metric}{{$chain}}");
    let (transactions, count) = names.transactions;
    let per_minute = format!("60 * deriv({}[5m])", of(names.height));
    vec![
        panel("Height", of(names.height), "none"),
        panel("Blocks per minute", per_minute, "short"),
        panel("Peers", of(names.peers), "short"),
        panel(transactions, of(count), "short"),
    ]
}

/// Returns the seconds without a block after which the chain counts as halted, or `None` if only transactions trigger blocks.
/// `longest_ms` is the longest block period that any transition sets.
fn silence(consensus: &ConsensusFacts, longest_ms: u64) -> Option<u64> {
    let period = consensus
        .block_period_ms
        .max(consensus.empty_block_period_ms.unwrap_or_default())
        .max(longest_ms);
    let by_clock = consensus.block_period_ms > 0 && consensus.kind != "raft";
    let silence = period.saturating_mul(MISSING_BLOCKS).div_ceil(1000);
    by_clock.then(|| silence.max(SHORTEST_SILENCE))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;

    const NAMES: MetricNames = MetricNames {
        height: "height",
        peers: "peers",
        transactions: ("Pending transactions", "pending"),
    };

    fn answer(kind: &str, period: u64, port: &Value) -> Answer {
        let consensus = json!({"kind": kind, "blockPeriodMs": period, "identity": "node", "members": [],
            "genesis": {"difficulty": "0x1", "mixHash": "0x0", "extraData": "0x"}});
        let host = fixture::host(1).fact(CHAIN, CONSENSUS, &consensus);
        let mut topology = fixture::topology(1, 0);
        let services =
            json!([{"role": CLIENT, "instance": CLIENT, "plugin": "c", "ports": [port]}]);
        topology.extra = json!({"services": services}).to_string();
        let request = fixture::request(CLIENT, NAME, CHAIN, &json!({}));
        let report = describe(topology, &request, &host, NAMES);
        assert_eq!(report.notes.len(), 1, "nobody has asked for metrics");
        serde_json::from_str(&report.table).unwrap()
    }

    fn port(path: &str) -> Value {
        json!({"name": "metrics", "number": 9545, "purpose": "metrics", "path": path})
    }

    #[test]
    fn blocks_are_missed_where_the_clock_makes_them() {
        let queries = |kind: &str, period: u64| {
            let alerts = answer(kind, period, &port("")).alerts.into_iter();
            alerts.map(|alert| alert.query).collect::<Vec<_>>()
        };
        assert_eq!(
            queries("qbft", 1000)[0],
            "max(delta(height{$chain}[120s])) <= 0"
        );
        assert!(queries("qbft", 15_000)[0].contains("[300s]"));
        assert_eq!(queries("clique", 0).len(), 2);
        assert_eq!(queries("raft", 50).len(), 2);
    }

    #[test]
    fn metrics_are_where_the_port_of_the_client_says() {
        let endpoint = |path: &str| answer("qbft", 1000, &port(path)).endpoints.remove(0);
        let besu = endpoint("/metrics");
        assert_eq!((besu.number, besu.path.as_str()), (9545, "/metrics"));
        assert_eq!(endpoint("").path, USUAL_PATH);
    }
}
