//! Warns that anyone who can reach the RPC of a v4.0.0 chain can change its settings.
//!
//! This controller checks that a change is signed, but not who signed it. Creating a chain prints a warning if strangers reach the RPC.

use chain_plugin_sdk::serde_json::{self, Value};
use chain_plugin_sdk::{Diagnostic, Severity, warning};
use cita_cloud_service::Nodes;

/// Returns a note that says who can reach the RPC and how to restrict access, or `None` if only its namespace can.
pub fn note(nodes: &Nodes) -> Option<Diagnostic> {
    let read = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
    let topology = read(&nodes.topology.extra);
    let from = topology.pointer("/options/clientsFrom");
    let admits_pods = from.is_some_and(|from| from == "anywhere");
    if !admits_pods && from.is_some_and(|from| from != "auto") {
        return None;
    }
    let chain = read(&nodes.chain().ok()?.extra);
    let exposed = |key: &str| chain.pointer(&format!("/expose/{key}"));
    let (who, close) = match exposed("type").and_then(Value::as_str) {
        Some("ClusterIP") | None if !admits_pods => return None,
        Some("ClusterIP") | None => (
            "every pod in the cluster".to_owned(),
            "`--clients-from namespace`",
        ),
        Some("NodePort") => {
            let port = exposed("base").and_then(Value::as_u64).unwrap_or_default();
            (
                format!("anyone who can reach port {port} on a Kubernetes node"),
                "`--expose-type ClusterIP` and `--clients-from namespace`",
            )
        }
        Some(_) => (
            "anyone who can reach the load balancer".to_owned(),
            "`--expose-type ClusterIP` and `--clients-from namespace`",
        ),
    };
    let message = format!(
        "{who} can change this chain's settings, because v4.0.0 does not check the signer; restrict access with {close}"
    );
    Some(Diagnostic {
        severity: Severity::Info,
        ..warning("access", "/expose", message)
    })
}
