//! The archive in a backup. It is written and read in one pass, with a few megabytes in memory, however large a volume is.

use std::io::{self, Read as _, Write};
use std::path::Path;

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;

use super::age::{AgeError, Decryptor, Encryptor, Unlock, decrypt};

/// The uncompressed size of one part of a volume. Volumes are split because a tar header must state the entry's size.
const PART: usize = 4 << 20;
/// The maximum size of one entry.
const MAX_ENTRY: u64 = 256 << 20;
/// The maximum size of one entry's headers, including a long name.
const MAX_HEADERS: u64 = 66 * 1024;
/// tar pads each entry to a multiple of this size.
const BLOCK: u64 = 512;

/// Writes an archive.
pub struct ArchiveWriter<W: Write> {
    builder: tar::Builder<Encryptor<W>>,
}

impl<W: Write> ArchiveWriter<W> {
    /// An empty archive.
    pub fn new(out: Encryptor<W>) -> Self {
        Self {
            builder: tar::Builder::new(out),
        }
    }

    /// Adds a file.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn add(&mut self, path: &str, content: &[u8]) -> io::Result<()> {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Regular);
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        header.set_uid(0);
        header.set_gid(0);
        self.builder.append_data(&mut header, path, content)
    }

    /// Begins a volume, whose parts are in `folder`.
    pub fn volume(&mut self, folder: &str) -> VolumeWriter<'_, W> {
        VolumeWriter {
            archive: self,
            folder: folder.to_owned(),
            parts: 0,
            part: Vec::new(),
            length: 0,
        }
    }

    /// Writes the end of the archive and returns the output.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn finish(self) -> io::Result<W> {
        self.builder.into_inner()?.finish()
    }
}

/// Adds a volume part by part, as it comes.
pub struct VolumeWriter<'a, W: Write> {
    archive: &'a mut ArchiveWriter<W>,
    folder: String,
    parts: u32,
    part: Vec<u8>,
    length: u64,
}

impl<W: Write> VolumeWriter<'_, W> {
    /// Adds the next bytes.
    ///
    /// # Errors
    /// They cannot be written.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.part.extend_from_slice(bytes);
        self.length += bytes.len() as u64;
        if self.part.len() >= PART {
            self.end_part()?;
        }
        Ok(())
    }

    /// Writes what is left. Returns how many bytes there were in all.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn finish(mut self) -> io::Result<u64> {
        if !self.part.is_empty() {
            self.end_part()?;
        }
        Ok(self.length)
    }

    fn end_part(&mut self) -> io::Result<()> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&self.part)?;
        let packed = encoder.finish()?;
        self.part.clear();
        self.parts += 1;
        let path = format!("{}/{:07}.tar.gz", self.folder, self.parts);
        self.archive.add(&path, &packed)
    }
}

/// Reads an archive from its beginning to its end.
pub struct ArchiveReader {
    from: Decryptor<'static>,
    /// The unread bytes of the current entry, including its padding.
    left: u64,
}

impl ArchiveReader {
    /// Opens a file or an `s3://` URL.
    ///
    /// # Errors
    /// It cannot be read, is no backup, or what was given does not open it.
    pub fn open(path: &Path, unlock: &Unlock) -> Result<Self, AgeError> {
        let file = super::storage::open(path).map_err(AgeError::File)?;
        let from = decrypt(file, unlock)?;
        Ok(Self { from, left: 0 })
    }

    /// The path and the length of the next file; none at the end.
    ///
    /// # Errors
    /// The archive is damaged.
    pub fn next_file(&mut self) -> Result<Option<(String, u64)>, AgeError> {
        self.skip(self.left)?;
        self.left = 0;
        // The crate's iterator borrows its archive, so it cannot be stored here. It reads nothing beyond the headers.
        let mut archive = tar::Archive::new(self.from.by_ref().take(MAX_HEADERS));
        let entry = archive.entries()?.next().transpose();
        let entry = entry.map_err(|error| match error.kind() {
            io::ErrorKind::Other => AgeError::NoArchive,
            _ => AgeError::from(error),
        });
        let Some(entry) = entry? else {
            return Ok(None);
        };
        let padded = entry.size().checked_next_multiple_of(BLOCK);
        self.left = padded.ok_or(AgeError::Damaged)?;
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        Ok(Some((path, entry.size())))
    }

    /// The content of the current file, which is a record.
    ///
    /// # Errors
    /// The archive is damaged.
    pub fn content(&mut self, length: u64) -> Result<Vec<u8>, AgeError> {
        if length > MAX_ENTRY || length > self.left {
            return Err(AgeError::Damaged);
        }
        let mut content = Vec::new();
        self.from.by_ref().take(length).read_to_end(&mut content)?;
        self.left -= length;
        Ok(content)
    }

    /// The next bytes of a volume: what the current file holds of it.
    ///
    /// # Errors
    /// The archive is damaged.
    pub fn part(&mut self, length: u64) -> Result<Vec<u8>, AgeError> {
        let packed = self.content(length)?;
        let mut part = Vec::new();
        // What `backup` writes is never much longer.
        let most = 4 * PART as u64;
        GzDecoder::new(packed.as_slice())
            .take(most + 1)
            .read_to_end(&mut part)?;
        if part.len() as u64 > most {
            return Err(AgeError::Damaged);
        }
        Ok(part)
    }

    /// Reads to the end of the file: only then it is certain that nothing is missing.
    ///
    /// # Errors
    /// The archive is damaged.
    pub fn finish(mut self) -> Result<(), AgeError> {
        io::copy(&mut self.from, &mut io::sink())?;
        Ok(())
    }

    fn skip(&mut self, length: u64) -> Result<(), AgeError> {
        let mut rest = self.from.by_ref().take(length);
        if io::copy(&mut rest, &mut io::sink())? < length {
            return Err(AgeError::Damaged);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::age::{encrypt, parse_identities, parse_recipients};
    use crate::backup::{Lock, TargetFile};

    #[test]
    fn records_and_volumes_come_back() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("x.age");
        let key = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";
        let lock = Lock::Keys(parse_recipients(key, &age::NoCallbacks).unwrap());
        let target = TargetFile::create(&path).unwrap();
        let mut archive = ArchiveWriter::new(encrypt(target, &lock, false).unwrap());
        archive.add("backup.json", b"{}").unwrap();
        let long = format!("vaults/{}.json", "n".repeat(250));
        archive.add(&long, b"").unwrap();
        let data: Vec<u8> = (0..3_000_000_u32).flat_map(u32::to_le_bytes).collect();
        let mut volume = archive.volume("volumes/n/c");
        for bytes in data.chunks(100_000) {
            volume.write(bytes).unwrap();
        }
        assert_eq!(volume.finish().unwrap(), 12_000_000);
        assert!(!path.exists(), "it is not whole yet");
        archive.finish().unwrap().commit().unwrap();

        let private = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";
        let identities = parse_identities(private.as_bytes(), "key", &age::NoCallbacks);
        let unlock = Unlock::keys(identities.unwrap());
        let mut archive = ArchiveReader::open(&path, &unlock).unwrap();
        let (name, length) = archive.next_file().unwrap().unwrap();
        assert_eq!((name.as_str(), length), ("backup.json", 2));
        assert_eq!(archive.next_file().unwrap(), Some((long, 0)));
        let mut back = Vec::new();
        let mut parts = 0;
        while let Some((name, length)) = archive.next_file().unwrap() {
            assert!(name.starts_with("volumes/n/c/000000"), "{name}");
            back.extend(archive.part(length).unwrap());
            parts += 1;
        }
        assert!(parts == 3 && back == data, "{parts}");
        archive.finish().unwrap();
        let wrong = Unlock::passphrase("x".into());
        assert!(ArchiveReader::open(&path, &wrong).is_err());
    }
}
