//! The content of an encrypted file, in chunks of 64 KiB that are each encrypted with their number. The last one is marked, so
//! that a missing end shows. Never more than a chunk is in memory.

use std::io::{self, Read, Write};
use std::pin::Pin;
use std::task::{Context, Poll};

use ring::aead::{Aad, LessSafeKey, Nonce};
use tokio::io::{AsyncRead, ReadBuf};

use super::AgeError;
use super::wrap::cipher;

/// Bytes of content in a chunk.
const CHUNK: usize = 64 * 1024;
/// The same with the code at its end.
const SEALED: usize = CHUNK + 16;

/// The number of a chunk in eleven bytes, and whether it is the last.
fn nonce(number: u64, last: bool) -> Nonce {
    let mut bytes = [0; 12];
    let places = bytes.iter_mut().skip(3);
    for (place, byte) in places.zip(number.to_be_bytes()) {
        *place = byte;
    }
    if let Some(end) = bytes.last_mut() {
        *end = u8::from(last);
    }
    Nonce::assume_unique_for_key(bytes)
}

/// Encrypts what is written to it. Without [`finish`](Self::finish) the file has no end, and nobody can take it for whole.
pub struct Encryptor<W> {
    out: W,
    key: LessSafeKey,
    number: u64,
    chunk: Vec<u8>,
}

impl<W: Write> Encryptor<W> {
    pub(super) fn new(out: W, key: &[u8]) -> Result<Self, AgeError> {
        Ok(Self {
            out,
            key: cipher(key)?,
            number: 0,
            chunk: Vec::with_capacity(SEALED),
        })
    }

    /// Writes the end, and gives back what it wrote to.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn finish(mut self) -> io::Result<W> {
        self.seal(true)?;
        Ok(self.out)
    }

    fn seal(&mut self, last: bool) -> io::Result<()> {
        let nonce = nonce(self.number, last);
        let sealed = self
            .key
            .seal_in_place_append_tag(nonce, Aad::empty(), &mut self.chunk);
        sealed.map_err(|_| io::Error::other("encryption failed"))?;
        self.out.write_all(&self.chunk)?;
        self.chunk.clear();
        self.number += 1;
        Ok(())
    }
}

impl<W: Write> Write for Encryptor<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // Only now it is known that a full chunk is not the last one, which is never empty.
        if self.chunk.len() == CHUNK && !bytes.is_empty() {
            self.seal(false)?;
        }
        let room = CHUNK.saturating_sub(self.chunk.len());
        let taken = bytes.get(..room).unwrap_or(bytes);
        self.chunk.extend_from_slice(taken);
        Ok(taken.len())
    }

    /// Does nothing: a chunk is written when it is full.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Decrypts what is read from it. A chunk is given only once its code was checked.
pub struct Decryptor<R> {
    from: R,
    key: LessSafeKey,
    number: u64,
    /// What was read and not decrypted: the first byte of the next chunk.
    ahead: Vec<u8>,
    chunk: Vec<u8>,
    /// How much of the chunk was given.
    given: usize,
    is_last: bool,
}

impl<R: Read> Decryptor<R> {
    pub(super) fn new(from: R, key: &[u8]) -> Result<Self, AgeError> {
        let mut it = Self {
            from,
            key: cipher(key)?,
            number: 0,
            ahead: Vec::new(),
            chunk: Vec::new(),
            given: 0,
            is_last: false,
        };
        // So an empty or broken content is told when the file is opened.
        it.read_chunk()?;
        Ok(it)
    }

    fn read_chunk(&mut self) -> io::Result<()> {
        let mut chunk = std::mem::take(&mut self.ahead);
        // One byte more tells whether another chunk follows.
        let wanted = (SEALED + 1).saturating_sub(chunk.len());
        let wanted = u64::try_from(wanted).unwrap_or_default();
        self.from.by_ref().take(wanted).read_to_end(&mut chunk)?;
        self.is_last = chunk.len() <= SEALED;
        if !self.is_last {
            self.ahead = chunk.split_off(SEALED);
        }
        let damaged = || io::Error::new(io::ErrorKind::InvalidData, AgeError::Damaged);
        let nonce = nonce(self.number, self.is_last);
        let opened = self.key.open_in_place(nonce, Aad::empty(), &mut chunk);
        let length = opened.map_err(|_| damaged())?.len();
        if length == 0 && self.number > 0 {
            return Err(damaged());
        }
        chunk.truncate(length);
        self.chunk = chunk;
        self.given = 0;
        self.number += 1;
        Ok(())
    }
}

impl<R: Read> Read for Decryptor<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.given == self.chunk.len() && !self.is_last && !into.is_empty() {
            self.read_chunk()?;
        }
        let mut left = self.chunk.get(self.given..).unwrap_or_default();
        let length = left.read(into)?;
        self.given += length;
        Ok(length)
    }
}

/// Local files answer at once.
impl<R: Read + Unpin> AsyncRead for Decryptor<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = self.read(buffer.initialize_unfilled());
        Poll::Ready(read.map(|length| buffer.advance(length)))
    }
}
