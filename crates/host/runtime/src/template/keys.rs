//! The cryptographic keys that `plugin.yaml` declares.

use chain_plugin_sdk::descriptor::KeptSpec;
use serde::{Deserialize, Serialize};

const DEFAULT_LENGTH: u32 = 32;
const LENGTHS: std::ops::RangeInclusive<u32> = 8..=1024;

/// The declaration of one cryptographic key or password, from the section `keys` of `plugin.yaml`.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Key {
    #[serde(rename = "type")]
    algorithm: Algorithm,
    length: Option<u32>,
    encoding: Option<Encoding>,
    #[serde(default)]
    pub kinds: Vec<String>,
    /// The name of a secret option. If the user sets that option, its value is used instead of a generated key.
    pub option: Option<String>,
    /// Whether `rotate` may replace the key.
    #[serde(default, skip_serializing)]
    replaceable: bool,
    /// The roles that may request the key.
    #[serde(default, skip_serializing)]
    share: Vec<String>,
    /// The name of the public item that is stored next to the secret key. For a key pair, that item is the public key (`NAME.pub`). For
    /// other keys, it only records that the key was created (`NAME.created`).
    #[serde(skip_deserializing)]
    public_item: String,
}

#[derive(Clone, Copy, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum Algorithm {
    Random,
    Password,
    Secp256k1,
    Ed25519,
    P256,
}

#[derive(Clone, Copy, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum Encoding {
    Hex,
    Base64,
    Raw,
    Pem,
}

impl Key {
    /// Returns the descriptor entry that lets `kubectl chain rotate` replace this key. Returns `None` if the key is not replaceable.
    pub fn rotation(&self, name: &str) -> Option<chain_plugin_sdk::rotate::Key> {
        self.replaceable
            .then(|| chain_plugin_sdk::rotate::Key::new(&[name, &self.public_item]))
    }

    fn is_pair(&self) -> bool {
        !matches!(self.algorithm, Algorithm::Random | Algorithm::Password)
    }

    pub(crate) fn is_replaceable_pair(&self) -> bool {
        self.replaceable && self.is_pair()
    }

    pub fn is_text(&self) -> bool {
        self.encoding != Some(Encoding::Raw)
    }

    /// Validates the key's declaration and applies the defaults. Returns the declarations of the two items that store the key: one secret
    /// and one public.
    pub fn complete(&mut self, name: &str, default_kind: &str) -> Result<[KeptSpec; 2], String> {
        let is_pair = self.is_pair();
        if is_pair && (self.length.is_some() || self.option.is_some()) {
            return Err("a key pair has no `length` or `option`".to_owned());
        }
        if self.algorithm == Algorithm::Password && self.encoding.is_some() {
            return Err("a password has no `encoding`".to_owned());
        }
        if *self.encoding.get_or_insert(Encoding::Hex) == Encoding::Pem && !is_pair {
            return Err("the encoding `pem` requires a key pair".to_owned());
        }
        if !LENGTHS.contains(self.length.get_or_insert(DEFAULT_LENGTH)) {
            let (least, most) = LENGTHS.into_inner();
            return Err(format!("`length` must be from {least} to {most}"));
        }
        if self.kinds.is_empty() {
            self.kinds.push(default_kind.to_owned());
        }
        self.public_item = format!("{name}.{}", if is_pair { "pub" } else { "created" });
        let public = KeptSpec {
            name: self.public_item.clone(),
            kinds: self.kinds.clone(),
            ..KeptSpec::default()
        };
        let secret = KeptSpec {
            name: name.to_owned(),
            secret: true,
            share: self.share.clone(),
            ..public.clone()
        };
        Ok([secret, public])
    }
}
