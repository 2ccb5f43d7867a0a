//! Reads and writes the archive inside a backup. Both directions stream in one pass, and use a few megabytes of memory regardless of
//! volume size.

use std::io::{self, Read as _, Write};
use std::path::Path;

use super::part;
use chain_engine::Interrupt;
use chain_engine::encryption::{AgeError, Decryptor, Encryptor, Unlock, decrypt};

/// The maximum size of one entry.
const MAX_ENTRY: u64 = 256 << 20;
/// The maximum size of one entry's headers, including a long name.
const MAX_HEADERS: u64 = 66 * 1024;
/// tar pads each entry to a multiple of this size.
const BLOCK: u64 = 512;

/// Writes an encrypted backup archive.
pub struct ArchiveWriter<W: Write> {
    builder: tar::Builder<Encryptor<W>>,
}

impl<W: Write> ArchiveWriter<W> {
    /// Starts an empty archive.
    pub fn new(out: Encryptor<W>) -> Self {
        Self {
            builder: tar::Builder::new(out),
        }
    }

    /// Appends a file with mode 0600.
    pub fn add(&mut self, path: &str, content: &[u8]) -> io::Result<()> {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Regular);
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        header.set_uid(0);
        header.set_gid(0);
        self.builder.append_data(&mut header, path, content)
    }

    /// Appends a compressed part of the volume in `folder`. Parts are numbered from 1.
    pub(crate) fn add_part(&mut self, folder: &str, number: u32, packed: &[u8]) -> io::Result<()> {
        self.add(&format!("{folder}/{number:08}.tar.gz"), packed)
    }

    /// Writes the end of the archive and returns the output.
    pub fn finish(self) -> io::Result<W> {
        self.builder.into_inner()?.finish()
    }
}

/// Reads an encrypted backup archive sequentially.
pub struct ArchiveReader {
    from: Decryptor<'static>,
    /// The unread bytes of the current entry, including its padding.
    left: u64,
}

impl ArchiveReader {
    /// Opens a file or an `s3://` URL. Fails if the file is unreadable or not a backup, or if `unlock` does not decrypt it.
    pub fn open(path: &Path, unlock: &Unlock) -> Result<Self, AgeError> {
        Self::open_until(path, unlock, &Interrupt::default())
    }

    /// Like [`Self::open`], but can be interrupted. Once `interrupt` is triggered, a read that is waiting for S3 fails immediately.
    pub(crate) fn open_until(
        path: &Path,
        unlock: &Unlock,
        interrupt: &Interrupt,
    ) -> Result<Self, AgeError> {
        let file = super::storage::open(path, interrupt).map_err(AgeError::File)?;
        let from = decrypt(file, unlock)?;
        Ok(Self { from, left: 0 })
    }

    /// Returns the path and length of the next file, or `None` at the end. Fails if the archive is corrupted.
    pub(crate) fn next_file(&mut self) -> Result<Option<(String, u64)>, AgeError> {
        self.skip(self.left)?;
        self.left = 0;
        // Create a new `tar::Archive` for each entry. Its iterator borrows the archive, so this struct cannot store both. The iterator
        // reads only the entry's headers.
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

    /// Reads the content of the current file. Use this for a metadata file, such as `head.json`. Fails if the archive is corrupted.
    pub fn content(&mut self, length: u64) -> Result<Vec<u8>, AgeError> {
        if length > MAX_ENTRY || length > self.left {
            return Err(AgeError::Damaged);
        }
        let mut content = vec![0; usize::try_from(length).map_err(|_| AgeError::Damaged)?];
        self.from.read_exact(&mut content)?;
        self.left -= length;
        Ok(content)
    }

    /// Reads the current file, which must be a compressed part of a volume. Fails if the archive is corrupted.
    pub fn part(&mut self, length: u64) -> Result<Vec<u8>, AgeError> {
        if length > part::MAX_SIZE as u64 {
            return Err(AgeError::Damaged);
        }
        self.content(length)
    }

    /// Reads to the end of the file, which is the only way to verify that it is complete. Fails if the archive is corrupted.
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
    use crate::backup::TargetFile;
    use chain_engine::encryption::Lock;
    use chain_engine::encryption::{encrypt, parse_identities, parse_recipients};

    #[test]
    fn records_and_volumes_come_back() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("x.age");
        let key = "age14psj54ak3fq42hfvatn6hmzv7tch54snhfm0f78swgsxkfflfg8swl55qv";
        let lock = Lock::Keys(parse_recipients(key, &age::NoCallbacks).unwrap());
        let target = TargetFile::create(&path).unwrap();
        let mut archive = ArchiveWriter::new(encrypt(target, &lock, false).unwrap());
        archive.add("backup.json", b"{}").unwrap();
        let long = format!("vaults/{}.json", "n".repeat(250));
        archive.add(&long, b"").unwrap();
        let data: Vec<u8> = (0..3_000_000_u32).flat_map(u32::to_le_bytes).collect();
        for (number, bytes) in (1..).zip(data.chunks(4_000_000)) {
            archive.add_part("volumes/n/c", number, bytes).unwrap();
        }
        assert!(!path.exists(), "it is not whole yet");
        archive.finish().unwrap().commit().unwrap();

        let private = "AGE-SECRET-KEY-1KLHQNM0Q3NAF3F7UQH36WCQHWY7D070A5HJ3NXJ5HVK9N5N4URESTAKSRJ";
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
