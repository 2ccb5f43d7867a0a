//! `kubectl chain plugin build`: a crate, or a component from another language, becomes a plugin.

use std::path::PathBuf;

use chain_authoring::build::{Built, build};
use clap::Args;

use crate::ui::Printer;

/// Build a plugin crate into a .wasm file
///
/// You can also pass a .wasm component written in another language. The command
/// checks it against the plugin contract and embeds its descriptor.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Build the plugin crate in the current directory
  kubectl chain plugin build

  # Build several crates of a workspace into one directory
  kubectl chain plugin build ./talker ./chorus --out ./plugins

  # Convert a component from another toolchain into a plugin, in place
  kubectl chain plugin build ./gauge.wasm")]
pub struct Build {
    /// Crate directories, Cargo.toml files or .wasm files (default: .)
    #[arg(value_name = "CRATE")]
    pub crates: Vec<PathBuf>,
    /// Output directory for the .wasm files (default: .)
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
}

impl Build {
    /// Builds them.
    pub fn run(self, printer: &Printer) -> anyhow::Result<bool> {
        let named = if self.crates.is_empty() {
            vec![PathBuf::from(".")]
        } else {
            self.crates
        };
        let out = self.out.unwrap_or_else(|| PathBuf::from("."));
        for built in build(named, &out)? {
            let Built { path, size, digest } = built?;
            printer.line(&format!(
                "{} built ({} kB, {digest})",
                path.display(),
                size / 1000
            ))?;
        }
        Ok(true)
    }
}
