//! The program in `KUBECTL_EXTERNAL_DIFF`, which shows differences in place of this one, as it does for `kubectl diff`.
//!
//! It gets two folders with a file for each object. They are the user's alone, and go when it has ended.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail};

use chain_engine::run_inputs::draw;

use crate::ui::Printer;
use crate::ui::object_changes::ChangedFile;

/// The variable that names the program; words behind it are its first arguments.
const VARIABLE: &str = "KUBECTL_EXTERNAL_DIFF";

/// Lets the user's program show the differences. None without one; else whether it found no difference.
///
/// # Errors
/// It cannot be started, or ends with another code than 0 and 1.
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
                // Parts of the name come from plugins and from the cluster.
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

/// A temporary folder that only the user can read. Dropping it removes it.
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

/// Makes a folder that was not there.
#[cfg(unix)]
fn create_private(path: &Path) -> io::Result<()> {
    use std::os::unix::fs::DirBuilderExt as _;
    std::fs::DirBuilder::new().mode(0o700).create(path)
}

#[cfg(not(unix))]
fn create_private(path: &Path) -> io::Result<()> {
    std::fs::create_dir(path)
}
