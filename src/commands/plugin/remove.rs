//! `kubectl chain plugin remove`: uninstalls plugins.

use anyhow::ensure;
use clap::Args;

use crate::commands::Context;
use chain_diagnostic::{diagnostic, suggest, text};
use chain_runtime::installed::{InstalledError, InstalledPlugins};

/// Remove installed plugins and their kept builds
///
/// Chains that use a removed build continue to run. To change such a chain, you
/// must install the build again.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Remove a plugin and all its builds
  kubectl chain plugin remove storage_example

  # Remove one kept build by its digest prefix
  kubectl chain plugin remove storage_example@sha256:2cf24dba5fb0")]
pub struct Remove {
    /// Plugins to remove, or individual kept builds as NAME@DIGEST
    #[arg(value_name = "NAME", required = true)]
    pub installed: Vec<String>,
}

impl Remove {
    /// Removes the given plugins, or the given locally stored builds.
    pub fn run(self, context: &Context) -> anyhow::Result<bool> {
        let plugins = InstalledPlugins::of_user()?;
        for argument in &self.installed {
            let (name, digest) = argument.split_once('@').unwrap_or((argument.as_str(), ""));
            let mut builds = plugins.kept().all()?;
            builds.retain(|build| build.name() == name && build.digest.starts_with(digest));
            if argument.contains('@') {
                ensure!(
                    builds.len() == 1 && !digest.is_empty(),
                    diagnostic!("`{argument}` does not identify one kept build").hint(text!(
                        "to list the kept builds, run: {}",
                        suggest!("plugin", "list", "--kept")
                    ))
                );
            } else if let Err(error) = plugins.remove(name) {
                // Accept a plugin that is not installed if it has stored builds. Such builds exist when the user has passed the plugin as a
                // file path.
                if builds.is_empty() || !matches!(error, InstalledError::Unknown { .. }) {
                    return Err(error.into());
                }
            }
            for build in &builds {
                plugins.kept().remove(&build.digest)?;
            }
            context.printer.line(format!("plugin/{argument} removed"))?;
            let plugin = context.engine.catalog.known(argument).ok();
            if plugin.is_some_and(|plugin| plugin.replaces.is_some()) {
                let text = format!("{name} now refers to the built-in plugin again");
                context.printer.note(&text);
            }
        }
        Ok(true)
    }
}
