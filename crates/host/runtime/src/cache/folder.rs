//! Locates the cache folder of compiled components, and reads, writes and evicts its files.
//!
//! The files contain native code, so only this user may write to the folder. Files are written atomically, and end with a checksum to
//! detect disk corruption. A file's modification time records its last use.

use std::ffi::OsString;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use cap_std::fs::{Dir, Metadata};

use chain_process::own_folder::{self, check_writers, open, open_or_create, replace};

/// A file that has been unused for this long is removed.
const UNUSED: Duration = Duration::from_hours(90 * 24);
/// One day, which is used for two purposes. A temporary file that is older than this is assumed to be left over from a killed process.
/// Also, the modification time of a used cache file is refreshed at this interval.
const DAY: Duration = Duration::from_hours(24);

/// Returns the cache folder that the environment selects. Returns `None` if the cache is disabled or the user has no home directory.
pub fn of_user(variable: impl Fn(&str) -> Option<OsString>) -> Option<PathBuf> {
    if let Some(chosen) = variable("KUBECTL_CHAIN_CACHE") {
        return (!chosen.is_empty()).then(|| in_cache(Path::new(&chosen)));
    }
    own_folder::of_user(variable, "XDG_CACHE_HOME", ".cache").map(|folder| in_cache(&folder))
}

/// Returns the subfolder for compiled components.
pub(crate) fn in_cache(folder: &Path) -> PathBuf {
    folder.join("plugins")
}

/// Returns the code in a file, if its checksum is valid and no other user could have written it.
pub fn read(path: &Path, name: &str) -> Option<Vec<u8>> {
    let file = open(path).ok()?.open(name).ok()?;
    let meta = file.metadata().ok()?;
    check_writers(&meta).ok()?;
    let mut file = file.into_std();
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes).ok()?;
    let (code, sum) = bytes.split_last_chunk::<4>()?;
    if checksum(code) != *sum {
        return None;
    }
    let length = code.len();
    bytes.truncate(length);
    if age(&meta) > DAY {
        // Record this use in the file's modification time, so that the file is not evicted. Ignore errors: they occur in a read-only cache,
        // and such a cache never evicts files.
        let _ = file.set_modified(SystemTime::now());
    }
    Some(bytes)
}

/// Writes a file atomically and evicts unused files. Creates the folder if it is missing.
pub fn write(path: &Path, name: &str, code: &[u8]) -> io::Result<()> {
    let folder = open_or_create(path)?;
    remove_unused(&folder);
    replace(&folder, name, &[code, &checksum(code)])
}

fn checksum(code: &[u8]) -> [u8; 4] {
    let mut crc = flate2::Crc::new();
    crc.update(code);
    crc.sum().to_le_bytes()
}

/// Removes files that have been unused for too long. Failed removals are retried on the next write.
fn remove_unused(folder: &Dir) {
    let Ok(entries) = folder.entries() else {
        return;
    };
    for entry in entries.map_while(Result::ok) {
        let name = entry.file_name();
        let Some(longest) = name.to_str().and_then(longest_unused) else {
            continue;
        };
        if entry.metadata().is_ok_and(|meta| age(&meta) > longest) {
            let _ = folder.remove_file(&name);
        }
    }
}

/// Returns how long a cache file may stay unused before it is deleted. The duration depends on the file name. Returns `None` if the name
/// shows that this program did not create the file.
fn longest_unused(name: &str) -> Option<Duration> {
    let (stem, kind) = name.rsplit_once('.')?;
    let (digest, _) = stem.split_once('-')?;
    let is_ours = digest.len() == 64 && digest.bytes().all(|byte| byte.is_ascii_hexdigit());
    match kind {
        "cwasm" if is_ours => Some(UNUSED),
        "tmp" if is_ours => Some(DAY),
        _ => None,
    }
}

/// Returns the time since a file was last written or used. Returns zero if that time is unknown or in the future.
fn age(meta: &Metadata) -> Duration {
    meta.modified().map_or(Duration::ZERO, |at| {
        at.into_std().elapsed().unwrap_or_default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_process::own_folder::create;

    fn name(digit: &str, end: &str) -> String {
        format!("{}-x86_64-unknown-linux-gnu-{end}", digit.repeat(64))
    }

    fn names(folder: &Path) -> Vec<String> {
        let mut names: Vec<String> = std::fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn the_environment_names_the_folder_or_none() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path().to_str().unwrap();
        let found = |variables: &[(&str, &str)]| {
            let folder = of_user(|name| {
                let set = variables.iter().find(|set| set.0 == name);
                set.map(|set| OsString::from(set.1))
            });
            folder.map(|path| path.to_str().unwrap().to_owned())
        };
        let in_home = Some(format!("{home}/.cache/kubectl-chain/plugins"));
        assert_eq!(found(&[("HOME", home)]), in_home);
        // The XDG specification requires relative paths to be ignored.
        assert_eq!(found(&[("HOME", home), ("XDG_CACHE_HOME", "a")]), in_home);
        assert_eq!(
            found(&[("HOME", home), ("XDG_CACHE_HOME", "/c")]).as_deref(),
            Some("/c/kubectl-chain/plugins")
        );
        assert_eq!(
            found(&[("HOME", home), ("KUBECTL_CHAIN_CACHE", "own")]).as_deref(),
            Some("own/plugins")
        );
        let none: [&[(&str, &str)]; 4] = [
            &[],
            &[("HOME", "/")],
            &[("HOME", "/no/such/home")],
            &[("HOME", home), ("KUBECTL_CHAIN_CACHE", "")],
        ];
        for variables in none {
            assert_eq!(found(variables), None, "{variables:?}");
        }
    }

    #[test]
    fn only_a_whole_file_is_read() {
        let base = tempfile::tempdir().unwrap();
        let folder = base.path().join("new/plugins");
        let name = name("a", "1.cwasm");
        assert_eq!(read(&folder, &name), None);
        write(&folder, &name, b"native code").unwrap();
        assert_eq!(read(&folder, &name).unwrap(), b"native code");
        assert_eq!(names(&folder), [name.as_str()]);

        let whole = std::fs::read(folder.join(&name)).unwrap();
        let mut hole = whole.clone();
        hole[2..8].fill(0);
        let half = whole[..whole.len() / 2].to_vec();
        for damaged in [hole, half, b"garbage".to_vec(), Vec::new()] {
            std::fs::write(folder.join(&name), &damaged).unwrap();
            assert_eq!(read(&folder, &name), None, "{damaged:?}");
        }
        write(&folder, &name, b"native code").unwrap();
        assert_eq!(read(&folder, &name).unwrap(), b"native code");
    }

    #[cfg(unix)]
    #[test]
    fn what_others_can_write_to_is_not_used() {
        use std::os::unix::fs::PermissionsExt as _;
        let base = tempfile::tempdir().unwrap();
        let folder = base.path().join("plugins");
        let name = name("a", "1.cwasm");
        write(&folder, &name, b"native code").unwrap();
        let set = |path: &Path, mode| {
            std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
        };
        set(&folder.join(&name), 0o664);
        assert_eq!(read(&folder, &name), None);
        set(&folder.join(&name), 0o644);
        assert!(read(&folder, &name).is_some());
        set(&folder, 0o777);
        assert_eq!(read(&folder, &name), None);
        let fault = write(&folder, &name, b"native code").unwrap_err();
        assert!(
            fault.to_string().contains("writable by other users"),
            "{fault}"
        );
    }

    #[test]
    fn a_file_that_cannot_be_placed_leaves_nothing() {
        let base = tempfile::tempdir().unwrap();
        let name = name("a", "1.cwasm");
        create(&base.path().join("plugins").join(&name)).unwrap();
        let folder = base.path().join("plugins");
        assert!(write(&folder, &name, b"native code").is_err());
        assert_eq!(names(&folder), [name.as_str()]);

        std::fs::write(base.path().join("file"), "").unwrap();
        assert!(write(&base.path().join("file"), &name, b"native code").is_err());
    }

    #[test]
    fn files_that_nobody_uses_go_when_a_new_one_comes() {
        let base = tempfile::tempdir().unwrap();
        let folder = base.path().join("plugins");
        create(&folder).unwrap();
        let put = |name: &str, days: u64| {
            let file = std::fs::File::create(folder.join(name)).unwrap();
            let age = Duration::from_hours(24 * days + 1);
            file.set_modified(SystemTime::now() - age).unwrap();
        };
        put(&name("a", "old.cwasm"), 90);
        put(&name("b", "killed.17.tmp"), 1);
        put(&name("c", "recent.cwasm"), 80);
        put(&name("d", "at-work.17.tmp"), 0);
        put("notes.cwasm", 900);
        put(&name("e", "notes.txt"), 900);

        // Reading a file refreshes its modification time.
        let used = name("f", "used.cwasm");
        write(&folder, &used, b"native code").unwrap();
        let time = |days: u64| SystemTime::now() - Duration::from_hours(24 * days);
        let file = std::fs::File::open(folder.join(&used)).unwrap();
        file.set_modified(time(100)).unwrap();
        assert!(read(&folder, &used).is_some());
        assert!(file.metadata().unwrap().modified().unwrap() > time(1));

        let mut left = vec![
            name("c", "recent.cwasm"),
            name("d", "at-work.17.tmp"),
            name("e", "notes.txt"),
            used,
            "notes.cwasm".to_owned(),
        ];
        left.sort();
        assert_eq!(names(&folder), left);
    }
}
