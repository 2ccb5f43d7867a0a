//! Prefixes the connection settings of add-ons that use the same plugin, so that their names do not collide.

use chain_plugin_sdk::connect::{Answer, Arguments};

use crate::resolve::ResolvedService;

/// The prefix for an add-on's connection settings. If an earlier add-on uses the same plugin, the prefix is this add-on's name. The first
/// add-on gets no prefix.
pub(super) struct Prefix<'a>(Option<&'a str>);

impl<'a> Prefix<'a> {
    pub fn of(service: &'a ResolvedService, all: &[ResolvedService]) -> Self {
        let first = all
            .iter()
            .find(|other| other.plugin.name() == service.plugin.name());
        let is_later =
            service.is_addon() && first.is_some_and(|first| first.instance != service.instance);
        Self(is_later.then_some(service.instance.as_str()))
    }

    /// Returns the hook's arguments with the prefix removed from the port names, because the plugin knows only the plain names.
    pub fn arguments(&self, all: &Arguments) -> Arguments {
        let mut own = all.clone();
        if let Some(addon) = self.0 {
            let ports = all.local_ports.iter().filter_map(|(name, port)| {
                Some((
                    name.strip_prefix(addon)?.strip_prefix('.')?.to_owned(),
                    *port,
                ))
            });
            own.local_ports = ports.collect();
        }
        own
    }

    /// Prefixes the names of endpoints, variables and files.
    pub fn apply(&self, answer: &mut Answer) {
        let Some(addon) = self.0 else { return };
        for endpoint in &mut answer.endpoints {
            endpoint.name = format!("{addon}.{}", endpoint.name);
        }
        for file in &mut answer.files {
            file.path = format!("{addon}/{}", file.path);
        }
        let uppercase = addon.to_ascii_uppercase().replace('-', "_");
        for variable in &mut answer.variables {
            variable.name = format!("{uppercase}_{}", variable.name);
            if variable.path {
                variable.value = format!("{addon}/{}", variable.value);
            }
        }
    }
}
