//! Lists the files and links of a folder in a fixed order, without reading them.

use cap_std::fs::{Dir, Metadata};

use super::PackError;
use super::ignore::IgnoreRules;

pub(super) const MAX_ENTRIES: usize = 50_000;
pub(super) const MAX_DEPTH: usize = 64;
pub(super) const MAX_UNPACKED_BYTES: u64 = 256 << 20;

/// A file or link, by its path from the root with `/` as the separator.
#[derive(Clone)]
pub(super) struct Entry {
    pub(super) name: String,
    pub(super) kind: EntryKind,
}

#[derive(Clone)]
pub(super) enum EntryKind {
    File {
        size: u64,
        executable: bool,
    },
    /// A symbolic link. `target` is the fully resolved path, relative to the root folder.
    Link {
        target: String,
    },
}

/// Returns the entries sorted by name. Like Git, it skips empty directories, sockets, pipes and devices.
pub(super) fn walk(root: &Dir, rules: &IgnoreRules) -> Result<Vec<Entry>, PackError> {
    let (mut entries, mut count, mut total) = (Vec::new(), 0, 0u64);
    let mut pending = vec![String::new()];
    while let Some(prefix) = pending.pop() {
        let directory = format!("./{prefix}");
        let unreadable = PackError::reading(&directory);
        for child in root.read_dir(&directory).map_err(&unreadable)? {
            let child = child.map_err(&unreadable)?;
            let file_name = child.file_name();
            let name = format!("{prefix}{}", file_name.to_string_lossy());
            let metadata = child.metadata().map_err(PackError::reading(&name))?;
            if rules.ignores(&name, metadata.is_dir()) {
                continue;
            }
            if file_name.to_str().is_none() {
                return Err(PackError::Name(name));
            }
            count += 1;
            if count > MAX_ENTRIES || name.matches('/').count() >= MAX_DEPTH {
                return Err(PackError::TooManyEntries);
            }
            if metadata.is_symlink() {
                let Some(target) = link_target(root, &name) else {
                    return Err(PackError::Link(name));
                };
                let kind = EntryKind::Link { target };
                entries.push(Entry { name, kind });
            } else if metadata.is_dir() {
                // Refuse a folder that contains chain state from `--output-dir`, because that state includes private keys.
                if file_name == "vaults" && root.exists(format!("{prefix}head.json")) {
                    return Err(PackError::PrivateKey(name));
                }
                pending.push(format!("{name}/"));
            } else if metadata.is_file() {
                let (size, executable) = (metadata.len(), is_executable(&metadata));
                total = total.saturating_add(size);
                if total > MAX_UNPACKED_BYTES {
                    return Err(PackError::TooLarge);
                }
                let kind = EntryKind::File { size, executable };
                entries.push(Entry { name, kind });
            }
        }
    }
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    check_links(&entries)?;
    if entries.is_empty() {
        return Err(PackError::Empty);
    }
    Ok(entries)
}

/// Resolves a link. Returns `None` if the link is dangling, absolute or leaves the folder.
fn link_target(root: &Dir, name: &str) -> Option<String> {
    let target = root.canonicalize(name).ok()?;
    let names = target.iter().map(std::ffi::OsStr::to_str);
    Some(names.collect::<Option<Vec<_>>>()?.join("/"))
}

/// Checks that each symbolic link points to something that is packed. The target must be one of `entries`, or a directory that contains an
/// entry. `entries` must be sorted.
fn check_links(entries: &[Entry]) -> Result<(), PackError> {
    let first_from = |name: &str| {
        let index = entries.partition_point(|entry| entry.name.as_str() < name);
        entries.get(index).map_or("", |entry| entry.name.as_str())
    };
    for Entry { name, kind } in entries {
        if let EntryKind::Link { target } = kind {
            let directory = format!("{target}/");
            if target != "."
                && first_from(target) != target
                && !first_from(&directory).starts_with(&directory)
            {
                return Err(PackError::Link(name.clone()));
            }
        }
    }
    Ok(())
}

#[cfg(unix)]
fn is_executable(metadata: &Metadata) -> bool {
    cap_std::fs::MetadataExt::mode(metadata) & 0o100 != 0
}

#[cfg(not(unix))]
fn is_executable(_: &Metadata) -> bool {
    false
}
