//! The file operations of an output folder and of its state. Only this crate can call them.
//!
//! All paths are relative to one directory handle, and no symbolic link is followed. A batch of files is written under temporary
//! names, synced once, and then renamed. After a crash, each file has its old or its new content.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::path::{Path, PathBuf};

use cap_std::ambient_authority;
use cap_std::fs::{Dir, DirBuilder, OpenOptions};
use chain_diagnostic::diagnostic;
use chain_process::durable::Batch;
use chain_process::{crash, parallel};

use super::{Content, File, FileError};
use chain_model::state::store::digest_of;

/// The minimum number of files per thread.
const PER_THREAD: usize = 16;
/// The size of the largest file that is read.
const MAX_FILE_BYTES: u64 = 256 << 20;

/// An open folder.
#[derive(Debug)]
pub struct Disk {
    path: PathBuf,
    root: Dir,
    /// Whether this folder stores a chain's state. Several processes may write to such a folder at once. Each write must also reach the
    /// disk before the next write starts.
    is_state: bool,
}

/// What to do if a file exists.
#[derive(Clone, Copy, PartialEq)]
pub enum Existing {
    Replace,
    Keep,
}

fn not_a_folder() -> io::Error {
    let cause = diagnostic!("not a directory (symbolic links are not followed)")
        .hint("replace it with a directory, and run the command again");
    io::Error::new(ErrorKind::NotADirectory, cause)
}

impl Disk {
    /// Opens a folder that the user has named, so its path may be a symbolic link. A missing folder is created with mode 0700.
    pub fn open(path: &Path) -> Result<Self, FileError> {
        let failed = |source| FileError::new(path.to_owned(), source);
        if !path.is_dir() {
            crash::point(format_args!("before mkdir {}", path.display()));
            let mut builder = std::fs::DirBuilder::new();
            #[cfg(unix)]
            std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
            builder.recursive(true).create(path).map_err(failed)?;
            crash::point(format_args!("after mkdir {}", path.display()));
        }
        Ok(Self {
            root: Dir::open_ambient_dir(path, ambient_authority()).map_err(failed)?,
            path: path.to_owned(),
            is_state: false,
        })
    }

    /// Like [`Disk::open`], but fails if the last component of the path is a symbolic link.
    pub(crate) fn open_without_link(path: &Path) -> Result<Self, FileError> {
        if path.is_symlink() {
            return Err(FileError::new(path.to_owned(), not_a_folder()));
        }
        Self::open(path)
    }

    /// Opens a subfolder for state, or the folder itself for ".". Missing folders are created with mode 0700.
    pub(crate) fn state_folder(&self, path: &str) -> Result<Self, FileError> {
        self.check_folders([Path::new(path)], Some(0o700))?;
        Ok(Self {
            root: self.root.open_dir(path).map_err(self.failed(path))?,
            path: self.path.join(path).components().collect(),
            is_state: true,
        })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    fn failed(&self, path: impl AsRef<Path>) -> impl FnOnce(io::Error) -> FileError {
        move |source| FileError::new(self.path.join(path), source)
    }

    /// Checks that each path in `folders`, and each of its parents, is a real directory or does not exist. If `mode` is set, creates the
    /// missing directories with that mode.
    fn check_folders<'a>(
        &self,
        folders: impl IntoIterator<Item = &'a Path>,
        mode: Option<u32>,
    ) -> Result<(), FileError> {
        let folders = folders.into_iter().flat_map(Path::ancestors);
        let folders: BTreeSet<&Path> = folders.filter(|path| *path != Path::new("")).collect();
        for folder in folders {
            let checked = match self.root.symlink_metadata(folder) {
                Ok(found) if found.is_dir() => Ok(()),
                Ok(_) => Err(not_a_folder()),
                Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
                Err(_) => mode.map_or(Ok(()), |mode| self.create_folder(folder, mode)),
            };
            checked.map_err(self.failed(folder))?;
        }
        Ok(())
    }

    #[cfg_attr(not(unix), allow(unused_mut, unused_variables))]
    fn create_folder(&self, folder: &Path, mode: u32) -> io::Result<()> {
        let mut builder = DirBuilder::new();
        #[cfg(unix)]
        cap_std::fs::DirBuilderExt::mode(&mut builder, mode);
        crash::point(format_args!("before mkdir {}", folder.display()));
        // Use `recursive`, so that the call succeeds even if another process has just created the folder.
        self.root.create_dir_with(folder, builder.recursive(true))
    }

    /// Returns whether anything exists at a path, even a broken symbolic link.
    pub fn exists(&self, path: &str) -> bool {
        self.root.symlink_metadata(path).is_ok()
    }

    /// Returns the folder's permission bits.
    #[cfg(unix)]
    pub fn mode(&self) -> Result<u32, FileError> {
        let metadata = self.root.dir_metadata().map_err(self.failed(""))?;
        Ok(cap_std::fs::MetadataExt::mode(&metadata) & 0o7777)
    }

    /// Returns the sorted names of the folder's entries.
    pub fn names(&self) -> Result<BTreeSet<String>, FileError> {
        let entries = self.root.entries().and_then(Iterator::collect);
        let entries: Vec<cap_std::fs::DirEntry> = entries.map_err(self.failed(""))?;
        let names = entries.iter().map(|entry| entry.file_name().into_string());
        Ok(names.flatten().collect())
    }

    /// Reads a regular file, or returns `None` if it is missing.
    pub fn read(&self, path: &str) -> Result<Option<Vec<u8>>, FileError> {
        self.check_folders(Path::new(path).parent(), None)?;
        let mut bytes = Vec::new();
        let read = match self.root.symlink_metadata(path) {
            Ok(found) if found.is_file() && found.len() <= MAX_FILE_BYTES => {
                let file = self.root.open(path);
                file.and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut bytes))
            }
            Ok(_) => Err(io::Error::other(
                "not a regular file, or too large (symbolic links are not followed)",
            )),
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => Err(error),
        };
        read.map(|_| Some(bytes)).map_err(self.failed(path))
    }

    /// Returns the digest of a file's content. For a symbolic link, returns the digest of the target path. Returns `None` if the file
    /// cannot be read.
    pub fn digest(&self, path: &str) -> Option<String> {
        self.check_folders(Path::new(path).parent(), None).ok()?;
        match self.root.read_link_contents(path) {
            Ok(target) => Some(digest_of(target.as_os_str().as_encoded_bytes())),
            Err(_) => Some(digest_of(&self.read(path).ok()??)),
        }
    }

    /// Returns the files that cannot be written because something with different content exists at their path. Fails if a parent folder of
    /// a file is a symbolic link.
    pub fn conflicts<'f, 'c>(
        &self,
        files: &[&'f File<'c>],
    ) -> Result<Vec<&'f File<'c>>, FileError> {
        self.check_folders(files.iter().filter_map(|file| folder_of(file)), None)?;
        let conflicts = parallel::map(files, 64, |file| {
            (self.exists(&file.path) && !self.is_up_to_date(file)).then_some(*file)
        });
        Ok(conflicts.into_iter().flatten().collect())
    }

    fn is_up_to_date(&self, file: &File<'_>) -> bool {
        let (root, path) = (&self.root, &file.path);
        let has_bytes = |bytes: &[u8]| {
            let found = root.symlink_metadata(path);
            found.is_ok_and(|found| found.is_file() && found.len() == bytes.len() as u64)
                && root.read(path).is_ok_and(|found| found == bytes)
        };
        let is_copy_of = |target| matches!(self.read(target), Ok(Some(bytes)) if has_bytes(&bytes));
        match &file.content {
            Content::Bytes(bytes) => has_bytes(bytes),
            Content::Folder => root.is_dir(path),
            Content::SymbolicLink(target) => {
                let found = root.read_link(path);
                found.is_ok_and(|found| found == Path::new(&link_text(path, target)))
                    || is_copy_of(target)
            }
            Content::HardLink(target) => is_same_file(root, path, target) || is_copy_of(target),
        }
    }

    /// Writes the files that are missing. With [`Existing::Replace`], also overwrites files that have different content. Returns the
    /// written paths.
    pub fn write<'f>(
        &self,
        files: &[&'f File<'_>],
        existing: Existing,
    ) -> Result<Vec<&'f str>, FileError> {
        let (folders, files): (Vec<&File<'_>>, Vec<_>) =
            (files.iter()).partition(|file| matches!(file.content, Content::Folder));
        let missing = folders.iter().filter(|folder| !self.exists(&folder.path));
        let mut written: Vec<&str> = missing.map(|folder| folder.path.as_str()).collect();
        let parents = folders.iter().chain(&files);
        self.check_folders(parents.filter_map(|file| folder_of(file)), Some(0o777))?;
        // Write links last, because a hard link or a copy needs its target.
        let (plain, links): (Vec<&File<'_>>, Vec<_>) =
            (files.iter()).partition(|file| matches!(file.content, Content::Bytes(_)));
        for batch in [plain, links] {
            let outdated = parallel::map(batch, 64, |file| {
                (self.is_state || !self.is_up_to_date(file)).then_some(file)
            });
            let outdated: Vec<&File<'_>> = outdated.into_iter().flatten().collect();
            written.extend(self.write_batch(&outdated, existing).inspect_err(|_| {
                for file in &outdated {
                    let _ = self.root.remove_file(self.temporary_path(file));
                }
            })?);
        }
        Ok(written)
    }

    fn write_batch<'f>(
        &self,
        files: &[&'f File<'_>],
        existing: Existing,
    ) -> Result<Vec<&'f str>, FileError> {
        let batch = Batch::new(&self.root, files.len());
        let staged = parallel::map(files, PER_THREAD, |file| {
            self.stage(file, &batch).map_err(self.failed(&file.path))
        });
        staged.into_iter().collect::<Result<(), _>>()?;
        batch.sync().map_err(self.failed(""))?;
        let placed = parallel::map(files, PER_THREAD, |file| {
            let is_new = self.place(file, existing).map_err(self.failed(&file.path));
            Ok(is_new?.then_some(file.path.as_str()))
        });
        let written = placed.into_iter().filter_map(Result::transpose).collect();
        // Sync the folder, so that the renamed files survive a crash.
        if cfg!(unix) && self.is_state && !files.is_empty() {
            let synced = self.root.open(".").and_then(|folder| folder.sync_all());
            synced.map_err(self.failed(""))?;
        }
        for file in files {
            crash::point(format_args!("after write {}", file.path));
        }
        written
    }

    /// Returns the temporary path for a file. Outside the state folder, this path is always the same, so the next run overwrites any
    /// leftover from an interrupted run.
    fn temporary_path(&self, file: &File<'_>) -> PathBuf {
        let path = Path::new(&file.path);
        let name = path.file_name().unwrap_or_default().display();
        path.with_file_name(if self.is_state {
            format!(".{name}.{}.tmp", std::process::id())
        } else {
            format!(".{name}.chain.tmp")
        })
    }

    /// Writes a file or a link under its temporary name.
    fn stage(&self, file: &File<'_>, batch: &Batch) -> io::Result<()> {
        crash::point(format_args!("before write {}", file.path));
        let (root, temporary) = (&self.root, self.temporary_path(file));
        let _ = root.remove_file(&temporary);
        let mut options = OpenOptions::new();
        options.write(true).create_new(true);
        #[cfg(unix)]
        cap_std::fs::OpenOptionsExt::mode(&mut options, if file.is_secret { 0o600 } else { 0o644 });
        let create = |bytes: &[u8]| {
            let mut handle = root.open_with(&temporary, &options)?;
            handle.write_all(bytes)?;
            batch.add(&handle)
        };
        let (target, linked) = match &file.content {
            Content::Bytes(bytes) => return create(bytes),
            Content::Folder => return Ok(()),
            Content::HardLink(target) => (target, root.hard_link(target, root, &temporary)),
            // On Windows, copy the target instead, because creating a symbolic link requires a special privilege.
            #[cfg(windows)]
            Content::SymbolicLink(target) => (target, Err(ErrorKind::Unsupported.into())),
            #[cfg(not(windows))]
            Content::SymbolicLink(target) => {
                let text = link_text(&file.path, target);
                (target, root.symlink(text, &temporary))
            }
        };
        linked.or_else(|_| create(&root.read(target)?))
    }

    /// Moves a temporary file to its final path. Returns false if a file already exists there and must not be replaced.
    fn place(&self, file: &File<'_>, existing: Existing) -> io::Result<bool> {
        let (root, temporary) = (&self.root, self.temporary_path(file));
        crash::point(format_args!("between temporary file and {}", file.path));
        if existing == Existing::Replace {
            return root.rename(&temporary, root, &file.path).map(|()| true);
        }
        // Create a hard link instead of renaming. A hard link fails if the file exists, so it never overwrites a file.
        let is_new = match root.hard_link(&temporary, root, &file.path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => false,
            linked => linked.map(|()| true)?,
        };
        root.remove_file(&temporary).map(|()| is_new)
    }

    /// Removes a file if it exists. Then removes its parent folders, from the inside out. Stops at the first folder that is not empty, or
    /// for which `is_needed` returns true.
    pub fn remove(&self, path: &str, is_needed: impl Fn(&Path) -> bool) -> Result<(), FileError> {
        self.check_folders(Path::new(path).parent(), None)?;
        crash::point(format_args!("before remove {path}"));
        match self.root.remove_file(path) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(self.failed(path)(error))?,
            _ => crash::point(format_args!("after remove {path}")),
        }
        let mut ancestors = Path::new(path).ancestors().skip(1);
        ancestors.all(|folder| !is_needed(folder) && self.root.remove_dir(folder).is_ok());
        Ok(())
    }

    /// Locks an empty file until the result is dropped. The operating system releases the lock if the process dies.
    pub fn lock(&self, name: &str) -> Result<std::fs::File, FileError> {
        if self.root.read_link_contents(name).is_ok() {
            let cause = io::Error::other("symbolic links are not followed");
            return Err(self.failed(name)(cause));
        }
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true);
        #[cfg(unix)]
        cap_std::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let file = self.root.open_with(name, &options);
        let file = file.map_err(self.failed(name))?.into_std();
        file.lock().map_err(self.failed(name))?;
        Ok(file)
    }
}

/// Returns the folder to create before writing `file`. This is the parent folder, unless `file` is itself a folder.
fn folder_of<'a>(file: &'a File<'_>) -> Option<&'a Path> {
    match file.content {
        Content::Folder => Some(Path::new(&file.path)),
        _ => Path::new(&file.path).parent(),
    }
}

/// Returns the relative path to store in a symbolic link. For example, a link at `a/link` to the target `b/file` stores `../b/file`.
pub(crate) fn link_text(path: &str, target: &str) -> String {
    "../".repeat(path.matches('/').count()) + target
}

#[cfg(unix)]
fn is_same_file(root: &Dir, first: &str, second: &str) -> bool {
    use cap_std::fs::MetadataExt as _;
    let identity = |path: &str| {
        let metadata = root.symlink_metadata(path).ok()?;
        Some((metadata.dev(), metadata.ino()))
    };
    identity(first).is_some_and(|found| Some(found) == identity(second))
}

#[cfg(not(unix))]
fn is_same_file(_root: &Dir, _first: &str, _second: &str) -> bool {
    false
}
