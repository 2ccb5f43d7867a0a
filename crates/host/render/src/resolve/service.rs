//! Resolves a service, which is a role's plugin with its options and images, for the whole chain or for one node.

use std::collections::BTreeMap;

use chain_model::state::Revision;
use serde_json::Map;

use super::{ResolveError, ResolvedService, STACK_ROLE};
use crate::options;
use chain_model::spec::{ChainSpec, LoadedSpec, Service, Services, env};
use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::SharedPlugin;

/// Returns the settings under `services.stack`, which are the images and resources of the stack's own containers. Fails if that entry sets
/// a plugin or options, because they belong in `spec.stack` and `spec.options`.
pub(super) fn stack_overrides(
    loaded: &LoadedSpec,
    spec: &ChainSpec,
) -> Result<Service, ResolveError> {
    let pointer = format!("/spec/services/{STACK_ROLE}");
    match spec.services.get(STACK_ROLE) {
        None => Ok(Service::default()),
        Some(Services::One(given))
            if given.plugin.is_none() && given.name.is_none() && given.options.is_empty() =>
        {
            Ok((**given).clone())
        }
        Some(_) => Err(loaded
            .refuse(
                &pointer,
                "`services.stack` accepts only `image`, `images`, `resources` and `env`",
                Some(
                    "set the stack plugin in `spec.stack` and its options in `spec.options`"
                        .to_owned(),
                ),
            )
            .into()),
    }
}

pub(super) fn service(
    loaded: &LoadedSpec,
    pointer: &str,
    role: &str,
    instance: &str,
    plugin: &SharedPlugin,
    given: &Service,
    (spec, release): (&ChainSpec, &str),
) -> Result<ResolvedService, ResolveError> {
    let descriptor = &plugin.descriptor;
    let unchanged = options::unchanged_defaults(&descriptor.options, &given.options);
    let checked = || options::check_in(&descriptor.options, &given.options, loaded);
    let mut options = unchanged
        .filter(|_| plugin.is_built_in())
        .map_or_else(checked, Ok)
        .map_err(|faults| {
            let first = faults.into_iter().next();
            let (below, message, hint) = first
                .map(|fault| (fault.pointer, fault.message, fault.hint))
                .unwrap_or_default();
            let stored = below.strip_prefix('/').filter(|name| {
                given.options.contains_key(*name)
                    && !loaded.is_given(&format!("{pointer}/options{below}"))
            });
            let hint = stored
                .map(|option| {
                    let of_node = if pointer.starts_with("/spec/nodes/") {
                        "; for a node's own value, edit `get -o yaml`, and run `apply -f`"
                    } else {
                        ""
                    };
                    format!(
                        "to remove the stored value, add `--unset {instance}.{option}`{of_node}"
                    )
                })
                .or(hint);
            let name = &descriptor.name;
            let message = if plugin.replaces.is_some() {
                format!("{name} (installed in place of the built-in plugin): {message}")
            } else {
                format!("{name}: {message}")
            };
            loaded.refuse(&format!("{pointer}/options{below}"), message, hint)
        })?;
    for name in given.images.keys() {
        if !descriptor.images.iter().any(|image| image.name == *name) {
            let known: Vec<&str> = descriptor
                .images
                .iter()
                .map(|image| image.name.as_str())
                .collect();
            return Err(loaded
                .refuse(
                    &format!("{pointer}/images/{name}"),
                    format!("plugin `{}` has no image `{name}`", descriptor.name),
                    Some(format!("known images: {}", known.join(", "))),
                )
                .into());
        }
    }
    let paths = given.options.keys().map(|name| format!("options/{name}"));
    let paths = paths.chain(given.images.keys().map(|name| image_path(descriptor, name)));
    for path in paths.chain(given.image.as_ref().map(|_| "image".to_owned())) {
        let is_flag = loaded.flags.contains_key(&format!("{pointer}/{path}"));
        options.listed.insert(path, is_flag);
    }
    Ok(ResolvedService {
        role: role.to_owned(),
        instance: instance.to_owned(),
        plugin: plugin.clone(),
        options,
        images: images(descriptor, given, spec, release),
        resources: given.resources.clone(),
        env: given.env.clone(),
        is_addon: false,
    })
}

/// Returns the image for each container of a plugin. Uses the user's image if one is set. Otherwise, uses the release's default image, with
/// the registry prefix from `spec.images.prefix`.
fn images(
    descriptor: &Descriptor,
    given: &Service,
    spec: &ChainSpec,
    release: &str,
) -> Vec<(String, String)> {
    let prefix = spec.images.prefix.as_deref().unwrap_or_default();
    let variant = super::images::variant(descriptor, release).map(|image| &image.name);
    descriptor
        .images
        .iter()
        .filter(|image| variant != Some(&image.name))
        .map(|image| {
            let default = super::images::default(descriptor, image, release);
            let main = image.name == descriptor.container;
            let chosen = given
                .images
                .get(&image.name)
                .or_else(|| given.image.as_ref().filter(|_| main));
            (
                image.name.clone(),
                chosen
                    .cloned()
                    .unwrap_or_else(|| format!("{prefix}{default}")),
            )
        })
        .collect()
}

/// Merges a node's settings for a service over the chain-wide settings of the same instance.
pub(super) fn merged(base: Option<&Service>, over: &Service, same_plugin: bool) -> Service {
    let base = base.cloned().unwrap_or_default();
    let mut options = if same_plugin {
        base.options
    } else {
        Map::new()
    };
    options.extend(over.options.clone());
    let mut images = if same_plugin {
        base.images
    } else {
        BTreeMap::new()
    };
    images.extend(over.images.clone());
    Service {
        name: base.name,
        plugin: over.plugin.clone().or(base.plugin),
        options,
        image: over
            .image
            .clone()
            .or(if same_plugin { base.image } else { None }),
        images,
        resources: if over.resources.is_null() {
            base.resources
        } else {
            over.resources.clone()
        },
        env: env::merge(if same_plugin { &base.env } else { &[] }, &over.env),
    }
}

/// Returns the path of an image setting within a service's spec entry: `image` for the main container, and `images/NAME` for others.
pub(crate) fn image_path(plugin: &Descriptor, name: &str) -> String {
    if name == plugin.container {
        "image".to_owned()
    } else {
        format!("images/{name}")
    }
}

/// Returns the key under which a revision records a setting, in the format `SERVICE:PLUGIN/PATH`.
pub(crate) fn place(key: &str, plugin: &str, path: &str) -> String {
    format!("{key}:{plugin}/{path}")
}

/// Returns whether a service switches to another build of its third-party plugin.
pub(crate) fn is_upgraded(last: &Revision, service: &ResolvedService) -> bool {
    !service.plugin.is_built_in()
        && recorded_digest(last, service).is_some_and(|digest| digest != service.plugin.digest)
}

pub(crate) fn recorded_digest<'a>(
    last: &'a Revision,
    service: &ResolvedService,
) -> Option<&'a str> {
    let key = if service.role == STACK_ROLE {
        String::new()
    } else {
        service.key()
    };
    last.lock
        .get(&key)
        .filter(|pin| pin.plugin == service.plugin.name())
        .map(|pin| pin.digest.as_str())
}
