//! Adds the add-ons to `ChainLayout`, the chain description from which the `manifest` module builds Kubernetes objects.

use serde_json::{Value, json};
use std::collections::BTreeMap;

use chain_plugin_sdk::connect::Answer;
use chain_runtime::addon::{CONNECT, CREDENTIALS, NODE_VOLUMES, SIDECAR, own_kinds};
use chain_runtime::contract::{Place, Rendered, Source};

use crate::expand::addon_subjects::ports_of;
use crate::manifest::input::{AddonLayout, ChainLayout, Owner, Part};
use crate::resolve::addons::requests;
use crate::resolve::{Resolved, ResolvedService};
use chain_runtime::addon::addon_of;
use chain_runtime::contract::Fragment;

/// Adds each add-on to `layout`, and makes its connection settings (`settings`) available for mounting into its pods.
pub(crate) fn add(
    layout: &mut ChainLayout,
    parts: &mut Vec<Part>,
    resolved: &Resolved,
    settings: &BTreeMap<String, Answer>,
) {
    for addon in resolved
        .services
        .iter()
        .filter(|service| service.is_addon())
    {
        let (name, plugin) = (&addon.instance, &addon.plugin.descriptor);
        let owner = crate::shape::owner(addon);
        let uses_node_volumes = rename_volumes(layout, parts, &owner);
        let own = || {
            layout
                .subjects
                .iter()
                .filter(|subject| addon_of(subject) == Some(name))
        };
        if addon.plugin.is_placeholder() {
            layout.is_partial = true;
            for subject in own().filter(|subject| subject.workload.is_some()) {
                let body = json!({"spec": {"containers": [{"name": "placeholder", "image": "placeholder"}]}}).to_string();
                let mut part = empty_part(&owner, &subject.id);
                part.rendered.fragments.push(Fragment {
                    place: Place::Pod,
                    body,
                });
                parts.push(part);
            }
        }
        let has_sidecars = parts.iter().any(|part| {
            part.owner == owner
                && changes_pod(part)
                && own().all(|subject| subject.id != part.subject)
        });
        let answer = settings.get(name);
        let endpoints = answer.iter().flat_map(|answer| &answer.endpoints);
        let by_kind = own_kinds(plugin)
            .into_iter()
            .map(|kind| (kind.to_owned(), ports_of(plugin, kind).cloned().collect()));
        layout.addons.push(AddonLayout {
            name: name.clone(),
            plugin: plugin.name.clone(),
            ports: by_kind.collect(),
            node_ports: endpoints.map(|endpoint| endpoint.port).collect(),
            expose: resolved
                .spec
                .addon(name)
                .map(|entry| entry.expose.clone())
                .unwrap_or_default(),
            clients_from: (resolved.stack.options.public.get("clientsFrom"))
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned(),
            options: addon.options.public.clone().into(),
            has_sidecars,
            permissions: permissions(addon, has_sidecars, uses_node_volumes),
        });
        if let Some(answer) = answer {
            let mut part = empty_part(&owner, "chain");
            part.rendered.files = crate::chain_update::addon_settings::files(answer);
            parts.push(part);
        }
    }
}

fn empty_part(owner: &Owner, subject: &str) -> Part {
    let rendered = Rendered {
        files: Vec::new(),
        bindings: Vec::new(),
        fragments: Vec::new(),
        claims: Vec::new(),
        notes: Vec::new(),
    };
    Part {
        owner: owner.clone(),
        subject: subject.to_owned(),
        rendered,
    }
}

fn changes_pod(part: &Part) -> bool {
    let mut fragments = part.rendered.fragments.iter();
    fragments.any(|fragment| matches!(fragment.place, Place::Pod))
}

/// Lists the permissions that the add-on needs. Each comes with a description for messages, such as "changing the pods of nodes".
fn permissions(
    addon: &ResolvedService,
    has_sidecars: bool,
    uses_node_volumes: bool,
) -> Vec<(&'static str, &'static str)> {
    let plugin = &addon.plugin.descriptor;
    let all = [
        (
            requests(plugin, CONNECT),
            CONNECT,
            "reading the connection settings",
        ),
        (
            requests(plugin, CREDENTIALS),
            CREDENTIALS,
            "using the credentials of applications",
        ),
        (has_sidecars, SIDECAR, "changing the pods of nodes"),
        (
            uses_node_volumes,
            NODE_VOLUMES,
            "mounting a volume that the add-on does not declare",
        ),
    ];
    let needed = all.into_iter().filter(|(is_needed, ..)| *is_needed);
    needed
        .map(|(_, permission, action)| (permission, action))
        .collect()
}

/// Prefixes the add-on's volume names with the add-on's name, because all plugins of a chain share one set of volume names. Returns
/// true if the add-on mounts a volume that it does not own, such as a node's data volume.
fn rename_volumes(layout: &mut ChainLayout, parts: &mut [Part], owner: &Owner) -> bool {
    let mut renamed = BTreeMap::new();
    let services = layout
        .services
        .iter_mut()
        .filter(|service| service.owner == *owner);
    for volume in services.flat_map(|service| &mut service.volumes) {
        let name = format!("{}-{}", owner.instance, volume.name);
        renamed.insert(std::mem::replace(&mut volume.name, name.clone()), name);
    }
    // Check whether another plugin already has a volume with one of the prefixed names. That counts as using the other plugin's volume.
    let others = layout
        .services
        .iter()
        .filter(|service| service.owner != *owner);
    let mut binds_others = others
        .flat_map(|service| &service.volumes)
        .any(|volume| renamed.values().any(|name| *name == volume.name));
    let own = parts.iter_mut().filter(|part| part.owner == *owner);
    for binding in own.flat_map(|part| &mut part.rendered.bindings) {
        if let Source::Volume((volume, _)) = &mut binding.source {
            match renamed.get(volume.as_str()) {
                Some(name) => volume.clone_from(name),
                None => binds_others = true,
            }
        }
    }
    binds_others
}
