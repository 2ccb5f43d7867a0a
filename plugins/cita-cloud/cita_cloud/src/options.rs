//! The options of the stack, and the topology's `extra`.

use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::serde_json::{self, Value, json};
use chain_plugin_sdk::spec::ServiceSpec;
use chain_plugin_sdk::{Diagnostics, Topology, error};
use serde::{Deserialize, Deserializer};

/// The first `NodePort` when the user says nothing.
pub const NODE_PORT: u16 = 30004;

/// The stack's options.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is an option of its own"
)]
pub struct Options {
    /// Address of the super admin, if the user has one.
    pub super_admin: Option<String>,
    /// Addresses of the validators, if several parties found the chain.
    pub authorities: Option<String>,
    /// First port of the block of `NodePorts`.
    pub node_port: u16,
    /// Whether the executors are reached from outside.
    pub expose_executor: bool,
    /// Who may reach the ports for clients.
    pub clients_from: ClientsFrom,
    /// First ports of the nodes outside of their clusters, separated by commas.
    pub port_blocks: Option<String>,
    /// Whether each node has a monitor.
    pub need_monitor: bool,
    /// Whether each node has a container for people.
    pub need_debug: bool,
    /// Whether the objects of `node0` are called `<chain>-node0`.
    pub whole_node_names: bool,
}

/// From where the ports for clients are reached, as the `NetworkPolicy` says.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ClientsFrom {
    /// From everywhere.
    #[default]
    Anywhere,
    /// From pods in the namespace of the node.
    Namespace,
    /// From the chain's own pods.
    Chain,
}

impl ClientsFrom {
    /// The rule for these ports. `chain` selects the pods of the chain.
    pub fn rule(self, ports: &[Value], chain: &Value) -> Value {
        match self {
            Self::Anywhere => json!({"ports": ports}),
            Self::Namespace => json!({"from": [{"podSelector": {}}], "ports": ports}),
            Self::Chain => {
                json!({"from": [{"podSelector": {"matchLabels": chain}}], "ports": ports})
            }
        }
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            super_admin: None,
            authorities: None,
            node_port: NODE_PORT,
            expose_executor: true,
            clients_from: ClientsFrom::Anywhere,
            port_blocks: None,
            need_monitor: false,
            need_debug: false,
            whole_node_names: false,
        }
    }
}

/// The schema of the options.
pub fn schema() -> Value {
    json!({
        "type": "object", "additionalProperties": false,
        "properties": {
            "superAdmin": {
                "type": "string", "pattern": "^0x[0-9a-fA-F]{40}$", "x-chain-fixed": true,
                "description": "address (0x followed by 40 hex digits) of the account that can change validators and the block interval; not \
                 enforced in v4.0.0 (default: a generated account)",
            },
            "authorities": {
                "type": "string", "x-chain-fixed": true,
                "description": "comma-separated addresses of all genesis validators; parties that create a chain together must use the same \
                 list and order (default: the chain's own nodes)",
            },
            "nodePort": {
                "type": "integer", "minimum": 1, "maximum": 65535, "default": NODE_PORT, "x-chain-claim": "nodeport",
                "description": "first NodePort of the chain, used for the RPC; the executor of node i uses this port + 5 + 5*i; `expose.port` takes precedence",
            },
            "exposeExecutor": {
                "type": "boolean", "default": true,
                "description": "create a Service for each node's executor (port `call`) and allow clients to reach it",
            },
            "portBlocks": {
                "type": "string",
                "description": "first external port of each node, comma-separated; a node uses nine consecutive ports at its `host` (network, sync, rpc, \
                 call, process, exporter, chaincode, eventhub, debug); a node's `portBlock` option takes precedence (default: \
                 assigned by the cluster)",
            },
            "deviceCertificate": {
                "type": "string", "format": "file",
                "description": "per node: the cert.pem of an existing Syncthing device; set it with `deviceKeyFile` in the node's \
                 `services.stack.options` (default: generated)",
            },
            "deviceKey": {
                "type": "string", "x-chain-secret": true,
                "description": "per node: the key.pem of the existing Syncthing device",
            },
            "deviceId": {
                "type": "string",
                "description": "per node: the expected Syncthing device ID, which must match the certificate",
            },
            "needMonitor": {
                "type": "boolean",
                "description": "before 6.7: add Prometheus exporters for process metrics (port 9256) and chain metrics (port 9349) to each pod",
            },
            "needDebug": {
                "type": "boolean",
                "description": "before 6.7: add a `debug` container to each pod; it has a shell and logs the data received on port 9999",
            },
            "wholeNodeNames": {
                "type": "boolean", "x-chain-fixed": true,
                "description": "name the pod and Service of node0 CHAIN-node0 instead of CHAIN-0, to match certificates from cloud-config",
            },
            "clientsFrom": {
                "type": "string", "enum": ["anywhere", "namespace", "chain"], "default": "anywhere",
                "description": "which clients the NetworkPolicy allows to reach the RPC and executors: any client, pods in the namespace, or \
                 the chain's own pods; `kubectl port-forward` always works",
            },
        },
    })
}

/// The topology's `extra`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Extra {
    /// Filled roles with the ports of their plugins.
    pub services: Vec<ServiceSpec>,
    /// The stack's options.
    #[serde(deserialize_with = "or_default")]
    pub options: Options,
}

/// Null stands for the default options.
fn or_default<'de, D: Deserializer<'de>>(from: D) -> Result<Options, D::Error> {
    Option::<Options>::deserialize(from).map(Option::unwrap_or_default)
}

impl Extra {
    /// Reads it from a topology.
    pub fn of(topology: &Topology) -> Result<Self, Diagnostics> {
        serde_json::from_str(&topology.extra).map_err(|fault| {
            let message = format!("invalid `extra` data in the topology: {fault}");
            vec![error("topology", "", message)]
        })
    }

    /// Ports that other nodes must reach, of whichever service.
    pub fn peer_ports(&self) -> impl Iterator<Item = &Port> {
        ports(&self.services, "peers")
    }

    /// Ports of a role that clients must reach.
    pub fn client_ports<'a>(&'a self, role: &'a str) -> impl Iterator<Item = &'a Port> {
        let of_role = self
            .services
            .iter()
            .filter(move |service| service.role == role);
        of_role.flat_map(|service| service.ports.iter().filter(|port| port.reach == "clients"))
    }
}

/// Ports with a certain reach, of all services but the stack itself.
pub fn ports<'a>(services: &'a [ServiceSpec], reach: &'a str) -> impl Iterator<Item = &'a Port> {
    services
        .iter()
        .filter(|service| service.role != cita_cloud_service::STACK_ROLE)
        .flat_map(|service| service.ports.iter())
        .filter(move |port| port.reach == reach)
}
