//! Encrypted files in the format `age-encryption.org/v1`, which <https://c2sp.org/age> specifies: for keys of X25519, or for a
//! passphrase. The program `age` opens what this writes, and this opens what `age` wrote so.
//!
//! It is written here because all that the format is made of is in the tree: `ring`, the scrypt of the plugins, and the
//! curve. The crate `age` would bring the same ciphers a second time, and translations of its messages.

mod header;
mod keys;
mod stream;
mod wrap;

use std::io::{self, BufReader, Read, Write};

use self::header::Header;
use self::wrap::{FileKey, header_key, payload_key};

pub use keys::{Identity, KeyError, Recipient};
pub use stream::{Decryptor, Encryptor};

/// Length of the random bytes before the payload.
const NONCE: usize = 16;

/// For whom a file is encrypted.
#[derive(Debug, Clone)]
pub enum Lock {
    /// Whoever has the private half of one of these keys.
    Keys(Vec<Recipient>),
    /// Whoever knows the passphrase.
    Passphrase(Passphrase),
}

/// With what a file is opened.
#[derive(Debug, Clone)]
pub enum Unlock {
    /// The first of these keys that fits.
    Keys(Vec<Identity>),
    /// A passphrase.
    Passphrase(Passphrase),
}

/// A passphrase: `Debug` never shows it.
#[derive(Clone)]
pub struct Passphrase(pub String);

impl std::fmt::Debug for Passphrase {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Passphrase(***)")
    }
}

/// Why a file cannot be opened, as the end of a sentence that begins with its name.
#[derive(Debug, thiserror::Error)]
pub enum AgeError {
    /// Another program's, or an empty one.
    #[error("is not a backup: it has no age header")]
    NotAge,
    /// The form of text, which this does not read.
    #[error("is ASCII-armored, which is not supported")]
    Armored,
    /// A later version of the format.
    #[error("uses an unsupported age version: {0}")]
    Version(String),
    /// Its beginning is not what it was.
    #[error("is damaged: its header is invalid")]
    Header,
    /// It has a passphrase, and a key was given.
    #[error("is encrypted with a passphrase, not with a key")]
    NeedsPassphrase,
    /// It is for keys, and a passphrase was given.
    #[error("is encrypted with a key, not with a passphrase")]
    NeedsKey,
    /// The passphrase is not the one.
    #[error("cannot be decrypted: the passphrase is wrong")]
    WrongPassphrase,
    /// None of the keys fits.
    #[error("cannot be decrypted: it was not encrypted for this key")]
    WrongKey,
    /// Its content is not what it was.
    #[error("is damaged or truncated")]
    Damaged,
    /// It holds something else than an archive.
    #[error("is an age file, but does not contain a chain backup")]
    NoArchive,
    /// The machine has no random bytes, or not enough memory for the passphrase.
    #[error("cannot be encrypted or decrypted on this computer: {0}")]
    Machine(String),
    /// It cannot be read or written.
    #[error("cannot be read or written")]
    File(#[source] io::Error),
}

/// What a [`Decryptor`] finds out comes as an error of reading.
impl From<io::Error> for AgeError {
    fn from(fault: io::Error) -> Self {
        fault.downcast::<Self>().unwrap_or_else(Self::File)
    }
}

/// Begins an encrypted file in `out`. What is written to the result is its content; [`Encryptor::finish`] ends it.
///
/// # Errors
/// The machine has no random bytes, or `out` cannot be written.
pub fn encrypt<W: Write>(mut out: W, lock: &Lock) -> Result<Encryptor<W>, AgeError> {
    let file_key: FileKey = random()?;
    let stanzas = match lock {
        Lock::Keys(recipients) => {
            let each = recipients.iter();
            each.map(|it| wrap::for_recipient(&file_key, it))
                .collect::<Result<Vec<_>, _>>()?
        }
        Lock::Passphrase(Passphrase(text)) => vec![wrap::for_passphrase(&file_key, text)?],
    };
    let nonce: [u8; NONCE] = random()?;
    out.write_all(&header::write(&stanzas, &header_key(&file_key)?))?;
    out.write_all(&nonce)?;
    Encryptor::new(out, &payload_key(&file_key, &nonce)?)
}

/// Opens an encrypted file. What is read from the result is its content; a part that was changed is an error, and so is
/// a missing end, when it is reached.
///
/// # Errors
/// It is no such file, or what was given does not open it.
pub fn decrypt<R: Read>(from: R, unlock: &Unlock) -> Result<Decryptor<BufReader<R>>, AgeError> {
    let mut from = BufReader::with_capacity(128 * 1024, from);
    let header = Header::read(&mut from)?;
    let file_key = wrap::unwrap(&header.stanzas, unlock)?;
    header.verify(&header_key(&file_key)?)?;
    let mut nonce = [0; NONCE];
    from.read_exact(&mut nonce).map_err(cut_off)?;
    Decryptor::new(from, &payload_key(&file_key, &nonce)?)
}

fn cut_off(fault: io::Error) -> AgeError {
    match fault.kind() {
        io::ErrorKind::UnexpectedEof => AgeError::Damaged,
        _ => AgeError::File(fault),
    }
}

fn random<const LENGTH: usize>() -> Result<[u8; LENGTH], AgeError> {
    let mut bytes = [0; LENGTH];
    getrandom::fill(&mut bytes).map_err(|fault| AgeError::Machine(fault.to_string()))?;
    Ok(bytes)
}

#[cfg(test)]
mod tests;
