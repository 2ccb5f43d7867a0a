//! Writes the files that an operation returns. A plugin chooses the file names, so this module never overwrites a file that belongs to the
//! user.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;

use anyhow::{Context as _, bail};
use chain_diagnostic::diagnostic;
use chain_runtime::contract::Blob;
use sha2::{Digest as _, Sha256};

use crate::ui::{Printer, sanitize};

/// The name prefix that marks a file as optional, because only scripts need it. A failure to write such a file is not an error.
const OPTIONAL: &str = "optional/";
/// The file that lists the digests of the optional files in a folder, newest first.
const INDEX: &str = ".kubectl-chain-files";
const MAX_INDEX_ENTRIES: usize = 1000;

/// Writes the files into the current folder, and returns their names. A duplicate of an optional file is not listed.
pub(super) fn write(files: &[Blob], printer: &Printer) -> anyhow::Result<Vec<String>> {
    let (mut names, mut optional) = (Vec::new(), Vec::new());
    for file in files {
        let path = Path::new(&file.name)
            .file_name()
            .context("the operation returned a file without a name")?;
        let (name, is_optional) = (path.display().to_string(), file.name.starts_with(OPTIONAL));
        let shown = sanitize::one_line(&name);
        let written = if is_optional {
            replace_own(Path::new(path), &file.bytes)
        } else {
            create(Path::new(path), &file.bytes)
        };
        match written {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                if !has_content(Path::new(path), &file.bytes) {
                    if is_optional {
                        printer.note(format!(
                            "{shown} was not replaced, and does not contain the result of this command"
                        ));
                        continue;
                    }
                    bail!(
                        diagnostic!("cannot write {shown}: the file exists")
                            .hint("move or delete the file, then run the same command again")
                    );
                }
            }
            Err(_) if is_optional => continue,
            Err(error) => return Err(error).with_context(|| format!("cannot write {shown}")),
        }
        if is_optional {
            printer.note(format!(
                "{shown} written (only for scripts that expect this name)"
            ));
        } else {
            printer.line(format!("{shown} written"))?;
        }
        if !optional.contains(&&file.bytes) {
            names.push(name.clone());
        }
        optional.extend(is_optional.then_some(&file.bytes));
    }
    Ok(names)
}

fn create(path: &Path, bytes: &[u8]) -> io::Result<()> {
    File::create_new(path)?.write_all(bytes)
}

/// Like [`create`], but overwrites a file that an earlier command wrote, unless the user has modified that file. If the old file stayed, a
/// script would send outdated content.
fn replace_own(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let entry = |bytes: &[u8]| {
        hex::encode(Sha256::digest(
            [path.as_os_str().as_encoded_bytes(), bytes].join(&0),
        ))
    };
    let index = path.with_file_name(INDEX);
    let text = String::from_utf8(read_regular(&index).unwrap_or_default()).unwrap_or_default();
    let mut entries: Vec<&str> = text.lines().take(MAX_INDEX_ENTRIES).collect();
    if read_regular(path).is_some_and(|old| entries.contains(&entry(&old).as_str())) {
        fs::remove_file(path)?;
    }
    create(path, bytes)?;
    let new = entry(bytes);
    entries.insert(0, &new);
    // Delete and recreate the index, so that the write never follows a symlink.
    let _ = fs::remove_file(&index);
    create(&index, entries.join("\n").as_bytes())
}

fn read_regular(path: &Path) -> Option<Vec<u8>> {
    fs::symlink_metadata(path)
        .ok()
        .filter(fs::Metadata::is_file)?;
    fs::read(path).ok()
}

fn has_content(path: &Path, bytes: &[u8]) -> bool {
    fs::symlink_metadata(path).is_ok_and(|file| file.is_file() && file.len() == bytes.len() as u64)
        && fs::read(path).is_ok_and(|content| content == bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unchanged_optional_file_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("update.pb");
        for content in ["first", "second"] {
            replace_own(&path, content.as_bytes()).unwrap();
            assert_eq!(fs::read_to_string(&path).unwrap(), content);
        }
        fs::write(&path, "received").unwrap();
        let error = replace_own(&path, b"third").unwrap_err();
        assert_eq!(error.kind(), ErrorKind::AlreadyExists);
        assert_eq!(fs::read_to_string(&path).unwrap(), "received");
    }
}
