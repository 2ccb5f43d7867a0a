//! Flushes a batch of new files to disk. If the system supports it, one sync call covers the whole batch.
//!
//! | System | For each file | For the batch |
//! | --- | --- | --- |
//! | Linux, on a local file system | Nothing | `syncfs` |
//! | macOS | `fsync`, which does not flush the drive's cache | `F_FULLFSYNC` |
//! | Windows, other file systems, and small batches | A full sync | Nothing |

use std::io;

use cap_std::fs::{Dir, File};

/// The minimum number of files for `syncfs`. Fewer files are synced one by one, because `syncfs` also waits for the writes of other
/// programs.
const MIN_FILES: usize = 32;

/// A group of files under one directory that are flushed to disk together. Their content is durable once [`Batch::sync`] returns.
pub struct Batch {
    /// The directory and its device ID. Set only if a single sync of the directory makes the whole batch durable.
    deferred: Option<(File, u64)>,
}

impl Batch {
    /// Starts a batch of `count` files. Call it before the first write: `syncfs` reports only errors that occur later.
    pub fn new(root: &Dir, count: usize) -> Self {
        let directory = (count >= MIN_FILES).then(|| root.open(".").ok()).flatten();
        let deferred = directory.and_then(|directory| {
            let device = system::batch_device(&directory)?;
            Some((directory, device))
        });
        Self { deferred }
    }

    /// Adds a completely written file to the batch. Several threads may call this concurrently.
    pub fn add(&self, file: &File) -> io::Result<()> {
        match &self.deferred {
            Some((_, device)) if system::device(file) == Some(*device) => system::add(file),
            _ => file.sync_all(),
        }
    }

    /// Waits until all added files are on the disk.
    pub fn sync(self) -> io::Result<()> {
        self.deferred
            .map_or(Ok(()), |(directory, _)| system::sync(&directory))
    }
}

#[cfg(any(target_os = "linux", target_os = "macos"))]
mod system {
    use std::io;

    use cap_std::fs::{File, MetadataExt as _};

    pub fn device(file: &File) -> Option<u64> {
        file.metadata().ok().map(|metadata| metadata.dev())
    }

    /// Returns the directory's device ID if a single `syncfs` call can make the whole batch durable. Only known local file systems qualify.
    /// On FUSE and on network file systems, `syncfs` may return before the data is durable.
    #[cfg(target_os = "linux")]
    pub fn batch_device(directory: &File) -> Option<u64> {
        /// The magic numbers of ext4, XFS, Btrfs and F2FS.
        const LOCAL: [i128; 4] = [0xEF53, 0x5846_5342, 0x9123_683E, 0xF2F5_2010];
        let kind = rustix::fs::fstatfs(directory).ok()?.f_type;
        device(directory).filter(|_| LOCAL.contains(&i128::from(kind)))
    }

    #[cfg(target_os = "macos")]
    pub fn batch_device(directory: &File) -> Option<u64> {
        // Test whether the file system supports `F_FULLFSYNC` on a directory. If the call fails, each file is synced separately.
        directory.sync_all().ok().and_then(|()| device(directory))
    }

    pub fn add(file: &File) -> io::Result<()> {
        if cfg!(target_os = "macos") {
            rustix::fs::fsync(file)?;
        }
        Ok(())
    }

    pub fn sync(directory: &File) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        rustix::fs::syncfs(directory)?;
        // Flush the drive's cache. On macOS, `sync_all` uses `F_FULLFSYNC`.
        directory.sync_all()
    }
}

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
mod system {
    use cap_std::fs::File;

    pub use self::{device as batch_device, sync as add};

    pub fn device(_file: &File) -> Option<u64> {
        None
    }

    pub fn sync(file: &File) -> std::io::Result<()> {
        file.sync_all()
    }
}
