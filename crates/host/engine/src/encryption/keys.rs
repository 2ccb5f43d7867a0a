//! Parses recipients (public keys) and identities (private keys) of age, SSH and age plugins.

#![allow(
    deprecated,
    reason = "the crate deprecates X25519 and SSH recipients because they are not post-quantum, but users have them"
)]

use std::io::Cursor;

use age::armor::ArmoredReader;
use age::plugin::{self, IdentityPluginV1, RecipientPluginV1};
use age::ssh::{self, ParseRecipientKeyError, UnsupportedKey};
use age::{Callbacks, DecryptError, encrypted, pq, x25519};
use age_core::format::{FileKey, Stanza};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use chain_diagnostic::Diagnose;
use chain_model::spec::schedule::{PUBLISHED_HINT, PUBLISHED_REASON, PUBLISHED_RECIPIENT};
use ring::agreement::{EphemeralPrivateKey, UnparsedPublicKey, X25519, agree_ephemeral};
use sha2::{Digest as _, Sha256};

use super::MAX_WORK_FACTOR;
use super::input::{ARMOR, MAGIC};

/// A public key that a backup is encrypted for.
pub type Recipient = Box<dyn age::Recipient>;

/// A private key that decrypts a backup.
pub type Identity = Box<dyn age::Identity>;

const PUBLIC_KEY_HINT: &str =
    "a public key starts with age1 (from age-keygen or a plugin), ssh-ed25519 or ssh-rsa";

/// Why a key cannot be used. No message quotes a private key or the content of a file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Diagnose)]
pub enum KeyError {
    /// An argument is not a public key.
    #[error("`{0}` is not an age public key")]
    #[hint(PUBLIC_KEY_HINT)]
    Recipient(String),
    /// A line of a file is not a public key.
    #[error("line {0} is not an age public key")]
    #[hint(PUBLIC_KEY_HINT)]
    RecipientLine(usize),
    /// A private key was given instead of a public key.
    #[error("expected a public key, but got a private key")]
    #[hint(
        "use the .pub file of an SSH key; to print the public key of an age key, run: age-keygen -y FILE"
    )]
    Private,
    /// The private key of this public key is no secret.
    #[error("{PUBLISHED_REASON}")]
    #[hint(PUBLISHED_HINT)]
    Published,
    /// A line of a file is not a private key.
    #[error(
        "line {0} is not an age private key: expected the prefix AGE-SECRET-KEY- or AGE-PLUGIN-, or an SSH private key"
    )]
    Identity(usize),
    /// An identity file is an age file, but is damaged or has no passphrase.
    #[error("the file is encrypted, but is not an identity file with a passphrase")]
    EncryptedIdentity,
    /// An SSH key has a type or size that age does not support.
    #[error("unsupported SSH key: use an Ed25519 key, or an RSA key with 2048 to 8192 bits")]
    SshType,
    /// An SSH private key is damaged, or has a format or cipher that age does not support.
    #[error("invalid or unsupported SSH private key")]
    #[hint("to convert a key to the OpenSSH format, run: ssh-keygen -p -f FILE")]
    SshFormat,
    /// The program for a plugin key is not installed.
    #[error("this key needs the program age-plugin-{0}, which is not in PATH")]
    MissingPlugin(String),
}

/// Parses a public key. A plugin uses `prompts` to interact with the user during encryption.
pub fn parse_recipient(text: &str, prompts: &impl Callbacks) -> Result<Recipient, KeyError> {
    let uppercase = text.to_ascii_uppercase();
    let private_markers = ["AGE-SECRET-KEY-", "AGE-PLUGIN-", "PRIVATE KEY-----"];
    if private_markers.iter().any(|mark| uppercase.contains(mark)) {
        return Err(KeyError::Private);
    }
    let invalid = || KeyError::Recipient(text.to_owned());
    if !uppercase.starts_with("AGE1") {
        return match text.parse::<ssh::Recipient>() {
            Ok(recipient) => Ok(Box::new(recipient)),
            Err(ParseRecipientKeyError::Invalid(_)) => Err(invalid()),
            Err(_) => Err(KeyError::SshType),
        };
    }
    let key = text.to_ascii_lowercase();
    if key == PUBLISHED_RECIPIENT {
        return Err(KeyError::Published);
    }
    if let Ok(recipient) = key.parse::<x25519::Recipient>() {
        if is_low_order(&key) {
            return Err(invalid());
        }
        return Ok(Box::new(recipient));
    }
    if let Ok(recipient) = key.parse::<pq::Recipient>() {
        return Ok(Box::new(recipient));
    }
    let recipient: plugin::Recipient = key.parse().map_err(|_| invalid())?;
    let name = recipient.plugin().to_owned();
    match RecipientPluginV1::new(&name, &[recipient], &[], prompts.clone()) {
        Ok(plugin) => Ok(Box::new(plugin)),
        Err(_) => Err(KeyError::MissingPlugin(name)),
    }
}

/// Returns whether an X25519 public key is a low-order point, which yields an all-zero shared secret. The `age` crate panics when it
/// encrypts for such a key.
fn is_low_order(recipient: &str) -> bool {
    let point = age_core::primitives::bech32_decode(
        recipient,
        |_| (),
        |_| Ok(()),
        |_, bytes| Ok(bytes.collect::<Vec<u8>>()),
    );
    let point = UnparsedPublicKey::new(&X25519, point.unwrap_or_default());
    EphemeralPrivateKey::generate(&X25519, &ring::rand::SystemRandom::new())
        .is_ok_and(|secret| agree_ephemeral(secret, &point, |_| ()).is_err())
}

/// Parses a recipients file, which has one public key per line.
pub fn parse_recipients(text: &str, prompts: &impl Callbacks) -> Result<Vec<Recipient>, KeyError> {
    let parse = |(number, line)| {
        parse_recipient(line, prompts).map_err(|error| match error {
            KeyError::Recipient(_) => KeyError::RecipientLine(number),
            other => other,
        })
    };
    key_lines(text).map(parse).collect()
}

/// Parses a file of private keys (an identity file). The file holds either an SSH private key, or one age or plugin identity per
/// line. If the file is encrypted, `prompts` later asks the user for the passphrase. The prompt refers to the file by `name`.
pub fn parse_identities(
    content: &[u8],
    name: &str,
    prompts: &impl Callbacks,
) -> Result<Vec<Identity>, KeyError> {
    let content_start = content.trim_ascii_start();
    if content_start.starts_with(MAGIC) || content_start.starts_with(ARMOR) {
        let file = ArmoredReader::new(Cursor::new(content_start.to_vec()));
        let (name, limit) = (Some(name.to_owned()), Some(MAX_WORK_FACTOR));
        return match encrypted::Identity::from_buffer(file, name, prompts.clone(), limit) {
            Ok(Some(identity)) => Ok(vec![Box::new(identity)]),
            _ => Err(KeyError::EncryptedIdentity),
        };
    }
    if content_start.starts_with(b"-----BEGIN") {
        return Ok(vec![parse_ssh_identity(content_start, name, prompts)?]);
    }
    let parse = |(number, line): (usize, &str)| -> Result<Identity, KeyError> {
        let key = line.to_ascii_uppercase();
        if let Ok(identity) = key.parse::<x25519::Identity>() {
            return Ok(Box::new(identity));
        }
        if let Ok(identity) = key.parse::<pq::Identity>() {
            return Ok(Box::new(identity));
        }
        let identity: plugin::Identity = key.parse().map_err(|_| KeyError::Identity(number))?;
        let plugin_name = identity.plugin().to_owned();
        match IdentityPluginV1::new(&plugin_name, &[identity], prompts.clone()) {
            Ok(plugin) => Ok(Box::new(plugin)),
            Err(_) => Err(KeyError::MissingPlugin(plugin_name)),
        }
    };
    let text = String::from_utf8_lossy(content);
    key_lines(&text).map(parse).collect()
}

/// The lines that are neither empty nor comments, with their numbers.
fn key_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = (1..).zip(text.lines().map(str::trim));
    lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
}

fn parse_ssh_identity(
    pem: &[u8],
    name: &str,
    prompts: &impl Callbacks,
) -> Result<Identity, KeyError> {
    let identity = ssh::Identity::from_buffer(pem, None).map_err(|_| KeyError::SshFormat)?;
    match &identity {
        ssh::Identity::Unencrypted(_) => Ok(Box::new(identity)),
        ssh::Identity::Encrypted(key) => {
            let recipient = ssh::Recipient::try_from(identity.clone());
            let (ssh::Recipient::SshRsa(public, _) | ssh::Recipient::SshEd25519(public, _)) =
                recipient.map_err(|_| KeyError::SshType)?;
            let digest = Sha256::digest(public);
            let key = key.clone();
            let question = format!("Passphrase for the SSH key {name}");
            let prompts = prompts.clone();
            Ok(Box::new(EncryptedSshKey {
                fingerprint: STANDARD_NO_PAD.encode(digest.get(..4).unwrap_or_default()),
                decrypt: move || {
                    let passphrase = prompts.request_passphrase(&question);
                    let passphrase = passphrase.ok_or(DecryptError::KeyDecryptionFailed)?;
                    let key = key.decrypt(passphrase);
                    key.map(ssh::Identity::from)
                        .map_err(|_| DecryptError::KeyDecryptionFailed)
                },
            }))
        }
        ssh::Identity::Unsupported(UnsupportedKey::Hardware(_) | UnsupportedKey::Type(_)) => {
            Err(KeyError::SshType)
        }
        ssh::Identity::Unsupported(_) => Err(KeyError::SshFormat),
    }
}

/// An SSH private key that is protected by a passphrase. Like the `age` program, this type asks for the passphrase only if the
/// backup was encrypted for this key. The `age` crate's own type would ask once for every recipient of the backup.
struct EncryptedSshKey<F> {
    /// The key's fingerprint. An age header has one entry (stanza) per recipient, and an entry for this key has the fingerprint as
    /// its first argument.
    fingerprint: String,
    decrypt: F,
}

impl<F: Fn() -> Result<ssh::Identity, DecryptError>> age::Identity for EncryptedSshKey<F> {
    fn unwrap_stanza(&self, stanza: &Stanza) -> Option<Result<FileKey, DecryptError>> {
        if stanza.args.first() != Some(&self.fingerprint) {
            return None;
        }
        match (self.decrypt)() {
            Ok(identity) => identity.unwrap_stanza(stanza),
            Err(error) => Some(Err(error)),
        }
    }
}

/// Generates a key pair that exists only in memory, for a backup that nothing else will read.
pub fn temporary_key() -> (Recipient, Identity) {
    let identity = x25519::Identity::generate();
    (Box::new(identity.to_public()), Box::new(identity))
}
