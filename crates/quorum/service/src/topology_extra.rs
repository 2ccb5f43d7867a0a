//! The topology's `extra` field, which holds the plugin of each role and the stack's options.

use chain_plugin_sdk::Topology;
use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::spec::ServiceSpec;
use serde::Deserialize;
use serde_json::Value;

/// The stack option that makes nodes connect to each other through their external addresses.
pub const PEERS_OUTSIDE: &str = "peersOutside";

/// The parsed `extra` field of a topology.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Extra {
    /// The roles that have a plugin, with each plugin's ports.
    pub services: Vec<ServiceSpec>,
    /// The stack's options.
    pub options: Value,
    /// The `expose` section of the user's spec.
    pub expose: Value,
    /// Whether `clone` has made the chain. A copy has no external addresses, keys or peers, whatever its options say.
    #[serde(skip)]
    pub is_copy: bool,
}

impl Extra {
    /// Parses the topology's `extra` field. Returns the default value if the field is malformed.
    pub fn of(topology: &Topology) -> Self {
        Self {
            is_copy: chain_plugin_sdk::clone::Original::of(topology).is_some(),
            ..serde_json::from_str(&topology.extra).unwrap_or_default()
        }
    }

    /// Returns whether nodes connect to each other through their external addresses.
    pub fn peers_outside(&self) -> bool {
        !self.is_copy && self.options.get(PEERS_OUTSIDE) == Some(&Value::Bool(true))
    }

    /// Returns the plugin that fills a role.
    pub fn service(&self, role: &str) -> Option<&ServiceSpec> {
        self.services.iter().find(|service| service.role == role)
    }

    /// Returns the role's port with this purpose, such as `rpc` or `metrics`.
    pub fn port(&self, role: &str, purpose: &str) -> Option<&Port> {
        self.service(role)?
            .ports
            .iter()
            .find(|port| port.purpose == purpose)
    }
}
