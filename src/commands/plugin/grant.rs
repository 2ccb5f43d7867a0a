//! `kubectl chain plugin grant`: grants a permission to one build of a plugin.

use clap::Args;

use crate::commands::Context;
use chain_engine::grants;

/// Grant a permission to a plugin, for the current user only
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Allow this build of a plugin to use hostPath volumes
  kubectl chain plugin grant ./storage_example.wasm hostPath")]
pub struct Grant {
    /// Plugin name or .wasm file; the grant applies to this build and its updates
    pub plugin: String,
    /// Permission to grant, as shown in the error message
    pub permission: String,
}

impl Grant {
    /// Grants the permission and saves it.
    pub fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let plugin = context.engine.catalog.find(&self.plugin)?;
        let path = grants::add(&plugin, [self.permission.clone()])?;
        context.printer.line(format!(
            "plugin/{} granted {}",
            plugin.name(),
            grants::describe(&self.permission)
        ))?;
        context.printer.note(format!("saved in {}", path.display()));
        Ok(true)
    }
}
