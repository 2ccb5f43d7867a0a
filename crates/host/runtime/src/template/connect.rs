//! The section `connect` of `plugin.yaml`, which defines the hook `connect`.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Operation, Port};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::keys::Key;

/// What `kubectl chain connect` shows for the plugin.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Connect {
    endpoints: BTreeMap<String, Endpoint>,
    pub variables: BTreeMap<String, Value>,
    /// The environment variables that hold credentials. Maps each variable's name to the name of a key in the `keys` section of
    /// `plugin.yaml`. That key is the variable's value.
    credentials: BTreeMap<String, String>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Endpoint {
    port: String,
    #[serde(default)]
    scheme: String,
    local_port: Option<u16>,
}

impl Connect {
    /// Returns the `connect` hook, or `None` if the section is empty. On failure, returns the name of the invalid field and a message.
    pub fn operation(
        &self,
        ports: &[Port],
        keys: &BTreeMap<String, Key>,
    ) -> Result<Option<Operation>, (&'static str, String)> {
        for Endpoint { port, .. } in self.endpoints.values() {
            if ports.iter().all(|declared| declared.name != *port) {
                return Err(("endpoints", format!("`{port:.80}` is not in `ports`")));
            }
        }
        for name in self.credentials.values() {
            if !keys.get(name).is_some_and(Key::is_text) {
                let message = format!("`{name:.80}` is not in `keys`, or has the encoding `raw`");
                return Err(("credentials", message));
            }
        }
        let is_empty =
            self.endpoints.is_empty() && self.variables.is_empty() && self.credentials.is_empty();
        Ok((!is_empty).then(|| Operation {
            name: "connect".to_owned(),
            summary: "show how applications connect".to_owned(),
            hook: "connect".to_owned(),
            secrets: self.credentials.values().cloned().collect(),
            ..Operation::default()
        }))
    }
}
