//! Remembers the secrets that this process has seen. [`hide`] removes them from every message before the message is shown.

use std::collections::HashSet;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use super::values::{Redactor, shorten_padding};

/// The minimum length of a secret to hide. A shorter secret may be an ordinary word, such as the chain's name, and hiding it would
/// break the commands in hints.
const MIN_DISTINCT_LENGTH: usize = 12;

/// The author of a message. It determines how strictly secrets are hidden.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Author {
    /// The host or a built-in plugin.
    Host,
    /// A third-party plugin. Even short secrets are hidden in its text.
    Plugin,
}

#[derive(Default)]
struct Known {
    seen: HashSet<Arc<[u8]>>,
    /// Secrets that have not yet been split into searchable fragments. The split happens on demand, because most commands print few
    /// messages.
    pending: Vec<Arc<[u8]>>,
    /// The parts of secrets that are unlikely to occur in a message by chance. They are hidden in all messages.
    distinct: Redactor,
    /// The parts that have not yet been added to `all`. Most commands never hide anything in a third-party plugin's message.
    pending_parts: Vec<String>,
    /// All parts of secrets, even short parts and ordinary words. They are hidden in messages from third-party plugins.
    all: Redactor,
}

fn known() -> MutexGuard<'static, Known> {
    static KNOWN: LazyLock<Mutex<Known>> = LazyLock::new(Mutex::default);
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Registers a secret, so that later messages hide it. The secret can be a private key, a password, or a file that contains either.
pub fn remember(secret: &[u8]) {
    let secret = Arc::<[u8]>::from(shorten_padding(secret));
    let mut known = known();
    if known.seen.insert(Arc::clone(&secret)) {
        known.pending.push(secret);
    }
}

/// Returns whether the field with this name is public, such as the address in a keystore.
fn is_public(name: &str) -> bool {
    let words = ["address", "pub", "type", "name"];
    words.iter().any(|word| name.to_lowercase().contains(word))
}

/// Returns the strings or lines of a secret file, without the public fields and certificates.
fn private_lines(secret: &str) -> Vec<String> {
    fn of_json(value: &Value) -> Vec<String> {
        match value {
            Value::Object(fields) => fields
                .iter()
                .filter(|(name, _)| !is_public(name))
                .flat_map(|(_, field)| of_json(field))
                .collect(),
            Value::Array(items) => items.iter().flat_map(of_json).collect(),
            Value::String(text) => of_lines(text),
            _ => Vec::new(),
        }
    }
    fn of_lines(text: &str) -> Vec<String> {
        let blocks = text.split("-----BEGIN CERTIFICATE-----").enumerate();
        let others = blocks.filter_map(|(index, block)| match index {
            0 => Some(block),
            _ => Some(block.split_once("-----END")?.1),
        });
        let is_private = |line: &&str| {
            let field = line.split_once(": ").or(line.split_once(" = "));
            !line.contains("-----") && field.is_none_or(|(name, _)| !is_public(name))
        };
        others
            .flat_map(str::lines)
            .filter(is_private)
            .map(str::to_owned)
            .collect()
    }
    match serde_json::from_str(secret) {
        Ok(object @ Value::Object(_)) => of_json(&object),
        _ => of_lines(secret),
    }
}

impl Known {
    fn add(&mut self, secret: &[u8]) {
        let Ok(text) = str::from_utf8(secret).map(str::trim) else {
            return self.distinct.add(secret);
        };
        let is_file = text.starts_with('{') || text.contains('\n');
        let lines = if is_file {
            private_lines(text)
        } else {
            Vec::new()
        };
        let whole = (lines.is_empty() && !text.contains('\n')).then(|| text.to_owned());
        if let Some(whole) = whole
            .as_ref()
            .filter(|whole| whole.len() >= MIN_DISTINCT_LENGTH)
        {
            self.distinct.add(whole.as_bytes());
        }
        let words = lines.iter().flat_map(|line| {
            line.split(|letter: char| !letter.is_ascii_alphanumeric() && !"+/".contains(letter))
        });
        for word in words.filter(|word| {
            word.len() >= MIN_DISTINCT_LENGTH
                && word.contains(|letter: char| letter.is_ascii_digit())
        }) {
            self.distinct.add(word.as_bytes());
        }
        self.pending_parts.extend(lines.into_iter().chain(whole));
    }

    /// Adds the pending parts to `all`, with their escaped forms, because error messages may escape quotes and backslashes.
    fn add_pending_parts(&mut self) {
        for part in std::mem::take(&mut self.pending_parts) {
            let backslashes = part.replace('\\', "\\\\");
            for form in [
                &part,
                &backslashes.replace('"', "\\\""),
                &backslashes.replace('\'', "\\'"),
                &backslashes,
            ] {
                self.all.add(form.as_bytes());
            }
        }
    }
}

/// Returns a text without the recorded secrets, private keys in PEM, and passwords in URLs.
pub fn hide(text: &str, author: Author) -> String {
    let mut known = known();
    for secret in std::mem::take(&mut known.pending) {
        known.add(&secret);
    }
    let text = known.distinct.redact(text.as_bytes());
    if author == Author::Host {
        return text;
    }
    known.add_pending_parts();
    known.all.redact(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plugin_cannot_print_any_form_of_a_secret() {
        for (secret, printed) in [
            (
                r#"{"username":"bob","password":"Sup3r-S3cret-Pass!"}"#,
                "Sup3r-S3cret-Pass!",
            ),
            ("correct horse\nbattery staple", "battery staple"),
            (r#"ab"cd\ef-gh"#, r#"ab"cd\\ef-gh"#),
        ] {
            remember(secret.as_bytes());
            assert_eq!(
                hide(&format!("bad {printed}"), Author::Plugin),
                "bad <redacted>"
            );
        }
    }

    #[test]
    fn the_public_parts_of_a_file_stay_readable() {
        let (address, cipher) = (
            "7e5f4552091a69125d5dfcb7b8c2659029395bdf",
            "a1b2c3d4e5f6a7b8c9d0a1b2c3d4e5f6",
        );
        remember(
            format!(r#"{{"address":"{address}","crypto":{{"ciphertext":"{cipher}"}}}}"#).as_bytes(),
        );
        remember(b"zq7k");
        let text = format!("{address} {cipher} zq7k");
        assert_eq!(
            hide(&text, Author::Host),
            format!("{address} <redacted> zq7k")
        );
        assert_eq!(
            hide(&text, Author::Plugin),
            format!("{address} <redacted> <redacted>")
        );
    }
}
