//! Plugins that are given as `.wasm` files.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::Progress;
use crate::event::stored::StoredEvent;
use chain_render::Resolved;
use chain_render::resolve::outside;
use chain_runtime::Plugin;
use chain_runtime::installed::{InstalledPlugin, InstalledPlugins};

/// Warns about each of the chain's plugin files that overrides a built-in plugin.
pub(crate) fn warn_of_overrides(resolved: &Resolved, progress: &Progress) {
    for plugin in files(resolved).filter(|plugin| plugin.replaces.is_some()) {
        let (path, plugin) = (&plugin.origin, plugin.name());
        progress.emit(StoredEvent::BuiltInOverridden { plugin, path });
    }
}

/// Saves a copy of each of the chain's plugin files, so that later commands do not need the file's path. Warns if a copy cannot be written.
pub(crate) fn keep_copies(resolved: &Resolved, progress: &Progress) {
    // Save no copies if the user has no home directory. Such a user must pass the plugin's path to every command.
    let Ok(installed) = InstalledPlugins::of_user() else {
        return;
    };
    let mut seen = BTreeSet::new();
    for plugin in files(resolved).filter(|plugin| seen.insert(&plugin.digest)) {
        if let Ok(Some(component)) = plugin.component()
            && let Err(error) = &installed
                .kept()
                .add(&component, &InstalledPlugin::new(plugin, "", ""))
        {
            let path = &plugin.origin;
            progress.emit(StoredEvent::PluginNotCopied { path, error });
        }
    }
}

fn files(resolved: &Resolved) -> impl Iterator<Item = &Plugin> {
    let plugins = outside::plugins(resolved).map(Arc::as_ref);
    plugins.filter(|plugin| plugin.is_from_file())
}
