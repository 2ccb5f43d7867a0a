//! Selects the storage for a backup. A path that starts with `s3://` names an S3 object, and a plain path names a file.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::Path;

use anyhow::{Context as _, Result};
use chain_diagnostic::diagnostic;

use super::target_file::Stream;
use super::{TargetFile, s3};
use chain_engine::Interrupt;

/// Returns the URL of an object, or `None` for a file. Fails for the URL of any other storage.
pub fn s3_url(path: &Path) -> io::Result<Option<&str>> {
    let text = path.to_str().unwrap_or_default();
    match text.split_once("://") {
        Some(("s3", _)) => Ok(Some(text)),
        Some((scheme, _)) if !scheme.contains(std::path::is_separator) => {
            Err(io::Error::other(diagnostic!("`{scheme}://` is not supported: expected a file or s3://BUCKET/KEY").hint("for storage with an S3 API, use s3:// \
                 and set AWS_ENDPOINT_URL; otherwise use a local file, and copy it with your provider's tool")))
        }
        _ => Ok(None),
    }
}

/// Opens a backup. Once `interrupt` is triggered, a read that is waiting for S3 fails immediately.
pub(super) fn open(path: &Path, interrupt: &Interrupt) -> io::Result<Box<dyn Read>> {
    Ok(match s3_url(path)? {
        Some(url) => Box::new(s3::Download::open(s3::Location::object(url)?, interrupt)?),
        None => Box::new(File::open(path)?),
    })
}

/// Returns the names of the entries in a folder.
pub(crate) fn list(folder: &Path) -> io::Result<Vec<String>> {
    if let Some(url) = s3_url(folder)? {
        return s3::list(url);
    }
    fs::read_dir(folder)?
        .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
        .collect()
}

pub(crate) fn delete(path: &Path) -> io::Result<()> {
    match s3_url(path)? {
        Some(url) => s3::delete(s3::Location::object(url)?),
        None => fs::remove_file(path),
    }
}

/// A backup that is being written. It appears under its name only after [`commit`](Self::commit).
pub(super) enum Target {
    File(TargetFile),
    S3(s3::Upload),
}

impl Target {
    /// Creates the file or S3 upload for a backup. Fails if `path` is not writable, or if S3 cannot hold `expected_bytes`. So call
    /// this function before you stop a node.
    ///
    /// `expected_bytes` is an upper estimate, which determines the S3 part size. Once `interrupt` is triggered, a write or commit
    /// that is waiting for S3 fails immediately. Both arguments are ignored for a local file.
    pub fn create(
        path: &Path,
        stream: Option<Stream>,
        expected_bytes: u64,
        interrupt: &Interrupt,
    ) -> Result<Self> {
        Ok(match s3_url(path).context("cannot write the backup")? {
            Some(url) => {
                let upload = s3::Location::object(url)
                    .and_then(|location| s3::Upload::begin(location, expected_bytes, interrupt));
                interrupt.check()?;
                Self::S3(upload.context(format!("cannot write {url}"))?)
            }
            None => Self::File(TargetFile::open(path, stream)?),
        })
    }

    /// Completes the backup that was created at `path`, and returns its size.
    pub fn commit(self, path: &Path) -> Result<u64> {
        match self {
            Self::S3(upload) => upload
                .commit()
                .context(format!("cannot write {}", path.display())),
            Self::File(file) => Ok(file.commit()?),
        }
    }

    fn writer(&mut self) -> &mut dyn Write {
        match self {
            Self::File(file) => file,
            Self::S3(upload) => upload,
        }
    }
}

impl Write for Target {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.writer().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer().flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_of_other_storage_is_not_a_file() {
        let interrupt = Interrupt::default();
        for url in [
            "gs://b/a.age",
            "az://b/a",
            "https://b.example/a",
            "S3://b/a",
            "file:///a",
        ] {
            let written = Target::create(Path::new(url), None, 0, &interrupt)
                .err()
                .unwrap();
            let read = open(Path::new(url), &interrupt).err().unwrap();
            for message in [
                chain_diagnostic::with_causes(written.as_ref()).to_string(),
                read.to_string(),
            ] {
                assert!(message.contains("expected a file or s3://"), "{message}");
            }
        }
        assert_eq!(s3_url(Path::new("./gs://a")).unwrap(), None);
    }
}
