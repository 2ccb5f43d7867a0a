//! Reads a kubeconfig file as client-go does. In client-go, a field that is empty or null is the same as a missing field.

use std::io;
use std::path::{Path, is_separator};

use kube::config::{Kubeconfig, KubeconfigError};
use serde_json::{Map, Value};
use serde_saphyr::DuplicateKeyPolicy;

use chain_model::spec::text::decode;

/// Reads the file at `path`. Relative paths in it are resolved against its directory.
pub fn read_kubeconfig_file(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
    let unreadable = |source| KubeconfigError::ReadConfig(source, path.to_owned());
    let bytes = std::fs::read(path).map_err(unreadable)?;
    let text = decode(&bytes).map_err(|error| unreadable(error.into()))?;
    match parse(&text, path.parent().unwrap_or(Path::new(""))) {
        Some(kubeconfig) => Ok(kubeconfig),
        // Fall back to kube's parser, which reports the line of an error and accepts a number as a name.
        None => Kubeconfig::read_from(path).map_err(|error| match error {
            // Keep only the first line of the message. The other lines quote the file, which contains credentials.
            KubeconfigError::Parse(cause) => {
                let message = cause.to_string();
                let line = message.lines().next().unwrap_or_default();
                unreadable(io::Error::other(line.trim_start_matches("error: ")))
            }
            other => other,
        }),
    }
}

fn parse(text: &str, directory: &Path) -> Option<Kubeconfig> {
    let options = serde_saphyr::options! { duplicate_keys: DuplicateKeyPolicy::LastWins };
    let documents: Vec<Value> = serde_saphyr::from_multiple_with_options(text, options).ok()?;
    let mut merged = Kubeconfig::default();
    for mut document in documents {
        normalize(&mut document, "", directory);
        merged = merged.merge(serde_json::from_value(document).ok()?).ok()?;
    }
    Some(merged)
}

/// Recursively prepares a kubeconfig value for kube: removes empty fields, and resolves relative paths against `directory`. `parent` is the
/// name of the field that holds `value`.
fn normalize(value: &mut Value, parent: &str, directory: &Path) {
    match value {
        Value::Array(items) => {
            for item in items {
                normalize(item, parent, directory);
            }
        }
        // Leave extensions unchanged, because their content belongs to other tools.
        Value::Object(fields) if parent != "extension" => {
            fields.retain(|_, field| !field.is_null() && *field != "");
            for (key, field) in fields.iter_mut() {
                match field {
                    Value::String(text) => normalize_text(text, parent, key, directory),
                    nested => normalize(nested, key, directory),
                }
            }
            add_required(fields, parent);
        }
        _ => {}
    }
}

fn normalize_text(text: &mut String, parent: &str, key: &str, directory: &Path) {
    let is_path = match (parent, key) {
        ("cluster", "certificate-authority-data")
        | ("user", "client-certificate-data" | "client-key-data") => {
            text.retain(|letter| !letter.is_ascii_whitespace());
            false
        }
        ("cluster", "certificate-authority")
        | ("user", "client-certificate" | "client-key" | "tokenFile") => true,
        // A command without a path separator is looked up in PATH, so it is not a relative path.
        ("exec", "command") => text.contains(is_separator),
        _ => false,
    };
    if is_path {
        *text = directory.join(&*text).to_string_lossy().into_owned();
    }
}

/// Adds the missing fields that are optional in client-go, but required in kube.
fn add_required(fields: &mut Map<String, Value>, parent: &str) {
    let required: &[&str] = match parent {
        "clusters" | "users" | "contexts" | "auth-provider" => &["name"],
        "extensions" => &["name", "extension"],
        "context" => &["cluster"],
        "env" => &["value"],
        _ => &[],
    };
    for key in required {
        fields.entry(*key).or_insert_with(|| "".into());
    }
    if parent == "contexts" {
        let empty = || serde_json::json!({"cluster": ""});
        fields.entry("context").or_insert_with(empty);
    }
}
