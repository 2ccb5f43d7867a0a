//! Replaces local paths in the spec with their content, so that the stored spec does not depend on local files.
//!
//! A file path is replaced with the file's text. A folder path is replaced with the folder's digest and the files that the plugin reads.

use std::collections::{BTreeMap, BTreeSet};

use chain_model::spec::{LoadedSpec, SpecError};
use chain_plugin_sdk::descriptor::{Descriptor, Kind};
use chain_plugin_sdk::folder::{Folder, KindPaths, PathKey};
use serde_json::{Map, Value, json};

use crate::options::{is_folder, is_key_folder, properties, read_base64, read_text};
use chain_pack::{PackedFolder, pack, pack_project};

/// The schema keyword that marks spec fields as paths of binary files. Its value lists the field names for each subject kind.
const BINARY: &str = "x-chain-binary";
/// The schema keyword that marks spec fields as paths of folders that may contain Go or Java code. Its value lists the field names for each
/// subject kind.
const GO: &str = "x-chain-go";
const PATH_NOT_ALLOWED: &str = "a path is allowed only in a chain file or a flag";

/// The folders that a spec refers to.
#[derive(Debug, Clone, Default)]
pub struct SpecFolders {
    /// The digests of all referenced folders.
    pub digests: BTreeSet<String>,
    /// The folders that this command has read, by digest. All other folders must already be stored with the chain.
    pub packed: BTreeMap<String, PackedFolder>,
}

impl SpecFolders {
    /// Replaces local paths with their content in the spec entries that the stack defines, such as a chaincode's source folder.
    pub(super) fn replace_in_kinds(
        &mut self,
        loaded: &LoadedSpec,
        stack: &Descriptor,
        values: &mut BTreeMap<String, Value>,
    ) -> Result<(), SpecError> {
        for kind in &stack.kinds {
            if let Some(entries) = values.get_mut(&kind.key) {
                self.replace_in_entries(
                    loaded,
                    stack,
                    kind,
                    entries,
                    &format!("/spec/{}", kind.key),
                )?;
            }
        }
        Ok(())
    }

    fn replace_in_entries(
        &mut self,
        loaded: &LoadedSpec,
        stack: &Descriptor,
        kind: &Kind,
        entries: &mut Value,
        pointer: &str,
    ) -> Result<(), SpecError> {
        // Treat a single entry as a list with one item.
        let entries = match entries {
            Value::Array(list) => list.as_mut_slice(),
            single => std::slice::from_mut(single),
        };
        let paths = KindPaths::of(stack, &kind.key);
        for (index, entry) in entries.iter_mut().enumerate() {
            for declared in &paths.keys {
                if let Some(value) = entry.get_mut(&declared.key) {
                    let pointer = format!("{pointer}/{index}/{}", declared.key);
                    let keyword = if declared.folder { GO } else { BINARY };
                    let keys = stack
                        .options
                        .get(keyword)
                        .and_then(|kinds| kinds.get(&kind.key)?.as_array());
                    let is_listed = keys.is_some_and(|keys| keys.contains(&json!(declared.key)));
                    self.replace(loaded, declared, is_listed, value, &pointer)?;
                }
            }
            for inner in stack.kinds.iter().filter(|inner| inner.within == kind.name) {
                if let Some(nested) = entry.get_mut(&inner.key) {
                    let pointer = format!("{pointer}/{index}/{}", inner.key);
                    self.replace_in_entries(loaded, stack, inner, nested, &pointer)?;
                }
            }
        }
        Ok(())
    }

    /// Prepares the options of the service at `pointer`. First renames options that use a former name. Then replaces each folder path
    /// (`format: folder`) with the folder's digest and content.
    pub(super) fn replace_in_options(
        &mut self,
        loaded: &LoadedSpec,
        schema: &Value,
        options: &mut Map<String, Value>,
        pointer: &str,
    ) -> Result<(), SpecError> {
        crate::options::rename(schema, options);
        for (name, property) in properties(schema).filter(|(_, property)| is_folder(property)) {
            let patterns = |keyword: &str| {
                let list = property.get(keyword).cloned().unwrap_or_default();
                serde_json::from_value(list).unwrap_or_default()
            };
            let declared = PathKey {
                read: patterns("x-chain-read"),
                ignore: patterns("x-chain-ignore"),
                ..PathKey::folder(name)
            };
            if let Some(value) = options.get_mut(name) {
                let pointer = format!("{pointer}/options/{name}");
                if !is_key_folder(property) {
                    self.replace(loaded, &declared, false, value, &pointer)?;
                } else if !loaded.is_given(&pointer) {
                    return Err(loaded.refuse(
                        &pointer,
                        format!("`{name}`: {PATH_NOT_ALLOWED}"),
                        None,
                    ));
                }
            }
        }
        Ok(())
    }

    /// Replaces one local path in the spec with its content. `is_listed` selects a special way to read the path: a folder is packed with
    /// its project ([`GO`]), and a file is read as binary data ([`BINARY`]).
    fn replace(
        &mut self,
        loaded: &LoadedSpec,
        declared: &PathKey,
        is_listed: bool,
        value: &mut Value,
        pointer: &str,
    ) -> Result<(), SpecError> {
        let key = &declared.key;
        let refuse =
            |message: String, hint| loaded.refuse(pointer, format!("`{key}`: {message}"), hint);
        if let Some([single]) = value.as_array().map(Vec::as_slice) {
            *value = single.clone();
        }
        let path = match &*value {
            Value::Null => return Ok(()),
            // A value with a line break is already the file's content, so leave it unchanged. A path never contains a line break.
            Value::String(text) if !declared.folder && text.contains('\n') => return Ok(()),
            Value::String(path) if !path.is_empty() => path,
            stored => {
                let folder = serde_json::from_value::<Folder>(stored.clone()).ok();
                let folder = folder.filter(|folder| declared.folder && is_digest(&folder.digest));
                let folder = folder.ok_or_else(|| refuse("expected a path".to_owned(), None))?;
                self.digests.insert(folder.digest);
                return Ok(());
            }
        };
        // Accept only paths from the user. Otherwise a plugin, or anyone who can edit the stored spec, could make this command upload
        // the user's files.
        let input = loaded
            .user_input(key, path)
            .filter(|_| loaded.is_given(pointer));
        let input = input.ok_or_else(|| refuse(PATH_NOT_ALLOWED.to_owned(), None))?;
        if declared.folder {
            let read = if is_listed { pack_project } else { pack };
            let (folder, packed) = read(&input.path(), declared)
                .map_err(|error| refuse(format!("cannot pack `{path}`: {error}"), error.hint()))?;
            *value = json!(folder);
            self.packed.insert(folder.digest.clone(), packed);
            self.digests.insert(folder.digest);
        } else {
            let read = if is_listed { read_base64 } else { read_text };
            let text = read(&input)
                .map_err(|cause| refuse(format!("cannot read `{path}`: {cause}"), None))?;
            *value = text.into();
        }
        Ok(())
    }
}

fn is_digest(text: &str) -> bool {
    text.len() == 64
        && text
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stack() -> Descriptor {
        let kind = |name: &str, within: &str| Kind {
            name: name.to_owned(),
            key: format!("{name}s"),
            within: within.to_owned(),
            ..Kind::default()
        };
        let keys = vec![
            PathKey::folder("source").read(&["a"]),
            PathKey::file("notes"),
        ];
        let paths = KindPaths {
            keys,
            ..KindPaths::default()
        };
        Descriptor {
            kinds: vec![kind("team", ""), kind("app", "team")],
            options: paths.declare("apps", json!({})),
            ..Descriptor::default()
        }
    }

    fn replaced(loaded: &LoadedSpec, teams: Value) -> Result<(Value, SpecFolders), String> {
        let mut values = BTreeMap::from([("teams".to_owned(), teams)]);
        let mut folders = SpecFolders::default();
        let result = folders.replace_in_kinds(loaded, &stack(), &mut values);
        result.map_err(|error| error.to_string())?;
        Ok((values["teams"].clone(), folders))
    }

    #[test]
    fn paths_are_read_once_and_never_from_a_stored_spec() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("app")).unwrap();
        std::fs::write(root.path().join("app/a"), "text").unwrap();
        let file = LoadedSpec {
            path: Some(root.path().join("chain.yaml")),
            ..LoadedSpec::default()
        };
        let given = json!(["plain", {"apps": [{"source": "app", "notes": "app/a"}]}]);
        let (stored, folders) = replaced(&file, given.clone()).unwrap();
        let digest = folders.digests.first().unwrap();
        assert_eq!(
            stored[1]["apps"][0],
            json!({"source": {"digest": digest, "files": {"a": "text"}}, "notes": "text\n"})
        );
        assert_eq!(folders.packed[digest].path, root.path().join("app"));

        let (again, reopened) = replaced(&LoadedSpec::default(), stored.clone()).unwrap();
        assert_eq!((again, &reopened.digests), (stored, &folders.digests));
        assert!(reopened.packed.is_empty());
        assert_eq!(
            replaced(&LoadedSpec::default(), given).unwrap_err(),
            "`source`: a path is allowed only in a chain file or a flag"
        );
        for wrong in [json!(3), json!(""), json!({"digest": "../x"})] {
            let message = replaced(&file, json!([{"apps": [{"source": wrong}]}])).unwrap_err();
            assert!(message.ends_with("`source`: expected a path"), "{message}");
        }
    }
}
