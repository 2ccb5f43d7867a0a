//! Probes whether node ports are free, without storing anything.
//!
//! Clients cannot read the API server's node port range, and a dry run does not check it. A dry run also misses ports that another API
//! server of the cluster has just allocated. The probe therefore sends a real request for a deliberately invalid Service. The API
//! server first allocates the ports, or rejects them with a reason. It then finds the missing name and the invalid session affinity,
//! and releases the ports. The Service is headless (`clusterIP: None`), because an IP address would otherwise be allocated before the
//! ports.

use std::ops::RangeInclusive;

use serde_json::{Value, json};

use crate::connect::Connection;
use crate::error::ClusterError;

/// The result of a probe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PortAnswer {
    /// The server reported no problem with the ports.
    Free,
    /// This port is in use.
    Taken(u16),
    /// A port is outside the API server's node port range. The value is the allowed range.
    Range(RangeInclusive<u16>),
}

/// The namespace for the probe if the requested namespace does not exist yet.
const FALLBACK_NAMESPACE: &str = "default";

/// Probes ports in a namespace. If the user may not create Services, the ports count as free, and another check reports the missing
/// permission.
pub(super) async fn probe_node_ports(
    connection: &Connection,
    namespace: &str,
    ports: impl IntoIterator<Item = u16>,
) -> Result<PortAnswer, ClusterError> {
    let ports: Vec<Value> = ports
        .into_iter()
        .map(|port| json!({"name": format!("p{port}"), "port": port, "nodePort": port}))
        .collect();
    if ports.is_empty() {
        return Ok(PortAnswer::Free);
    }
    let service = json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {},
        "spec": {"type": "NodePort", "clusterIP": "None", "sessionAffinity": "Impossible", "ports": ports},
    });
    let mut answer = Ok(Value::Null);
    for namespace in [namespace, FALLBACK_NAMESPACE] {
        let path = format!("/api/v1/namespaces/{namespace}/services");
        answer = connection.post_query(&path, &service).await;
        if !matches!(answer, Err(ClusterError::NotFound { .. })) {
            break;
        }
    }
    match answer {
        Err(ClusterError::Refused { message, .. }) => Ok(parse_message(&message)),
        Err(error) if error.is_fatal() => Err(error),
        _ => Ok(PortAnswer::Free),
    }
}

/// Parses the message of the server's port allocator.
fn parse_message(message: &str) -> PortAnswer {
    if let Some((_, range)) = message.split_once("The range of valid ports is ") {
        let end = range.find(|c: char| !c.is_ascii_digit() && c != '-');
        let range = range.get(..end.unwrap_or(range.len())).unwrap_or_default();
        let ends = range
            .split_once('-')
            .and_then(|(least, most)| Some(least.parse().ok()?..=most.parse().ok()?));
        return ends.map_or(PortAnswer::Free, PortAnswer::Range);
    }
    let taken = message
        .split_once(": provided port is already allocated")
        .and_then(|(before, _)| before.rsplit(' ').next()?.parse().ok());
    taken.map_or(PortAnswer::Free, PortAnswer::Taken)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_servers_words_are_understood() {
        let range = "Service \"\" is invalid: spec.ports[1].nodePort: Invalid value: 35004: provided port is not in the valid range. The range of valid ports is 30000-32767";
        assert_eq!(parse_message(range), PortAnswer::Range(30_000..=32_767));
        let taken = "Service \"\" is invalid: spec.ports[0].nodePort: Invalid value: 30004: provided port is already allocated";
        assert_eq!(parse_message(taken), PortAnswer::Taken(30_004));
        let nameless = "Service \"\" is invalid: [metadata.name: Required value: name or generateName is required, spec.sessionAffinity: Unsupported value]";
        assert_eq!(parse_message(nameless), PortAnswer::Free);
    }
}
