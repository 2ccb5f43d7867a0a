//! Detects whether a file is a chain, another party's bundle or another tool's file, and which plugin reads it.

use std::collections::BTreeSet;

use chain_plugin_sdk::descriptor::Format;
use plugin_yaml::Node;
use serde_json::Value;

use super::convert::{Reader, layout, readers, recognizers};
use super::resolve::host_keys;
use chain_model::spec::{RawFile, SpecError};
use chain_model::state::bundle;
use chain_runtime::Catalog;

/// The prefix of a chain's `apiVersion`.
const GROUP: &str = "chain.dev/";

/// The kind of a document.
pub enum FileKind<'a> {
    /// A chain file, which may contain errors.
    Chain,
    /// A bundle, which is a file that another party exported to describe its nodes.
    Bundle,
    /// A file of another tool, and the plugin that reads it.
    Other(Reader<'a>),
    /// YAML with a syntax error.
    Faulty(SpecError),
    /// A file that neither the host nor any plugin recognizes.
    Unknown,
}

/// Detects the kind of a single document. A chain file is recognized by its keys. Another tool's file is recognized by its name or,
/// failing that, by its keys.
pub fn recognise<'a>(raw: &RawFile, catalog: &'a Catalog) -> FileKind<'a> {
    let name = raw.path.file_name().and_then(|name| name.to_str());
    let named = |format: &Format| {
        format
            .detect
            .iter()
            .any(|known| Some(known.as_str()) == name)
    };
    let named = || {
        recognizers(catalog)
            .find(|reader| named(reader.1) || layout::locate(*reader, &raw.path).is_some())
    };
    let keyed = |has: &dyn Fn(&str) -> bool| {
        let all = |words: &String| {
            let mut words = words.split_whitespace().peekable();
            words.peek().is_some() && words.all(has)
        };
        recognizers(catalog).find(|(_, format)| format.keys.iter().any(all))
    };
    let by_toml = || {
        let keys = toml_keys(&raw.text);
        keyed(&|key| keys.contains(key) || has_toml_prefix(&raw.text, key))
    };
    let tree = match raw.tree() {
        Ok(tree) => tree,
        Err(fault) => {
            // Try JSON too, because JSON parsers accept some files that are not valid YAML, such as files with duplicate keys.
            let reader = if let Ok(json) = serde_json::from_str::<Value>(&raw.text) {
                named().or_else(|| keyed(&|key| json.get(key).is_some()))
            } else {
                by_toml()
            };
            if let Some(reader) = reader {
                return FileKind::Other(reader);
            }
            return match named() {
                Some(reader) if !is_yaml(raw) => FileKind::Other(reader),
                None if !is_yaml(raw) => FileKind::Unknown,
                _ => FileKind::Faulty(fault),
            };
        }
    };
    let keys: BTreeSet<&str> = tree
        .entries()
        .iter()
        .map(|entry| entry.key.as_str())
        .collect();
    let has = |key: &str| keys.contains(key);
    let own = has("spec") || has("apiVersion");
    if tree.get("kind").and_then(Node::text) == Some(bundle::KIND) || (own && has("checks")) {
        return FileKind::Bundle;
    }
    let version = tree.get("apiVersion").and_then(Node::text);
    if version.is_some_and(|version| !version.starts_with(GROUP)) {
        return keyed(&|word| has_pointer(&tree, word)).map_or(FileKind::Unknown, FileKind::Other);
    }
    if own {
        return FileKind::Chain;
    }
    if let Some(reader) = named().or_else(|| keyed(&|word| has(word) || has_pointer(&tree, word))) {
        return FileKind::Other(reader);
    }
    // Try TOML if the YAML parser returned a single string, because a file of `key=value` lines parses that way.
    if let Some(reader) = tree.text().and_then(|_| by_toml()) {
        return FileKind::Other(reader);
    }
    // Treat the file as a chain file if it has chain fields, such as `nodes`, at the top level instead of under `spec`. The errors then
    // explain where the fields belong.
    let own = |key: &&str| ["kind", "metadata"].contains(key) || host_keys().any(|own| own == *key);
    let most = ["metadata", "stack", "nodes"].into_iter().any(has) && keys.iter().all(own);
    if tree.is_null() || most {
        return FileKind::Chain;
    }
    FileKind::Unknown
}

/// Finds the plugin that can read a plain list of another party's nodes. A plugin declares such a format with `[]=PREFIX` in the
/// format's `keys`. The format matches if the first entry of the file starts with `PREFIX`.
pub fn list_reader<'a>(raw: &RawFile, catalog: &'a Catalog) -> Option<Reader<'a>> {
    readers(catalog).find(|(_, format)| {
        let mut prefixes = format.keys.iter().filter_map(|key| key.strip_prefix("[]="));
        prefixes.any(|prefix| {
            let first = || plugin_yaml::word_list(&raw.text).into_iter().next();
            raw.text.contains(prefix) && first().is_some_and(|entry| entry.starts_with(prefix))
        })
    })
}

/// Returns whether `tree` matches the pattern in `word`. The pattern `/a/b` requires a value at that path, and `/a/b=text` also requires
/// that text. In the path, `*` matches any list item, and `~1` stands for a slash.
fn has_pointer(tree: &Node, word: &str) -> bool {
    let Some(word) = word.strip_prefix('/') else {
        return false;
    };
    let (pointer, expected) = word
        .split_once('=')
        .map_or((word, None), |(pointer, text)| (pointer, Some(text)));
    let found = pointer.split('/').fold(vec![tree], |nodes, key| {
        let nodes = nodes.into_iter();
        match key {
            "*" => nodes.flat_map(Node::items).map(AsRef::as_ref).collect(),
            _ => nodes
                .filter_map(|node| node.get(&key.replace("~1", "/")))
                .collect(),
        }
    });
    found
        .iter()
        .any(|node| expected.is_none() || node.text() == expected)
}

/// Returns whether any key in a TOML text matches the pattern in `word`. Only patterns of the form `PREFIX*` can match. Searches all
/// tables.
fn has_toml_prefix(text: &str, word: &str) -> bool {
    word.strip_suffix('*').is_some_and(|prefix| {
        let mut keys = text.lines().filter_map(|line| line.split_once('='));
        keys.any(|(key, _)| {
            key.trim().trim_matches(['"', '\'']).starts_with(prefix) && !key.contains(':')
        })
    })
}

/// Returns whether a file has a YAML extension or no extension.
fn is_yaml(raw: &RawFile) -> bool {
    let ending = raw.path.extension();
    ending.is_none_or(|ending| {
        ENDINGS
            .iter()
            .any(|known| ending.eq_ignore_ascii_case(known))
    })
}

/// The extensions that kubectl reads as YAML.
const ENDINGS: [&str; 3] = ["yaml", "yml", "json"];

/// Returns the extensions to look for in a folder: the YAML extensions, and the extensions of the file names that plugins recognize.
pub fn endings(catalog: &Catalog) -> BTreeSet<String> {
    let names = readers(catalog).flat_map(|(_, format)| &format.detect);
    let known = names.filter_map(|name| name.rsplit_once('.'));
    let known = known.map(|(_, ending)| ending.to_ascii_lowercase());
    known.chain(ENDINGS.map(str::to_owned)).collect()
}

/// Returns the top-level keys and tables of a TOML text. Each table is listed both by name and by its literal header, so that a format
/// can require `[[services]]`.
fn toml_keys(text: &str) -> BTreeSet<&str> {
    let mut keys = BTreeSet::new();
    let mut top = true;
    for line in text.lines().map(str::trim) {
        let word = if let Some(table) = line.strip_prefix('[') {
            top = false;
            keys.insert(line.split('#').next().unwrap_or_default().trim_end());
            table.trim_start_matches('[').split(['.', ']']).next()
        } else if top && !line.starts_with('#') {
            line.split_once('=').map(|(key, _)| key)
        } else {
            None
        };
        keys.extend(word.map(|word| word.trim().trim_matches(['"', '\''])));
    }
    keys.remove("");
    keys
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_and_keys_of_toml_are_known() {
        let text = "# a = 1\ntitle = \"x = y\"\n[[services]] # all\nname = 1\n[a.b]\n";
        let keys: Vec<&str> = toml_keys(text).into_iter().collect();
        assert_eq!(keys, ["[[services]]", "[a.b]", "a", "services", "title"]);
    }
}
