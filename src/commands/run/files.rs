//! Writes the files of an operation's report. Plugins choose the names, so an existing file is never replaced.

use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::path::Path;

use anyhow::{Context as _, bail};
use chain_runtime::contract::Blob;

use crate::ui::{Printer, sanitize};

/// The prefix of a file that only scripts need. It is no error if such a file cannot be written.
const OPTIONAL: &str = "optional/";

/// Writes the files into the current folder, and returns their names. A duplicate of an optional file is not listed.
pub(super) fn write(files: &[Blob], printer: &Printer) -> anyhow::Result<Vec<String>> {
    let (mut names, mut optional) = (Vec::new(), Vec::new());
    for file in files {
        let path = Path::new(&file.name)
            .file_name()
            .context("the operation returned a file without a name")?;
        let (name, is_optional) = (path.display().to_string(), file.name.starts_with(OPTIONAL));
        let shown = sanitize::one_line(&name);
        match File::create_new(path).and_then(|mut handle| handle.write_all(&file.bytes)) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                if !has_content(Path::new(path), &file.bytes) {
                    if is_optional {
                        printer.note(&format!(
                            "{shown} is from an earlier command, and was not replaced"
                        ));
                        continue;
                    }
                    bail!(
                        "cannot write {shown}: the file exists\nhint: move or delete the file, then run the same command again"
                    );
                }
            }
            Err(_) if is_optional => continue,
            Err(error) => return Err(error).with_context(|| format!("cannot write {shown}")),
        }
        if is_optional {
            printer.note(&format!(
                "{shown} written (only for scripts that expect this name)"
            ));
        } else {
            printer.line(&format!("{shown} written"))?;
        }
        if !optional.contains(&&file.bytes) {
            names.push(name.clone());
        }
        optional.extend(is_optional.then_some(&file.bytes));
    }
    Ok(names)
}

fn has_content(path: &Path, bytes: &[u8]) -> bool {
    fs::symlink_metadata(path).is_ok_and(|file| file.is_file() && file.len() == bytes.len() as u64)
        && fs::read(path).is_ok_and(|content| content == bytes)
}
