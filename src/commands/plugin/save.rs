//! `kubectl chain plugin save`: packs installed plugins into one archive for air-gapped sites.

use std::fs::File;
use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;

use crate::commands::Context;
use chain_registry::source::Source;
use chain_runtime::Plugin;
use chain_runtime::installed::{InstalledPlugins, archive};

/// Save installed plugins to an archive for offline installation
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Save two plugins
  kubectl chain plugin save plugins.tgz storage_example kms_example

  # Save all installed plugins
  kubectl chain plugin save plugins.tgz")]
pub struct Save {
    /// Archive to write
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Plugins to save (default: all installed plugins)
    #[arg(value_name = "NAME")]
    pub installed: Vec<String>,
}

impl Save {
    /// Writes the archive.
    pub fn run(self, context: &Context) -> anyhow::Result<bool> {
        let plugins = InstalledPlugins::of_user()?;
        let wanted = if self.installed.is_empty() {
            plugins.all()?
        } else {
            let found = self.installed.iter().map(|name| plugins.find(name));
            found.collect::<Result<_, _>>()?
        };
        let mut packed = Vec::new();
        for mut plugin in wanted {
            let path = plugins.component(&plugin);
            let component = Plugin::installed(plugin.clone(), path)?
                .component()?
                .unwrap_or_default()
                .into_owned();
            // A local path is meaningless on another computer.
            if matches!(Source::parse(&plugin.source), Ok(Source::File(_))) {
                plugin.source.clear();
            }
            packed.push((plugin, component));
        }
        let refuse = || format!("cannot write {}", self.file.display());
        // Write to a temporary file and rename it, so that a partial archive is never visible.
        let name = format!("{}.{}.tmp", self.file.display(), std::process::id());
        let written = File::create(&name)
            .and_then(|file| archive::write(file, &packed))
            .and_then(|()| std::fs::rename(&name, &self.file));
        if written.is_err() {
            let _ = std::fs::remove_file(&name);
        }
        written.with_context(refuse)?;
        let names: Vec<&str> = packed.iter().map(|(plugin, _)| plugin.name()).collect();
        context
            .printer
            .line(&format!("{} written", self.file.display()))?;
        let packed = format!("the archive contains {}", names.join(", "));
        context.printer.note(&packed);
        Ok(true)
    }
}
