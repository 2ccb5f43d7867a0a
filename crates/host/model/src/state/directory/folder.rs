//! A folder in which files are written atomically and symbolic links are not followed.
//!
//! All paths are resolved relative to one directory handle. A file is written under a temporary name, synced, and then renamed. To
//! create a file without overwriting, it is hard-linked instead. A folder that other users can write to is rejected.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

use cap_std::ambient_authority;
use cap_std::fs::{Dir, OpenOptions};

use crate::state::store::StoreError;
use chain_process::durable::Batch;
use chain_process::{crash, parallel};

const LOCK_FILE: &str = ".lock";

/// The maximum file size. This program never writes a larger file.
const LARGEST_FILE: u64 = 256 << 20;

/// The mode of files without secrets. These are also readable only by the owner.
pub const DEFAULT_MODE: u32 = 0o600;
/// The mode of files with secrets.
pub const SECRET_MODE: u32 = 0o600;

/// An open directory handle, and its path for messages.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    root: Dir,
}

/// What to do if the file already exists.
#[derive(Clone, Copy, PartialEq)]
pub enum Existing {
    /// Replace the existing file.
    Replace,
    /// Keep the existing file.
    Keep,
}

impl Folder {
    /// Opens the folder, creating it with mode 0700 if needed. Fails if it is a symbolic link or other users can write to it.
    pub fn open(path: &Path) -> Result<Self, StoreError> {
        let file_error = |action| {
            move |source| StoreError::File {
                action,
                path: path.display().to_string(),
                source,
            }
        };
        match std::fs::symlink_metadata(path) {
            Ok(found) if found.is_dir() => {}
            Ok(_) => {
                return Err(file_error("use")(io::Error::new(
                    io::ErrorKind::NotADirectory,
                    "not a directory (symbolic links are not followed)",
                )));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                crash::point(format_args!("before mkdir {}", path.display()));
                let mut builder = std::fs::DirBuilder::new();
                builder.recursive(true);
                #[cfg(unix)]
                std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
                builder.create(path).map_err(file_error("create"))?;
                crash::point(format_args!("after mkdir {}", path.display()));
            }
            Err(error) => return Err(file_error("open")(error)),
        }
        let root = Dir::open_ambient_dir(path, ambient_authority()).map_err(file_error("open"))?;
        let folder = Self {
            path: path.to_owned(),
            root,
        };
        folder.check_folder(&folder.root, path)?;
        folder.remove_stale_files();
        Ok(folder)
    }

    /// Removes the temporary files of processes that died while writing, because the files may contain keys. Does nothing on systems
    /// without `/proc`, which is needed to find out whether a process is running.
    fn remove_stale_files(&self) {
        if !Path::new("/proc/self").exists() {
            return;
        }
        let folders = self.root.entries().into_iter().flatten().flatten();
        let below = folders.filter_map(|entry| entry.open_dir().ok());
        for dir in below.chain(self.root.try_clone()) {
            for entry in dir.entries().into_iter().flatten().flatten() {
                let Ok(name) = entry.file_name().into_string() else {
                    continue;
                };
                let dead = name
                    .strip_prefix('.')
                    .and_then(|name| name.strip_suffix(".tmp"))
                    .and_then(|name| name.rsplit_once('.'))
                    .is_some_and(|(_, pid)| {
                        pid.parse::<u32>().is_ok() && !Path::new("/proc").join(pid).exists()
                    });
                if dead {
                    // Ignore errors, because the next run tries again.
                    let _ = dir.remove_file(&name);
                }
            }
        }
    }

    /// Fails if the folder is group-writable or world-writable.
    #[cfg(unix)]
    fn check_folder(&self, folder: &Dir, path: &Path) -> Result<(), StoreError> {
        use cap_std::fs::MetadataExt as _;
        let metadata = folder
            .dir_metadata()
            .map_err(self.file_error("read", path))?;
        let mode = metadata.mode() & 0o7777;
        if mode & 0o022 != 0 {
            return Err(StoreError::WritableByOthers {
                path: path.display().to_string(),
                mode,
            });
        }
        Ok(())
    }

    #[cfg(not(unix))]
    fn check_folder(&self, _folder: &Dir, _path: &Path) -> Result<(), StoreError> {
        Ok(())
    }

    fn file_error<'a>(
        &'a self,
        action: &'static str,
        path: &'a Path,
    ) -> impl FnOnce(io::Error) -> StoreError + use<'a> {
        move |source| StoreError::File {
            action,
            path: if path.is_absolute() {
                path.display().to_string()
            } else {
                self.path.join(path).display().to_string()
            },
            source,
        }
    }

    /// Returns the path of a file, for use in messages.
    pub fn show(&self, name: &str) -> String {
        self.path.join(name).display().to_string()
    }

    /// Describes a subfolder, for use in messages.
    pub fn place(&self, folder: &str) -> String {
        format!("folder {}", self.path.join(folder).display())
    }

    /// Opens a subfolder. If it is missing, creates it with the mode in `make`, or returns `None` if no mode is given.
    fn folder(&self, name: &str, make: Option<u32>) -> Result<Option<Dir>, StoreError> {
        let path = Path::new(name);
        match self.root.symlink_metadata(path) {
            Ok(found) if found.is_dir() => {}
            Ok(_) => {
                return Err(self.file_error("use", path)(io::Error::new(
                    io::ErrorKind::NotADirectory,
                    "not a directory (symbolic links are not followed)",
                )));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound && make.is_some() => {
                #[cfg_attr(not(unix), allow(unused_mut))]
                let mut builder = cap_std::fs::DirBuilder::new();
                #[cfg(unix)]
                cap_std::fs::DirBuilderExt::mode(&mut builder, make.unwrap_or(0o700));
                crash::point(format_args!("before mkdir {name}"));
                match self.root.create_dir_with(path, &builder) {
                    Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
                        return Err(self.file_error("create", path)(error));
                    }
                    _ => {}
                }
                crash::point(format_args!("after mkdir {name}"));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(self.file_error("open", path)(error)),
        }
        let folder = self
            .root
            .open_dir(path)
            .map_err(self.file_error("open", path))?;
        self.check_folder(&folder, &self.path.join(path))?;
        Ok(Some(folder))
    }

    /// Reads a file, or returns `None` if it does not exist.
    pub fn read(&self, folder: &str, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        let relative = Path::new(folder).join(name);
        let dir = if folder.is_empty() {
            None
        } else {
            match self.folder(folder, None)? {
                Some(dir) => Some(dir),
                None => return Ok(None),
            }
        };
        let dir = dir.as_ref().unwrap_or(&self.root);
        match dir.symlink_metadata(name) {
            Ok(found) if found.is_file() && found.len() <= LARGEST_FILE => {}
            Ok(_) => {
                return Err(self.file_error("read", &relative)(io::Error::other(
                    "not a regular file, or too large (symbolic links are not followed)",
                )));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(self.file_error("read", &relative)(error)),
        }
        let mut bytes = Vec::new();
        dir.open(name)
            .and_then(|file| file.take(LARGEST_FILE).read_to_end(&mut bytes))
            .map_err(self.file_error("read", &relative))?;
        Ok(Some(bytes))
    }

    /// Writes a file atomically. Returns false if the file exists and `existing` is `Keep`.
    pub fn write(
        &self,
        folder: &str,
        name: &str,
        mode: u32,
        bytes: &[u8],
        existing: Existing,
    ) -> Result<bool, StoreError> {
        let written = self.write_all(folder, mode, &[(name, bytes)], existing)?;
        Ok(written.contains(&true))
    }

    /// Like [`Folder::write`] for several files, which are synced together. No file gets its name before its content is durable.
    pub fn write_all(
        &self,
        folder: &str,
        mode: u32,
        files: &[(&str, &[u8])],
        existing: Existing,
    ) -> Result<Vec<bool>, StoreError> {
        let sub_folder = if folder.is_empty() {
            None
        } else {
            self.folder(
                folder,
                Some(if mode == SECRET_MODE { 0o700 } else { 0o755 }),
            )?
        };
        let dir = sub_folder.as_ref().unwrap_or(&self.root);
        let folder = Path::new(folder);
        let batch = Batch::new(dir, files.len());
        let staged = parallel::map(files, 16, |(name, bytes)| {
            let relative = folder.join(name);
            crash::point(format_args!("before write {}", relative.display()));
            stage(dir, name, mode, bytes, &batch).map_err(self.file_error("write", &relative))
        });
        let place_all = || -> Result<Vec<bool>, StoreError> {
            staged.into_iter().collect::<Result<(), _>>()?;
            batch.sync().map_err(self.file_error("write", folder))?;
            let placed = files.iter().map(|(name, _)| {
                place(dir, name, existing).map_err(self.file_error("write", &folder.join(name)))
            });
            placed.collect()
        };
        let written = place_all().inspect_err(|_| {
            for (name, _) in files {
                let _ = dir.remove_file(temporary_name(name));
            }
        })?;
        // The names are durable only when the folder is on the disk too.
        #[cfg(unix)]
        dir.open(".")
            .and_then(|handle| handle.sync_all())
            .map_err(self.file_error("write", folder))?;
        for (name, _) in files {
            crash::point(format_args!("after write {}", folder.join(name).display()));
        }
        Ok(written)
    }

    pub fn remove(&self, folder: &str, name: &str) -> Result<(), StoreError> {
        let relative = Path::new(folder).join(name);
        crash::point(format_args!("before remove {}", relative.display()));
        match self.root.remove_file(&relative) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(self.file_error("remove", &relative)(error));
            }
            _ => {}
        }
        crash::point(format_args!("after remove {}", relative.display()));
        Ok(())
    }

    /// Locks the folder until the returned file is dropped. The operating system releases the lock if the process dies.
    pub fn lock(&self) -> Result<File, StoreError> {
        let path = Path::new(LOCK_FILE);
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true);
        #[cfg(unix)]
        cap_std::fs::OpenOptionsExt::mode(&mut options, SECRET_MODE);
        let file = self
            .root
            .open_with(path, &options)
            .map_err(self.file_error("open", path))?
            .into_std();
        file.lock().map_err(self.file_error("lock", path))?;
        Ok(file)
    }

    /// Lists the file names in a subfolder, except for temporary files.
    pub fn names(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        let Some(dir) = self.folder(folder, None)? else {
            return Ok(Vec::new());
        };
        let path = Path::new(folder);
        let entries = dir.entries().map_err(self.file_error("read", path))?;
        let mut names = Vec::new();
        for entry in entries {
            let entry = entry.map_err(self.file_error("read", path))?;
            if let Ok(name) = entry.file_name().into_string()
                && !name.starts_with('.')
            {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }
}

fn temporary_name(name: &str) -> String {
    format!(".{name}.{}.tmp", std::process::id())
}

/// Writes `bytes` under a temporary name.
fn stage(dir: &Dir, name: &str, mode: u32, bytes: &[u8], batch: &Batch) -> io::Result<()> {
    let temporary = temporary_name(name);
    match dir.remove_file(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    cap_std::fs::OpenOptionsExt::mode(&mut options, mode);
    #[cfg(not(unix))]
    let _ = mode;
    let mut file = dir.open_with(&temporary, &options)?;
    file.write_all(bytes)?;
    batch.add(&file)
}

/// Gives a staged file its name. Returns false if an existing file is kept.
fn place(dir: &Dir, name: &str, existing: Existing) -> io::Result<bool> {
    let temporary = temporary_name(name);
    crash::point(format_args!("between temporary file and {name}"));
    match existing {
        Existing::Replace => dir.rename(&temporary, dir, name).map(|()| true),
        Existing::Keep => {
            let linked = match dir.hard_link(&temporary, dir, name) {
                Ok(()) => Ok(true),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(false),
                Err(error) => Err(error),
            };
            dir.remove_file(&temporary)?;
            linked
        }
    }
}
