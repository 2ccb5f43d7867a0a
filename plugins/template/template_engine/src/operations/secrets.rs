//! Tracks the private keys and passwords that are used in requests to nodes, and masks these secrets in the responses.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use chain_plugin_sdk::CallContext;
use minijinja::Value;
use serde_json::Value as Json;

use crate::{Failure, TemplatePlugin, keys, stack};

/// How many forms of a secret are masked: as it is, and inside up to three JSON strings.
const MAX_NESTING: usize = 4;

/// Words in a secret value are masked only if they have at least this many bytes. Shorter words are fixed text, such as `Basic`. Every
/// generated key has at least this length.
const MIN_WORD_BYTES: usize = 8;
/// A word in a secret value is also split at punctuation, and each part with at least this many bytes is masked. Shorter parts are not
/// secret: they are names, such as `sortedmulti`.
const MIN_PART_BYTES: usize = 16;

/// Holds the template variable `secrets`. Also collects all text that templates compute from the secrets, so that it can be masked.
pub struct Secrets {
    /// Whether a request contains a secret as numbers.
    has_numbers: Cell<bool>,
    pub variable: Value,
    texts: RefCell<BTreeSet<String>>,
    /// The name of a required secret that the host could not load, if any.
    missing: Option<String>,
}

impl Secrets {
    /// Loads the private keys and passwords that the given operation lists in the plugin's descriptor.
    pub fn read(plugin: &TemplatePlugin, context: &CallContext<'_>, operation: &str) -> Self {
        let operations = plugin.bundle.descriptor.operations.iter();
        let names = operations
            .filter(|declared| declared.name == operation)
            .flat_map(|declared| &declared.secrets);
        let (mut values, mut missing) = (Vec::new(), None);
        for name in names {
            match keys::secret(context, stack::CHAIN, name) {
                Some(value) => values.push((name, value)),
                None => missing = Some(name.clone()),
            }
        }
        let texts = values.iter().filter_map(|(_, value)| value.as_str());
        Self {
            texts: RefCell::new(texts.map(str::to_owned).collect()),
            variable: Value::from_pairs(values),
            missing,
            has_numbers: Cell::default(),
        }
    }

    /// Fails if the host could not load a required secret. The error is delayed until a request is sent, so that the `quorum` hook can
    /// still list the validators.
    pub fn check(&self) -> Result<(), Failure> {
        self.missing.as_ref().map_or(Ok(()), |name| {
            Err(format!(
                "requests need the key `{name}`, but its Secret is missing or you lack permission to read it"
            ))
        })
    }

    /// Collects the text to mask: the output of each template that reads `secrets`. The argument `declared` contains the templates. The
    /// argument `evaluated` contains their output, in the same JSON structure.
    pub fn record(&self, declared: &Json, evaluated: &Json) {
        let is_secret = declared.get("$secret").is_some();
        let inner = |child| if is_secret { declared } else { child };
        match evaluated {
            Json::String(text) if is_secret => {
                let words = text.split_whitespace();
                let words = words.filter(|word| word.len() >= MIN_WORD_BYTES);
                // Also mask the long parts of each word. For a parameter such as `wpkh(KEY)`, a node's response may quote only `KEY`.
                let parts = text.split(|character: char| !character.is_alphanumeric());
                let words = words.chain(parts.filter(|part| part.len() >= MIN_PART_BYTES));
                self.texts.borrow_mut().extend(words.map(str::to_owned));
            }
            // A node can print a list of bytes in many ways, so every digit of its response is masked.
            Json::Number(_) if is_secret => self.has_numbers.set(true),
            Json::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.record(inner(declared.get(index).unwrap_or(&Json::Null)), item);
                }
            }
            Json::Object(entries) => {
                for (key, item) in entries {
                    self.record(inner(declared.get(key).unwrap_or(&Json::Null)), item);
                }
            }
            _ => {}
        }
    }

    /// Returns whether the requests use any private key or password.
    pub fn are_used(&self) -> bool {
        self.variable.is_true()
    }

    /// Masks the secrets in text from a node, which may quote the request.
    pub fn mask(&self, text: &str) -> String {
        let texts = self.texts.borrow();
        let secrets = texts.iter().filter(|secret| !secret.is_empty());
        let mut secrets: Vec<&String> = secrets.collect();
        // Replace longer secrets first, because a derived text can contain a key.
        secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
        let text = secrets.into_iter().fold(text.to_owned(), |text, secret| {
            // Each JSON document around the secret escapes it once more.
            let forms = std::iter::successors(Some(secret.clone()), |form| {
                let quoted = Json::from(form.as_str()).to_string();
                Some(quoted.strip_prefix('"')?.strip_suffix('"')?.to_owned())
            });
            forms
                .take(MAX_NESTING)
                .fold(text, |text, form| text.replace(&form, "***"))
        });
        if self.has_numbers.get() {
            text.replace(|c: char| c.is_ascii_digit(), "*")
        } else {
            text
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_secret_is_masked_as_numbers_and_inside_nested_json() {
        let secrets = Secrets {
            texts: RefCell::new(["pass\"word".to_owned()].into()),
            variable: Value::UNDEFINED,
            missing: None,
            has_numbers: Cell::default(),
        };
        assert_eq!(
            secrets.mask(r#"7: pass"word pass\"word pass\\\"word"#),
            "7: *** *** ***"
        );
        secrets.record(&json!([{"$secret": ""}]), &json!([[171, 9]]));
        assert_eq!(
            secrets.mask("invalid params: [171, 9]"),
            "invalid params: [***, *]"
        );
    }
}
