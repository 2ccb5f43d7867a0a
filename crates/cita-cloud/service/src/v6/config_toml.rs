//! Writes the sections of `config.toml`. Each table lists plain values, then arrays of tables, then subtables, with sorted keys.
//!
//! `cloud-config` uses the same order, which makes the files easy to compare.

use std::fmt::Write as _;

use serde_json::{Map, Value};

/// Renders a section with its header and a trailing blank line.
#[must_use]
pub fn section(name: &str, table: &Map<String, Value>) -> String {
    let mut text = format!("[{name}]\n");
    push_table(&mut text, name, table);
    text.push('\n');
    text
}

/// Renders one `key = value` line, including the newline.
#[must_use]
pub fn entry(key: &str, value: &Value) -> String {
    let mut text = format!("{key} = ");
    push_value(&mut text, value);
    text.push('\n');
    text
}

/// Appends the body of a table. Subtable headers include the parent's name, as in `[storage_opendal.exporter]`.
fn push_table(text: &mut String, name: &str, table: &Map<String, Value>) {
    for (key, value) in table {
        if !value.is_null() && !value.is_object() && !is_list_of_tables(value) {
            text.push_str(&entry(key, value));
        }
    }
    for (key, value) in table.iter().filter(|(_, value)| is_list_of_tables(value)) {
        for one in value.as_array().into_iter().flatten() {
            // Ignore the result, because writing to a `String` cannot fail.
            let _ = write!(text, "\n[[{name}.{key}]]\n");
            if let Some(one) = one.as_object() {
                push_table(text, &format!("{name}.{key}"), one);
            }
        }
    }
    for (key, value) in table {
        if let Some(inner) = value.as_object() {
            let name = format!("{name}.{key}");
            let _ = write!(text, "\n[{name}]\n");
            push_table(text, &name, inner);
        }
    }
}

fn is_list_of_tables(value: &Value) -> bool {
    value
        .as_array()
        .is_some_and(|list| !list.is_empty() && list.iter().all(Value::is_object))
}

fn push_value(text: &mut String, value: &Value) {
    match value {
        // Write PEM keys and certificates as readable multi-line strings. They contain nothing that needs escaping.
        Value::String(lines) if lines.contains('\n') && !lines.contains(['"', '\\', '\r']) => {
            text.extend(["\"\"\"\n", lines, "\"\"\""]);
        }
        // A JSON string is a valid TOML string, except that JSON does not escape DEL.
        Value::String(_) => text.push_str(&value.to_string().replace('\u{7f}', "\\u007f")),
        Value::Array(list) if !list.is_empty() => {
            text.push_str("[\n");
            for one in list {
                text.push_str("    ");
                push_value(text, one);
                text.push_str(",\n");
            }
            text.push(']');
        }
        _ => text.push_str(&value.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_section_is_read_back_as_it_was() {
        let table = json!({
            "domain": "test-chain-0",
            "enable_metrics": true,
            "grpc_port": 50000,
            "odd": "a\"b\\c\u{7f}\t",
            "priv_key": "-----BEGIN PRIVATE KEY-----\nMIGH\n-----END PRIVATE KEY-----\n",
            "validators": ["01", "02"],
            "none": [],
            "log_config": {"filter": "info"},
            "modules": [{"port": 50001}, {"port": 50004}],
        });
        let text = section("network_zenoh", table.as_object().unwrap());
        let read: toml::Table = text.parse().unwrap();
        assert_eq!(serde_json::to_value(&read["network_zenoh"]).unwrap(), table);
        assert!(text.ends_with("[network_zenoh.log_config]\nfilter = \"info\"\n\n"));
    }

    #[test]
    fn what_is_absent_is_left_out() {
        let table = json!({"a": null, "b": 1});
        assert_eq!(section("s", table.as_object().unwrap()), "[s]\nb = 1\n\n");
    }
}
