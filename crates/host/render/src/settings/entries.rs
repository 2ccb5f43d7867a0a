//! Edits the options and images of the stack, the services and the add-ons in a spec.

use std::collections::BTreeMap;

use chain_model::spec::{ChainSpec, Service, Services};
use chain_runtime::flags::kebab;
use serde_json::{Map, Value, json};

use crate::resolve::{STACK_ROLE, service_key, split_key};

/// The settings of one plugin.
pub struct Entry<'a> {
    /// The service key, which is `ROLE` or `ROLE/INSTANCE`.
    pub key: String,
    pub plugin: Option<&'a str>,
    pub options: &'a mut Map<String, Value>,
    pub image: &'a mut Option<String>,
    pub images: &'a mut BTreeMap<String, String>,
}

impl Entry<'_> {
    /// Removes each option and image for which `is_selected` returns true. The callback receives the setting's path, such as
    /// `options/NAME`, and its value.
    pub(crate) fn remove_if(&mut self, mut is_selected: impl FnMut(&str, &Value) -> bool) {
        self.options
            .retain(|name, value| !is_selected(&format!("options/{name}"), value));
        self.image
            .take_if(|image| is_selected("image", &json!(image)));
        self.images
            .retain(|name, image| !is_selected(&format!("images/{name}"), &json!(image)));
    }
}

/// Calls `change` with the settings of each plugin in the spec. Calls it twice for the stack plugin: once with the options and once with
/// the images.
pub fn edit(spec: &mut ChainSpec, mut change: impl FnMut(Entry<'_>)) {
    change(Entry {
        key: STACK_ROLE.to_owned(),
        plugin: None,
        options: &mut spec.options,
        image: &mut None,
        images: &mut BTreeMap::new(),
    });
    for (role, services) in &mut spec.services {
        let services = match services {
            Services::Name(_) => continue,
            Services::One(service) => std::slice::from_mut(&mut **service),
            Services::Many(services) => services,
        };
        for Service {
            name,
            plugin,
            options,
            image,
            images,
            ..
        } in services
        {
            let key = service_key(role, name.as_ref().unwrap_or(role));
            change(Entry {
                key,
                plugin: plugin.as_deref(),
                options,
                image,
                images,
            });
        }
    }
    for addon in &mut spec.addons {
        let key = service_key(
            chain_runtime::addon::ROLE,
            &addon.name_with(addon.plugin().unwrap_or_default()),
        );
        change(Entry {
            key,
            plugin: addon.plugin.as_deref(),
            options: &mut addon.options,
            image: &mut addon.image,
            images: &mut addon.images,
        });
    }
}

/// Removes `NAME.OPTION`, `NAME.image` or `NAME.images.KEY`, where `NAME` is `stack`, a role, an instance or an add-on. Returns
/// whether the spec had the setting.
pub fn unset(spec: &mut ChainSpec, setting: &str) -> bool {
    let mut was_set = false;
    edit(spec, |mut entry| {
        let name = split_key(&entry.key).1.to_owned();
        entry.remove_if(|path, _| {
            let is_named = kebab(setting)
                == kebab(&format!(
                    "{name}.{}",
                    path.trim_start_matches("options/").replace('/', ".")
                ));
            was_set |= is_named;
            is_named
        });
    });
    was_set
}
