//! The options of the stack, and the stack-specific data in the topology's `extra` field.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::schema::{JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::serde_json;
use chain_plugin_sdk::spec::ServiceSpec;
use chain_plugin_sdk::{Diagnostics, Topology, error};
use plugin_pods::access::ClientsFrom;
use serde::{Deserialize, Deserializer};

/// The default for the first `NodePort`.
pub const NODE_PORT: u16 = 30004;

/// The stack's options.
#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is an option of its own"
)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
pub struct Options {
    /// address (0x followed by 40 hex digits) of the account that can change validators and the block interval; not enforced in
    /// v4.0.0 (default: a generated account)
    #[schemars(pattern("^0x[0-9a-fA-F]{40}$"), extend("x-chain-fixed" = true))]
    pub super_admin: Option<String>,
    /// comma-separated addresses of all genesis validators; parties that create a chain together must use the same list and order
    /// (default: the chain's own nodes)
    #[schemars(extend("x-chain-fixed" = true))]
    #[schemars(extend("x-chain-change-hint" = "to add a validator, run: run add-validator validator=NODE --chain {chain}"))]
    pub authorities: Option<String>,
    /// first NodePort of the chain, used for the RPC; the executor of node i uses this port + 5 + 5*i; `expose.port` takes
    /// precedence
    #[default(NODE_PORT)]
    #[schemars(range(min = 1), extend("x-chain-claim" = "nodeport"))]
    pub node_port: u16,
    /// create a Service for each node's executor (port `call`) and allow clients to reach it
    #[default = true]
    pub expose_executor: bool,
    /// before 6.7: publish only the peer ports through the Services of `expose`, and keep the RPC inside the cluster
    #[schemars(extend("default" = null, "x-chain-exposes-peers" = true))]
    pub expose_peers_only: bool,
    /// also publish the executors, where any caller can change a node's state; without `expose`, selects the NodePorts of runner_k8s
    #[schemars(extend("x-chain-previous-default" = true))]
    pub publish_executor: bool,
    /// who may reach the RPC and the executors; `auto` admits the namespace, and anyone on the published ports
    #[schemars(extend("x-chain-previous-default" = "anywhere"))]
    pub clients_from: ClientsFrom,
    /// first external port of each node, comma-separated; a node uses nine consecutive ports at its `host` (network, sync, rpc,
    /// call, process, exporter, chaincode, eventhub, debug); a node's `portBlock` option takes precedence (default: assigned by the
    /// cluster)
    pub port_blocks: Option<String>,
    /// give a node with a port block only the load balancer CHAIN-N-all
    #[default = true]
    #[schemars(extend("x-chain-previous-default" = false))]
    pub one_load_balancer: bool,
    /// before 6.7: add Prometheus exporters for process metrics (port 9256) and chain metrics (port 9349) to each pod
    #[schemars(extend("default" = null))]
    pub need_monitor: bool,
    /// before 6.7: add a `debug` container to each pod; it has a shell and logs the data received on port 9999
    #[schemars(extend("default" = null))]
    pub need_debug: bool,
    /// before 6.7: create no Services and no NetworkPolicy, because the Services of runner_k8s still exist; set by `convert`
    #[schemars(extend("default" = null))]
    pub original_services: bool,
    /// name the pod and Service of node0 CHAIN-node0 instead of CHAIN-0, to match certificates from cloud-config
    #[schemars(extend("x-chain-fixed" = true, "default" = null))]
    pub whole_node_names: bool,
}

/// The parsed `extra` field of the topology.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Extra {
    /// The chain's services, with the ports of their plugins.
    pub services: Vec<ServiceSpec>,
    /// The stack's options.
    #[serde(deserialize_with = "or_default")]
    pub options: Options,
}

/// Deserializes null as the default options.
fn or_default<'de, D: Deserializer<'de>>(from: D) -> Result<Options, D::Error> {
    Option::<Options>::deserialize(from).map(Option::unwrap_or_default)
}

impl Extra {
    /// Parses the `extra` field of a topology.
    pub fn of(topology: &Topology) -> Result<Self, Diagnostics> {
        serde_json::from_str(&topology.extra).map_err(|fault| {
            let message = format!("invalid `extra` data in the topology: {fault}");
            vec![error("topology", "", message)]
        })
    }

    /// Returns the ports of all services that other nodes must reach.
    pub fn peer_ports(&self) -> impl Iterator<Item = &Port> {
        ports(&self.services, "peers")
    }

    /// Returns the ports of a role that clients must reach.
    pub fn client_ports<'a>(&'a self, role: &'a str) -> impl Iterator<Item = &'a Port> {
        let of_role = self
            .services
            .iter()
            .filter(move |service| service.role == role);
        of_role.flat_map(|service| service.ports.iter().filter(|port| port.reach == "clients"))
    }
}

/// Returns the ports that are open to one group of callers (`reach`), such as `peers` or `clients`. The stack plugin's own ports are
/// excluded.
pub fn ports<'a>(services: &'a [ServiceSpec], reach: &'a str) -> impl Iterator<Item = &'a Port> {
    services
        .iter()
        .filter(|service| service.role != cita_cloud_service::STACK_ROLE)
        .flat_map(|service| service.ports.iter())
        .filter(move |port| port.reach == reach)
}
