//! The state folder of one chain. It rejects folders that other users can write to.

use std::path::Path;

use crate::output_folder::disk::{Disk, Existing};
use crate::output_folder::{File, FileError};
use chain_model::state::store::StoreError;

const LOCK_FILE: &str = ".lock";

/// An open state folder. It has only one level of subfolders. In its methods, the subfolder name "" means the state folder itself.
#[derive(Debug)]
pub struct Folder(Disk);

fn failed(action: &'static str) -> impl FnOnce(FileError) -> StoreError {
    move |error| StoreError::File {
        action,
        path: error.path.display().to_string(),
        source: error.source,
    }
}

impl Folder {
    /// Creates a `Folder` from an opened directory (`disk`). Fails if `disk` is an error, or if other users can write to the directory.
    pub fn new(disk: Result<Disk, FileError>) -> Result<Self, StoreError> {
        let folder = Self(disk.map_err(failed("use"))?);
        folder.open("")?;
        folder.remove_stale_files();
        Ok(folder)
    }

    /// Removes the temporary files of processes that died while writing, because the files may contain keys. Does nothing on systems
    /// without `/proc`, which is needed to find out whether a process is running.
    fn remove_stale_files(&self) {
        if !Path::new("/proc/self").exists() {
            return;
        }
        let is_stale = |name: &String| {
            name.strip_prefix('.')
                .and_then(|name| name.strip_suffix(".tmp")?.rsplit_once('.'))
                .is_some_and(|(_, pid)| {
                    pid.parse::<u32>().is_ok() && !Path::new("/proc").join(pid).exists()
                })
        };
        let names = self.0.names().unwrap_or_default().into_iter();
        let folders = names.chain([String::new()]);
        for disk in folders.filter_map(|name| self.existing(&name).ok()?) {
            for name in disk.names().into_iter().flatten().filter(is_stale) {
                // Ignore errors, because the next run tries again.
                let _ = disk.remove(&name, |_| true);
            }
        }
    }

    /// Opens a subfolder, and creates it if necessary. Fails if it is group-writable or world-writable.
    fn open(&self, folder: &str) -> Result<Disk, StoreError> {
        let path = if folder.is_empty() { "." } else { folder };
        let disk = self.0.state_folder(path).map_err(failed("use"))?;
        #[cfg(unix)]
        {
            let mode = disk.mode().map_err(failed("read"))?;
            if mode & 0o022 != 0 {
                let path = disk.path().display().to_string();
                return Err(StoreError::WritableByOthers { path, mode });
            }
        }
        Ok(disk)
    }

    /// Opens a subfolder, or returns `None` if it is missing.
    fn existing(&self, folder: &str) -> Result<Option<Disk>, StoreError> {
        let exists = folder.is_empty() || self.0.exists(folder);
        exists.then(|| self.open(folder)).transpose()
    }

    /// Returns the path of a file, for use in messages.
    pub fn show(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    /// Describes a subfolder, for use in messages.
    pub fn place(&self, folder: &str) -> String {
        format!("folder {}", self.show(folder))
    }

    /// Reads a file, or returns `None` if it does not exist.
    pub fn read(&self, folder: &str, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        let disk = self.existing(folder)?;
        disk.map_or(Ok(None), |disk| disk.read(name).map_err(failed("read")))
    }

    /// Writes a file atomically, with mode 0600. Returns false if the file exists and `existing` is `Keep`.
    pub fn write(
        &self,
        folder: &str,
        name: &str,
        bytes: &[u8],
        existing: Existing,
    ) -> Result<bool, StoreError> {
        let written = self.write_all(folder, &[(name, bytes)], existing)?;
        Ok(written.contains(&true))
    }

    /// Like [`Folder::write`] for several files, which are synced together.
    pub fn write_all(
        &self,
        folder: &str,
        files: &[(&str, &[u8])],
        existing: Existing,
    ) -> Result<Vec<bool>, StoreError> {
        let entries = files.iter();
        let entries: Vec<File<'_>> = entries
            .map(|(name, bytes)| File::regular(*name, bytes, true))
            .collect();
        let written = self
            .open(folder)?
            .write(&Vec::from_iter(&entries), existing);
        // Determine which files were written. One pass is enough, because the written paths are in the same order as `files`.
        let mut written = written.map_err(failed("write"))?.into_iter().peekable();
        let is_written = |(name, _): &(&str, _)| written.next_if(|path| path == name).is_some();
        Ok(files.iter().map(is_written).collect())
    }

    pub fn remove(&self, folder: &str, name: &str) -> Result<(), StoreError> {
        let disk = self.open(folder)?;
        disk.remove(name, |_| true).map_err(failed("remove"))
    }

    /// Locks the folder until the result is dropped.
    pub fn lock(&self) -> Result<impl Sized + use<>, StoreError> {
        self.0.lock(LOCK_FILE).map_err(failed("lock"))
    }

    /// Lists the file names in a subfolder, except for temporary files.
    pub fn names(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let names = self.existing(folder)?.map(|disk| disk.names()).transpose();
        let names = names.map_err(failed("read"))?.into_iter().flatten();
        Ok(names.filter(|name| !name.starts_with('.')).collect())
    }
}
