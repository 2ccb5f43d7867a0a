//! Selects the default image of a plugin's main container, when that default depends on the stack's release.
//!
//! The plugin declares one image per release, named `CONTAINER-RELEASE`. The host uses the matching image as the default for the spec key
//! `image`, so that this key always shows the running image. Specs from 0.3.0 and earlier have both `image` and `images.CONTAINER-RELEASE`.
//! The host converts such specs when it reads them.

use chain_diagnostic::{diagnostic, suggest, text};
use chain_model::object::text;
use chain_model::spec::{Service, image};
use chain_model::state::Revision;
use chain_model::state::revision::Setting;
use chain_plugin_sdk::descriptor::{Descriptor, Image};
use chain_runtime::SharedPlugin;
use serde_json::{Value, json};

use crate::arguments::objects_with;
use crate::chain_update::{ChainUpdateError, recorded_entry};
use crate::resolve::{Resolved, ResolvedService, service_key};
use crate::settings::{default_of, place, was_default};

/// The keyword at the top level of `options` that enables release-specific images.
const KEYWORD: &str = "x-chain-release-images";

/// Returns the plugin's default main image for a specific release, if the plugin declares one. That image is named `CONTAINER-RELEASE`.
pub(crate) fn variant<'a>(plugin: &'a Descriptor, release: &str) -> Option<&'a Image> {
    plugin.options.get(KEYWORD)?;
    let name = format!("{}-{release}", plugin.container);
    plugin.images.iter().find(|image| image.name == name)
}

/// Returns the default of one of a plugin's images.
pub(crate) fn default<'a>(plugin: &'a Descriptor, image: &'a Image, release: &str) -> &'a str {
    let variant = variant(plugin, release).filter(|_| image.name == plugin.container);
    &variant.unwrap_or(image).default
}

/// Returns whether `image` is the plugin's old, release-independent default for the main image. Older specs list that image, although their
/// nodes run the release-specific image. The comparison ignores the prefix of a registry mirror.
fn is_former_default(plugin: &Descriptor, image: &str) -> bool {
    let former = text(&plugin.options, &[KEYWORD, "formerDefault"]);
    !former.is_empty() && image.ends_with(former)
}

/// Converts the old spec key `images.CONTAINER-RELEASE` to the key `image`. Always removes the old key. Moves the old key's value to
/// `image`, unless the user has chosen a main image. Returns whether the value was moved.
///
/// `is_flag` is true if the user set the main image with a flag of the current command.
pub(crate) fn merge_keys(
    entry: &mut Service,
    plugin: &Descriptor,
    release: &str,
    is_flag: bool,
) -> bool {
    let Some(variant) = variant(plugin, release) else {
        return false;
    };
    let Some(of_release) = entry.images.remove(&variant.name) else {
        return false;
    };
    let main = entry.images.get(&plugin.container).or(entry.image.as_ref());
    let is_default =
        |main: &String| is_former_default(plugin, main) || main.ends_with(&variant.default);
    let moves = main.is_none_or(|main| !is_flag && is_default(main));
    if moves {
        entry.images.remove(&plugin.container);
        entry.image = Some(of_release);
    }
    moves
}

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

fn main_image(service: &ResolvedService) -> Option<&str> {
    let container = &service.plugin.descriptor.container;
    let main = service.images.iter().find(|(name, _)| name == container);
    main.map(|(_, image)| image.as_str())
}

/// Updates the default images when a chain moves to another release. Returns a copy of `resolved` with the defaults of the new release, or
/// `None` if the release does not change.
pub(crate) fn follow_release(resolved: &Resolved, last: &Revision) -> Option<Resolved> {
    let release = &resolved.release;
    let mut upgraded = (text(&last.spec, &["release"]) != release).then(|| resolved.clone())?;
    let prefix = resolved.spec.images.prefix.as_deref().unwrap_or_default();
    for service in &resolved.services {
        let (key, plugin) = (service.key(), &service.plugin.descriptor);
        let Some(entry) =
            recorded_entry(last, service).filter(|_| plugin.options.get(KEYWORD).is_some())
        else {
            continue;
        };
        let (old, current) = (
            text(entry, &["image"]),
            main_image(service).unwrap_or_default(),
        );
        let place = |path: &str| place(&key, &plugin.name, path);
        let default = default_of(plugin, "image", prefix, release).unwrap_or_default();
        let name = format!("{}-{release}", plugin.container);
        let new = entry.get("images").and_then(|images| images.get(&name));
        let new = text(new.unwrap_or(&default), &[]);
        let mut settings = last.settings.iter();
        let is_chosen = settings.any(|all| {
            matches!(
                all.get(&place(&format!("images/{name}"))),
                Some(Setting::User(_))
            )
        });
        if service.options.listed.get("image") != Some(&false)
            || ![old, new].contains(&current)
            || !was_default(
                last,
                &place("image"),
                "image",
                &json!(old),
                Some(&service.plugin),
            )
        {
            continue;
        }
        for other in upgraded
            .services
            .iter_mut()
            .chain(upgraded.overrides.values_mut())
        {
            if other.key() == key && main_image(other) == Some(current) {
                other
                    .options
                    .listed
                    .retain(|path, _| is_chosen || path != "image");
                for (_, image) in other
                    .images
                    .iter_mut()
                    .filter(|(name, _)| *name == plugin.container)
                {
                    new.clone_into(image);
                }
            }
        }
        crate::settings::entries::edit(&mut upgraded.spec, |entry| {
            if entry.key == key {
                *entry.image = Some(new.to_owned());
            }
        });
    }
    Some(upgraded)
}

/// Fails if a main image belongs to an older release than the chain's release, based on the major and minor version. Allows such an image
/// if the chain already runs it.
pub(crate) fn check(resolved: &Resolved, last: Option<&Revision>) -> Result<(), ChainUpdateError> {
    let release = &resolved.release;
    let shared = resolved.services.iter().map(|service| (service, true));
    let of_nodes = resolved.overrides.values().map(|service| (service, false));
    for (service, is_shared) in shared.chain(of_nodes) {
        let plugin = &service.plugin.descriptor;
        let Some(image) = main_image(service).filter(|_| plugin.options.get(KEYWORD).is_some())
        else {
            continue;
        };
        let default = default_of(plugin, "image", "", release).unwrap_or_default();
        let versions = image::versions(image, text(&default, &[]));
        let is_older =
            versions.is_some_and(|(own, default)| own.iter().take(2).lt(default.iter().take(2)));
        // Treat a new chain as already running the image. The new chain may be taking over existing nodes that run an older release.
        let is_running = || {
            last.is_none_or(|last| {
                objects_with(&last.spec, "image")
                    .iter()
                    .any(|entry| text(entry, &["image"]) == image)
            })
        };
        if is_older && (is_former_default(plugin, image) || !is_running()) {
            let name = &service.instance;
            let remedy = if is_shared
                && resolved.source.path.is_none()
                && service.options.listed.get("image") == Some(&false)
            {
                let unset = suggest!("apply", resolved.chain, "--unset", format!("{name}.image"));
                format!("run: {}", unset.in_namespace(&resolved.namespace))
            } else {
                format!("do not set the image of {name}")
            };
            return Err(ChainUpdateError::Fixed(diagnostic!(
                    "the image {image} of {name} belongs to an older release line than the chain's release {release}"
                ).hint(text!(
                    "use an image of release {release}; for the default {}, {remedy}",
                    text(&default, &[])
                ))));
        }
    }
    Ok(())
}
