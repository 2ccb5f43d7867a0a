//! Writes a file atomically. The content goes to `NAME.part` in the same folder, which is renamed once it is complete.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// An error from creating or committing a [`TargetFile`].
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// Another run is writing the file.
    #[error("{} is being written by another command", .0.display())]
    InUse(PathBuf),
    /// The file cannot be written.
    #[error("cannot write {}", path.display())]
    File {
        /// The file's path.
        path: PathBuf,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
}

/// A file that is being written. If it is dropped without a [`commit`](Self::commit), the partial file is removed and any existing file
/// is left unchanged.
#[derive(Debug)]
pub struct TargetFile {
    path: PathBuf,
    partial: PathBuf,
    file: File,
    is_whole: bool,
}

impl TargetFile {
    /// Creates a file that only the user can read, overwriting any partial file from a killed run. Fails if the folder is not writable,
    /// or if another run is writing the same file.
    pub fn create(path: &Path) -> Result<Self, TargetError> {
        let mut name = path.file_name().unwrap_or_default().to_owned();
        name.push(".part");
        let partial = path.with_file_name(name);
        let failed = |source| TargetError::File {
            path: path.to_owned(),
            source,
        };
        if path.is_dir() || path.file_name().is_none() {
            return Err(failed(io::ErrorKind::IsADirectory.into()));
        }
        let mut options = OpenOptions::new();
        // Truncate only after taking the lock, because another run may be writing the file.
        options.write(true).create(true).truncate(false);
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let file = options.open(&partial).map_err(failed)?;
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => return Err(TargetError::InUse(path.to_owned())),
            // Continue without a lock if locking fails, because some file systems do not support locks.
            Ok(()) | Err(TryLockError::Error(_)) => {}
        }
        file.set_len(0).map_err(failed)?;
        Ok(Self {
            path: path.to_owned(),
            partial,
            file,
            is_whole: false,
        })
    }

    /// Syncs the file and renames it to its final name, replacing any existing file.
    pub fn commit(mut self) -> Result<(), TargetError> {
        let renamed = self
            .file
            .sync_all()
            .and_then(|()| std::fs::rename(&self.partial, &self.path));
        renamed.map_err(|source| TargetError::File {
            path: self.path.clone(),
            source,
        })?;
        self.is_whole = true;
        Ok(())
    }
}

impl Write for TargetFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for TargetFile {
    fn drop(&mut self) {
        if !self.is_whole {
            let _ = std::fs::remove_file(&self.partial);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_good_file_stays_until_another_is_whole() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("chain.age");
        std::fs::write(&path, "good").unwrap();
        let read = || std::fs::read_to_string(&path).unwrap();
        let mut one = TargetFile::create(&path).unwrap();
        one.write_all(b"half").unwrap();
        let other = TargetFile::create(&path).unwrap_err();
        assert!(matches!(other, TargetError::InUse(_)), "{other}");
        drop(one);
        assert_eq!(read(), "good");
        let mut one = TargetFile::create(&path).unwrap();
        one.write_all(b"whole").unwrap();
        one.commit().unwrap();
        assert_eq!(read(), "whole");
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
        let nowhere = folder.path().join("none/chain.age");
        let said = TargetFile::create(&nowhere).unwrap_err().to_string();
        assert!(said.contains("none/chain.age"), "{said}");
    }
}
