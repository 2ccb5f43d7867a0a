//! Writes the folder of `--output-dir`, and its sibling `DIR.secrets`.
//!
//! The file operations are private to this crate, so other crates cannot skip these rules:
//!
//! - No symbolic link is followed, except in the path that the user has named.
//! - A file is replaced only if an earlier run wrote it. `.gitignore` only gains lines.
//! - An obsolete file is removed only if it is recorded and unmodified. Keys are removed only on request.

pub(crate) mod disk;
mod ignored;
mod record;
#[cfg(test)]
#[cfg(unix)]
mod tests;

use std::borrow::Cow;
use std::collections::{BTreeSet, HashSet};
use std::io;
use std::path::{Path, PathBuf};

use chain_diagnostic::{Diagnose, diagnostic};

use self::disk::{Disk, Existing};
use self::record::Record;
use crate::directory::DirectoryStore;
use chain_model::state::store::StoreError;

/// The folder with one file per Secret.
pub const VAULTS: &str = "vaults";
/// The name of the folder that Argo CD and Flux apply. Each additional cluster has its own folder, named `gitops.CLUSTER`.
pub const GITOPS: &str = "gitops";
/// The name of the folder that stores the state of chains. It has one subfolder per chain.
const STATE: &str = "state";

/// A file, link or empty folder to write.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct File<'a> {
    /// The path below the output folder.
    pub path: String,
    /// The content.
    pub content: Content<'a>,
    /// Whether the file gets mode 0600. With `--no-secrets`, it goes to `DIR.secrets`.
    pub is_secret: bool,
    /// Whether the file is part of an identity, such as a key or its certificate.
    pub is_identity: bool,
}

/// The content of a [`File`]. A link must point to a path inside the same output folder. If the system does not support links, the link's
/// target is copied instead.
#[derive(Debug, Clone)]
pub enum Content<'a> {
    /// A regular file. Many nodes can borrow the same bytes.
    Bytes(Cow<'a, [u8]>),
    /// An empty folder.
    Folder,
    /// A symbolic link.
    SymbolicLink(String),
    /// A hard link, which also works if its folder is moved or mounted alone.
    HardLink(String),
}

impl<'a> File<'a> {
    /// Creates an entry that is not part of an identity.
    pub fn new(path: impl Into<String>, content: Content<'a>, is_secret: bool) -> Self {
        Self {
            path: path.into(),
            content,
            is_secret,
            is_identity: false,
        }
    }

    /// Creates a regular file that is not part of an identity.
    pub fn regular(path: impl Into<String>, bytes: &'a [u8], is_secret: bool) -> Self {
        Self::new(path, Content::Bytes(bytes.into()), is_secret)
    }
}

/// A file could not be written.
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("cannot write {path}")]
#[non_exhaustive]
pub struct FileError {
    /// The path of the file, or of a folder above it.
    pub path: PathBuf,
    /// The cause. Its kind is `AlreadyExists` if the path belongs to the user.
    #[source]
    pub source: io::Error,
}

impl FileError {
    fn new(path: PathBuf, source: io::Error) -> Self {
        Self { path, source }
    }

    fn foreign(disk: &Disk, file: &File<'_>) -> Self {
        let cause = diagnostic!("the file exists, and kubectl-chain did not write it")
            .hint("move the file away, and run the command again");
        let source = io::Error::new(io::ErrorKind::AlreadyExists, cause);
        Self::new(disk.path().join(&file.path), source)
    }
}

/// Selects which group of a chain's files to write. If an earlier run wrote a file in this group and the current run does not, the file is
/// obsolete.
#[derive(Debug, Clone, Copy)]
pub enum Part<'a> {
    /// The Kubernetes manifests, and the files of each node or other subject.
    Main,
    /// The GitOps folders.
    GitOps {
        /// Files that an earlier release may have written without adding them to the list of written files. If such a file exists with the
        /// given content, it is treated as this program's own output.
        unrecorded: &'a [File<'a>],
    },
}

/// The files that [`OutputFolder::write`] changed, removed or left in place.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Changes {
    /// The `.gitignore` file, if it changed.
    pub gitignore: Option<PathBuf>,
    /// The other files that changed.
    pub written: Vec<PathBuf>,
    /// The obsolete files that were removed.
    pub removed: Vec<PathBuf>,
    /// The obsolete files that remain, because the user has modified them.
    pub modified: Vec<PathBuf>,
}

/// An output folder, and the folder for its secrets.
#[derive(Debug)]
pub struct OutputFolder {
    path: PathBuf,
    /// `DIR.secrets`, if the secrets are separate.
    secrets: Option<PathBuf>,
}

impl OutputFolder {
    /// Selects a folder without creating it. With `separate_secrets`, the secrets and the state go to `PATH.secrets`.
    pub fn new(path: &Path, separate_secrets: bool) -> Self {
        let mut secrets = path.components().collect::<PathBuf>().into_os_string();
        secrets.push(".secrets");
        // Releases before 0.6.0 kept them inside the folder if its path ended with a slash.
        let inside = path.join(".secrets");
        if inside.join(STATE).is_dir() && !Path::new(&secrets).exists() {
            secrets = inside.into();
        }
        Self {
            path: path.to_owned(),
            secrets: separate_secrets.then(|| secrets.into()),
        }
    }

    /// Returns the path of a chain's state folder.
    pub fn state(&self, chain: &str) -> PathBuf {
        let root = self.secrets.as_ref().unwrap_or(&self.path);
        root.join(STATE).join(chain)
    }

    /// Returns the sorted names of the chains whose state is in the folder.
    pub fn chains(&self) -> Vec<String> {
        let entries = std::fs::read_dir(self.state("")).into_iter().flatten();
        let names = entries
            .flatten()
            .filter(|entry| entry.path().join("head.json").exists())
            .filter_map(|entry| entry.file_name().into_string().ok());
        Vec::from_iter(names.collect::<BTreeSet<_>>())
    }

    /// Opens the state of a chain, and creates its folder if necessary.
    pub fn store(&self, chain: &str) -> Result<DirectoryStore, StoreError> {
        DirectoryStore::on_disk(self.state_folder(chain), chain)
    }

    fn state_folder(&self, chain: &str) -> Result<Disk, FileError> {
        self.open(true)?.state_folder(&format!("{STATE}/{chain}"))
    }

    /// Opens the folder that stores public files. If `is_secret` is true, opens the folder that stores secret files instead.
    fn open(&self, is_secret: bool) -> Result<Disk, FileError> {
        match self.secrets.as_ref().filter(|_| is_secret) {
            Some(secrets) => Disk::open_without_link(secrets),
            None => Disk::open(&self.path),
        }
    }

    /// Groups `files` by their destination: the output folder or `DIR.secrets`. Returns each opened folder with its files.
    fn by_folder<'f, 'c>(
        &self,
        files: impl IntoIterator<Item = &'f File<'c>>,
    ) -> Result<Vec<(Disk, Vec<&'f File<'c>>)>, FileError> {
        let is_separate = |file: &&File<'_>| file.is_secret && self.secrets.is_some();
        let (secret, public): (Vec<_>, Vec<_>) = files.into_iter().partition(is_separate);
        let groups = [(true, secret), (false, public)].into_iter();
        groups
            .filter(|(_, files)| !files.is_empty())
            .map(|(is_secret, files)| Ok((self.open(is_secret)?, files)))
            .collect()
    }

    /// Writes one part of a chain's files, and removes the part's obsolete files.
    ///
    /// # Errors
    /// Fails if a path names a file that this program did not write, or leads through a symbolic link. In both cases, no file is changed.
    pub fn write(
        &self,
        chain: &str,
        part: Part<'_>,
        files: &[File<'_>],
    ) -> Result<Changes, FileError> {
        let mut record = Record::claim(self, chain, files)?;
        let mut changes = Changes {
            gitignore: self.ignore_secrets(files)?,
            ..Changes::default()
        };
        for (disk, files) in self.by_folder(files)? {
            let written = disk.write(&files, Existing::Replace)?.into_iter();
            let paths = written.map(|path| disk.path().join(path));
            changes.written.extend(paths);
        }
        let needed: HashSet<&Path> = files.iter().map(|file| Path::new(&file.path)).collect();
        for obsolete in record.take_obsolete(part) {
            let disk = record.disk(obsolete.is_separate);
            let path = disk.path().join(&obsolete.path);
            if obsolete.is_modified {
                changes.modified.push(path);
            } else {
                disk.remove(&obsolete.path, |folder| needed.contains(folder))?;
                changes.removed.push(path);
            }
        }
        record.confirm()?;
        Ok(changes)
    }

    /// Removes the files that contain one of these private keys and nothing else. Only files that were written for this chain are removed.
    /// Call this only if the user has asked to erase the keys.
    pub fn remove_copies(&self, chain: &str, keys: &[Vec<u8>]) -> Result<(), FileError> {
        Record::claim(self, chain, &[])?.remove_copies(keys)
    }
}

/// Writes files into a folder that holds no chain, and returns the paths that changed. `earlier` lists the files that the caller
/// has written before. Fails if any other file exists with different content. Git ignores the secret files.
pub fn write_files(
    folder: &Path,
    files: &[File<'_>],
    earlier: &BTreeSet<&str>,
) -> Result<Vec<PathBuf>, FileError> {
    let (disk, files) = (Disk::open(folder)?, Vec::from_iter(files));
    let mut conflicts = disk.conflicts(&files)?.into_iter();
    if let Some(file) = conflicts.find(|file| !earlier.contains(file.path.as_str())) {
        return Err(FileError::foreign(&disk, file));
    }
    ignored::add_files(&disk, &files)?;
    let written = disk.write(&files, Existing::Replace)?.into_iter();
    Ok(written.map(|path| folder.join(path)).collect())
}

/// An output folder. It stores a chain's state, keys and manifests on disk instead of in a cluster.
#[derive(Debug, Clone)]
pub struct Folder {
    /// The path of the folder.
    pub path: PathBuf,
    /// Whether secrets go to `PATH.secrets`.
    pub separate_secrets: bool,
}

impl Folder {
    /// Opens an output folder that already contains the chain. Detects whether the secrets are in a separate folder.
    pub fn with_chain(path: &std::path::Path, chain: &str) -> Self {
        let separate_secrets = OutputFolder::new(path, true)
            .chains()
            .iter()
            .any(|name| name == chain);
        Self {
            path: path.to_owned(),
            separate_secrets,
        }
    }

    /// Returns the files of the folder.
    pub fn output(&self) -> OutputFolder {
        OutputFolder::new(&self.path, self.separate_secrets)
    }
}
