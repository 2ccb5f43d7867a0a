//! The options of the stack and of individual nodes.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::schema::{JsonSchema, SmartDefault, schemars};
use plugin_pods::access::ClientsFrom;
use quorum_service::fault::{refuse, refuse_with};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::exposure::{Exposure, ServiceType};

/// The pattern of a host name or an object name.
const DNS_NAME: &str = "^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$";

/// How Ingresses route requests to the nodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Ingress {
    /// No Ingress is created.
    #[default]
    None,
    /// Each node has its own Ingress and host name.
    OneToOne,
    /// All nodes share one Ingress, with a path for each node.
    OneToMany,
}

/// The stack's options.
#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::struct_excessive_bools, reason = "each is an option")]
#[schemars(extend("x-chain-program" = "client"))]
pub struct Options {
    /// Ingress for JSON-RPC: one-to-one serves each node at <node>.<host>/quorum-rpc, one-to-many at <host>/<node>/quorum-rpc; Besu
    /// supports only <node>.<host>/
    pub ingress: Ingress,
    /// host name of the Ingress, or the parent domain of the per-node host names
    #[schemars(pattern(DNS_NAME))]
    #[schemars(extend("x-chain-applies-to" = "a chain with the option `ingress`", "x-chain-enabled-by" = "ingress"))]
    pub ingress_host: Option<String>,
    /// Ingress class (default: the cluster's default class)
    #[schemars(pattern(DNS_NAME))]
    #[schemars(extend("x-chain-applies-to" = "a chain with the option `ingress`", "x-chain-enabled-by" = "ingress"))]
    pub ingress_class: Option<String>,
    /// existing Secret with the TLS certificate of the Ingress
    #[schemars(pattern(DNS_NAME), extend("format" = "secret-ref"))]
    pub ingress_tls_secret: Option<String>,
    /// also route WebSocket connections, at quorum-ws
    #[default = true]
    #[schemars(extend("x-chain-applies-to" = "a chain with the option `ingress`", "x-chain-enabled-by" = "ingress"))]
    pub ingress_ws: bool,
    /// expose the privacy managers to other parties at <node>-tm.<host>, without TLS; requires one-to-one
    pub ingress_privacy: bool,
    /// run a proxy next to each node that serves only `rpcApis` to Ingresses, external Services and the Service <chain>-rpc
    #[default = true]
    #[schemars(extend("x-chain-previous-default" = false))]
    pub rpc_proxy: bool,
    /// let other pods call the methods that administer a node or change the validators, at <chain>-<node>:8545
    #[schemars(extend("x-chain-previous-default" = true))]
    pub rpc_admin: bool,
    /// JSON-RPC namespaces that `rpcProxy` and WebSocket serve (default: eth, net, web3, txpool)
    #[schemars(length(min = 1, max = 32), inner(pattern("^[a-z][a-zA-Z0-9]{0,31}$")))]
    pub rpc_apis: Option<Vec<String>>,
    /// number of additional nodes that never vote, and serve all applications instead of the validators
    #[schemars(range(max = 100), extend("default" = null))]
    pub rpc_nodes: u32,
    /// require an API key for JSON-RPC, WebSocket and GraphQL that are published outside the cluster
    #[default = true]
    #[schemars(extend("x-chain-previous-default" = false))]
    pub rpc_auth: bool,
    /// names of the clients that get an API key; removing a name revokes its key (default: app, if JSON-RPC is published)
    #[schemars(length(max = 32), inner(pattern("^[a-z]([a-z0-9-]{0,30}[a-z0-9])?$")))]
    pub rpc_clients: Option<Vec<String>>,
    /// allow only traffic between nodes, to DNS, and from the clients that `clientsFrom` admits; external peers and bootnodes stay reachable
    #[default = true]
    pub network_policy: bool,
    /// who may reach JSON-RPC and the other client ports; `auto` admits the namespace, and anyone on the published ports
    #[schemars(extend("x-chain-previous-default" = "anywhere"))]
    pub clients_from: ClientsFrom,
    /// make `expose` publish only the peer ports and the ports that a `publish` option names; false publishes all ports
    #[default = true]
    #[schemars(extend("x-chain-previous-default" = false))]
    pub expose_peers_only: bool,
    /// make `expose` also publish JSON-RPC, WebSocket and GraphQL
    #[schemars(extend("default" = null))]
    pub publish_rpc: bool,
    /// make `expose` also publish Tessera's third-party API, without authentication
    #[schemars(extend("default" = null))]
    pub publish_privacy: bool,
    /// make `expose` also publish the explorer, without authentication
    #[schemars(extend("default" = null))]
    pub publish_explorer: bool,
    /// make `expose` also publish the monitor, without authentication
    #[schemars(extend("default" = null))]
    pub publish_monitor: bool,
    /// connect nodes by their external addresses; for Raft across parties, where new members read the initial members' addresses
    /// from the chain
    #[schemars(extend("x-chain-fixed" = true))]
    pub peers_outside: bool,
    /// make `backup` and schedules copy one of the nodes that store the same ledgers
    #[schemars(extend("default" = null))]
    #[schemars(extend("x-chain-applies-to" = "new backups"))]
    pub minimal_backups: bool,
}

impl Options {
    /// Returns whether the Services of `expose` include a port.
    pub fn publishes(&self, port: &Port) -> bool {
        let is_requested = match port.purpose.as_str() {
            "third-party" => self.publish_privacy,
            "explorer" => self.publish_explorer,
            "monitor" => self.publish_monitor,
            _ => self.publish_rpc && port.reach == "clients",
        };
        is_requested || port.reach == "peers" || !self.expose_peers_only
    }

    /// Returns whether a Service of `expose` or an Ingress leads to JSON-RPC.
    pub fn publishes_rpc(&self, exposure: &Exposure) -> bool {
        let is_requested = self.publish_rpc || !self.expose_peers_only;
        self.ingress != Ingress::None || (is_requested && exposure.kind != ServiceType::ClusterIp)
    }

    /// Parses the options and rejects invalid combinations.
    pub fn of(value: &Value) -> Result<Self, Diagnostics> {
        let options: Self = if value.is_null() {
            Self::default()
        } else {
            serde_json::from_value(value.clone())
                .map_err(|fault| refuse("options", "/options", fault.to_string()))?
        };
        if options.ingress == Ingress::OneToOne && options.ingress_host.is_none() {
            return Err(refuse_with(
                "ingress",
                "/options/ingressHost",
                "one Ingress per node requires a host name",
                "add `--ingress-host chain.example`, or use `--ingress one-to-many`",
            ));
        }
        if options.rpc_apis.is_some() && !options.rpc_proxy {
            return Err(refuse_with(
                "rpc-apis",
                "/options/rpcApis",
                "`rpcApis` has no effect, because `rpcProxy` is off",
                "add `--rpc-proxy`",
            ));
        }
        if options
            .rpc_clients
            .iter()
            .flatten()
            .any(|name| name == crate::connect::USER)
        {
            let message = "the name `funded` belongs to the funded account";
            return Err(refuse_with(
                "rpc-clients",
                "/options/rpcClients",
                message,
                "choose another name",
            ));
        }
        if options.ingress_privacy && options.ingress != Ingress::OneToOne {
            return Err(refuse_with(
                "ingress",
                "/options/ingressPrivacy",
                "each privacy manager needs its own host name, which requires `ingress: one-to-one`",
                "use `--ingress one-to-one --ingress-host chain.example`",
            ));
        }
        if options.ingress_tls_secret.is_some() && options.ingress_host.is_none() {
            return Err(refuse_with(
                "ingress",
                "/options/ingressHost",
                "TLS requires the host name that is in the certificate",
                "add `--ingress-host chain.example`",
            ));
        }
        Ok(options)
    }
}

/// The keys allowed under a node's `options`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NodeOptions {
    /// Whether the node is an initial validator.
    pub validator: Option<bool>,
    /// Whether the node is an RPC node.
    pub rpc: Option<bool>,
    /// The namespaces that the node serves on all its addresses.
    pub rpc_apis: Option<Vec<String>>,
}

/// Returns a node's options with quoted booleans converted, and with `validator: false` for an RPC node. The host cannot convert them,
/// because node options have no schema.
pub fn unquoted(options: &Value) -> Value {
    let mut options = options.clone();
    for name in ["validator", "rpc"] {
        if let Some(value) = options.get_mut(name)
            && let Some(Ok(boolean)) = value.as_str().map(|text| text.to_lowercase().parse())
        {
            *value = Value::Bool(boolean);
        }
    }
    if let Value::Object(fields) = &mut options
        && fields.get("rpc") == Some(&Value::Bool(true))
    {
        fields.entry("validator").or_insert(false.into());
    }
    options
}

/// Validates the options of the node at `index` in the user's list.
pub fn check_node(options: &Value, index: usize) -> Result<(), Diagnostics> {
    if options.is_null() {
        return Ok(());
    }
    let path = format!("/nodes/{index}/options");
    let fail = |message: String, hint: &str| refuse_with("node-options", &path, message, hint);
    let options: NodeOptions = serde_json::from_value(unquoted(options)).map_err(|fault| {
        fail(
            fault.to_string(),
            "set `validator` and `rpc` to `true` or `false`, and `rpcApis` to a list",
        )
    })?;
    if options.rpc == Some(true) && options.validator == Some(true) {
        return Err(fail(
            "an RPC node cannot be a validator".to_owned(),
            "remove `validator` or `rpc`",
        ));
    }
    let is_valid = |name: &&String| {
        name.starts_with(|first: char| first.is_ascii_lowercase())
            && name.chars().all(|letter| letter.is_ascii_alphanumeric())
    };
    let invalid = options
        .rpc_apis
        .iter()
        .flatten()
        .find(|name| !is_valid(name));
    invalid.map_or(Ok(()), |name| {
        Err(fail(
            format!("invalid namespace in `rpcApis`: {name}"),
            "use the prefix of the methods, such as `eth`",
        ))
    })
}
