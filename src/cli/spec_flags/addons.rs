//! The flags that add, configure and remove add-ons.

use anyhow::{Context as _, bail};
use chain_diagnostic::{diagnostic, text};
use clap::Args;
use serde_json::Value;

use super::values::option_value;
use super::working_directory;
use chain_model::addon::owner_of_id;
use chain_model::spec::{Addon, ChainSpec, LoadedSpec, Stopped};
use chain_render::options::properties;
use chain_runtime::flags::kebab;
use chain_runtime::keywords::is_secret;
use chain_runtime::{Catalog, PluginError};

/// The flags for `spec.addons`.
#[derive(Debug, Clone, Default, Args)]
pub struct AddonFlags {
    /// Add an add-on, by plugin name or path; may be repeated
    #[arg(long = "addon", value_name = "[NAME=]PLUGIN")]
    added: Vec<String>,
    /// Set an option of an add-on; may be repeated
    #[arg(long = "addon-option", value_name = "NAME.OPTION=VALUE")]
    addon_options: Vec<String>,
    /// Remove an add-on and keep its keys and volumes; may be repeated
    #[arg(long = "remove-addon", value_name = "NAME")]
    removed: Vec<String>,
}

impl AddonFlags {
    /// Applies the flags to a spec. Returns warnings.
    pub(super) fn set(
        &self,
        loaded: &mut LoadedSpec,
        catalog: &mut Catalog,
    ) -> anyhow::Result<Vec<String>> {
        for name in &self.removed {
            let spec = &mut loaded.file.spec;
            let index = position(spec, name, catalog).context("--remove-addon")?;
            spec.addons.remove(index);
            if let Some(Stopped::Some(stopped)) = &mut spec.stopped {
                stopped.retain(|id| id != name && owner_of_id(id) != Some(name));
            }
        }
        let stored = loaded.path.is_none().then(|| loaded.file.spec.clone());
        for text in &self.added {
            let index = add(&mut loaded.file.spec, text, catalog)?;
            let pointer = format!("/spec/addons/{index}/plugin");
            loaded.flags.insert(pointer, "--addon".to_owned());
        }
        let mut warnings = stored
            .map(|stored| {
                chain_render::settings::reset_replaced(&mut loaded.file.spec, stored, catalog)
            })
            .unwrap_or_default();
        for text in &self.addon_options {
            warnings.extend(set_option(loaded, text, catalog).context("--addon-option")?);
        }
        Ok(warnings)
    }
}

/// Returns the name of an add-on entry in the spec. An unknown plugin is not an error here; it is reported when the spec is resolved.
fn name_of(
    entry: &Addon,
    find: impl FnOnce(&str) -> Result<chain_runtime::SharedPlugin, PluginError>,
) -> anyhow::Result<String> {
    let plugin = entry.plugin().unwrap_or_default();
    if entry.name.is_some() {
        return Ok(entry.name_with(plugin));
    }
    match find(plugin) {
        Ok(found) => Ok(entry.name_with(found.name())),
        Err(PluginError::Unknown { .. }) => Ok(entry.name_with(plugin)),
        Err(error) => Err(error.into()),
    }
}

fn names(spec: &ChainSpec, catalog: &mut Catalog) -> anyhow::Result<Vec<String>> {
    let entries = spec.addons.iter();
    entries
        .map(|entry| name_of(entry, |plugin| catalog.find_for(spec, plugin)))
        .collect()
}

fn position(spec: &ChainSpec, name: &str, catalog: &mut Catalog) -> anyhow::Result<usize> {
    let names = names(spec, catalog)?;
    names.iter().position(|addon| addon == name).ok_or_else(|| {
        let hint = if names.is_empty() {
            "the chain has no add-ons; add one with --addon PLUGIN".to_owned()
        } else {
            format!("add-ons of the chain: {}", names.join(", "))
        };
        diagnostic!("add-on `{}` not found", shorten(name))
            .hint(&hint)
            .into()
    })
}

fn shorten(name: &str) -> String {
    name.chars().take(63).collect()
}

/// Adds `[NAME=]PLUGIN`, or changes the plugin of the entry with that name. Returns the index of the entry.
fn add(spec: &mut ChainSpec, text: &str, catalog: &mut Catalog) -> anyhow::Result<usize> {
    // A path may contain `=`, but a name cannot contain `/`.
    let named = text.split_once('=').filter(|(name, _)| !name.contains('/'));
    let (name, plugin) = named.map_or((None, text), |(name, plugin)| (Some(name), plugin));
    if plugin.is_empty() {
        bail!("--addon: expected PLUGIN or NAME=PLUGIN");
    }
    let new = Addon {
        name: name.map(ToOwned::to_owned),
        plugin: Some(plugin.to_owned()),
        ..Addon::default()
    };
    let name = name_of(&new, |plugin| catalog.find(plugin))?;
    let index = names(spec, catalog)?
        .iter()
        .position(|addon| *addon == name);
    if let Some(existing) = index.and_then(|index| spec.addons.get_mut(index)) {
        (existing.name, existing.plugin) = (Some(name), new.plugin);
    } else {
        spec.addons.push(new);
    }
    Ok(index.unwrap_or(spec.addons.len() - 1))
}

/// Sets `NAME.OPTION=VALUE`. Returns a warning if the value is a secret.
fn set_option(
    loaded: &mut LoadedSpec,
    text: &str,
    catalog: &mut Catalog,
) -> anyhow::Result<Option<String>> {
    // The text may contain a secret, so the error does not quote it.
    let parts = text
        .split_once('=')
        .and_then(|(key, value)| Some((key.split_once('.')?, value)));
    let ((name, typed), value) = parts.ok_or_else(|| {
        diagnostic!("expected NAME.OPTION=VALUE").hint("to remove a value, use --unset NAME.OPTION")
    })?;
    let folder = loaded.folder();
    let index = position(&loaded.file.spec, name, catalog)?;
    let spec = &mut loaded.file.spec;
    let plugin = spec.addons.get(index).and_then(Addon::plugin);
    let plugin = catalog.find_for(spec, plugin.unwrap_or_default());
    let (Ok(plugin), Some(entry)) = (plugin, spec.addons.get_mut(index)) else {
        return Ok(None);
    };
    let options = || properties(&plugin.descriptor.options);
    let found = options().find_map(|(option, schema)| {
        let suffixes: &[&str] = if is_secret(schema) {
            &["", "File", "Env"]
        } else {
            &[""]
        };
        let mut keys = suffixes
            .iter()
            .map(|suffix| (format!("{option}{suffix}"), *suffix));
        let names = || chain_render::options::aliases(schema).chain([option.as_str()]);
        Some((
            keys.find(|(_, suffix)| {
                names().any(|name| kebab(&format!("{name}{suffix}")) == kebab(typed))
            })?,
            schema,
        ))
    });
    let Some(((key, suffix), schema)) = found else {
        let known: Vec<&str> = options().map(|(option, _)| option.as_str()).collect();
        let known = if known.is_empty() {
            "none".to_owned()
        } else {
            known.join(", ")
        };
        bail!(
            diagnostic!("add-on `{name}` has no option `{}`", shorten(typed))
                .hint(text!("available options: {known}"))
        );
    };
    let warning = (is_secret(schema) && suffix.is_empty()).then(|| {
        chain_diagnostic::suggestion::record_secret_argument();
        format!("--addon-option {name}.{key} exposes a secret on the command line; use {name}.{key}File or {name}.{key}Env")
    });
    let value = match suffix {
        "File" => working_directory::locate(value, &folder),
        "Env" => Value::from(value),
        _ => option_value(schema, value, &folder),
    };
    let pointer = format!("/spec/addons/{index}/options/{key}");
    entry.options.insert(key, value);
    loaded
        .flags
        .insert(pointer, format!("--addon-option {name}.{typed}"));
    Ok(warning)
}
