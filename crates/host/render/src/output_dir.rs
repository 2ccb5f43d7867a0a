//! Decides which files an output folder has. `chain_model::output_folder` writes them.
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

/// An output folder, and the folder for its secrets.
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
    /// Whether the file gets mode 0600. With `--no-secrets`, it goes to the folder for secrets.
    pub secret: bool,
    /// The target, if the file is a link. Without support for links, the target is copied.
    pub link: Option<Link>,
}

/// A link, with the path of its target below the same output folder.
pub enum Link {
    /// A symbolic link.
    Symbolic(String),
    /// A hard link, which also works if its folder is moved or mounted alone.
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

/// Returns the name of the folder that has only the manifests of a cluster.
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

    /// Records that `files` belong to a chain. Refuses to take over an existing file with different content, unless an earlier run wrote
    /// that file.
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

/// Returns the rendered files, configured files and kept items of each subject. `vaults` must be all key Secrets of the chain.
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
