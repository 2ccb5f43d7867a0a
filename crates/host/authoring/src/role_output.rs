//! Reads what the plugin of one role produced in a sample chain.

use std::collections::BTreeMap;

use chain_model::object::list;
use chain_render::resolve::split_key;
use chain_render::run::{Outcome, RenderedPart};
use chain_runtime::contract::{Binding, Place, Source, Target};
use serde_json::Value;

/// The output of one role.
#[derive(Clone, Copy)]
pub(crate) struct RoleOutput<'a> {
    outcome: &'a Outcome,
    role: &'a str,
}

impl<'a> RoleOutput<'a> {
    pub fn new(outcome: &'a Outcome, role: &'a str) -> Self {
        Self { outcome, role }
    }

    fn parts(self) -> impl Iterator<Item = &'a RenderedPart> {
        self.outcome.parts.iter().filter(move |part| {
            let service = self.outcome.services.get(part.service);
            service.is_some_and(|service| service.role == self.role)
        })
    }

    pub fn bindings(self) -> impl Iterator<Item = &'a Binding> {
        self.parts().flat_map(|part| &part.rendered.bindings)
    }

    /// Returns the containers and init containers, each with the ID of its subject.
    pub fn containers(self) -> Vec<(&'a str, Value)> {
        let mut containers = Vec::new();
        for part in self.parts() {
            for fragment in part
                .rendered
                .fragments
                .iter()
                .filter(|fragment| fragment.place == Place::Pod)
            {
                let pod: Value = serde_json::from_str(&fragment.body).unwrap_or_default();
                let lists = ["containers", "initContainers"].map(|key| list(&pod, &["spec", key]));
                containers.extend(
                    lists
                        .concat()
                        .into_iter()
                        .map(|container| (part.subject.as_str(), container)),
                );
            }
        }
        containers
    }

    /// Returns the persistent volumes that the role mounts, each with its first mount path.
    pub fn disks(self) -> BTreeMap<&'a str, &'a str> {
        let is_disk = |name: &str| {
            let services = self.outcome.services.iter();
            let mut volumes = services.flat_map(|service| &service.plugin.descriptor.volumes);
            volumes
                .any(|volume| volume.name == name && matches!(volume.medium.as_str(), "" | "disk"))
        };
        let mut disks = BTreeMap::new();
        for binding in self.bindings() {
            if let (Source::Volume((name, _)), Target::Path(path)) =
                (&binding.source, &binding.target)
                && is_disk(name)
            {
                disks.entry(name.as_str()).or_insert(path.as_str());
            }
        }
        disks
    }

    /// Returns the facts by subject and dotted name, such as `genesis.extraData`.
    pub fn facts(self) -> BTreeMap<(&'a str, String), &'a Value> {
        let mut facts = BTreeMap::new();
        for (subject, services) in &self.outcome.public.facts {
            let own = services
                .iter()
                .filter(|(key, _)| split_key(key).0 == self.role);
            let mut pending: Vec<_> = own.map(|(_, value)| (Vec::new(), value)).collect();
            while let Some((path, value)) = pending.pop() {
                if let Value::Object(fields) = value {
                    pending.extend(fields.iter().map(|(name, field)| {
                        ([path.as_slice(), &[name.as_str()]].concat(), field)
                    }));
                } else {
                    facts.insert((subject.as_str(), path.join(".")), value);
                }
            }
        }
        facts
    }
}

/// Returns the kind part of a subject ID, such as `node` for `node/node0`.
pub(crate) fn kind_of(subject: &str) -> &str {
    subject.split_once('/').map_or(subject, |(kind, _)| kind)
}
