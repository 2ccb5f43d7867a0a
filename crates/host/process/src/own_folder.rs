//! Private per-user folders, such as the folders for compiled components (native code) and installed plugins.
//!
//! Such a folder and its files must belong to this user or to root, and must not be writable by other users. Files are accessed through
//! a handle to the checked folder, so a later change of the path has no effect. Files are written atomically.
//!
//! This module also locates all XDG base directories. We do not use the `etcetera` crate (0.11), because it behaves differently if `HOME`
//! is unset. It then takes the home directory from the user database. If the user has no entry there, it fails even when the XDG variable
//! is set. That happens in containers with an arbitrary user ID.

use std::ffi::OsString;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use cap_std::ambient_authority;
use cap_std::fs::{Dir, File, Metadata, OpenOptions};

/// The name of our folder in each base directory.
const PROGRAM: &str = "kubectl-chain";

/// The environment variable that names the user's home directory.
pub const HOME: &str = if cfg!(windows) { "USERPROFILE" } else { "HOME" };

/// Returns this program's data folder, under `$XDG_DATA_HOME` or else `$HOME/.local/share`. Returns `None` if the user has no home
/// directory.
pub fn data_of_user(variable: impl Fn(&str) -> Option<OsString>) -> Option<PathBuf> {
    of_user(variable, "XDG_DATA_HOME", ".local/share")
}

/// Returns this program's folder inside an XDG base directory. `base` names the environment variable, such as `XDG_DATA_HOME`. If that
/// variable has no absolute path, uses the path `in_home` under the home directory. Returns `None` if there is no home directory either.
pub fn of_user(
    variable: impl Fn(&str) -> Option<OsString>,
    base: &str,
    in_home: &str,
) -> Option<PathBuf> {
    let absolute = |name: &str| {
        variable(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    // Ignore `HOME` if it is `/` or does not exist. Users without a home directory have such values, for example in containers.
    let home = || absolute(HOME).filter(|home| home.parent().is_some() && home.is_dir());
    absolute(base)
        .or_else(|| home().map(|home| home.join(in_home)))
        .map(|base| base.join(PROGRAM))
}

/// Returns the folder that contains `grants.json`. Unlike [`of_user`], this function accepts a relative path, and a home directory that
/// does not exist yet. Users may already have stored grants in such places.
pub fn grants_of_user(variable: impl Fn(&str) -> Option<OsString>) -> Option<PathBuf> {
    let path = |name: &str| {
        variable(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    let base = path("XDG_CONFIG_HOME").or_else(|| Some(path(HOME)?.join(".config")))?;
    Some(base.join(PROGRAM))
}

/// Opens a folder. Fails if it does not exist or if other users can write to it.
pub fn open(path: &Path) -> io::Result<Dir> {
    let folder = Dir::open_ambient_dir(path, ambient_authority())?;
    check_writers(&folder.dir_metadata()?)?;
    Ok(folder)
}

/// Opens a folder, creating it if it is missing. Fails if other users can write to it.
pub fn open_or_create(path: &Path) -> io::Result<Dir> {
    match open(path) {
        Err(fault) if fault.kind() == io::ErrorKind::NotFound => {
            create(path)?;
            open(path)
        }
        opened => opened,
    }
}

/// Creates a folder and its parents, accessible only to this user.
pub fn create(path: &Path) -> io::Result<()> {
    let mut builder = std::fs::DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(path)
}

/// Fails if any user other than this user and root can write to the file or folder.
#[cfg(unix)]
pub fn check_writers(meta: &Metadata) -> io::Result<()> {
    use cap_std::fs::MetadataExt as _;
    let (owner, user) = (meta.uid(), rustix::process::geteuid().as_raw());
    if owner != user && owner != 0 {
        return Err(io::Error::other(format!(
            "the directory is owned by user {owner}, but the current user is {user}"
        )));
    }
    if meta.mode() & 0o022 != 0 {
        return Err(io::Error::other(
            "the directory is writable by other users (delete it, and the next command recreates it)",
        ));
    }
    Ok(())
}

/// Always succeeds, because this platform has no Unix permission bits.
#[cfg(not(unix))]
pub fn check_writers(_meta: &Metadata) -> io::Result<()> {
    Ok(())
}

/// Reads a file. Fails if it does not exist or if other users can write to it.
pub fn read(folder: &Dir, name: &str) -> io::Result<Vec<u8>> {
    let mut file = folder.open(name)?;
    check_writers(&file.metadata()?)?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Writes a file atomically. Its content is the concatenation of `parts`.
pub fn replace(folder: &Dir, name: &str, parts: &[&[u8]]) -> io::Result<()> {
    // Put the time in the temporary file name. The process ID alone is not unique if several containers share a home directory.
    let nanos = UNIX_EPOCH.elapsed().unwrap_or_default().subsec_nanos();
    let temporary = format!("{name}.{}-{nanos}.tmp", std::process::id());
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    cap_std::fs::OpenOptionsExt::mode(&mut options, 0o644);
    let file = folder.open_with(&temporary, &options)?;
    let written = fill(file, parts).and_then(|()| folder.rename(&temporary, folder, name));
    if written.is_err() {
        let _ = folder.remove_file(&temporary);
    }
    written
}

fn fill(mut file: File, parts: &[&[u8]]) -> io::Result<()> {
    for part in parts {
        file.write_all(part)?;
    }
    // Sync the file to detect a full disk. Some file systems do not report that error on write.
    file.sync_all()
}

/// Takes an exclusive lock on a folder, waiting if necessary. The lock is released on drop.
///
/// Returns `None` if the file system does not support locks. Files are then still written atomically, but one of two concurrent changes
/// may be lost.
pub fn lock(path: &Path) -> Option<std::fs::File> {
    let file = if cfg!(windows) {
        // Lock a file, because Windows cannot lock a directory.
        let mut options = std::fs::OpenOptions::new();
        options.write(true).create(true).truncate(false);
        options.open(path.join(".lock")).ok()?
    } else {
        std::fs::File::open(path).ok()?
    };
    file.lock().ok()?;
    Some(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_lies_where_the_environment_says() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path().to_str().unwrap();
        let found = |variables: &[(&str, &str)]| {
            let folder = data_of_user(|name| {
                let set = variables.iter().find(|set| set.0 == name);
                set.map(|set| OsString::from(set.1))
            });
            folder.map(|path| path.to_str().unwrap().to_owned())
        };
        let in_home = Some(format!("{home}/.local/share/kubectl-chain"));
        assert_eq!(found(&[("HOME", home)]), in_home);
        assert_eq!(found(&[("HOME", home), ("XDG_DATA_HOME", "a")]), in_home);
        assert_eq!(
            found(&[("HOME", home), ("XDG_DATA_HOME", "/d")]).as_deref(),
            Some("/d/kubectl-chain")
        );
        assert_eq!(found(&[("HOME", "/")]), None);
    }

    #[test]
    fn a_change_under_the_lock_is_never_lost() {
        let base = tempfile::tempdir().unwrap();
        let path = base.path().join("new/folder");
        open_or_create(&path).unwrap();
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    let _alone = lock(&path);
                    let folder = open(&path).unwrap();
                    let before = read(&folder, "count").unwrap_or_default();
                    replace(&folder, "count", &[&before, b"x"]).unwrap();
                });
            }
        });
        assert_eq!(std::fs::read(path.join("count")).unwrap(), b"xxxxxxxx");
        assert_eq!(std::fs::read_dir(&path).unwrap().count(), 1);
    }
}
