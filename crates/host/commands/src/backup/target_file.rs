//! Writes a command's output. A regular file is replaced atomically: the content goes to `NAME.part` in the same folder, which is renamed
//! once it is complete. A link, a pipe or a device is never replaced.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use chain_diagnostic::Diagnose;

/// An error from creating or committing a [`TargetFile`].
#[derive(Debug, thiserror::Error, Diagnose)]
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

/// Standard output, a pipe or a device. What is written cannot be taken back.
pub type Stream = Box<dyn Write + Send>;

/// Returns whether `path` leads to a pipe or a device, also through links.
pub fn is_stream(path: &Path) -> bool {
    path.metadata()
        .is_ok_and(|found| !found.is_file() && !found.is_dir())
}

/// An output that is being written. If it is dropped without a [`commit`](Self::commit), the partial file is removed and any existing file
/// is left unchanged.
pub struct TargetFile {
    path: PathBuf,
    output: Output,
    bytes: u64,
}

enum Output {
    Stream(Stream),
    Partial(File, PartialPath),
}

/// The path of a partial file, which is removed on drop. It is `None` after the file is renamed.
struct PartialPath(Option<PathBuf>);

impl TargetFile {
    /// Creates a file that only the user can read, overwriting any partial file from a killed run. If `path` is a link, creates the link's
    /// target. Fails if `path` is no regular file, if the folder is not writable, or if another run is writing the same file.
    pub fn create(path: &Path) -> Result<Self, TargetError> {
        let failed = |source| TargetError::File {
            path: path.to_owned(),
            source,
        };
        match path.metadata() {
            Ok(found) if found.is_dir() => return Err(failed(io::ErrorKind::IsADirectory.into())),
            Ok(found) if !found.is_file() => return Err(failed(not_regular(path))),
            // This also ends a loop of links.
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed(error)),
            _ => {}
        }
        if let Ok(target) = path.read_link() {
            return Self::create(&path.with_file_name(target));
        }
        let partial = path.with_added_extension("part");
        if partial
            .symlink_metadata()
            .is_ok_and(|found| !found.is_file())
        {
            return Err(failed(not_regular(&partial)));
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
            output: Output::Partial(file, PartialPath(Some(partial))),
            bytes: 0,
        })
    }

    /// Writes to `stream` if there is one, and otherwise [creates](Self::create) the file at `path`.
    pub fn open(path: &Path, stream: Option<Stream>) -> Result<Self, TargetError> {
        let Some(stream) = stream else {
            return Self::create(path);
        };
        Ok(Self {
            path: path.to_owned(),
            output: Output::Stream(stream),
            bytes: 0,
        })
    }

    /// Completes the output, and returns its size. A file is synced and gets its final name, which replaces any existing file.
    pub fn commit(mut self) -> Result<u64, TargetError> {
        let flushed = self.flush();
        let committed = match &mut self.output {
            Output::Partial(file, PartialPath(partial)) => file.sync_all().and_then(|()| {
                let renamed = partial.iter().map(|from| std::fs::rename(from, &self.path));
                renamed.collect::<io::Result<()>>()?;
                *partial = None;
                Ok(())
            }),
            Output::Stream(_) => flushed,
        };
        committed.map_err(|source| TargetError::File {
            path: self.path,
            source,
        })?;
        Ok(self.bytes)
    }

    fn writer(&mut self) -> &mut dyn Write {
        match &mut self.output {
            Output::Stream(stream) => stream,
            Output::Partial(file, _) => file,
        }
    }
}

fn not_regular(path: &Path) -> io::Error {
    io::Error::other(format!("{} is not a regular file", path.display()))
}

/// Turns a broken pipe into an ordinary error. Other commands succeed if their reader exits early, but a part of an archive is useless.
fn undelivered(error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::BrokenPipe {
        return io::Error::other("the reader closed the pipe before the end");
    }
    error
}

impl Write for TargetFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.writer().write(bytes).map_err(undelivered)?;
        self.bytes += count as u64;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer().flush().map_err(undelivered)
    }
}

impl Drop for PartialPath {
    fn drop(&mut self) {
        if let Some(path) = &self.0 {
            let _ = std::fs::remove_file(path);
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
        let other = TargetFile::create(&path).err().unwrap();
        assert!(matches!(other, TargetError::InUse(_)), "{other}");
        drop(one);
        assert_eq!(read(), "good");
        let mut one = TargetFile::create(&path).unwrap();
        one.write_all(b"whole").unwrap();
        one.commit().unwrap();
        assert_eq!(read(), "whole");
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
        let nowhere = folder.path().join("none/chain.age");
        let said = TargetFile::create(&nowhere).err().unwrap().to_string();
        assert!(said.contains("none/chain.age"), "{said}");
    }

    #[cfg(unix)]
    #[test]
    fn a_link_stays_and_its_target_is_written() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        for (link, target) in [("first", "second"), ("second", "file"), ("loop", "loop")] {
            std::os::unix::fs::symlink(target, path(link)).unwrap();
        }
        for content in ["new", "replaced"] {
            let mut file = TargetFile::create(&path("first")).unwrap();
            file.write_all(content.as_bytes()).unwrap();
            assert_eq!(file.commit().unwrap(), content.len() as u64);
            assert_eq!(std::fs::read_to_string(path("file")).unwrap(), content);
            assert!(path("first").is_symlink() && path("second").is_symlink());
        }
        assert!(TargetFile::create(&path("loop")).is_err());
        std::os::unix::fs::symlink("file", path("other.part")).unwrap();
        assert!(TargetFile::create(&path("other")).is_err());
        assert_eq!(std::fs::read_to_string(path("file")).unwrap(), "replaced");
    }
}
