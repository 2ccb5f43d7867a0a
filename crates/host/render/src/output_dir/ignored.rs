//! Writes a `.gitignore`, so that `git add -A` does not add private keys.
//!
//! What a user wrote into the file stays, and a line is never taken away: keys of nodes that are gone are still there.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::write::write;
use super::{OutputDir, OutputError, OutputFile};
use crate::gitops::VAULTS;

/// The name of the file.
const NAME: &str = ".gitignore";

impl OutputDir {
    /// Lists the secret files in a `.gitignore`, before they are written. Returns its path when it was changed.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn ignore_secrets(&self, files: &[OutputFile]) -> Result<Option<PathBuf>, OutputError> {
        let path = self.secrets.join(NAME);
        let before = std::fs::read_to_string(&path).unwrap_or_default();
        let known: BTreeSet<&str> = before.lines().map(str::trim).collect();
        let wanted = if self.secrets == self.path {
            patterns(files)
        } else {
            // Nothing else is there.
            BTreeSet::from(["*".to_owned()])
        };
        // Releases up to 0.3.0 wrote only the name.
        let has_name = |line: &str| {
            line.split_once("/**/")
                .is_some_and(|it| known.contains(it.1))
        };
        let missing: Vec<&String> = wanted
            .iter()
            .filter(|line| {
                !known.contains(line.as_str()) && !known.contains("*") && !has_name(line)
            })
            .collect();
        if missing.is_empty() {
            return Ok(None);
        }
        let mut text = before.clone();
        if text.is_empty() {
            text.push_str("# Private keys: whoever has them has the chain.\n");
        } else if !text.ends_with('\n') {
            text.push('\n');
        }
        for line in missing {
            text.push_str(line);
            text.push('\n');
        }
        let file = OutputFile {
            path: NAME.to_owned(),
            bytes: Some(text.into_bytes()),
            ..OutputFile::default()
        };
        write(&self.secrets, &[&file])?;
        Ok(Some(path))
    }
}

/// What `.gitignore` must say: the folders that hold nothing else, and each other secret file by its name, below its top folder.
/// A plugin chooses the name, so the pattern must not match the user's files. A name that a public file has too needs the whole path.
fn patterns(files: &[OutputFile]) -> BTreeSet<String> {
    let name = |file: &OutputFile| {
        let (_, name) = file.path.rsplit_once('/').unwrap_or(("", &file.path));
        name.to_owned()
    };
    let public = files.iter().filter(|it| !it.secret && it.bytes.is_some());
    let public: BTreeSet<String> = public.map(name).collect();
    let vaults = format!("{VAULTS}/");
    let secret = files
        .iter()
        .filter(|it| it.secret && !it.path.starts_with(&vaults));
    let secret = secret.map(|file| {
        let name = name(file);
        match file.path.split_once('/') {
            Some((top, _)) if !public.contains(&name) => {
                format!("/{}/**/{}", escaped(top), escaped(&name))
            }
            _ => format!("/{}", escaped(&file.path)),
        }
    });
    // An interrupted run leaves keys in temporary files.
    let fixed = ["/state/", &format!("/{vaults}"), ".*.tmp"].map(str::to_owned);
    secret.chain(fixed).collect()
}

/// A path as a pattern that means it alone.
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

    fn file(path: &str, secret: bool) -> OutputFile {
        OutputFile {
            path: path.to_owned(),
            bytes: Some(Vec::new()),
            secret,
            link: None,
        }
    }

    #[test]
    fn secrets_are_named_once_and_never_forgotten() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(NAME);
        std::fs::write(&path, "*.log\nold").unwrap();
        let output = OutputDir::new(folder.path(), false);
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
        assert_eq!(
            text(&path),
            all,
            "keys of a node that is gone are still there"
        );
    }

    #[test]
    fn a_folder_of_secrets_is_left_out_as_a_whole() {
        let folder = tempfile::tempdir().unwrap();
        let output = OutputDir::new(&folder.path().join("out"), true);
        let written = output.ignore_secrets(&[]).unwrap().unwrap();
        assert_eq!(written, folder.path().join("out.secrets/.gitignore"));
        assert!(std::fs::read_to_string(written).unwrap().ends_with("\n*\n"));
        assert!(!folder.path().join("out").exists());
    }
}
