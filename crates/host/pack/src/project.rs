//! Reads the paths and manifests of a project that extends beyond the folder that the user named.

use std::path::{Component, Path, PathBuf};

use cap_std::ambient_authority;
use cap_std::fs::Dir;

use super::{MAX_READ_BYTES, PackError, go, java, read};

pub(super) enum Project {
    Go(go::Project),
    Java(java::Project),
}

impl Project {
    pub(super) fn locate(folder: &Path) -> Result<Option<Self>, PackError> {
        match go::Project::locate(folder)? {
            Some(project) => Ok(Some(Self::Go(project))),
            None => Ok(java::Project::locate(folder)?.map(Self::Java)),
        }
    }

    /// Returns the folder that contains the whole project.
    pub(super) fn root(&self) -> &Path {
        match self {
            Self::Go(project) => &project.root,
            Self::Java(project) => &project.root,
        }
    }

    /// Returns the prefixes of the files and folders to pack.
    pub(super) fn parts(&self) -> Vec<String> {
        let parts = match self {
            Self::Go(project) => &project.parts,
            Self::Java(project) => &project.parts,
        };
        parts.iter().map(|part| prefix(self.root(), part)).collect()
    }
}

/// Returns `path` relative to `root`, with `/` after each name.
pub(super) fn prefix(root: &Path, path: &Path) -> String {
    let names = path.iter().skip(root.iter().count());
    names.map(|name| format!("{}/", name.display())).collect()
}

/// Returns each folder on the way from `base` to `target`. Like Go and Maven, resolves `..` without following links.
pub(super) fn steps(base: &Path, target: &str) -> Vec<PathBuf> {
    let mut folder = base.to_owned();
    let mut visited = vec![folder.clone()];
    for component in Path::new(target).components() {
        if component == Component::ParentDir {
            folder.pop();
        } else if component != Component::CurDir {
            folder.push(component);
        }
        visited.push(folder.clone());
    }
    visited
}

pub(super) fn manifest(folder: &Path, name: &str) -> String {
    let root = Dir::open_ambient_dir(folder, ambient_authority());
    root.map(|root| text_of(&root, name)).unwrap_or_default()
}

/// Returns the text of a file, or an empty string if the file cannot be read. If the file is needed, the packing step reports the read
/// error later.
pub(super) fn text_of(root: &Dir, name: &str) -> String {
    if !root.is_file(name) {
        return String::new();
    }
    let bytes = read(root, name, MAX_READ_BYTES as u64).unwrap_or_default();
    String::from_utf8_lossy(&bytes).into_owned()
}
