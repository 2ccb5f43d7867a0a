//! The alert rules that need only the metrics of the clients.

use chain_plugin_sdk::metrics::Alert;
use chain_plugin_sdk::{Diagnostics, Host};
use quorum_service::{CLIENT, Nodes, metrics};
use serde_json::{Value, json};

/// Returns a rule file. JSON is valid YAML.
pub fn file(nodes: &Nodes, host: &dyn Host) -> Result<String, Diagnostics> {
    let chain = &nodes.chain()?.name;
    let mut alerts = match nodes
        .extra
        .service(CLIENT)
        .map(|client| client.plugin.as_str())
    {
        Some("besu") => metrics::alerts(metrics::BESU, nodes, host),
        Some("goquorum") => metrics::alerts(metrics::GOQUORUM, nodes, host),
        _ => Vec::new(),
    };
    alerts.push(Alert {
        name: "ChainNodeDown".to_owned(),
        query: "up{$chain} == 0".to_owned(),
        seconds: 600,
        summary: "{{ $labels.node }} does not respond".to_owned(),
        can_wait: true,
    });
    let rule = |alert: Alert| {
        json!({
            "alert": alert.name,
            // Remove the chain's label matchers, because this Prometheus scrapes only one chain.
            "expr": alert.query.replace("{$chain}", ""),
            "for": format!("{}s", alert.seconds),
            "labels": {"severity": if alert.can_wait { "warning" } else { "critical" }, "chain": chain},
            "annotations": {"summary": format!("{chain}: {}", alert.summary)},
        })
    };
    let rules: Vec<Value> = alerts.into_iter().map(rule).collect();
    Ok(json!({"groups": [{"name": format!("chain-{chain}"), "rules": rules}]}).to_string())
}
