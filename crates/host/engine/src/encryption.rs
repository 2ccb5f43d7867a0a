//! Encrypts and decrypts backups in the [age format](https://c2sp.org/age), with the `age` crate.
//!
//! This module adds the input limits and the error messages. The program `age` reads and writes the same files.

mod input;
mod keys;
pub mod schedules;

use std::cell::OnceCell;
use std::io::{self, BufRead, Read, Write};

use age::armor::{ArmoredWriter, Format};
use age::secrecy::{ExposeSecret as _, SecretString};
use age::stream::{StreamReader, StreamWriter};
use age::{DecryptError, EncryptError};
use age_core::format::{FileKey, Stanza};
use chain_diagnostic::Diagnose;

pub use keys::{
    Identity, KeyError, Recipient, parse_identities, parse_recipient, parse_recipients,
    temporary_key,
};

/// The scrypt work factor of new backups, as a power of two. This factor needs 256 MiB of memory, and is also used by the program `age`. We
/// avoid the crate's default, because it depends on the speed of the computer and could exceed [`MAX_WORK_FACTOR`].
const WORK_FACTOR: u8 = 18;
/// The highest accepted scrypt work factor. It needs 4 GiB of memory.
const MAX_WORK_FACTOR: u8 = 22;

/// How a backup is encrypted.
pub enum Lock {
    /// The private key of any of these recipients decrypts the backup.
    Keys(Vec<Recipient>),
    /// The passphrase decrypts the backup.
    Passphrase(SecretString),
}

/// The private keys or the passphrase that decrypt one backup.
///
/// `restore` reads a backup several times. This struct caches the decrypted file key, so that passphrase prompts, age plugins and
/// scrypt run only once.
pub struct Unlock {
    identities: Vec<Identity>,
    is_passphrase: bool,
    file_key: OnceCell<FileKey>,
}

impl Unlock {
    /// Decrypts with private keys (age identities). The first key that matches the backup is used.
    pub fn keys(identities: Vec<Identity>) -> Self {
        Self {
            identities,
            is_passphrase: false,
            file_key: OnceCell::new(),
        }
    }

    /// Uses a passphrase.
    pub fn passphrase(passphrase: SecretString) -> Self {
        // Also try the passphrase with a byte order mark (BOM) in front. Earlier releases treated the BOM of a passphrase file as part of
        // the passphrase.
        let with_mark = SecretString::from(["\u{feff}", passphrase.expose_secret()].concat());
        let identities = [passphrase, with_mark].map(|passphrase| -> Identity {
            let mut identity = age::scrypt::Identity::new(passphrase);
            identity.set_max_work_factor(MAX_WORK_FACTOR);
            Box::new(identity)
        });
        Self {
            is_passphrase: true,
            ..Self::keys(identities.into())
        }
    }
}

impl age::Identity for Unlock {
    fn unwrap_stanza(&self, stanza: &Stanza) -> Option<Result<FileKey, DecryptError>> {
        self.unwrap_stanzas(std::slice::from_ref(stanza))
    }

    fn unwrap_stanzas(&self, stanzas: &[Stanza]) -> Option<Result<FileKey, DecryptError>> {
        let file_key = if let Some(cached) = self.file_key.get() {
            cached
        } else {
            let mut results = self
                .identities
                .iter()
                .filter_map(|identity| identity.unwrap_stanzas(stanzas));
            let result = match results.next()? {
                Err(DecryptError::DecryptionFailed) if self.is_passphrase => results.next()?,
                result => result,
            };
            match result {
                Ok(file_key) => self.file_key.get_or_init(|| file_key),
                Err(error) => return Some(Err(error)),
            }
        };
        Some(Ok(FileKey::new(Box::new(*file_key.expose_secret()))))
    }
}

/// Why a backup cannot be encrypted or decrypted. Each message continues a sentence that starts with the file name.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum AgeError {
    /// The file is empty or has another format.
    #[error("is not a backup: it has no age header")]
    NotAge,
    /// The file uses a later version of the format.
    #[error("uses an unsupported age version: {0}")]
    Version(String),
    /// The header is malformed, too large, or was modified.
    #[error("is damaged: its header is invalid")]
    Header,
    /// The file needs a passphrase, but a key was given.
    #[error("is encrypted with a passphrase, not with a key")]
    NeedsPassphrase,
    /// The file needs a key, but a passphrase was given.
    #[error("is encrypted with a key, not with a passphrase")]
    NeedsKey,
    /// The passphrase does not decrypt the file.
    #[error("cannot be decrypted: the passphrase is wrong")]
    WrongPassphrase,
    /// No identity matches the file.
    #[error("cannot be decrypted: it was not encrypted for this key")]
    WrongKey,
    /// An encrypted identity could not be decrypted.
    #[error("cannot be decrypted: the passphrase of the private key is wrong or was not entered")]
    WrongKeyPassphrase,
    /// The passphrase would need too much memory and time.
    #[error(
        "cannot be decrypted: the scrypt work factor is too high (2^{0}; the limit is 2^{MAX_WORK_FACTOR})"
    )]
    WorkFactor(u8),
    /// The content is incomplete or was modified.
    #[error("is damaged or truncated")]
    Damaged,
    /// The content is not a backup archive.
    #[error("is an age file, but does not contain a chain backup")]
    NoArchive,
    /// Encryption failed, usually in an age plugin.
    #[error("cannot be encrypted: {0}")]
    Encrypt(EncryptError),
    /// An age plugin failed.
    #[error("cannot be decrypted: {0}")]
    Plugin(DecryptError),
    /// The file cannot be read or written.
    #[error("cannot be read or written")]
    File(#[source] io::Error),
}

/// Converts a read error into `Damaged` or `File`. This is needed because the decoders report invalid file content as an I/O error.
impl From<io::Error> for AgeError {
    fn from(error: io::Error) -> Self {
        use io::ErrorKind::{InvalidData, InvalidInput, UnexpectedEof};
        match error.kind() {
            InvalidData | InvalidInput | UnexpectedEof => Self::Damaged,
            _ => Self::File(error),
        }
    }
}

/// Encrypts what is written to it. The file is invalid until [`finish`](Self::finish) is called.
pub struct Encryptor<W>(StreamWriter<ArmoredWriter<W>>);

impl<W: Write> Encryptor<W> {
    /// Writes the last chunk and returns the output.
    pub fn finish(self) -> io::Result<W> {
        self.0.finish()?.finish()
    }
}

impl<W: Write> Write for Encryptor<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// A reader that yields the decrypted content. Reading fails if the file was modified or truncated.
pub type Decryptor<'a> = StreamReader<Box<dyn BufRead + 'a>>;

/// Starts an encrypted file in `output`, as ASCII text if `armor` is true. Fails if an age plugin fails, the recipients cannot be
/// combined, or `output` cannot be written.
pub fn encrypt<W: Write>(output: W, lock: &Lock, armor: bool) -> Result<Encryptor<W>, AgeError> {
    let encryptor = match lock {
        Lock::Keys(recipients) => {
            age::Encryptor::with_recipients(recipients.iter().map(AsRef::as_ref))
        }
        Lock::Passphrase(passphrase) => {
            let mut recipient = age::scrypt::Recipient::new(passphrase.clone());
            recipient.set_work_factor(WORK_FACTOR);
            age::Encryptor::with_recipients(std::iter::once(&recipient as &dyn age::Recipient))
        }
    };
    let encryptor = encryptor.map_err(AgeError::Encrypt)?;
    let format = if armor {
        Format::AsciiArmor
    } else {
        Format::Binary
    };
    ArmoredWriter::wrap_output(output, format)
        .and_then(|output| encryptor.wrap_output(output))
        .map(Encryptor)
        .map_err(AgeError::File)
}

/// Opens a binary or ASCII-armored file. Fails if the header is invalid, or if `unlock` does not decrypt the file.
pub fn decrypt<'a>(file: impl Read + 'a, unlock: &Unlock) -> Result<Decryptor<'a>, AgeError> {
    let decryptor = match age::Decryptor::new_buffered(input::open(file)?) {
        Ok(decryptor) => decryptor,
        Err(DecryptError::Io(error)) => return Err(error.into()),
        Err(_) => return Err(AgeError::Header),
    };
    match (decryptor.is_scrypt(), unlock.is_passphrase) {
        (true, false) => return Err(AgeError::NeedsPassphrase),
        (false, true) => return Err(AgeError::NeedsKey),
        _ => {}
    }
    let content = decryptor.decrypt(std::iter::once(unlock as &dyn age::Identity));
    content.map_err(|error| match error {
        DecryptError::DecryptionFailed if unlock.is_passphrase => AgeError::WrongPassphrase,
        DecryptError::NoMatchingKeys => AgeError::WrongKey,
        DecryptError::KeyDecryptionFailed => AgeError::WrongKeyPassphrase,
        DecryptError::ExcessiveWork { required, .. } => AgeError::WorkFactor(required),
        DecryptError::Plugin(_) | DecryptError::PluginResolve(_) | DecryptError::Io(_) => {
            AgeError::Plugin(error)
        }
        _ => AgeError::Header,
    })
}

#[cfg(test)]
#[cfg(unix)]
mod interop;
#[cfg(test)]
mod tests;
