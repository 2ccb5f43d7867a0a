//! Describes a config value that contains certificates as a set of short statements.
//! To review an update, a signer then reads only the statements that changed.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use fabric_channel::json::value_json;
use fabric_identity::certificate::Certificate;
use fabric_identity::revocation::RevocationList;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::client::journal::hex;

/// Describes an MSP or a consenter list as a set of short text lines. Returns `None` for any other config value.
pub fn of(name: &str, encoded: &[u8]) -> Option<BTreeSet<String>> {
    if !["MSP", "ConsensusType", "Orderers"].contains(&name) {
        return None;
    }
    Some(
        statements("", &value_json(name, encoded).ok()?)
            .into_iter()
            .collect(),
    )
}

fn statements(prefix: &str, value: &Value) -> Vec<String> {
    match value {
        Value::Null => Vec::new(),
        Value::Array(items) => items
            .iter()
            .flat_map(|item| statements(prefix, item))
            .collect(),
        Value::Object(fields) => {
            // A consenter is named by its address, and an OU by its name.
            let text = |key| fields.get(key).and_then(Value::as_str);
            let name = match (text("host"), fields.get("port")) {
                (Some(host), Some(port)) => Some(format!("{}:{port}", host.escape_debug())),
                _ => text(UNIT).map(|unit| format!("{unit:?}")),
            };
            let inner = name
                .as_ref()
                .map_or_else(|| prefix.to_owned(), |name| format!("{prefix}{name} with "));
            let rest = fields
                .iter()
                .filter(|(key, _)| !["host", "port", UNIT].contains(&key.as_str()));
            let mut found: Vec<String> = rest
                .flat_map(|(key, field)| statements(&format!("{inner}{}", label(key)), field))
                .collect();
            if found.is_empty() {
                found.extend(name.map(|name| format!("{prefix}{name}")));
            }
            found
        }
        _ => {
            let texts = value
                .as_str()
                .and_then(pem_contents)
                .unwrap_or_else(|| vec![value.to_string()]);
            texts.iter().map(|text| format!("{prefix}{text}")).collect()
        }
    }
}

const UNIT: &str = "organizational_unit_identifier";

fn label(key: &str) -> String {
    let words = match key {
        "config" | "metadata" | "options" | "crypto_config" | "fabric_node_ous" => {
            return String::new();
        }
        "name" | "msp_id" => "MSP ID",
        "root_certs" => "root CA",
        "intermediate_certs" => "intermediate CA",
        "tls_root_certs" => "TLS root CA",
        "tls_intermediate_certs" => "TLS intermediate CA",
        "admins" => "administrator",
        "revocation_list" => "revocation of",
        "certificate" => "CA",
        "enable" => "node OUs",
        "organizational_unit_identifiers" => "required OU",
        "consenters" | "consenter_mapping" => "consenter",
        other => other,
    };
    format!(
        "{} ",
        words
            .replace("ou_identifier", "OU")
            .replace("tls_cert", "TLS certificate")
            .replace('_', " ")
    )
}

/// Describes the certificates in a base64-encoded PEM file. If the file is a revocation list, describes the revoked certificates.
fn pem_contents(base64: &str) -> Option<Vec<String>> {
    let pem = String::from_utf8(STANDARD.decode(base64).ok()?).ok()?;
    if let Ok(list) = RevocationList::parse_pem(&pem) {
        let issuer = hex(list.key_id());
        return Some(
            list.serials()
                .map(|serial| {
                    format!(
                        "the certificate with serial number {} (CA key ID {issuer:.16})",
                        hex(serial)
                    )
                })
                .collect(),
        );
    }
    let certificates = Certificate::parse_pem_all(&pem)
        .ok()
        .filter(|found| !found.is_empty())?;
    let describe = |certificate: &Certificate| {
        let name = certificate.subject().common_name().unwrap_or_default();
        format!(
            "{name:?} (SHA-256 {:.32})",
            hex(&Sha256::digest(certificate.der()))
        )
    };
    Some(certificates.iter().map(describe).collect())
}
