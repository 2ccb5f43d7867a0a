//! Where backups are stored. A path that starts with `s3://` names an object, and any other path names a file.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::Path;

use super::{TargetFile, s3};
use crate::{ErrorContext as _, Result};

fn s3_url(path: &Path) -> Option<&str> {
    path.to_str().filter(|text| text.starts_with("s3://"))
}

pub(super) fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    Ok(match s3_url(path) {
        Some(url) => Box::new(s3::Download::open(url)?),
        None => Box::new(File::open(path)?),
    })
}

/// Returns the names of the entries in a folder.
pub(crate) fn list(folder: &Path) -> io::Result<Vec<String>> {
    if let Some(url) = s3_url(folder) {
        return s3::list(url);
    }
    fs::read_dir(folder)?
        .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
        .collect()
}

pub(crate) fn delete(path: &Path) -> io::Result<()> {
    s3_url(path).map_or_else(|| fs::remove_file(path), s3::delete)
}

/// A backup that is being written. It appears under its name only after [`commit`](Self::commit).
pub(super) enum Target {
    File(TargetFile),
    S3(s3::Upload),
}

impl Target {
    pub fn create(path: &Path) -> Result<Self> {
        Ok(match s3_url(path) {
            Some(url) => Self::S3(s3::Upload::begin(url).context(format!("cannot write {url}"))?),
            None => Self::File(TargetFile::create(path)?),
        })
    }

    /// Completes the backup that was created at `path`, and returns its size.
    pub fn commit(self, path: &Path) -> Result<u64> {
        match self {
            Self::S3(upload) => upload
                .commit()
                .context(format!("cannot write {}", path.display())),
            Self::File(file) => {
                file.commit()?;
                Ok(fs::metadata(path).map_or(0, |file| file.len()))
            }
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
