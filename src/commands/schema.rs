//! `kubectl chain schema`: prints the JSON schema that editors use to complete and validate `chain.yaml`.

use std::path::PathBuf;

use clap::Args;

use super::Context;
use chain_render::chain_schema::chain_schema;

/// Print the JSON schema of chain.yaml
///
/// Editors use the schema to complete, describe and validate keys. The schema
/// includes the options of built-in and installed plugins.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Save the schema next to chain.yaml, and start chain.yaml with this line:
  # yaml-language-server: $schema=chain.schema.json
  kubectl chain schema > chain.schema.json

  # Include the options of your own plugin
  kubectl chain schema --plugin ./mine.wasm")]
pub struct Schema {
    /// Load a plugin from a .wasm file; may be repeated
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<PathBuf>,
}

impl Schema {
    /// Prints the schema.
    pub fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        context.engine.catalog.add_files(&self.plugins)?;
        let mut text = serde_json::to_string_pretty(&chain_schema(&context.engine.catalog))?;
        text.push('\n');
        context.printer.data(text.as_bytes())?;
        Ok(true)
    }
}
