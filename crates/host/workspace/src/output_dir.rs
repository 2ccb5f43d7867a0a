//! Decides which files to write to an output folder. The module `crate::output_folder` does the writing.
//!
//! | Path | Content |
//! | --- | --- |
//! | `CHAIN.yaml`, `CHAIN-secrets.yaml` | The objects, and the Secrets |
//! | `manifests/` | Links to these manifests and nothing else, so that kubectl can apply the whole folder |
//! | The folder of each subject | The subject's rendered files, configured files and kept items |

mod confine;
mod subjects;

use crate::output_folder::{Content, File};

pub use self::subjects::files_of_subjects;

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

/// Converts files into the form that `OutputFolder` writes, without copying their content.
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
