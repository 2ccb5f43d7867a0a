//! `kubectl chain plugin save`: packs installed plugins into one archive for air-gapped sites.

use std::path::PathBuf;

use anyhow::Context as _;
use chain_commands::backup::TargetFile;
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
    pub fn run(self, context: &mut Context) -> anyhow::Result<bool> {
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
        let mut file = TargetFile::open(&self.file, context.output_stream(&self.file, true)?)?;
        archive::write(&mut file, &packed).with_context(refuse)?;
        file.commit()?;
        let names: Vec<&str> = packed.iter().map(|(plugin, _)| plugin.name()).collect();
        context
            .printer
            .line(format!("{} written", self.file.display()))?;
        let packed = format!("the archive contains {}", names.join(", "));
        context.printer.note(&packed);
        Ok(true)
    }
}
