//! Runs the external diff program in `KUBECTL_EXTERNAL_DIFF`, like `kubectl diff`.
//!
//! The program receives two folders with one file per object. Only the user can read the folders, and they are deleted when the program
//! exits.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail};

use chain_engine::run_inputs::draw;

use crate::ui::Printer;
use crate::ui::object_changes::ChangedFile;

/// The environment variable that holds the program and its leading arguments.
const VARIABLE: &str = "KUBECTL_EXTERNAL_DIFF";

/// Runs the user's diff program. Returns whether it found no differences, or `None` if no program is configured.
///
/// Fails if the program cannot start or exits with a code other than 0 or 1.
pub fn show(files: &[ChangedFile], printer: &Printer) -> anyhow::Result<Option<bool>> {
    let command = std::env::var(VARIABLE).unwrap_or_default();
    let mut words = command.split_whitespace();
    let Some(program) = words.next() else {
        return Ok(None);
    };
    let id = draw()?.id();
    let (live, merged) = (Folder::new("LIVE", &id)?, Folder::new("MERGED", &id)?);
    for file in files {
        for (folder, text) in [(&live, &file.live), (&merged, &file.merged)] {
            if !text.is_empty() {
                // Replace path separators, because parts of the file name come from plugins and from the cluster and are not trusted.
                let path = folder.0.join(file.name.replace(['/', '\\', ':'], "_"));
                std::fs::write(&path, text)
                    .with_context(|| format!("cannot write {}", path.display()))?;
            }
        }
    }
    printer.flush()?;
    let status = Command::new(program)
        .args(words)
        .args([&live.0, &merged.0])
        .status()
        .with_context(|| format!("cannot run `{command}` (from {VARIABLE})"))?;
    match status.code() {
        Some(0) => Ok(Some(true)),
        Some(1) => Ok(Some(false)),
        _ => bail!("`{command}` (from {VARIABLE}) failed: {status}"),
    }
}

/// A temporary folder that only the user can read. It is deleted on drop.
struct Folder(PathBuf);

impl Folder {
    fn new(name: &str, id: &str) -> anyhow::Result<Self> {
        let path = std::env::temp_dir().join(format!("{name}-{id}"));
        create_private(&path).with_context(|| format!("cannot create {}", path.display()))?;
        Ok(Self(path))
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Creates a folder that only the user can access. Fails if the folder already exists.
#[cfg(unix)]
fn create_private(path: &Path) -> io::Result<()> {
    use std::os::unix::fs::DirBuilderExt as _;
    std::fs::DirBuilder::new().mode(0o700).create(path)
}

#[cfg(not(unix))]
fn create_private(path: &Path) -> io::Result<()> {
    std::fs::create_dir(path)
}
