//! The flag `--plugin`.

use std::path::PathBuf;

use chain_runtime::{Catalog, PluginError};
use clap::Args;

/// The plugins that a command loads from files.
#[derive(Debug, Clone, Default, Args)]
pub struct PluginFiles {
    /// Load a plugin from a .wasm file; may be repeated
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<PathBuf>,
}

impl PluginFiles {
    /// Loads the plugins. Fails if a file is not a plugin.
    pub fn add_to(&self, catalog: &mut Catalog) -> Result<(), PluginError> {
        catalog.add_files(&self.plugins)
    }
}
