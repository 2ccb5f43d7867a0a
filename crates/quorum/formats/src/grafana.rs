//! Grafana dashboards for a network's clients, in a `ConfigMap` that Grafana discovers automatically.
//!
//! The sidecar in Grafana's Helm chart loads every `ConfigMap` with the label `grafana_dashboard`. The metric names match `GoQuorum`
//! 24.4.1 and Besu. The monitor adds the `node` label to each node that it scrapes.

use serde_json::{Map, Value, json};

/// The label that the sidecar watches for.
const LABEL: &str = "grafana_dashboard";
/// The width of a dashboard in grid columns. Each row holds three panels.
const COLUMNS: usize = 24;
const WIDTH: usize = 8;
const HEIGHT: usize = 7;

/// A panel's title, Prometheus query and unit.
type Panel = (&'static str, &'static str, &'static str);

const GOQUORUM: [Panel; 9] = [
    ("Height", "chain_head_block", "none"),
    (
        "Blocks a minute",
        "60 * deriv(chain_head_block[2m])",
        "none",
    ),
    ("Peers", "p2p_peers", "none"),
    ("Transactions pending", "txpool_pending", "none"),
    ("Transactions queued", "txpool_queued", "none"),
    ("Received", "rate(p2p_ingress[1m])", "Bps"),
    ("Sent", "rate(p2p_egress[1m])", "Bps"),
    ("Memory", "system_memory_used", "bytes"),
    ("Chain on disk", "eth_db_chaindata_disk_size", "bytes"),
];

const BESU: [Panel; 9] = [
    ("Height", "ethereum_blockchain_height", "none"),
    (
        "Blocks a minute",
        "60 * deriv(ethereum_blockchain_height[2m])",
        "none",
    ),
    ("Peers", "ethereum_peer_count", "none"),
    (
        "Since the last block",
        "time() - besu_blockchain_chain_head_timestamp",
        "s",
    ),
    (
        "Transactions in the last block",
        "besu_blockchain_chain_head_transaction_count",
        "none",
    ),
    (
        "Gas of the last block",
        "besu_blockchain_chain_head_gas_used",
        "none",
    ),
    ("Processor", "rate(process_cpu_seconds_total[1m])", "none"),
    ("Memory", "process_resident_memory_bytes", "bytes"),
    ("Open files", "process_open_fds", "none"),
];

/// Returns the panels for the client plugin with this name.
fn panels(client: &str) -> Option<&'static [Panel]> {
    match client {
        "goquorum" => Some(&GOQUORUM),
        "besu" => Some(&BESU),
        _ => None,
    }
}

/// Builds the dashboard for the chain's nodes that run the plugin `client`. Returns `None` for an unknown client.
#[must_use]
pub fn dashboard(chain: &str, client: &str) -> Option<Value> {
    let source = json!({"type": "prometheus", "uid": "${source}"});
    let panels: Vec<Value> = panels(client)?
        .iter()
        .enumerate()
        .map(|(index, (title, expression, unit))| {
            let (row, column) = (index * WIDTH / COLUMNS, index * WIDTH % COLUMNS);
            json!({
                "id": index + 1, "type": "timeseries", "title": title, "datasource": source,
                "gridPos": {"x": column, "y": row * HEIGHT, "w": WIDTH, "h": HEIGHT},
                "fieldConfig": {"defaults": {"unit": unit, "min": 0}, "overrides": []},
                "targets": [{"refId": "A", "datasource": source, "expr": expression, "legendFormat": "{{node}}"}],
            })
        })
        .collect();
    Some(json!({
        "title": format!("{chain}: {client}"),
        "tags": ["kubectl-chain"],
        "schemaVersion": 36,
        "editable": true,
        "refresh": "10s",
        "time": {"from": "now-1h", "to": "now"},
        "templating": {"list": [
            {"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
        ]},
        "panels": panels,
    }))
}

/// Builds the `ConfigMap` with one dashboard for each of the client plugins. Returns `None` if no client has a dashboard.
#[must_use]
pub fn config_map(chain: &str, clients: &[&str]) -> Option<Value> {
    let mut data = Map::new();
    for client in clients {
        if let Some(dashboard) = dashboard(chain, client) {
            // Include the chain's name, because Grafana's sidecar puts the files of all chains into one folder.
            let name = format!("{chain}-{client}.json");
            data.insert(name, format!("{dashboard:#}\n").into());
        }
    }
    (!data.is_empty()).then(|| {
        json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": format!("{chain}-dashboards"), "labels": {LABEL: "1"}},
            "data": data,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_client_has_a_dashboard_that_the_sidecar_finds() {
        let map = config_map("demo", &["goquorum", "besu", "other"]).unwrap();
        assert_eq!(map["metadata"]["labels"][LABEL], "1");
        let files = map["data"].as_object().unwrap();
        assert_eq!(files.len(), 2);
        for (name, height) in [
            ("demo-goquorum.json", "chain_head_block"),
            ("demo-besu.json", "ethereum_blockchain_height"),
        ] {
            let board: Value = serde_json::from_str(files[name].as_str().unwrap()).unwrap();
            let panels = board["panels"].as_array().unwrap();
            assert_eq!(panels[0]["targets"][0]["expr"], height);
            assert_eq!(
                panels[4]["gridPos"],
                json!({"x": 8, "y": 7, "w": 8, "h": 7})
            );
        }
        assert_eq!(config_map("demo", &["other"]), None);
    }
}
