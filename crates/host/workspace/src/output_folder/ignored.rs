//! Writes a `.gitignore`, so that `git add -A` does not add private keys.
//!
//! This module adds lines but never removes any. The user may have written some of the lines. Old lines also still protect the private keys
//! of removed nodes, which remain in the folder.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::disk::{Disk, Existing};
use super::{Content, File, FileError, OutputFolder, STATE, VAULTS};

const NAME: &str = ".gitignore";

impl OutputFolder {
    /// Adds the state and the secret `files` to `.gitignore`. Call it before the first key is written. Returns the path of
    /// `.gitignore` if that file changed.
    pub fn ignore_secrets(&self, files: &[File<'_>]) -> Result<Option<PathBuf>, FileError> {
        let patterns = match self.secrets {
            Some(_) => BTreeSet::from(["*".to_owned()]),
            None => patterns(files),
        };
        add(&self.open(true)?, patterns)
    }
}

/// Adds the paths of the secret `files` to the `.gitignore` of a folder that holds no chain.
pub(super) fn add_files(disk: &Disk, files: &[&File<'_>]) -> Result<Option<PathBuf>, FileError> {
    let secret = files.iter().filter(|file| file.is_secret);
    add(
        disk,
        secret
            .map(|file| format!("/{}", escaped(&file.path)))
            .collect(),
    )
}

fn add(disk: &Disk, mut missing: BTreeSet<String>) -> Result<Option<PathBuf>, FileError> {
    let mut bytes = disk.read(NAME)?.unwrap_or_default();
    let before = String::from_utf8_lossy(&bytes).into_owned();
    let known: BTreeSet<&str> = before.lines().map(str::trim).collect();
    // Skip a pattern if `.gitignore` already lists the bare file name. Releases up to 0.3.0 wrote such lines.
    let has_name = |pattern: &str| {
        let parts = pattern.split_once("/**/");
        parts.is_some_and(|(_, name)| known.contains(name))
    };
    missing.retain(|pattern| !known.contains(pattern.as_str()) && !has_name(pattern));
    if missing.is_empty() || known.contains("*") {
        return Ok(None);
    }
    if bytes.is_empty() {
        bytes.extend(b"# Private keys: whoever has them has the chain.\n");
    } else if !bytes.ends_with(b"\n") {
        bytes.push(b'\n');
    }
    for pattern in missing {
        bytes.extend(pattern.bytes().chain(*b"\n"));
    }
    disk.write(&[&File::regular(NAME, &bytes, false)], Existing::Replace)?;
    Ok(Some(disk.path().join(NAME)))
}

/// Returns `.gitignore` patterns for the folders that contain only secrets, and for all other secret files.
///
/// Plugins choose the file names. So each pattern is limited to the file's top-level folder, where it cannot match the user's own files. If
/// a public file has the same name as a secret file, the pattern is the whole path of the secret file.
fn patterns(files: &[File<'_>]) -> BTreeSet<String> {
    fn name<'a>(file: &'a File<'_>) -> &'a str {
        file.path.rsplit('/').next().unwrap_or_default()
    }
    let is_public = |file: &&File<'_>| !file.is_secret && matches!(file.content, Content::Bytes(_));
    let public: BTreeSet<&str> = files.iter().filter(is_public).map(name).collect();
    let vaults = format!("{VAULTS}/");
    let secret = files
        .iter()
        .filter(|file| file.is_secret && !file.path.starts_with(&vaults));
    let secret = secret.map(|file| match file.path.split_once('/') {
        Some((top, _)) if !public.contains(name(file)) => {
            format!("/{}/**/{}", escaped(top), escaped(name(file)))
        }
        _ => format!("/{}", escaped(&file.path)),
    });
    // Also ignore temporary files, because an interrupted run leaves keys in them.
    let fixed = [
        format!("/{STATE}/"),
        format!("/{vaults}"),
        ".*.tmp".to_owned(),
    ];
    secret.chain(fixed).collect()
}

/// Escapes the characters that have a special meaning in a pattern.
fn escaped(path: &str) -> String {
    let mut pattern = String::new();
    for c in path.chars() {
        if "\\*?[]#! ".contains(c) {
            pattern.push('\\');
        }
        pattern.push(c);
    }
    pattern
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn file(path: &str, secret: bool) -> File<'static> {
        File::regular(path, &[], secret)
    }

    #[test]
    fn secrets_are_named_once_and_never_forgotten() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(NAME);
        std::fs::write(&path, "*.log\nold").unwrap();
        let output = OutputFolder::new(folder.path(), false);
        let files = [
            file("a/node0/key", true),
            file("a/node1/key", true),
            file("a/node0/config #1", true),
            file("a/node0/old", true),
            file("a/token", true),
            file("vaults/team/one.yaml", true),
            file("b/token", false),
        ];
        let text = |path: &Path| std::fs::read_to_string(path).unwrap();
        assert_eq!(output.ignore_secrets(&files).unwrap().as_ref(), Some(&path));
        let all =
            "*.log\nold\n.*.tmp\n/a/**/config\\ \\#1\n/a/**/key\n/a/token\n/state/\n/vaults/\n";
        assert_eq!(text(&path), all);
        assert_eq!(output.ignore_secrets(&files[..1]).unwrap(), None);
        assert_eq!(text(&path), all, "the keys of a removed node still exist");
    }

    #[test]
    fn a_folder_of_secrets_is_left_out_as_a_whole() {
        let folder = tempfile::tempdir().unwrap();
        let output = OutputFolder::new(&folder.path().join("out"), true);
        let written = output.ignore_secrets(&[]).unwrap().unwrap();
        assert_eq!(written, folder.path().join("out.secrets/.gitignore"));
        assert!(std::fs::read_to_string(written).unwrap().ends_with("\n*\n"));
        assert!(!folder.path().join("out").exists());
    }
}
