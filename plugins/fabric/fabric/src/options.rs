//! The stack's own options.

use chain_plugin_sdk::Diagnostics;
use fabric_service::fault::refuse;
use serde::Deserialize;
use serde_json::{Value, json};

/// Where organisations live.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub enum Namespaces {
    /// Each in a namespace of its own.
    #[default]
    #[serde(rename = "perOrg")]
    PerOrg,
    /// All in the chain's.
    #[serde(rename = "one")]
    One,
}

/// The controller whose Ingresses pass TLS through to orderers and peers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ingress {
    /// There are none.
    #[default]
    None,
    /// ingress-nginx, started with `--enable-ssl-passthrough`.
    Nginx,
    /// The Kubernetes Ingress Controller of `HAProxy` Technologies.
    Haproxy,
    /// The community's controller, `haproxy-ingress`.
    #[serde(rename = "haproxy-ingress")]
    HaproxyCommunity,
}

impl Ingress {
    /// The annotation by which the controller passes TLS through, and its usual class.
    pub fn passthrough(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::None => None,
            Self::Nginx => Some(("nginx.ingress.kubernetes.io/ssl-passthrough", "nginx")),
            Self::Haproxy => Some(("haproxy.org/ssl-passthrough", "haproxy")),
            Self::HaproxyCommunity => {
                Some(("haproxy-ingress.github.io/ssl-passthrough", "haproxy"))
            }
        }
    }
}

/// What the user says.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// Where organisations live.
    pub namespaces: Namespaces,
    /// The organisation that orders when none of the listed ones does.
    pub orderer_org: String,
    /// How long an orderer collects transactions: a Go duration.
    pub batch_timeout: String,
    /// Most transactions of a block.
    pub max_message_count: u32,
    /// Most bytes of a block.
    pub absolute_max_bytes: u32,
    /// Bytes of a block after which no further transaction is added.
    pub preferred_max_bytes: u32,
    /// The consortium of a system channel.
    pub consortium: String,
    /// The system channel of release 1.4.
    pub system_channel: String,
    /// Whether only the chain's own pods and clients in its namespaces reach the nodes.
    pub network_policy: bool,
    /// Whether each organisation has a Service in front of its peers.
    pub peer_service: bool,
    /// Whether the folders `msp` of peers have the revocation list of their organisation.
    pub revocation_lists: bool,
    /// Whose Ingresses lead to nodes with a `host`.
    pub ingress: Ingress,
    /// Their class; the controller's usual one when absent.
    pub ingress_class: Option<String>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            namespaces: Namespaces::default(),
            orderer_org: "orderer".to_owned(),
            batch_timeout: "250ms".to_owned(),
            max_message_count: 500,
            absolute_max_bytes: 10 * 1024 * 1024,
            preferred_max_bytes: 2 * 1024 * 1024,
            consortium: "SampleConsortium".to_owned(),
            system_channel: "syschannel".to_owned(),
            network_policy: false,
            peer_service: false,
            revocation_lists: false,
            ingress: Ingress::None,
            ingress_class: None,
        }
    }
}

impl Options {
    /// Reads them; the host has checked them against [`schema`].
    pub fn of(options: &Value) -> Result<Self, Diagnostics> {
        if options.is_null() {
            return Ok(Self::default());
        }
        serde_json::from_value(options.clone())
            .map_err(|fault| refuse("options", "/options", fault.to_string()))
    }
}

/// The schema of the options.
pub fn schema() -> Value {
    let usual = Options::default();
    json!({
        "type": "object",
        "additionalProperties": false,
        "properties": {
            "namespaces": {
                "enum": ["perOrg", "one"], "default": "perOrg", "x-chain-fixed": true,
                "x-chain-name-taken": "choose other organization names (--orgs, --orderer-org), or put all organizations in the chain's namespace with --namespaces one",
                "description": "use one namespace per organization (perOrg), or the chain's namespace for all (one)",
            },
            "ordererOrg": {
                "type": "string", "minLength": 1, "default": usual.orderer_org, "x-chain-fixed": true,
                "description": "name of the ordering organization, if no listed organization has `ordering: true`",
            },
            "batchTimeout": {
                "type": "string", "pattern": "^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$", "default": usual.batch_timeout,
                "description": "how long an orderer waits for more transactions before it cuts a block, in new channels",
            },
            "maxMessageCount": {
                "type": "integer", "minimum": 1, "maximum": 1_000_000, "default": usual.max_message_count,
                "description": "maximum number of transactions in a block",
            },
            "absoluteMaxBytes": {
                "type": "integer", "minimum": 1024, "maximum": 102_760_448, "default": usual.absolute_max_bytes,
                "description": "maximum size of a block, in bytes",
            },
            "preferredMaxBytes": {
                "type": "integer", "minimum": 1024, "maximum": 102_760_448, "default": usual.preferred_max_bytes,
                "description": "preferred size of a block, in bytes; no transaction is added beyond it",
            },
            "consortium": {
                "type": "string", "minLength": 1, "default": usual.consortium, "x-chain-fixed": true,
                "description": "name of the consortium whose members can create channels (1.4 only)",
            },
            "systemChannel": {
                "type": "string", "minLength": 1, "default": usual.system_channel, "x-chain-fixed": true,
                "description": "name of the system channel (1.4 only)",
            },
            "networkPolicy": {
                "type": "boolean", "default": false,
                "description": "allow only the chain's pods to connect to its nodes",
            },
            "peerService": {
                "type": "boolean", "default": false,
                "description": "create one Service for the peers of each organization, for clients without service discovery",
            },
            // Without a default: the options of chains that do not name it stay as they are.
            "revocationLists": {
                "type": "boolean",
                "description": "add each organization's revocation list to the local MSP of its peers, which read it at startup",
            },
            "ingress": {
                "enum": ["none", "nginx", "haproxy", "haproxy-ingress"], "default": "none",
                "description": "ingress controller for which to create a TLS passthrough Ingress for each orderer and peer with a `host`",
            },
            "ingressClass": {
                "type": "string", "minLength": 1,
                "description": "class of the Ingresses (default: the controller's standard class)",
            },
        },
    })
}
