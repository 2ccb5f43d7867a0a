//! `kubectl chain plugin build`: builds a crate, a folder of templates or a component into a plugin.

use std::path::PathBuf;

use chain_authoring::build::{Built, build};
use clap::Args;

use crate::commands::Context;

/// Build a plugin into a .wasm file
///
/// A Rust crate requires cargo. A folder with a plugin.yaml requires no tools.
///
/// You can also pass a .wasm component written in another language. The command
/// checks it against the plugin contract and embeds its descriptor.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Build the plugin in the current directory
  kubectl chain plugin build

  # Build several crates of a workspace into one directory
  kubectl chain plugin build ./talker ./chorus --out ./plugins

  # Convert a component from another toolchain into a plugin, in place
  kubectl chain plugin build ./gauge.wasm")]
pub struct Build {
    /// Plugin directories, Cargo.toml files or .wasm files (default: .)
    #[arg(value_name = "PATH")]
    pub crates: Vec<PathBuf>,
    /// Output directory for the .wasm files (default: .)
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
}

impl Build {
    /// Builds the plugins, and prints the path, size and digest of each.
    pub fn run(self, context: &Context) -> anyhow::Result<bool> {
        let named = if self.crates.is_empty() {
            vec![PathBuf::from(".")]
        } else {
            self.crates
        };
        let out = self.out.unwrap_or_else(|| PathBuf::from("."));
        let runtime = context.engine.runtime()?;
        for built in build(named, &out, &runtime)? {
            let Built { path, size, digest } = built?;
            context.printer.line(format!(
                "{} built ({} kB, {digest})",
                path.display(),
                size / 1000
            ))?;
        }
        Ok(true)
    }
}
