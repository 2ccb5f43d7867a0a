//! Reads and writes tar archives.
//!
//! The writer (POSIX ustar) is hand-written because the ID of a package is a hash of these bytes. They must not change with
//! the version of a library.

use std::io;

use tar::{Archive, EntryType};

use super::PackageError;

/// Size of a header and of the grid that data lies on.
const BLOCK: usize = 512;

/// What an entry is, as far as a peer cares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Regular,
    Folder,
    Link,
    /// A device, a pipe, or one of a kind that is not known.
    Other,
    /// The header for all that follows, which `git archive` writes.
    Global,
}

/// One entry of an archive.
#[derive(Clone, Debug)]
pub(super) struct Entry<'a> {
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) data: &'a [u8],
}

/// Writes regular files, in the order given: mode 0644, owner 0, time 0.
pub(super) fn write(files: &[(&str, &[u8])]) -> Result<Vec<u8>, PackageError> {
    let mut out = Vec::new();
    for (name, data) in files {
        out.extend_from_slice(&header(name, data.len())?);
        out.extend_from_slice(data);
        out.resize(out.len().next_multiple_of(BLOCK), 0);
    }
    out.resize(out.len() + 2 * BLOCK, 0);
    Ok(out)
}

fn header(name: &str, size: usize) -> Result<[u8; BLOCK], PackageError> {
    let (prefix, short) = split(name).ok_or_else(|| PackageError::Name(name.to_owned()))?;
    let mut block = [0; BLOCK];
    let mut put = |at: usize, bytes: &[u8]| {
        for (to, from) in block.iter_mut().skip(at).zip(bytes) {
            *to = *from;
        }
    };
    put(0, short.as_bytes());
    put(100, b"0000644");
    put(108, b"0000000");
    put(116, b"0000000");
    put(124, format!("{size:011o}").as_bytes());
    put(136, b"00000000000");
    // The checksum is taken over a field of spaces.
    put(148, b"        ");
    put(156, b"0");
    put(257, b"ustar\x0000");
    put(329, b"0000000");
    put(337, b"0000000");
    put(345, prefix.as_bytes());
    let sum: u32 = block.iter().map(|byte| u32::from(*byte)).sum();
    for (to, from) in block
        .iter_mut()
        .skip(148)
        .zip(format!("{sum:06o}\0 ").as_bytes())
    {
        *to = *from;
    }
    Ok(block)
}

/// Parts a name into prefix and name at the first slash that lets both fit.
fn split(name: &str) -> Option<(&str, &str)> {
    if name.len() <= 100 {
        return Some(("", name));
    }
    name.match_indices('/')
        .map(|(at, _)| (name.get(..at), name.get(at + 1..)))
        .find_map(|(prefix, rest)| {
            let (prefix, rest) = (prefix?, rest?);
            (prefix.len() <= 155 && !rest.is_empty() && rest.len() <= 100).then_some((prefix, rest))
        })
}

/// Reads all entries. Fails if there are more than `limit`.
pub(super) fn read<'a>(
    part: &'static str,
    bytes: &'a [u8],
    limit: usize,
) -> Result<Vec<Entry<'a>>, PackageError> {
    let invalid = |reason| PackageError::Tar { part, reason };
    if bytes.is_empty() {
        return Err(invalid(io::Error::other("it is empty")));
    }
    let mut archive = Archive::new(bytes);
    let mut entries = Vec::new();
    for entry in archive.entries().map_err(invalid)? {
        if entries.len() == limit {
            return Err(PackageError::TooMany { part, limit });
        }
        let entry = entry.and_then(|entry| borrow_entry(bytes, &entry));
        entries.push(entry.map_err(invalid)?);
    }
    Ok(entries)
}

/// Describes an entry of `archive` without copying its data.
fn borrow_entry<'a>(archive: &'a [u8], entry: &tar::Entry<'_, &[u8]>) -> io::Result<Entry<'a>> {
    let name = String::from_utf8(entry.path_bytes().into_owned())
        .map_err(|_| io::Error::other("an entry name is not UTF-8"))?;
    let header = entry.header();
    let kind = match header.entry_type() {
        // Archives from before ustar mark a directory only by a trailing slash.
        EntryType::Regular if header.as_old().linkflag == [0] && name.ends_with('/') => {
            Kind::Folder
        }
        EntryType::Regular => Kind::Regular,
        EntryType::Directory => Kind::Folder,
        EntryType::Link | EntryType::Symlink => Kind::Link,
        EntryType::XGlobalHeader => Kind::Global,
        _ => Kind::Other,
    };
    let start = usize::try_from(entry.raw_file_position()).ok();
    let size = usize::try_from(entry.size()).ok();
    let data = start
        .zip(size)
        .and_then(|(start, size)| archive.get(start..)?.get(..size))
        .ok_or_else(|| io::Error::other("a file is truncated"))?;
    Ok(Entry { name, kind, data })
}
