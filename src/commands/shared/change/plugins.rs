//! Third-party plugins in a change: `--accept-plugin`, `--locked`, and plugins that are given by path.

mod recorded;

use anyhow::bail;

use super::{Change, DryRun, Goal, Output};
use crate::commands::plugin::given_by_path;
use crate::ui::Printer;
use chain_model::spec::OutsidePlugin;
use chain_render::Resolved;

impl Change {
    /// Warns about files that override built-in plugins. If the change writes the chain, keeps a copy of each plugin file.
    pub(super) fn register_plugin_files(&self, resolved: &Resolved, printer: &Printer) {
        given_by_path::warn_of_overrides(resolved, printer);
        let only_prints = self.dry_run != DryRun::None || self.output == Some(Output::Spec);
        if matches!(self.goal, Goal::Apply) && !only_prints {
            given_by_path::keep_copies(resolved, printer);
        }
    }

    /// Refuses `--accept-plugin` for a plugin that the chain does not have, and with `--locked` plugins without a digest in `file`,
    /// the list of the chain's file.
    pub(super) fn check_plugins(
        &self,
        file: &[OutsidePlugin],
        resolved: &Resolved,
    ) -> anyhow::Result<()> {
        let services = || resolved.all().chain(resolved.overrides.values());
        for name in &self.accept_plugin {
            if !services().any(|service| service.plugin.name() == name) {
                bail!("--accept-plugin {name}: the chain does not use this plugin");
            }
        }
        let is_pinned = |plugin: &OutsidePlugin| {
            let mut pinned = file.iter().filter(|it| it.digest.is_some());
            pinned.any(|it| it.name == plugin.name)
        };
        let mut plugins = resolved.spec.plugins.iter();
        if let Some(plugin) = plugins.find(|it| self.locked && !is_pinned(it)) {
            let digest = plugin.digest.as_deref().unwrap_or_default();
            bail!(
                "--locked: the file does not pin a build of plugin `{0}`\nhint: under `spec`, add plugins: [{{name: {0}, digest: '{digest}'}}]",
                plugin.name
            );
        }
        Ok(())
    }
}
