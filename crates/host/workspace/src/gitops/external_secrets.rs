//! Generates an `ExternalSecret` for each Secret of a chain, so that the External Secrets Operator can create it from a secret store.
//!
//! The store must have one entry per Secret, with the same name. The entry holds the Secret's `data` map, with Base64 values.

use serde_json::{Value, json};

use chain_model::object::{get, text};
use chain_render::connect_secrets::LABEL;
use chain_render::manifest::Object;

/// Returns an `ExternalSecret` that recreates `secret` from the `SecretStore` named after the chain. The result contains only the
/// Secret's metadata, never its data.
pub(super) fn external_secret(chain: &str, secret: &Object) -> Value {
    let metadata = |field: &str| {
        let found = get(&secret.value, &["metadata", field]);
        found.cloned().unwrap_or_else(|| json!({}))
    };
    let is_immutable = get(&secret.value, &["immutable"]).and_then(Value::as_bool);
    let is_renewed = get(&secret.value, &["metadata", "labels", LABEL]).is_some();
    json!({
        "apiVersion": "external-secrets.io/v1",
        "kind": "ExternalSecret",
        "metadata": {"name": secret.name(), "namespace": secret.namespace()},
        "spec": {
            // Refresh only the Secrets with connection settings. Cryptographic keys never change.
            "refreshInterval": if is_renewed { "1h" } else { "0s" },
            "secretStoreRef": {"kind": "SecretStore", "name": chain},
            "target": {
                "name": secret.name(),
                "immutable": is_immutable.unwrap_or(false),
                // Keep the Secret if this `ExternalSecret` is deleted, because running pods still need the Secret.
                "creationPolicy": "Orphan",
                "deletionPolicy": "Retain",
                "template": {
                    "type": text(&secret.value, &["type"]),
                    "metadata": {
                        "labels": metadata("labels"),
                        "annotations": metadata("annotations"),
                    },
                },
            },
            "dataFrom": [{"extract": {"key": secret.name(), "decodingStrategy": "Base64"}}],
        },
    })
}
