//! Support for template plugins, which consist of templates instead of code. This module builds a component from a template folder. It also
//! detects whether a component uses the same template engine as this binary.

mod connect;
mod files;
mod keys;
mod manifest;
mod requests;
mod stack;

use std::path::Path;

use chain_diagnostic::{Diagnostic, diagnostic};
use chain_plugin_toolchain::section;
use chain_plugin_toolchain::template::{MAX_BUNDLE_BYTES, SECTION, attach};
use serde_json::json;

use crate::builtin::{self, Code};
use crate::error::PluginError;

/// The file that makes a folder a template plugin.
pub const MANIFEST: &str = "plugin.yaml";

/// A special subject name. When the precompiled template engine calls `host.state` with this name, it receives the plugin's bundle of
/// templates.
pub(crate) const BUNDLE_SUBJECT: &str = ":template";

/// Whether `path` is the folder of a template plugin.
pub fn is_folder(path: &Path) -> bool {
    path.join(MANIFEST).is_file()
}

/// Builds the component of a folder. The same files always produce the same bytes. Templates are not compiled here; the
/// engine reports their syntax errors when a session opens.
pub fn build(folder: &Path) -> Result<Vec<u8>, PluginError> {
    let path = folder.join(MANIFEST);
    let text = files::read_text(&path)?;
    let mut templates = files::read_templates(folder)?;
    let manifest = manifest::parse(&text, &templates).map_err(|error| PluginError::Template {
        location: format!("{}:{}", path.display(), error.line),
        message: error.message,
    })?;
    templates.extend(manifest.inline_templates);
    let bundle = json!({
        "descriptor": manifest.descriptor,
        "keys": manifest.keys,
        "facts": manifest.facts,
        "connect": manifest.connect,
        "exports": manifest.exports,
        "stack": manifest.stack,
        "files": templates,
    });
    let bundle = bundle.to_string();
    if bundle.len() > MAX_BUNDLE_BYTES {
        return Err(files::too_large(folder));
    }
    let descriptor = serde_json::to_vec(&manifest.descriptor).unwrap_or_default();
    builtin::table()
        .template_engine
        .and_then(|(engine, _)| attach(engine, bundle.as_bytes(), &descriptor))
        .ok_or_else(|| {
            let message = diagnostic!("this kubectl-chain has no template engine")
                .hint("rebuild it with `make build`");
            invalid(folder, message)
        })
}

/// Checks whether `component` is exactly what [`build`] produces with this binary's template engine. If so, returns the precompiled engine
/// and the component's bundle of templates, so that nothing needs to be compiled.
pub(crate) fn precompiled(component: &[u8]) -> Option<(Code, &str)> {
    let (engine, code) = builtin::table().template_engine?;
    let bundle = section::read(component, SECTION).ok()??;
    let descriptor = section::read(component, section::DESCRIPTOR).ok()??;
    if attach(engine, bundle, descriptor)? != component {
        return None;
    }
    Some((code, str::from_utf8(bundle).ok()?))
}

/// Returns the names of the variables in the section `connect` of a template plugin.
pub fn connect_variables(plugin: &crate::Plugin) -> Vec<String> {
    let bundle = bundle_of(plugin).unwrap_or_default();
    let maps = ["/connect/variables", "/connect/credentials"]
        .into_iter()
        .filter_map(|pointer| bundle.pointer(pointer)?.as_object());
    maps.flat_map(|map| map.keys().cloned()).collect()
}

/// Returns the type and the encoding of each key of a template plugin, such as `ed25519 (hex)`.
pub fn key_formats(plugin: &crate::Plugin) -> std::collections::BTreeMap<String, String> {
    use chain_model::object::text;

    let bundle = bundle_of(plugin).unwrap_or_default();
    let keys = bundle.get("keys").and_then(serde_json::Value::as_object);
    let format = |key| format!("{} ({})", text(key, &["type"]), text(key, &["encoding"]));
    let keys = keys.into_iter().flatten();
    keys.map(|(name, key)| (name.clone(), format(key)))
        .collect()
}

fn bundle_of(plugin: &crate::Plugin) -> Option<serde_json::Value> {
    let component = plugin.component().ok()??;
    serde_json::from_slice(section::read(&component, SECTION).ok()??).ok()
}

fn invalid(path: &Path, message: impl Into<Diagnostic>) -> PluginError {
    PluginError::Template {
        location: path.display().to_string(),
        message: message.into(),
    }
}
