//! `kubectl chain plugin load`: installs the plugins of an archive.

use std::fs::File;
use std::path::PathBuf;

use anyhow::{Context as _, bail};
use clap::Args;

use super::installer::{Consent, Installer};
use crate::commands::Context;
use chain_registry::FetchedPlugin;
use chain_registry::source::Source;
use chain_runtime::Plugin;
use chain_runtime::installed::archive;

/// Install plugins from an archive created by `plugin save`
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  kubectl chain plugin load plugins.tgz

  # Also grant a permission to one of the plugins
  kubectl chain plugin load plugins.tgz --grant storage_example=hostPath")]
pub struct Load {
    /// Archive to read
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub consent: Consent,
}

impl Load {
    /// Installs each plugin in the archive.
    pub fn run(self, context: &Context) -> anyhow::Result<bool> {
        let path = self.file.display();
        let file = File::open(&self.file).with_context(|| format!("cannot read {path}"))?;
        let packed = archive::read(file)
            .with_context(|| format!("{path} is not an archive from the `plugin save` command"))?;
        if packed.is_empty() {
            bail!("{path} contains no plugins");
        }
        let installer = Installer::new(context, &self.consent)?;
        for (component, origin) in packed {
            let plugin = Plugin::from_component(&path.to_string(), component)?;
            let fetched = FetchedPlugin::new(plugin, elsewhere(origin.address));
            installer.install(&fetched, &elsewhere(origin.source))?;
        }
        Ok(true)
    }
}

/// Returns a plugin's source from an archive if the source is remote, and discards a local path. A local path would let the archive's
/// author choose which file is read on this computer.
fn elsewhere(source: String) -> String {
    match Source::parse(&source) {
        Ok(Source::Web(_) | Source::Oci(_) | Source::Index(_)) => source,
        Ok(Source::File(_)) | Err(_) => String::new(),
    }
}
