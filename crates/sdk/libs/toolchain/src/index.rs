//! The index of a folder of built-in plugins. `chain-plugin` writes it, and a debug build of the host reads it.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

/// The file name of the index.
pub const FILE: &str = "index.json";

/// The package name of the template engine. The engine is built like a plugin, but the catalog of plugins does not list it.
pub const TEMPLATE_ENGINE: &str = "template_engine";

/// One component in the folder.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Entry {
    /// The descriptor, as JSON.
    pub descriptor: String,
    /// `sha256:` and the digest of the component.
    pub digest: String,
    /// A digest of the inputs and outputs of the component's build.
    pub fingerprint: String,
}

/// Reads the entries of `folder`, by package name.
pub fn read(folder: &Path) -> io::Result<BTreeMap<String, Entry>> {
    Ok(serde_json::from_slice(&std::fs::read(folder.join(FILE))?)?)
}
