//! Converts the text of a flag to a value of the spec.

use std::path::Path;

use anyhow::bail;
use serde_json::{Value, json};

use super::working_directory;
use chain_render::options::{LIST_FILE, from_text, is_file, is_folder};
use chain_runtime::keywords::is_secret;

/// Parses the text of a flag as the value of an option. `folder` is the chain file's folder.
pub(super) fn option_value(schema: &Value, text: &str, folder: &Path) -> Value {
    if is_folder(schema) || (is_file(schema) && !is_secret(schema)) {
        working_directory::locate(text, folder)
    } else if schema.get(LIST_FILE).is_some() && Path::new(text).exists() {
        json!([working_directory::locate(text, folder)])
    } else {
        from_text(schema, text)
    }
}

/// Parses `3` as a count and `a,b` as a list of names. In `a=x`, `x` sets the field `key`, if the kind has such a field.
pub(super) fn count_or_names(flag: &str, text: &str, key: &str) -> anyhow::Result<Value> {
    if let Ok(count) = text.parse::<u64>() {
        return Ok(json!(count));
    }
    let entries = text
        .split(',')
        .map(str::trim)
        .filter(|entry| !entry.is_empty());
    let entries: Vec<Value> = entries
        .map(|entry| match entry.split_once('=') {
            Some((name, value)) if !key.is_empty() => json!({"name": name, key: value}),
            _ => json!({"name": entry}),
        })
        .collect();
    if entries.is_empty() || text.parse::<f64>().is_ok() {
        bail!("--{flag} `{text}`: expected a count, such as 3, or comma-separated names");
    }
    Ok(Value::Array(entries))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_is_counted_or_named() {
        let read = |text: &str, key: &str| count_or_names("orgs", text, key).unwrap();
        assert_eq!(read("3", ""), json!(3));
        assert_eq!(
            read("org1, org2,", ""),
            json!([{"name": "org1"}, {"name": "org2"}])
        );
        assert_eq!(
            read("basic=registry.example/basic:1,other", "image"),
            json!([{"name": "basic", "image": "registry.example/basic:1"}, {"name": "other"}])
        );
        for wrong in ["-1", "1.5", "", ",", "99999999999999999999"] {
            let fault = count_or_names("orgs", wrong, "").unwrap_err().to_string();
            let begins = format!("--orgs `{wrong}`: expected a count");
            assert!(fault.starts_with(&begins), "{fault}");
        }
    }
}
