//! The password of a kms and what it protects: the private keys in `kms.db`.
//!
//! Family sm: SM3 and SM4 in CFB mode with 128-bit feedback. Family eth: Keccak-256 and AES-128 in
//! counter mode, and `BLAKE2b` for the key of v4.0.0. The key comes from the password alone,
//! so one password always gives one key and one initial vector, and nothing authenticates the
//! result: a wrong generation decrypts to a wrong scalar without any error. [`Password::opens`]
//! notices that. Source: `kms_sm` v4.0.0 and v5.0.0 (vector
//! `kms_private_key_encryption`).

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

/// What the kms appends to the password before it hashes it.
const SALT: &str = "Matthew 5-13";

/// Which kms reads the database; the file is the same, the key that encrypts it is not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Generation {
    /// `kms_sm` before 2021-05-06, v4.0.0 among them: the key is SM3 of the password.
    V4,
    /// `kms_sm` v5.0.0 to v6.4.x: the key is the stored hash itself.
    V5,
}

/// A password that cannot be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum PasswordError {
    /// Nothing is left when white space at the end is removed.
    #[error("the KMS password is empty")]
    Empty,
    /// It begins with white space.
    #[error(
        "the KMS password begins with whitespace, which the KMS rejects as a password mismatch"
    )]
    LeadingWhitespace,
}

/// The password of a kms. Wiped on drop and never shown by `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct Password(Zeroizing<String>);

impl Password {
    /// Takes the text of a key file or an option.
    ///
    /// White space at the end is removed, as the kms does: a file made with `echo` ends in a
    /// newline. White space at the beginning is refused: the kms keeps it, so that a password that
    /// is typed elsewhere without it does not match.
    ///
    /// # Errors
    /// When the password is empty or begins with white space.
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

    /// The password: what belongs in the `key_file` of the kms, without newline.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The column `config.password`: SM3 of the password and the salt.
    #[must_use]
    pub fn stored_hash(&self) -> [u8; 32] {
        Sm3::new()
            .chain_update(self.0.as_bytes())
            .chain_update(SALT)
            .finalize()
            .into()
    }

    /// The column `account.privkey`: the private scalar, encrypted.
    #[must_use]
    pub fn encrypt(&self, generation: Generation, private: &[u8; 32]) -> [u8; 32] {
        let [key, iv] = halves(&self.derived(generation));
        let mut bytes = *private;
        cfb_mode::Encryptor::<Sm4>::new(&key.into(), &iv.into()).encrypt(&mut bytes);
        bytes
    }

    /// The private scalar of a column `account.privkey`.
    #[must_use]
    pub fn decrypt(&self, generation: Generation, encrypted: &[u8; 32]) -> Zeroizing<[u8; 32]> {
        let [key, iv] = halves(&self.derived(generation));
        let mut bytes = Zeroizing::new(*encrypted);
        cfb_mode::Decryptor::<Sm4>::new(&key.into(), &iv.into()).decrypt(bytes.as_mut_slice());
        bytes
    }

    /// The column `config.password` of either family.
    #[must_use]
    pub fn stored_hash_of(&self, family: Family) -> [u8; 32] {
        let salted = Zeroizing::new([self.0.as_str(), SALT].concat());
        family.hash(salted.as_bytes())
    }

    /// As [`encrypt`](Self::encrypt), for either family.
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

    /// As [`decrypt`](Self::decrypt), for either family.
    #[must_use]
    pub fn decrypt_of(
        &self,
        family: Family,
        generation: Generation,
        encrypted: &[u8; 32],
    ) -> Zeroizing<[u8; 32]> {
        match family {
            Family::Sm => self.decrypt(generation, encrypted),
            // Counter mode is its own inverse.
            Family::Eth => Zeroizing::new(self.aes_ctr(generation, encrypted)),
        }
    }

    /// AES-128 in counter mode; the counter has all 128 bits of the initial vector.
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

    /// Whether an account of a `kms.db` decrypts, in this generation, to the key of its own public
    /// half. The services never check: they sign with the wrong key (vector
    /// `kms_cross_generation`).
    #[must_use]
    pub fn opens(&self, generation: Generation, encrypted: &[u8; 32], public: &[u8; 64]) -> bool {
        Account::from_private(&self.decrypt(generation, encrypted))
            .is_ok_and(|account| account.public() == public)
    }

    /// 32 bytes: the SM4 key and the initial vector.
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

    /// Also the empty password of the vectors, which [`Password::parse`] refuses.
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
