//! Saves plugin builds that are not installed, but that chains may still use. These are builds that an update replaced, and builds that the
//! user gave by path.
//!
//! Each build has two files in a subfolder: the component and its index entry. Both are named after the build's digest. Earlier releases
//! ignore the subfolder. A build is deleted only when the user asks for it.

use std::io;
use std::path::{Path, PathBuf};

use cap_std::fs::Dir;

use super::{InstalledError, InstalledPlugin, file_name, index};
use crate::component::Plugin;
use chain_process::own_folder::{self, open_or_create, replace};

/// The folder of plugin builds that are not installed, but that chains may still use.
#[derive(Debug, Clone)]
pub struct KeptBuilds {
    path: PathBuf,
}

impl KeptBuilds {
    pub(super) fn in_folder(installed: &Path) -> Self {
        Self {
            path: installed.join("builds"),
        }
    }

    /// Lists the saved builds, sorted by plugin name. If a build's metadata file is damaged, reads the metadata from the build's component
    /// instead. Fails if the folder cannot be read, or if other users can write to the folder.
    pub fn all(&self) -> Result<Vec<InstalledPlugin>, InstalledError> {
        let folder = match own_folder::open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            opened => opened.map_err(|error| self.unusable(error))?,
        };
        let files = index::components(&folder).map_err(|error| self.unusable(error))?;
        let entries = files.iter().filter_map(|file| self.entry(&folder, file));
        let mut entries: Vec<InstalledPlugin> = entries.collect();
        entries.sort_by_key(|entry| (entry.name().to_owned(), entry.digest.clone()));
        Ok(entries)
    }

    fn entry(&self, folder: &Dir, file: &str) -> Option<InstalledPlugin> {
        let stored = own_folder::read(folder, &entry_name(file)).ok();
        let stored = stored.and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let entry: InstalledPlugin = stored.or_else(|| {
            let plugin = Plugin::from_file(&self.path.join(file)).ok()?;
            Some(InstalledPlugin::new(&plugin, "", ""))
        })?;
        (file_name(&entry.digest) == file).then_some(entry)
    }

    /// The path of the component of a build.
    pub fn component(&self, digest: &str) -> PathBuf {
        self.path.join(file_name(digest))
    }

    /// Saves a plugin build and its metadata (`entry`) in the folder. If the new metadata has no source, keeps any existing metadata file,
    /// because that file may record the build's source and signer.
    pub fn add(&self, component: &[u8], entry: &InstalledPlugin) -> Result<(), InstalledError> {
        let write = || -> io::Result<()> {
            let (folder, file) = (open_or_create(&self.path)?, file_name(&entry.digest));
            if !entry.source.is_empty() || !folder.exists(entry_name(&file)) {
                replace(&folder, &entry_name(&file), &[&serde_json::to_vec(entry)?])?;
            }
            if own_folder::read(&folder, &file).is_ok_and(|kept| kept == component) {
                return Ok(());
            }
            replace(&folder, &file, &[component])
        };
        write().map_err(|error| self.unusable(error))
    }

    /// Deletes a build. Fails if the build does not exist.
    pub fn remove(&self, digest: &str) -> Result<(), InstalledError> {
        let delete = || -> io::Result<()> {
            let (folder, file) = (own_folder::open(&self.path)?, file_name(digest));
            folder.remove_file(&file)?;
            // Delete the build's metadata file too. Ignore errors, because a metadata file without a component has no effect.
            let _ = folder.remove_file(entry_name(&file));
            Ok(())
        };
        delete().map_err(|error| self.unusable(error))
    }

    fn unusable(&self, source: io::Error) -> InstalledError {
        InstalledError::Folder {
            path: self.path.clone(),
            source,
        }
    }
}

fn entry_name(component: &str) -> String {
    format!("{component}.json")
}
