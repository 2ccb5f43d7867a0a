//! Keeps the main images of a chain in step with its release.

use chain_diagnostic::{Diagnostic, diagnostic, suggest, text};
use chain_model::object::text;
use chain_model::spec::image;
use chain_model::state::Revision;
use chain_model::state::revision::Setting;
use serde_json::json;

use crate::resolve::images::{KEYWORD, is_former_default};
use crate::resolve::service::place;
use crate::resolve::{Resolved, ResolvedService};
use crate::settings::recorded_entry;
use crate::settings::{default_of, was_default};
use chain_model::object::objects_with;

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
pub(crate) fn check(resolved: &Resolved, last: Option<&Revision>) -> Result<(), Diagnostic> {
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
            return Err(diagnostic!(
                    "the image {image} of {name} belongs to an older release line than the chain's release {release}"
                ).hint(text!(
                    "use an image of release {release}; for the default {}, {remedy}",
                    text(&default, &[])
                )));
        }
    }
    Ok(())
}
