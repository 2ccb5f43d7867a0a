//! Names the files and variables that third-party plugins receive from the user's computer.
//!
//! A plugin's schema decides which values are paths. A new build can thus turn a harmless value in a saved chain file, even its
//! own earlier default, into the path of any file.

use std::collections::{BTreeMap, BTreeSet};

use chain_model::spec::{LoadedSpec, LocalInput};
use chain_model::state::Revision;
use chain_plugin_sdk::folder::KindPaths;
use chain_process::suggestion::quote;
use chain_runtime::Plugin;
use chain_runtime::contract::{Diagnostic, Severity};
use plugin_yaml::json_pointer::escape;
use serde_json::{Value, json};

use crate::chain_update::ChainUpdateError;
use crate::options::{
    LIST_FILE, aliases, is_file, is_folder, is_key_folder, is_secret, properties,
};
use crate::{Resolved, ResolvedService, settings, undeclared};

/// The start of the permission to receive one file, folder or variable. A plugin cannot request it.
pub const PERMISSION: &str = "read:";

/// Returns the keys whose values the host reads for a plugin, each with whether it is a secret. A base reads its own options.
pub fn path_keys(plugin: &Plugin) -> BTreeMap<String, bool> {
    let (descriptor, mut keys) = (&plugin.descriptor, BTreeMap::new());
    let declared: BTreeSet<&String> = properties(&plugin.declared().options)
        .map(|(name, _)| name)
        .collect();
    for (name, property) in properties(&descriptor.options).filter(|it| declared.contains(it.0)) {
        for name in aliases(property).chain([name.as_str()]) {
            if is_secret(property) {
                keys.extend(["File", "Env"].map(|suffix| (format!("{name}{suffix}"), true)));
            }
            let is_read = is_file(property) || property.get(LIST_FILE).is_some();
            if is_folder(property) || (is_read && !is_secret(property)) {
                keys.insert(name.to_owned(), is_key_folder(property));
            }
        }
    }
    for kind in &descriptor.kinds {
        let paths = KindPaths::of(descriptor, &kind.key).keys;
        keys.extend(paths.into_iter().map(|path| (path.key, false)));
    }
    keys
}

/// Returns the pointer, the key and the value of each field at any depth.
fn fields<'a>(value: &'a Value, pointer: &str) -> Vec<(String, &'a str, &'a Value)> {
    let mut found = Vec::new();
    for (key, field) in value.as_object().into_iter().flatten() {
        let pointer = format!("{pointer}/{}", escape(key));
        found.extend(fields(field, &pointer));
        found.push((pointer, key.as_str(), field));
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        found.extend(fields(item, &format!("{pointer}/{index}")));
    }
    found
}

/// Returns the text of a value that can be a path. A list with one item counts as that item.
fn as_path(value: &Value) -> Option<&str> {
    let value = match value.as_array().map(Vec::as_slice) {
        Some([single]) => single,
        _ => value,
    };
    let text = value.as_str();
    text.filter(|text| !text.is_empty() && !text.contains('\n'))
}

/// Finds the values of the user's spec that were read for third-party plugins.
pub(crate) fn find<'a>(
    loaded: &LoadedSpec,
    services: impl Iterator<Item = &'a ResolvedService>,
) -> Vec<LocalInput> {
    let third_party = services.filter(|service| !service.plugin.is_built_in());
    let plugins: BTreeMap<&str, &Plugin> = third_party
        .map(|service| (service.plugin.name(), &*service.plugin))
        .collect();
    let (spec, mut inputs) = (&loaded.file.spec, Vec::new());
    for (name, plugin) in plugins {
        let keys = path_keys(plugin);
        if keys.is_empty() {
            continue;
        }
        let is_for_other_build = spec.plugins.iter().any(|pin| {
            pin.name == name && pin.digest.as_ref().is_some_and(|it| *it != plugin.digest)
        });
        let spec = json!(spec);
        for (pointer, key, value) in fields(&spec, "/spec") {
            let source = as_path(value).filter(|text| loaded.user_input(key, text).is_some());
            let (Some(is_secret), Some(source)) = (keys.get(key), source) else {
                continue;
            };
            let mut input = LocalInput::default();
            (input.plugin, input.key) = (name.to_owned(), key.to_owned());
            (input.source, input.is_secret) = (source.to_owned(), *is_secret);
            // Without a file, the user has typed the path in this command or in an earlier one.
            input.is_flag = loaded.flags.contains_key(&pointer) || loaded.path.is_none();
            input.is_for_other_build = is_for_other_build;
            inputs.push(input);
        }
    }
    inputs
}

/// Returns a note for each input. The note is a warning if the chain file gives the plugin an input for the first time.
///
/// # Errors
/// The value was written for a build that did not read it, and the user has not granted it.
pub(crate) fn check(
    resolved: &Resolved,
    last: Option<&Revision>,
    granted: &BTreeMap<String, BTreeSet<String>>,
) -> Result<Vec<(String, Diagnostic)>, ChainUpdateError> {
    let inputs = resolved.spec.local_inputs();
    let last = last.filter(|_| !inputs.is_empty());
    let stored = last.map(|last| fields(&last.spec, "")).unwrap_or_default();
    let mut notes = Vec::new();
    for input in inputs {
        let LocalInput {
            plugin,
            key,
            source,
            ..
        } = input;
        let mut services = resolved.all().chain(resolved.overrides.values());
        let Some(service) = services.find(|service| service.plugin.name() == plugin) else {
            continue;
        };
        // A revision has the content of a file, and the digest of a folder.
        let values = stored.iter().filter(|(_, name, _)| name == key);
        let values: Vec<&Value> = values.map(|(.., value)| *value).collect();
        let was_text = values.iter().any(|value| {
            let text = as_path(value).or(value.as_str());
            text.is_some_and(|text| text.trim_end_matches('\n') == source)
        });
        let is_same_build = last.is_some_and(|last| !settings::is_upgraded(last, service));
        let was_read = if input.is_secret {
            is_same_build && !input.is_for_other_build
        } else {
            let is_content = |value: &&Value| value.is_object() || as_path(value).is_none();
            !was_text && values.iter().any(is_content)
        };
        let permission = format!("{PERMISSION}{source}");
        let is_granted = granted
            .get(plugin)
            .is_some_and(|all| all.contains(&permission));
        let is_variable = input.is_secret && key.ends_with("Env");
        let what = if is_variable { "variable" } else { "file" };
        let effect = format!("receives your {what} {source}, from `{key}`");
        let is_accepted = input.is_flag || is_granted || was_read;
        // Secrets are not stored, so only the stored text shows that an earlier build did not read one.
        let is_new = !(input.is_secret && last.is_some());
        if !is_accepted && (was_text || (input.is_for_other_build && is_new)) {
            return Err(ChainUpdateError::Fixed {
                message: format!(
                    "plugin {plugin} would receive your {what} {source}, but `{key}` was written for another build of the plugin"
                ),
                hint: format!(
                    "remove `{key}` from the chain file, or to let the plugin read the {what}, add: --grant {}",
                    quote(&format!("{plugin}={permission}"))
                ),
            });
        }
        let (plugin, mut note) = undeclared::warning(&service.plugin, permission, &effect);
        if is_accepted {
            (note.severity, note.hint) = (Severity::Info, None);
            "local-input".clone_into(&mut note.code);
        }
        notes.push((plugin, note));
    }
    Ok(notes)
}
