//! Keys as `age-keygen` writes them: `age1…` is public, `AGE-SECRET-KEY-1…` is private. Both are in Bech32 (BIP 173).

use std::str::FromStr;

use curve25519_dalek::constants::X25519_BASEPOINT;
use curve25519_dalek::montgomery::MontgomeryPoint;

/// A public key: files are encrypted for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recipient(pub(super) MontgomeryPoint);

/// A private key: `Debug` never shows it.
#[derive(Clone)]
pub struct Identity(pub(super) [u8; 32]);

impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Identity(***)")
    }
}

/// Why a text is no key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// Not a public key of the kind that is known here.
    #[error(
        "`{0}` is not an age public key\nhint: age-keygen prints a public key, which starts with age1"
    )]
    Recipient(String),
    /// The private half was given where the public one is wanted. It is not repeated.
    #[error(
        "expected a public key, but got a private key\nhint: to print the public key, run: age-keygen -y FILE"
    )]
    Private,
    /// Not a private key of the kind that is known here. It is not repeated, since it may be one that was mistyped.
    #[error("line {0} is not an age private key: expected the prefix AGE-SECRET-KEY-1")]
    Identity(usize),
}

impl FromStr for Recipient {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.to_ascii_uppercase().starts_with("AGE-SECRET-KEY-") {
            return Err(KeyError::Private);
        }
        let key = decode("age", text);
        key.map(|key| Self(MontgomeryPoint(key)))
            .ok_or_else(|| KeyError::Recipient(text.to_owned()))
    }
}

impl Recipient {
    /// The keys in a file: one a line, without empty lines and comments.
    ///
    /// # Errors
    /// A line is no key.
    pub fn list(text: &str) -> Result<Vec<Self>, KeyError> {
        lines(text).map(|(_, line)| line.parse()).collect()
    }
}

impl Identity {
    /// The keys in a file that `age-keygen` wrote: one a line, without empty lines and comments.
    ///
    /// # Errors
    /// A line is no key.
    pub fn list(text: &str) -> Result<Vec<Self>, KeyError> {
        let key = |(number, line): (usize, &str)| {
            let key = decode("age-secret-key-", line);
            key.map(Self).ok_or(KeyError::Identity(number))
        };
        lines(text).map(key).collect()
    }

    /// The public half.
    pub fn recipient(&self) -> Recipient {
        Recipient(X25519_BASEPOINT.mul_clamped(self.0))
    }
}

/// The lines that say something, with their numbers.
fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = text
        .lines()
        .enumerate()
        .map(|(at, line)| (at + 1, line.trim()));
    lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
}

const ALPHABET: &str = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";

/// The 32 bytes behind a prefix, if the checksum is right.
fn decode(prefix: &str, text: &str) -> Option<[u8; 32]> {
    let is_mixed = text.chars().any(|it| it.is_ascii_lowercase())
        && text.chars().any(|it| it.is_ascii_uppercase());
    let text = text.to_ascii_lowercase();
    let (found, data) = text.rsplit_once('1')?;
    if is_mixed || found != prefix {
        return None;
    }
    let fives: Vec<u8> = data
        .chars()
        .map(|it| u8::try_from(ALPHABET.find(it)?).ok())
        .collect::<Option<_>>()?;
    let high = prefix.bytes().map(|it| it >> 5);
    let low = prefix.bytes().map(|it| it & 31);
    let all = high.chain([0]).chain(low).chain(fives.iter().copied());
    if checksum(all) != 1 {
        return None;
    }
    let key = fives.get(..fives.len().checked_sub(6)?)?;
    let (mut bytes, mut bits, mut count) = (Vec::with_capacity(32), 0_u32, 0_u32);
    for five in key {
        bits = (bits << 5) | u32::from(*five);
        count += 5;
        if count >= 8 {
            count -= 8;
            bytes.push(u8::try_from((bits >> count) & 0xff).ok()?);
        }
    }
    // What is left over is shorter than a character, and zero.
    let rest = bits & ((1 << count) - 1);
    (count < 5 && rest == 0).then_some(())?;
    bytes.try_into().ok()
}

/// The checksum of Bech32: 1 for a text that has its own.
fn checksum(values: impl Iterator<Item = u8>) -> u32 {
    const GENERATOR: [u32; 5] = [
        0x3b6a_57b2,
        0x2650_8e6d,
        0x1ea1_19fa,
        0x3d42_33dd,
        0x2a14_62b3,
    ];
    values.fold(1, |sum, value| {
        let top = sum >> 25;
        let next = ((sum & 0x01ff_ffff) << 5) ^ u32::from(value);
        let chosen = GENERATOR.iter().enumerate();
        let chosen = chosen.filter(|(bit, _)| (top >> bit) & 1 == 1);
        chosen.fold(next, |sum, (_, part)| sum ^ part)
    })
}
