//! Generates the keys that `plugin.yaml` declares.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use chain_plugin_sdk::{CallContext, Item};
use k256::elliptic_curve::sec1::ToSec1Point as _;
use minijinja::Value;
use plugin_entropy::{EntropyError, draw};
use serde::Deserialize;
use serde_json::Value as Json;

use crate::Failure;
use crate::variables::Variables;

const PASSWORD_CHARACTERS: &[u8; 62] =
    b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

/// Maps the name of each key pair to its public key in hexadecimal.
pub type PublicKeys = BTreeMap<String, String>;

/// A private key or password as declared in `plugin.yaml`. The host has already filled in the default settings.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Key {
    #[serde(rename = "type")]
    algorithm: Algorithm,
    /// The number of characters of a password, or the number of random bytes.
    length: u32,
    encoding: Encoding,
    /// The kinds of subject, such as `node`, that get this key.
    kinds: Vec<String>,
    /// The name of a secret plugin option. If the user sets that option, its value is stored and no key is generated.
    pub option: Option<String>,
    /// The name of a non-secret value that is stored together with the key. Later runs cannot read the key itself, so they read this value
    /// to check that the key exists.
    public_item: String,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Algorithm {
    Random,
    Password,
    Secp256k1,
    Ed25519,
    P256,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Encoding {
    Hex,
    Base64,
    Raw,
    Pem,
}

impl Algorithm {
    /// Returns the DER bytes that precede the 32-byte private key in PKCS #8 format (RFC 5915 and RFC 8410). Returns `None` for passwords
    /// and random bytes.
    fn pkcs8_prefix(self) -> Option<&'static str> {
        match self {
            Self::Random | Self::Password => None,
            Self::Secp256k1 => {
                Some("303e020100301006072a8648ce3d020106052b8104000a042730250201010420")
            }
            Self::Ed25519 => Some("302e020100300506032b657004220420"),
            Self::P256 => {
                Some("3041020100301306072a8648ce3d020106082a8648ce3d030107042730250201010420")
            }
        }
    }

    /// Returns None if `private` is not a valid private key of the curve.
    fn public_key(self, private: &[u8; 32]) -> Option<String> {
        Some(match self {
            Self::Random | Self::Password => return None,
            Self::Secp256k1 => {
                let key = k256::SecretKey::from_slice(private).ok()?;
                hex::encode(key.public_key().to_uncompressed_point())
            }
            Self::Ed25519 => {
                let key = ed25519_dalek::SigningKey::from_bytes(private);
                hex::encode(key.verifying_key().as_bytes())
            }
            Self::P256 => {
                let key = p256::SecretKey::from_slice(private).ok()?;
                hex::encode(key.public_key().to_uncompressed_point())
            }
        })
    }
}

impl Key {
    pub fn belongs_to(&self, kind: &str) -> bool {
        self.kinds.iter().any(|own| own == kind)
    }

    fn is_pair(&self) -> bool {
        self.algorithm.pkcs8_prefix().is_some()
    }

    /// Generates a secret. Returns the encoded secret, and the non-secret value to store with it, such as the public key.
    fn generate(&self, context: &CallContext<'_>) -> Result<(Vec<u8>, String), EntropyError> {
        let mut source = |length| context.host.entropy(length);
        let (secret, public) = match self.algorithm {
            Algorithm::Random => (source(self.length), "yes".to_owned()),
            Algorithm::Password => {
                let character = |[byte]: &[u8; 1]| PASSWORD_CHARACTERS.get(usize::from(byte & 63));
                let password = (0..self.length).map(|_| draw(&mut source, character).copied());
                return Ok((password.collect::<Result<_, _>>()?, "yes".to_owned()));
            }
            curve => draw(&mut source, |private: &[u8; 32]| {
                Some((private.to_vec(), curve.public_key(private)?))
            })?,
        };
        let encoded = match self.encoding {
            Encoding::Hex => hex::encode(secret).into_bytes(),
            Encoding::Base64 => BASE64_STANDARD.encode(secret).into_bytes(),
            Encoding::Raw => secret,
            Encoding::Pem => self.pem(&secret),
        };
        Ok((encoded, public))
    }

    fn pem(&self, private: &[u8]) -> Vec<u8> {
        let prefix = self.algorithm.pkcs8_prefix().unwrap_or_default();
        let mut der = hex::decode(prefix).unwrap_or_default();
        der.extend(private);
        let mut pem = b"-----BEGIN PRIVATE KEY-----\n".to_vec();
        for line in BASE64_STANDARD.encode(der).as_bytes().chunks(64) {
            pem.extend(line);
            pem.push(b'\n');
        }
        pem.extend(b"-----END PRIVATE KEY-----\n");
        pem
    }

    /// Returns the secret that the user provided in a plugin option, if any. Removes a trailing line break, because the value may come from
    /// a file.
    fn given(&self, context: &CallContext<'_>) -> Option<Vec<u8>> {
        let option = self.option.as_ref()?;
        let options: Json = serde_json::from_str(&context.call.options).ok()?;
        let value = options.get(option)?.as_str()?;
        Some(value.trim_end_matches(['\r', '\n']).into())
    }
}

/// Generates the keys that the subject does not have yet. Returns the new values for the host to store. Also returns all public keys of the
/// subject, both old and new.
pub fn provision(
    keys: &BTreeMap<String, Key>,
    kind: &str,
    context: &CallContext<'_>,
) -> Result<(Vec<Item>, PublicKeys), Failure> {
    let (mut items, mut public_keys) = (Vec::new(), PublicKeys::new());
    for (name, key) in keys.iter().filter(|(_, key)| key.belongs_to(kind)) {
        let public = if let Some(public) = context.kept_text(&key.public_item) {
            public
        } else {
            let (secret, public) = match key.given(context) {
                Some(secret) => (secret, "yes".to_owned()),
                None => key
                    .generate(context)
                    .map_err(|error| format!("cannot generate the key {name}: {error}"))?,
            };
            items.push(item(name, secret, true));
            items.push(item(&key.public_item, public.clone().into_bytes(), false));
            public
        };
        if key.is_pair() {
            public_keys.insert(name.clone(), public);
        }
    }
    Ok((items, public_keys))
}

fn item(name: &str, bytes: Vec<u8>, secret: bool) -> Item {
    let media = match str::from_utf8(&bytes) {
        Ok(_) => "text/plain",
        Err(_) => "application/octet-stream",
    };
    Item {
        name: name.to_owned(),
        bytes,
        secret,
        media: media.to_owned(),
    }
}

/// Returns the stored public keys that are available to the current subject, such as a node.
pub fn public_keys(
    keys: &BTreeMap<String, Key>,
    variables: &Variables,
    context: &CallContext<'_>,
) -> PublicKeys {
    let pairs = keys.iter().filter(|(_, key)| key.is_pair());
    pairs
        .filter_map(|(name, key)| {
            let owner = variables.owner(key, &context.call.subject)?;
            let reference = context.own_of(owner, &key.public_item);
            let public = String::from_utf8(context.host.kept(&reference)?).ok()?;
            Some((name.clone(), public))
        })
        .collect()
}

/// Reads a private key as text, or as bytes if it is not UTF-8. Returns None if the host has not loaded the key.
pub fn secret(context: &CallContext<'_>, owner: &str, name: &str) -> Option<Value> {
    let bytes = context.host.kept(&context.own_of(owner, name))?;
    Some(match String::from_utf8(bytes) {
        Ok(text) => Value::from(text),
        Err(binary) => Value::from_bytes(binary.into_bytes()),
    })
}
