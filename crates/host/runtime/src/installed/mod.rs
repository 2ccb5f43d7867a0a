//! Plugins that the user has installed: components by their digests, in a folder of his own, and an index with their descriptors.
//!
//! A command reads the index alone; a component is read when it has to be compiled. Changes are made under a lock, and each file
//! is replaced as a whole, so that two changes at once do no harm and a reader always finds a list that is true.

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
use chain_process::own_folder::{self, open_or_create, replace};
use chain_process::suggestion::suggest;

pub use kept::KeptBuilds;

/// An installed plugin, as the index has it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InstalledPlugin {
    /// `sha256:` and 64 hex digits of its component.
    pub digest: String,
    /// The contract that it was built for.
    pub contract: ContractVersion,
    /// What the user named to install it; an update looks there again. "" when that is not known.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub source: String,
    /// Where anybody can get this very build; "" when that is not known.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub address: String,
    /// The key by which its component is signed, as `--key` takes it; "" when none was asked for.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub signed_by: String,
    /// What it says about itself.
    pub descriptor: Descriptor,
}

impl InstalledPlugin {
    /// The entry for a plugin whose signature nobody has checked.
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

    /// Its name.
    pub fn name(&self) -> &str {
        &self.descriptor.name
    }
}

/// Why installed plugins cannot be used or changed.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum InstalledError {
    /// The user has no home.
    #[error(
        "cannot determine the directory for installed plugins\nhint: set HOME or XDG_DATA_HOME"
    )]
    NoFolder,
    /// The folder or a file in it.
    #[error("cannot access the installed plugins at {path}")]
    Folder {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    /// The index cannot be read.
    #[error(
        "the list of installed plugins ({path}) is corrupt: {why}\nhint: to rebuild the list, run: {}",
        suggest!("plugin", "list", "--rebuild")
    )]
    Damaged { path: PathBuf, why: String },
    /// The index has a later format.
    #[error(
        "the list of installed plugins ({path}) was written by a newer kubectl-chain; this is version {}\nhint: upgrade kubectl-chain",
        env!("CARGO_PKG_VERSION")
    )]
    Later { path: PathBuf },
    /// No plugin of that name is installed.
    #[error("plugin `{name}` is not installed{}", suggestion.as_ref().map(|near| format!("; did you mean `{near}`?")).unwrap_or_default())]
    Unknown {
        name: String,
        /// The nearest name of an installed one.
        suggestion: Option<String>,
    },
}

/// The folder of installed plugins.
#[derive(Debug, Clone)]
pub struct InstalledPlugins {
    path: PathBuf,
}

impl InstalledPlugins {
    /// The folder of this user.
    ///
    /// # Errors
    /// The user has no home.
    pub fn of_user() -> Result<Self, InstalledError> {
        own_folder::data_of_user(|name| std::env::var_os(name))
            .map(|data| Self::at(&data.join("plugins")))
            .ok_or(InstalledError::NoFolder)
    }

    /// The folder at `path`.
    pub fn at(path: &Path) -> Self {
        Self {
            path: path.to_path_buf(),
        }
    }

    /// All installed plugins, by name.
    ///
    /// # Errors
    /// The index is damaged, or somebody else can write to it.
    pub fn all(&self) -> Result<Vec<InstalledPlugin>, InstalledError> {
        match own_folder::open(&self.path) {
            Ok(folder) => self.read(&folder),
            Err(fault) if fault.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(fault) => Err(self.refuse(fault)),
        }
    }

    /// The installed plugin of that name.
    ///
    /// # Errors
    /// There is none.
    pub fn find(&self, name: &str) -> Result<InstalledPlugin, InstalledError> {
        let all = self.all()?;
        let near = nearest(name, all.iter().map(InstalledPlugin::name));
        let mut all = all.into_iter();
        all.find(|it| it.name() == name)
            .ok_or_else(|| InstalledError::Unknown {
                name: name.to_owned(),
                suggestion: near,
            })
    }

    /// The file of a component.
    pub fn component(&self, installed: &InstalledPlugin) -> PathBuf {
        self.path.join(file_name(&installed.digest))
    }

    /// The builds that are not installed, but that chains may still use.
    pub fn kept(&self) -> KeptBuilds {
        KeptBuilds::in_folder(&self.path)
    }

    /// Adds a plugin. Returns the plugin with the same name that it replaces, whose build is [kept](Self::kept).
    ///
    /// # Errors
    /// The folder cannot be written to.
    pub fn add(
        &self,
        component: &[u8],
        plugin: InstalledPlugin,
    ) -> Result<Option<InstalledPlugin>, InstalledError> {
        self.change(|folder, all| {
            replace(folder, &file_name(&plugin.digest), &[component])?;
            let before = all.iter().position(|it| it.name() == plugin.name());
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

    /// Removes the plugin of that name, and returns it.
    ///
    /// # Errors
    /// There is none, or the folder cannot be written to.
    pub fn remove(&self, name: &str) -> Result<InstalledPlugin, InstalledError> {
        let known = self.find(name)?;
        self.change(|_, all| {
            all.retain(|it| it.name() != name);
            Ok(known)
        })
    }

    /// Makes the index anew from the components. Where they came from is not known afterwards.
    ///
    /// # Errors
    /// The folder cannot be read or written to.
    pub fn rebuild(&self) -> Result<Vec<InstalledPlugin>, InstalledError> {
        let folder = open_or_create(&self.path).map_err(|fault| self.refuse(fault))?;
        let _alone = own_folder::lock(&self.path);
        let rebuilt = index::from_components(&folder, &self.path)
            .and_then(|all| index::write(&folder, &all).map(|()| all));
        rebuilt.map_err(|fault| self.refuse(fault))
    }

    /// Changes the index while nobody else does, and removes the components that it does not name any more.
    fn change<T>(
        &self,
        change: impl FnOnce(&Dir, &mut Vec<InstalledPlugin>) -> io::Result<T>,
    ) -> Result<T, InstalledError> {
        let folder = open_or_create(&self.path).map_err(|fault| self.refuse(fault))?;
        let alone = own_folder::lock(&self.path);
        let mut all = self.read(&folder)?;
        let changed = || -> io::Result<T> {
            if all.is_empty() {
                // Components without an index are the sign that it was lost.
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

/// The name of a component's file: the hex digits of its digest. Whatever else the digest may say leads to no other folder.
fn file_name(digest: &str) -> String {
    let hex = digest.strip_prefix("sha256:").unwrap_or_default();
    let hex: String = hex.chars().filter(char::is_ascii_hexdigit).collect();
    format!("{hex}.wasm")
}

#[cfg(test)]
mod tests;
