//! Parts of a container spec that are the same in all plugins.

use chain_plugin_sdk::descriptor::Port;
use serde_json::{Value, json};

/// Builds the default resource requests of a container.
pub fn requests(cpu: &str, memory: &str) -> Value {
    json!({"requests": {"cpu": cpu, "memory": memory}})
}

/// Builds a port entry for a descriptor.
pub fn port(name: &str, number: u16, reach: &str, purpose: &str) -> Port {
    Port {
        name: name.to_owned(),
        number,
        reach: reach.to_owned(),
        purpose: purpose.to_owned(),
        ..Port::default()
    }
}

/// Converts a descriptor's ports to a container's `ports`. The protocol defaults to TCP.
pub fn ports(ports: &[Port]) -> Vec<Value> {
    let protocol = |port: &Port| match port.protocol.as_str() {
        "" => "TCP".to_owned(),
        protocol => protocol.to_owned(),
    };
    ports
        .iter()
        .map(|port| json!({"name": port.name, "containerPort": port.number, "protocol": protocol(port)}))
        .collect()
}
