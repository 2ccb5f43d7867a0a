//! Reads the node ports that a Service specifies.

use std::collections::BTreeSet;

use serde_json::Value;

/// Returns the node ports of a Service, each with its protocol and field path.
pub fn ports_of(service: &Value) -> Vec<(u16, String, String)> {
    let number = |value: Option<&Value>| {
        let port = value.and_then(Value::as_u64).filter(|port| *port != 0)?;
        u16::try_from(port).ok()
    };
    let list = service.pointer("/spec/ports").and_then(Value::as_array);
    let ports = list.into_iter().flatten().enumerate();
    let mut all: Vec<_> = ports
        .filter_map(|(index, port)| {
            let protocol = port.get("protocol").and_then(Value::as_str);
            Some((
                number(port.get("nodePort"))?,
                protocol.unwrap_or("TCP").to_owned(),
                format!(".spec.ports[{index}].nodePort"),
            ))
        })
        .collect();
    let path = ".spec.healthCheckNodePort".to_owned();
    let health = number(service.pointer("/spec/healthCheckNodePort"));
    all.extend(health.map(|port| (port, "TCP".to_owned(), path)));
    all
}

/// Returns the node ports that a Service sets explicitly. Other kinds of objects have no node ports.
pub fn fixed_node_ports(object: &Value) -> BTreeSet<u16> {
    if !is_service(object) {
        return BTreeSet::new();
    }
    ports_of(object).into_iter().map(|port| port.0).collect()
}

/// Whether an object is a Service.
pub fn is_service(object: &Value) -> bool {
    object.get("kind").and_then(Value::as_str) == Some("Service")
        && object.get("apiVersion").and_then(Value::as_str) == Some("v1")
}
