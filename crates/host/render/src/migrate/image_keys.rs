//! Specs from 0.3.0 and earlier have both `image` and `images.CONTAINER-RELEASE`.

use crate::resolve::images::{merge_keys, variant};
use crate::resolve::service::place;
use crate::resolve::{Resolved, service_key};
use chain_model::object::text;
use chain_model::spec::Service;
use chain_model::state::Revision;
use chain_runtime::SharedPlugin;
use serde_json::{Value, json};

/// Converts an old revision that has both `image` and `images.CONTAINER-RELEASE`, so that only `image` remains. `find` returns a plugin by
/// its name.
pub fn migrate(revision: &mut Revision, find: impl Fn(&str) -> Option<SharedPlugin>) {
    let release = text(&revision.spec, &["release"]).to_owned();
    let roles = revision
        .spec
        .get_mut("services")
        .and_then(Value::as_object_mut);
    for (role, entries) in roles.into_iter().flatten() {
        let entries = match entries {
            Value::Array(entries) => entries.as_mut_slice(),
            entry => std::slice::from_mut(entry),
        };
        for stored in entries
            .iter_mut()
            .filter(|entry| entry.get("images").is_some())
        {
            let Some(plugin) = find(text(stored, &["plugin"])) else {
                continue;
            };
            let plugin = &plugin.descriptor;
            let (Some(variant), Ok(mut entry)) =
                (variant(plugin, &release), Service::deserialize(&*stored))
            else {
                continue;
            };
            let has_moved = merge_keys(&mut entry, plugin, &release, false);
            *stored = json!(entry);
            let key = service_key(role, entry.name.as_ref().unwrap_or(role));
            let place = |path: &str| place(&key, &plugin.name, path);
            if let Some(settings) = &mut revision.settings
                && let Some(setting) = settings.remove(&place(&format!("images/{}", variant.name)))
                && has_moved
            {
                settings.insert(place("image"), setting);
            }
        }
    }
}

/// Like [`migrate`], but looks up the plugins in `resolved`, and returns the converted revision.
pub fn migrated(mut revision: Revision, resolved: &Resolved) -> Revision {
    migrate(&mut revision, |name| {
        let mut plugins = resolved.services.iter().map(|service| &service.plugin);
        plugins.find(|plugin| plugin.name() == name).cloned()
    });
    revision
}
