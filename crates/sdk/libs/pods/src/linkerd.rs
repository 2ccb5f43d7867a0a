//! The parts of a `NetworkPolicy` that pods need in a Linkerd mesh.

use serde_json::{Value, json};

/// The port at which Linkerd proxies connect to each other. A connection to this port can reach every port of the pod, so open it only to
/// trusted pods.
#[must_use]
pub fn proxy_port() -> Value {
    json!({"port": 4143, "protocol": "TCP"})
}

/// The egress rule that lets the proxy reach Linkerd's identity, destination and policy services. The proxy cannot start without them.
#[must_use]
pub fn control_plane_egress() -> Value {
    let pods = json!({"matchExpressions": [{"key": "linkerd.io/control-plane-component", "operator": "Exists"}]});
    let ports = [4143, 8080, 8086, 8090].map(|port| json!({"port": port, "protocol": "TCP"}));
    json!({"to": [{"namespaceSelector": {}, "podSelector": pods}], "ports": ports})
}
