//! The stack's own options.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::schema::{JsonSchema, SmartDefault, schemars};
use fabric_service::fault::refuse;
use serde::{Deserialize, Serialize};
use serde_json::Value;

const BY_UPDATE: &str =
    "for each existing channel, run: run channel-update CHANNEL {option}={value} --chain {chain}";

/// What to do when another chain already has objects with the same names.
const NAME_TAKEN_HINT: &str = "choose other organization names (--orgs, --orderer-org), or put all organizations in the \
    chain's namespace with --namespaces one";

/// How organizations are assigned to namespaces.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Namespaces {
    /// Each organization has its own namespace.
    #[default]
    #[serde(rename = "perOrg")]
    PerOrg,
    /// All organizations share the chain's namespace.
    #[serde(rename = "one")]
    One,
}

/// The controller whose Ingresses pass TLS through to orderers and peers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Ingress {
    /// No Ingresses are created.
    #[default]
    None,
    /// ingress-nginx, started with `--enable-ssl-passthrough`.
    Nginx,
    /// The Kubernetes Ingress Controller of `HAProxy` Technologies.
    Haproxy,
    /// The community-maintained `haproxy-ingress` controller.
    #[serde(rename = "haproxy-ingress")]
    HaproxyCommunity,
    /// No controller: the host replaces the Ingresses as `spec.routes` asks.
    Routes,
}

impl Ingress {
    /// Returns the controller's TLS passthrough annotation and its default Ingress class.
    pub fn passthrough(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::None => None,
            Self::Routes => Some(("chain.dev/tls-passthrough", "none")),
            Self::Nginx => Some(("nginx.ingress.kubernetes.io/ssl-passthrough", "nginx")),
            Self::Haproxy => Some(("haproxy.org/ssl-passthrough", "haproxy")),
            Self::HaproxyCommunity => {
                Some(("haproxy-ingress.github.io/ssl-passthrough", "haproxy"))
            }
        }
    }
}

/// The stack's options in the user's file.
#[derive(Debug, Clone, PartialEq, Eq, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::struct_excessive_bools, reason = "each is an option")]
pub struct Options {
    /// use one namespace per organization (perOrg), or the chain's namespace for all (one)
    #[schemars(extend("x-chain-fixed" = true, "x-chain-name-taken" = NAME_TAKEN_HINT, "x-chain-single-namespace" = "one", "type" = null))]
    pub namespaces: Namespaces,
    /// name of the ordering organization, if no listed organization has `ordering: true`
    #[default = "orderer"]
    #[schemars(length(min = 1), extend("x-chain-fixed" = true))]
    pub orderer_org: String,
    /// how long an orderer waits for more transactions before it cuts a block, in new channels
    #[default = "250ms"]
    #[schemars(pattern(r"^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$"))]
    #[schemars(extend("x-chain-applies-to" = "new channels", "x-chain-change-hint" = BY_UPDATE))]
    pub batch_timeout: String,
    /// maximum number of transactions in a block
    #[default = 500]
    #[schemars(range(min = 1, max = 1_000_000))]
    #[schemars(extend("x-chain-applies-to" = "new channels", "x-chain-change-hint" = BY_UPDATE))]
    pub max_message_count: u32,
    /// maximum size of a block, in bytes
    #[default(10 * 1024 * 1024)]
    #[schemars(range(min = 1024, max = 102_760_448))]
    #[schemars(extend("x-chain-applies-to" = "new channels", "x-chain-change-hint" = BY_UPDATE))]
    pub absolute_max_bytes: u32,
    /// preferred size of a block, in bytes; no transaction is added beyond it
    #[default(2 * 1024 * 1024)]
    #[schemars(range(min = 1024, max = 102_760_448))]
    #[schemars(extend("x-chain-applies-to" = "new channels", "x-chain-change-hint" = BY_UPDATE))]
    pub preferred_max_bytes: u32,
    /// name of the consortium whose members can create channels (1.4 only)
    #[default = "SampleConsortium"]
    #[schemars(length(min = 1), extend("x-chain-fixed" = true))]
    pub consortium: String,
    /// name of the system channel (1.4 only)
    #[default = "syschannel"]
    #[schemars(length(min = 1), extend("x-chain-fixed" = true))]
    pub system_channel: String,
    /// allow only the chain's pods, and pods with the label `fabric/client=true`, to connect to its nodes
    pub network_policy: bool,
    /// let every pod reach the operations endpoints, chaincode servers and other ports without authentication
    #[schemars(extend("x-chain-previous-default" = true))]
    pub open_internal_ports: bool,
    /// require the name of the organization's shared Service in the peers' TLS certificates, and use it for the `peer` CLI too
    #[schemars(extend("x-chain-applies-to" = "`connect` and the check of TLS certificates"))]
    pub peer_service: bool,
    // No default, so that the stored options of chains that do not set it stay the same.
    /// add each organization's revocation list to the local MSP of its peers, which read it at startup
    #[schemars(extend("default" = null))]
    pub revocation_lists: bool,
    /// until `address-update` has run, route each orderer's old IP address to its pod, with a Service that has `externalIPs`
    #[schemars(extend("default" = null))]
    pub route_old_addresses: bool,
    /// make `backup` and schedules copy one of the nodes that store the same ledgers
    #[schemars(extend("default" = null))]
    #[schemars(extend("x-chain-applies-to" = "new backups"))]
    pub minimal_backups: bool,
    /// ingress controller for which to create a TLS passthrough Ingress for each orderer and peer with a `host`; `routes`
    /// creates the objects that `spec.routes` selects
    #[schemars(extend("type" = null))]
    pub ingress: Ingress,
    /// class of the Ingresses (default: the controller's standard class)
    #[schemars(length(min = 1))]
    #[schemars(extend("x-chain-applies-to" = "a chain with the option `ingress`", "x-chain-enabled-by" = "ingress"))]
    pub ingress_class: Option<String>,
}

impl Options {
    /// Parses the options, which the host has already validated against their schema.
    pub fn of(options: &Value) -> Result<Self, Diagnostics> {
        if options.is_null() {
            return Ok(Self::default());
        }
        serde_json::from_value(options.clone())
            .map_err(|fault| refuse("options", "/options", fault.to_string()))
    }
}
