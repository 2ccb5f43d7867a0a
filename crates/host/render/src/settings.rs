//! Tracks which values in a stored spec are defaults, and which values the user has set.
//!
//! A stored spec contains explicit values for all defaults, so each revision records where each value came from. When the user accepts a
//! plugin upgrade, the host uses this record to apply the new defaults. Without that approval, a newer release of this program keeps the
//! old images.

pub(crate) mod entries;
mod reset;

use std::collections::{BTreeMap, BTreeSet};

use chain_model::object::text;
use chain_model::spec::ChainSpec;
use chain_model::state::Revision;
use chain_model::state::revision::Setting;
use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::recorded::Direction;
use chain_runtime::{Catalog, Plugin};
use serde_json::{Value, json};

use crate::options::{aliases, is_fixed, properties};
use crate::resolve::service::image_path;
use crate::resolve::service::place;
use crate::resolve::service::{is_upgraded, recorded_digest};
use crate::resolve::{Resolved, ResolvedService, STACK_ROLE};

pub use entries::unset;
pub use reset::reset_replaced;

fn is_image(path: &str) -> bool {
    !path.starts_with("options/")
}

/// Returns the built-in plugin that defines the default for the image setting at `path`. This may be the base of a derived plugin.
fn built_in_owner<'a>(plugin: &'a Plugin, path: &str) -> Option<&'a Plugin> {
    let descriptor = &plugin.descriptor;
    let name = path.strip_prefix("images/");
    let name = name.or((path == "image").then_some(&descriptor.container))?;
    plugin.built_in_for_image(name)
}

/// Returns a plugin's default for an option or image. `path` is `options/NAME`, `image` or `images/NAME`.
pub(crate) fn default_of(
    plugin: &Descriptor,
    path: &str,
    image_prefix: &str,
    release: &str,
) -> Option<Value> {
    if let Some(option) = path.strip_prefix("options/") {
        return plugin
            .options
            .get("properties")?
            .get(option)?
            .get("default")
            .cloned();
    }
    let image = plugin
        .images
        .iter()
        .find(|image| image_path(plugin, &image.name) == path)?;
    let default = crate::resolve::images::default(plugin, image, release);
    Some(json!(format!("{image_prefix}{default}")))
}

/// Returns whether a value in a stored spec was a default, as opposed to the user's choice. Normally the revision records this. If it does
/// not, compares the value with the default in the plugin's descriptor (`build`).
pub(crate) fn was_default(
    last: &Revision,
    place: &str,
    path: &str,
    value: &Value,
    build: Option<&Plugin>,
) -> bool {
    match last
        .settings
        .as_ref()
        .and_then(|settings| settings.get(place))
    {
        Some(Setting::Default(recorded)) if recorded == value => true,
        Some(Setting::User(recorded)) if recorded == value => false,
        _ => build.is_some_and(|build| {
            let default = default_of(
                &build.descriptor,
                path,
                text(&last.spec, &["images", "prefix"]),
                text(&last.spec, &["release"]),
            )
            .unwrap_or_default();
            // For a built-in plugin, assume that an older version of the default image was also a default. The real defaults cannot be
            // looked up, because this binary does not contain the plugins of earlier releases. Do not assume this if the service has just
            // switched to this plugin, because the plugin has no earlier default in this chain.
            let is_known = last
                .settings
                .as_ref()
                .is_none_or(|settings| settings.contains_key(place));
            let is_guessed = is_known && build.is_built_in() && is_image(path);
            *value == default
                || (is_guessed && is_older_image(text(value, &[]), text(&default, &[])))
        }),
    }
}

fn is_older_image(image: &str, other: &str) -> bool {
    let split = |image: &str| {
        let (repository, tag) = image.rsplit_once(':')?;
        let (version, variant) = tag.split_once('-').unwrap_or((tag, ""));
        Some((format!("{repository}:{variant}"), version.to_owned()))
    };
    split(image).zip(split(other)).is_some_and(|(old, new)| {
        old.0 == new.0 && Direction::between(&old.1, &new.1) == Direction::Upgrade
    })
}

/// One image or option of a resolved service.
struct Field<'a> {
    service: &'a ResolvedService,
    path: String,
    value: Value,
    default: Value,
}

impl Field<'_> {
    fn place(&self) -> String {
        place(&self.service.key(), self.service.plugin.name(), &self.path)
    }

    /// Returns the built-in plugin that chooses the default, if the field is an image.
    fn built_in_owner(&self) -> Option<&Plugin> {
        built_in_owner(&self.service.plugin, &self.path)
    }

    fn is_listed(&self) -> bool {
        self.service.options.listed.contains_key(&self.path)
    }

    fn was_default(&self, last: &Revision, value: &Value) -> bool {
        was_default(
            last,
            &self.place(),
            &self.path,
            value,
            Some(&self.service.plugin),
        )
    }

    /// Returns this setting's value in the last revision. Returns `None` if the service used a different plugin in that revision.
    fn previous<'r>(&self, last: &'r Revision) -> Option<&'r Value> {
        let Some(settings) = &last.settings else {
            recorded_digest(last, self.service)?;
            let is_of_spec = self.service.role == STACK_ROLE && !is_image(&self.path);
            let entry = if is_of_spec {
                &last.spec
            } else {
                recorded_entry(last, self.service)?
            };
            return entry.pointer(&format!("/{}", self.path));
        };
        let (Setting::Default(value) | Setting::User(value)) = settings.get(&self.place())?;
        Some(value)
    }
}

/// Returns every image and option of the chain for which the plugin defines a default. If a node uses its own plugin, also includes that
/// plugin's images, unless the node sets them explicitly.
fn fields(resolved: &Resolved) -> Vec<Field<'_>> {
    let prefix = resolved.spec.images.prefix.as_deref().unwrap_or_default();
    let (mut seen, mut fields) = (BTreeSet::new(), Vec::new());
    let of_nodes = resolved.overrides.values().map(|service| (service, true));
    for (service, is_of_node) in resolved
        .all()
        .map(|service| (service, false))
        .chain(of_nodes)
    {
        let plugin = &service.plugin.descriptor;
        let mut add = |path: String, value: &Value| {
            let Some(default) = default_of(plugin, &path, prefix, &resolved.release) else {
                return;
            };
            let field = Field {
                service,
                path,
                value: value.clone(),
                default,
            };
            if !(is_of_node && field.is_listed()) && seen.insert(field.place()) {
                fields.push(field);
            }
        };
        for (name, image) in &service.images {
            add(image_path(plugin, name), &json!(image));
        }
        for (name, value) in service.options.public.iter().filter(|_| !is_of_node) {
            add(format!("options/{name}"), value);
        }
    }
    fields
}

/// Classifies each image and option as either a default or the user's choice. The new revision stores the result.
pub(crate) fn record(resolved: &Resolved, last: Option<&Revision>) -> BTreeMap<String, Setting> {
    let fields = fields(resolved);
    // Detect a chain file that was exported with `get -o yaml`. Such a file lists every value, so its unchanged values do not count as the
    // user's choice.
    let is_in_spec = |field: &Field<'_>, last| {
        recorded_digest(last, field.service).is_some()
            && field.previous(last) == Some(&field.default)
    };
    let source = last.filter(|last| {
        resolved.source.path.is_none()
            || fields
                .iter()
                .all(|field| field.is_listed() || !is_in_spec(field, last))
    });
    let settings = fields.iter().map(|field| {
        let is_default = match field.service.options.listed.get(&field.path) {
            Some(is_flag) => {
                !is_flag && source.is_some_and(|last| field.was_default(last, &field.value))
            }
            None => true,
        };
        (
            field.place(),
            if is_default {
                Setting::Default
            } else {
                Setting::User
            }(field.value.clone()),
        )
    });
    settings.chain(declared_formats(resolved)).collect()
}

/// Removes default values from a stored spec, so that the plugins' new defaults apply. Affects only the plugins that the user has accepted
/// with `--accept-plugin`.
///
/// For a built-in plugin, removes only default images. This includes images that another plugin inherits from the built-in plugin.
pub fn remove_defaults(
    spec: &mut ChainSpec,
    last: &Revision,
    accepted: &BTreeSet<String>,
    catalog: &Catalog,
) {
    let pins = spec.plugins.clone();
    entries::edit(spec, |mut entry| {
        let of_stack = last.lock.get("").map(|pin| pin.plugin.as_str());
        let Some(plugin) = entry.plugin.or(of_stack).filter(|_| !accepted.is_empty()) else {
            return;
        };
        let pin = pins.iter().find(|pin| pin.name == plugin);
        let build = pin.map_or_else(|| catalog.built_in_named(plugin), |pin| catalog.build(pin));
        let key = entry.key.clone();
        entry.remove_if(|path, value| {
            let owner = build.as_ref().and_then(|build| built_in_owner(build, path));
            let is_accepted = (accepted.contains(plugin) && (pin.is_some() || is_image(path)))
                || owner.is_some_and(|owner| accepted.contains(owner.name()));
            is_accepted
                && was_default(
                    last,
                    &place(&key, plugin, path),
                    path,
                    value,
                    build.as_deref(),
                )
        });
    });
}

/// Restores old default values that must not change automatically. This applies to two kinds of settings. The immutable options of an
/// upgraded plugin always keep their values. The images of a built-in plugin keep their values until the user passes `--accept-plugin`.
///
/// Returns an updated copy of `resolved`, or `None` if nothing needs to be restored.
pub(crate) fn keep_defaults(resolved: &Resolved, last: &Revision) -> Option<Resolved> {
    let mut kept: Option<Resolved> = None;
    for service in resolved
        .all()
        .filter(|service| !service.plugin.is_built_in())
    {
        let entry = if service.role == STACK_ROLE {
            Some(&last.spec)
        } else {
            recorded_entry(last, service)
        };
        let fixed = properties(&service.plugin.descriptor.options)
            .filter(|(name, schema)| is_fixed(schema) && !service.options.given.contains(*name));
        for (name, schema) in fixed {
            let previous = aliases(schema).chain([name.as_str()]).find_map(|name| {
                let (value, path) = (entry?.get("options")?.get(name)?, format!("options/{name}"));
                let place = place(&service.key(), service.plugin.name(), &path);
                (is_upgraded(last, service) || was_default(last, &place, &path, value, None))
                    .then_some(value)
            });
            if let Some(value) =
                previous.filter(|value| service.options.public.get(name) != Some(value))
            {
                let kept = kept.get_or_insert_with(|| resolved.clone());
                kept.choose(&crate::exclusive::place_of(service, name), value);
                kept.chosen.clone_from(&resolved.chosen);
            }
        }
    }
    let (prefix, old_prefix) = (
        resolved.spec.images.prefix.as_deref().unwrap_or_default(),
        text(&last.spec, &["images", "prefix"]),
    );
    for field in fields(resolved)
        .iter()
        .filter(|field| is_image(&field.path) && !field.is_listed())
    {
        let is_pinned = field
            .built_in_owner()
            .is_some_and(|owner| !resolved.takes_new_images(owner.name()))
            && text(&last.spec, &["release"]) == resolved.release;
        if let Some(old) = field
            .previous(last)
            .filter(|old| is_pinned && field.was_default(last, old))
            .and_then(Value::as_str)
            && let Some(image) = old
                .strip_prefix(old_prefix)
                .map(|name| format!("{prefix}{name}"))
            && field.value != image
        {
            set_image(kept.get_or_insert_with(|| resolved.clone()), field, &image);
        }
    }
    kept
}

fn set_image(resolved: &mut Resolved, field: &Field<'_>, image: &str) {
    let (key, plugin) = (field.service.key(), &field.service.plugin.descriptor);
    let services = resolved
        .services
        .iter_mut()
        .chain([&mut resolved.stack])
        .chain(resolved.overrides.values_mut());
    for service in services.filter(|service| {
        service.key() == key
            && service.plugin.name() == plugin.name
            && !service.options.listed.contains_key(&field.path)
    }) {
        for (_, value) in service
            .images
            .iter_mut()
            .filter(|(name, _)| image_path(plugin, name) == field.path)
        {
            image.clone_into(value);
        }
    }
    entries::edit(&mut resolved.spec, |entry| {
        if entry.key == key && entry.plugin.is_none_or(|name| name == plugin.name) {
            match field.path.strip_prefix("images/") {
                Some(name) => entry.images.insert(name.to_owned(), image.to_owned()),
                None => entry.image.replace(image.to_owned()),
            };
        }
    });
}

/// Describes changed defaults for the user. Returns one line for each setting that switches to a new default. After a plugin upgrade, also
/// returns one line for each user-set image, which keeps its value.
pub(crate) fn describe_changes(resolved: &Resolved, last: &Revision) -> Vec<String> {
    let show = |value: &Value| format!("{:.200}", value.to_string().trim_matches('"'));
    let lines = fields(resolved).into_iter().filter_map(|field| {
        let name = format!(
            "{}.{}",
            field.service.instance,
            field.path.trim_start_matches("options/").replace('/', ".")
        );
        let previous = field.previous(last);
        let is_new_build = is_upgraded(last, field.service)
            || is_image(&field.path)
                && previous.is_none()
                && replaced_plugin(last, field.service).is_some();
        if field.value != field.default {
            let is_notable = is_new_build && is_image(&field.path);
            return is_notable.then(|| {
                format!(
                    "keep {name} {}; for the default {}, add --unset {name}",
                    show(&field.value),
                    show(&field.default)
                )
            });
        }
        let is_taken = !field.is_listed()
            && previous.map_or(is_new_build, |previous| *previous != field.value);
        is_taken.then(|| {
            format!(
                "use the default of {name}: {} -> {}",
                previous.map_or("none".to_owned(), show),
                show(&field.value)
            )
        })
    });
    lines.collect()
}

/// Finds outdated default images. An image is outdated if the chain still uses a built-in plugin's old default, and the plugin now has a
/// different default. Returns tuples of (plugin, old image, new image).
pub fn newer_images(resolved: &Resolved, last: &Revision) -> BTreeSet<(String, String, String)> {
    let last = &crate::migrate::image_keys::migrated(last.clone(), resolved);
    let outdated = fields(resolved).into_iter().filter_map(|field| {
        let owner = field.built_in_owner()?.name().to_owned();
        let old = field
            .previous(last)
            .filter(|old| field.was_default(last, old))?
            .as_str()?;
        let plugin = &field.service.plugin.descriptor;
        let new = default_of(plugin, &field.path, "", &resolved.release)?
            .as_str()?
            .to_owned();
        (!old.ends_with(&new)).then(|| (owner, old.to_owned(), new))
    });
    outdated.collect()
}

/// Returns the settings that the given revision (`last`) stored for `service`, such as its plugin name and options.
pub(crate) fn recorded_entry<'a>(
    last: &'a Revision,
    service: &crate::ResolvedService,
) -> Option<&'a Value> {
    let (role, instance) = (&service.role, &service.instance);
    let all = if service.is_addon() {
        chain_model::spec::shared_keys::host_value(&last.spec, "addons")
            .filter(|entries| entries.is_array())
    } else {
        last.spec.get("services").and_then(|all| all.get(role))
    };
    all.and_then(|stored| recorded_instance(stored, role, instance))
}

/// Finds the settings of one service instance. `stored` holds the settings of the whole role: either a list of instances or a single
/// instance.
pub(crate) fn recorded_instance<'a>(
    stored: &'a Value,
    role: &str,
    instance: &str,
) -> Option<&'a Value> {
    let Some(all) = stored.as_array() else {
        return Some(stored);
    };
    let name = |one: &'a Value| one.get("name").and_then(Value::as_str);
    all.iter().find(|one| name(one).unwrap_or(role) == instance)
}

/// Returns the on-disk data format that each plugin declares. Each format is returned as a `Setting`, so that the revision can store
/// it.
pub(crate) fn declared_formats(resolved: &Resolved) -> impl Iterator<Item = (String, Setting)> {
    let services = resolved.all().chain(resolved.overrides.values());
    services.filter_map(|service| {
        let format = service.plugin.descriptor.options.get(FORMAT)?;
        let place = place(&service.key(), service.plugin.name(), FORMAT);
        Some((place, Setting::Default(format.clone())))
    })
}

/// If the user has switched `service` to another plugin, returns the name of the previous plugin.
pub(crate) fn replaced_plugin<'a>(
    last: &'a Revision,
    service: &ResolvedService,
) -> Option<&'a str> {
    let old = recorded_entry(last, service)?.get("plugin")?.as_str()?;
    (!is_named(service, old)).then_some(old)
}

pub(crate) const FORMAT: &str = "x-chain-data-format";

pub(crate) fn is_named(service: &ResolvedService, name: &str) -> bool {
    let plugin = &service.plugin.descriptor;
    plugin.name == name || plugin.aliases.iter().any(|alias| alias == name)
}
