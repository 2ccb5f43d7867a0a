//! Plugins that a command gets as `.wasm` files.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use crate::ui::{Message, Printer};
use chain_render::Resolved;
use chain_render::resolve::outside;
use chain_runtime::Plugin;
use chain_runtime::installed::{InstalledPlugin, InstalledPlugins};

/// Warns about each file of a chain that takes precedence over a built-in plugin, once per command.
pub fn warn_of_overrides(resolved: &Resolved, printer: &Printer) {
    static WARNED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut warned = WARNED.lock().unwrap_or_else(PoisonError::into_inner);
    for plugin in files(resolved).filter(|plugin| plugin.replaces.is_some()) {
        let (path, name) = (&plugin.origin, plugin.name());
        if warned.insert(name.to_owned()) {
            printer.warning(&format!(
                "{path} takes precedence over the built-in plugin `{name}`"
            ));
        }
    }
}

/// Keeps a copy of each file of a chain, so that later commands do not need its path. Warns if a copy cannot be written.
pub fn keep_copies(resolved: &Resolved, printer: &Printer) {
    // A user without a home directory has no place for copies, and passes the paths each time.
    let Ok(installed) = InstalledPlugins::of_user() else {
        return;
    };
    let mut seen = BTreeSet::new();
    for plugin in files(resolved).filter(|plugin| seen.insert(&plugin.digest)) {
        if let Ok(Some(component)) = plugin.component()
            && let Err(error) = installed
                .kept()
                .add(&component, &InstalledPlugin::new(plugin, "", ""))
        {
            let hint = format!("do not delete {}: later commands need it", plugin.origin);
            printer.message(&Message::from_error(&error).as_warning().hint(Some(hint)));
        }
    }
}

fn files(resolved: &Resolved) -> impl Iterator<Item = &Plugin> {
    let plugins = outside::plugins(resolved).map(Arc::as_ref);
    plugins.filter(|plugin| plugin.is_from_file())
}
