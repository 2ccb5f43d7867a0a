//! Removes ASCII armor and bounds the header of an encrypted file. The `age` crate accepts headers and lines of any length.

use std::io::{self, BufRead, BufReader, Chain, Cursor, Read};

use age::armor::ArmoredReader;

use super::AgeError;

/// The first bytes of a binary age file. The format version follows these bytes.
pub(super) const MAGIC: &[u8] = b"age-encryption.org/";
/// The first line of an armored file.
pub(super) const ARMOR: &[u8] = b"-----BEGIN AGE ENCRYPTED FILE-----";
/// The maximum size of the header, and of one line of armor, in bytes.
const MAX_HEADER: usize = 1 << 20;

/// Returns the binary form of a file, after checking its version and the size of its header.
pub(super) fn open<'a>(file: impl Read + 'a) -> Result<Box<dyn BufRead + 'a>, AgeError> {
    let mut file = BufReader::with_capacity(128 * 1024, file);
    let start = file.fill_buf()?;
    let text = start.trim_ascii_start();
    let mut binary: Box<dyn BufRead + 'a> = if text.starts_with(ARMOR) {
        let whitespace = start.len() - text.len();
        file.consume(whitespace);
        Box::new(ArmoredReader::new(LineLimit { file, length: 0 }))
    } else {
        Box::new(file)
    };
    let header = read_header(&mut binary)?;
    Ok(Box::new(HeaderFirst(Cursor::new(header).chain(binary))))
}

/// Reads and returns the age header. The header's last line starts with `---` and holds the MAC.
fn read_header(file: impl BufRead) -> Result<Vec<u8>, AgeError> {
    let mut file = file.take(MAX_HEADER as u64);
    let mut header = Vec::new();
    file.read_until(b'\n', &mut header)?;
    let version = header.strip_prefix(MAGIC);
    match version.and_then(|line| line.strip_suffix(b"\n")) {
        Some(b"v1") => {}
        Some(other) if other.iter().all(u8::is_ascii_graphic) => {
            return Err(AgeError::Version(String::from_utf8_lossy(other).into()));
        }
        _ => return Err(AgeError::NotAge),
    }
    loop {
        let start = header.len();
        if file.read_until(b'\n', &mut header)? == 0 {
            return Err(AgeError::Header);
        }
        let line = header.get(start..).unwrap_or_default();
        if line.starts_with(b"---") && line.ends_with(b"\n") {
            return Ok(header);
        }
    }
}

/// A reader that returns the whole header at once, as if it were one line. The `age` crate parses the header again after each line that it
/// reads. Without this reader, a header with many short lines would take quadratic time.
struct HeaderFirst<R>(Chain<Cursor<Vec<u8>>, R>);

impl<R: Read> Read for HeaderFirst<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl<R: BufRead> BufRead for HeaderFirst<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.0.fill_buf()
    }

    fn consume(&mut self, length: usize) {
        self.0.consume(length);
    }

    fn read_until(&mut self, _: u8, line: &mut Vec<u8>) -> io::Result<usize> {
        self.0.get_mut().0.read_to_end(line)
    }
}

/// Fails when a line is longer than [`MAX_HEADER`].
struct LineLimit<R> {
    file: R,
    /// Bytes read since the last newline.
    length: usize,
}

impl<R: Read> Read for LineLimit<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        let mut backwards = buffer.iter().take(count).rev();
        let after_newline = backwards.position(|byte| *byte == b'\n');
        self.length = after_newline.unwrap_or(self.length + count);
        if self.length > MAX_HEADER {
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok(count)
    }
}
