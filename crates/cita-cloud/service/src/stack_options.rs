//! The options of the stack that the controllers read.

use chain_plugin_sdk::{Diagnostics, Topology, error};
use serde::Deserialize;

/// The options of the stack that a controller reads.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StackOptions {
    /// The address of the super admin, if the user provides one.
    pub super_admin: Option<String>,
}

impl StackOptions {
    /// Parses the stack's options from a topology.
    pub fn of(topology: &Topology) -> Result<Self, Diagnostics> {
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct Extra {
            options: Option<StackOptions>,
        }
        let extra: Extra = serde_json::from_str(&topology.extra).map_err(|fault| {
            let message = format!("invalid stack options: {fault}");
            vec![error("options", "", message)]
        })?;
        Ok(extra.options.unwrap_or_default())
    }
}
