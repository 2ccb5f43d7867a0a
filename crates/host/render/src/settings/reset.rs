//! Removes the settings of a replaced plugin from a stored spec.

use std::collections::BTreeMap;

use chain_model::spec::{ChainSpec, Nodes};
use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::Catalog;
use serde_json::Value;

use super::default_of;
use super::entries::{self, Entry};
use crate::options::{PREVIOUS_DEFAULT, is_fixed};
use crate::resolve::split_key;

/// Removes old settings from `spec` when a service switches to a different plugin, so that the new plugin starts with its own defaults.
/// `stored` is the spec before the switch.
///
/// If both plugins have the same option, the value is kept when the option is immutable or the user has changed it. Returns a warning for
/// each removed setting that was not a default.
pub fn reset_replaced(
    spec: &mut ChainSpec,
    mut stored: ChainSpec,
    catalog: &mut Catalog,
) -> Vec<String> {
    let mut before = BTreeMap::new();
    entries::edit(&mut stored, |entry| {
        before.insert(entry.key, entry.plugin.map(str::to_owned));
    });
    let prefix = stored.images.prefix.unwrap_or_default();
    let images = (
        prefix.as_str(),
        stored.release.as_deref().unwrap_or_default(),
    );
    let (mut replaced, mut warnings) = (BTreeMap::new(), Vec::new());
    let requested = spec.clone();
    entries::edit(spec, |entry| {
        if let Some(Some(old)) = before.get(&entry.key)
            && let Some(Ok(new)) = entry
                .plugin
                .filter(|new| new != old)
                .map(|new| catalog.find_for(&requested, new))
            && new.name() != old
        {
            // If the old plugin is no longer installed, use an empty descriptor, so that the user can still switch to the new plugin.
            let old = catalog
                .known(old)
                .map(|old| old.descriptor.clone())
                .unwrap_or_default();
            let key = entry.key.clone();
            warnings.extend(reset(entry, &old, &new.descriptor, images));
            replaced.insert(key, (old, new));
        }
    });
    if let Some(Nodes::List(nodes)) = &mut spec.nodes {
        for (key, service) in nodes.iter_mut().flat_map(|node| &mut node.services) {
            if let Some((old, new)) = replaced.get(key).filter(|_| service.plugin.is_none()) {
                let entry = Entry {
                    key: key.clone(),
                    plugin: None,
                    options: &mut service.options,
                    image: &mut service.image,
                    images: &mut service.images,
                };
                warnings.extend(reset(entry, old, &new.descriptor, images));
            }
        }
    }
    warnings.sort();
    warnings.dedup();
    warnings
}

fn option_schema<'a>(plugin: &'a Descriptor, path: &str) -> Option<&'a Value> {
    plugin
        .options
        .get("properties")?
        .get(path.strip_prefix("options/")?)
}

fn reset(
    mut entry: Entry<'_>,
    old: &Descriptor,
    new: &Descriptor,
    (image_prefix, release): (&str, &str),
) -> Vec<String> {
    let (name, mut warnings) = (split_key(&entry.key).1.to_owned(), Vec::new());
    entry.remove_if(|path, value| {
        let old_schema = option_schema(old, path).unwrap_or_default();
        // Check whether the value was a default of the old plugin. Compare with both the release-specific default and the general default,
        // because older specs store the general default of the main image for every release.
        let is_default = [release, ""]
            .iter()
            .any(|release| default_of(old, path, image_prefix, release).as_ref() == Some(value))
            || old_schema.get(PREVIOUS_DEFAULT) == Some(value);
        if let Some(schema) = option_schema(new, path) {
            return is_default && !is_fixed(schema) && !is_fixed(old_schema);
        }
        if !is_default {
            let setting = path.trim_start_matches("options/").replace('/', ".");
            warnings.push(format!(
                "removing {name}.{setting}, because it was not set for {}",
                new.name
            ));
        }
        true
    });
    warnings
}
