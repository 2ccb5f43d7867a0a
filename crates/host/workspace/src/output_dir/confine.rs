//! Keeps the files of plugins inside their chain's folder.
//!
//! Plugins choose the paths, and two places are dangerous. First, users apply `manifests/` and `gitops/` with their own credentials.
//! Second, the output folder is often the root of a repository, where hidden files such as `.github/workflows/ci.yml` or `.envrc` run
//! code.

use chain_runtime::addon::addon_of;
use chain_runtime::contract::Subject;

use chain_render::manifest::names::is_own_folder;

/// The folder names that the host reserves for its own output. For an additional cluster, the host appends `.CLUSTER` to the name.
const RESERVED: [&str; 5] = ["addons", "gitops", "manifests", "state", "vaults"];

/// Returns the output folder for a subject's files. If the plugin chose a path outside the chain's own folder, moves that path below
/// `files/CHAIN`.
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

/// Returns whether a folder name is reserved. The comparison is case-insensitive, because some file systems are case-insensitive.
fn is_reserved(name: &str) -> bool {
    RESERVED
        .iter()
        .any(|reserved| reserved.eq_ignore_ascii_case(name))
}

/// Appends a plugin-supplied path to a folder. Adds the prefix `_` to each path component that starts with a dot, such as `..` or `.envrc`.
/// A plugin therefore cannot create hidden files or write outside the folder.
pub(super) fn join(folder: &str, path: &str) -> String {
    let mut joined = folder.to_owned();
    for part in path.split(['/', '\\']).filter(|part| !part.is_empty()) {
        joined.push_str(if part.starts_with('.') { "/_" } else { "/" });
        joined.extend(part.chars().map(|c| if c.is_control() { '_' } else { c }));
    }
    joined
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
