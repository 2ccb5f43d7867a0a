//! `kubectl chain schema`: prints the JSON schema that editors use to complete and validate `chain.yaml`.

use clap::Args;

use super::Context;
use crate::cli::plugin_files::PluginFiles;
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
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

impl Schema {
    /// Prints the schema.
    pub fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let mut text = serde_json::to_string_pretty(&chain_schema(&context.engine.catalog))?;
        text.push('\n');
        context.printer.data(text.as_bytes())?;
        Ok(true)
    }
}
