//! Gives a plugin the user's settings for the main container of its service. A plugin needs them if its program also reads configuration
//! from environment variables.
//!
//! Set [`KEYWORD`] to `true` at the top level of the options schema. The options of each call then have a [`Container`] under that key.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The schema keyword with which a plugin requests the container settings. The host passes the settings in the options, under the same
/// name.
pub const KEYWORD: &str = "x-chain-container";

/// The warning code for a container setting that prevents a node from working. If a requested change causes this warning, the host refuses
/// the change. If an existing chain already has the setting, the host only warns, so that the user can still stop and back up the chain.
pub const INVALID_SETTING: &str = "invalid-setting";

/// The settings of the main container.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Container {
    /// The entries of `env`.
    pub env: Vec<Variable>,
    /// The memory limit in bytes, from the user or from the descriptor.
    pub memory_limit: Option<u64>,
}

/// An environment variable.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Variable {
    /// The variable's name.
    pub name: String,
    /// The value, unless it comes from `value_from`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub value: String,
    /// The source of the value, as in a Kubernetes container.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value_from: Option<Value>,
}

impl Variable {
    /// Returns the variable's literal value. Returns `None` if the value comes from `value_from`, for example from a Secret.
    pub fn text(&self) -> Option<&str> {
        self.value_from.is_none().then_some(&self.value)
    }
}
