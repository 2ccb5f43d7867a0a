//! Packs local files into a tar archive and unpacks them from one, for `cp`. The `tar` crate handles the format.
//!
//! An archive from a container is not trusted: nothing is written outside the destination, and links are skipped.

use std::cell::Cell;
use std::fs::{File, Metadata};
use std::io::{self, Read, Seek as _, SeekFrom, Write};
use std::path::Path;

use cap_std::ambient_authority;
use cap_std::fs::{Dir, OpenOptions};
use tar::{Archive, Builder, EntryType, Header};

/// The maximum length of a path in an archive, in bytes.
const MAX_PATH: usize = 64 * 1024;
/// The maximum size of one entry's headers, which the crate holds in memory. It allows a sparse file with 680,000 holes.
const MAX_HEADERS: u64 = 16 << 20;
/// A block of zeros. When a file is written, each such block is skipped, which leaves a hole in a sparse file.
const ZEROS: [u8; 4096] = [0; 4096];

/// Extracts the file or folder at the archive path `from` to the local path `to`. Returns the paths of the skipped entries.
pub(crate) fn unpack(archive: impl Read, from: &str, to: &Path) -> io::Result<Vec<String>> {
    let prefix = normalize(from);
    let base = prefix.rsplit('/').next().unwrap_or_default();
    let mut skipped = Vec::new();
    let mut destination = None;
    for_each_entry(archive, |name, header, size, content| {
        let kind = header.entry_type();
        let is_file = kind.is_file() || kind.is_contiguous() || kind.is_gnu_sparse();
        let path = normalize(name);
        let relative = path.strip_prefix(&prefix);
        let relative = relative
            .filter(|rest| rest.is_empty() || rest.starts_with('/') || prefix.is_empty())
            .filter(|_| is_file || kind.is_dir());
        let Some(relative) = relative else {
            skipped.push(name.to_owned());
            return Ok(());
        };
        // The first entry is the requested file or folder.
        let (folder, root) = match &mut destination {
            Some(opened) => opened,
            empty => empty.insert(open_destination(to, is_file.then_some(base))?),
        };
        let path = normalize(&format!("{root}/{relative}"));
        if !is_file {
            if !path.is_empty() {
                folder.create_dir_all(&path)?;
            }
            return Ok(());
        }
        if let Some((parent, _)) = path.rsplit_once('/') {
            folder.create_dir_all(parent)?;
        }
        let mut file = create_private(folder, &path)?;
        write_content(content, size, &mut file)?;
        set_mode(&file, header.mode()?)
    })?;
    Ok(skipped)
}

/// Calls `visit` with the path, header, size and content of each entry. Enforces [`MAX_HEADERS`] and [`MAX_PATH`].
fn for_each_entry(
    input: impl Read,
    mut visit: impl FnMut(&str, &Header, u64, &mut dyn Read) -> io::Result<()>,
) -> io::Result<()> {
    let remaining = &Cell::new(MAX_HEADERS);
    let mut archive = Archive::new(Limited { input, remaining });
    for entry in archive.entries()? {
        let mut entry = entry?;
        remaining.set(u64::MAX);
        if entry.path_bytes().len() > MAX_PATH {
            return Err(io::Error::other("a file name in the archive is too long"));
        }
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let header = entry.header().clone();
        if !header.entry_type().is_pax_global_extensions() {
            visit(&path, &header, entry.size(), &mut entry)?;
        }
        io::copy(&mut entry, &mut io::sink())?;
        remaining.set(MAX_HEADERS);
    }
    Ok(())
}

/// A reader whose limit can change while the archive borrows it.
struct Limited<'a, R> {
    input: R,
    remaining: &'a Cell<u64>,
}

impl<R: Read> Read for Limited<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.input.read(buffer)?;
        let remaining = self.remaining.get().checked_sub(length as u64);
        let too_large = || io::Error::other("a header in the archive is too large");
        self.remaining.set(remaining.ok_or_else(too_large)?);
        Ok(length)
    }
}

/// Opens the destination folder. Nothing can be written outside that folder. Also returns the name that the copy gets inside the folder, or
/// "" if the folder itself is the copy.
///
/// `file` is the name of the source if the source is a single file. If `to` is an existing folder, a source folder is merged with it, and a
/// source file is placed inside it.
fn open_destination(to: &Path, file: Option<&str>) -> io::Result<(Dir, String)> {
    let open = |path: &Path| {
        std::fs::create_dir_all(path)?;
        Dir::open_ambient_dir(path, ambient_authority())
    };
    if to.is_dir() || file.is_none() {
        return Ok((open(to)?, file.unwrap_or_default().to_owned()));
    }
    let parent = to.parent().filter(|path| !path.as_os_str().is_empty());
    let name = to.file_name().unwrap_or_default().to_string_lossy();
    Ok((open(parent.unwrap_or(Path::new(".")))?, name.into_owned()))
}

/// Removes empty and `.` components. tar strips a leading slash, but keeps a leading `./`.
fn normalize(path: &str) -> String {
    let parts = path
        .split('/')
        .filter(|part| !part.is_empty() && *part != ".");
    parts.collect::<Vec<_>>().join("/")
}

/// Creates a file that only the current user can read, because the file may hold a private key. Its final permissions are set later.
fn create_private(folder: &Dir, path: &str) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true);
    #[cfg(unix)]
    cap_std::fs::OpenOptionsExt::mode(&mut options, 0o600);
    Ok(folder.open_with(path, &options)?.into_std())
}

/// Writes `size` bytes to an empty file, and leaves holes for blocks of zeros. The file is therefore sparse even if the
/// container's tar cannot describe holes.
fn write_content(content: &mut dyn Read, mut size: u64, file: &mut File) -> io::Result<()> {
    // The destination may be a device or a pipe, which cannot have holes.
    let is_regular = file.metadata()?.is_file();
    let mut buffer = ZEROS;
    let mut hole = 0;
    while size > 0 {
        let length = usize::try_from(size).map_or(ZEROS.len(), |rest| rest.min(ZEROS.len()));
        let block = buffer.get_mut(..length).unwrap_or_default();
        content.read_exact(block)?;
        size -= length as u64;
        // The last block is always written, because it sets the length of the file.
        if is_regular && size > 0 && *block == ZEROS {
            hole += 4096;
            continue;
        }
        if hole > 0 {
            file.seek(SeekFrom::Current(std::mem::take(&mut hole)))?;
        }
        file.write_all(block)?;
    }
    Ok(())
}

/// Sets the permissions, without the setuid, setgid and sticky bits.
#[cfg(unix)]
fn set_mode(file: &File, mode: u32) -> io::Result<()> {
    file.set_permissions(std::os::unix::fs::PermissionsExt::from_mode(mode & 0o777))
}

#[cfg(not(unix))]
fn set_mode(_: &File, _: u32) -> io::Result<()> {
    Ok(())
}

/// Writes an archive that holds a file or folder under `name`. If the source path (`from`) is a symbolic link, it is followed. All other
/// links are skipped.
///
/// If `sparse` is true, files with holes become GNU sparse entries. These entries name the local owner, so extract the archive with
/// `--no-same-owner`.
pub(crate) fn pack(from: &Path, name: &str, sparse: bool, output: impl Write) -> io::Result<()> {
    let mut archive = Builder::new(output);
    let mut pending = vec![(from.to_owned(), name.to_owned())];
    while let Some((path, name)) = pending.pop() {
        let metadata = std::fs::metadata(&path)?;
        let mut header = Header::new_gnu();
        header.set_mode(mode_of(&metadata));
        header.set_uid(0);
        header.set_gid(0);
        if metadata.is_dir() {
            header.set_entry_type(EntryType::Directory);
            header.set_size(0);
            archive.append_data(&mut header, &name, io::empty())?;
            for child in std::fs::read_dir(&path)? {
                let child = child?;
                // Skip symbolic links, because a link could lead back to its own folder.
                if !child.file_type()?.is_symlink() {
                    let name = format!("{name}/{}", child.file_name().to_string_lossy());
                    pending.push((child.path(), name));
                }
            }
            continue;
        }
        let mut file = File::open(&path)?;
        let problem = if sparse && has_holes(&metadata) {
            archive.append_file(&name, &mut file)?;
            (file.metadata()?.len() != metadata.len()).then_some("changed its size")
        } else {
            // If the file grows while it is being read, copy only its original size.
            let mut content = file.take(metadata.len());
            header.set_entry_type(EntryType::Regular);
            header.set_size(metadata.len());
            archive.append_data(&mut header, &name, &mut content)?;
            (content.limit() > 0).then_some("was truncated")
        };
        if let Some(problem) = problem {
            let message = format!("{} {problem} during the copy", path.display());
            return Err(io::Error::other(message));
        }
    }
    archive.into_inner()?.flush()
}

#[cfg(unix)]
fn mode_of(metadata: &Metadata) -> u32 {
    std::os::unix::fs::MetadataExt::mode(metadata) & 0o7777
}

#[cfg(not(unix))]
fn mode_of(metadata: &Metadata) -> u32 {
    if metadata.is_dir() { 0o755 } else { 0o644 }
}

#[cfg(unix)]
fn has_holes(metadata: &Metadata) -> bool {
    std::os::unix::fs::MetadataExt::blocks(metadata) < metadata.len() / 512
}

#[cfg(not(unix))]
fn has_holes(_: &Metadata) -> bool {
    false
}

#[cfg(test)]
#[cfg(unix)]
mod tests;
