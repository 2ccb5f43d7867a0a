//! Gateway API routes and OpenShift Routes in a cluster.

use chain_model::object::text;
use chain_model::spec::RouteType;
use chain_model::state::labels::INGRESS_SPEC;
use serde_json::{Value, json};

use crate::labels::{annotation, meta};
use crate::object_api::ApiKind;
use crate::preflight::Finding;
use crate::{ClusterError, Connection};
use chain_model::finding::Code;

const GATEWAY_API: &str = "gateway.networking.k8s.io";
pub(crate) const OPENSHIFT: &str = "route.openshift.io";

/// The group and kind of each route. They are not in the table of [`ApiKind::known`], because a cluster may lack them.
pub(crate) const KINDS: [(&str, &str); 3] = [
    (GATEWAY_API, "HTTPRoute"),
    (GATEWAY_API, "TLSRoute"),
    (OPENSHIFT, "Route"),
];

/// Returns the API details of a kind. Returns `None` unless the kind is a Gateway API route or an OpenShift Route.
pub fn api_kind(group: &str, kind: &str) -> Option<ApiKind> {
    KINDS.contains(&(group, kind)).then(|| ApiKind {
        group: group.to_owned(),
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        plural: format!("{}s", kind.to_lowercase()),
        namespaced: true,
    })
}

/// Returns the kind of object that routes HTTP traffic for `route_type`: an Ingress, an `HTTPRoute` or an OpenShift Route.
pub(crate) fn http_kind(route_type: RouteType) -> Option<ApiKind> {
    match route_type {
        RouteType::Ingress => ApiKind::known("networking.k8s.io", "Ingress"),
        RouteType::Gateway => api_kind(GATEWAY_API, "HTTPRoute"),
        RouteType::Route => api_kind(OPENSHIFT, "Route"),
    }
}

/// Rebuilds the Ingress from which a route was generated. An annotation of the route holds the spec of that Ingress.
pub(crate) fn as_ingress(route: &Value) -> Option<Value> {
    let spec: Value = serde_json::from_str(annotation(route, INGRESS_SPEC)).ok()?;
    Some(json!({"metadata": {"namespace": meta(route, "namespace")}, "spec": spec}))
}

/// Checks that the cluster serves each kind of route in `objects`. Reports the first kind that is not installed.
pub(crate) async fn check_installed(
    connection: &Connection,
    objects: &[Value],
) -> Result<Option<Finding>, ClusterError> {
    for (group, kind) in KINDS {
        let api_version = format!("{group}/v1");
        let is_route = |object| {
            text(object, &["kind"]) == kind && text(object, &["apiVersion"]) == api_version
        };
        if !objects.iter().any(is_route) {
            continue;
        }
        match connection.kind_of(&api_version, kind).await {
            Ok(_) => {}
            Err(error @ ClusterError::UnknownKind { .. }) => {
                let hint = match group {
                    OPENSHIFT => {
                        "Routes require OpenShift; use `--routes-type Gateway` or `--routes-type Ingress`"
                    }
                    _ => "install the Gateway API CRDs; TLSRoute requires version 1.5 or later",
                };
                return Ok(Some(Code::Platform.error(error.to_string()).hint(hint)));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}
