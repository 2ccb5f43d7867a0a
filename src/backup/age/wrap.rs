//! The key of a file, and how it is wrapped: for a key of X25519, or with one that scrypt derives from a passphrase.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use curve25519_dalek::constants::X25519_BASEPOINT;
use curve25519_dalek::montgomery::MontgomeryPoint;
use plugin_scrypt::{Params, scrypt};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Salt};

use super::header::Stanza;
use super::{AgeError, Identity, Passphrase, Recipient, Unlock, random};

/// What the content is encrypted with, by way of [`payload_key`].
pub(super) type FileKey = [u8; 16];

const FOR_KEY: &str = "X25519";
const FOR_PASSPHRASE: &str = "scrypt";
const KEY_LABEL: &str = "age-encryption.org/v1/X25519";
const PASSPHRASE_LABEL: &str = "age-encryption.org/v1/scrypt";
/// The work of a passphrase, as a power of two: about a second, and 256 MiB of memory. It is what `age` takes.
const WORK: u32 = 18;
/// The most that is done for a file: 4 GiB of memory.
const MOST_WORK: u32 = 22;

/// The key of the code over the header.
pub(super) fn header_key(file_key: &FileKey) -> Result<[u8; 32], AgeError> {
    derive(file_key, &[], b"header")
}

/// The key of the content.
pub(super) fn payload_key(file_key: &FileKey, nonce: &[u8]) -> Result<[u8; 32], AgeError> {
    derive(file_key, nonce, b"payload")
}

fn derive(secret: &[u8], salt: &[u8], label: &[u8]) -> Result<[u8; 32], AgeError> {
    let refused = |_| AgeError::Machine("key derivation failed".to_owned());
    let key = Salt::new(HKDF_SHA256, salt).extract(secret);
    let label = [label];
    let mut bytes = [0; 32];
    let expanded = key.expand(&label, HKDF_SHA256).map_err(refused)?;
    expanded.fill(&mut bytes).map_err(refused)?;
    Ok(bytes)
}

/// The cipher with a key.
pub(super) fn cipher(key: &[u8]) -> Result<LessSafeKey, AgeError> {
    let key = UnboundKey::new(&CHACHA20_POLY1305, key);
    let key = key.map_err(|_| AgeError::Machine("invalid cipher key".to_owned()))?;
    Ok(LessSafeKey::new(key))
}

/// Each wrapping key is used once, so its nonce is always the same.
fn only_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

fn seal(file_key: &FileKey, with: &[u8]) -> Result<Vec<u8>, AgeError> {
    let mut body = file_key.to_vec();
    let sealed = cipher(with)?.seal_in_place_append_tag(only_nonce(), Aad::empty(), &mut body);
    sealed.map_err(|_| AgeError::Machine("encryption failed".to_owned()))?;
    Ok(body)
}

/// The key of the file; none when it was wrapped with another key.
fn open(body: &[u8], with: &[u8]) -> Result<Option<FileKey>, AgeError> {
    let mut body = body.to_vec();
    let opened = cipher(with)?.open_in_place(only_nonce(), Aad::empty(), &mut body);
    Ok(opened.ok().and_then(|it| FileKey::try_from(&*it).ok()))
}

/// Wraps the key of a file for somebody's key.
pub(super) fn for_recipient(file_key: &FileKey, to: &Recipient) -> Result<Stanza, AgeError> {
    let once: [u8; 32] = random()?;
    let share = X25519_BASEPOINT.mul_clamped(once);
    let with = wrapping_key(&to.0.mul_clamped(once), &share, to)?;
    Ok(Stanza {
        words: vec![FOR_KEY.to_owned(), BASE64.encode(share.to_bytes())],
        body: seal(file_key, &with)?,
    })
}

fn wrapping_key(
    secret: &MontgomeryPoint,
    share: &MontgomeryPoint,
    to: &Recipient,
) -> Result<[u8; 32], AgeError> {
    // What comes out so has no secret in it: somebody chose the other half for that.
    if secret.to_bytes() == [0; 32] {
        return Err(AgeError::Header);
    }
    let salt = [share.to_bytes(), to.0.to_bytes()].concat();
    derive(&secret.to_bytes(), &salt, KEY_LABEL.as_bytes())
}

/// Wraps the key of a file with a passphrase.
pub(super) fn for_passphrase(file_key: &FileKey, passphrase: &str) -> Result<Stanza, AgeError> {
    let salt: [u8; 16] = random()?;
    Ok(Stanza {
        words: vec![
            FOR_PASSPHRASE.to_owned(),
            BASE64.encode(salt),
            WORK.to_string(),
        ],
        body: seal(file_key, &stretch(passphrase, &salt, WORK)?)?,
    })
}

fn stretch(passphrase: &str, salt: &[u8], work: u32) -> Result<[u8; 32], AgeError> {
    let refused = |fault: plugin_scrypt::ScryptError| AgeError::Machine(fault.to_string());
    let params = Params::new(1 << work, 8, 1).map_err(refused)?;
    let salt = [PASSPHRASE_LABEL.as_bytes(), salt].concat();
    let mut key = [0; 32];
    scrypt(passphrase.as_bytes(), &salt, params, &mut key).map_err(refused)?;
    Ok(key)
}

/// The key of a file, by what the user has.
pub(super) fn unwrap(stanzas: &[Stanza], unlock: &Unlock) -> Result<FileKey, AgeError> {
    let has_passphrase = stanzas.iter().any(|it| it.kind() == FOR_PASSPHRASE);
    match (stanzas, unlock) {
        // Whoever knows a passphrase may rely on it that only they could write the file.
        ([_, _, ..], _) if has_passphrase => Err(AgeError::Header),
        ([stanza], Unlock::Passphrase(Passphrase(text))) if has_passphrase => {
            by_passphrase(stanza, text)?.ok_or(AgeError::WrongPassphrase)
        }
        (_, Unlock::Passphrase(_)) => Err(AgeError::NeedsKey),
        (_, Unlock::Keys(_)) if has_passphrase => Err(AgeError::NeedsPassphrase),
        (_, Unlock::Keys(keys)) => {
            for stanza in stanzas.iter().filter(|it| it.kind() == FOR_KEY) {
                for key in keys {
                    if let Some(found) = by_key(stanza, key)? {
                        return Ok(found);
                    }
                }
            }
            Err(AgeError::WrongKey)
        }
    }
}

impl Stanza {
    fn kind(&self) -> &str {
        self.words.first().map_or("", String::as_str)
    }
}

/// A wrapped key has one length: another could be made to fit several keys.
fn check_length(body: &[u8]) -> Result<(), AgeError> {
    if body.len() == 32 {
        Ok(())
    } else {
        Err(AgeError::Header)
    }
}

fn by_key(stanza: &Stanza, key: &Identity) -> Result<Option<FileKey>, AgeError> {
    let [_, share] = stanza.words.as_slice() else {
        return Err(AgeError::Header);
    };
    let share = BASE64.decode(share).map_err(|_| AgeError::Header)?;
    let share: [u8; 32] = share.try_into().map_err(|_| AgeError::Header)?;
    check_length(&stanza.body)?;
    let share = MontgomeryPoint(share);
    let with = wrapping_key(&share.mul_clamped(key.0), &share, &key.recipient())?;
    open(&stanza.body, &with)
}

fn by_passphrase(stanza: &Stanza, passphrase: &str) -> Result<Option<FileKey>, AgeError> {
    let [_, salt, work] = stanza.words.as_slice() else {
        return Err(AgeError::Header);
    };
    let salt = BASE64.decode(salt).map_err(|_| AgeError::Header)?;
    let is_number = work.bytes().all(|it| it.is_ascii_digit()) && !work.starts_with('0');
    let work: u32 = work.parse().map_err(|_| AgeError::Header)?;
    if salt.len() != 16 || !is_number {
        return Err(AgeError::Header);
    }
    check_length(&stanza.body)?;
    if work > MOST_WORK {
        let why = format!("the scrypt work factor is too high (2^{work})");
        return Err(AgeError::Machine(why));
    }
    open(&stanza.body, &stretch(passphrase, &salt, work)?)
}
