//! A placeholder stands in for an add-on in commands that do not need the add-on's code, such as `stop` and `backup`.
//!
//! A placeholder describes the pods and settings that the chain has recorded for the add-on. It has no operations or permissions.

use std::collections::BTreeMap;

use chain_model::addon::owner_of_id;
use chain_model::spec::{ChainSpec, OutsidePlugin};
use chain_model::state::head::name_of_id;
use chain_model::state::{Head, Revision};
use serde_json::{Value, json};

use crate::Plugin;
use crate::addon::{ANY_STACK, ROLE};
use chain_plugin_sdk::descriptor::{Descriptor, Image, Phase, Volume};

/// Creates a placeholder plugin, which has no code, for a plugin build of a stored chain. Returns `None` unless the chain uses that build
/// as an add-on.
pub fn of(
    build: &OutsidePlugin,
    spec: &ChainSpec,
    head: &Head,
    revision: &Revision,
) -> Option<Plugin> {
    let entries = || {
        spec.addons
            .iter()
            .filter(|entry| entry.plugin.as_ref() == Some(&build.name))
    };
    let name = entries().next()?.name.as_deref()?;
    let (mut kinds, mut pods, mut volumes) = (Vec::new(), Vec::new(), Vec::new());
    for (id, record) in head
        .subjects
        .iter()
        .filter(|(id, _)| owner_of_id(id) == Some(name))
    {
        let workload = format!("{}-{}", head.chain, name_of_id(id));
        kinds.extend((!record.retired).then(|| record.kind.clone()));
        if let Some(object) = revision
            .inventory
            .iter()
            .find(|object| record.pod && object.group == "apps" && object.name == workload)
        {
            pods.push(record.kind.clone());
            volumes.extend((object.kind == "StatefulSet").then(|| Volume {
                name: "data".to_owned(),
                kinds: vec![record.kind.clone()],
                ..Volume::default()
            }));
        }
    }
    let options: BTreeMap<_, Value> = entries()
        .flat_map(|entry| entry.options.keys())
        .map(|name| (name, json!({})))
        .collect();
    let images = entries().flat_map(|entry| {
        entry
            .images
            .keys()
            .map(String::as_str)
            .chain(entry.image.as_ref().map(|_| name))
    });
    let descriptor = Descriptor {
        name: build.name.clone(),
        version: build.version.clone().unwrap_or_default(),
        stack: ANY_STACK.to_owned(),
        role: ROLE.to_owned(),
        on: [(Phase::Provision, kinds), (Phase::Render, pods)].into(),
        volumes,
        options: json!({"properties": options}),
        container: name.to_owned(),
        images: images
            .map(|name| Image {
                name: name.to_owned(),
                default: String::new(),
            })
            .collect(),
        ..Descriptor::default()
    };
    Some(Plugin::placeholder(descriptor, build.digest.clone()?))
}
