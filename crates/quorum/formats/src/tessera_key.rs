//! The base64-encoded X25519 keys of Tessera and Constellation.
//!
//! `tm.pub` holds the public key as 44 characters without a newline. Other nodes list this key in `privateFor`. `tm.key` is a JSON
//! object that holds the private key. The scalar multiplication clamps the key, so the 32 random bytes are stored unchanged.

use core::fmt;
use core::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use curve25519_dalek::MontgomeryPoint;
use serde::Deserialize;
use thiserror::Error;
use zeroize::Zeroizing;

use crate::entropy::{EntropyError, EntropySource, draw};

/// An error from parsing a key.
#[derive(Debug, Error)]
pub enum TesseraKeyError {
    /// The public key is not 32 bytes of base64.
    #[error("invalid privacy manager public key {0:?}: expected 44 base64 characters")]
    Public(String),
    /// The text is not the JSON of a key file. The error omits the text, because it is secret.
    #[error("the key file is not an unlocked privacy manager key")]
    Json(#[source] serde_json::Error),
    /// The type of the key file is not supported.
    #[error("the key file has type {0:?}, expected unlocked")]
    Type(String),
    /// The private key is not 32 bytes of base64.
    #[error("the private key in the key file is not 32 bytes of base64")]
    Private,
}

/// A public key. `Display` gives 44 characters of base64, the exact content of `tm.pub`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TesseraPublicKey([u8; 32]);

/// A key pair. The private key is wiped on drop and never shown by `Debug`.
pub struct TesseraKey {
    private: Zeroizing<[u8; 32]>,
    public: TesseraPublicKey,
}

#[derive(Deserialize)]
struct KeyFile {
    #[serde(rename = "type")]
    kind: String,
    data: KeyData,
}

#[derive(Deserialize)]
struct KeyData {
    #[serde(default)]
    bytes: String,
}

impl TesseraPublicKey {
    /// Creates a public key from its 32 bytes.
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Returns the 32 bytes of the key.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl FromStr for TesseraPublicKey {
    type Err = TesseraKeyError;

    /// Reads base64 with its padding; surrounding white space is ignored.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut key = [0; 32];
        match STANDARD.decode_slice(text.trim(), &mut key) {
            Ok(32) => Ok(Self(key)),
            _ => Err(TesseraKeyError::Public(text.to_owned())),
        }
    }
}

impl fmt::Display for TesseraPublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&STANDARD.encode(self.0))
    }
}

impl TesseraKey {
    /// Generates a key pair from 32 bytes of entropy. Fails if the source returns the wrong number of bytes.
    pub fn generate(entropy: &mut EntropySource<'_>) -> Result<Self, EntropyError> {
        draw(entropy, |private| Some(Self::from_private(private)))
    }

    /// Creates a key pair from a private key. Any 32 bytes are valid.
    #[must_use]
    pub fn from_private(private: &[u8; 32]) -> Self {
        let public = MontgomeryPoint::mul_base_clamped(*private);
        Self {
            private: Zeroizing::new(*private),
            public: TesseraPublicKey(public.to_bytes()),
        }
    }

    /// Parses an unlocked `tm.key` with any JSON formatting. Fails if the file is locked, has another type, or holds no valid key.
    pub fn parse(file: &str) -> Result<Self, TesseraKeyError> {
        let file: KeyFile = serde_json::from_str(file).map_err(TesseraKeyError::Json)?;
        let bytes = Zeroizing::new(file.data.bytes);
        if file.kind != "unlocked" {
            return Err(TesseraKeyError::Type(file.kind));
        }
        let mut private = Zeroizing::new([0; 32]);
        match STANDARD.decode_slice(bytes.as_bytes(), private.as_mut_slice()) {
            Ok(32) => Ok(Self::from_private(&private)),
            _ => Err(TesseraKeyError::Private),
        }
    }

    /// Returns the 32 bytes of the private key, unclamped.
    #[must_use]
    pub fn private(&self) -> &[u8; 32] {
        &self.private
    }

    /// Returns the public key.
    #[must_use]
    pub const fn public(&self) -> &TesseraPublicKey {
        &self.public
    }

    /// Returns the content of an unlocked `tm.key`: one line of JSON without a newline.
    #[must_use]
    pub fn key_file(&self) -> Zeroizing<String> {
        let bytes = Zeroizing::new(STANDARD.encode(*self.private));
        Zeroizing::new(format!(
            "{{\"data\":{{\"bytes\":\"{}\"}},\"type\":\"unlocked\"}}",
            bytes.as_str()
        ))
    }

    /// Returns the content of `tm.pub`: 44 base64 characters without a newline.
    #[must_use]
    pub fn public_file(&self) -> String {
        self.public.to_string()
    }
}

impl fmt::Debug for TesseraKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TesseraKey")
            .field("public", &self.public.to_string())
            .field("private", &"[redacted]")
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{bytes, cases, text, vector};

    #[test]
    fn vector_tessera_keys() {
        let cases = cases("tessera_keys");
        assert_eq!(cases.len(), 7);
        let layout = vector("tessera_keys");
        let layout = text(&layout, "key_file_compact");
        for case in cases {
            let key = TesseraKey::from_private(&bytes(&case, "private_hex"));
            assert_eq!(key.public_file(), text(&case, "published_public_b64"));
            let file = layout.replace("<b64 private>", text(&case, "private_b64"));
            assert_eq!(key.key_file().as_str(), file);
            assert_eq!(TesseraKey::parse(&file).unwrap().public(), key.public());
            let public: TesseraPublicKey = format!("{}\n", key.public_file()).parse().unwrap();
            assert_eq!(&public, key.public());
        }
    }

    #[test]
    fn vector_shared_key() {
        let cases = cases("tessera_keys");
        let key = |index: usize| TesseraKey::from_private(&bytes(&cases[index], "private_hex"));
        let other = MontgomeryPoint(*key(1).public().as_bytes());
        let secret = other.mul_clamped(*key(0).private()).to_bytes();
        let shared = salsa20::hsalsa::<salsa20::cipher::consts::U10>(
            &salsa20::Key::from(secret),
            &salsa20::cipher::array::Array::from([0; 16]),
        );
        assert_eq!(
            hex::encode(shared),
            text(
                &vector("tessera_keys"),
                "shared_key_node1_node2_box_beforenm_hex"
            )
        );
    }

    #[test]
    fn every_layout_is_read_and_other_files_refused() {
        let pretty = "{\n  \"type\": \"unlocked\",\n  \"data\": {\n    \"bytes\": \"Wl+xSyXVuuqzpvznOS7dOobhcn4C5auxkFRi7yLtgtA=\"\n  }\n}";
        assert!(TesseraKey::parse(pretty).is_ok());
        for (wrong, error) in [
            ("", "the key file is not an unlocked privacy manager key"),
            (
                "{\"type\":\"argon2sbox\",\"data\":{}}",
                "the key file has type \"argon2sbox\", expected unlocked",
            ),
            (
                "{\"type\":\"unlocked\",\"data\":{\"bytes\":\"AAAA\"}}",
                "the private key in the key file is not 32 bytes of base64",
            ),
        ] {
            assert_eq!(TesseraKey::parse(wrong).unwrap_err().to_string(), error);
        }
        assert!("AAAA".parse::<TesseraPublicKey>().is_err());
    }

    #[test]
    fn debug_hides_the_key() {
        let shown = format!("{:?}", TesseraKey::from_private(&[1; 32]));
        assert!(shown.contains("redacted") && !shown.contains("[1, 1"));
    }
}
