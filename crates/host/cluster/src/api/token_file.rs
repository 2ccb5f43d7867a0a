//! Reads a bearer token from a file. Like client-go, trims the surrounding whitespace and reads the file again every minute.
//!
//! kube 5.0.0 cannot be used for this: it sends the file's final line break too, which is not valid in a header.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use http::HeaderValue;

const RELOAD_AFTER: Duration = Duration::from_mins(1);

pub(crate) struct TokenFile {
    path: PathBuf,
    /// The last valid header, and the time of the last read.
    cached: Mutex<(HeaderValue, Instant)>,
}

impl TokenFile {
    /// Reads the file. Fails unless it contains a token.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        Ok(Self {
            cached: Mutex::new((read(path)?, Instant::now())),
            path: path.to_owned(),
        })
    }

    /// Returns the `Authorization` header at the time `now`. If the file can no longer be read, the last token is used.
    pub(crate) fn header(&self, now: Instant) -> HeaderValue {
        let mut cached = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        let (header, read_at) = &mut *cached;
        if now.duration_since(*read_at) >= RELOAD_AFTER {
            *read_at = now;
            if let Ok(fresh) = read(&self.path) {
                *header = fresh;
            }
        }
        header.clone()
    }

    /// Reads the token file again immediately. Call this after the server has rejected the cached token.
    pub(crate) fn reload(&self) -> HeaderValue {
        let mut cached = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        if let Ok(fresh) = read(&self.path) {
            cached.0 = fresh;
        }
        cached.0.clone()
    }
}

fn read(path: &Path) -> io::Result<HeaderValue> {
    let text = chain_model::spec::text::decode(&std::fs::read(path)?)?;
    if text.trim().is_empty() {
        return Err(io::Error::other("the file is empty"));
    }
    let mut header = HeaderValue::try_from(format!("Bearer {}", text.trim()))
        .map_err(|_| io::Error::other("the token contains a line break or a control character"))?;
    header.set_sensitive(true);
    Ok(header)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotated_token_is_used_after_a_minute() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("token");
        std::fs::write(&path, " first\r\n\n").unwrap();
        let file = TokenFile::open(&path).unwrap();
        let start = Instant::now();
        std::fs::write(&path, "second\n").unwrap();
        assert_eq!(file.header(start), "Bearer first");
        assert_eq!(file.header(start + RELOAD_AFTER), "Bearer second");
        std::fs::remove_file(&path).unwrap();
        assert_eq!(file.header(start + RELOAD_AFTER * 2), "Bearer second");
        std::fs::write(&path, "third").unwrap();
        assert_eq!(file.reload(), "Bearer third");
    }
}
