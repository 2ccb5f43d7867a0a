//! Local folders and files as values in a chain spec.
//!
//! The user writes a path. The host packs the folder, stores it with the chain, and replaces the path with a [`Folder`]. That value
//! contains the text of the small files that the plugin asked for. It also has a digest, with which the plugin can mount the whole folder
//! in a container.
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

/// The feature name that a host lists in `host-features` if it supports local folders as spec values.
pub const HOST_FEATURE: &str = "folders";

/// The special role name that marks a `Ref` as a reference to a folder. The `name` of such a reference is the folder's digest.
pub const ROLE: &str = ":folder";

/// The name of a file that describes the layout of a packed Go project. With `x-chain-go`, the host packs a Go package together with its
/// enclosing module or workspace. It then adds this file to the folder and to [`Folder::files`].
///
/// The file has three lines: the package's folder, the folder of its workspace or module, and the value for `GOWORK`. Each folder path is
/// empty or ends with `/`.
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

/// The keyword in a stack's `options` schema that holds the [`KindPaths`] of each subject kind. This is a schema keyword instead of a
/// descriptor field, because a new field would break plugins that list all descriptor fields.
const KIND_PATHS: &str = "x-chain-paths";

/// Lists the spec fields that hold local file or folder paths. Each value of this type describes the spec entries of one subject kind.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct KindPaths {
    /// The fields of a spec entry whose value is the path of a local folder or file.
    pub keys: Vec<PathKey>,
    /// The spec field that receives a path from the kind's command-line flag. If this is set, the flag checks whether the `VALUE` in
    /// `NAME=VALUE` is a path. A path is `.` or `..`, or starts with `./`, `../`, `/` or `~/`. The flag stores a path in this field. It
    /// stores any other value in the field named by `Kind::value`. In both cases, it removes the other of these two fields from the spec
    /// entry.
    pub flag_key: String,
}

impl KindPaths {
    /// Adds this declaration of path fields to a stack's `options` schema. `key` is the spec key of the subject kind, such as `apps`.
    pub fn declare(&self, key: &str, mut options: Value) -> Value {
        if let Some(schema) = options.as_object_mut() {
            let kinds = schema.entry(KIND_PATHS).or_insert_with(|| json!({}));
            if let Some(kinds) = kinds.as_object_mut() {
                kinds.insert(key.to_owned(), json!(self));
            }
        }
        options
    }

    /// Returns the path fields that a stack declares for one subject kind. `key` is the spec key of that kind, such as `apps`.
    pub fn of(stack: &Descriptor, key: &str) -> Self {
        let kinds = stack.options.get(KIND_PATHS);
        let paths = kinds.and_then(|kinds| Self::deserialize(kinds.get(key)?).ok());
        paths.unwrap_or_default()
    }
}

/// Declares one spec field whose value is a local path, such as the `source` folder of an application. The field belongs to the spec
/// entries of one subject kind.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PathKey {
    /// The name of the field, such as `source`.
    pub key: String,
    /// Whether the path names a folder or a file. The host replaces a folder's path with a [`Folder`], and a file's path with the file's
    /// text.
    pub folder: bool,
    /// Glob patterns for the text files that the plugin reads, relative to the folder. Only `**` matches a `/`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub read: Vec<String>,
    /// Patterns for files to leave out, in the syntax of `.gitignore`. The host first applies the default patterns `.*` and
    /// `node_modules`, then these patterns, and then the folder's `.chainignore`. A pattern of the form `PATTERN if FILE` applies only in
    /// a directory that contains `FILE`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ignore: Vec<String>,
}

impl PathKey {
    /// Declares a spec field whose value is the path of a text file.
    pub fn file(key: &str) -> Self {
        Self {
            key: key.to_owned(),
            ..Self::default()
        }
    }

    /// Declares a spec field whose value is the path of a folder.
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
