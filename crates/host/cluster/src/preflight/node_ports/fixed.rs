//! Node ports that Services name themselves. The server assigns all others.

use chain_model::node_ports::{is_service, ports_of};
use serde_json::Value;

use crate::error::ClusterError;
use crate::labels::meta;
use crate::object_api::{identify, show_object};

/// Namespace and name of a Service.
pub(super) type ServiceKey = (String, String);

/// A node port that an object of the plan names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FixedNodePort {
    pub port: u16,
    pub protocol: String,
    /// Its path in the Service: `.spec.ports[0].nodePort`.
    pub path: String,
    /// The Service for messages: `service/x`.
    pub what: String,
    pub place: ServiceKey,
}

pub(super) fn service_key(service: &Value) -> ServiceKey {
    (
        meta(service, "namespace").to_owned(),
        meta(service, "name").to_owned(),
    )
}

/// All node ports that the objects of a plan name.
pub(super) fn fixed<'a>(
    objects: impl IntoIterator<Item = &'a Value>,
    default_namespace: &str,
) -> Result<Vec<FixedNodePort>, ClusterError> {
    let mut all = Vec::new();
    for service in objects.into_iter().filter(|it| is_service(it)) {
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
