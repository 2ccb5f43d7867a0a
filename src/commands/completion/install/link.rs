//! Completion on Windows, where kubectl runs a symbolic link to this program.
//!
//! A batch file would pass the typed words through `cmd.exe`, which interprets characters such as `&`.

use std::ffi::OsString;
use std::path::Path;

use anyhow::Context as _;
use chain_diagnostic::diagnostic;

use super::Outcome;
use crate::commands::completion::answer::REQUEST;

/// Creates the link. Fails if another file has its name.
pub(super) fn create(link: &Path, binary: &str) -> anyhow::Result<Outcome> {
    // Prefer the program's path on PATH, which stays valid after an upgrade with krew.
    let program = which::which(binary).or_else(|_| std::env::current_exe())?;
    if link.read_link().is_ok_and(|target| target == program) {
        return Ok(Outcome::Unchanged);
    }
    link.parent()
        .map_or(Ok(()), std::fs::create_dir_all)
        .and_then(|()| std::os::windows::fs::symlink_file(program, link))
        .map_err(|error| { diagnostic!("cannot create the symbolic link {}", link.display()).caused_by(&error).hint(
                "the file must not exist, and you need Developer Mode or an administrator's shell",
            )
        })?;
    Ok(Outcome::Written)
}

/// Turns the command line into a completion request if the program was started through the link.
pub(crate) fn with_request(mut args: Vec<OsString>) -> Vec<OsString> {
    let name = args.first().and_then(|path| Path::new(path).file_name());
    if name.is_some_and(|name| name.to_string_lossy().starts_with("kubectl_complete-")) {
        args.insert(1, REQUEST.into());
    }
    args
}
