//! The plugins that the user has installed. A per-user folder holds the components, named by digest, and an index of their descriptors.
//!
//! Commands read only the index, and read a component only to compile it. Changes take a lock and replace each file atomically, so
//! concurrent changes are safe and readers always see a consistent list.

pub mod archive;
mod index;
mod kept;

use std::io;
use std::path::{Path, PathBuf};

use cap_std::fs::Dir;
use chain_plugin_sdk::descriptor::Descriptor;
use serde::{Deserialize, Serialize};

use super::catalog::nearest;
use super::component::Plugin;
use super::contract_version::ContractVersion;
use chain_diagnostic::{Diagnose, suggest};
use chain_process::own_folder::{self, open_or_create, replace};

pub use kept::KeptBuilds;

/// The index entry of an installed plugin.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InstalledPlugin {
    /// The component's digest: `sha256:` and 64 hex digits.
    pub digest: String,
    /// The contract version that the plugin was built for.
    pub contract: ContractVersion,
    /// The argument that the user passed to install the plugin. An update of the plugin reuses this argument. Empty if unknown.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub source: String,
    /// A public address of this exact build. Empty if unknown.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub address: String,
    /// The public key that signed the component, in the form that `--key` accepts. Empty if no signature was required.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub signed_by: String,
    /// The plugin's self-description.
    pub descriptor: Descriptor,
}

impl InstalledPlugin {
    /// Creates the entry for a plugin whose signature was not verified.
    pub fn new(plugin: &Plugin, source: &str, address: &str) -> Self {
        Self {
            digest: plugin.digest.clone(),
            contract: plugin.contract,
            source: source.to_owned(),
            address: address.to_owned(),
            signed_by: String::new(),
            descriptor: plugin.declared().clone(),
        }
    }

    /// Returns the plugin's name.
    pub fn name(&self) -> &str {
        &self.descriptor.name
    }
}

/// An error while reading or changing the installed plugins.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum InstalledError {
    /// The user has no home directory.
    #[error("cannot determine the directory for installed plugins")]
    #[hint("set HOME or XDG_DATA_HOME")]
    NoFolder,
    /// The folder or one of its files is inaccessible.
    #[error("cannot access the installed plugins at {path}")]
    Folder {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    /// The index is missing or malformed.
    #[error("the list of installed plugins ({path}) is corrupt: {why}")]
    #[hint("to rebuild the list, run: {}", suggest!("plugin", "list", "--rebuild"))]
    Damaged { path: PathBuf, why: String },
    /// The index has a newer format.
    #[error("the list of installed plugins ({path}) was written by a newer kubectl-chain; this is version {}", env!("CARGO_PKG_VERSION"))]
    #[hint("upgrade kubectl-chain")]
    Later { path: PathBuf },
    /// No installed plugin has this name.
    #[error("plugin `{name}` is not installed{}", suggestion.as_ref().map(|near| format!("; did you mean `{near}`?")).unwrap_or_default())]
    Unknown {
        name: String,
        /// The most similar installed name.
        suggestion: Option<String>,
    },
}

/// The folder of installed plugins.
#[derive(Debug, Clone)]
pub struct InstalledPlugins {
    path: PathBuf,
}

impl InstalledPlugins {
    /// Returns the current user's folder. Fails if the user has no home directory.
    pub fn of_user() -> Result<Self, InstalledError> {
        own_folder::data_of_user(|name| std::env::var_os(name))
            .map(|data| Self::at(&data.join("plugins")))
            .ok_or(InstalledError::NoFolder)
    }

    /// Returns the folder at `path`.
    pub fn at(path: &Path) -> Self {
        Self {
            path: path.to_path_buf(),
        }
    }

    /// Lists the installed plugins by name. Fails if the index is damaged, or if other users can write to it.
    pub fn all(&self) -> Result<Vec<InstalledPlugin>, InstalledError> {
        match own_folder::open(&self.path) {
            Ok(folder) => self.read(&folder),
            Err(fault) if fault.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(fault) => Err(self.refuse(fault)),
        }
    }

    /// Returns the installed plugin with this name. Fails if it is not installed.
    pub fn find(&self, name: &str) -> Result<InstalledPlugin, InstalledError> {
        let all = self.all()?;
        let near = nearest(name, all.iter().map(InstalledPlugin::name));
        let mut all = all.into_iter();
        all.find(|plugin| plugin.name() == name)
            .ok_or_else(|| InstalledError::Unknown {
                name: name.to_owned(),
                suggestion: near,
            })
    }

    /// Returns the path of a plugin's component file.
    pub fn component(&self, installed: &InstalledPlugin) -> PathBuf {
        self.path.join(file_name(&installed.digest))
    }

    /// Returns the folder of saved plugin builds. These builds are not installed, but existing chains may still use them.
    pub fn kept(&self) -> KeptBuilds {
        KeptBuilds::in_folder(&self.path)
    }

    /// Adds a plugin. If it replaces a plugin with the same name, returns the replaced plugin. The replaced build is [saved](Self::kept)
    /// for chains that still use it.
    pub fn add(
        &self,
        component: &[u8],
        plugin: InstalledPlugin,
    ) -> Result<Option<InstalledPlugin>, InstalledError> {
        self.change(|folder, all| {
            replace(folder, &file_name(&plugin.digest), &[component])?;
            let before = all.iter().position(|entry| entry.name() == plugin.name());
            let before = before.map(|at| all.remove(at));
            if let Some(old) = before.as_ref().filter(|old| old.digest != plugin.digest) {
                match folder.read(file_name(&old.digest)) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    bytes => self.kept().add(&bytes?, old).map_err(io::Error::other)?,
                }
            }
            all.push(plugin);
            Ok(before)
        })
    }

    /// Uninstalls a plugin and returns its entry. Fails if it is not installed.
    pub fn remove(&self, name: &str) -> Result<InstalledPlugin, InstalledError> {
        let known = self.find(name)?;
        self.change(|_, all| {
            all.retain(|entry| entry.name() != name);
            Ok(known)
        })
    }

    /// Rebuilds the index from the component files. The new index does not record where each plugin was installed from.
    pub fn rebuild(&self) -> Result<Vec<InstalledPlugin>, InstalledError> {
        let folder = open_or_create(&self.path).map_err(|fault| self.refuse(fault))?;
        let _alone = own_folder::lock(&self.path);
        let rebuilt = index::from_components(&folder, &self.path)
            .and_then(|all| index::write(&folder, &all).map(|()| all));
        rebuilt.map_err(|fault| self.refuse(fault))
    }

    /// Modifies the index under a lock, and removes the components that it no longer lists.
    fn change<T>(
        &self,
        change: impl FnOnce(&Dir, &mut Vec<InstalledPlugin>) -> io::Result<T>,
    ) -> Result<T, InstalledError> {
        let folder = open_or_create(&self.path).map_err(|fault| self.refuse(fault))?;
        let alone = own_folder::lock(&self.path);
        let mut all = self.read(&folder)?;
        let changed = || -> io::Result<T> {
            if all.is_empty() {
                // Write the index before any component. A folder that has components but no index would look as if its index had been lost.
                index::write(&folder, &all)?;
            }
            let changed = change(&folder, &mut all)?;
            all.sort_by(|a, b| a.name().cmp(b.name()));
            index::write(&folder, &all)?;
            index::remove_unnamed(&folder, &all, alone.is_some());
            Ok(changed)
        };
        changed().map_err(|fault| self.refuse(fault))
    }

    fn read(&self, folder: &Dir) -> Result<Vec<InstalledPlugin>, InstalledError> {
        let path = || self.path.join(index::NAME);
        index::read(folder).map_err(|fault| match fault {
            index::Fault::Folder(source) => self.refuse(source),
            index::Fault::Damaged(why) => InstalledError::Damaged { path: path(), why },
            index::Fault::Later => InstalledError::Later { path: path() },
        })
    }

    fn refuse(&self, source: io::Error) -> InstalledError {
        InstalledError::Folder {
            path: self.path.clone(),
            source,
        }
    }
}

/// Returns a component's file name. Keeps only the digest's hex digits, which prevents path traversal.
fn file_name(digest: &str) -> String {
    let hex = digest.strip_prefix("sha256:").unwrap_or_default();
    let hex: String = hex.chars().filter(char::is_ascii_hexdigit).collect();
    format!("{hex}.wasm")
}

#[cfg(test)]
mod tests;
