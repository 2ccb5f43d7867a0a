//! Removes known secret values from free text.
//!
//! A log may wrap or truncate a secret, so this module searches for short fragments of each secret. If a fragment matches, the whole word
//! around it is hidden.

use std::collections::{BTreeMap, HashSet};
use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use regex::Regex;

use super::MASK;
use crate::spec::redact::hide_url_passwords;

/// The length of the fragments to search for. Any excerpt of a secret with twice this length contains at least one whole fragment.
const FRAGMENT_LENGTH: usize = 12;
/// The minimum length of a secret to hide. A shorter secret would match almost any text.
const MIN_SECRET_LENGTH: usize = 4;
/// The maximum length of a cryptographic key, in bytes. A longer secret is treated as a file, such as a database. A file may contain
/// padding, which is not secret.
const MAX_KEY_LENGTH: usize = 256;
/// The minimum length of a word that may be an encoded key. A 128-bit key has this length in base64.
const MIN_ENCODED_LENGTH: usize = 22;

static PEM_PRIVATE_KEY: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----(?s:.*?)(-----END [A-Z0-9 ]*-----|\z)").ok()
});

/// A set of secrets to remove from text.
#[derive(Default)]
pub struct Redactor {
    /// The byte sequences to search for, grouped by their length.
    fragments: BTreeMap<usize, HashSet<Fragment>>,
}

/// A part of a secret, filled up with zeros. A large chain has hundreds of thousands of fragments, so they are stored inline.
type Fragment = [u8; FRAGMENT_LENGTH];

fn fragment_of(bytes: &[u8]) -> Fragment {
    std::array::from_fn(|index| bytes.get(index).copied().unwrap_or_default())
}

impl Redactor {
    /// Adds a secret in its raw, hex and base64 forms. For a secret in hex or PEM, also adds the decoded bytes.
    pub fn add(&mut self, secret: &[u8]) {
        if secret.trim_ascii().len() < MIN_SECRET_LENGTH {
            return;
        }
        let Ok(text) = str::from_utf8(secret) else {
            return self.add_bytes(secret);
        };
        self.add_encodings(secret);
        let text = text.trim();
        let lines = || {
            let trimmed = text.lines().map(str::trim);
            trimmed.filter(|line| !line.starts_with("-----"))
        };
        // Add the lines of a secret separately, because logs put a timestamp before each line. Skip the short lines of a file unless they
        // are single words, because they are mostly syntax.
        for line in lines() {
            let is_word = line.trim_end_matches('=').chars().all(is_word_character);
            if line.len() >= FRAGMENT_LENGTH || is_word || line == text {
                self.add_fragments(line.as_bytes(), false);
            }
        }
        let decoded = if text.starts_with("-----BEGIN") {
            STANDARD.decode(lines().collect::<String>()).ok()
        } else {
            hex::decode(text.trim_start_matches("0x")).ok()
        };
        if let Some(bytes) = decoded.filter(|bytes| bytes.len() >= FRAGMENT_LENGTH) {
            self.add_bytes(&bytes);
        }
    }

    /// Whether no secret was added.
    pub fn is_empty(&self) -> bool {
        self.fragments.is_empty()
    }

    /// Returns `text` without the secrets, PEM private keys and passwords in URLs.
    pub fn redact(&self, text: &[u8]) -> String {
        let mut hidden = vec![false; text.len()];
        for (length, fragments) in &self.fragments {
            for (start, window) in text.windows(*length).enumerate() {
                if fragments.contains(&fragment_of(window))
                    && let Some(flags) = hidden.get_mut(start..start + length)
                {
                    flags.fill(true);
                }
            }
        }
        extend_over_words(text.iter().zip(&mut hidden));
        extend_over_words(text.iter().zip(&mut hidden).rev());
        let mut visible = Vec::with_capacity(text.len());
        let mut was_hidden = false;
        for (byte, is_hidden) in text.iter().zip(hidden) {
            if !is_hidden {
                visible.push(*byte);
            } else if !was_hidden {
                visible.extend(MASK.as_bytes());
            }
            was_hidden = is_hidden;
        }
        let visible = hide_url_passwords(&String::from_utf8_lossy(&visible));
        match PEM_PRIVATE_KEY.as_ref() {
            Some(pattern) => pattern.replace_all(&visible, MASK).into_owned(),
            None => visible,
        }
    }

    fn add_bytes(&mut self, secret: &[u8]) {
        self.add_fragments(secret, secret.len() > MAX_KEY_LENGTH);
        self.add_encodings(secret);
    }

    fn add_encodings(&mut self, secret: &[u8]) {
        let is_file = secret.len() > MAX_KEY_LENGTH;
        let mut encodings = vec![hex::encode(secret), hex::encode_upper(secret)];
        // Encode the secret at each of the three base64 alignments. If the secret is part of longer data, its encoding depends on its
        // position.
        for offset in 0..3 {
            let rest = secret.get(offset..).unwrap_or_default();
            let whole_groups = rest.get(..rest.len() / 3 * 3).unwrap_or_default();
            encodings.push(STANDARD_NO_PAD.encode(whole_groups));
        }
        for encoding in encodings {
            self.add_fragments(encoding.as_bytes(), is_file);
        }
    }

    fn add_fragments(&mut self, text: &[u8], skip_padding: bool) {
        let length = text.len().min(FRAGMENT_LENGTH);
        if length < MIN_SECRET_LENGTH {
            return;
        }
        let fragments = text.chunks_exact(length).chain(text.rchunks(length).next());
        let fragments = fragments.filter(|fragment| !(skip_padding && is_padding(fragment)));
        let known = self.fragments.entry(length).or_default();
        known.extend(fragments.map(fragment_of));
    }
}

/// Shortens long runs of zeros, such as the unused part of a database page. The result is still too long to count as a key, so a
/// [`Redactor`] hides the same text for it as for the whole file.
pub(super) fn shorten_padding(secret: &[u8]) -> Vec<u8> {
    let mut shortened = Vec::new();
    for run in secret.chunk_by(|left, right| (*left == 0) == (*right == 0)) {
        let limit = match run.first() {
            Some(0) => MAX_KEY_LENGTH + 1,
            _ => run.len(),
        };
        shortened.extend(run.iter().take(limit));
    }
    shortened
}

/// Whether a fragment has fewer than five different bytes. This runs for every fragment of every key file, so it does not allocate.
fn is_padding(fragment: &[u8]) -> bool {
    let mut seen = [false; 256];
    let is_new = |byte: &&u8| {
        let flag = seen.get_mut(usize::from(**byte));
        flag.is_some_and(|flag| !std::mem::replace(flag, true))
    };
    fragment.iter().filter(is_new).nth(4).is_none()
}

/// Masks everything that could be an encoded cryptographic key: long words, and long lists of numbers such as `[1, 2, …]`. Use this for
/// messages from code that can derive new secrets. A search for the known secrets would miss the derived secrets.
pub fn mask_encoded_values(text: &str) -> String {
    static ENCODED: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let list = "([0-9a-fA-Fx]{1,4}[,: ] ?){7,}[0-9a-fA-Fx]{1,4}";
        let word = format!("[A-Za-z0-9+/_-]{{{MIN_ENCODED_LENGTH},}}");
        // Also mask any text that contains the Unicode replacement character, because such text was probably converted from binary data.
        Regex::new(&format!("{list}|{word}|(?s:.*\u{fffd}.*)")).ok()
    });
    match ENCODED.as_ref() {
        Some(pattern) => pattern.replace_all(text, MASK).into_owned(),
        None => MASK.to_owned(),
    }
}

/// Whether a character can be part of hex or base64 text.
fn is_word_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '+' | '/')
}

/// Extends each hidden range to the end of its word, so that the rest of a partly matched secret is hidden too.
fn extend_over_words<'a>(bytes: impl Iterator<Item = (&'a u8, &'a mut bool)>) {
    let mut follows_hidden = false;
    for (byte, is_hidden) in bytes {
        *is_hidden |= follows_hidden && is_word_character(char::from(*byte));
        follows_hidden = *is_hidden;
    }
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;

    fn redact(secret: &[u8], text: &str) -> String {
        let mut redactor = Redactor::default();
        redactor.add(secret);
        redactor.redact(text.as_bytes())
    }

    #[test]
    fn a_key_is_removed_in_every_encoding() {
        let key = Sha256::digest("key").to_vec();
        let in_hex = hex::encode(&key);
        let mut forms = vec![
            format!("0x{in_hex}"),
            in_hex.to_uppercase(),
            in_hex[7..40].to_owned(),
        ];
        for prefix in ["", "a", "ab"] {
            forms.push(STANDARD_NO_PAD.encode([prefix.as_bytes(), &key].concat()));
        }
        for stored in [key.clone(), format!("0x{in_hex}\n").into_bytes()] {
            for form in &forms {
                let line = format!("key={form} loaded");
                assert_eq!(redact(&stored, &line), "key=<redacted> loaded", "{form}");
            }
        }
        let mut redactor = Redactor::default();
        redactor.add(&key);
        assert_eq!(redactor.redact(&key), MASK);
    }

    #[test]
    fn the_lines_of_a_pem_key_are_removed_separately() {
        let body = STANDARD.encode([Sha256::digest("a"), Sha256::digest("b")].concat());
        let (first, last) = body.split_at(80);
        let pem = format!("-----BEGIN KEY-----\n{first}\n{last}\n-----END KEY-----\n");
        assert_eq!(
            redact(pem.as_bytes(), &format!("t1 {first}\nt2 {last}\n")),
            "t1 <redacted>\nt2 <redacted>\n"
        );
        let scalar = hex::encode(Sha256::digest("b"));
        assert_eq!(redact(pem.as_bytes(), &scalar), MASK);
    }

    #[test]
    fn passwords_are_removed_and_other_text_stays() {
        assert_eq!(redact(b"p@ss!\n", "use p@ss! now"), "use <redacted> now");
        let zero_hash = "0".repeat(64);
        let database = [vec![0xff], vec![0; 4096]].concat();
        assert_eq!(redact(&database, &zero_hash), zero_hash);
    }

    #[test]
    fn a_shortened_file_hides_the_keys_of_the_whole_file() {
        let key = Sha256::digest("key").to_vec();
        for zeros in 4096..4099 {
            let database = [vec![0xff], vec![0; zeros], key.clone(), vec![0; zeros]].concat();
            let shortened = shorten_padding(&database);
            assert_eq!(shortened.len(), 1 + 257 + 32 + 257);
            for form in [hex::encode(&key), STANDARD_NO_PAD.encode(&database)] {
                assert_eq!(redact(&shortened, &form), MASK);
            }
            let zero_hash = "0".repeat(64);
            assert_eq!(redact(&shortened, &zero_hash), zero_hash);
        }
    }

    #[test]
    fn unknown_private_keys_and_url_passwords_are_removed() {
        let text =
            "a -----BEGIN EC PRIVATE KEY-----\nxyz\n-----END EC PRIVATE KEY----- db://u:pw@host";
        assert_eq!(redact(b"", text), "a <redacted> db://u:…@host");
    }

    #[test]
    fn values_that_look_like_keys_are_masked() {
        let key = Sha256::digest("key").to_vec();
        let line = format!("3 nodes: {} {key:?} {key:02x?}", hex::encode(&key));
        assert_eq!(
            mask_encoded_values(&line),
            "3 nodes: <redacted> [<redacted>] [<redacted>]"
        );
        assert_eq!(mask_encoded_values(&String::from_utf8_lossy(&key)), MASK);
    }
}
