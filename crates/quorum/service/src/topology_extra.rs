//! The topology's `extra`: which plugin fills which role, and the stack's options.

use chain_plugin_sdk::Topology;
use chain_plugin_sdk::descriptor::Port;
use chain_plugin_sdk::spec::ServiceSpec;
use serde::Deserialize;
use serde_json::Value;

/// The option of the stack with which nodes reach each other by their addresses outside of the cluster.
pub const PEERS_OUTSIDE: &str = "peersOutside";

/// The topology's `extra`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Extra {
    /// Filled roles with the ports of their plugins.
    pub services: Vec<ServiceSpec>,
    /// The stack's options.
    pub options: Value,
    /// How the user wants the chain to be reached.
    pub expose: Value,
}

impl Extra {
    /// Reads it; the default when it does not have this form.
    pub fn of(topology: &Topology) -> Self {
        serde_json::from_str(&topology.extra).unwrap_or_default()
    }

    /// Whether nodes use their addresses outside of the cluster also among themselves.
    pub fn peers_outside(&self) -> bool {
        self.options.get(PEERS_OUTSIDE) == Some(&Value::Bool(true))
    }

    /// The plugin that fills a role.
    pub fn service(&self, role: &str) -> Option<&ServiceSpec> {
        self.services.iter().find(|service| service.role == role)
    }

    /// The port of a role with a certain purpose: `rpc`, `metrics`, ...
    pub fn port(&self, role: &str, purpose: &str) -> Option<&Port> {
        self.service(role)?
            .ports
            .iter()
            .find(|port| port.purpose == purpose)
    }
}
