//! A node key that stays outside Kubernetes: a file from the Secrets Store CSI driver, or a key in a PKCS#11 token.
//!
//! The chain stores only the public key. The options name the source, and `external_key/key.sh` checks it before the client starts.

use std::collections::BTreeMap;

use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostic, Diagnostics, RenderedBuilder, warning,
};
use quorum_formats::enode::NodeId;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::facts::known;
use crate::fault::refuse_with;
use crate::{CLIENT, Nodes, rotation};

/// The permission that a client plugin needs to mount a node key as a file from the CSI driver.
pub const PERMISSION: &str = "volume:csi";
/// The name of the Secrets Store CSI driver.
pub const DRIVER: &str = "secrets-store.csi.k8s.io";
/// The path at which the client finds a node key that comes from the CSI driver. The folder is in memory.
pub const KEY_FILE: &str = "/run/node-key/nodekey";

const FOLDER: &str = "/run/node-key";
const SOURCE_FOLDER: &str = "/run/node-key-source";
const SCRIPT: &str = "key.sh";
const SCRIPT_PATH: &str = "/opt/node-key/key.sh";
const CODE: &str = "external-key";
const ENODE_HINT: &str = "use the digits between `enode://` and `@` of the node's URL";

/// The options that both clients have.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct FileOptions {
    /// public key of a node whose private key stays outside Kubernetes, as 128 hex digits
    // This option has no validation pattern on purpose. If a user pasted a private key by mistake, the host's validation error would print
    // that key.
    public_key: Option<String>,
    /// SecretProviderClass of the Secrets Store CSI driver that provides `keyFileName`
    #[schemars(pattern("^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$"))]
    secret_provider_class: Option<String>,
    /// file of `secretProviderClass` that contains a node's private key
    #[schemars(pattern("^[A-Za-z0-9_][A-Za-z0-9_.-]{0,252}$"))]
    key_file_name: Option<String>,
}

/// The options of a client that supports tokens.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct TokenOptions {
    /// label of a node's key pair in a PKCS#11 token
    #[schemars(pattern("^[A-Za-z0-9_][A-Za-z0-9_.:/@ -]{0,127}$"))]
    key_label: Option<String>,
    /// path of the token's PKCS#11 library in the client's image
    #[schemars(pattern("^/[A-Za-z0-9_./+-]{1,255}$"))]
    pkcs11_library: Option<String>,
    /// ID of the token's slot (default: the first slot with a token)
    #[schemars(range(max = chain_plugin_sdk::schema::MAX_SAFE_INTEGER))]
    pkcs11_slot: Option<u64>,
    /// existing Secret whose key `pin` has the token's PIN
    #[schemars(extend("format" = "existing-secret"))]
    pkcs11_pin_secret: Option<String>,
}

enum Source {
    File {
        class: String,
        name: String,
    },
    Token {
        library: String,
        slot: Option<u64>,
        label: String,
        pin_secret: String,
    },
}

/// A node key that is stored outside Kubernetes, as specified in the node's options.
pub struct ExternalKey {
    /// The public key.
    pub id: NodeId,
    source: Source,
}

/// Plugin output that tells the host that a node's private key is stored outside Kubernetes.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Facts {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    external_keys: BTreeMap<String, Location>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Location {
    location: String,
    /// The names of the options that the user must change to select a different key in the same key store.
    options: [String; 2],
}

impl Facts {
    /// Builds the facts that describe a node's external key. The result is empty if the node has no external key.
    pub fn of(key: Option<&ExternalKey>) -> Self {
        let entry = key.map(|key| {
            let (location, option) = match &key.source {
                Source::File { class, name } => (
                    format!("file {name} of SecretProviderClass {class}"),
                    "keyFileName",
                ),
                Source::Token {
                    slot: Some(slot),
                    label,
                    ..
                } => (
                    format!("label {label} of the PKCS#11 token in slot {slot}"),
                    "keyLabel",
                ),
                Source::Token { label, .. } => {
                    (format!("label {label} of the PKCS#11 token"), "keyLabel")
                }
            };
            let options = ["publicKey", option].map(str::to_owned);
            (rotation::NODE.to_owned(), Location { location, options })
        });
        Self {
            external_keys: entry.into_iter().collect(),
        }
    }
}

impl ExternalKey {
    /// Reads the external key options of the node that this plugin call targets. Fails if the options are incomplete or contradictory.
    pub fn of(nodes: &Nodes, at: &CallContext<'_>) -> Result<Option<Self>, Diagnostics> {
        if nodes.extra.is_copy {
            return Ok(None);
        }
        let (file, token): (FileOptions, TokenOptions) = (at.options()?, at.options()?);
        let node = nodes.name(&at.call.subject);
        let lacks = |given: &str, missing: &str| {
            let message = format!("{node} has `{given}`, but no `{missing}`");
            refuse_with(
                CODE,
                &format!("/{given}"),
                message,
                "set both options; see docs/guides/external-keys.md",
            )
        };
        let (given, source) = match (file.key_file_name, token.key_label) {
            (None, None) if file.public_key.is_none() => return Ok(None),
            (None, None) => return Err(lacks("publicKey", "keyFileName` or `keyLabel")),
            (Some(_), Some(_)) => {
                let message = format!("{node} has both `keyFileName` and `keyLabel`");
                return Err(refuse_with(
                    CODE,
                    "/keyLabel",
                    message,
                    "remove one of them; `rotate` takes an empty value for that",
                ));
            }
            (Some(name), None) => {
                let class = file
                    .secret_provider_class
                    .ok_or_else(|| lacks("keyFileName", "secretProviderClass"))?;
                ("keyFileName", Source::File { class, name })
            }
            (None, Some(label)) => {
                let library = token
                    .pkcs11_library
                    .ok_or_else(|| lacks("keyLabel", "pkcs11Library"))?;
                let pin_secret = token
                    .pkcs11_pin_secret
                    .ok_or_else(|| lacks("keyLabel", "pkcs11PinSecret"))?;
                (
                    "keyLabel",
                    Source::Token {
                        library,
                        slot: token.pkcs11_slot,
                        label,
                        pin_secret,
                    },
                )
            }
        };
        let text = file.public_key.ok_or_else(|| lacks(given, "publicKey"))?;
        let digits = text.strip_prefix("0x").unwrap_or(&text);
        let digits = digits
            .strip_prefix("04")
            .filter(|rest| rest.len() == 128)
            .unwrap_or(digits);
        if digits.len() != 128 {
            let hint = if digits.len() == 64 {
                "this looks like a private key; remove it from your files and your shell history"
            } else {
                ENODE_HINT
            };
            let message = format!(
                "`publicKey` of {node} has {} characters; expected 128 hex digits",
                digits.len()
            );
            return Err(refuse_with(CODE, "/publicKey", message, hint));
        }
        let id = digits.parse().map_err(|_| {
            let message = format!("`publicKey` of {node} is not a point on the curve secp256k1");
            refuse_with(CODE, "/publicKey", message, ENODE_HINT)
        })?;
        Ok(Some(Self { id, source }))
    }

    /// Like [`Self::of`], for the `provision` phase. The parameter `stored` holds the public key that the chain has stored, or `None` for a
    /// new node. Only `rotate` may change that key.
    pub fn provision(
        nodes: &Nodes,
        at: &CallContext<'_>,
        stored: Option<&str>,
    ) -> Result<Option<Self>, Diagnostics> {
        let Some(key) = Self::of(nodes, at)? else {
            return Ok(None);
        };
        let node = nodes.name(&at.call.subject);
        match stored {
            Some(stored) if stored != key.id.to_string() => {
                let hint = format!(
                    "set `publicKey` to {stored}; to replace the node's key instead, see: kubectl chain rotate --help"
                );
                Err(refuse_with(
                    CODE,
                    "/publicKey",
                    format!("`publicKey` differs from the key of {node}"),
                    hint,
                ))
            }
            None if at.options::<Value>()?.get("nodeKey").is_some() => {
                let message = format!("{node} has both `nodeKey` and `publicKey`");
                Err(refuse_with(
                    CODE,
                    "/nodeKey",
                    message,
                    "remove `nodeKey`, so that the private key stays outside Kubernetes",
                ))
            }
            _ => Ok(Some(key)),
        }
    }

    /// Returns the Besu arguments for a key in a PKCS#11 token. Returns no arguments if the key is in a file.
    pub fn token_arguments(&self) -> Vec<String> {
        let Source::Token { label, .. } = &self.source else {
            return Vec::new();
        };
        vec![
            "--security-module=hsm".to_owned(),
            format!("--plugin-hsm-config-path={FOLDER}/pkcs11.cfg"),
            format!("--plugin-hsm-password-path={SOURCE_FOLDER}/pin"),
            format!("--plugin-hsm-key-alias={label}"),
        ]
    }

    /// Mounts the key source into the container `client`, and runs the key script before the container's command.
    pub fn add_to(
        &self,
        pod: RenderedBuilder,
        client: &mut Value,
        at: &CallContext<'_>,
    ) -> RenderedBuilder {
        let (volume, variables) = match &self.source {
            Source::File { class, name } => (
                json!({"name": "node-key-source", "csi": {"driver": DRIVER, "readOnly": true, "volumeAttributes": {"secretProviderClass": class}}}),
                vec![("CHAIN_KEY_FILE", name.clone())],
            ),
            Source::Token {
                library,
                slot,
                label,
                pin_secret,
            } => (
                json!({"name": "node-key-source", "secret": {"secretName": pin_secret, "items": [{"key": "pin", "path": "pin"}]}}),
                vec![
                    ("CHAIN_KEY_LABEL", label.clone()),
                    ("CHAIN_KEY_LIBRARY", library.clone()),
                    (
                        "CHAIN_KEY_SLOT",
                        slot.map_or("slotListIndex = 0".to_owned(), |slot| {
                            format!("slot = {slot}")
                        }),
                    ),
                ],
            ),
        };
        let container = client
            .get("name")
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned();
        let variables = variables
            .into_iter()
            .map(|(name, value)| json!({"name": name, "value": value}));
        let mounts = [
            json!({"name": "node-key", "mountPath": FOLDER}),
            json!({"name": "node-key-source", "mountPath": SOURCE_FOLDER, "readOnly": true}),
        ];
        for (field, first) in [
            ("command", vec![json!("sh"), json!(SCRIPT_PATH)]),
            ("env", variables.collect()),
            ("volumeMounts", mounts.to_vec()),
        ] {
            if let Some(Value::Array(items)) = client
                .as_object_mut()
                .map(|fields| fields.entry(field).or_insert(json!([])))
            {
                items.splice(..0, first);
            }
        }
        let memory =
            json!({"name": "node-key", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}});
        pod.pod(&json!({"spec": {"volumes": [memory, volume]}}))
            .file(SCRIPT, pod_script::include!("external_key/key.sh"))
            .bind(
                &container,
                SCRIPT_PATH,
                at.own(SCRIPT),
                Delivery::Mounted,
                Change::Roll,
            )
    }
}

/// Warns if the options specify an external key store, but a new node's private key is stored in a Secret anyway. That happens if the node
/// lacks the option `publicKey`.
pub fn stored_key_warning(nodes: &Nodes, at: &CallContext<'_>) -> Option<Diagnostic> {
    let (file, token): (FileOptions, TokenOptions) = (at.options().ok()?, at.options().ok()?);
    (file.public_key.is_none()
        && (file.secret_provider_class.is_some() || token.pkcs11_library.is_some()))
    .then(|| {
        let node = nodes.name(&at.call.subject);
        warning(
            CODE,
            "",
            format!("{node} has no `publicKey`, so its private key is stored in a Secret"),
        )
    })
}

/// Fails if two nodes in one cluster use the same key file or the same key label. Both nodes would run with the same identity.
pub fn check_distinct(nodes: &Nodes, at: &CallContext<'_>) -> Result<(), Diagnostics> {
    let mut users = BTreeMap::new();
    for node in nodes.own() {
        let facts: Facts = known(at.host, &node.id, CLIENT).unwrap_or_default();
        for Location { location, .. } in facts.external_keys.into_values() {
            if let Some(other) = users.insert((&node.cluster, location.clone()), &node.name) {
                let message = format!("{other} and {} both use {location}", node.name);
                return Err(refuse_with(CODE, "", message, "give each node its own key"));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
#[cfg(unix)]
mod tests;
