//! Reads and writes tar archives.
//!
//! The writer (POSIX ustar) is hand-written because the ID of a package is a hash of these bytes. They must not change with
//! the version of a library.

use std::io;

use tar::{Archive, EntryType};

use super::PackageError;

/// The tar block size. A header fills one block, and data is padded to whole blocks.
const BLOCK: usize = 512;

/// The entry types that a peer distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Regular,
    Folder,
    Link,
    /// A device, a pipe, or an unknown type.
    Other,
    /// A pax global header, which `git archive` writes.
    Global,
}

#[derive(Clone, Debug)]
pub(super) struct Entry<'a> {
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) data: &'a [u8],
}

/// Writes regular files in the given order, with mode 0644, owner 0 and modification time 0.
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
    // Fill the checksum field with spaces first. The tar format computes the checksum over a header in that state.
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

/// Splits a path into the ustar prefix and name fields, at the first slash where both parts fit.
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

/// Converts a tar entry to an `Entry` that borrows its data from `archive` instead of copying it.
fn borrow_entry<'a>(archive: &'a [u8], entry: &tar::Entry<'_, &[u8]>) -> io::Result<Entry<'a>> {
    let name = String::from_utf8(entry.path_bytes().into_owned())
        .map_err(|_| io::Error::other("an entry name is not UTF-8"))?;
    let header = entry.header();
    let kind = match header.entry_type() {
        // Treat a regular entry as a directory if its name ends with a slash. Tar formats older than ustar mark directories this way.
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
