//! Local folders and files as values in a chain spec.
//!
//! The user writes a path. The host packs the folder, stores it with the chain, and replaces the path with a [`Folder`]. A plugin
//! reads the small files that it asked for from that value, and mounts the whole folder in a container by its digest.
//!
//! ```
//! use chain_plugin_sdk::descriptor::Descriptor;
//! use chain_plugin_sdk::folder::{KindPaths, PathKey};
//!
//! let paths = KindPaths {
//!     keys: vec![PathKey::folder("source").read(&["app.toml"]).ignore(&["target/"])],
//!     ..KindPaths::default()
//! };
//! let stack = Descriptor {
//!     options: paths.declare("apps", serde_json::json!({"type": "object"})),
//!     ..Descriptor::default()
//! };
//! assert_eq!(KindPaths::of(&stack, "apps"), paths);
//! ```

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::descriptor::Descriptor;

/// The entry of `host-features` with which a host announces that it supports folders.
pub const HOST_FEATURE: &str = "folders";

/// The role in a reference to a folder. The name in the reference is the folder's digest.
pub const ROLE: &str = ":folder";

/// The file that the host adds to a folder, and to [`Folder::files`], if it packs a Go package with its surroundings (`x-chain-go`).
///
/// Its lines are the package's folder, the folder of its workspace or module, and the value for `GOWORK`. Each folder is empty or
/// ends with `/`.
pub const GO_LAYOUT: &str = ".chain-go";

/// A folder that the host has packed. As the type of an option, it has the schema `{"format": "folder"}`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Folder {
    /// The SHA-256 digest of the packed folder, as 64 hex digits. It does not depend on file times or owners.
    pub digest: String,
    /// The text of each file that matches [`PathKey::read`], by its path in the folder.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
}

#[cfg(feature = "schema")]
impl schemars::JsonSchema for Folder {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Folder".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({"type": ["string", "object"], "format": "folder"})
    }
}

/// The keyword of a stack's `options` schema that holds the [`KindPaths`] of each kind. A new field in the descriptor would break
/// plugins that list all of its fields.
const KIND_PATHS: &str = "x-chain-paths";

/// The local paths in the entries of one of a stack's kinds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct KindPaths {
    /// The keys of an entry that name a local folder or file.
    pub keys: Vec<PathKey>,
    /// If set, the kind's flag stores a `VALUE` that is `.` or `..`, or starts with `./`, `../`, `/` or `~/`, under this key
    /// instead of the kind's `value`. The flag removes the other of the two keys from the entry.
    pub flag_key: String,
}

impl KindPaths {
    /// Adds these paths to a stack's `options` schema, for the kind with this `key`.
    pub fn declare(&self, key: &str, mut options: Value) -> Value {
        if let Some(schema) = options.as_object_mut() {
            let kinds = schema.entry(KIND_PATHS).or_insert_with(|| json!({}));
            if let Some(kinds) = kinds.as_object_mut() {
                kinds.insert(key.to_owned(), json!(self));
            }
        }
        options
    }

    /// Returns the paths that a stack declares for the kind with this `key`.
    pub fn of(stack: &Descriptor, key: &str) -> Self {
        let kinds = stack.options.get(KIND_PATHS);
        let paths = kinds.and_then(|kinds| Self::deserialize(kinds.get(key)?).ok());
        paths.unwrap_or_default()
    }
}

/// A key in the entries of a stack's kind whose value is a local path.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PathKey {
    /// The key, such as `source`.
    pub key: String,
    /// Whether the path names a folder, which becomes a [`Folder`]. The path of a file is replaced with the file's text.
    pub folder: bool,
    /// Glob patterns for the text files that the plugin reads, relative to the folder. Only `**` matches a `/`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub read: Vec<String>,
    /// Patterns in the syntax of `.gitignore` for files to leave out. The host applies `.*` and `node_modules` before them, and
    /// the folder's `.chainignore` after them. `PATTERN if FILE` applies only beside that file.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ignore: Vec<String>,
}

impl PathKey {
    /// Declares a key that names a text file.
    pub fn file(key: &str) -> Self {
        Self {
            key: key.to_owned(),
            ..Self::default()
        }
    }

    /// Declares a key that names a folder.
    pub fn folder(key: &str) -> Self {
        Self {
            folder: true,
            ..Self::file(key)
        }
    }

    /// Adds patterns for the files that the plugin reads.
    #[must_use]
    pub fn read(mut self, patterns: &[&str]) -> Self {
        self.read.extend(patterns.iter().map(|&text| text.into()));
        self
    }

    /// Adds patterns for the files to leave out.
    #[must_use]
    pub fn ignore(mut self, patterns: &[&str]) -> Self {
        self.ignore.extend(patterns.iter().map(|&text| text.into()));
        self
    }
}
