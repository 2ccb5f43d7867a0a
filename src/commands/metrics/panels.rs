//! The Grafana dashboard, in a `ConfigMap` that is labeled for Grafana's sidecar.

use chain_plugin_sdk::metrics::Panel;
use serde_json::{Value, json};

use super::Watched;
use super::scraping::set;

/// The label that the sidecar of Grafana's Helm chart looks for.
const SIDECAR: &str = "grafana_dashboard";

/// The number of panels per row. Each panel spans 12 of the 24 grid columns.
const IN_A_ROW: usize = 2;

/// Returns the dashboard with the plugins' panels, plus panels for the pods' CPU, memory and volumes.
pub fn object(chain: &Watched<'_>, home: &str, panels: &[Panel]) -> Value {
    let own = panels.iter().map(|panel| Panel {
        query: chain.query(&panel.query),
        ..panel.clone()
    });
    let charts: Vec<Value> = own.chain(usual(chain)).enumerate().map(chart).collect();
    let dashboard = json!({
        // Grafana allows at most 40 characters.
        "uid": chain.uid,
        "title": format!("Chain {}", chain.name),
        "tags": ["kubectl-chain"],
        "schemaVersion": 39,
        "refresh": "30s",
        "time": {"from": "now-3h", "to": "now"},
        "templating": {"list": [{
            "name": "datasource", "label": "Prometheus", "type": "datasource", "query": "prometheus",
        }]},
        "panels": charts,
    });
    let name = format!("{}-dashboard", chain.name);
    let mut object = chain.object("v1", "ConfigMap", home, &name);
    if let Some(labels) = object.pointer_mut("/metadata/labels") {
        set(labels, SIDECAR, "1".into());
    }
    // The sidecar writes all files into one folder, so the name must include the namespace.
    let file = format!("{home}-{name}.json");
    set(&mut object, "data", json!({file: dashboard.to_string()}));
    object
}

fn chart((at, panel): (usize, Panel)) -> Value {
    json!({
        "id": at + 1,
        "type": "timeseries",
        "title": panel.title,
        "gridPos": {"h": 8, "w": 12, "x": at % IN_A_ROW * 12, "y": at / IN_A_ROW * 8},
        "datasource": {"type": "prometheus", "uid": "${datasource}"},
        "fieldConfig": {"defaults": {"unit": panel.unit}, "overrides": []},
        "targets": [{"refId": "A", "expr": panel.query, "legendFormat": panel.legend}],
    })
}

fn usual(chain: &Watched<'_>) -> [Panel; 3] {
    let (pod, claim) = (
        chain.pod_matchers(),
        chain.matchers("PersistentVolumeClaim"),
    );
    let panel = |title: &str, query: String, unit: &str, legend: &str| Panel {
        title: title.to_owned(),
        query,
        unit: unit.to_owned(),
        legend: legend.to_owned(),
    };
    [
        panel(
            "CPU",
            format!(
                "sum by (pod) (rate(container_cpu_usage_seconds_total{{container!=\"\",{pod}}}[5m]))"
            ),
            "short",
            "{{pod}}",
        ),
        panel(
            "Memory",
            format!("sum by (pod) (container_memory_working_set_bytes{{container!=\"\",{pod}}})"),
            "bytes",
            "{{pod}}",
        ),
        panel(
            "Free volume space",
            format!("kubelet_volume_stats_available_bytes{{{claim}}}"),
            "bytes",
            "{{persistentvolumeclaim}}",
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    #[test]
    fn the_sidecar_finds_charts_that_do_not_overlap() {
        let own = Panel {
            title: "Height".to_owned(),
            query: "height{$chain}".to_owned(),
            ..Panel::default()
        };
        let object = object(&sample(), "org1", &[own]);
        assert_eq!(object["metadata"]["labels"][SIDECAR], "1");
        let file = object["data"]["org1-demo-dashboard.json"].as_str().unwrap();
        let dashboard: Value = serde_json::from_str(file).unwrap();
        assert!(dashboard["uid"].as_str().unwrap().len() <= 40);
        let panels = dashboard["panels"].as_array().unwrap();
        let places = panels
            .iter()
            .map(|panel| (&panel["gridPos"]["x"], &panel["gridPos"]["y"]));
        let places: Vec<(u64, u64)> = places
            .map(|(x, y)| (x.as_u64().unwrap(), y.as_u64().unwrap()))
            .collect();
        assert_eq!(places, [(0, 0), (12, 0), (0, 8), (12, 8)]);
        let query = panels[0]["targets"][0]["expr"].as_str().unwrap();
        assert!(
            query.starts_with("height{chain_dev_chain=\"demo\""),
            "{query}"
        );
    }
}
