//! Local folders and files as values in a chain spec.
//!
//! The user writes a path. The host packs the folder, stores it with the chain, and replaces the path with a [`Folder`]. A plugin
//! reads the small files that it asked for from that value, and mounts the whole folder in a container by its digest.
//!
//! ```
//! use chain_plugin_sdk::descriptor::Kind;
//! use chain_plugin_sdk::folder::PathKey;
//!
//! let apps = Kind {
//!     key: "apps".to_owned(),
//!     paths: vec![PathKey::folder("source").read(&["app.toml"]).ignore(&["target/"])],
//!     ..Kind::default()
//! };
//! assert!(apps.paths[0].folder);
//! ```

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The entry of `host-features` with which a host announces that it supports folders.
pub const HOST_FEATURE: &str = "folders";

/// The role in a reference to a folder. The name in the reference is the folder's digest.
pub const ROLE: &str = ":folder";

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
    /// the folder's `.chainignore` after them.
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
