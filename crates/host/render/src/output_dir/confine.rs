//! Keeps the files of plugins inside their chain's folder, and away from the user's files.
//!
//! Plugins name the folders and the files. Users apply `manifests/` and `gitops/` with their own credentials, and often write into
//! the root of a repository, where a hidden file such as `.github/workflows/ci.yml` or `.envrc` runs code.

use std::collections::BTreeSet;
use std::io;

use chain_process::parallel;
use chain_runtime::addon::addon_of;
use chain_runtime::contract::Subject;

use super::{OutputDir, OutputError, OutputFile};
use crate::manifest::names::is_beneath;

/// The host's own folders. The folders of other clusters add a dot and the cluster's name.
const RESERVED: [&str; 5] = ["addons", "gitops", "manifests", "state", "vaults"];
/// The file in a chain's state folder that lists the files of its subjects, one path per line.
const RECORD: &str = "files";

/// Whether a subject's folder is `CHAIN` or `STACK/CHAIN`, or lies below them.
pub(crate) fn is_own_folder(stack: &str, chain: &str, folder: &str) -> bool {
    is_beneath(folder, chain) || is_beneath(folder, &format!("{stack}/{chain}"))
}

/// Returns the folder for a subject's files. A folder that is not the chain's own moves below `files/CHAIN`.
pub(super) fn folder(stack: &str, chain: &str, subject: &Subject) -> String {
    let folder = subject.folder.as_str();
    let (first, rest) = folder.split_once('/').unwrap_or((folder, ""));
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-".contains(c);
    let is_allowed = if addon_of(subject).is_some() {
        first == "addons"
    } else {
        is_own_folder(stack, chain, folder) && first.chars().all(is_plain) && !is_reserved(first)
    };
    if is_allowed && !first.is_empty() {
        join(first, rest)
    } else {
        join(&format!("files/{chain}"), folder)
    }
}

/// Some file systems ignore case.
fn is_reserved(name: &str) -> bool {
    RESERVED.iter().any(|it| it.eq_ignore_ascii_case(name))
}

/// Appends a plugin's path to a folder. A component that starts with a dot gets the prefix `_`, so it neither hides nor leaves
/// the folder.
pub(super) fn join(folder: &str, path: &str) -> String {
    let mut joined = folder.to_owned();
    for part in path.split(['/', '\\']).filter(|part| !part.is_empty()) {
        joined.push_str(if part.starts_with('.') { "/_" } else { "/" });
        joined.extend(part.chars().map(|c| if c.is_control() { '_' } else { c }));
    }
    joined
}

impl OutputDir {
    /// Records that `files` belong to a chain. Call it before the files are written.
    ///
    /// # Errors
    /// One of the files exists with other content, and no earlier run has written it.
    pub fn claim(&self, chain: &str, files: &[OutputFile]) -> Result<(), OutputError> {
        let read = |chain: &str| std::fs::read_to_string(self.state(chain).join(RECORD)).ok();
        let record = read(chain);
        // Releases up to 0.3.0 kept no record. This release writes the record before the manifests.
        let is_unrecorded = record.is_none() && self.path.join(format!("{chain}.yaml")).exists();
        // Two chains share the folder of an add-on that has the same name in both.
        let records: Vec<String> = self.chains().iter().filter_map(|it| read(it)).collect();
        let written: BTreeSet<&str> = records.iter().flat_map(|text| text.lines()).collect();
        let new = files
            .iter()
            .filter(|file| !is_unrecorded && !written.contains(file.path.as_str()));
        let foreign = parallel::map(new, 256, |file| {
            let root = if file.secret {
                &self.secrets
            } else {
                &self.path
            };
            let path = root.join(&file.path);
            let exists = path.symlink_metadata().is_ok_and(|meta| !meta.is_dir());
            (exists && std::fs::read(&path).ok() != file.bytes).then_some(path)
        });
        if let Some(path) = foreign.into_iter().flatten().next() {
            let cause = "the file exists, and kubectl-chain did not write it\nhint: move the file away, and run the command again";
            let source = io::Error::new(io::ErrorKind::AlreadyExists, cause);
            return Err(OutputError { path, source });
        }
        let earlier = record.iter().flat_map(|text| text.lines());
        let paths: BTreeSet<&str> = earlier.chain(files.iter().map(|it| &*it.path)).collect();
        let text: String = paths.into_iter().flat_map(|path| [path, "\n"]).collect();
        let record = OutputFile {
            path: format!("state/{chain}/{RECORD}"),
            bytes: Some(text.into_bytes()),
            secret: true,
            link: None,
        };
        self.write(&[record]).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_folders_of_the_chain_keep_their_paths() {
        for (stack, given, expected) in [
            ("evm", "evm/demo/node0", "evm/demo/node0"),
            ("brook", "demo/node0", "demo/node0"),
            ("brook", "demo", "demo"),
            ("brook", "demo/.git", "demo/_.git"),
            ("brook", "demo-2", "files/demo/demo-2"),
            ("brook", "", "files/demo"),
            ("brook", "manifests", "files/demo/manifests"),
            ("brook", "addons/other", "files/demo/addons/other"),
            (
                "brook",
                ".github/workflows",
                "files/demo/_.github/workflows",
            ),
            ("Manifests", "Manifests/demo", "files/demo/Manifests/demo"),
            (
                "gitops.east",
                "gitops.east/demo",
                "files/demo/gitops.east/demo",
            ),
        ] {
            let subject = json!({
                "id": "chain", "kind": "chain", "name": "demo", "ordinal": 0, "born_ms": 0, "foreign": false,
                "cluster": "", "namespace": "", "endpoints": [], "folder": given, "extra": "{}",
            });
            let subject = serde_json::from_value(subject).unwrap();
            assert_eq!(folder(stack, "demo", &subject), expected);
        }
        assert_eq!(join("a", "/../b\\.c/\n"), "a/_../b/_.c/_");
    }
}
