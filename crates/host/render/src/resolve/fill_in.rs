//! Prepares the spec for storage in a revision by adding defaults and removing secrets.

use std::collections::BTreeMap;

use serde_json::Map;

use super::{ResolvedService, STACK_ROLE};
use crate::options;
use chain_model::spec::{ChainSpec, Service, Services};

/// Writes every default into the spec, and removes every secret.
pub(super) fn fill_in(
    spec: &mut ChainSpec,
    stack: &ResolvedService,
    release: &str,
    services: &[ResolvedService],
    overrides: &BTreeMap<(usize, String), ResolvedService>,
) {
    spec.stack = Some(stack.plugin.descriptor.stack.clone());
    spec.release = Some(release.to_owned());
    spec.options = stack.options.public.clone();
    if spec.nodes.is_none() {
        spec.nodes = Some(chain_model::spec::Nodes::Count(3));
    }
    let mut roles: BTreeMap<String, Vec<Service>> = BTreeMap::new();
    let of_roles = services.iter().filter(|service| !service.is_addon());
    for service in std::iter::once(stack).chain(of_roles) {
        let of_stack = service.role == STACK_ROLE;
        if of_stack
            && service.images.is_empty()
            && service.resources.is_null()
            && service.env.is_empty()
        {
            continue;
        }
        let main = &service.plugin.descriptor.container;
        let image = service
            .images
            .iter()
            .find(|(name, _)| name == main)
            .map(|(_, image)| image.clone());
        roles
            .entry(service.role.clone())
            .or_default()
            .push(Service {
                name: (service.instance != service.role).then(|| service.instance.clone()),
                plugin: (!of_stack).then(|| service.plugin.name().to_owned()),
                options: if of_stack {
                    Map::new()
                } else {
                    service.options.public.clone()
                },
                image,
                images: service
                    .images
                    .iter()
                    .filter(|(name, _)| name != main)
                    .cloned()
                    .collect(),
                resources: service.resources.clone(),
                env: service.env.clone(),
            });
    }
    spec.services = roles
        .into_iter()
        .map(|(role, mut all)| match (all.pop(), all.is_empty()) {
            (Some(one), true) => (role, Services::One(Box::new(one))),
            (last, _) => {
                all.extend(last);
                (role, Services::Many(all))
            }
        })
        .collect();
    if let Some(chain_model::spec::Nodes::List(entries)) = &mut spec.nodes {
        for (index, entry) in entries.iter_mut().enumerate() {
            for (key, service) in &mut entry.services {
                // Use the plugin that was resolved for this node. A node may override the chain-wide plugin, and its plugin may have
                // different secret options.
                let resolved = overrides.get(&(index, key.clone()));
                if let Some((name, resolved)) = service.plugin.as_mut().zip(resolved)
                    && name.contains(['.', '/', '\\'])
                {
                    resolved.plugin.name().clone_into(name);
                }
                let schema = resolved.map(|resolved| resolved.plugin.descriptor.options.clone());
                options::rename(schema.as_ref().unwrap_or_default(), &mut service.options);
                let secret: Vec<String> = schema
                    .iter()
                    .flat_map(|schema| {
                        options::properties(schema).map(|(name, property)| {
                            (
                                name.clone(),
                                chain_runtime::keywords::is_secret(property)
                                    || options::is_key_folder(property),
                            )
                        })
                    })
                    .filter(|(_, secret)| *secret)
                    .flat_map(|(name, _)| [format!("{name}File"), format!("{name}Env"), name])
                    .collect();
                service.options.retain(|name, _| !secret.contains(name));
                // Store each file's content instead of its path, because later commands may run on another computer.
                for (name, value) in &mut service.options {
                    if let Some(read) =
                        resolved.and_then(|resolved| resolved.options.public.get(name))
                    {
                        value.clone_from(read);
                    }
                }
            }
        }
    }
}
