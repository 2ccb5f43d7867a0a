//! `kubectl chain completion install`: installs the completion script where kubectl finds it.
//!
//! The command overwrites only files that this program wrote. It never overwrites the target of a symlink.

#[cfg(windows)]
pub(crate) mod link;

use std::env::consts::EXE_SUFFIX;
use std::ffi::OsStr;
#[cfg(unix)]
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Args;

use super::script::file_name;
#[cfg(unix)]
use super::script::{is_ours, script};
use crate::ui::{Printer, program};
use chain_diagnostic::{Diagnostic, Suggestion, diagnostic, suggest, text};

/// Executable by everyone, and writable only by the owner.
#[cfg(unix)]
const MODE: u32 = 0o755;

/// Enable completion through kubectl
///
/// Writes a small script next to the executable on PATH. kubectl runs the script
/// to complete this plugin's arguments. You must also enable kubectl's own
/// completion.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Install next to the executable
  kubectl chain completion install

  # Install in another directory on PATH
  kubectl chain completion install --dir ~/.local/bin")]
pub struct Install {
    /// Target directory (default: the directory of the executable on PATH)
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
}

/// Whether the script had to be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Written,
    Unchanged,
}

impl Install {
    /// Writes the script and prints its path.
    pub fn run(self, printer: &Printer) -> anyhow::Result<()> {
        let binary = program::binary();
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folder = match self.dir {
            Some(folder) => folder,
            None => folder_of(binary, &path).ok_or_else(|| {
                diagnostic!("{binary} is not on PATH, so kubectl cannot find it").hint(text!(
                    "add it to PATH, or choose a directory on PATH: {}",
                    install_elsewhere()
                ))
            })?,
        };
        let file = folder.join(file_name(binary) + EXE_SUFFIX);
        #[cfg(unix)]
        let outcome = write(&file, &script(binary))?;
        #[cfg(windows)]
        let outcome = link::create(&file, binary)?;
        let outcome = match outcome {
            Outcome::Written => "written",
            Outcome::Unchanged => "unchanged",
        };
        printer.line(format!("{} {outcome}", file.display()))?;
        if !is_on_path(&folder, &path) {
            let folder = std::path::absolute(&folder).unwrap_or(folder);
            let line = if cfg!(windows) {
                format!("$env:PATH += \";{}\"", folder.display())
            } else {
                format!("export PATH=\"$PATH:{}\"", folder.display())
            };
            printer.note(
                diagnostic!("kubectl cannot find the script: the directory is not on PATH")
                    .hint(text!("add this line to your shell profile: {line}")),
            );
        }
        Ok(())
    }
}

/// Returns the first folder on PATH that contains the program. For a symlink, this is the link's folder, not the target's.
fn folder_of(binary: &str, path: &OsStr) -> Option<PathBuf> {
    std::env::split_paths(path).find(|folder| {
        let program = folder.join(format!("{binary}{EXE_SUFFIX}")).metadata().ok();
        #[cfg(unix)]
        let program = program.filter(|metadata| metadata.permissions().mode() & 0o111 != 0);
        program.is_some_and(|metadata| metadata.is_file())
    })
}

fn is_on_path(folder: &Path, path: &OsStr) -> bool {
    let Ok(folder) = folder.canonicalize() else {
        return false;
    };
    std::env::split_paths(path).any(|entry| {
        entry
            .canonicalize()
            .is_ok_and(|resolved| resolved == folder)
    })
}

/// Writes the script, unless it is already up to date. Fails if this program did not write the existing file.
#[cfg(unix)]
fn write(file: &Path, text: &str) -> anyhow::Result<Outcome> {
    use std::io::Write as _;
    let there = match std::fs::symlink_metadata(file) {
        Ok(there) => Some(there),
        Err(fault) if fault.kind() == std::io::ErrorKind::NotFound => None,
        Err(fault) => return Err(cannot_write(file, &fault).into()),
    };
    if let Some(there) = there {
        let content = if there.is_file() {
            std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?
        } else {
            Vec::new()
        };
        if !is_ours(&content) {
            anyhow::bail!(
                diagnostic!(
                    "{} already exists and was not written by this program",
                    file.display()
                )
                .hint(text!(
                    "move it away, or choose another directory on PATH: {}",
                    install_elsewhere()
                ))
            );
        }
        if content == text.as_bytes() && there.permissions().mode() & 0o777 == MODE {
            return Ok(Outcome::Unchanged);
        }
        std::fs::remove_file(file).map_err(|error| cannot_write(file, &error))?;
    } else if let Some(folder) = file.parent() {
        std::fs::create_dir_all(folder).map_err(|error| cannot_write(file, &error))?;
    }
    // `create_new` preserves a file that another process created in the meantime.
    let mut options = std::fs::OpenOptions::new();
    let mut made = options
        .write(true)
        .create_new(true)
        .mode(MODE)
        .open(file)
        .map_err(|error| cannot_write(file, &error))?;
    made.write_all(text.as_bytes())
        // Set the mode again, because the umask may have cleared some bits of the mode passed to `open`.
        .and_then(|()| made.set_permissions(std::fs::Permissions::from_mode(MODE)))
        .map_err(|error| cannot_write(file, &error))?;
    Ok(Outcome::Written)
}

fn install_elsewhere() -> Suggestion {
    suggest!("completion", "install", "--dir", "DIR")
}

#[cfg(unix)]
fn cannot_write(file: &Path, error: &std::io::Error) -> Diagnostic {
    diagnostic!("cannot write {}", file.display())
        .caused_by(error)
        .hint(text!(
            "choose a writable directory on PATH: {}",
            install_elsewhere()
        ))
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_second_time_nothing_changes_and_an_old_script_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("bin/kubectl_complete-chain");
        let text = script("kubectl-chain");
        assert_eq!(write(&file, &text).unwrap(), Outcome::Written);
        let mode = file.metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o755);
        assert_eq!(write(&file, &text).unwrap(), Outcome::Unchanged);
        let older = format!("{text}# an older one\n");
        std::fs::write(&file, older).unwrap();
        assert_eq!(write(&file, &text).unwrap(), Outcome::Written);
        assert_eq!(std::fs::read_to_string(&file).unwrap(), text);
    }

    #[test]
    fn what_somebody_else_wrote_stays() {
        let folder = tempfile::tempdir().unwrap();
        let (file, link) = (folder.path().join("a"), folder.path().join("b"));
        std::fs::write(&file, "#!/bin/sh\n").unwrap();
        symlink(folder.path().join("nowhere"), &link).unwrap();
        for file in [&file, &link] {
            let fault = write(file, &script("kubectl-chain")).unwrap_err();
            let said = fault.with_hints();
            assert!(said.contains("already exists"), "{said}");
            assert!(said.contains("\nhint: move it away"), "{said}");
        }
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "#!/bin/sh\n");
        assert!(!folder.path().join("nowhere").exists());
    }

    #[test]
    fn the_folder_is_that_of_the_link_on_path() {
        let folder = tempfile::tempdir().unwrap();
        let (bin, store) = (folder.path().join("bin"), folder.path().join("store"));
        for made in [&bin, &store] {
            std::fs::create_dir(made).unwrap();
        }
        let program = store.join("program");
        std::fs::write(&program, "").unwrap();
        symlink(&program, bin.join("kubectl-chain")).unwrap();
        let path = std::env::join_paths([&store, &bin]).unwrap();
        assert_eq!(folder_of("kubectl-chain", &path), None, "it cannot be run");
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
        assert_eq!(folder_of("kubectl-chain", &path), Some(bin.clone()));
        assert!(is_on_path(&bin.join("../bin"), &path));
        assert!(!is_on_path(folder.path(), &path));
    }
}
