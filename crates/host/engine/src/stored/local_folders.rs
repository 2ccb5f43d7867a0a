//! Remembers where the folders of a chain were read, so that `apply NAME` can read them again.
//!
//! The paths stay in the user's data directory. A path in the cluster would let others choose which local files are uploaded. Each
//! path is tied to the chain's UID and to the digest that was read from it, so a version that someone else deployed is not replaced.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use chain_model::spec::LoadedSpec;
use chain_model::state::store::digest_of;
use chain_process::own_folder;
use chain_render::Resolved;
use serde_json::Value;

/// Paths by digest.
type Paths = BTreeMap<String, PathBuf>;

fn directory() -> io::Result<PathBuf> {
    let data = own_folder::data_of_user(|name| std::env::var_os(name));
    Ok(data.ok_or(io::ErrorKind::NotFound)?.join("folders"))
}

/// The UID comes from the cluster, so it is not used as a file name.
fn file_name(uid: &str) -> String {
    format!("{}.json", digest_of(uid.as_bytes()))
}

fn load(uid: &str) -> io::Result<Paths> {
    let bytes = own_folder::read(&own_folder::open(&directory()?)?, &file_name(uid))?;
    Ok(serde_json::from_slice(&bytes)?)
}

/// Records the folders that were read for the chain with this UID.
pub fn remember(uid: &str, resolved: &Resolved) -> io::Result<()> {
    if resolved.folders.packed.is_empty() {
        return Ok(());
    }
    let mut paths = load(uid).unwrap_or_default();
    let packed = resolved.folders.packed.iter();
    paths.extend(packed.map(|(digest, folder)| (digest.clone(), folder.path.clone())));
    let directory = own_folder::open_or_create(&directory()?)?;
    own_folder::replace(&directory, &file_name(uid), &[&serde_json::to_vec(&paths)?])
}

/// Replaces each folder of a stored spec with the path that this user read it from, if that directory still exists. Returns the
/// paths.
pub fn restore_paths(uid: &str, loaded: &mut LoadedSpec) -> serde_json::Result<Vec<String>> {
    let Ok(paths) = load(uid) else {
        return Ok(Vec::new());
    };
    let mut spec = serde_json::to_value(&loaded.file.spec)?;
    let mut restored = Vec::new();
    for (pointer, digest) in folder_values(&spec) {
        let path = paths.get(&digest).filter(|path| path.is_dir());
        if let Some(path) = path.and_then(|path| path.to_str())
            && let Some(value) = spec.pointer_mut(&pointer)
        {
            *value = Value::from(path);
            let origin = "local folder".to_owned();
            loaded.flags.insert(format!("/spec{pointer}"), origin);
            restored.push(path.to_owned());
        }
    }
    loaded.file.spec = serde_json::from_value(spec)?;
    Ok(restored)
}

/// Adds `files` to each folder that an operation names only by its digest, from the same key and digest in the spec `before`.
pub(crate) fn complete(spec: &mut Value, before: &Value) {
    let known = folder_values(before);
    let key = |pointer: &str| pointer.rsplit('/').next().map(str::to_owned);
    for (pointer, digest) in folder_values(spec) {
        let same = known
            .iter()
            .find(|(earlier, other)| *other == digest && key(earlier) == key(&pointer));
        if let Some(stored) = same.and_then(|(earlier, _)| before.pointer(earlier))
            && let Some(value) = spec.pointer_mut(&pointer)
        {
            value.clone_from(stored);
        }
    }
}

/// Returns the JSON pointer and the digest of each value in `value` that has the form of a folder.
fn folder_values(value: &Value) -> Vec<(String, String)> {
    let children: Vec<(String, &Value)> = match value {
        Value::Array(items) => (0..)
            .map(|index: usize| index.to_string())
            .zip(items)
            .collect(),
        Value::Object(fields) => {
            if fields.keys().all(|key| key == "digest" || key == "files")
                && let Some(Value::String(digest)) = fields.get("digest")
            {
                return vec![(String::new(), digest.clone())];
            }
            let escape = |key: &str| key.replace('~', "~0").replace('/', "~1");
            fields
                .iter()
                .map(|(key, field)| (escape(key), field))
                .collect()
        }
        _ => Vec::new(),
    };
    let below = children.into_iter().flat_map(|(key, child)| {
        let found = folder_values(child).into_iter();
        found.map(move |(pointer, digest)| (format!("/{key}{pointer}"), digest))
    });
    below.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_operation_can_name_a_folder_by_its_digest() {
        let folder = |file: &str| json!({"digest": "d", "files": {file: "text"}});
        let before = json!({"apps": [{"assets": folder("a"), "source": folder("b")}]});
        let mut spec = json!({"apps": [{"source": {"digest": "e"}}, {"source": {"digest": "d"}}]});
        complete(&mut spec, &before);
        assert_eq!(
            spec,
            json!({"apps": [{"source": {"digest": "e"}}, {"source": folder("b")}]})
        );
    }
}
