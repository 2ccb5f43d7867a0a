//! Writes the files of the connection settings into a folder.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use chain_plugin_sdk::connect::Answer;
use chain_workspace::output_folder::{File, write_files};
use tempfile::TempDir;

use super::ConnectError;
use chain_diagnostic::suggestion::quote;
use chain_render::connect::ENV_FILE;

/// The first line of [`ENV_FILE`]. If a folder has a file with this line, a later run may replace the files in that folder.
const MARKER: &str = "# Written by kubectl chain connect.\n";

/// The prefix of the second line of the generated shell script. That line lists the files that a later run may overwrite. Earlier
/// releases did not write that line.
const FILES: &str = "# Files:";

/// Returns the variables as commands for a POSIX shell.
pub fn env_script(answer: &Answer) -> String {
    let variables = answer.variables.iter();
    variables
        .map(|variable| format!("export {}={}\n", variable.name, quote(&variable.value)))
        .collect()
}

/// The folder for an application's files.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    temporary: Option<TempDir>,
}

impl Folder {
    /// Creates a folder that only the user can read. Dropping the value deletes the folder.
    pub fn temporary() -> Result<Self> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("kubectl-chain-connect-");
        #[cfg(unix)]
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
        let folder = builder.tempdir();
        let folder = folder.context("cannot create a temporary folder")?;
        Ok(Self {
            path: folder.path().to_owned(),
            temporary: Some(folder),
        })
    }

    /// Uses a permanent folder, which is not deleted when this value is dropped. [`Folder::write`] creates the folder if necessary.
    pub fn at(path: &Path) -> Result<Self> {
        Ok(Self {
            path: std::path::absolute(path).context("invalid folder")?,
            temporary: None,
        })
    }

    /// The absolute path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The path of the shell script that sets the variables.
    pub fn env_file(&self) -> PathBuf {
        self.path.join(ENV_FILE)
    }

    /// Writes the files and the shell script. Private files get mode 0600. Git ignores them, and all of a new folder. Fails if a file exists
    /// with different content, unless an earlier call wrote that file.
    pub fn write(&self, answer: &Answer) -> Result<()> {
        let previous = std::fs::read_to_string(self.env_file()).unwrap_or_default();
        let paths = || {
            answer
                .files
                .iter()
                .map(|given| given.path.as_str())
                .chain([ENV_FILE])
        };
        let own: BTreeSet<&str> = match previous
            .strip_prefix(MARKER)
            .map(|rest| rest.strip_prefix(FILES))
        {
            Some(Some(rest)) => rest
                .lines()
                .take(1)
                .flat_map(str::split_whitespace)
                .collect(),
            Some(None) => paths().collect(),
            None => BTreeSet::new(),
        };
        let listed: BTreeSet<&str> = paths().chain(own.iter().copied()).collect();
        let script = format!(
            "{MARKER}{FILES} {}\n{}",
            Vec::from_iter(listed).join(" "),
            env_script(answer)
        );
        let mut files = vec![File::regular(ENV_FILE, script.as_bytes(), true)];
        if self.temporary.is_none() && !self.path.exists() {
            write_files(
                &self.path,
                &[File::regular(".gitignore", b"*\n", false)],
                &own,
            )?;
        }
        let given = answer.files.iter();
        files.extend(
            given.map(|given| File::regular(&given.path, given.text.as_bytes(), given.private)),
        );
        match write_files(&self.path, &files, &own) {
            Err(error) if error.source.kind() == ErrorKind::AlreadyExists => {
                Err(ConnectError::ForeignFile(error.path).into())
            }
            written => Ok(written.map(drop)?),
        }
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use chain_plugin_sdk::connect::{File, Variable};

    use super::*;

    fn answer(key: &str) -> Answer {
        Answer {
            variables: vec![Variable::new("TEXT", "it's $(false) `a`\n\\ \"b\" ~")],
            files: vec![File::private("msp/key", key)],
            ..Answer::default()
        }
    }

    fn mode(path: &Path) -> u32 {
        path.metadata().unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn a_temporary_folder_is_private_and_is_deleted() {
        let folder = Folder::temporary().unwrap();
        let answer = answer("secret");
        folder.write(&answer).unwrap();
        let path = folder.path().to_owned();
        assert_eq!(mode(&path), 0o700);
        assert_eq!(mode(&path.join("msp/key")), 0o600);
        assert_eq!(mode(&folder.env_file()), 0o600);
        let output = std::process::Command::new("sh")
            .args(["-c", r#". "$0" && printf %s "$TEXT""#])
            .arg(folder.env_file())
            .output();
        assert_eq!(output.unwrap().stdout, answer.variables[0].value.as_bytes());
        drop(folder);
        assert!(!path.exists());
    }

    #[test]
    fn only_a_folder_of_an_earlier_call_is_overwritten() {
        let parent = tempfile::tempdir().unwrap();
        let folder = Folder::at(&parent.path().join("wallet")).unwrap();
        let key = || std::fs::read_to_string(folder.path().join("msp/key")).unwrap();
        folder.write(&answer("old")).unwrap();
        folder.write(&answer("renewed")).unwrap();
        assert_eq!(key(), "renewed");
        std::fs::remove_file(folder.env_file()).unwrap();
        let error = folder.write(&answer("other")).unwrap_err();
        assert!(error.to_string().contains("msp/key exists"), "{error}");
        assert_eq!(key(), "renewed");
    }

    #[test]
    fn a_later_call_replaces_only_its_own_files() {
        let folder = Folder::temporary().unwrap();
        let write = |path: &str, text: &str| {
            folder.write(&Answer {
                files: vec![File::new(path, text)],
                ..Answer::default()
            })
        };
        for (path, text) in [(ENV_FILE, MARKER), ("ca.pem", "old"), ("Makefile", "mine")] {
            std::fs::write(folder.path().join(path), text).unwrap();
        }
        for (path, text) in [("ca.pem", "1"), ("other.pem", "1"), ("ca.pem", "2")] {
            write(path, text).unwrap();
        }
        assert!(write("Makefile", "theirs").is_err());
        assert_eq!(
            std::fs::read(folder.path().join("Makefile")).unwrap(),
            b"mine"
        );
    }
}
