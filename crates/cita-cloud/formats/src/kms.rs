//! The KMS password, and the encryption of the private keys in `kms.db`.
//!
//! The `sm` family uses SM3, and SM4 in CFB mode with 128-bit feedback. The `eth` family uses Keccak-256 and AES-128 in counter mode,
//! and derives the key with `BLAKE2b` in v4.0.0.
//!
//! The key and the initialization vector depend only on the password, and the ciphertext is not authenticated. Decrypting with the
//! wrong generation therefore silently yields a wrong scalar, which [`Password::opens`] detects.
//! Source: `kms_sm` v4.0.0 and v5.0.0 (test vector `kms_private_key_encryption`).

use core::fmt;

use aes::Aes128;
use blake2::Blake2b512;
use sm3::{Digest, Sm3};
use sm4::Sm4;
use sm4::cipher::{KeyIvInit, StreamCipher};
use thiserror::Error;
use zeroize::Zeroizing;

use crate::account::Account;
use crate::v6::Family;

/// The salt that the KMS appends to the password before hashing.
const SALT: &str = "Matthew 5-13";

/// The group of KMS releases that reads the database. All groups use the same file format, but derive different encryption keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Generation {
    /// `kms_sm` before 2021-05-06, including v4.0.0. The key is the SM3 hash of the password.
    V4,
    /// `kms_sm` v5.0.0 to v6.4.x. The key is the stored password hash itself.
    V5,
}

/// The reason why a password is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum PasswordError {
    /// The password is empty after trailing whitespace is removed.
    #[error("the KMS password is empty")]
    Empty,
    /// The password starts with whitespace.
    #[error(
        "the KMS password begins with whitespace, which the KMS rejects as a password mismatch"
    )]
    LeadingWhitespace,
}

/// A KMS password. It is zeroized on drop and redacted in `Debug` output.
#[derive(Clone, PartialEq, Eq)]
pub struct Password(Zeroizing<String>);

impl Password {
    /// Parses a password from a key file or an option.
    ///
    /// Like the KMS, this function removes trailing whitespace, because a file written with `echo` ends in a newline.
    ///
    /// Fails if the password is empty or starts with whitespace. The KMS keeps leading whitespace, so a user who later typed the password
    /// without that whitespace would be rejected.
    pub fn parse(text: &str) -> Result<Self, PasswordError> {
        let password = text.trim_end();
        if password.is_empty() {
            return Err(PasswordError::Empty);
        }
        if password.starts_with(char::is_whitespace) {
            return Err(PasswordError::LeadingWhitespace);
        }
        Ok(Self(Zeroizing::new(password.to_owned())))
    }

    /// Returns the password, without a newline, as the content of the KMS's `key_file`.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the value of the `config.password` column: the SM3 hash of the password and the salt.
    #[must_use]
    pub fn stored_hash(&self) -> [u8; 32] {
        Sm3::new()
            .chain_update(self.0.as_bytes())
            .chain_update(SALT)
            .finalize()
            .into()
    }

    /// Encrypts a private scalar for the `account.privkey` column.
    #[must_use]
    pub fn encrypt(&self, generation: Generation, private: &[u8; 32]) -> [u8; 32] {
        let [key, iv] = halves(&self.derived(generation));
        let mut bytes = *private;
        cfb_mode::Encryptor::<Sm4>::new(&key.into(), &iv.into()).encrypt(&mut bytes);
        bytes
    }

    /// Decrypts the private scalar in an `account.privkey` column.
    #[must_use]
    pub fn decrypt(&self, generation: Generation, encrypted: &[u8; 32]) -> Zeroizing<[u8; 32]> {
        let [key, iv] = halves(&self.derived(generation));
        let mut bytes = Zeroizing::new(*encrypted);
        cfb_mode::Decryptor::<Sm4>::new(&key.into(), &iv.into()).decrypt(bytes.as_mut_slice());
        bytes
    }

    /// Like [`stored_hash`](Self::stored_hash), for either crypto family.
    #[must_use]
    pub fn stored_hash_of(&self, family: Family) -> [u8; 32] {
        let salted = Zeroizing::new([self.0.as_str(), SALT].concat());
        family.hash(salted.as_bytes())
    }

    /// Like [`encrypt`](Self::encrypt), for either crypto family.
    #[must_use]
    pub fn encrypt_of(
        &self,
        family: Family,
        generation: Generation,
        private: &[u8; 32],
    ) -> [u8; 32] {
        match family {
            Family::Sm => self.encrypt(generation, private),
            Family::Eth => self.aes_ctr(generation, private),
        }
    }

    /// Like [`decrypt`](Self::decrypt), for either crypto family.
    #[must_use]
    pub fn decrypt_of(
        &self,
        family: Family,
        generation: Generation,
        encrypted: &[u8; 32],
    ) -> Zeroizing<[u8; 32]> {
        match family {
            Family::Sm => self.decrypt(generation, encrypted),
            // In counter mode, decryption is the same operation as encryption.
            Family::Eth => Zeroizing::new(self.aes_ctr(generation, encrypted)),
        }
    }

    /// Applies AES-128 in counter mode, using the whole 128-bit initialization vector as the counter.
    fn aes_ctr(&self, generation: Generation, bytes: &[u8; 32]) -> [u8; 32] {
        let mut derived = Zeroizing::new([0; 32]);
        match generation {
            Generation::V4 => {
                let hash = Blake2b512::digest(self.0.as_bytes());
                for (to, from) in derived.iter_mut().zip(hash) {
                    *to = from;
                }
            }
            Generation::V5 => *derived = self.stored_hash_of(Family::Eth),
        }
        let [key, iv] = halves(&derived);
        let mut output = *bytes;
        ctr::Ctr128BE::<Aes128>::new(&key.into(), &iv.into()).apply_keystream(&mut output);
        output
    }

    /// Returns whether decrypting `encrypted` yields the private key that matches the public key (`public`). `generation` selects the KMS
    /// release whose decryption is used. CITA-Cloud's services never make this check, so they would sign with a wrong key (test vector
    /// `kms_cross_generation`).
    #[must_use]
    pub fn opens(&self, generation: Generation, encrypted: &[u8; 32], public: &[u8; 64]) -> bool {
        Account::from_private(&self.decrypt(generation, encrypted))
            .is_ok_and(|account| account.public() == public)
    }

    /// Derives the SM4 key and the initialization vector, 16 bytes each.
    fn derived(&self, generation: Generation) -> Zeroizing<[u8; 32]> {
        Zeroizing::new(match generation {
            Generation::V4 => Sm3::digest(self.0.as_bytes()).into(),
            Generation::V5 => self.stored_hash(),
        })
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password([redacted])")
    }
}

fn halves(whole: &[u8; 32]) -> [[u8; 16]; 2] {
    let mut halves = [[0; 16]; 2];
    for (to, from) in halves.as_flattened_mut().iter_mut().zip(whole) {
        *to = *from;
    }
    halves
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{bytes, cases, text};

    /// Creates a password without validation. The test vectors include an empty password, which [`Password::parse`] rejects.
    fn unchecked(password: &str) -> Password {
        Password(Zeroizing::new(password.to_owned()))
    }

    #[test]
    fn vector_kms_private_key_encryption() {
        let mut tested = 0;
        for case in cases("kms_private_key_encryption") {
            let family: Family = text(&case, "family").parse().unwrap();
            let generation = match text(&case, "generation") {
                "v4" => Generation::V4,
                "v5" => Generation::V5,
                other => panic!("unknown generation {other}"),
            };
            let password = unchecked(text(&case, "password_utf8"));
            let plain: [u8; 32] = bytes(&case, "plain_private_key");
            let encrypted: [u8; 32] = bytes(&case, "account.privkey");
            assert_eq!(password.encrypt_of(family, generation, &plain), encrypted);
            assert_eq!(*password.decrypt_of(family, generation, &encrypted), plain);
            assert_eq!(
                password.stored_hash_of(family),
                bytes(&case, "config.password")
            );
            if family == Family::Eth {
                continue;
            }
            let derived = password.derived(generation);
            assert_eq!(*derived, bytes(&case, "kdf_output_32"));
            assert_eq!(derived[..16], bytes::<16>(&case, "cipher_key"));
            assert_eq!(derived[16..], bytes::<16>(&case, "cipher_iv"));
            assert_eq!(password.encrypt(generation, &plain), encrypted);
            assert_eq!(*password.decrypt(generation, &encrypted), plain);
            assert_eq!(password.stored_hash(), bytes(&case, "config.password"));
            tested += 1;
        }
        assert_eq!(tested, 10);
    }

    #[test]
    fn vector_kms_cross_generation_is_noticed() {
        let account = Account::from_private(&[7; 32]).unwrap();
        let password = Password::parse("123456").unwrap();
        for (made, opened) in [
            (Generation::V4, Generation::V5),
            (Generation::V5, Generation::V4),
        ] {
            let encrypted = password.encrypt(made, account.private());
            assert!(password.opens(made, &encrypted, account.public()));
            assert!(!password.opens(opened, &encrypted, account.public()));
        }
    }

    #[test]
    fn white_space_at_the_end_is_removed() {
        for written in ["123456", "123456\n", "123456 \t\r\n\u{3000}"] {
            assert_eq!(Password::parse(written).unwrap().as_str(), "123456");
        }
        assert_eq!(Password::parse("pass wörd").unwrap().as_str(), "pass wörd");
    }

    #[test]
    fn white_space_at_the_beginning_is_refused() {
        let error = Password::parse(" 123456").unwrap_err();
        assert_eq!(error, PasswordError::LeadingWhitespace);
        assert!(error.to_string().contains("begins with whitespace"));
    }

    #[test]
    fn nothing_but_white_space_is_empty() {
        for written in ["", "\n", " \t\n"] {
            assert_eq!(Password::parse(written), Err(PasswordError::Empty));
        }
    }

    #[test]
    fn debug_hides_the_password() {
        let shown = format!("{:?}", Password::parse("123456").unwrap());
        assert_eq!(shown, "Password([redacted])");
    }
}
