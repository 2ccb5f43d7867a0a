//! Reads a folder with private keys. Links inside the folder are followed, because a mounted Secret consists of links.

use std::collections::BTreeMap;
use std::path::Path;

use cap_std::ambient_authority;
use cap_std::fs::Dir;
use chain_model::spec::text::decode;

use super::ignore::{IgnoreRules, matches, pattern};
use super::walk::{MAX_DEPTH, MAX_ENTRIES};
use super::{MAX_READ_BYTES, MAX_READ_FILES, PackError, read};

/// The size and file count limits are multiplied by this factor for a folder with private keys. The limits can be higher because such a
/// folder is not stored.
const FACTOR: usize = 8;

/// Returns the text of the files that match `patterns`, by their paths in the folder. The text of a binary file is empty.
pub fn read_keys(path: &Path, patterns: &[String]) -> Result<BTreeMap<String, String>, PackError> {
    let root = Dir::open_ambient_dir(path, ambient_authority())?;
    let (mut files, mut total) = (BTreeMap::new(), 0);
    for name in find(&root, patterns)? {
        let bytes = read(&root, &name, (FACTOR * MAX_READ_BYTES) as u64 + 1)?;
        let text = match decode(&bytes) {
            Ok(text) => text,
            Err(_) if bytes.contains(&0) => String::new(),
            // The comments around a PEM block may use any encoding.
            Err(_) => String::from_utf8_lossy(&bytes).into_owned(),
        };
        total += text.len();
        if total > FACTOR * MAX_READ_BYTES || files.len() == FACTOR * MAX_READ_FILES {
            return Err(PackError::TooMuchText {
                name,
                factor: FACTOR,
            });
        }
        files.insert(name, text);
    }
    Ok(files)
}

/// Returns the sorted paths of the matching files. Only directories that can contain a match are opened.
fn find(root: &Dir, patterns: &[String]) -> Result<Vec<String>, PackError> {
    let rules = IgnoreRules::load(root, &[])?;
    let (mut files, mut parents) = (Vec::new(), Vec::new());
    for text in patterns {
        files.push(pattern(text)?);
        for (end, _) in text.match_indices('/') {
            parents.push(pattern(text.split_at(end).0)?);
        }
        if text.ends_with("**") {
            parents.push(pattern(text)?);
        }
    }
    let (mut found, mut pending, mut count) = (Vec::new(), vec![String::new()], 0);
    while let Some(prefix) = pending.pop() {
        let directory = format!("./{prefix}");
        let unreadable = PackError::reading(&directory);
        for child in root.read_dir(&directory).map_err(&unreadable)? {
            let child = child.map_err(&unreadable)?;
            let name = format!("{prefix}{}", child.file_name().to_string_lossy());
            let is_wanted = files.iter().any(|file| matches(file, &name));
            let is_parent = parents.iter().any(|parent| matches(parent, &name));
            if !is_wanted && !is_parent {
                continue;
            }
            let metadata = root.metadata(&name);
            if rules.ignores(
                &name,
                metadata.as_ref().is_ok_and(cap_std::fs::Metadata::is_dir),
            ) {
                continue;
            }
            count += 1;
            if count > MAX_ENTRIES || name.matches('/').count() >= MAX_DEPTH {
                return Err(PackError::TooManyEntries);
            }
            if metadata.is_err() && child.file_type()?.is_symlink() {
                return Err(PackError::Link(name));
            }
            let metadata = metadata.map_err(PackError::reading(&name))?;
            if metadata.is_dir() && is_parent {
                pending.push(format!("{name}/"));
            } else if metadata.is_file() && is_wanted {
                found.push(name);
            }
        }
    }
    found.sort();
    Ok(found)
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_mounted_secret_with_a_binary_file_is_read() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("secret");
        fs::create_dir_all(root.join("..1/ca")).unwrap();
        fs::write(root.join("..1/ca/key"), "text").unwrap();
        fs::write(
            root.join("..1/ca/root.cer"),
            b"\x30\x82\x01\x9a\x03\x42\x00",
        )
        .unwrap();
        for (target, link) in [
            ("..1", "..data"),
            ("..data/ca", "ca"),
            ("missing", "unrelated"),
        ] {
            symlink(target, root.join(link)).unwrap();
        }
        let keys = || read_keys(&root, &["ca/*".to_owned()]);
        let expected = serde_json::json!({"ca/key": "text", "ca/root.cer": ""});
        assert_eq!(serde_json::json!(keys().unwrap()), expected);
        fs::write(folder.path().join("outside"), "text").unwrap();
        symlink("../../../outside", root.join("ca/outside")).unwrap();
        assert!(matches!(keys(), Err(PackError::Link(_))));
    }
}
