//! Finds the node ports that Services set explicitly. The API server assigns all other node ports.

use chain_model::node_ports::{is_service, ports_of};
use serde_json::Value;

use crate::error::ClusterError;
use crate::labels::meta;
use crate::object_api::{identify, show_object};

/// The namespace and name of a Service.
pub(super) type ServiceKey = (String, String);

/// A node port that a Service in the plan sets explicitly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FixedNodePort {
    pub port: u16,
    pub protocol: String,
    /// The field path in the Service, such as `.spec.ports[0].nodePort`.
    pub path: String,
    /// The Service's name for messages, such as `service/x`.
    pub what: String,
    pub place: ServiceKey,
}

pub(super) fn service_key(service: &Value) -> ServiceKey {
    (
        meta(service, "namespace").to_owned(),
        meta(service, "name").to_owned(),
    )
}

/// Returns all node ports that the objects set explicitly.
pub(super) fn fixed<'a>(
    objects: impl IntoIterator<Item = &'a Value>,
    default_namespace: &str,
) -> Result<Vec<FixedNodePort>, ClusterError> {
    let mut all = Vec::new();
    for service in objects.into_iter().filter(|object| is_service(object)) {
        let id = identify(service, "", default_namespace)?;
        let what = show_object(&id);
        let ports = ports_of(service).into_iter();
        all.extend(ports.map(|(port, protocol, path)| FixedNodePort {
            port,
            protocol,
            path,
            what: what.clone(),
            place: (id.namespace.clone(), id.name.clone()),
        }));
    }
    Ok(all)
}
