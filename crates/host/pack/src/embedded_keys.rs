//! Finds private keys inside the files of packed folders, such as wallets and source code.

use std::io::Read as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_plugin_sdk::folder::GO_LAYOUT;
use chain_runtime::Note;
use chain_runtime::contract::Severity;
use flate2::read::GzDecoder;

use crate::ignore::IGNORE_FILE;
use crate::project::Project;
use crate::{PackError, PackedFolder, java, open_root};

/// The maximum number of files that a message names.
const MAX_NAMED: usize = 10;
/// The number of bytes to search for key data after a PEM header.
const WINDOW: usize = 256;

/// Returns the error or warning about the keys in a folder, if it has any.
pub fn inspect(folder: &PackedFolder, is_stored: bool) -> Result<Option<Note>, PackError> {
    let (mut names, mut is_project) = (Vec::new(), false);
    let mut archive = tar::Archive::new(GzDecoder::new(&*folder.archive));
    for entry in archive.entries()? {
        let (mut entry, mut bytes) = (entry?, Vec::new());
        entry.read_to_end(&mut bytes)?;
        is_project |= [GO_LAYOUT, java::LAYOUT]
            .iter()
            .any(|name| entry.path_bytes() == name.as_bytes());
        if has_key(&bytes) {
            names.push(String::from_utf8_lossy(&entry.path_bytes()).into_owned());
        }
    }
    if names.is_empty() {
        return Ok(None);
    }
    let (_, rules, project) = open_root(&folder.path, &[], is_project)?;
    let root = project.as_ref().map_or(&*folder.path, Project::root);
    let is_refused = |name: &String| !is_stored && !rules.includes_by_path(name);
    let (severity, verb, advice) = if names.iter().any(is_refused) {
        names.retain(is_refused);
        let advice = "if a key is not secret, add the line `!PATH` instead";
        (Severity::Error, "would be", advice)
    } else {
        (Severity::Warning, "are", "treat these keys as leaked")
    };
    let more = match names.len().saturating_sub(MAX_NAMED) {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    names.truncate(MAX_NAMED);
    let message = format!(
        "the private keys in `{}`{more} {verb} exposed in the chain's ConfigMaps",
        names.join("`, `")
    );
    let hint = format!(
        "to leave files out, list them in {}; {advice}",
        root.join(IGNORE_FILE).display()
    );
    Ok(Some(Note::new(severity, "private-key", message).hint(hint)))
}

fn has_key(bytes: &[u8]) -> bool {
    // Skip short chunks of text, which are common in binary data and cannot hold a key.
    let texts = bytes.utf8_chunks().map(|chunk| chunk.valid());
    let mut texts = texts.filter(|text| text.len() > 48);
    is_der(bytes) || texts.any(|text| has_pem(text) || has_base64_pem(text) || has_literal(text))
}

/// Returns whether `bytes` start like a DER private key in PKCS#8, PKCS#1 or SEC1 format. Checks the ASN.1 sequence header, the
/// version, and the tag of the next field.
fn is_der(bytes: &[u8]) -> bool {
    let ([0x30, 0..=0x7f, body @ ..] | [0x30, 0x81, _, body @ ..] | [0x30, 0x82, _, _, body @ ..]) =
        bytes
    else {
        return false;
    };
    matches!(body, [2, 1, 0, 0x30 | 2, ..] | [2, 1, 1, 4, ..])
}

fn is_base64(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/')
}

/// Returns whether `text` contains a PEM private key, even inside a string literal. A PEM header without key data does not count.
fn has_pem(text: &str) -> bool {
    let is_data = |word: &[u8]| {
        word.len() >= 40
            && word.iter().any(u8::is_ascii_digit)
            && word.iter().any(u8::is_ascii_uppercase)
    };
    text.split("-----BEGIN ").skip(1).any(|block| {
        let mut parts = block.split("-----");
        let label = parts.next().unwrap_or_default();
        let body = parts.next().unwrap_or_default().as_bytes();
        let start = body.get(..WINDOW).unwrap_or(body);
        label.trim_end_matches(" BLOCK").ends_with("PRIVATE KEY")
            && start.split(|byte| !is_base64(*byte)).any(is_data)
    })
}

/// Whether the text has a PEM key in base64, as in the manifest of a Secret.
fn has_base64_pem(text: &str) -> bool {
    // This is `-----BEGI` in base64.
    text.match_indices("LS0tLS1CRUdJ").any(|(index, _)| {
        let start = text.split_at(index).1.bytes().take(2 * WINDOW);
        let mut encoded: Vec<u8> = start.take_while(|byte| is_base64(*byte)).collect();
        encoded.truncate(encoded.len() / 4 * 4);
        let pem = BASE64.decode(encoded).unwrap_or_default();
        has_pem(&String::from_utf8_lossy(&pem))
    })
}

/// Returns whether `text` contains a hard-coded secret. Detects 64 hex digits assigned to a name such as `privateKey`, and a quoted
/// seed phrase assigned to `mnemonic`.
fn has_literal(text: &str) -> bool {
    const SYNTAX: [char; 9] = [' ', '\t', '\r', '\n', ':', '=', '"', '\'', '`'];
    let text = text.to_ascii_lowercase().replace('_', "");
    let is_hex = |rest: &str| {
        let value = rest.trim_start_matches(SYNTAX).trim_start_matches("0x");
        value.bytes().take_while(u8::is_ascii_hexdigit).count() == 64
    };
    let is_word = |word: &str| {
        (3..=8).contains(&word.len()) && word.bytes().all(|byte| byte.is_ascii_lowercase())
    };
    let is_phrase = |rest: &str| {
        let quoted = rest.trim_start_matches(SYNTAX).split_once(['"', '\'', '`']);
        quoted.is_some_and(|(words, _)| {
            words.split(' ').all(is_word) && words.split(' ').count() >= 12
        })
    };
    let mut names = ["privatekey", "privkey", "secretkey"].into_iter();
    names.any(|name| text.split(name).skip(1).any(is_hex))
        || text.split("mnemonic").skip(1).any(is_phrase)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "-----BEGIN PRIVATE KEY-----";
    /// An Ed25519 key in PKCS#8.
    const DATA: &str = "MC4CAQAwBQYDK2VwBCIEINTuctv5E1hK1bbY8fdp+K06/nwoy/HU++CXqI9EdVhC";

    #[test]
    fn keys_are_found_in_any_quoting() {
        for text in [
            format!(r#"{{"key": "{HEADER}\r\n{DATA}\r\n"}}"#),
            format!("const key = `{HEADER}\n{DATA}\n`"),
            format!("String key = \"{HEADER}\\n\"\n    + \"{DATA}\";"),
            format!("tls.key: {}", BASE64.encode(format!("{HEADER}\n{DATA}\n"))),
            format!("const PRIVATE_KEY = '0x{}';", "1f".repeat(32)),
            format!("mnemonic := \"{}junk\"", "test ".repeat(11)),
        ] {
            assert!(has_key(text.as_bytes()), "{text}");
        }
        assert!(has_key(&BASE64.decode(DATA).unwrap()));
    }

    #[test]
    fn mentions_and_public_data_are_not_keys() {
        let certificate = format!("-----BEGIN CERTIFICATE-----\n{DATA}\n");
        for text in [
            format!("{HEADER}\n<your key>\n-----END PRIVATE KEY-----\n{DATA}"),
            format!("pem.startsWith('{HEADER}')\n{}", "/".repeat(80)),
            format!("publicKey = '{}'", "1f".repeat(32)),
            "// The mnemonic is a list of words from which the wallet derives a `key`.".to_owned(),
            BASE64.encode(&certificate),
            certificate,
        ] {
            assert!(!has_key(text.as_bytes()), "{text}");
        }
    }
}
