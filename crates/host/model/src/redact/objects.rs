//! Removes secrets from Kubernetes objects and from the bodies of API requests.
//!
//! In a Secret, every field is masked unless it is on an allowlist. So a secret value stays hidden even if a client or the server copies it
//! to an unexpected field.

use serde_json::{Map, Value};

use super::{MASK, Redactor};
use crate::state::labels::CHAIN;

/// The fields whose values are shown unmasked. This list applies to a Secret, a list of Secrets, and an error about a Secret.
const PUBLIC_FIELDS: [&str; 13] = [
    "apiVersion",
    "code",
    "creationTimestamp",
    "deletionTimestamp",
    "immutable",
    "kind",
    "labels",
    "name",
    "namespace",
    "reason",
    "resourceVersion",
    "type",
    "uid",
];

/// If the name of an option or variable ends with one of these words, its value is hidden. This applies to objects of every kind.
const SECRET_SUFFIXES: [&str; 12] = [
    "accesskey",
    "apikey",
    "credentials",
    "mnemonic",
    "pass",
    "passphrase",
    "passwd",
    "password",
    "privatekey",
    "secret",
    "secretkey",
    "token",
];

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Returns a request or response body as text without secrets. `kind` is the kind of the requested resource, or empty.
pub fn api_body(kind: &str, body: &[u8]) -> String {
    let Ok(mut value) = serde_json::from_slice::<Value>(body) else {
        return format!("<{} bytes>", body.len());
    };
    object(kind, &mut value);
    Redactor::default().redact(value.to_string().as_bytes())
}

/// Removes the secrets and `managedFields` from an object, a list or a patch of the given kind.
pub fn object(kind: &str, value: &mut Value) {
    match value {
        _ if kind == "Secret" => keep_public_fields(value),
        Value::Object(fields) if fields.get("kind").is_some_and(|own| own == "Secret") => {
            keep_public_fields(value);
        }
        Value::Object(fields) => redact_fields(kind, fields),
        Value::Array(items) => {
            for item in items {
                object(kind, item);
            }
        }
        _ => {}
    }
}

fn redact_fields(kind: &str, fields: &mut Map<String, Value>) {
    fields.remove("managedFields");
    // Hide the data of ConfigMaps from other tools, because it may contain private keys. Our own ConfigMaps are safe to show, because the
    // host checks them for private keys before writing them.
    let labels = fields.get("metadata").and_then(|meta| meta.get("labels"));
    let is_foreign = kind == "ConfigMap" && labels.and_then(|all| all.get(CHAIN)).is_none();
    let name = fields.get("name").and_then(Value::as_str);
    let is_secret_variable = name.is_some_and(is_secret_name);
    for (key, value) in fields {
        let is_hidden = match key.as_str() {
            "binaryData" | LAST_APPLIED => true,
            "data" => is_foreign,
            "value" => is_secret_variable,
            _ => (value.is_string() || value.is_number()) && is_secret_name(key),
        };
        if is_hidden {
            mask(value);
        } else {
            object(kind, value);
        }
    }
}

fn keep_public_fields(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.remove("managedFields");
            for (key, field) in fields {
                if key == "metadata" || key == "items" {
                    keep_public_fields(field);
                } else if !PUBLIC_FIELDS.contains(&key.as_str()) {
                    mask(field);
                }
            }
        }
        Value::Array(items) => {
            for item in items {
                keep_public_fields(item);
            }
        }
        _ => mask(value),
    }
}

/// Replaces a value with `<redacted>`. For a map, replaces only the values, so the field names stay visible.
fn mask(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            for field in fields.values_mut() {
                *field = MASK.into();
            }
        }
        Value::Null => {}
        _ => *value = MASK.into(),
    }
}

fn is_secret_name(name: &str) -> bool {
    let name = name.replace(['_', '-'], "").to_ascii_lowercase();
    SECRET_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn redacted(kind: &str, body: &Value) -> String {
        let text = api_body(kind, body.to_string().as_bytes());
        assert!(!text.contains("HIDDEN"), "{text}");
        text
    }

    #[test]
    fn no_form_of_a_secret_shows_its_data() {
        let secret = json!({
            "metadata": {"name": "keys", "annotations": {LAST_APPLIED: "HIDDEN", "copy": "HIDDEN"}},
            "data": {"name": "HIDDEN"},
            "stringData": {"tls.key": "HIDDEN"},
        });
        let text = redacted("Secret", &secret);
        assert!(text.contains(r#""name":"keys""#), "{text}");
        assert!(text.contains(r#""tls.key":"<redacted>""#), "{text}");
        let list = redacted("Secret", &json!({"kind": "SecretList", "items": [secret]}));
        assert!(list.contains(r#""name":"keys""#), "{list}");
        redacted("Secret", &json!({"type": "ADDED", "object": secret}));
        redacted("Secret", &json!([{"path": "/data/a", "value": "HIDDEN"}]));
        let error = json!({
            "kind": "Status", "reason": "Invalid", "message": "HIDDEN", "details": {"causes": [{"message": "HIDDEN"}]},
        });
        assert!(redacted("Secret", &error).contains("Invalid"));
        let nested = json!({"patches": [{"kind": "Secret", "data": {"a": "HIDDEN"}}]});
        redacted("", &nested);
        assert_eq!(api_body("Secret", b"data: HIDDEN"), "<12 bytes>");
    }

    #[test]
    fn other_objects_lose_passwords_and_keep_the_rest() {
        let pod = json!({
            "metadata": {"annotations": {LAST_APPLIED: "HIDDEN"}, "managedFields": ["HIDDEN"]},
            "env": [
                {"name": "DB_PASSWORD", "value": "HIDDEN"},
                {"name": "URL", "value": "https://user:HIDDEN@db"},
                {"name": "LEVEL", "value": "debug"},
            ],
            "options": {"apiKey": "HIDDEN"},
            "volume": {"secret": {"secretName": "keys"}},
        });
        let text = redacted("Pod", &pod);
        assert!(text.contains("debug") && text.contains("keys"), "{text}");
    }

    #[test]
    fn only_the_config_maps_of_chains_show_their_data() {
        let list = json!({"items": [
            {"metadata": {"labels": {CHAIN: "demo"}}, "data": {"a": "genesis"}, "binaryData": {"b": "HIDDEN"}},
            {"metadata": {}, "data": {"nodekey": "HIDDEN"}},
        ]});
        assert!(redacted("ConfigMap", &list).contains("genesis"));
    }
}
