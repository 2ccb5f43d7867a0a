//! Reads the node ports that a cluster has assigned to a Service, and requests the same ports again.

use std::collections::BTreeMap;

use chain_model::object::{list, set, text};
use chain_model::state::ObjectId;
use serde_json::Value;

use crate::request::ApplyMode;
use crate::{ClusterError, Connection};

/// The external ports of a Service by name, each with its node port if it has one.
pub type ExternalPorts = BTreeMap<String, Option<u64>>;

/// Returns the external ports of a Service. A ClusterIP Service has none.
pub fn external_ports(service: &Value) -> ExternalPorts {
    let is_external = matches!(
        text(service, &["spec", "type"]),
        "NodePort" | "LoadBalancer"
    );
    let ports = list(service, &["spec", "ports"])
        .iter()
        .filter(|_| is_external);
    ports
        .map(|port| {
            (
                text(port, &["name"]).to_owned(),
                port.get("nodePort").and_then(Value::as_u64),
            )
        })
        .collect()
}

/// Applies a Service and requests the node ports in `wanted`. The argument `exists` is true if the Service already exists. Returns false if
/// the API server refuses, for example because another Service uses one of the ports.
pub async fn request(
    connection: &Connection,
    id: &ObjectId,
    service: &Value,
    wanted: &ExternalPorts,
    exists: bool,
) -> Result<bool, ClusterError> {
    let mut ports = list(service, &["spec", "ports"]).to_vec();
    for port in &mut ports {
        if let Some(Some(number)) = wanted.get(text(port, &["name"])) {
            set(port, &[], "nodePort", (*number).into());
        }
    }
    let mut pinned = service.clone();
    set(&mut pinned, &["spec"], "ports", ports.into());
    let kind = connection.kind_of("v1", "Service").await?;
    // Apply twice: first with the node ports, then without them. The second apply gives up ownership of these fields, so that they do not
    // count as drift. Kubernetes keeps a node port when an update omits it.
    for (object, create_only) in [(&pinned, !exists), (service, false)] {
        let mode = ApplyMode {
            create_only,
            ..ApplyMode::default()
        };
        match connection
            .apply_object(&kind, &id.namespace, &id.name, object, mode)
            .await
        {
            Ok(_) => {}
            Err(error) if error.is_fatal() => return Err(error),
            Err(_) => return Ok(false),
        }
    }
    Ok(true)
}
