//! An `ExternalSecret` for each Secret of a chain: the External Secrets Operator makes the Secret from a store.
//!
//! A store has one entry for each Secret, under its name: the map `data` of the Secret, with its values in base64.

use serde_json::{Value, json};

use crate::connect::secret::LABEL;
use crate::manifest::Object;
use chain_model::object::{get, text};

/// The `ExternalSecret` that makes `secret`, from the `SecretStore` that has the chain's name. It holds no byte of the
/// Secret, only what is written on it.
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
            // Keys never change, but connection settings do.
            "refreshInterval": if is_renewed { "1h" } else { "0s" },
            "secretStoreRef": {"kind": "SecretStore", "name": chain},
            "target": {
                "name": secret.name(),
                "immutable": is_immutable.unwrap_or(false),
                // They are there for the pods that run, whatever becomes of this object.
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
