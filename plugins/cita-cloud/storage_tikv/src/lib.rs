//! The `storage_tikv` plugin for CITA-Cloud v4.0.0, which stores a node's blocks in an existing `TiKV` cluster.
//!
//! The service does not prefix its keys with a chain or node name. Two nodes that share a cluster would overwrite each other's heights
//! and state roots, and silently halt. Each node therefore needs a dedicated cluster, which no other chain may use.

use chain_plugin_sdk::descriptor::{Descriptor, Port};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Provisioned, Rendered, Topology, error, export_plugin,
};
use cita_cloud_formats::service::Service;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::{Nodes, Run, facts};
use plugin_pods::names::workload_of;
use serde::{Deserialize, Serialize};

const SERVICE: Service = Service::Storage;

/// An instance of the `storage_tikv` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Storage {
    nodes: Nodes,
}

#[derive(Debug, SmartDefault, Deserialize, JsonSchema)]
#[serde(default)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
struct Options {
    /// comma-separated HOST:PORT endpoints of the placement drivers (PD) of the node's TiKV cluster; {node} is replaced with the
    /// node's name, such as test-chain-0
    #[default(format!("{NODE}-pd:2379"))]
    #[schemars(pattern("^[A-Za-z0-9.:, {}-]+$"))]
    endpoints: String,
}

/// The plugin's facts about a node.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct TikvFacts {
    grpc_port: u16,
    endpoints: String,
}

fn port() -> Port {
    container::grpc(SERVICE, "storage", "pod", "grpc")
}

/// The placeholder for the name of the node's `StatefulSet` in the `endpoints` option.
const NODE: &str = "{node}";

impl Plugin for Storage {
    fn descriptor() -> Descriptor {
        Descriptor {
            options: container::options(schema::of::<Options>()),
            ports: vec![port()],
            resources: container::requests("20m", "32Mi"),
            ..container::descriptor(
                SERVICE,
                "storage_tikv",
                "storage: an existing TiKV cluster for each node",
                "citacloud/storage_tikv:4.0.0",
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            nodes: Nodes::new(topology),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        Ok(facts::provisioned(&TikvFacts {
            grpc_port: SERVICE.grpc_port(),
            endpoints: self.endpoints(at)?,
        }))
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let endpoints = self.endpoints(at)?;
        let this = self.nodes.subject(&at.call.subject)?;
        for other in self.nodes.own().filter(|node| node.id != this.id) {
            let theirs = at.fact::<TikvFacts>(&other.id, &at.call.role);
            if theirs.is_ok_and(|theirs| theirs.endpoints == endpoints) {
                let message = format!(
                    "{} and {} use the same TiKV cluster, {endpoints}, and would overwrite each other's blocks",
                    this.name, other.name
                );
                let hint = "use a separate cluster for each node, for example with `--storage-endpoints {node}-pd:2379`";
                return Err(vec![error("endpoints", "/endpoints", message).hint(hint)]);
            }
        }
        let command = ["storage", "run", "-p", "50003", "-e", &endpoints];
        let container = ServiceContainer {
            service: SERVICE,
            run: Run::new("storage", &command).folder("logs"),
            ports: vec![port()],
        };
        // Reserve the TiKV cluster for this node, so that no other node can use it. Include the namespace in the reservation, because a
        // host name without dots refers to a different TiKV cluster in each namespace.
        let claim = format!("tikv/{}/{}/{endpoints}", this.cluster, this.namespace);
        Ok(container.rendered(at)?.claim(claim).build())
    }
}

impl Storage {
    /// Returns a node's endpoints, trimmed and sorted, so that the same cluster always yields the same string.
    fn endpoints(&self, at: &CallContext<'_>) -> Result<String, Diagnostics> {
        let options: Options = at.options()?;
        let node = workload_of(self.nodes.subject(&at.call.subject)?);
        let given = options.endpoints.replace(NODE, node);
        let mut all: Vec<&str> = given
            .split(',')
            .map(str::trim)
            .filter(|endpoint| !endpoint.is_empty())
            .collect();
        all.sort_unstable();
        all.dedup();
        if all.is_empty() {
            let message = "at least one placement driver endpoint is required";
            return Err(vec![error("endpoints", "/endpoints", message)]);
        }
        Ok(all.join(","))
    }
}

export_plugin!(Storage);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::{Value, json};

    fn render(endpoints: &str, others: &str) -> Result<Rendered, Diagnostics> {
        let nodes = [
            ("chain", "chain"),
            ("node", "node/node0"),
            ("node", "node/node1"),
        ];
        let storage = Storage::open(TestHost::topology(&nodes)).unwrap();
        let other = json!({"grpcPort": 50003, "endpoints": others});
        let host = TestHost::new().fact("node/node1", "storage", &other);
        let options = json!({"endpoints": endpoints});
        let call = TestHost::call("node/node0", "storage", &options, &[]);
        storage.render(&host.at(&call))
    }

    #[test]
    fn each_node_has_a_cluster_of_its_own_and_no_other_chain_may_have_it() {
        let rendered = render("b-pd:2379, a-pd:2379", "c-pd:2379").unwrap();
        let pod: Value = serde_json::from_str(&rendered.fragments[0].body).unwrap();
        let command = pod["spec"]["containers"][0]["command"].as_array().unwrap();
        assert_eq!(command.last().unwrap(), "a-pd:2379,b-pd:2379");
        assert_eq!(rendered.claims, ["tikv//default/a-pd:2379,b-pd:2379"]);
    }

    #[test]
    fn one_key_space_for_two_nodes_is_refused() {
        let fault = render("a-pd:2379", "a-pd:2379").unwrap_err().remove(0);
        assert_eq!(fault.path, "/endpoints");
        assert!(fault.message.contains("overwrite"), "{}", fault.message);
        assert!(render(",", "a-pd:2379").is_err());
    }

    #[test]
    fn a_name_with_the_nodes_own_serves_all() {
        let rendered = render("{node}-pd:2379", "test-chain-node1-pd:2379").unwrap();
        assert_eq!(rendered.claims, ["tikv//default/test-chain-node0-pd:2379"]);
    }
}
