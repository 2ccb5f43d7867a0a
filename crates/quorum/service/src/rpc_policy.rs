//! What a node serves to applications. HTTP, WebSocket and GraphQL follow the same [`Policy`].

use chain_plugin_sdk::quorum::{Condition, Requirement};
use chain_plugin_sdk::{Diagnostic, Subject, warning};
use serde_json::Value;

use crate::nodes::{is_rpc_node, node_option};
use crate::{Extra, Nodes, rpc_proxy};

/// The option that lists the namespaces, of the stack and of a node.
pub const APIS: &str = "rpcApis";

/// The default of the stack option [`APIS`].
pub const APPLICATION_APIS: [&str; 4] = ["eth", "net", "web3", "txpool"];

/// The namespaces that administer a node, vote, or sign with its account.
pub const ADMIN_APIS: [&str; 13] = [
    "admin",
    "clique",
    "debug",
    "ibft",
    "istanbul",
    "miner",
    "perm",
    "personal",
    "plugins",
    "qbft",
    "quorumExtension",
    "quorumPermission",
    "raft",
];

/// The access to a node that has the RPC proxy.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Policy {
    /// The namespaces that applications may call. Empty if the node leaves applications to the RPC nodes.
    pub apis: Vec<String>,
    /// Whether the proxy also takes over the node's own JSON-RPC port.
    pub guards_node: bool,
    /// Whether that port serves only `apis`, instead of all harmless methods.
    pub is_exact: bool,
    /// Whether applications may use WebSocket.
    pub has_websocket: bool,
    /// Whether the proxy refuses the methods that sign with the node's account.
    pub refuses_signing: bool,
    /// Whether the proxy refuses large log queries while a peer is missing.
    pub limits_logs: bool,
    /// The other ports that the proxy closes while a node recovers from an exhausted heap, each with the client's port behind it.
    pub guarded_ports: Vec<(u16, u16)>,
}

impl Policy {
    /// Returns the policy of the nodes without node options, or `None` if the proxy is disabled.
    pub fn of_chain(extra: &Extra) -> Option<Self> {
        let default = || APPLICATION_APIS.map(str::to_owned).into();
        rpc_proxy::is_enabled(extra).then(|| Self {
            apis: names(extra.options.get(APIS)).unwrap_or_else(default),
            guards_node: extra.options.get("rpcAdmin") == Some(&Value::Bool(false)),
            is_exact: false,
            has_websocket: true,
            refuses_signing: false,
            limits_logs: false,
            guarded_ports: Vec::new(),
        })
    }

    /// Returns the policy of a node, or `None` if the proxy is disabled.
    pub fn of(nodes: &Nodes, node: &Subject) -> Option<Self> {
        let mut policy = Self::of_chain(&nodes.extra)?;
        if let Some(apis) = names(node_option(node, APIS).as_ref()) {
            (policy.apis, policy.guards_node, policy.is_exact) = (apis, true, true);
        }
        if !nodes.serves_applications(node) {
            (policy.apis, policy.is_exact) = (Vec::new(), true);
        }
        policy.has_websocket = !policy.apis.is_empty();
        Some(policy)
    }

    /// Returns whether applications may call a namespace. Besu spells namespaces in capitals.
    pub fn serves(&self, namespace: &str) -> bool {
        let mut apis = self.apis.iter();
        apis.any(|name| name.eq_ignore_ascii_case(namespace.trim()))
    }

    /// Returns the loopback address and port on which the client must serve HTTP JSON-RPC, or `None` if the client keeps the default port.
    /// The proxy and the client need different port numbers, because Besu checks at startup that its port is free on all addresses.
    pub fn client_address(&self) -> Option<(&'static str, &'static str)> {
        self.guards_node.then_some(("127.0.0.1", "8544"))
    }

    /// Returns the warning about the namespaces that the user's settings add to WebSocket, although the policy lacks them. The client
    /// plugin must remove them, unless `rpcAdmin` has opened the node anyway.
    pub fn websocket_warning(&self, added: &[String]) -> Option<Diagnostic> {
        (self.has_websocket && !added.is_empty()).then(|| {
            let names = added.join(", ");
            let (message, hint) = if self.guards_node {
                (
                    format!("WebSocket does not serve {names}, which `rpcApis` lacks"),
                    "to serve a namespace to all applications, add it to `rpcApis`",
                )
            } else {
                (
                    format!(
                        "WebSocket serves {names} on every address, although `rpcApis` lacks that"
                    ),
                    "to serve only `rpcApis`, use `--rpc-admin=false`",
                )
            };
            warning("websocket-apis", "/extraArgs", message).hint(hint)
        })
    }
}

fn names(list: Option<&Value>) -> Option<Vec<String>> {
    let names = list?.as_array()?.iter().filter_map(Value::as_str);
    Some(names.map(str::to_owned).collect())
}

/// Returns the requirement of a chain with RPC nodes: applications can commit only while one of them runs.
pub fn requirement(nodes: &Nodes) -> Option<Requirement> {
    let serving = nodes.own().filter(|node| is_rpc_node(node));
    nodes.has_rpc_nodes.then(|| Requirement {
        name: "JSON-RPC".to_owned(),
        needs: Condition::any(serving.map(|node| Condition::Running(node.id.clone()))),
    })
}
