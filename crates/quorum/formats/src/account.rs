//! A node's account: a key that the genesis block funds, and the password of its keystore file.
//!
//! The client unlocks the account at startup with `--password <file>`, which has one password per line. An empty file means an empty
//! password, which qubernetes always uses.

use core::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use thiserror::Error;
use zeroize::Zeroizing;

use crate::address::Address;
use crate::entropy::{EntropyError, EntropySource, draw};
use crate::key_pair::{InvalidPrivateKey, KeyPair};

/// The account of a node, or of a member that only sends transactions.
#[derive(Debug)]
pub struct Account(KeyPair);

impl Account {
    /// Generates a random account. Reads 32 bytes from `entropy`, and repeats until the bytes are a valid private key.
    ///
    /// Fails if `entropy` returns the wrong number of bytes or never yields a valid key.
    pub fn generate(entropy: &mut EntropySource<'_>) -> Result<Self, EntropyError> {
        KeyPair::generate(entropy).map(Self)
    }

    /// Creates an account from a 32-byte big-endian scalar. Fails if the scalar is zero or not below the curve order.
    pub fn from_private(scalar: &[u8; 32]) -> Result<Self, InvalidPrivateKey> {
        KeyPair::from_private(scalar).map(Self)
    }

    /// Returns the key pair, for signing or storing.
    #[must_use]
    pub const fn pair(&self) -> &KeyPair {
        &self.0
    }

    /// Returns the account's address. The genesis block funds it, and Clique uses it as the signer address.
    #[must_use]
    pub fn address(&self) -> Address {
        self.0.address()
    }
}

impl From<KeyPair> for Account {
    fn from(pair: KeyPair) -> Self {
        Self(pair)
    }
}

/// The error for a password that contains a line break.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error(
    "an account password must be a single line, because a password file has one password per line"
)]
pub struct PasswordError;

/// The password of an account. Wiped on drop and never shown by `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct Password(Zeroizing<String>);

impl Password {
    /// Returns the empty password.
    #[must_use]
    pub fn empty() -> Self {
        Self(Zeroizing::new(String::new()))
    }

    /// Creates a password from `text`. Fails if it contains a line break, where the client would truncate it.
    pub fn new(text: &str) -> Result<Self, PasswordError> {
        if text.contains(['\n', '\r']) {
            return Err(PasswordError);
        }
        Ok(Self(Zeroizing::new(text.to_owned())))
    }

    /// Generates 32 characters of `A-Za-z0-9-_` from 24 bytes of entropy. Fails if the source returns the wrong number of bytes.
    pub fn generate(entropy: &mut EntropySource<'_>) -> Result<Self, EntropyError> {
        draw(entropy, |bytes: &[u8; 24]| {
            Some(Self(Zeroizing::new(URL_SAFE_NO_PAD.encode(bytes))))
        })
    }

    /// Reads the first line of a password file, as the client does for the first account.
    #[must_use]
    pub fn parse(file: &str) -> Self {
        let line = file.lines().next().unwrap_or_default();
        Self(Zeroizing::new(line.trim_end_matches('\r').to_owned()))
    }

    /// Returns the password as bytes, for key derivation.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    /// Returns the content of `password.txt`: the password and a newline, or an empty string for the empty password.
    #[must_use]
    pub fn file(&self) -> Zeroizing<String> {
        if self.0.is_empty() {
            return Zeroizing::new(String::new());
        }
        Zeroizing::new(format!("{}\n", self.0.as_str()))
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password([redacted])")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_survives_its_file() {
        let mut drawn = |n: u32| (0..n).map(|b| u8::try_from(b).unwrap()).collect();
        let made = Password::generate(&mut drawn).unwrap();
        assert_eq!(made.as_bytes().len(), 32);
        for password in [made, Password::empty(), Password::new("a b").unwrap()] {
            assert_eq!(Password::parse(&password.file()), password);
        }
    }

    #[test]
    fn the_empty_password_is_an_empty_file() {
        assert_eq!(Password::empty().file().as_str(), "");
        assert_eq!(Password::parse("\n"), Password::empty());
    }

    #[test]
    fn the_first_line_counts() {
        assert_eq!(Password::parse("one\r\ntwo\n").as_bytes(), b"one");
        assert_eq!(Password::new("one\ntwo").err(), Some(PasswordError));
    }

    #[test]
    fn debug_hides_the_password() {
        assert!(!format!("{:?}", Password::new("secret").unwrap()).contains("secret"));
    }
}
