//! Writes a batch of files below one directory: all under temporary names, then one sync, then the renames.
//!
//! After a crash, each file has its old or its new content. The next run replaces the temporary files.

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use cap_std::ambient_authority;
use cap_std::fs::{Dir, OpenOptions};

use super::{Link, OutputError, OutputFile};
use chain_process::durable::Batch;
use chain_process::{crash, parallel};

/// The least number of files that a thread takes.
const PER_THREAD: usize = 16;

/// Writes the files that are missing or differ, without following links out of `root`. Returns their paths.
pub(super) fn write(root: &Path, files: &[&OutputFile]) -> Result<Vec<PathBuf>, OutputError> {
    if files.is_empty() {
        return Ok(Vec::new());
    }
    let failed = |path: PathBuf, source| OutputError { path, source };
    let dir = open_root(root).map_err(|source| failed(root.to_owned(), source))?;
    let outdated = parallel::map(files, 64, |file| {
        (!is_up_to_date(&dir, file)).then_some(*file)
    });
    let outdated: Vec<&OutputFile> = outdated.into_iter().flatten().collect();

    let folders: BTreeSet<&Path> = outdated.iter().filter_map(|it| folder_of(it)).collect();
    let created = parallel::map(folders, PER_THREAD, |folder| {
        dir.create_dir_all(folder)
            .map_err(|source| failed(root.join(folder), source))
    });
    created.into_iter().collect::<Result<(), _>>()?;

    let staged = outdated.iter().copied().filter(|file| !is_folder(file));
    let staged: Vec<&OutputFile> = staged.collect();
    let for_each = |step: &(dyn Fn(&OutputFile) -> io::Result<()> + Sync)| {
        let results = parallel::map(&staged, PER_THREAD, |file| {
            step(file).map_err(|source| failed(root.join(&file.path), source))
        });
        results.into_iter().collect::<Result<(), _>>()
    };
    let batch = Batch::new(&dir, staged.len());
    for_each(&|file| stage(&dir, file, &batch))
        .and_then(|()| {
            batch
                .sync()
                .map_err(|source| failed(root.to_owned(), source))
        })
        .and_then(|()| for_each(&|file| place(&dir, file)))
        .inspect_err(|_| {
            for file in &staged {
                let _ = dir.remove_file(temporary_path(file));
            }
        })?;
    Ok(outdated.iter().map(|file| root.join(&file.path)).collect())
}

fn open_root(root: &Path) -> io::Result<Dir> {
    if !root.is_dir() {
        crash::point(format_args!("before mkdir {}", root.display()));
        let mut builder = std::fs::DirBuilder::new();
        builder.recursive(true);
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.create(root)?;
        crash::point(format_args!("after mkdir {}", root.display()));
    }
    Dir::open_ambient_dir(root, ambient_authority())
}

fn is_folder(file: &OutputFile) -> bool {
    file.bytes.is_none() && file.link.is_none()
}

/// Returns the folder that must exist for this entry.
fn folder_of(file: &OutputFile) -> Option<&Path> {
    let path = Path::new(&file.path);
    if is_folder(file) {
        Some(path)
    } else {
        path.parent().filter(|it| !it.as_os_str().is_empty())
    }
}

fn is_up_to_date(dir: &Dir, file: &OutputFile) -> bool {
    let is_copy_of = |target: &str| {
        dir.read(&file.path)
            .is_ok_and(|copy| dir.read(target).is_ok_and(|original| original == copy))
    };
    match (&file.link, &file.bytes) {
        (Some(Link::Symbolic(target)), _) => {
            let found = dir.read_link(&file.path);
            found.is_ok_and(|it| it == relative_target(file, target)) || is_copy_of(target)
        }
        (Some(Link::Hard(target)), _) => {
            is_same_file(dir, &file.path, target) || is_copy_of(target)
        }
        (None, None) => dir.is_dir(&file.path),
        (None, Some(bytes)) => {
            dir.symlink_metadata(&file.path)
                .is_ok_and(|meta| meta.is_file() && meta.len() == bytes.len() as u64)
                && dir.read(&file.path).is_ok_and(|old| old == *bytes)
        }
    }
}

#[cfg(unix)]
fn is_same_file(dir: &Dir, one: &str, other: &str) -> bool {
    use cap_std::fs::MetadataExt as _;
    let identity = |path: &str| dir.metadata(path).ok().map(|it| (it.dev(), it.ino()));
    identity(one).is_some_and(|found| Some(found) == identity(other))
}

#[cfg(not(unix))]
fn is_same_file(_dir: &Dir, _one: &str, _other: &str) -> bool {
    false
}

fn temporary_path(file: &OutputFile) -> PathBuf {
    let path = Path::new(&file.path);
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.with_file_name(format!(".{name}.tmp"))
}

/// Writes a file or a link under its temporary name.
fn stage(dir: &Dir, file: &OutputFile, batch: &Batch) -> io::Result<()> {
    crash::point(format_args!("before write {}", file.path));
    let temporary = temporary_path(file);
    let create = || {
        let mut options = OpenOptions::new();
        options.write(true).create_new(true);
        #[cfg(unix)]
        cap_std::fs::OpenOptionsExt::mode(&mut options, if file.secret { 0o600 } else { 0o644 });
        dir.open_with(&temporary, &options)
    };
    let Some(link) = &file.link else {
        let mut handle = create().or_else(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => dir.remove_file(&temporary).and_then(|()| create()),
            _ => Err(error),
        })?;
        handle.write_all(file.bytes.as_deref().unwrap_or_default())?;
        return batch.add(&handle);
    };
    let _ = dir.remove_file(&temporary);
    let (target, linked) = match link {
        Link::Hard(target) => (target, dir.hard_link(target, dir, &temporary)),
        // Windows gets a copy, because a symbolic link needs a privilege there.
        #[cfg(windows)]
        Link::Symbolic(target) => (target, Err(io::ErrorKind::Unsupported.into())),
        #[cfg(not(windows))]
        Link::Symbolic(target) => {
            let relative = relative_target(file, target);
            (target, dir.symlink(relative, &temporary))
        }
    };
    linked.or_else(|_| {
        let mut copy = create()?;
        io::copy(&mut dir.open(target)?, &mut copy)?;
        batch.add(&copy)
    })
}

fn place(dir: &Dir, file: &OutputFile) -> io::Result<()> {
    dir.rename(temporary_path(file), dir, &file.path)?;
    crash::point(format_args!("after write {}", file.path));
    Ok(())
}

/// The path from a link's own folder to `target`.
fn relative_target(file: &OutputFile, target: &str) -> PathBuf {
    let depth = file.path.matches('/').count();
    Path::new(&"../".repeat(depth)).join(target)
}

#[cfg(test)]
mod tests {
    use super::super::OutputDir;
    use super::*;

    fn file(path: &str, text: &str) -> OutputFile {
        OutputFile {
            path: path.to_owned(),
            bytes: Some(text.into()),
            ..OutputFile::default()
        }
    }

    #[test]
    fn a_batch_writes_only_the_files_that_changed() {
        let folder = tempfile::tempdir().unwrap();
        let (root, output) = (folder.path(), OutputDir::new(folder.path(), false));
        let numbered = |number| file(&format!("nodes/{number}/key"), "old");
        let mut files: Vec<OutputFile> = (0..100).map(numbered).collect();
        files.push(OutputFile {
            path: "copy".to_owned(),
            link: Some(Link::Hard("nodes/7/key".to_owned())),
            ..OutputFile::default()
        });
        assert_eq!(output.write(&files).unwrap().len(), 101);
        assert_eq!(output.write(&files).unwrap().len(), 0);

        std::fs::write(root.join("nodes/7/.key.tmp"), "interrupted").unwrap();
        files[7].bytes = Some("new".into());
        let changed = [root.join("nodes/7/key"), root.join("copy")];
        assert_eq!(output.write(&files).unwrap(), changed);
        assert_eq!(std::fs::read_to_string(root.join("copy")).unwrap(), "new");
        assert_eq!(std::fs::read_dir(root.join("nodes/7")).unwrap().count(), 1);
    }

    #[test]
    fn a_batch_that_cannot_be_staged_changes_no_file() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        std::fs::write(root.join("a"), "old").unwrap();
        std::fs::create_dir(root.join(".b.tmp")).unwrap();
        let error = write(root, &[&file("a", "new"), &file("b", "new")]).unwrap_err();
        assert_eq!(error.path, root.join("b"));
        assert_eq!(std::fs::read_to_string(root.join("a")).unwrap(), "old");
        assert!(!root.join(".a.tmp").exists());
    }
}
