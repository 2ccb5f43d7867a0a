//! Asks the server whether node ports are free, before anything is written.
//!
//! The node port range is a setting of the API server that clients cannot read, and a dry run does not check it; nor
//! does a dry run see ports that another API server of the same cluster allocated a moment ago. So a real request is
//! sent, for a Service that is invalid and cannot be stored: the server allocates the ports, or refuses them with the
//! reason; then it finds that the Service has no name and an invalid session affinity, and releases the ports. The
//! Service is headless (`clusterIP: None`), since the server would allocate an address before the ports.

use std::ops::RangeInclusive;

use serde_json::{Value, json};

use crate::connect::Connection;
use crate::error::ClusterError;

/// The server's answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PortAnswer {
    /// The server reported no problem with the ports.
    Free,
    /// This port is in use.
    Taken(u16),
    /// A port is outside of this range, the server's own.
    Range(RangeInclusive<u16>),
}

/// The namespace for the request when the given one does not exist yet.
const FALLBACK_NAMESPACE: &str = "default";

/// Asks for ports in a namespace. For a user who may not create Services they count as free: missing rights are
/// reported by another check.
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
