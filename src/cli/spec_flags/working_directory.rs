//! Paths in flags are relative to the working directory, whereas paths in a chain file are relative to the file's folder.

use std::path::Path;

use chain_plugin_sdk::descriptor::{Descriptor, Kind};
use chain_plugin_sdk::folder::KindPaths;
use serde_json::Value;

/// Resolves a path from a flag. If the path exists in the working directory, returns it as an absolute path. If it does not exist there,
/// leaves it relative to the chain file's folder (`folder`).
pub(super) fn locate(path: &str, folder: &Path) -> Value {
    let is_local = !folder.as_os_str().is_empty() && path != "-" && Path::new(path).exists();
    let absolute = std::path::absolute(path).ok().filter(|_| is_local);
    let absolute = absolute.as_deref().and_then(Path::to_str);
    absolute.unwrap_or(path).into()
}

/// Finds the `NAME=VALUE` entries of a flag in which `VALUE` is a file path. Moves each such path from the field [`Kind::value`] to the
/// field [`KindPaths::flag_key`].
pub(super) fn separate_paths(entries: &mut Value, stack: &Descriptor, kind: &Kind, folder: &Path) {
    let path_key = KindPaths::of(stack, &kind.key).flag_key;
    let is_path = |text: &str| {
        let first = text
            .split(std::path::is_separator)
            .next()
            .unwrap_or_default();
        matches!(first, "." | "..") || text.starts_with("~/") || Path::new(text).has_root()
    };
    let entries = entries.as_array_mut().into_iter().flatten();
    for entry in entries.filter_map(Value::as_object_mut) {
        if let Some(Value::String(text)) = entry.get(&kind.value)
            && !path_key.is_empty()
            && is_path(text)
        {
            let path = locate(text, folder);
            entry.remove(&kind.value);
            entry.insert(path_key.clone(), path);
        }
    }
}
