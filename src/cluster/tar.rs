//! Archives of `tar` as they are streamed into containers and out of them: headers of POSIX, and long names as GNU and pax write
//! them. Everything else that an archive can hold is passed over.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt as _};

/// The unit of an archive.
pub const BLOCK: usize = 512;

/// Longest name or set of attributes that is read, in bytes.
const MAX_NAME: u64 = 64 * 1024;

/// What an entry is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryKind {
    /// A file.
    File,
    /// A folder.
    Folder,
    /// A link, a device or the like: nothing that is copied.
    Other,
}

/// An entry; its content follows in the stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Its path, as the archive has it.
    pub path: String,
    /// What it is.
    pub kind: EntryKind,
    /// Length of its content, without what fills the last block.
    pub size: u64,
    /// Permissions.
    pub mode: u32,
}

/// How many bytes fill the last block of a content.
pub fn padding(size: u64) -> u64 {
    size.next_multiple_of(BLOCK as u64) - size
}

/// Reads the next header; none at the end of the archive. The caller has read the content before, and its [`padding`].
///
/// # Errors
/// This is no archive, or it is cut off.
pub async fn next_entry(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<Entry>> {
    let mut long_path = None;
    loop {
        let mut header = [0; BLOCK];
        match from.read_exact(&mut header).await {
            // A command that fails writes nothing at all.
            Err(end) if end.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
            read => {
                read?;
            }
        }
        if header == [0; BLOCK] {
            return Ok(None);
        }
        let size = number(field(&header, 124, 12))?;
        let kind = header.get(156).copied().unwrap_or_default();
        match kind {
            // The name of the next entry, by GNU and by pax.
            b'L' => long_path = Some(text(&content(from, size).await?)),
            b'x' => long_path = pax_path(&content(from, size).await?).or(long_path),
            b'g' | b'K' => {
                content(from, size).await?;
            }
            _ => {
                let (name, prefix) = (text(field(&header, 0, 100)), text(field(&header, 345, 155)));
                // GNU has other things where POSIX has the beginning of a long name.
                let is_posix = field(&header, 257, 6) == b"ustar\0";
                let path = if is_posix && !prefix.is_empty() {
                    format!("{prefix}/{name}")
                } else {
                    name
                };
                return Ok(Some(Entry {
                    path: long_path.unwrap_or(path),
                    kind: match kind {
                        b'0' | 0 | b'7' => EntryKind::File,
                        b'5' => EntryKind::Folder,
                        _ => EntryKind::Other,
                    },
                    size,
                    mode: u32::try_from(number(field(&header, 100, 8))?).unwrap_or(0o644),
                }));
            }
        }
    }
}

/// The header of an entry; behind it belongs its content, filled up to whole blocks.
pub fn header(entry: &Entry) -> Vec<u8> {
    let Entry {
        path,
        kind,
        size,
        mode,
    } = entry;
    let kind = if *kind == EntryKind::Folder {
        b'5'
    } else {
        b'0'
    };
    if path.len() <= 100 {
        return block(path.as_bytes(), kind, *size, *mode);
    }
    let mut name = path.as_bytes().to_vec();
    name.push(0);
    let length = name.len();
    let mut all = block(b"././@LongLink", b'L', length as u64, 0o644);
    name.resize(length.next_multiple_of(BLOCK), 0);
    all.extend(name);
    let short: Vec<u8> = path.bytes().take(100).collect();
    all.extend(block(&short, kind, *size, *mode));
    all
}

/// Two empty blocks end an archive.
pub const END: [u8; 2 * BLOCK] = [0; 2 * BLOCK];

fn block(name: &[u8], kind: u8, size: u64, mode: u32) -> Vec<u8> {
    let mut header = name.to_vec();
    header.resize(100, 0);
    let octal = |value: u64, width: usize| format!("{value:0width$o}\0").into_bytes();
    header.extend(octal(u64::from(mode & 0o7777), 7));
    // Owner and group.
    header.extend(octal(0, 7));
    header.extend(octal(0, 7));
    if size < 1 << 33 {
        header.extend(octal(size, 11));
    } else {
        // What is larger than octal digits can say is written in bytes.
        header.extend([0x80, 0, 0, 0]);
        header.extend(size.to_be_bytes());
    }
    // The time is set where it is unpacked.
    header.extend(octal(0, 11));
    // The sum counts itself as spaces.
    let before: u32 = header.iter().copied().map(u32::from).sum();
    let mut rest = vec![kind];
    rest.resize(101, 0);
    rest.extend(b"ustar\x0000");
    let after: u32 = rest.iter().copied().map(u32::from).sum();
    let sum = before + after + 8 * u32::from(b' ');
    header.extend(format!("{sum:06o}\0 ").into_bytes());
    header.extend(rest);
    header.resize(BLOCK, 0);
    header
}

fn field(header: &[u8], at: usize, length: usize) -> &[u8] {
    header.get(at..at + length).unwrap_or_default()
}

/// Text up to its first zero.
fn text(bytes: &[u8]) -> String {
    let bytes = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
    String::from_utf8_lossy(bytes).into_owned()
}

/// A number in octal digits, or in bytes where the first bit is set.
fn number(field: &[u8]) -> io::Result<u64> {
    if let Some((first, rest)) = field.split_first()
        && first & 0x80 != 0
    {
        return Ok(rest.iter().fold(u64::from(first & 0x7f), |sum, byte| {
            (sum << 8) | u64::from(*byte)
        }));
    }
    let digits = text(field);
    let digits = digits.trim();
    if digits.is_empty() {
        return Ok(0);
    }
    u64::from_str_radix(digits, 8)
        .map_err(|_| io::Error::other("the container sent an invalid tar archive"))
}

/// The content of an entry that is about the next one.
async fn content(from: &mut (impl AsyncRead + Unpin), size: u64) -> io::Result<Vec<u8>> {
    if size > MAX_NAME {
        return Err(io::Error::other("a file name in the archive is too long"));
    }
    let mut bytes = Vec::new();
    let whole = size + padding(size);
    from.take(whole).read_to_end(&mut bytes).await?;
    bytes.truncate(usize::try_from(size).unwrap_or_default());
    Ok(bytes)
}

/// The path among attributes of pax, which are lines `LENGTH NAME=VALUE`.
fn pax_path(bytes: &[u8]) -> Option<String> {
    let attributes = String::from_utf8_lossy(bytes);
    let mut lines = attributes.lines();
    lines.find_map(|line| {
        let (_, attribute) = line.split_once(' ')?;
        attribute.strip_prefix("path=").map(ToOwned::to_owned)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(path: &str, kind: EntryKind, size: u64) -> Entry {
        Entry {
            path: path.to_owned(),
            kind,
            size,
            mode: 0o640,
        }
    }

    #[tokio::test]
    async fn what_is_written_is_read_again() {
        let long = "folder/".repeat(30) + "file";
        let entries = [
            entry("a", EntryKind::File, 3),
            entry("b/", EntryKind::Folder, 0),
            entry(&long, EntryKind::File, 512),
        ];
        let mut archive = Vec::new();
        for entry in &entries {
            archive.extend(header(entry));
            let whole = entry.size + padding(entry.size);
            archive.extend(vec![7; usize::try_from(whole).unwrap()]);
        }
        archive.extend(END);
        assert_eq!(archive.len() % BLOCK, 0);
        let mut from = archive.as_slice();
        for expected in &entries {
            let found = next_entry(&mut from).await.unwrap().unwrap();
            assert_eq!(found, *expected);
            let whole = usize::try_from(found.size + padding(found.size)).unwrap();
            from = &from[whole..];
        }
        assert_eq!(next_entry(&mut from).await.unwrap(), None);
    }

    #[tokio::test]
    async fn the_tar_of_this_machine_reads_it_and_is_read() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("archive.tar");
        let long = "n".repeat(150);
        let mut archive = header(&entry(&long, EntryKind::File, 2));
        archive.extend(b"ok");
        archive.resize(archive.len().next_multiple_of(BLOCK), 0);
        archive.extend(END);
        std::fs::write(&file, archive).unwrap();
        let tar = |arguments: &[&str]| {
            let mut command = std::process::Command::new("tar");
            command.current_dir(folder.path()).args(arguments);
            command.output().unwrap()
        };
        let output = tar(&["xf", "archive.tar"]);
        assert!(output.status.success(), "{output:?}");
        assert_eq!(std::fs::read(folder.path().join(&long)).unwrap(), b"ok");
        for format in ["gnu", "posix", "ustar"] {
            let name = if format == "ustar" {
                "archive.tar"
            } else {
                long.as_str()
            };
            let output = tar(&["cf", "-", &format!("--format={format}"), name]);
            let found = next_entry(&mut output.stdout.as_slice()).await;
            assert_eq!(found.unwrap().unwrap().path, name, "{format}");
        }
    }

    #[tokio::test]
    async fn what_is_no_archive_is_refused() {
        let text = [b'x'; 2 * BLOCK];
        assert!(next_entry(&mut text.as_slice()).await.is_err());
        assert_eq!(next_entry(&mut b"".as_slice()).await.unwrap(), None);
    }
}
