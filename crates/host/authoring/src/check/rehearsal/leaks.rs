//! Finds secrets that leak into public output, such as non-Secret objects, facts, public files and log lines.
//!
//! The check searches for the stored secrets of all plugins. It also searches for the random bytes that the checked plugin received,
//! because private keys can often be derived from these bytes. Random bytes that appear in a public item, such as a certificate's serial
//! number, do not count as a leak.

mod drawn;

use std::collections::BTreeSet;

use serde_json::Value;

use self::drawn::{Drawn, Pieces};
use super::{plugin_of, report_with_hint};
use crate::check::{Check, CheckedPlugin};
use chain_model::object::text;
use chain_render::Resolved;
use chain_render::manifest::leak::{Leak, Scanner};
use chain_render::resolve::service_key;
use chain_render::run::Outcome;
use chain_runtime::contract::{Content, Place};

const HINT: &str = "this output is not secret: declare the secret under `kept` with `secret: true`, and bind it by reference with `at.own(NAME)`";
/// How many bytes from the start of a secret to search for in log lines. A search for the whole secret could miss a leak, because the log
/// truncates long lines and removes the line breaks of a PEM key.
const LINE_BEGINNING: usize = 128;

/// Scans all public output of a run and returns the number of leaks. `seed` is the run's seed.
pub fn check(
    subject: &CheckedPlugin<'_>,
    resolved: &Resolved,
    outcome: &Outcome,
    seed: &[u8; 32],
    check: &mut Check,
) -> usize {
    let (secrets, public) = kept_items(outcome);
    let drawn = Drawn::new(&subject.descriptor().name, outcome, seed);
    let pieces = Pieces::new(&drawn, public.iter().map(|(_, _, bytes)| *bytes));
    let named = secrets.iter().map(|(name, bytes)| (name.clone(), *bytes));
    let scanner = Scanner::new(named.chain(pieces.named()));
    // A set sorts and deduplicates the findings.
    let mut found: BTreeSet<(String, String)> = BTreeSet::new();
    let mut tell = |plugin: &str, place: String, leak: Leak| {
        let message = format!("{place} contains {} ({})", leak.secret, leak.encoding);
        found.insert((plugin.to_owned(), message));
    };

    for part in &outcome.parts {
        let Some(service) = outcome.services.get(part.service) else {
            continue;
        };
        let plugin = service.plugin.name();
        for fragment in &part.rendered.fragments {
            // Skip invalid JSON. A later step reports the error when it merges the plugins' output.
            let Ok(body) = serde_json::from_str::<Value>(&fragment.body) else {
                continue;
            };
            let what = match fragment.place {
                Place::Pod => "pod",
                Place::Object(_) => text(&body, &["kind"]),
            };
            if what == "Secret" {
                continue;
            }
            for leak in scanner.in_value(&body) {
                let place = format!("the {what} of {}: {}", part.subject, leak.path);
                tell(plugin, place, leak);
            }
        }
        for file in part.rendered.files.iter().filter(|file| !file.secret) {
            if let Content::Bytes(bytes) = &file.content
                && let Some(leak) = scanner.in_bytes(bytes)
            {
                let place = format!("the public file {} of {}", file.name, part.subject);
                tell(plugin, place, leak);
            }
        }
    }
    for (about, services) in &outcome.public.facts {
        for (service, facts) in services {
            for leak in scanner.in_value(facts) {
                let place = format!("the fact {} about {about}", leak.path);
                tell(&plugin_of(resolved, service), place, leak);
            }
        }
    }
    for (address, bytes) in &outcome.configured {
        if let Some(leak) = scanner.in_bytes(bytes) {
            let service = service_key(&address.role, &address.instance);
            let place = format!("the public file {} of {}", address.name, address.subject);
            tell(&plugin_of(resolved, &service), place, leak);
        }
    }
    for (service, name, bytes) in &public {
        if let Some(leak) = scanner.in_bytes(bytes) {
            tell(
                &plugin_of(resolved, service),
                format!("the public item {name}"),
                leak,
            );
        }
    }
    let beginnings: Vec<(&String, Vec<u8>)> = secrets
        .iter()
        .map(|(name, bytes)| (name, one_line(bytes, LINE_BEGINNING)))
        .collect();
    let begun = beginnings
        .iter()
        .map(|(name, bytes)| ((*name).clone(), bytes.as_slice()));
    let line_scanner = Scanner::new(begun);
    for (plugin, note) in &outcome.notes {
        let line = note
            .hints
            .iter()
            .fold(note.message.to_string(), |line, hint| {
                format!("{line} {hint}")
            });
        let leak = scanner
            .in_bytes(line.as_bytes())
            .or_else(|| line_scanner.in_bytes(&one_line(line.as_bytes(), usize::MAX)));
        if let Some(leak) = leak {
            tell(plugin, "a message shown to users".to_owned(), leak);
        }
    }

    for (plugin, message) in &found {
        report_with_hint(subject, check, plugin, message, HINT);
    }
    found.len()
}

/// A secret item: its name in messages, and its bytes.
type SecretItem<'a> = (String, &'a [u8]);
/// A public item, as a tuple: the service key of the item's owner, the item's description, and the item's bytes.
type PublicItem<'a> = (String, String, &'a [u8]);

fn kept_items(outcome: &Outcome) -> (Vec<SecretItem<'_>>, Vec<PublicItem<'_>>) {
    let (mut secrets, mut public) = (Vec::new(), Vec::new());
    for vault in &outcome.vaults {
        for ((role, instance, name), item) in &vault.items {
            let bytes = item.bytes.as_slice();
            if !item.secret {
                let what = format!("`{name}` for {}", vault.subject);
                public.push((service_key(role, instance), what, bytes));
            } else if bytes.iter().any(|byte| *byte != 0) {
                // Skip all-zero secrets. They would match in many places, and are already reported as predictable.
                let what = format!("the secret `{name}` of {role} for {}", vault.subject);
                secrets.push((what, bytes));
            }
        }
    }
    (secrets, public)
}

/// Returns the first `length` bytes of `text`, after removing line breaks and other control characters.
fn one_line(text: &[u8], length: usize) -> Vec<u8> {
    let shown = text.iter().filter(|byte| !byte.is_ascii_control());
    shown.take(length).copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_in_pem_is_found_in_a_line_without_its_line_ends() {
        let key = format!(
            "-----BEGIN PRIVATE KEY-----\n{}\n{}\n",
            "MIGHAg".repeat(10),
            "AAEC".repeat(16)
        );
        let beginning = one_line(key.as_bytes(), LINE_BEGINNING);
        let scanner = Scanner::new([("key".to_owned(), beginning.as_slice())]);
        let line = format!("made {}", key.replace('\n', ""));
        let leak = scanner.in_bytes(&one_line(line.as_bytes(), usize::MAX));
        assert_eq!(leak.map(|leak| leak.secret).as_deref(), Some("key"));
    }
}
