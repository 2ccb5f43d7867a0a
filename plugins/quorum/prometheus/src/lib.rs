//! The monitor `prometheus`: one pod for the chain, which collects the metrics of every client.
//!
//! Prometheus rereads the file that lists the nodes, so adding a node restarts nothing. Clients serve metrics if the chain has a
//! monitor.

mod rules;

use chain_plugin_sdk::descriptor::{Descriptor, Phase, Port};
use chain_plugin_sdk::schema::{self, JsonSchema, schemars};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Plugin, Rendered, RenderedBuilder, Topology,
    export_plugin,
};
use quorum_formats::grafana;
use quorum_service::metrics::USUAL_PATH;
use quorum_service::{CHAIN, CLIENT, CONSENSUS, MONITOR, Nodes, auxiliary_pod, container};
use serde::Deserialize;
use serde_json::json;

/// The name of the container and of its image.
const CONTAINER: &str = "prometheus";
/// The volume of the collected metrics.
const VOLUME: &str = "metrics";
/// The configuration file, which does not list the nodes.
const CONFIG: &str = "prometheus.yml";
/// The alert rules.
const RULES: &str = "rules.yml";
/// The list of clients, for Prometheus's file-based service discovery. Prometheus rereads it when it changes.
const TARGETS: &str = "targets.json";

/// Returns the Prometheus configuration. It has the same scrape job as qubernetes, but lists the targets in a separate file. If the client
/// plugin declares a metrics path, the job is named after that plugin. The default job name is `geth`.
fn config_text(nodes: &Nodes) -> String {
    let port = nodes.extra.port(CLIENT, "metrics");
    let named = port.filter(|port| !port.path.is_empty());
    let client = nodes.extra.service(CLIENT).filter(|_| named.is_some());
    let job = client.map_or("geth", |client| client.plugin.as_str());
    let path = named.map_or(USUAL_PATH, |port| port.path.as_str());
    format!(
        "global:
  scrape_interval: 5s
  scrape_timeout: 5s
  evaluation_interval: 5s
rule_files:
  - /etc/quorum/{RULES}
scrape_configs:
  - job_name: {job}
    metrics_path: {path}
    scheme: http
    file_sd_configs:
      - files:
          - /etc/quorum/targets/targets.json
"
    )
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Options {
    /// create a ConfigMap with client dashboards for the Grafana sidecar
    #[schemars(extend("default" = null))]
    dashboards: bool,
}

/// A session of the `prometheus` plugin.
#[derive(Debug)]
pub struct Prometheus {
    nodes: Nodes,
}

fn ports() -> Vec<Port> {
    vec![container::port("prometheus", 9090, "clients", "monitor")]
}

impl Plugin for Prometheus {
    fn descriptor() -> Descriptor {
        Descriptor {
            ports: ports(),
            needs: vec![
                container::need(Phase::Render, CONSENSUS, Phase::Configure, CHAIN, true),
                container::need(Phase::Render, CLIENT, Phase::Provision, "node", true),
            ],
            resources: container::requests("50m", "128Mi"),
            options: schema::of::<Options>(),
            ..auxiliary_pod::descriptor(
                MONITOR,
                CONTAINER,
                "monitor: Prometheus, with the metrics of all clients on port 9090",
                "prom/prometheus:v2.53.2",
                (VOLUME, "5Gi"),
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            nodes: Nodes::new(topology),
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let here = self.nodes.subject(&at.call.subject)?;
        let chain = &self.nodes.chain()?.name;
        let client = self.nodes.extra.service(CLIENT);
        let dashboards = client
            .filter(|_| options.dashboards)
            .and_then(|client| grafana::config_map(chain, &[client.plugin.as_str()]));
        let port = self.nodes.extra.port(CLIENT, "metrics");
        let targets = auxiliary_pod::map_own_nodes(
            &self.nodes,
            here,
            port.map_or("metrics", |port| port.name.as_str()),
            |node, host, port| json!({"targets": [format!("{host}:{port}")], "labels": {"node": node.name}}),
        )?;
        let probe =
            json!({"httpGet": {"path": "/-/ready", "port": "prometheus"}, "periodSeconds": 10});
        let builder = dashboards
            .iter()
            .fold(RenderedBuilder::new(), RenderedBuilder::object);
        Ok(builder
            .file(CONFIG, config_text(&self.nodes))
            .file(TARGETS, json!(targets).to_string())
            .file(RULES, rules::file(&self.nodes, at.host)?)
            .container(&json!({
                "name": CONTAINER,
                "image": at.image(CONTAINER),
                "args": [
                    format!("--config.file=/etc/quorum/{CONFIG}"),
                    "--storage.tsdb.path=/prometheus",
                ],
                "ports": container::ports(&ports()),
                "readinessProbe": probe,
            }))
            .volume(CONTAINER, "/prometheus", VOLUME, "prometheus")
            .bind(
                CONTAINER,
                &format!("/etc/quorum/{CONFIG}"),
                at.own(CONFIG),
                Delivery::Mounted,
                Change::Roll,
            )
            .bind(
                CONTAINER,
                &format!("/etc/quorum/targets/{TARGETS}"),
                at.own(TARGETS),
                Delivery::Live,
                Change::Wait,
            )
            .bind(
                CONTAINER,
                &format!("/etc/quorum/{RULES}"),
                at.own(RULES),
                Delivery::Mounted,
                Change::Roll,
            )
            .build())
    }
}

export_plugin!(Prometheus);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::{Content, TestHost};
    use quorum_service::fixture;

    #[test]
    fn it_asks_every_node_and_a_node_more_changes_the_list_alone() {
        let rendered = |nodes: u32| {
            let call = TestHost::call(
                "monitor/monitor",
                MONITOR,
                &json!({}),
                &[(CONTAINER, "p:1")],
            );
            let host = TestHost::new();
            Prometheus::open(fixture::with_auxiliary_pod(nodes, MONITOR))
                .unwrap()
                .render(&host.at(&call))
                .unwrap()
        };
        let (two, three) = (rendered(2), rendered(3));
        assert_eq!(
            (&two.fragments, &two.bindings),
            (&three.fragments, &three.bindings)
        );
        let Content::Bytes(list) = &three.files[1].content else {
            panic!("no bytes")
        };
        let list = String::from_utf8_lossy(list);
        for node in 0..3 {
            assert!(
                list.contains(&format!("\"demo-node{node}:6060\"")),
                "{list}"
            );
        }
        assert!(!list.contains("node9"));
    }

    #[test]
    fn grafana_gets_a_dashboard_of_the_client_when_asked() {
        let objects = |options: serde_json::Value| {
            let call = TestHost::call("monitor/monitor", MONITOR, &options, &[(CONTAINER, "p:1")]);
            let mut topology = fixture::with_auxiliary_pod(1, MONITOR);
            let services =
                json!([{"role": CLIENT, "instance": CLIENT, "plugin": "besu", "ports": []}]);
            topology.extra = json!({"services": services}).to_string();
            let host = TestHost::new();
            let plugin = Prometheus::open(topology).unwrap();
            plugin.render(&host.at(&call)).unwrap().fragments.len()
        };
        assert_eq!(objects(json!({})) + 1, objects(json!({"dashboards": true})));
    }

    #[test]
    fn the_path_of_the_metrics_is_that_of_the_client() {
        let text = |port: &serde_json::Value| {
            let services =
                json!([{"role": CLIENT, "instance": CLIENT, "plugin": "besu", "ports": [port]}]);
            let mut topology = fixture::topology(1, 0);
            topology.extra = json!({"services": services}).to_string();
            config_text(&Nodes::new(topology))
        };
        let metrics = |path: &str| json!({"name": "metrics", "purpose": "metrics", "path": path});
        let usual = text(&metrics(""));
        assert!(usual.contains("job_name: geth\n    metrics_path: /debug/metrics/prometheus\n"));
        assert!(
            text(&metrics("/metrics")).contains("job_name: besu\n    metrics_path: /metrics\n")
        );
    }
}
