//! The options of the stack, and those of a node.

use chain_plugin_sdk::Diagnostics;
use quorum_service::fault::{refuse, refuse_with};
use quorum_service::topology_extra::PEERS_OUTSIDE;
use serde::Deserialize;
use serde_json::{Value, json};

/// How Ingresses lead to the nodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ingress {
    /// Not at all.
    #[default]
    None,
    /// One for each node, under a host name of its own.
    OneToOne,
    /// One for all nodes, which are told apart by path.
    OneToMany,
}

/// The stack's options.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// How Ingresses lead to the nodes.
    pub ingress: Ingress,
    /// Host name of the Ingress; the domain of all of them when there is one for each node.
    pub ingress_host: Option<String>,
    /// Its `ingressClassName`.
    pub ingress_class: Option<String>,
    /// The Secret with its certificate.
    pub ingress_tls_secret: Option<String>,
    /// Whether it leads to web sockets too.
    pub ingress_ws: bool,
    /// Whether it leads to the privacy managers too, for those of other parties.
    pub ingress_privacy: bool,
    /// Whether the pods have a `NetworkPolicy`.
    pub network_policy: bool,
    /// Whether nodes reach each other by their addresses outside of the cluster.
    pub peers_outside: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            ingress: Ingress::None,
            ingress_host: None,
            ingress_class: None,
            ingress_tls_secret: None,
            ingress_ws: true,
            ingress_privacy: false,
            network_policy: true,
            peers_outside: false,
        }
    }
}

/// The schema of the options.
pub fn schema() -> Value {
    let name = "^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$";
    json!({
        "type": "object", "additionalProperties": false,
        "properties": {
            "ingress": {
                "type": "string", "enum": ["none", "one-to-one", "one-to-many"], "default": "none",
                "description": "Ingress for JSON-RPC: one-to-one serves each node at <node>.<host>/quorum-rpc, one-to-many at \
                 <host>/<node>/quorum-rpc; Besu supports only <node>.<host>/",
            },
            "ingressHost": {
                "type": "string", "pattern": name,
                "description": "host name of the Ingress, or the parent domain of the per-node host names",
            },
            "ingressClass": {"type": "string", "pattern": name, "description": "Ingress class (default: the cluster's default class)"},
            "ingressTlsSecret": {
                "type": "string", "pattern": name, "format": "secret-ref",
                "description": "existing Secret with the TLS certificate of the Ingress",
            },
            "ingressWs": {"type": "boolean", "default": true, "description": "also route WebSocket connections, at quorum-ws"},
            "ingressPrivacy": {
                "type": "boolean", "default": false,
                "description": "expose the privacy managers to other parties at <node>-tm.<host>, without TLS; requires one-to-one",
            },
            "networkPolicy": {
                "type": "boolean", "default": true,
                "description": "allow only traffic between nodes, to DNS, and to the client-facing ports",
            },
            PEERS_OUTSIDE: {
                "type": "boolean", "default": false, "x-chain-fixed": true,
                "description": "connect nodes by their external addresses; for Raft across parties, where new members read the initial \
                 members' addresses from the chain",
            },
        },
    })
}

impl Options {
    /// Reads them; what does not fit together is refused.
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

/// What may stand under `options` of a node.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NodeOptions {
    /// Whether it takes part in the consensus from the beginning.
    #[allow(dead_code, reason = "read where it stands; here it is only checked")]
    pub validator: Option<bool>,
}

/// Checks the options of the node at a place in the user's list.
pub fn check_node(options: &Value, index: usize) -> Result<(), Diagnostics> {
    if options.is_null() {
        return Ok(());
    }
    serde_json::from_value::<NodeOptions>(options.clone())
        .map(drop)
        .map_err(|fault| {
            let path = format!("/nodes/{index}/options");
            refuse_with(
                "node-options",
                &path,
                fault.to_string(),
                "set `validator` to `true` or `false`",
            )
        })
}
