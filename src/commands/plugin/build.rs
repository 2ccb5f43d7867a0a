//! `kubectl chain plugin build`: a crate, or a component from another language, becomes a plugin.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use chain_plugin_toolchain::{component, guest};
use clap::Args;

use crate::ui::Printer;
use chain_runtime::{Plugin, is_file_name};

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
        let is_component = |path: &PathBuf| path.to_str().is_some_and(is_file_name);
        let (components, crates): (Vec<PathBuf>, Vec<PathBuf>) =
            named.into_iter().partition(is_component);
        let guests = crates
            .iter()
            .map(|manifest| guest::find(manifest))
            .collect::<Result<Vec<_>, _>>()?;
        let modules = guest::build(&guests, None)?;
        std::fs::create_dir_all(&out)
            .with_context(|| format!("cannot create {}", out.display()))?;
        for (guest, module) in guests.iter().zip(&modules) {
            let built = component::componentize(&guest.package, &read(module)?)?;
            let path = out.join(format!("{}.wasm", guest.package));
            write(&path, built, printer)?;
        }
        for path in &components {
            let name = path.file_name().unwrap_or_default();
            let built = component::stamp(&name.to_string_lossy(), &read(path)?)?;
            write(&out.join(name), built, printer)?;
        }
        Ok(true)
    }
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))
}

/// Writes a plugin, unless a host would not take it.
fn write(path: &Path, built: Vec<u8>, printer: &Printer) -> anyhow::Result<()> {
    let shown = path.display();
    let plugin = Plugin::from_component(&shown.to_string(), built.clone())?;
    if plugin.descriptor.name.is_empty() {
        bail!("{shown}: the plugin descriptor has no name");
    }
    std::fs::write(path, &built).with_context(|| format!("cannot write {shown}"))?;
    printer.line(&format!(
        "{shown} built ({} kB, {})",
        built.len() / 1000,
        plugin.digest
    ))?;
    Ok(())
}
