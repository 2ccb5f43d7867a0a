//! Decides which files to write to an output folder. The module `chain_model::output_folder` does the writing.
//!
//! | Path | Content |
//! | --- | --- |
//! | `CHAIN.yaml`, `CHAIN-secrets.yaml` | The objects, and the Secrets |
//! | `manifests/` | Links to these manifests and nothing else, so that kubectl can apply the whole folder |
//! | The folder of each subject | The subject's rendered files, configured files and kept items |

mod confine;
mod subjects;

use std::io;
use std::path::{Path, PathBuf};

use chain_model::output_folder::{Content, File, FileError, OutputFolder};
use chain_model::state::Vault;

use super::chain_update::Prepared;

pub(crate) use self::confine::is_own_folder;
#[doc(hidden)]
pub use self::subjects::files_of_subjects;
pub use self::subjects::rendered_files;

/// The folder that receives a chain's generated files. Secret files may go to a separate folder.
#[derive(Debug)]
pub struct OutputDir(OutputFolder);

/// A file could not be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write {path}")]
pub struct OutputError {
    path: PathBuf,
    #[source]
    source: io::Error,
}

impl From<FileError> for OutputError {
    fn from(FileError { path, source, .. }: FileError) -> Self {
        Self { path, source }
    }
}

/// A file, link or empty folder to write.
#[derive(Default)]
pub struct OutputFile {
    /// The path below the output folder.
    pub path: String,
    /// The content, or `None` for a link or an empty folder.
    pub bytes: Option<Vec<u8>>,
    /// Whether the file is secret. A secret file gets mode 0600. With `--no-secrets`, the file is written to the separate folder for
    /// secrets.
    pub secret: bool,
    /// The link's target, if this entry is a link. If the file system does not support links, a copy of the target is written instead.
    pub link: Option<Link>,
}

/// A link to another file in the same output folder. Each variant holds the target's path, relative to that folder.
pub enum Link {
    /// A symbolic link.
    Symbolic(String),
    /// A hard link. Unlike a symbolic link, it still works if the user moves or mounts only the folder that contains the link.
    Hard(String),
}

/// Converts files into the form that [`OutputFolder`] writes, without copying their content.
#[doc(hidden)]
pub fn borrowed(files: &[OutputFile]) -> Vec<File<'_>> {
    let files = files.iter().map(|file| {
        let content = match (&file.link, &file.bytes) {
            (Some(Link::Symbolic(target)), _) => Content::SymbolicLink(target.clone()),
            (Some(Link::Hard(target)), _) => Content::HardLink(target.clone()),
            (None, Some(bytes)) => Content::Bytes(bytes.into()),
            (None, None) => Content::Folder,
        };
        File::new(&file.path, content, file.secret)
    });
    files.collect()
}

/// Returns the name of the subfolder for a cluster's manifests: `manifests` for the primary cluster, and `manifests.CLUSTER` for other
/// clusters.
pub fn manifests_of(cluster: &str) -> String {
    if cluster.is_empty() {
        "manifests".to_owned()
    } else {
        format!("manifests.{cluster}")
    }
}

#[allow(deprecated, reason = "these methods keep the API of earlier releases")]
impl OutputDir {
    /// Selects a folder without creating it. With `separate_secrets`, the secrets and the state go to `PATH.secrets`.
    pub fn new(path: &Path, separate_secrets: bool) -> Self {
        Self(OutputFolder::new(path, separate_secrets))
    }

    /// Returns the folder with the state record, keys and revisions of a chain.
    pub fn state(&self, chain: &str) -> PathBuf {
        self.0.state(chain)
    }

    /// Returns the sorted names of the chains whose state is in the folder.
    pub fn chains(&self) -> Vec<String> {
        self.0.chains()
    }

    /// Records that this chain owns `files`. Fails if one of the files already exists with different content, and no earlier run wrote it.
    #[deprecated = "use `chain_engine::local::Folder::write`"]
    pub fn claim(&self, chain: &str, files: &[OutputFile]) -> Result<(), OutputError> {
        Ok(self.0.claim(chain, &borrowed(files))?)
    }

    /// Adds the secret files to `.gitignore`. Returns the path of `.gitignore` if that file changed.
    #[deprecated = "use `chain_engine::local::Folder::write`"]
    pub fn ignore_secrets(&self, files: &[OutputFile]) -> Result<Option<PathBuf>, OutputError> {
        Ok(self.0.ignore_secrets(&borrowed(files))?)
    }

    /// Writes files, and returns the paths that changed.
    #[deprecated = "this method replaces the user's files; use `chain_engine::local::Folder::write`"]
    pub fn write(&self, files: &[OutputFile]) -> Result<Vec<PathBuf>, OutputError> {
        Ok(self.0.overwrite(&borrowed(files))?)
    }
}

/// Returns the files for the folder of each subject, such as a node: its configuration files, keys and certificates. `vaults` must contain
/// all Secrets that store the chain's keys.
pub fn subject_files<'a>(
    prepared: &Prepared,
    rendered: &[(String, Vec<chain_runtime::contract::File>)],
    vaults: impl Iterator<Item = &'a Vault>,
) -> Vec<OutputFile> {
    let files = files_of_subjects(prepared, rendered, &vaults.collect::<Vec<_>>()).into_iter();
    let files = files.map(|file| {
        let (bytes, link) = match file.content {
            Content::Bytes(bytes) => (Some(bytes.into_owned()), None),
            Content::Folder => (None, None),
            Content::SymbolicLink(target) => (None, Some(Link::Symbolic(target))),
            Content::HardLink(target) => (None, Some(Link::Hard(target))),
        };
        OutputFile {
            path: file.path,
            bytes,
            secret: file.is_secret,
            link,
        }
    });
    files.collect()
}
