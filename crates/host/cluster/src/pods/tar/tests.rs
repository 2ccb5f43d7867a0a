use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _};

use super::*;

/// Returns the path and content of every file under a folder.
fn files(folder: &Path) -> Vec<(String, String)> {
    let mut open = vec![folder.to_owned()];
    let mut all = Vec::new();
    while let Some(next) = open.pop() {
        for entry in std::fs::read_dir(&next).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                open.push(path);
            } else {
                let name = path.strip_prefix(folder).unwrap().display().to_string();
                all.push((name, std::fs::read_to_string(&path).unwrap()));
            }
        }
    }
    all.sort();
    all
}

fn packed(from: &Path, name: &str, sparse: bool) -> Vec<u8> {
    let mut archive = Vec::new();
    pack(from, name, sparse, &mut archive).unwrap();
    archive
}

/// Builds a tar header without content. Writes the path directly, to bypass the path validation of the `tar` crate.
fn raw_header(path: &str, kind: EntryType, size: u64) -> Vec<u8> {
    let mut header = Header::new_gnu();
    header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
    header.set_entry_type(kind);
    header.set_size(size);
    header.set_mode(0o4755);
    header.set_cksum();
    header.as_bytes().to_vec()
}

fn system_tar(folder: &Path, arguments: &[&str]) -> Vec<u8> {
    let mut command = std::process::Command::new("tar");
    let output = command.current_dir(folder).args(arguments).output();
    let output = output.unwrap();
    assert!(output.status.success(), "{output:?}");
    output.stdout
}

#[test]
fn files_and_folders_round_trip() {
    let folder = tempfile::tempdir().unwrap();
    let source = folder.path().join("source");
    let deep = source.join("folder/".repeat(30));
    std::fs::create_dir_all(&deep).unwrap();
    std::fs::write(source.join("a"), "1").unwrap();
    std::fs::set_permissions(source.join("a"), std::fs::Permissions::from_mode(0o640)).unwrap();
    std::fs::write(deep.join("b"), "2".repeat(100_000)).unwrap();
    let to = folder.path().join("copy");
    let skipped = unpack(&*packed(&source, "data", false), "/data", &to).unwrap();
    assert!(skipped.is_empty(), "{skipped:?}");
    assert_eq!(files(&to), files(&source));
    // A single file takes the given name, or goes into an existing folder.
    let archive = packed(&source.join("a"), "data/a", false);
    let named = folder.path().join("new/name");
    for to in [&named, &to] {
        unpack(&*archive, "data/a", to).unwrap();
    }
    assert_eq!(std::fs::read_to_string(&named).unwrap(), "1");
    assert_eq!(named.metadata().unwrap().mode() & 0o7777, 0o640);
    assert_eq!(std::fs::read_to_string(to.join("a")).unwrap(), "1");
}

#[test]
fn the_system_tar_reads_our_archives_and_we_read_its_formats() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let long = "n".repeat(150);
    std::fs::write(folder.join("short"), "ok").unwrap();
    let archive = packed(&folder.join("short"), &long, false);
    std::fs::write(folder.join("archive.tar"), archive).unwrap();
    system_tar(folder, &["xf", "archive.tar"]);
    assert_eq!(std::fs::read(folder.join(&long)).unwrap(), b"ok");
    for (format, name) in [("gnu", &*long), ("posix", &*long), ("ustar", "short")] {
        let archive = system_tar(folder, &["cf", "-", &format!("--format={format}"), name]);
        unpack(&*archive, name, &folder.join(format)).unwrap();
        assert_eq!(std::fs::read(folder.join(format)).unwrap(), b"ok");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn holes_are_preserved_with_and_without_sparse_entries() {
    let folder = tempfile::tempdir().unwrap();
    let source = folder.path().join("source");
    let file = File::create(&source).unwrap();
    file.set_len(8 << 20).unwrap();
    // More data regions than fit in one GNU header.
    for region in 1..8 {
        file.write_all_at(b"data", region * 1_000_000).unwrap();
    }
    for sparse in [true, false] {
        let archive = packed(&source, "file", sparse);
        assert_eq!(archive.len() < 1 << 20, sparse);
        let copy = folder.path().join("copy");
        unpack(&*archive, "file", &copy).unwrap();
        assert!(std::fs::read(&copy).unwrap() == std::fs::read(&source).unwrap());
        assert!(copy.metadata().unwrap().blocks() < 2048, "{sparse}");
    }
}

#[test]
fn a_file_is_private_while_it_is_copied() {
    let folder = tempfile::tempdir().unwrap();
    let dir = Dir::open_ambient_dir(folder.path(), ambient_authority()).unwrap();
    let file = create_private(&dir, "key").unwrap();
    assert_eq!(file.metadata().unwrap().mode() & 0o777, 0o600);
}

#[test]
fn nothing_is_written_outside_the_destination() {
    let folder = tempfile::tempdir().unwrap();
    let to = folder.path().join("to");
    let root = raw_header("data", EntryType::Directory, 0);
    let archive = [
        root.clone(),
        raw_header("other/x", EntryType::Regular, 0),
        raw_header("data/link", EntryType::Symlink, 0),
        raw_header("data/setuid", EntryType::Regular, 0),
    ];
    let skipped = unpack(&*archive.concat(), "data", &to).unwrap();
    assert_eq!(skipped, ["other/x", "data/link"]);
    assert_eq!(to.join("setuid").metadata().unwrap().mode() & 0o7777, 0o755);
    let archive = [root, raw_header("data/../x", EntryType::Regular, 0)];
    assert!(unpack(&*archive.concat(), "data", &to).is_err());
    assert!(!folder.path().join("x").exists());
}

#[test]
fn invalid_truncated_and_oversized_archives_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    let unpack = |archive: &mut dyn Read| unpack(archive, "data", folder.path());
    assert!(unpack(&mut &[b'x'; 1024][..]).is_err());
    // When `tar` fails, it writes no output. Empty input is therefore not an error here; the exit code of `tar` reports the failure.
    assert!(unpack(&mut io::empty()).unwrap().is_empty());
    assert!(unpack(&mut &*raw_header("data", EntryType::Regular, 10)).is_err());

    let long_name = |size| io::Cursor::new(raw_header("name", EntryType::GNULongName, size));
    let error = unpack(&mut long_name(1 << 40).chain(io::repeat(b'n'))).unwrap_err();
    assert!(error.to_string().contains("too large"), "{error}");
    let name = long_name(1 << 17).chain(io::repeat(b'n').take(1 << 17));
    let error = unpack(&mut name.chain(&*raw_header("data", EntryType::Regular, 0))).unwrap_err();
    assert!(error.to_string().contains("too long"), "{error}");
}
