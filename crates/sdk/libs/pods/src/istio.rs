//! The parts of a `NetworkPolicy` that pods need in an Istio mesh.

use serde_json::{Value, json};

/// The port of ambient mode's HBONE tunnel. The tunnel reaches every port of a pod, so open it only to trusted pods.
#[must_use]
pub fn tunnel_port() -> Value {
    json!({"port": 15008, "protocol": "TCP"})
}

/// The ingress rule for the kubelet's probes, which have fixed source addresses in ambient mode.
#[must_use]
pub fn probe_ingress() -> Value {
    json!({"from": [
        {"ipBlock": {"cidr": "169.254.7.127/32"}},
        {"ipBlock": {"cidr": "fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128"}},
    ]})
}

/// The egress rule that lets a sidecar reach istiod, which may run outside the cluster.
#[must_use]
pub fn istiod_egress() -> Value {
    json!({"ports": [{"port": 15012, "protocol": "TCP"}]})
}
